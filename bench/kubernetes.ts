import { CERT_MANAGER_DEFAULTS, issueCertificateChain } from "../test/support/tls/certificate-chain.ts";
import {
  KubernetesCluster,
  NODE_CONTROL_COMMAND,
  retryUntilResolved,
} from "../test/support/kubernetes/kubernetes-cluster.ts";
import {
  createClientPods,
  PodWriter,
  measureWritesDuring,
  measureWritesInNodeOutage,
  type ClientPath,
  type PodWriteReport,
} from "../test/support/kubernetes/pod-writer.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import type { BenchContext } from "./cleanup-stack.ts";
import { PRODUCTION_VALUES, PRODUCTION_YAML } from "./production-settings.ts";

const PATHS: readonly ClientPath[] = ["Sentinel", "master Service"];

const FIRST_WRITE_TARGET_MS = 30_000;
/** The target write gaps if the master's exit is noticed at once, in ms. */
const PROMPT_TARGETS_MS = { Sentinel: 1_000, "master Service": 2_000 };
/** The target write gaps if the Sentinels must wait for `down-after`, in ms. */
const TIMEOUT_TARGETS_MS = { Sentinel: 6_000, "master Service": 8_000 };

interface Scenario {
  name: string;
  targetsMs: Record<ClientPath, number> | null;
  /** Injects the fault while a client writes through each path. */
  measure(cluster: KubernetesCluster): Promise<Record<ClientPath, PodWriteReport>>;
}

const POD_SCENARIOS: readonly Scenario[] = [
  {
    name: "switchover",
    targetsMs: PROMPT_TARGETS_MS,
    // Retry, because the Sentinels must first poll the replicas of a new cluster.
    measure: (cluster) =>
      measureMasterFault(cluster, () =>
        retryUntilResolved(() => cluster.vedetteInPod("switchover", "--yes"), 60_000),
      ),
  },
  {
    name: "master pod deleted",
    targetsMs: PROMPT_TARGETS_MS,
    measure: (cluster) =>
      measureMasterFault(cluster, (node) => cluster.kubectl("delete", "pod", `cache-${node}`)),
  },
  {
    name: "master process crash",
    targetsMs: PROMPT_TARGETS_MS,
    measure: (cluster) => measureMasterFault(cluster, (node) => cluster.signalServer(node, "KILL")),
  },
  { name: "master hangs, without the supervisor", targetsMs: null, measure: measureHangWithoutSupervisor },
];

/** The scenarios that need `TEST_KUBERNETES_MACHINE`. */
const NODE_SCENARIOS: readonly Scenario[] = [
  {
    name: "master's Kubernetes node drained",
    targetsMs: PROMPT_TARGETS_MS,
    measure: (cluster) => measureNodeFault(cluster, "drain", "apart"),
  },
  {
    name: "master's Kubernetes node lost",
    targetsMs: TIMEOUT_TARGETS_MS,
    measure: (cluster) => measureNodeFault(cluster, "stop", "apart"),
  },
  {
    name: "Kubernetes node with master and supervisor lost",
    targetsMs: TIMEOUT_TARGETS_MS,
    measure: (cluster) => measureNodeFault(cluster, "stop", "with the supervisor"),
  },
];

interface KubernetesRun {
  firstWriteMs: Record<ClientPath, number>;
  /** The reports of each scenario, by its name. */
  reports: Record<string, Record<ClientPath, PodWriteReport>>;
}

/**
 * Benchmarks the Helm chart with production settings on the Kubernetes cluster of the current kubectl context. Each run installs a new
 * release, because the kubelet delays restarting a container that has crashed before.
 */
export async function benchKubernetes(bench: BenchContext): Promise<Measurement[]> {
  const scenarios = [...POD_SCENARIOS, ...(NODE_CONTROL_COMMAND === undefined ? [] : NODE_SCENARIOS)];
  const runs: KubernetesRun[] = [];
  for (let run = 0; run < bench.runs; run++) runs.push(await measureRun(bench, scenarios));
  const atMost = (value: number | undefined) =>
    value === undefined ? {} : { targets: [{ field: "value", bound: "most", value } as const] };
  const firstWrites = PATHS.map((path) =>
    createMeasurement(
      "kubernetes",
      `helm install to the first write (${path})`,
      "ms",
      runs.map(({ firstWriteMs }) => firstWriteMs[path]),
      atMost(FIRST_WRITE_TARGET_MS),
    ),
  );
  const gaps = scenarios.flatMap(({ name, targetsMs }) =>
    PATHS.map((path) =>
      createMeasurement(
        "kubernetes",
        `${name}: write gap (${path})`,
        "ms",
        runs.flatMap(({ reports }) => reports[name]?.[path].longestGapMs ?? []),
        atMost(targetsMs?.[path]),
      ),
    ),
  );
  const lost = runs
    .flatMap(({ reports }) => Object.values(reports))
    .flatMap((byPath) => PATHS.map((path) => byPath[path].confirmedLost));
  return [
    ...firstWrites,
    ...gaps,
    createMeasurement(
      "kubernetes",
      "confirmed writes lost, worst case",
      "writes",
      [Math.max(...lost)],
      atMost(0),
    ),
  ];
}

