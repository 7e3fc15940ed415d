import { KubernetesCluster, NODE_CONTROL_COMMAND } from "../test/support/kubernetes-cluster.ts";
import {
  createClientPods,
  PodWriter,
  measureWritesDuring,
  measureWritesInNodeOutage,
  type PodWriteReport,
} from "../test/support/pod-writer.ts";
import { createMeasurement, type Measurement } from "./measurement.ts";
import type { BenchContext } from "./cleanup-stack.ts";

interface KubernetesRun {
  firstWriteMs: number;
  crash: PodWriteReport;
  sentinelOnly: PodWriteReport;
  deletion: PodWriteReport;
  /** Null if the benchmark is not allowed to drain or stop a Kubernetes node. */
  drain: PodWriteReport | null;
  nodeLoss: PodWriteReport | null;
  nodeLossWithSupervisor: PodWriteReport | null;
}

/**
 * Benchmarks the Helm chart on the Kubernetes cluster of the current kubectl context. Each run installs a new
 * release, because the kubelet delays restarting a container that has crashed before.
 */
export async function benchKubernetes(bench: BenchContext): Promise<Measurement[]> {
  const runs: KubernetesRun[] = [];
  for (let run = 0; run < bench.runs; run++) {
    const cluster = new KubernetesCluster();
    const destroy = bench.cleanup.defer(() => cluster.destroy());
    runs.push(await measureRun(cluster));
    bench.log(JSON.stringify(runs.at(-1)));
    // wait here, or the teardown would slow the next run
    await cluster.kubectl("delete", "namespace", cluster.namespace);
    await destroy();
  }
  const getGaps = (fault: Exclude<keyof KubernetesRun, "firstWriteMs">) =>
    runs.flatMap((run) => run[fault]?.longestGapMs ?? []);
  const atMost = (value: number) => ({ targets: [{ field: "value", bound: "most", value } as const] });
  const baseline = { label: "Sentinel only", samples: getGaps("sentinelOnly") };
  const lost = runs.flatMap(({ crash, deletion, drain, nodeLoss, nodeLossWithSupervisor }) => [
    crash.confirmedLost,
    deletion.lost,
    drain?.lost ?? 0,
    nodeLoss?.confirmedLost ?? 0,
    nodeLossWithSupervisor?.confirmedLost ?? 0,
  ]);
  return [
    createMeasurement(
      "kubernetes",
      "time from helm install to the first write",
      "ms",
      runs.map(({ firstWriteMs }) => firstWriteMs),
      atMost(20_000),
    ),
    createMeasurement("kubernetes", "master process crash: write gap", "ms", getGaps("crash"), {
      baseline,
      ...atMost(500),
    }),
    createMeasurement("kubernetes", "master pod deleted: write gap", "ms", getGaps("deletion"), {
      baseline,
      ...atMost(500),
    }),
    ...(NODE_CONTROL_COMMAND === undefined
      ? []
      : [
          createMeasurement(
            "kubernetes",
            "master's Kubernetes node drained: write gap",
            "ms",
            getGaps("drain"),
            {
              baseline,
              ...atMost(500),
            },
          ),
          createMeasurement(
            "kubernetes",
            "master's Kubernetes node lost: write gap",
            "ms",
            getGaps("nodeLoss"),
            {
              baseline,
              ...atMost(6_000),
            },
          ),
          createMeasurement(
            "kubernetes",
            "Kubernetes node with master and supervisor lost: write gap",
            "ms",
            getGaps("nodeLossWithSupervisor"),
            {
              baseline,
              ...atMost(6_000),
            },
          ),
        ]),
    createMeasurement(
      "kubernetes",
      "confirmed writes lost, worst case",
      "writes",
      [Math.max(...lost)],
      atMost(0),
    ),
  ];
}

async function measureRun(cluster: KubernetesCluster): Promise<KubernetesRun> {
  await cluster.create();
  await cluster.apply(await cluster.vedette("render", "--bundle"));
  const startedAt = Date.now();
  await cluster.helm("install", "cache", "./chart", "--set", "replica.persistence.size=1Gi");
  await createClientPods(cluster);
  const firstWriter = await PodWriter.start(cluster);
  await cluster.waitUntilHealthy();
  await firstWriter.stopAndVerify();
  const measureMasterFault = async (
    fault: (node: string) => Promise<unknown>,
    heal = async (_node: string) => {},
  ) => {
    const node = await cluster.getMaster();
    return measureWritesDuring(cluster, async (writer) => {
      await fault(node);
      await writer.waitForWrites(true);
      await heal(node);
    });
  };
  const crash = await measureMasterFault((node) => cluster.signalServer(node, "KILL"));
  const deletion = await measureMasterFault((node) => cluster.kubectl("delete", "pod", `cache-${node}`));
  const scaleSupervisor = (count: number) =>
    cluster.kubectl("scale", "statefulset/cache-supervisor", `--replicas=${count}`);
  const sentinelOnly = await measureMasterFault(
    async (node) => {
      await scaleSupervisor(0);
      await cluster.kubectl("wait", "--for=delete", "pod/cache-supervisor-0");
      await cluster.signalServer(node, "STOP"); // a killed process would be restarted
    },
    async (node) => void (await Promise.all([cluster.signalServer(node, "KILL"), scaleSupervisor(1)])),
  );
  const measureNodeLoss = async (
    placement: "apart" | "with the supervisor",
    method: "drain" | "stop" = "stop",
  ) =>
    NODE_CONTROL_COMMAND === undefined
      ? null
      : await measureWritesInNodeOutage(
          cluster,
          (await cluster.placeMaster(placement)).kubernetesNode,
          method,
        );
  const drain = await measureNodeLoss("apart", "drain");
  const [nodeLoss, nodeLossWithSupervisor] = [
    await measureNodeLoss("apart"),
    await measureNodeLoss("with the supervisor"),
  ];
  const firstWriteMs = (firstWriter.writes[0]?.at ?? NaN) - startedAt;
  return { firstWriteMs, crash, deletion, sentinelOnly, drain, nodeLoss, nodeLossWithSupervisor };
}
