import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/kit/cluster.ts";
import type { NodeProcess } from "../cluster/snapshot.ts";
import type { Context } from "../operations/context.ts";
import { MasterWatcher } from "./master-watch.ts";

const masterProcesses = (pid: number | null) => [
  { node: "redis-master", pid, state: pid === null ? "stopped" : "running" } as NodeProcess,
];

/** Of a master that was seen well. Whatever reacts to its end comes no further than to the store. */
function createWatcher(): MasterWatcher {
  const { topology, snapshot } = buildDefaultCluster();
  const store = { getOperation: () => Promise.reject(new Error("reacting")) };
  const watch = new MasterWatcher({ topology, runtime: { store } } as unknown as Context);
  watch.onSnapshot(snapshot, masterProcesses(7));
  return watch;
}

it("does not react while the master has its process: silence is no evidence", async () => {
  expect(await createWatcher().handleMasterExit(masterProcesses(7), false)).toBeNull();
});

it("reacts to the end of that process once", async () => {
  const watch = createWatcher();
  await expect(watch.handleMasterExit(masterProcesses(null), false)).rejects.toThrow("reacting");
  expect(await watch.handleMasterExit(masterProcesses(null), false)).toBeNull();
});
