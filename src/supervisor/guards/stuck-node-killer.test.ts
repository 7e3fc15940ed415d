import { expect, it } from "vitest";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import type { ProcessUsage } from "../../runtimes/interface/node-host.ts";
import { StuckNodeKiller } from "./stuck-node-killer.ts";
import { createFakeLease } from "../../../test/support/fakes/fake-lease.ts";
import { runTasks } from "../../../test/support/fakes/supervisor-tasks.ts";

/** Observes a node once per second for a minute and returns the nodes that were killed. */
async function observeForOneMinute(
  status: Partial<RedisStatus>,
  usage: (second: number) => Partial<ProcessUsage> | null,
  {
    appendOnly = true,
    snapshot = {},
    localHost = "a",
    isLeaseFree = true,
    currentPid = 7,
    replyEverySeconds = Infinity,
  }: {
    appendOnly?: boolean;
    snapshot?: Partial<Snapshot>;
    localHost?: string;
    isLeaseFree?: boolean;
    currentPid?: number;
    replyEverySeconds?: number;
  } = {},
): Promise<string[]> {
  let second = 0;
  const killedNodes: string[] = [];
  const events: object[] = [];
  const ctx = {
    clock: { monotonic: () => second * 1000, now: () => 0 },
    topology: {
      localHost,
      redis: { nodes: [{ id: "redis-master", hostName: "a", connectAddress: {} }] },
      sentinel: { nodes: [], downAfterMs: 5_000, failoverTimeoutMs: 10_000 },
    },
    runtime: {
      stateDirectory: {
        acquireLease: async () => (isLeaseFree ? createFakeLease() : Promise.reject(new Error("held"))),
      },
      nodes: { inspect: async () => [{ node: "redis-master", pid: currentPid }] },
      store: { appendEvent: async (event: object) => void events.push(event) },
      effectiveConfig: { startsFromAof: async () => appendOnly },
      processMonitor: { getUsage: async () => usage(second) && { cpuMs: second * 900, ...usage(second) } },
      control: { injectFault: async (node: string) => void killedNodes.push(node) },
    },
    pool: { countLateReplies: () => Math.floor(second / replyEverySeconds) },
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
  for (; second < 60; second += 1) await runTasks([killer], fullSnapshot);
  expect(events).toMatchObject(killedNodes.map((id) => ({ node: id, by: "supervisor" })));
  return killedNodes;
}
const busy = () => ({ isRunnable: true, memoryBytes: 100 });

it("kills a busy, unresponsive node after the Sentinels have had time to fail over", async () => {
  expect(await observeForOneMinute({}, busy)).toEqual(["redis-master"]);
});

it("kills a stuck node even if its memory shrinks slightly every second", async () => {
  const dwindling = (second: number) => ({ isRunnable: true, memoryBytes: 20e6 - second * 40_000 });
  expect(await observeForOneMinute({}, dwindling)).toEqual(["redis-master"]);
});

it("spares a node that responds, loads or saves data, is frozen, waits for the disk or releases memory", async () => {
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

it("spares a node that only waits for a CPU, and every node while the supervisor does", async () => {
  expect(await observeForOneMinute({}, (second) => ({ ...busy(), cpuMs: second * 20 }))).toEqual([]);
  expect(await observeForOneMinute({}, busy, { snapshot: { isObserverStarved: true } })).toEqual([]);
});

it("spares a node that has the only copy of the data, and all nodes during an operation", async () => {
  expect(await observeForOneMinute({}, busy, { appendOnly: false })).toEqual([]);
  expect(
    await observeForOneMinute({}, busy, { snapshot: { operation: { isWaiting: false } as never } }),
  ).toEqual([]);
});

it.each([
  ["still replies, although always too late", { replyEverySeconds: 10 }],
  ["runs on another host", { localHost: "b" }],
  ["is locked by another process", { isLeaseFree: false }],
  ["has restarted since the observation", { currentPid: 8 }],
])("spares a stuck node that %s", async (_, options) => {
  expect(await observeForOneMinute({}, busy, options)).toEqual([]);
});
