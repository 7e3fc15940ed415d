import { expect, it } from "vitest";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { readFailoverLog } from "../../state/failover-log.ts";
import { collectRestartMarkers } from "./restart-markers.ts";

const [A, B] = ["a".repeat(40), "b".repeat(40)];

/** Collects each list of markers twice, as after a crash of the collector, and summarizes the log. */
async function collect(...rounds: string[][]): Promise<string[]> {
  const store = createMemoryStore();
  for (const [index, names] of rounds.flatMap((each) => [each, each]).entries()) {
    const data = { list: async () => names.map((name) => ({ name })), unpinFiles: async () => {} };
    const nodeRecords = { read: async () => ({ redis: [] }) };
    const ctx = {
      runtime: { store, data, nodeRecords },
      clock: { now: () => index * 1000 },
    } as unknown as Context;
    await collectRestartMarkers(ctx, { node: "a", role: "master", replId: `${index}` } as RedisStatus, true);
  }
  return (await readFailoverLog(store)).map(
    ({ id, answer, replId }) => `${id.slice(16)} ${answer} ${replId?.[0] ?? "-"}`,
  );
}

it.each<[string, string[][], string[]]>([
  ["clean stops", [[`clean.${A}.1`], [`clean.${B}.2`]], []],
  ["a start that was aborted and repeated", [[`clean.${A}.1`, `clean.${A}.2`]], []],
  ["a reverted disk", [[`clean.${A}.1`], [`clean.${B}.2`], [`clean.${A}.3`]], ["reverted-3 unknown 3"]],
  ["a crash with complete files", [[`crash.${A}.1`]], ["crash-1 none a"]],
  [
    "two crashes without files",
    [["unsaved.-.1"], ["unsaved.-.2"]],
    ["unsaved-1 unknown -", "unsaved-2 unknown -"],
  ],
  [
    "power cuts and an invalid name",
    [[`power-cut.${A}.boot-a`, "power-cut.-.b", "power-cut.-.../c"]],
    ["power-cut-boota unknown a", "power-cut-b unknown -"],
  ],
])("records the events of %s once", async (_, rounds, expected) => {
  expect(await collect(...rounds)).toEqual(expected);
});
