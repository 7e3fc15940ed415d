import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { pollUntil } from "../../src/clock.ts";
import { RESTRICTED_SECURITY_CONTEXT } from "../../src/render/kubernetes/pod.ts";
import { getMinReplicasToWrite } from "../../src/topology/durability.ts";
import { controlKubernetesNode, type KubernetesCluster } from "./kubernetes-cluster.ts";

/** The security context that a restricted namespace asks of a container. */
export const POD_SECURITY_CONTEXT = {
  ...RESTRICTED_SECURITY_CONTEXT,
  runAsNonRoot: true,
  runAsUser: 999,
  seccompProfile: { type: "RuntimeDefault" },
};

/** Has a pod for clients on each machine, which no change replaces and no drain ends. */
export async function createClientPods(cluster: KubernetesCluster): Promise<void> {
  const labels = { app: "writer" };
  const volumes = [
    { name: "secrets", secret: { secretName: "cache-users" } },
    {
      name: "tls",
      secret: { secretName: "cache-tls", optional: true, items: [{ key: "ca.crt", path: "ca.crt" }] },
    },
  ];
  const container = {
    name: "writer",
    image: cluster.topology.kubernetes.image,
    command: ["sleep", "86400"],
    // A pod that asks for nothing gets 2 shares in 1024: beside pods that start, its own stalls of 1 to 2 s passed for the cluster's.
    resources: { requests: { cpu: "100m" } },
    securityContext: POD_SECURITY_CONTEXT,
    volumeMounts: volumes.map(({ name }) => ({ name, mountPath: `/${name}` })),
  };
  const template = {
    metadata: { labels },
    spec: { containers: [container], volumes, terminationGracePeriodSeconds: 0 },
  };
  const spec = { selector: { matchLabels: labels }, template };
  await cluster.apply(
    JSON.stringify({ apiVersion: "apps/v1", kind: "DaemonSet", metadata: { name: "writer" }, spec }),
  );
  await cluster.kubectl("rollout", "status", "daemonset/writer", "--timeout=5m");
}

/** A write that was acknowledged: when (wall clock ms), by whom (`HOST:PORT`), and whether a majority of the nodes had it. */
interface AcknowledgedWrite {
  n: number;
  at: number;
  master: string;
  confirmed: boolean;
}

export interface PodWriteReport {
  /** Of all that were acknowledged. */
  lost: number;
  confirmedLost: number;
  longestGapMs: number;
}

/** A client in one of those pods: test/kubernetes/writer.mjs. Each has a key of its own, so that no earlier write passes for one that was lost. */
export class PodWriter {
  readonly writes: AcknowledgedWrite[] = [];
  private readonly key = `written:${randomUUID()}`;
  private stop = () => {};

  private constructor(private readonly cluster: KubernetesCluster) {}

  /** Resolves once it writes. @param machine `=NAME` or `!=NAME` */
  static async start(cluster: KubernetesCluster, nodeFilter = "!="): Promise<PodWriter> {
    const writer = new PodWriter(cluster);
    const { sentinel, redis } = cluster.topology;
    const pods = await cluster.kubectl(
      "get",
      "pods",
      "-l",
      "app=writer",
      `--field-selector=spec.nodeName${nodeFilter}`,
      "-o",
      "name",
    );
    const sentinels = sentinel.nodes.map(
      async ({ id, port }) => `${await cluster.getField(`service/cache-${id}`, ".spec.clusterIP")}:${port}`,
    );
    const command = ["node", "--input-type=module", "-e", readFileSync("test/kubernetes/writer.mjs", "utf8")];
    const args = [
      "cache",
      writer.key,
      String(getMinReplicasToWrite("confirmed", redis.nodes.length - 1)),
      ...(await Promise.all(sentinels)),
    ];
    const execArgs = ["--namespace", cluster.namespace, "exec", "-i", pods.split("\n")[0] ?? "", "--"];
    const child = spawn("kubectl", [...execArgs, ...command, ...args], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    createInterface({ input: child.stdout }).on(
      "line",
      (line) => line.endsWith("}") && writer.writes.push(JSON.parse(line) as AcknowledgedWrite),
    );
    writer.stop = () => void child.kill();
    await writer.waitForWrites();
    return writer;
  }

  /** @param elsewhere at another master than the first one */
  async waitForWrites(onNewMaster = false): Promise<void> {
    const startIndex = this.writes.length;
    const isCounted = ({ master, confirmed }: AcknowledgedWrite) =>
      onNewMaster ? master !== this.writes[0]?.master : confirmed;
    if (
      await pollUntil(async () => this.writes.slice(startIndex).filter(isCounted).length > 50, {
        timeoutMs: 120_000,
      })
    )
      return;
    this.stop();
    throw new Error(`no writes for two minutes; the last: ${JSON.stringify(this.writes.at(-1))}`);
  }

  /** Ends it, and looks for each write at the master. */
  async stopAndVerify(): Promise<PodWriteReport> {
    this.stop();
    const writes = [...this.writes];
    const stored = new Set(
      (await this.cluster.vedette("connect-master", "--", "SMEMBERS", this.key)).split("\n"),
    );
    const lost = writes.filter(({ n }) => !stored.has(String(n)));
    const longestGapMs = writes.reduce(
      (longest, { at }, i) => Math.max(longest, at - (writes[i - 1]?.at ?? at)),
      0,
    );
    return {
      lost: lost.length,
      confirmedLost: lost.filter(({ confirmed }) => confirmed).length,
      longestGapMs,
    };
  }
}

/** Writes beside what is done, and until the cluster is whole again. */
export async function measureWritesDuring(
  cluster: KubernetesCluster,
  work: (writer: PodWriter) => Promise<unknown>,
  nodeFilter?: string,
): Promise<PodWriteReport> {
  const writer = await PodWriter.start(cluster, nodeFilter);
  await work(writer);
  await cluster.waitUntilHealthy();
  await writer.waitForWrites();
  return writer.stopAndVerify();
}

/** Has a machine fail until the client on another one writes at the next master. */
export function measureWritesInNodeOutage(
  cluster: KubernetesCluster,
  nodeName: string,
  fault: "drain" | "stop" | "cut",
  duringOutage = async (_writer: PodWriter) => {},
): Promise<PodWriteReport> {
  // Pods with disks of that machine start nowhere else, so that a budget would keep a second data node there for good.
  const podSelector = "--pod-selector=app.kubernetes.io/instance=cache,vedette.io/role!=replica";
  const drain = () =>
    cluster.kubectl("drain", nodeName, podSelector, "--delete-emptydir-data", "--timeout=3m");
  const work = async (writer: PodWriter) => {
    try {
      await (fault === "drain" ? drain() : controlKubernetesNode(fault, nodeName));
      await writer.waitForWrites(true);
      await duringOutage(writer);
    } finally {
      if (fault === "drain") await cluster.kubectl("uncordon", nodeName);
      else await controlKubernetesNode(fault === "stop" ? "start" : "heal", nodeName);
    }
  };
  return measureWritesDuring(cluster, work, `!=${nodeName}`);
}
