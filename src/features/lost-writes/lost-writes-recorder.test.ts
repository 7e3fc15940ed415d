import { setImmediate } from "node:timers/promises";
import { expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fake-redis.ts";
import { createContext } from "../../engine/context.ts";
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

/** Reports to a new recorder that a running node with this role was replaced, and returns its `PreserveWrites`. */
async function replaceMaster(pinAofFiles: () => Promise<boolean>, role = "master") {
  const server = await FakeRedis.start((name) => (name === "ROLE" ? [role] : "OK"));
  onTestFinished(() => server.stop());
  const topology = structuredClone(buildDefaultCluster().topology);
  topology.redis.nodes[0].connectAddress = server.address;
  const nodes = { inspect: async () => [{ node: NODE, state: "running", pid: 7 }] };
  const runtime = { nodes, data: { pinAofFiles } } as unknown as Runtime;
  return new LostWritesRecorder(createContext(topology, runtime, NO_SECRETS), null).onMasterReplaced(
    NODE,
    2,
  )!;
}

it("preserves the AOF during the write pause if the old master's container was paused during the failover", async () => {
  const pinAofFiles = vi
    .fn<() => Promise<boolean>>()
    .mockResolvedValue(true)
    .mockRejectedValueOnce(new Error("the container is paused"));
  const preserveWrites = await replaceMaster(pinAofFiles);

  let applyPause = () => {};
  const preserved = preserveWrites(new Promise((resolve) => (applyPause = resolve)));
  await setImmediate();
  expect(pinAofFiles).toHaveBeenCalledTimes(1);

  applyPause();
  await preserved;
  expect(pinAofFiles).toHaveBeenNthCalledWith(2, NODE, "lost-writes", expect.any(String), "2.");
});

it.each([
  ["again once a running master is paused", "master", Promise.resolve(), 2],
  ["of a frozen master without waiting for it to resume", "master", new Promise<void>(() => {}), 1],
  ["only once if the node has become a replica", "slave", Promise.resolve(), 1],
])("holds back the demotion, and preserves the AOF %s", async (_, role, paused, count) => {
  let finished = 0;
  const preserveWrites = await replaceMaster(() => setImmediate(true).finally(() => (finished += 1)), role);
  await preserveWrites(paused);
  expect(finished).toBe(count);
});
