import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { createMemoryStore, createStoreWithUnreachableBlobs } from "../../../test/support/memory-store.ts";
import { BlobUnreachableError } from "../../state/cluster-store.ts";
import { updateDivergencePoints, type DivergencePoint } from "../../state/lost-writes-store.ts";
import type { Context } from "../../engine/context.ts";
import { findUnreplicatedTails } from "./unreplicated-tail.ts";

it("finds the tail of a node that was promoted again before it was observed as a replica", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const store = createMemoryStore();
  let now = 10;
  const createDivergence = (epoch: number, from: string, to: string) => {
    const unknown = {
      offset: 1,
      aofPosition: null,
      checkpoints: null,
      lastSharedCommands: [],
      db: null,
      minLostChanges: 0,
      replId: "a",
      didFullResync: null,
    };
    return { epoch, from, to, at: epoch, ...unknown };
  };
  await updateDivergencePoints(store, () => [
    createDivergence(1, "redis-master", "redis-slave-1"),
    createDivergence(2, "redis-slave-1", "redis-master"),
  ]);
  const file = { name: "1.appendonly.aof.manifest", bytes: 1, modifiedAtMs: 0 };
  const list = async (id: string) => (id === "redis-master" ? [file] : []);
  const ctx = {
    topology,
    runtime: { data: { list }, store },
    clock: { now: () => now },
  } as unknown as Context;
  expect(await findUnreplicatedTails(ctx, snapshot), "the divergence point may still be located").toEqual([]);
  now = 20_000;
  const tails = await findUnreplicatedTails(ctx, snapshot);
  expect(tails).toMatchObject([
    { divergence: { epoch: 1 }, preservedNames: [file.name], prefix: "1.", didFullResync: true },
  ]);
});

it("fails for an unreachable host only if that host may have the only copy of a node's last writes", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const findTails = async (appendOnly: boolean, didFullResync: boolean) => {
    const store = createStoreWithUnreachableBlobs();
    const divergence = {
      epoch: 1,
      from: "redis-slave-1",
      to: "redis-master",
      at: 0,
      offset: 1,
      didFullResync,
    };
    await updateDivergencePoints(store, () => [
      { ...divergence, aofPosition: null, lastSharedCommands: [] } as unknown as DivergencePoint,
    ]);
    const ctx = {
      topology: { redis: { nodes: topology.redis.nodes.map((node) => ({ ...node, appendOnly })) } },
      runtime: { data: { list: async () => [] }, store },
    } as unknown as Context;
    return findUnreplicatedTails(ctx, snapshot);
  };
  await expect(findTails(false, true)).rejects.toThrow(BlobUnreachableError);
  expect(await findTails(false, false)).toEqual([]);
  expect(await findTails(true, true)).toEqual([]);
});
