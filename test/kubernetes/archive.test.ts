import { setTimeout as delay } from "node:timers/promises";
import { expect, it } from "vitest";
import { parseArchiveSpans } from "../faults/checker/archive-rule.ts";
import { NODE_CONTROL_COMMAND, retryUntilResolved } from "../support/kubernetes/kubernetes-cluster.ts";
import { createClientPods, measureWritesInNodeOutage } from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

const cluster = useKubernetesCluster(async (each) => {
  const redis = { config: { "auto-aof-rewrite-min-size": "16kb" } };
  await each.deployChart("install", { config: { backup: { pointInTime: true }, redis } });
  await createClientPods(each);
});

/** Archives everything up to now, and returns the time ranges that can be restored. */
async function archive() {
  const now = Date.now();
  let spans: ReturnType<typeof parseArchiveSpans> = [];
  await retryUntilResolved(async () => {
    await cluster.vedetteInPod("backup", "archive");
    spans = parseArchiveSpans(await cluster.vedetteInPod("backup", "list", "--json"));
    expect(spans.at(-1)?.until).toBeGreaterThan(now);
  });
  return spans;
}

it.runIf(NODE_CONTROL_COMMAND !== undefined)(
  "archives the writes of the time in which the supervisor's node was cut off",
  async () => {
    const { kubernetesNode } = await cluster.placeMaster("with the supervisor");
    await archive();
    const outage = { from: 0, until: 0 };
    await measureWritesInNodeOutage(cluster, kubernetesNode, "cut", async () => {
      outage.from = Date.now() + 10_000; // after the failover
      await delay(90_000); // allow-sleep: longer than an archive interval, with several rewrites
      outage.until = Date.now();
    });
    const spans = await archive();
    const isCovered = spans.some(({ from, until }) => from <= outage.from && outage.until <= until);
    expect(isCovered, JSON.stringify({ outage, spans })).toBe(true);
  },
);