async function measureRun(bench: BenchContext, scenarios: readonly Scenario[]): Promise<KubernetesRun> {
  const cluster = new KubernetesCluster();
  const destroy = bench.cleanup.defer(() => cluster.destroy());
  await cluster.create(PRODUCTION_YAML);
  await createTlsSecret(cluster);
  const run: KubernetesRun = { firstWriteMs: await measureInstall(cluster), reports: {} };
  bench.log(`first write: ${JSON.stringify(run.firstWriteMs)}`);
  for (const scenario of scenarios) {
    run.reports[scenario.name] = await scenario.measure(cluster);
    bench.log(`${scenario.name}: ${JSON.stringify(run.reports[scenario.name])}`);
  }
  // wait here, or the teardown would slow the next run
  await cluster.kubectl("delete", "namespace", cluster.namespace);
  await destroy();
  return run;
}

async function createTlsSecret(cluster: KubernetesCluster): Promise<void> {
  const { root, intermediate, leaf } = await issueCertificateChain({
    ...CERT_MANAGER_DEFAULTS,
    hosts: ["localhost", "cache-master", "cache-replicas", "cache-sentinel", "127.0.0.1"],
  });
  const stringData = { "ca.crt": root, "tls.crt": leaf.cert + intermediate, "tls.key": leaf.key };
  const metadata = { name: PRODUCTION_VALUES.tls.existingSecret };
  await cluster.apply(JSON.stringify({ apiVersion: "v1", kind: "Secret", metadata, stringData }));
}

/** Returns the time from the start of `helm install` to the first write through each path, in ms. */
async function measureInstall(cluster: KubernetesCluster): Promise<Record<ClientPath, number>> {
  const startedAt = Date.now();
  await cluster.deployChart("install", PRODUCTION_VALUES);
  await createClientPods(cluster);
  const measurePath = async (path: ClientPath) => {
    const writer = await PodWriter.start(cluster, "!=", path);
    await cluster.waitUntilHealthy();
    await writer.stopAndVerify();
    return (writer.writes[0]?.at ?? NaN) - startedAt;
  };
  const [sentinel, service] = await Promise.all([measurePath("Sentinel"), measurePath("master Service")]);
  return { Sentinel: sentinel, "master Service": service };
}

/** Adds a client of the master Service to `measure`, which measures a Sentinel client. */
async function measureBothPaths(
  cluster: KubernetesCluster,
  nodeFilter: string,
  measure: (serviceWriter: PodWriter) => Promise<PodWriteReport>,
): Promise<Record<ClientPath, PodWriteReport>> {
  const serviceWriter = await PodWriter.start(cluster, nodeFilter, "master Service");
  const sentinel = await measure(serviceWriter);
  await serviceWriter.waitForWrites();
  return { Sentinel: sentinel, "master Service": await serviceWriter.stopAndVerify() };
}

async function measureMasterFault(
  cluster: KubernetesCluster,
  fault: (node: string) => Promise<unknown>,
  heal = async (_node: string) => {},
): Promise<Record<ClientPath, PodWriteReport>> {
  const node = await cluster.getMaster();
  return measureBothPaths(cluster, "!=", (serviceWriter) =>
    measureWritesDuring(cluster, async (writer) => {
      await fault(node);
      await writer.waitForWrites(true);
      await serviceWriter.waitForWrites();
      await heal(node);
    }),
  );
}

function measureHangWithoutSupervisor(
  cluster: KubernetesCluster,
): Promise<Record<ClientPath, PodWriteReport>> {
  const scaleSupervisor = (count: number) =>
    cluster.kubectl("scale", "statefulset/cache-supervisor", `--replicas=${count}`);
  return measureMasterFault(
    cluster,
    async (node) => {
      await scaleSupervisor(0);
      await cluster.kubectl("wait", "--for=delete", "pod/cache-supervisor-0");
      await cluster.signalServer(node, "STOP"); // a killed process would be restarted
    },
    async (node) => void (await Promise.all([cluster.signalServer(node, "KILL"), scaleSupervisor(1)])),
  );
}

async function measureNodeFault(
  cluster: KubernetesCluster,
  fault: "drain" | "stop",
  placement: "apart" | "with the supervisor",
): Promise<Record<ClientPath, PodWriteReport>> {
  const { kubernetesNode } = await cluster.placeMaster(placement);
  return measureBothPaths(cluster, `!=${kubernetesNode}`, (serviceWriter) =>
    measureWritesInNodeOutage(cluster, kubernetesNode, fault, () => serviceWriter.waitForWrites()),
  );
}
