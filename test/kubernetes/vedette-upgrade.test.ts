import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, it } from "vitest";
import { STATE_FORMAT_VERSION } from "../../src/state/state-format.ts";
import { listMissingSeconds, listWrongReceipts, parseArchiveSpans } from "../faults/checker/archive-rule.ts";
import { CERT_MANAGER_DEFAULTS, issueCertificateChain } from "../support/tls/certificate-chain.ts";
import {
  execForOutput,
  getTestChartValues,
  getVedetteImage,
  retryUntilResolved,
  splitImage,
  type KubernetesCluster,
} from "../support/kubernetes/kubernetes-cluster.ts";
import { PodWorkload } from "../support/kubernetes/pod-workload.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";
import { getReceipt } from "../workload/actions.ts";
import { isAcknowledged, listWrongKeys, type Write } from "../workload/data-model.ts";

/** The Git revision from which the test upgrades, and its Vedette image as `REPOSITORY:TAG`. */
const { TEST_UPGRADE_FROM: PREVIOUS_REVISION = "", TEST_KUBERNETES_PREVIOUS_IMAGE: PREVIOUS_IMAGE = "" } =
  process.env;

/** The settings that the check for changed defaults asks for. They evict no key, which the data model requires. */
const CHOSEN_DEFAULTS = "config.redis.config.maxmemory-policy=noeviction,config.durability=async";

/** A master that is restarted switches over first, which is faster than a failover after `sentinel.downAfter`. */
const MAX_WRITE_GAP_MS = 5_000;

async function installPreviousChart(cluster: KubernetesCluster): Promise<void> {
  const chart = join(cluster.dir, "previous-chart.tgz");
  await execForOutput("git", ["archive", "--output", chart, PREVIOUS_REVISION, "chart"]);
  const hosts = ["localhost", "cache-master", "cache-replicas", "cache-sentinel", "127.0.0.1"];
  const { root, intermediate, leaf } = await issueCertificateChain({ ...CERT_MANAGER_DEFAULTS, hosts });
  const stringData = { "ca.crt": root, "tls.crt": leaf.cert + intermediate, "tls.key": leaf.key };
  await cluster.apply(
    JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata: { name: "cache-tls" }, stringData }),
  );
  const values = {
    ...getTestChartValues(),
    vedette: { image: splitImage(PREVIOUS_IMAGE) },
    tls: { existingSecret: "cache-tls" },
    config: { backup: { pointInTime: true } },
    // With `--reuse-values`, Helm passes this null on to the new chart.
    podSecurityContext: { runAsGroup: null },
  };
  const file = join(cluster.dir, "values.json");
  writeFileSync(file, JSON.stringify(values));
  await cluster.helm("install", "cache", chart, `--values=${file}`);
}

const cluster = useKubernetesCluster(installPreviousChart);

function readSecrets(): Promise<string[]> {
  const names = ["users", "active-passwords", "app-credentials", "tls"];
  return Promise.all(names.map((name) => cluster.getField(`secret/cache-${name}`, ".data")));
}

/** Returns the state format in the supervisor's volume and in the state ConfigMap. */
async function readStateFormats(): Promise<number[]> {
  const markers = await Promise.all([
    cluster.kubectl("exec", "cache-supervisor-0", "--", "cat", "/state/.vedette/cache/cluster.json"),
    cluster.getField("configmap/cache-state", ".data.cluster\\.json"),
  ]);
  return markers.map((text) => (JSON.parse(text) as { schema: number }).schema);
}

/** Archives the writes until `time` (Unix ms), and returns the periods that can be restored. */
async function archiveUntil(time: number) {
  let spans: ReturnType<typeof parseArchiveSpans> = [];
  await retryUntilResolved(async () => {
    await cluster.vedetteInPod("backup", "archive");
    spans = parseArchiveSpans(await cluster.vedetteInPod("backup", "list", "--json"));
    expect(spans.at(-1)?.until).toBeGreaterThan(time);
  });
  return spans;
}

/** Returns the times between consecutive acknowledgments, longest first (ms). */
function listWriteGaps(writes: readonly Write[]): number[] {
  const times = writes.map(({ endedAt }) => endedAt).toSorted((a, b) => a - b);
  return times.map((time, index) => time - (times[index - 1] ?? time)).toSorted((a, b) => b - a);
}

it.runIf(PREVIOUS_REVISION !== "" && PREVIOUS_IMAGE !== "")(
  "keeps the writes, the credentials and the archive through `helm upgrade --reuse-values` from the previous Vedette",
  async () => {
    const workload = await PodWorkload.install(cluster);
    const stopWorkload = await workload.start();
    await archiveUntil(Date.now());
    await delay(5_000); // allow-sleep: the restored second needs writes before it
    const restoredSecond = Math.floor(Date.now() / 1_000) * 1_000;
    await archiveUntil(restoredSecond);
    const secrets = await readSecrets();

    const { repository, tag } = splitImage(getVedetteImage());
    const image = `vedette.image.repository=${repository},vedette.image.tag=${tag}`;
    await cluster.helm(
      "upgrade",
      "cache",
      "./chart",
      "--reuse-values",
      `--set-string=${image},${CHOSEN_DEFAULTS}`,
    );
    await cluster.waitForUpdatedPods();
    await cluster.vedetteInPod("health", "--wait", "2m");
    const upgradedAt = Date.now();
    const spans = await archiveUntil(upgradedAt);
    const writes = await stopWorkload();

    const data = await workload.readData();
    const acknowledged = writes.filter(isAcknowledged);
    const gaps = listWriteGaps(acknowledged);
    console.log(
      `${acknowledged.length} of ${writes.length} writes acknowledged; longest gaps: ${gaps.slice(0, 3).join(", ")} ms`,
    );
    expect(acknowledged.filter((write) => !data.values.has(getReceipt(write)))).toEqual([]);
    expect(listWrongKeys(writes, data)).toEqual([]);
    expect(gaps[0]).toBeLessThan(MAX_WRITE_GAP_MS);
    expect(await readSecrets()).toEqual(secrets);
    expect(await readStateFormats()).toEqual([STATE_FORMAT_VERSION, STATE_FORMAT_VERSION]);
    expect(
      listMissingSeconds({ from: restoredSecond, until: upgradedAt }, spans),
      JSON.stringify(spans),
    ).toEqual([]);

    await cluster.vedetteInPod("restore", "--to-time", new Date(restoredSecond).toISOString(), "--yes");
    const restored = await workload.readData();
    expect(listWrongReceipts(writes, restored.values, restoredSecond)).toEqual([]);
    expect(listWrongKeys(writes, restored)).toEqual([]);
  },
  900_000,
);
