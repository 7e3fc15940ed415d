import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import type { NodeProcess } from "../../../cluster/snapshot.ts";
import type { Context } from "../../../engine/context.ts";
import { MasterProcessExitWatcher } from "./master-watcher.ts";

const masterProcesses = (pid: number | null) => [
  { node: "redis-master", pid, state: pid === null ? "stopped" : "running" } as NodeProcess,
];

/**
 * Creates a watcher that has observed a healthy master. Any reaction fails at its first store access with the
 * error "reacting".
 */
function createWatcher(): MasterProcessExitWatcher {
  const { topology, snapshot } = buildDefaultCluster();
  const store = { getOperation: () => Promise.reject(new Error("reacting")) };
  const watch = new MasterProcessExitWatcher({ topology, runtime: { store } } as unknown as Context);
  watch.onSnapshot(snapshot, masterProcesses(7));
  return watch;
}

it("does not react while the master's process is running", async () => {
  expect(await createWatcher().handleMasterExit(masterProcesses(7), false)).toBeNull();
});

it("reacts only once to the exit of the master's process", async () => {
  const watch = createWatcher();
  await expect(watch.handleMasterExit(masterProcesses(null), false)).rejects.toThrow("reacting");
  expect(await watch.handleMasterExit(masterProcesses(null), false)).toBeNull();
});

it("keeps watching the successor when an observation from before the exit finishes late", async () => {
  const watch = createWatcher();
  await expect(watch.handleMasterExit(masterProcesses(null), false)).rejects.toThrow("reacting");
  const { snapshot: before } = buildDefaultCluster();
  const successor = { node: "redis-slave-1", pid: 8, state: "running" } as NodeProcess;
  const after = {
    ...before,
    master: before.master && { ...before.master, node: successor.node },
    nodes: before.nodes.map((each) => ({ ...each, role: "master" as const })),
  };
  watch.onSnapshot(after, [successor]);
  watch.onSnapshot(before, masterProcesses(7));
  const exited = { ...successor, pid: null, state: "stopped" } as NodeProcess;
  expect(watch.findExitedMaster([exited])).toBe(exited);
});
