import { expect, it, onTestFinished } from "vitest";
import { MasterProcessExitWatcher } from "../../../src/features/failover/crash/master-watcher.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { runAsSupervisor } from "../../support/runner/cpu-watch.ts";

it("keeps the old master's restart hold if the Sentinels do not agree in time", async () => {
  const cluster = await LiveCluster.createAndStart();
  onTestFinished(() => cluster.destroy());
  const { holds, nodes } = cluster.runtime;
  // The hold is set just before the request, which goes to the last Sentinel.
  const set: typeof holds.set = async (...args) => {
    await holds.set(...args);
    await cluster.kill(...cluster.listSentinelIds().slice(0, -1));
  };
  const runtime = overrideRuntimePart(cluster.runtime, "holds", { set });
  const watcher = new MasterProcessExitWatcher({ ...cluster.ctx, runtime });
  const master = await cluster.getMaster();
  await cluster.runtime.supervisor.setDesiredState({ [master]: true });
  watcher.onSnapshot(await cluster.waitForConvergence(), await nodes.inspect());
  await cluster.kill(master);
  const outcome = await runAsSupervisor(async () => watcher.handleMasterExit(await nodes.inspect(), false));
  expect(outcome).toHaveProperty("promotion");
  expect(await holds.isHeld(master)).toBe(true);
});
