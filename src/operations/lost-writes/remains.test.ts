import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { memoryStore } from "../../../test/kit/memory-store.ts";
import { changePartings } from "../../runtimes/lost-writes.ts";
import type { Context } from "../context.ts";
import { findRemains } from "./remains.ts";

it("finds what a node left that was promoted again before anybody had seen it follow", async () => {
  const { topology, snapshot } = seedCluster();
  const store = memoryStore();
  let now = 10;
  const moved = (epoch: number, from: string, to: string) => {
    const unknown = {
      offset: 1,
      place: null,
      around: null,
      ending: [],
      db: null,
      gone: 0,
      replId: "a",
      copied: null,
    };
    return { epoch, from, to, at: epoch, ...unknown };
  };
  await changePartings(store, () => [
    moved(1, "redis-master", "redis-slave-1"),
    moved(2, "redis-slave-1", "redis-master"),
  ]);
  const file = { name: "1.appendonly.aof.manifest", bytes: 1, changedMs: 0 };
  const list = async (id: string) => (id === "redis-master" ? [file] : []);
  const ctx = {
    topology,
    runtime: { data: { list }, store },
    clock: { now: () => now },
  } as unknown as Context;
  expect(await findRemains(ctx, snapshot), "somebody may still tell where the histories part").toEqual([]);
  now = 20_000;
  const found = await findRemains(ctx, snapshot);
  expect(found).toMatchObject([{ parting: { epoch: 1 }, held: [file.name], prefix: "1.", copied: true }]);
});
