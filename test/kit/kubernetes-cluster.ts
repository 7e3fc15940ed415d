import { execFile, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { pollUntil } from "../../src/clock.ts";
import { CONTAINER_PID_FILE } from "../../src/render/start-facts.ts";
import type { lostWritesSchema } from "../../src/runtimes/lost-writes.ts";
import { loadTopology } from "../../src/topology/load.ts";
import { listAllNodes, type ClusterNode, type Topology } from "../../src/topology/model.ts";

/** A command that takes `stop`, `start`, `cut` or `heal` and the name of a machine. Without it no machine is touched, nor drained. */
export const NODE_CONTROL_COMMAND = process.env["TEST_KUBERNETES_MACHINE"];

/** The machine's own, or the one that `make test` has installed (scripts/bootstrap.sh). */
export const HELM_BINARY = ["helm", resolve("node_modules/.cache/helm/bin/helm")].find(
  (binary) => spawnSync(binary, ["version"]).status === 0,
);

/** A program's output. All that it said is in the error when it fails. */
export async function execForOutput(binary: string, args: readonly string[], input = ""): Promise<string> {
  const running = promisify(execFile)(binary, args, { maxBuffer: 2 ** 26 });
  running.child.stdin?.on("error", () => {}).end(input); // it need not read
  try {
    return (await running).stdout.trim();
  } catch (cause) {
    throw new Error(`${String(cause)}\n${(cause as { stdout?: string }).stdout ?? ""}`, { cause });
  }
}

export async function controlKubernetesNode(
  action: "stop" | "start" | "cut" | "heal",
  name: string,
): Promise<void> {
  await execForOutput("sh", ["-c", `${NODE_CONTROL_COMMAND} ${action} ${name}`]);
}

/** Tries until it succeeds, and throws its last error when it has not in time. */
export async function retryUntilResolved(work: () => Promise<unknown>, timeoutMs = 240_000): Promise<void> {
  const attempt = () =>
    work().then(
      () => true,
      () => false,
    );
  if ((await pollUntil(attempt, { timeoutMs, intervalMs: 1_000 })) === null) await work();
}

/** The cluster `cache` on the Kubernetes that kubectl reaches, in a namespace of its own. */
export class KubernetesCluster {
  readonly namespace = `vedette-test-${randomBytes(4).toString("hex")}`;
  readonly dir = mkdtempSync(join(tmpdir(), "vedette-kubernetes-"));
  readonly file = join(this.dir, "vedette.yaml");
  /** For each failover that dropped writes, how many of them were kept; null where nobody could tell. */
  readonly lostWriteCounts: (number | null)[] = [];

  /** Nothing runs yet. Since Kubernetes 1.23 that namespace refuses a pod that is not confined. */
  async create(yaml = ""): Promise<void> {
    await this.kubectl("create", "namespace", this.namespace);
    await this.kubectl("label", "namespace", this.namespace, "pod-security.kubernetes.io/enforce=restricted");
    this.configure(yaml);
  }

  async destroy(): Promise<void> {
    // A machine that died in a test that failed says nothing of its pods.
    await this.kubectl("delete", "namespace", this.namespace, "--wait=false", "--ignore-not-found");
    rmSync(this.dir, { recursive: true, force: true });
  }

  /** @param more keys below `kubernetes`, after a comma */
  configure(yaml: string, kubernetesYaml = ""): void {
    const kubernetesSection = `kubernetes: { namespace: ${this.namespace}, storage: 1Gi${kubernetesYaml} }`;
    writeFileSync(this.file, `name: cache\nruntime: kubernetes\n${kubernetesSection}\n${yaml}`);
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

  /** @param object such as `pod/cache-redis-0` */
  getField(object: string, path: string): Promise<string> {
    return this.kubectl("get", object, "-o", `jsonpath={${path}}`);
  }

  getPodIp(node: string): Promise<string> {
    return this.getField(`pod/cache-${node}`, ".status.podIP");
  }

  getKubernetesNode(node: string): Promise<string> {
    return this.getField(`pod/cache-${node}`, ".spec.nodeName");
  }

  /** When Kubernetes began the last container of a data node or Sentinel: wall clock ms. A gap until then is not of Vedette's making. */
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

  /** The target of the master's Service: an address, or none. */
  getMasterEndpoint(): Promise<string> {
    return this.getField("endpoints/cache-master", ".subsets[*].addresses[*].ip");
  }

  async getMaster(): Promise<string> {
    return (JSON.parse(await this.vedette("status", "--json")) as { master: { node: string } }).master.node;
  }

  /** Commands are away with the steward's pod. */
  async waitUntilHealthy(): Promise<void> {
    await retryUntilResolved(async () => {
      await this.discardLostWrites();
      await this.vedette("health", "--wait", "10s");
    });
    await retryUntilResolved(() =>
      this.kubectl("wait", "--for=condition=Ready", "pods", "--all", "--timeout=10s"),
    );
  }

  /** A cluster is not well until a person has looked at them. */
  private async discardLostWrites(): Promise<void> {
    const report = JSON.parse(await this.vedette("lost-writes", "--json")) as {
      lostWrites: lostWritesSchema[];
    };
    for (const { id, commands } of report.lostWrites) {
      await this.vedette("lost-writes", id, "--forget", "--yes");
      this.lostWriteCounts.push(commands);
    }
  }

  async waitForRollout(): Promise<void> {
    for (const set of ["sentinel", "redis", "steward"])
      await this.kubectl("rollout", "status", `statefulset/cache-${set}`, "--timeout=5m");
    await this.waitUntilHealthy();
  }

  /** To the server of a data node. */
  async signalServer(node: string, name: "KILL" | "STOP"): Promise<void> {
    const script = `read -r pid _ <${CONTAINER_PID_FILE} && kill -${name} "$pid"`;
    await this.kubectl("exec", `cache-${node}`, "-c", "redis", "--", "sh", "-c", script).catch(
      (error: unknown) => {
        if (!String(error).includes("exit code 137")) throw error; // the container has ended with its server
      },
    );
  }

  /** Its pod ends without a hand-over, and the next one has an empty disk. */
  async loseDisk(volume: "data" | "state", node: string): Promise<void> {
    const [pvc, pod] = [`pvc/${volume}-cache-${node}`, `pod/cache-${node}`];
    const oldUid = await this.getField(pvc, ".metadata.uid");
    await this.kubectl("delete", pvc, "--wait=false");
    // An older Kubernetes makes a claim only together with a pod, and the first one finds the old claim still there.
    await retryUntilResolved(async () => {
      if ((await this.getField(pvc, ".metadata.uid").catch(() => oldUid)) !== oldUid) return;
      await this.kubectl("delete", pod, "--force", "--grace-period=0", "--wait=false");
      throw new Error(`${pvc} is not made anew`);
    });
  }

  /** Has the master be on the steward's machine, or on another one, and returns it. */
  async placeMaster(placement: "with the steward" | "apart"): Promise<{ node: string; machine: string }> {
    const supervisorNode = await this.getKubernetesNode("steward-0");
    const currentMaster = await this.getMaster();
    for (const node of [currentMaster, ...this.topology.redis.nodes.map(({ id }) => id)]) {
      const kubernetesNode = await this.getKubernetesNode(node);
      if ((kubernetesNode === supervisorNode) === (placement === "apart")) continue;
      // The Sentinels have to have looked at a node that has just come back.
      if (node !== currentMaster)
        await retryUntilResolved(() => this.vedette("switchover", "--to", node, "--yes"), 60_000);
      return { node, machine: kubernetesNode };
    }
    throw new Error(`no data node is ${placement}`);
  }
}
