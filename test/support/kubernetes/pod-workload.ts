import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { build } from "esbuild";
import { onTestFinished } from "vitest";
import type { ClusterNode } from "../../../src/config/topology.ts";
import type { StoredData, Write } from "../../workload/data-model.ts";
import { execForOutput, type KubernetesCluster } from "./kubernetes-cluster.ts";
import { createClientPods } from "./pod-writer.ts";

/** The only writable directory of a client pod. */
const PROGRAM_FILE = "/dev/shm/workload.mjs";

/**
 * Runs the workload of test/workload in a client pod, because the Sentinels announce addresses that only pods can reach.
 * The cluster needs ACL users, and its CA in the Secret `cache-tls`.
 */
export class PodWorkload {
  /** @param getArgs returns the arguments with which `kubectl` runs workload-program.ts */
  private constructor(private readonly getArgs: (mode: "write" | "read") => string[]) {}

  /** Creates the client pods, and copies the program into one of them. */
  static async install(cluster: KubernetesCluster): Promise<PodWorkload> {
    await createClientPods(cluster);
    const [pod = ""] = (await cluster.kubectl("get", "pods", "-l", "app=writer", "-o", "name")).split("\n");
    const exec = ["--namespace", cluster.namespace, "exec", "-i", pod, "--"];
    await execForOutput("kubectl", [...exec, "sh", "-c", `cat >${PROGRAM_FILE}`], await bundleProgram());
    const toServer = async ({ id, port }: ClusterNode) => ({
      id,
      host: await cluster.getField(`service/cache-${id}`, ".spec.clusterIP"),
      port,
    });
    const { redis, sentinel } = cluster.topology;
    const servers = JSON.stringify({
      dataNodes: await Promise.all(redis.nodes.map(toServer)),
      sentinels: await Promise.all(sentinel.nodes.map(toServer)),
    });
    return new PodWorkload((mode) => [...exec, "node", PROGRAM_FILE, mode, servers]);
  }

  /** Fills the cluster and starts the clients. The returned function stops them, and returns all their writes. */
  async start(): Promise<() => Promise<Write[]>> {
    const child = spawn("kubectl", this.getArgs("write"), { stdio: ["pipe", "pipe", "inherit"] });
    onTestFinished(() => void child.kill());
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const readLine = async () => {
      const line = await lines.next();
      if (line.done === true) throw new Error("the workload has exited; its error is in the output above");
      return line.value;
    };
    await readLine();
    return async () => {
      child.stdin.end();
      return JSON.parse(await readLine()) as Write[];
    };
  }

  /** Returns the workload's keys on the master. */
  async readData(): Promise<StoredData> {
    const output = await execForOutput("kubectl", this.getArgs("read"));
    const data = JSON.parse(output) as Omit<StoredData, "values"> & { values: [string, string][] };
    return { ...data, values: new Map(data.values) };
  }
}

async function bundleProgram(): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [join(import.meta.dirname, "workload-program.ts")],
    bundle: true,
    platform: "node",
    format: "esm",
    // ioredis is a CommonJS package.
    banner: { js: 'const require = (await import("node:module")).createRequire(import.meta.url);' },
    write: false,
  });
  return outputFiles.map(({ text }) => text).join("");
}
