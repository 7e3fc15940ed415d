import { expect, it, onTestFinished } from "vitest";
import { LOW_MAXCLIENTS_YAML, LiveCluster, THREE_REPLICAS_YAML } from "../support/live-cluster.ts";
import { WriteProber } from "../support/load/write-prober.ts";
import { killMasterWithFullSentinels } from "../support/faults/full-sentinels.ts";
import { TrackingWriter } from "../support/load/tracking-writer.ts";

/**
 * Maximum number of attempts. About two in five failovers have two leaders, depending on which Sentinel first
 * detects that the master is down.
 */
const MAX_FAILOVERS = 25;
const UNREACHABLE_SENTINEL = "redis-sentinel-3";

it("ends with one master and all confirmed writes when two Sentinels lead the same failover", async () => {
  const yaml = `${THREE_REPLICAS_YAML}${LOW_MAXCLIENTS_YAML}supervisor: { restarts: 50, window: 60s }\n`;
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
  const writer = new TrackingWriter(cluster).start();
  onTestFinished(async () => {
    await writer.stop();
    await cluster.destroy();
  });

  let promotedCount = 0;
  for (let failovers = 0; promotedCount < 2 && failovers < MAX_FAILOVERS; failovers++) {
    await writer.waitForWrite();
    const master = await cluster.getMaster();
    // Restart this Sentinel so that it reaches `maxclients` before the other Sentinels reconnect to it. They
    // then cannot request its vote.
    await cluster.runtime.control.injectFault(UNREACHABLE_SENTINEL, "kill");
    await cluster.waitFor("the Sentinel has exited", ({ sentinels }) => sentinels.some(({ up }) => !up));
    await cluster.waitFor("the Sentinel has restarted", ({ sentinels }) => sentinels.every(({ up }) => up));
    const prober = new WriteProber(cluster).start(
      cluster.listDataNodeIds().filter((node) => node !== master),
    );
    onTestFinished(() => prober.stop());
    await killMasterWithFullSentinels(cluster, master, 8_000);
    await cluster.waitForNewMaster(master);
    await cluster.waitForConvergence();
    await prober.stop();
    promotedCount = new Set(prober.accepted.map(({ node }) => node)).size;
    expect(await writer.findLostWrites()).toEqual([]);
  }
  expect(promotedCount).toBe(2);
  expect(writer.confirmed.length).toBeGreaterThan(0);
});
