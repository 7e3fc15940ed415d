import { expect, it, onTestFinished } from "vitest";
import { LOW_MAXCLIENTS_YAML, LiveCluster, THREE_REPLICAS_YAML } from "../kit/live-cluster.ts";
import { WriteProber } from "../kit/prober.ts";
import { isSpecificSoakSelected } from "../kit/soak-mode.ts";
import { createFullSentinelsFault } from "../kit/soak-surroundings.ts";
import { TrackingWriter } from "../kit/writer.ts";

/** Some two in five have two leaders: it depends on who finds the master down first. */
const MAX_FAILOVERS = 25;
const UNREACHABLE_SENTINEL = "redis-sentinel-3";

it.skipIf(isSpecificSoakSelected)(
  "two leaders of one failover leave one master, with every confirmed write",
  async () => {
    const yaml = `${THREE_REPLICAS_YAML}${LOW_MAXCLIENTS_YAML}supervise: { restarts: 50, window: 60s }\n`;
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
      // It is full before the others have connected to it again, and so is never asked for its vote.
      await cluster.runtime.injectFault(UNREACHABLE_SENTINEL, "kill");
      await cluster.waitFor("it has ended", ({ sentinels }) => sentinels.some(({ up }) => !up));
      await cluster.waitFor("it is back", ({ sentinels }) => sentinels.every(({ up }) => up));
      const prober = new WriteProber(cluster).start(
        cluster.listDataNodeIds().filter((node) => node !== master),
      );
      onTestFinished(() => prober.stop());
      await createFullSentinelsFault(cluster, master, () => 0.8).inject();
      await cluster.waitForNewMaster(master);
      await cluster.waitForConvergence();
      await prober.stop();
      promotedCount = new Set(prober.accepted.map(({ node }) => node)).size;
      expect(await writer.findLostWrites()).toEqual([]);
    }
    expect(promotedCount).toBe(2);
    expect(writer.confirmed.length).toBeGreaterThan(0);
  },
);
