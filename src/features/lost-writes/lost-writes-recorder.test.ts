import { setImmediate } from "node:timers/promises";
import { expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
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

it("preserves the AOF during the write pause if the old master's container was paused during the failover", async () => {
  const node = "redis-master";
  const pinAofFiles = vi
    .fn<() => Promise<boolean>>()
    .mockResolvedValue(true)
    .mockRejectedValueOnce(new Error("the container is paused"));
  const nodes = { inspect: async () => [{ node, state: "running", pid: 7 }] };
  const runtime = { nodes, data: { pinAofFiles } } as unknown as Runtime;
  const recorder = new LostWritesRecorder(
    createContext(buildDefaultCluster().topology, runtime, NO_SECRETS),
    null,
  );

  let applyPause = () => {};
  const preserved = recorder.onMasterReplaced(node, 2)?.(new Promise((resolve) => (applyPause = resolve)));
  await setImmediate();
  expect(pinAofFiles).toHaveBeenCalledTimes(1);

  applyPause();
  await preserved;
  expect(pinAofFiles).toHaveBeenNthCalledWith(2, node, "lost-writes", expect.any(String), "2.");
});

it("holds back the demotion until the AOF is preserved", async () => {
  const node = "redis-master";
  let isPinned = false;
  const pinAofFiles = async () => (isPinned = await setImmediate(true));
  const nodes = { inspect: async () => [{ node, state: "running", pid: 7 }] };
  const runtime = { nodes, data: { pinAofFiles } } as unknown as Runtime;
  const ctx = createContext(buildDefaultCluster().topology, runtime, NO_SECRETS);

  await new LostWritesRecorder(ctx, null).onMasterReplaced(node, 2)?.(Promise.resolve());
  expect(isPinned).toBe(true);
});
