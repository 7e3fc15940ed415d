import { readFileSync, rmSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { STATE_FORMAT_VERSION } from "../../../src/state/state-format.ts";
import { readStateDirMarker } from "../../../src/state/state-marker.ts";
import { runVedetteAsync, waitForHealthSuccess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { PreviousBuild } from "../../support/servers/previous-build.ts";
import { expectUpgradeWithoutOutage, UPGRADE_YAML } from "../../support/servers/upgrade-trial.ts";
import { getLocalAccess } from "../../workload/read-access.ts";

it("takes over a running cluster from the last release without interrupting writes", async () => {
  const build = new PreviousBuild();
  onTestFinished(() => build.remove());
  await build.install();
  let cluster = await LiveCluster.create(UPGRADE_YAML);
  onTestFinished(() => cluster.destroy());
  rmSync(cluster.topology.stateDir, { recursive: true, force: true }); // all state must come from the previous build
  const vedette = (...args: string[]) => build.vedette(cluster.dir, ...args);
  await vedette("up");
  cluster = LiveCluster.open(cluster.dir);
  const { paths } = cluster.runtime;

  await expectUpgradeWithoutOutage(getLocalAccess(cluster.ctx), vedette, async () => {
    const [before, marker] = [await cluster.observe(), readFileSync(paths.marker, "utf8")];
    expect((await runVedetteAsync(cluster.dir, "up", "--dry-run")).code).toBe(0);
    expect(readFileSync(paths.marker, "utf8")).toBe(marker);
    build.replaceWithCurrentBuild();
    await vedette("up");
    expect((await cluster.observe()).supervisor?.pid).not.toBe(before.supervisor?.pid);
    expect(readStateDirMarker(paths)?.schema).toBe(STATE_FORMAT_VERSION);
    expect(cluster.runtime.stateDirectory.getUnmigratedFormat()).toBeNull();
  });
  await waitForHealthSuccess(cluster.dir);
}, 480_000);
