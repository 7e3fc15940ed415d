import { execFile, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { pollUntil } from "../../../src/base/clock.ts";
import { CONTAINER_PID_FILE } from "../../../src/render/node-start-env.ts";
import type { LostWrites } from "../../../src/state/lost-writes-store.ts";
import { loadTopology } from "../../../src/config/load-topology.ts";
import { listAllNodes, type ClusterNode, type Topology } from "../../../src/config/topology.ts";
import { withoutDefaultBackups } from "../recovery/backup-yaml.ts";

/**
 * A shell command that takes `stop`, `start`, `cut` or `heal` and the name of a Kubernetes node. If it is
 * unset, the tests do not disrupt or drain any Kubernetes node.
 */
export const NODE_CONTROL_COMMAND = process.env["TEST_KUBERNETES_MACHINE"];

/** The Vedette image of this checkout, as `REPOSITORY:TAG`. The Kubernetes nodes must be able to pull it. */
export function getVedetteImage(): string {
  const image = process.env["TEST_KUBERNETES_IMAGE"];
  if (image === undefined) throw new Error("TEST_KUBERNETES_IMAGE is not set; see test/README.md");
  return image;
}

/** Replaces the default Redis image, for example with an Alpine-based one. Has the form `REPOSITORY:TAG`. */
const SERVER_IMAGE = process.env["TEST_KUBERNETES_SERVER_IMAGE"];

/** Converts `REPOSITORY:TAG` to the chart's values for an image. */
export function splitImage(image: string): { repository: string; tag: string } {
  const [repository = "", tag = ""] = image.split(/:(?!.*\/)/);
  return { repository, tag };
}

/** Returns the chart values that select the test images and small volumes. */
export function getTestChartValues(): object {
  return {
    vedette: { image: splitImage(getVedetteImage()) },
    ...(SERVER_IMAGE !== undefined && { image: splitImage(SERVER_IMAGE) }),
    replica: { persistence: { size: "1Gi" } },
    config: { backup: { schedule: "off" } },
  };
}

/**
 * The Helm binary on the PATH, or else the one that `make test-all AREA=chart` installed (scripts/bootstrap.sh). Undefined
 * if there is none.
 */
export const HELM_BINARY = ["helm", resolve("node_modules/.cache/helm/bin/helm")].find(
  (binary) => spawnSync(binary, ["version"]).status === 0,
);

/**
 * Runs a binary and returns its trimmed stdout.
 * @throws with its stdout and stderr if it fails
 */
export async function execForOutput(binary: string, args: readonly string[], input = ""): Promise<string> {
  const running = promisify(execFile)(binary, args, { maxBuffer: 2 ** 26 });
  running.child.stdin?.on("error", () => {}).end(input); // the process may exit without reading stdin
  try {
    return (await running).stdout.trim();
  } catch (cause) {
    throw new Error(`${String(cause)}\n${(cause as { stdout?: string }).stdout ?? ""}`, { cause });
  }
}

/**
 * Stops, starts, disconnects (`cut`) or reconnects (`heal`) a Kubernetes node with the command in
 * `TEST_KUBERNETES_MACHINE`.
 */
export async function controlKubernetesNode(
  action: "stop" | "start" | "cut" | "heal",
  name: string,
): Promise<void> {
  await execForOutput("sh", ["-c", `${NODE_CONTROL_COMMAND} ${action} ${name}`]);
}

/**
 * Retries `work` every second until it succeeds. After the timeout, tries once more and throws that attempt's
 * error.
 */
export async function retryUntilResolved(work: () => Promise<unknown>, timeoutMs = 240_000): Promise<void> {
  const attempt = () =>
    work().then(
      () => true,
      () => false,
    );
  // allow-poll: after a timeout, one more attempt throws its own error
  if ((await pollUntil(attempt, { timeoutMs, intervalMs: 1_000 })) === null) await work();
}

/**
 * The policies of a typical shared Kubernetes cluster. The LimitRange sets no defaults, so the quota refuses
 * every container that lacks a request or a limit.
 */
const NAMESPACE_POLICIES = [
  {
    apiVersion: "v1",
    kind: "ResourceQuota",
    metadata: { name: "compute" },
    spec: {
      hard: { "requests.cpu": "8", "requests.memory": "16Gi", "limits.cpu": "48", "limits.memory": "32Gi" },
    },
  },
  {
    apiVersion: "v1",
    kind: "LimitRange",
    metadata: { name: "volumes" },
    spec: { limits: [{ type: "PersistentVolumeClaim", min: { storage: "1Gi" } }] },
  },
];

const generateNamespaceName = () => `vedette-test-${randomBytes(4).toString("hex")}`;

/** A test cluster named `cache`, deployed in its own namespace of the current kubectl context. */
export class KubernetesCluster {
  namespace = generateNamespaceName();
  readonly dir = mkdtempSync(join(tmpdir(), "vedette-kubernetes-"));
  readonly file = join(this.dir, "vedette.yaml");
  /**
   * For each failover that dropped writes, the number of commands that were captured, or null if it is
   * unknown.
   */
  readonly lostWriteCounts: (number | null)[] = [];

  /**
   * Creates the namespace and the configuration file without starting the cluster. The namespace
   * enforces the restricted Pod Security Standard, a ResourceQuota and a LimitRange.
   */
  async create(yaml = ""): Promise<void> {
    await this.kubectl("create", "namespace", this.namespace);
    await this.kubectl("label", "namespace", this.namespace, "pod-security.kubernetes.io/enforce=restricted");
    await this.apply(JSON.stringify({ apiVersion: "v1", kind: "List", items: NAMESPACE_POLICIES }));
    this.configure(yaml);
  }

  /** Deletes the namespace, and selects a new one for the next `create`. */
  async reset(): Promise<void> {
    // Do not wait: a failed test can leave a Kubernetes node down, which then never confirms the deletion of
    // its pods.
    await this.kubectl("delete", "namespace", this.namespace, "--wait=false", "--ignore-not-found");
    this.namespace = generateNamespaceName();
    this.lostWriteCounts.length = 0;
  }

  async destroy(): Promise<void> {
    await this.reset();
    rmSync(this.dir, { recursive: true, force: true });
  }

  /**
   * Writes the cluster's `vedette.yaml`.
   * @param kubernetesYaml additional keys under `kubernetes`, with a leading comma
   */
  configure(yaml: string, kubernetesYaml = ""): void {
    const kubernetesSection = `kubernetes: { namespace: ${this.namespace}, vedetteImage: "${getVedetteImage()}", storage: 1Gi${kubernetesYaml} }`;
    const keepsImage = SERVER_IMAGE === undefined || /\b(?:images|engine):/.test(yaml);
    const images = keepsImage ? "" : `images: { redis: "${SERVER_IMAGE}" }\n`;
    writeFileSync(
      this.file,
      withoutDefaultBackups(`name: cache\nruntime: kubernetes\n${kubernetesSection}\n${images}${yaml}`),
    );
  }

  get topology(): Topology {
    return loadTopology(this.file, this.dir).topology;
  }

  kubectl(...args: string[]): Promise<string> {
    return execForOutput("kubectl", ["--namespace", this.namespace, ...args]);
  }

  helm(...args: string[]): Promise<string> {
    return execForOutput(HELM_BINARY ?? "helm", ["--namespace", this.namespace, ...args]);
  }

  /** Runs `helm install` or `helm upgrade` for the release `cache`, with the test images and small volumes. */
  deployChart(command: "install" | "upgrade", values: object = {}, ...args: string[]): Promise<string> {
    const valuesArgs = [getTestChartValues(), values].map((content, index) => {
      const file = join(this.dir, `values-${index}.json`);
      writeFileSync(file, JSON.stringify(content));
      return `--values=${file}`;
    });
    return this.helm(command, "cache", "./chart", ...valuesArgs, ...args);
  }

  /** Runs a command as a user without the CLI does. */
  vedetteInPod(...args: string[]): Promise<string> {
    return this.kubectl("exec", "cache-supervisor-0", "--", "vedette", ...args);
  }

  vedette(...args: string[]): Promise<string> {
    return execForOutput(process.execPath, [resolve("dist/vedette.js"), "-f", this.file, ...args]);
  }

  async apply(manifest: string): Promise<void> {
    await execForOutput(
      "kubectl",
      ["--namespace", this.namespace, "apply", "--server-side", "-f", "-"],
      manifest,
    );
  }

  /**
   * Returns the value at a JSONPath of a Kubernetes object.
   * @param object the kind and name, such as `pod/cache-redis-0`
   */
  getField(object: string, path: string): Promise<string> {
    return this.kubectl("get", object, "-o", `jsonpath={${path}}`);
  }

  /** Returns the logs of those pods of a component whose Kubernetes node responds. */
  async readLogs(component: string): Promise<string> {
    const pods = await this.kubectl(
      "get",
      "pods",
      `--selector=app.kubernetes.io/component=${component}`,
      "--output=name",
    );
    const read = (pod: string) => this.kubectl("logs", pod, "--request-timeout=10s").catch(() => "");
    return (await Promise.all(pods.trim().split("\n").map(read))).join("\n");
  }

  getPodIp(node: string): Promise<string> {
    return this.getField(`pod/cache-${node}`, ".status.podIP");
  }

  getKubernetesNode(node: string): Promise<string> {
    return this.getField(`pod/cache-${node}`, ".spec.nodeName");
  }

  /**
   * Returns the latest start time of any data node or Sentinel container, in Unix ms. A write gap before that
   * time is caused by Kubernetes, not by Vedette.
   */
  async getLastContainerStart(): Promise<number> {
    const getStartTime = ({ id, kind }: ClusterNode) =>
      this.getField(
        `pod/cache-${id}`,
        `.status.containerStatuses[?(@.name=="${kind}")].state.running.startedAt`,
      );
    return Math.max(
      ...(await Promise.all(listAllNodes(this.topology).map(getStartTime))).map((time) => Date.parse(time)),
    );
  }

  /** Returns the IP address that the master Service routes to, or "" if it has no endpoint. */
  getMasterEndpoint(): Promise<string> {
    return this.getField("endpoints/cache-master", ".subsets[*].addresses[*].ip");
  }

  /** Returns the master's name. Retries, because `status` fails while a node is slow to reply. */
  async getMaster(): Promise<string> {
    let output = "";
    await retryUntilResolved(async () => (output = await this.vedette("status", "--json")), 60_000);
    return (JSON.parse(output) as { master: { node: string } }).master.node;
  }

  /**
   * Waits until the cluster is healthy and all pods are ready. Retries, because commands fail while the
   * supervisor's pod is down.
   */
  async waitUntilHealthy(): Promise<void> {
    await retryUntilResolved(async () => {
      await this.discardLostWrites();
      await this.vedette("health", "--wait", "10s");
    });
    await retryUntilResolved(() =>
      this.kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=10s"),
    );
  }

  /** Records and discards the saved lost writes, so that each test sees only its own. */
  private async discardLostWrites(): Promise<void> {
    const report = JSON.parse(await this.vedette("lost-writes", "--json")) as {
      lostWrites: LostWrites[];
    };
    for (const { id, commands } of report.lostWrites) {
      await this.vedette("acknowledge", id, "--reason", "test", "--delete", "--yes");
      this.lostWriteCounts.push(commands);
    }
  }

  /** Waits until the StatefulSets have replaced their pods, whether or not the cluster is healthy. */
  async waitForUpdatedPods(): Promise<void> {
    for (const set of ["sentinel", "redis", "supervisor"])
      await this.kubectl("rollout", "status", `statefulset/cache-${set}`, "--timeout=5m");
  }

  async waitForRollout(): Promise<void> {
    await this.waitForUpdatedPods();
    await this.waitUntilHealthy();
  }

  /** Makes `node` the master, unless it already is. */
  async ensureMaster(node: string): Promise<void> {
    if ((await this.getMaster()) === node) return;
    // Retry, because the Sentinels must first poll a node that has just restarted.
    await retryUntilResolved(() => this.vedette("switchover", "--to", node, "--yes"), 60_000);
  }

  /** Makes the kubelets update the mounted Secrets now instead of within 90 s. Any change to a pod does that. */
  async refreshMountedSecrets(): Promise<void> {
    await this.kubectl("annotate", "pods", "--all", "--overwrite", `refreshed-at=${Date.now()}`);
  }

  /** Sends a signal to the Redis server process of a data node. */
  async signalServer(node: string, name: "KILL" | "STOP" | "CONT"): Promise<void> {
    const script = `read -r pid _ <${CONTAINER_PID_FILE} && kill -${name} "$pid"`;
    await this.kubectl("exec", `cache-${node}`, "-c", "redis", "--", "sh", "-c", script).catch(
      (error: unknown) => {
        if (!String(error).includes("exit code 137")) throw error; // the container exited with its server
      },
    );
  }

  /**
   * Deletes a node's volume and force-deletes its pod, without a switchover on shutdown. The replacement pod
   * starts with an empty disk.
   */
  async loseDisk(volume: "data" | "state", node: string): Promise<void> {
    const [pvc, pod] = [`pvc/${volume}-cache-${node}`, `pod/cache-${node}`];
    const oldUid = await this.getField(pvc, ".metadata.uid");
    await this.kubectl("delete", pvc, "--wait=false");
    // The first replacement pod can still find the old PVC, so delete the pod until the PVC is recreated.
    await retryUntilResolved(async () => {
      if ((await this.getField(pvc, ".metadata.uid").catch(() => oldUid)) !== oldUid) return;
      await this.kubectl("delete", pod, "--force", "--grace-period=0", "--wait=false");
      throw new Error(`${pvc} has not been recreated`);
    });
  }

  /**
   * Ensures that the master runs on the same Kubernetes node as the supervisor, or on a different one, with a
   * switchover if needed. Returns the master and its Kubernetes node.
   */
  async placeMaster(
    placement: "with the supervisor" | "apart",
  ): Promise<{ node: string; kubernetesNode: string }> {
    const supervisorNode = await this.getKubernetesNode("supervisor-0");
    const currentMaster = await this.getMaster();
    for (const node of [currentMaster, ...this.topology.redis.nodes.map(({ id }) => id)]) {
      const kubernetesNode = await this.getKubernetesNode(node);
      if ((kubernetesNode === supervisorNode) === (placement === "apart")) continue;
      await this.ensureMaster(node);
      return { node, kubernetesNode };
    }
    throw new Error(`no data node matches the placement "${placement}"`);
  }
}
