import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, it } from "vitest";
import { createSeededRandom } from "../support/seeded-random.ts";
import { Checker } from "./checker/checker.ts";
import { LocalCluster } from "./crash-points/local-cluster.ts";
import { runEventRounds } from "./sentinel-events/event-rounds.ts";
import { readRunOptions, runTrials, type RunOptions, type Trial } from "./trial-results.ts";

const CLUSTER_YAML = "durability: confirmed\nredis: { }\nsentinel: { }\n";

/** The two promises of the durability page. The cluster has two replicas. */
const VARIANTS = [
  { name: "a majority, with the supervisor", replicas: 1, hasSupervisor: true },
  { name: "all replicas, without the supervisor", replicas: 2, hasSupervisor: false },
];

/** A node keeps only three safety copies, and can be replaced more often here. An operator would have to save them too. */
function saveSafetyCopies({ topology }: LocalCluster): void {
  for (const { dataDir } of topology.redis.nodes) {
    // This fails harmlessly for a node without a copy.
    spawnSync("cp", ["-R", `${dataDir}/held/copies/.`, join(dataDir, "../saved-copies")]);
  }
}

function createTrial(variant: (typeof VARIANTS)[number], { seed, server }: RunOptions): Trial {
  return {
    id: `stall-server: WAIT for ${variant.name} [${server?.name ?? "default server"}, seed ${seed}]`,
    async run(context) {
      const { log, artifactDir } = context;
      const cluster = await LocalCluster.create(CLUSTER_YAML + (server?.yaml ?? ""));
      try {
        await cluster.start();
        const checker = await Checker.create(cluster, context, createSeededRandom(seed));
        if (!variant.hasSupervisor) await cluster.killSupervisor();
        const { replicas } = variant;
        return await runEventRounds({
          cluster,
          checker,
          replicas,
          log,
          interrupt: async (master) => {
            saveSafetyCopies(cluster);
            return cluster.stallNode(master);
          },
        });
      } finally {
        await cluster.destroy(artifactDir);
      }
    },
  };
}

it("keeps confirmed writes when a stall of the master ends at any Sentinel event", async () => {
  const options = readRunOptions();
  const trials = VARIANTS.map((variant) => createTrial(variant, options));
  expect(await runTrials(trials, options)).toEqual([]);
});
