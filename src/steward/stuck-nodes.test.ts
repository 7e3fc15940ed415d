import { expect, it } from "vitest";
import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import type { Context } from "../operations/context.ts";
import type { ProcessUsage } from "../runtimes/node-host.ts";
import { StuckNodeKiller } from "./stuck-nodes.ts";

/** Looks once a second for a minute; tells which nodes were killed. */
async function observeForOneMinute(
  status: Partial<RedisStatus>,
  usage: (second: number) => ProcessUsage | null,
  { appendOnly = true, snapshot = {} }: { appendOnly?: boolean; snapshot?: Partial<Snapshot> } = {},
): Promise<string[]> {
  let second = 0;
  const killedNodes: string[] = [];
  const ctx = {
    clock: { monotonic: () => second * 1000 },
    topology: { sentinel: { downAfterMs: 5_000, failoverTimeoutMs: 10_000 } },
    runtime: {
      startsFromAof: async () => appendOnly,
      getUsage: async () => usage(second),
      injectFault: async (node: string) => void killedNodes.push(node),
    },
    report: () => {},
  } as unknown as Context;
  const killer = new StuckNodeKiller(ctx, async () => {});
  const node = { node: "redis-master", state: "unreachable", pid: 7, progress: null, ...status };
  const fullSnapshot = {
    nodes: [node],
    master: null,
    operation: null,
    pause: null,
    ...snapshot,
  } as unknown as Snapshot;
  for (; second < 60; second += 1) await killer.onSnapshot(fullSnapshot);
  return killedNodes;
}
const busy = () => ({ isRunnable: true, memoryBytes: 100 });

it("ends a node that computes and hears nobody, after the Sentinels had their time", async () => {
  expect(await observeForOneMinute({}, busy)).toEqual(["redis-master"]);
});

it("ends it all the same while a few of its pages go every second", async () => {
  const dwindling = (second: number) => ({ isRunnable: true, memoryBytes: 20e6 - second * 40_000 });
  expect(await observeForOneMinute({}, dwindling)).toEqual(["redis-master"]);
});

it("leaves alone who answers, reads or saves data, is frozen, waits for a disk or gives memory back", async () => {
  expect(await observeForOneMinute({ state: "up" }, busy)).toEqual([]);
  expect(
    await observeForOneMinute({ progress: { work: "save", done: 1, total: null, unit: "bytes" } }, busy),
  ).toEqual([]);
  expect(
    await observeForOneMinute({}, (second) => ({ isRunnable: second % 20 !== 0, memoryBytes: 100 })),
  ).toEqual([]);
  expect(
    await observeForOneMinute({}, (second) => ({ isRunnable: true, memoryBytes: 1e9 - second * 1e6 })),
  ).toEqual([]);
  expect(await observeForOneMinute({}, () => null)).toEqual([]);
});

it("leaves alone what has the only copy in its memory, and all while somebody else acts", async () => {
  expect(await observeForOneMinute({}, busy, { appendOnly: false })).toEqual([]);
  expect(await observeForOneMinute({}, busy, { snapshot: { operation: { waits: false } as never } })).toEqual(
    [],
  );
});
