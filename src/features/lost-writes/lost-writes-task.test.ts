import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/memory-store.ts";
import { pollUntil } from "../../base/clock.ts";
import type { Context } from "../../engine/context.ts";
import { updateDivergencePoints } from "../../state/lost-writes-store.ts";
import { LostWritesExtractionTask } from "./lost-writes-task.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";

it("retries until an old master's files are processed, even if they appear late and one run misses them", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const store = createMemoryStore();
  const master = snapshot.master?.node ?? "";
  const from = "redis-slave-1";
  const divergence = {
    offset: 1,
    aofPosition: null,
    checkpoints: null,
    lastSharedCommands: ["x"],
    db: null,
    minLostChanges: 0,
    replId: "a",
    didFullResync: true,
  };
  await updateDivergencePoints(store, () => [{ epoch: 1, from, to: master, at: 1, ...divergence }]);

  let savedFiles: string[] = [];
  const list = async (id: string) =>
    id === from ? savedFiles.map((name) => ({ name, bytes: 1, modifiedAtMs: 0 })) : [];
  const runtime = { paths: { logs: "/nowhere" }, data: { list }, store } as unknown as SupervisableRuntime;
  let commands = 0;
  const run = async () => {
    commands += 1;
    if (commands === 2) savedFiles = [];
    return null;
  };
  const ctx = { topology, runtime, clock: { now: () => 0 } } as unknown as Context;
  const task = new LostWritesExtractionTask(ctx, runtime, run);
  let now = snapshot.observedAt;
  const observeOnce = async () => {
    await task.run({ ...snapshot, observedAt: (now += 1_000) });
  };

  await observeOnce();
  await observeOnce();
  expect(commands).toBe(0);
  savedFiles = ["1.appendonly.aof.1.incr.aof"];
  await observeOnce();
  expect(commands, "the manifest is still missing").toBe(0);
  savedFiles.push("1.appendonly.aof.manifest");
  const isProcessed = async () => {
    await observeOnce();
    return savedFiles.length === 0;
  };
  expect(await pollUntil(isProcessed, { timeoutMs: 5_000, intervalMs: 1 })).toBe(true);
  expect(commands).toBe(2);
});

it("does not search for files until the divergence point is recorded or the wait times out", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  let listCalls = 0;
  const list = async () => {
    listCalls += 1;
    return [];
  };
  const runtime = { data: { list }, store: createMemoryStore() } as unknown as SupervisableRuntime;
  const task = new LostWritesExtractionTask({ topology, runtime } as unknown as Context, runtime);
  const observeAfter = async (ms: number) => {
    await task.run({ ...snapshot, epoch: 1, observedAt: snapshot.observedAt + ms });
    return listCalls;
  };
  expect([await observeAfter(0), await observeAfter(30_000)]).toEqual([0, 0]);
  expect(await observeAfter(30_001)).toBeGreaterThan(0);
});
