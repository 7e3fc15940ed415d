import { setImmediate, setTimeout } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fake-redis.ts";
import { createContext, QUERY_TIMEOUT_MS } from "../../engine/context.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import type { MasterMoveMeasurements, SwitchoverRecord } from "../failover/switchover/switchover-record.ts";
import { classifyMasterChangeWriteLoss, LostWritesRecorder } from "./lost-writes-recorder.ts";

const MOVE = { from: "a", to: "b", epoch: 2, offset: 100 };
const MOVED = { promoted: "b", epoch: 2, offset: 100, lost: 0 } as MasterMoveMeasurements;
const RECORD = { from: "a", startedAt: 50_000, state: "done", moved: MOVED } as SwitchoverRecord;

it.each<[string, Partial<SwitchoverRecord>, string]>([
  ["lost no writes", {}, "lossless"],
  ["could not rule out lost writes", { moved: { ...MOVED, lost: null } }, "may-have-lost"],
  ["promoted a replica that was behind", { moved: { ...MOVED, offset: 101 } }, "may-have-lost"],
  ["belongs to an earlier epoch", { moved: { ...MOVED, epoch: 1 } }, "may-have-lost"],
  ["started from another master", { from: "c" }, "may-have-lost"],
  ["was undone", { state: "undone", moved: null }, "may-have-lost"],
  ["is running", { state: "running", moved: null }, "undecided"],
  ["has been running for a long time", { state: "running", moved: null, startedAt: 0 }, "may-have-lost"],
])("classifies the master change when the last switchover %s", (_, change, expected) => {
  expect(classifyMasterChangeWriteLoss({ ...RECORD, ...change }, MOVE, 51_000)).toBe(expected);
});

it("a change of master without a switchover record may have lost writes", () => {
  expect(classifyMasterChangeWriteLoss(null, MOVE, 0)).toBe("may-have-lost");
});

const NODE = "redis-master";

/** Reports to a new recorder that a running node with this `INFO` was replaced, and returns its `PreserveWrites`. */
async function replaceMaster(
  pinAofFiles: () => Promise<boolean>,
  info = "role:master",
  { runId, firstPid }: { runId: string | null; firstPid: number | null } = { runId: "old", firstPid: 7 },
) {
  const server = await FakeRedis.start((name) => (name === "INFO" ? info : "OK"));
  onTestFinished(() => server.stop());
  const topology = structuredClone(buildDefaultCluster().topology);
  topology.redis.nodes[0].connectAddress = server.address;
  const pids = [firstPid, 7];
  const nodes = { inspect: async () => [{ node: NODE, state: "running", pid: pids.shift() }] };
  const runtime = { nodes, data: { pinAofFiles, list: async () => [] } } as unknown as Runtime;
  const recorder = new LostWritesRecorder(createContext(topology, runtime, NO_SECRETS), null);
  const { snapshot } = buildDefaultCluster();
  recorder.tasks[0]?.observe?.({
    ...snapshot,
    nodes: snapshot.nodes.map((each) => ({ ...each, runId })),
  });
  return recorder.onMasterReplaced(NODE, 2)!;
}

it.each([
  ["succeeded", () => Promise.resolve(true)],
  ["failed", () => Promise.reject(new Error("the container is paused"))],
])("preserves the AOF again after a late write pause if the first attempt %s", async (_, firstAttempt) => {
  const steps: string[] = [];
  const pinAofFiles = vi
    .fn<() => Promise<boolean>>(async () => steps.push("preserved") > 0)
    .mockImplementationOnce(firstAttempt);
  const preserveWrites = await replaceMaster(pinAofFiles);
  await preserveWrites(setTimeout(1.5 * QUERY_TIMEOUT_MS).then(() => void steps.push("paused")));
  expect(steps).toEqual(["paused", "preserved"]);
  expect(pinAofFiles).toHaveBeenNthCalledWith(2, NODE, "lost-writes", expect.any(String), "2.");
});

const RESYNCED = [
  "role:slave",
  "run_id:old",
  "master_link_status:up",
  "aof_rewrite_in_progress:0",
  "aof_rewrite_scheduled:0",
  "aof_last_bgrewrite_status:ok",
].join("\r\n");

it.each([
  [2, "a master", "role:master"],
  [1, "a node that has restarted as a replica", "role:slave\r\nrun_id:new"],
  [2, "a replica before its resync", RESYNCED.replace(":up", ":down")],
  [2, "a replica that is rewriting its AOF", RESYNCED.replace("progress:0", "progress:1")],
  [2, "a replica that has yet to rewrite its AOF", RESYNCED.replace("scheduled:0", "scheduled:1")],
  [2, "a replica that could not rewrite its AOF", RESYNCED.replace(":ok", ":err")],
  [0, "a replica that has finished its resync", RESYNCED],
])("holds back the demotion for %i preservations of %s", async (count, _, info) => {
  let finished = 0;
  const preserveWrites = await replaceMaster(() => setImmediate(true).finally(() => (finished += 1)), info);
  await preserveWrites(Promise.resolve());
  expect(finished).toBe(count);
});

it.each([
  [2, "was running", 7],
  [0, "had exited", null],
])(
  "makes %i preservations of a replica with no known run ID that %s when it was replaced",
  async (count, _, firstPid) => {
    const pinAofFiles = vi.fn<() => Promise<boolean>>().mockResolvedValue(true);
    const preserveWrites = await replaceMaster(pinAofFiles, "role:slave\r\nrun_id:any", {
      runId: null,
      firstPid,
    });
    await preserveWrites(Promise.resolve());
    expect(pinAofFiles).toHaveBeenCalledTimes(count);
  },
);
