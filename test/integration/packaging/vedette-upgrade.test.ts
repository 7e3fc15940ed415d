import { rmSync } from "node:fs";
import { expect, it, onTestFinished } from "vitest";
import { waitForHealthSuccess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { PreviousBuild } from "../../support/previous-build.ts";
import { TrackingWriter } from "../../support/tracking-writer.ts";

it("takes over a running cluster from the previous build without interrupting writes", async () => {
  const build = new PreviousBuild();
  onTestFinished(() => build.remove());
  await build.install();
  let cluster = await LiveCluster.create();
  onTestFinished(() => cluster.destroy());
  rmSync(cluster.topology.stateDir, { recursive: true, force: true }); // all state must come from the previous build
  await build.vedette(cluster.dir, "up");
  cluster = LiveCluster.open(cluster.dir);
  const listRunIds = async () => (await cluster.waitForConvergence()).nodes.map(({ runId }) => runId);
  const runIds = await listRunIds();
  const writer = new TrackingWriter(cluster).start();
  onTestFinished(() => writer.stop());
  await writer.waitForWrite();
  const before = await cluster.observe();

  build.replaceWithCurrentBuild();
  await build.vedette(cluster.dir, "up");
  await writer.waitForWrite();
  expect((await cluster.observe()).supervisor?.pid).not.toBe(before.supervisor?.pid);
  expect(await listRunIds()).toEqual(runIds);
  expect(await cluster.countMasterChanges()).toBe(0);
  expect(writer.failureCount).toBe(0);

  // The new start script must accept the records that the old one has left.
  await build.vedette(cluster.dir, "restart", "--yes");
  await writer.waitForWrite();
  await writer.stop();
  expect(await writer.findLostWrites(true)).toEqual([]);
  await waitForHealthSuccess(cluster.dir);
});
