import { spawn } from "node:child_process";
import { randomUUID } from "node:crypto";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { pollUntil } from "../../../src/base/clock.ts";
import { getMinReplicasToWrite } from "../../../src/config/settings/durability.ts";
import { controlKubernetesNode, type KubernetesCluster } from "./kubernetes-cluster.ts";

/** The container security context that the `restricted` Pod Security Standard requires. */
export const POD_SECURITY_CONTEXT = {
  allowPrivilegeEscalation: false,
  capabilities: { drop: ["ALL"] },
  readOnlyRootFilesystem: true,
  runAsNonRoot: true,
  runAsUser: 999,
  seccompProfile: { type: "RuntimeDefault" },
};

/**
 * The requests and limits of a test's own containers, which the namespace's ResourceQuota requires. With a
 * lower CPU request, a client stalled for 1 to 2 s while other pods started, which looked like an outage.
 */
export const POD_RESOURCES = {
  requests: { cpu: "100m", memory: "32Mi" },
  limits: { cpu: "1", memory: "256Mi" },
};

/**
 * Creates a DaemonSet of idle client pods and waits for its rollout. As DaemonSet pods, they survive cluster
 * changes and node drains.
 */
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
    image: cluster.topology.kubernetes.vedetteImage,
    command: ["sleep", "86400"],
    resources: POD_RESOURCES,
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

/**
 * An acknowledged write: its time (wall clock, ms), the master that accepted it (`HOST:PORT`), and whether it
 * reached a majority of the nodes.
 */
export interface AcknowledgedWrite {
  n: number;
  at: number;
  master: string;
  confirmed: boolean;
}

/** How a client finds the master. */
export type ClientPath = "Sentinel" | "master Service";

/** The number of lost writes and the longest write gap that a `PodWriter` measured. */
export interface PodWriteReport {
  /** The number of acknowledged writes that are missing on the master, confirmed or not. */
  lost: number;
  confirmedLost: number;
  longestGapMs: number;
}

/**
 * Runs the client `test/support/load/sentinel-writer.mjs` in a client pod and records its acknowledged writes. Each
 * writer uses a unique key, so that a write from an earlier run cannot mask a lost write.
 */
export class PodWriter {
  readonly writes: AcknowledgedWrite[] = [];
  private readonly key = `written:${randomUUID()}`;
  private stop = () => {};

  private constructor(private readonly cluster: KubernetesCluster) {}

  /**
   * Starts a writer and waits until its writes are confirmed.
   * @param nodeFilter selects the Kubernetes node of the client pod: `=NAME` or `!=NAME`
   * @param variables additional `NAME=VALUE` settings of the client
   */
  static async start(
    cluster: KubernetesCluster,
    nodeFilter = "!=",
    path: ClientPath = "Sentinel",
    variables: readonly string[] = [],
  ): Promise<PodWriter> {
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
    const getAddress = async (service: string, port: number) =>
      `${await cluster.getField(`service/cache-${service}`, ".spec.clusterIP")}:${port}`;
    const usesSentinel = path === "Sentinel";
    const sentinels = usesSentinel ? sentinel.nodes.map(({ id, port }) => getAddress(id, port)) : [];
    const command = [
      "env",
      ...variables,
      ...(usesSentinel
        ? []
        : [`PROXY=${await getAddress("master", redis.nodes[0].port)}`, "STAY_ON_READONLY=1"]),
      "node",
      "--input-type=module",
      "-e",
      readFileSync("test/support/load/sentinel-writer.mjs", "utf8"),
    ];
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

  /**
   * Waits for more than 50 new confirmed writes. Stops the writer and throws after two minutes.
   * @param onNewMaster if true, counts writes accepted by a master other than the initial one instead
   */
  async waitForWrites(onNewMaster = false): Promise<void> {
    const startIndex = this.writes.length;
    const isCounted = ({ master, confirmed }: AcknowledgedWrite) =>
      onNewMaster ? master !== this.writes[0]?.master : confirmed;
    // allow-poll: a timeout must stop the writer before it fails the test
    if (
      await pollUntil(async () => this.writes.slice(startIndex).filter(isCounted).length > 50, {
        timeoutMs: 120_000,
      })
    )
      return;
    this.stop();
    throw new Error(`no writes for two minutes; last write: ${JSON.stringify(this.writes.at(-1))}`);
  }

  /** Stops the writer, checks which of its writes exist on the master, and returns the report. */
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

/**
 * Writes from a client pod while `work` runs and until the cluster is healthy again. Returns the lost writes
 * and the longest write gap.
 */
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

/**
 * Drains, stops or disconnects a Kubernetes node until a client on another node writes to the new master,
 * then restores the node. Returns the lost writes and the longest write gap.
 */
export function measureWritesInNodeOutage(
  cluster: KubernetesCluster,
  nodeName: string,
  fault: "drain" | "stop" | "cut",
  duringOutage = async (_writer: PodWriter) => {},
): Promise<PodWriteReport> {
  // Do not evict replicas. A pod with a local volume cannot start on another node, so the PodDisruptionBudget
  // would block the eviction of a second data node forever.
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
