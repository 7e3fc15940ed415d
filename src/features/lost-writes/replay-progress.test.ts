import { expect, it } from "vitest";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { Context } from "../../engine/context.ts";
import { readKeyDigests, saveKeyDigests, type LostWrites } from "../../state/lost-writes-store.ts";
import { BEING_REPLAYED, readReplayStates, saveReplayStates } from "./replay-progress.ts";

const entry = { id: "20260131-120003" } as LostWrites;

it("trusts no key state once the host with the last progress of a replay is lost", async () => {
  const store = createMemoryStore();
  const ctx = { topology: { runtime: "hosts" }, runtime: { store } } as Context;
  const original = { "0:queue": "a", "0:other": "b" };
  await saveKeyDigests(store, entry, original);
  expect(await readReplayStates(ctx, entry)).toEqual(original);

  const progress = { ...original, "0:queue": BEING_REPLAYED };
  await saveReplayStates(ctx, entry, progress);
  expect([await readReplayStates(ctx, entry), await readKeyDigests(store, entry)]).toEqual([
    progress,
    progress,
  ]);

  await saveKeyDigests(store, entry, original); // the copy that the other hosts have
  expect(await readReplayStates(ctx, entry)).toEqual({
    "0:queue": BEING_REPLAYED,
    "0:other": BEING_REPLAYED,
  });
});
