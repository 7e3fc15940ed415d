import { execFile, spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Secrets } from "../src/runtimes/interface/credentials.ts";
import { ensureSecrets, readSecrets } from "../src/runtimes/control-plane/secrets/cluster-secrets.ts";
import { listConvergenceIssues } from "../src/cluster/availability/convergence.ts";
import type { AuxServiceStatus, Snapshot } from "../src/cluster/snapshot.ts";
import { createContext, type Context } from "../src/engine/context.ts";
import { observeCluster } from "../src/engine/observe-cluster.ts";
import { connect } from "../src/redis/connection.ts";
import { reservePorts } from "../src/runtimes/local/port-reservation.ts";
import { createLocalRuntime } from "../src/runtimes/local/local-runtime.ts";
import { resolvePackageFile } from "../src/runtimes/control-plane/package-files.ts";
import { loadTopology } from "../src/config/load-topology.ts";
import { listAllNodes, type NodeId, type Topology } from "../src/config/topology.ts";
import { listAuxServices } from "../src/config/aux-services.ts";
import { measureTimeUntil } from "./unmanaged-cluster.ts";
import type { WriteLoad } from "./write-load.ts";
import type { CleanupStack } from "./cleanup-stack.ts";
import type { SupervisableRuntime } from "../src/runtimes/runtime.ts";
import { inspectAuxServices } from "../src/runtimes/interface/aux-service-host.ts";
import { withoutDefaultBackups } from "../test/support/recovery/backup-yaml.ts";

/** The number of ports that one cluster uses: four for Redis nodes, followed by three for Sentinels. */
export const PORTS_PER_CLUSTER = 7;
export const REDIS_NODE_COUNT = 4;

/** A client counts as writing if its last acknowledged write is more recent than this, in ms. */
const MAX_ACTIVE_GAP_MS = 250;

export const CLI_PATH = resolvePackageFile("dist/vedette.js");

/** A benchmark cluster with its own directory and ports, operated through the built CLI as a user would. */
export class ManagedCluster {
  private constructor(
    readonly dir: string,
    readonly topology: Topology,
    private readonly runtime: SupervisableRuntime,
    private readonly secrets: Secrets,
    private readonly release: () => void,
    private readonly interrupted: AbortSignal,
  ) {}

  /** Reserves ports and writes the cluster's configuration file and secrets. Does not start any process. */
  static async create(
    scratch: CleanupStack,
    redisConfig: Record<string, string> = {},
    extraConfig = "",
    replicas = REDIS_NODE_COUNT - 1,
    downAfter?: string,
  ): Promise<ManagedCluster> {
    const ports = await reservePorts(PORTS_PER_CLUSTER, Date.now());
    const dir = scratch.createTempDir();
    const config = JSON.stringify(redisConfig);
    // Unless a benchmark chooses, its cluster is an open cache, like the stock servers that it is compared with.
    const extraYaml = ["monitoring: off", "console: off", "security: off", "profile: cache"]
      .filter((line) => !extraConfig.includes(line.replace(/ .*/, "")))
      .concat(extraConfig)
      .join("\n");
    const sentinel = JSON.stringify({ port: ports.first + REDIS_NODE_COUNT, downAfter });
    writeFileSync(
      join(dir, "vedette.yaml"),
      withoutDefaultBackups(
        `redis: { port: ${ports.first}, replicas: ${replicas}, config: ${config} }\nsentinel: ${sentinel}\n${extraYaml}`,
      ),
    );
    const { topology } = loadTopology(join(dir, "vedette.yaml"), dir);
    await ensureSecrets(topology, Date.now());
    const secrets = readSecrets(topology);
    const runtime = createLocalRuntime(topology, secrets);
    const release = () => ports.release();
    const cluster = new ManagedCluster(dir, topology, runtime, secrets, release, scratch.interrupted);
    scratch.defer(() => cluster.destroy());
    return cluster;
  }

  /** Runs `vedette ARGS` and returns its duration in ms. Throws with the command's output if it fails. */
  async timeCommand(...args: string[]): Promise<number> {
    const startedAt = performance.now();
    const options = { cwd: this.dir, signal: this.interrupted };
    await promisify(execFile)(process.execPath, [CLI_PATH, ...args], options);
    return performance.now() - startedAt;
  }

  /** Runs `vedette ARGS` and returns its stdout. Throws if the command fails. */
  async runCommand(...args: string[]): Promise<string> {
    const options = { cwd: this.dir, signal: this.interrupted };
    return (await promisify(execFile)(process.execPath, [CLI_PATH, ...args], options)).stdout;
  }

  observe(): Promise<Snapshot> {
    return observeCluster(createContext(this.topology, this.runtime, this.secrets));
  }

  /**
   * Runs `vedette ARGS` synchronously, so that the benchmark process is idle meanwhile, and returns the
   * duration in ms. Ignores the exit code.
   */
  timeCommandSync(...args: string[]): number {
    return timeNodeProcess([CLI_PATH, ...args], this.dir);
  }

  inspectAuxServices(): Promise<AuxServiceStatus[]> {
    return inspectAuxServices(this.runtime.auxServices);
  }

  createContext(): Context {
    return createContext(this.topology, this.runtime, this.secrets);
  }

  /** Sends SIGKILL to a node's process without recording it in the state, to simulate a crash. */
  async kill(node: NodeId): Promise<void> {
    await this.runtime.control.injectFault(node, "kill");
  }

  get masterPort(): number {
    return this.topology.redis.nodes[0].port;
  }

  /** Returns the port of the master that a majority of the Sentinels reports. */
  async queryMasterPort(): Promise<number> {
    const { master } = await this.observe();
    if (master === null)
      throw new Error(`no majority of the Sentinels agrees on a master for the cluster in ${this.dir}`);
    return master.port;
  }

  injectFault(node: NodeId, kind: "kill" | "hang" | "continue"): Promise<void> {
    return this.runtime.control.injectFault(node, kind);
  }

  /** Sends one command to a Redis node or Sentinel over a new connection. */
  async call(port: number, command: string, ...args: string[]): Promise<unknown> {
    const redis = await connect({ host: "127.0.0.1", port, timeoutMs: 2_000 });
    try {
      return await redis.call(command, ...args);
    } finally {
      redis.close();
    }
  }

  async callSentinel(command: string, ...args: string[]): Promise<unknown> {
    return this.call(this.topology.sentinel.nodes[0].port, command, ...args);
  }

  /** Waits until a majority of the Sentinels reports a master other than the node on this port. */
  async waitForNewMaster(port: number, timeoutMs: number): Promise<void> {
    const hasMoved = async () => ![null, port].includes((await this.observe()).master?.port ?? null);
    if ((await measureTimeUntil(timeoutMs, hasMoved)) === null)
      throw new Error(`no replica was promoted to replace the master on port ${port}`);
  }

  /**
   * Waits until the cluster is healthy (`settled`) or every client writes again (`writing`). Does not throw
   * on timeout, because a failure to recover is a benchmark result.
   */
  async waitForRecovery(
    loads: readonly WriteLoad[],
    goal: "settled" | "writing",
    timeoutMs: number,
  ): Promise<void> {
    await measureTimeUntil(timeoutMs, async () => {
      if (goal === "settled") return listConvergenceIssues(this.topology, await this.observe()).length === 0;
      return loads.every((load) => load.getMsSinceLastAck() < MAX_ACTIVE_GAP_MS);
    });
  }

  async getSupervisorPid(): Promise<number> {
    const { pid } = await this.runtime.supervisor.getStatus();
    if (pid === null) throw new Error(`the cluster in ${this.dir} has no running supervisor`);
    return pid;
  }

  /**
   * Kills the supervisor and runs `up`, which starts a new one that adopts the running processes. Returns the
   * duration of `up` in ms.
   */
  async replaceSupervisor(): Promise<number> {
    process.kill(await this.getSupervisorPid(), "SIGKILL");
    return this.timeCommand("up");
  }

  async destroy(): Promise<void> {
    const stopAll = async () => {
      await this.runtime.supervisor.stop(5_000);
      const all = [...listAllNodes(this.topology), ...listAuxServices(this.topology)];
      await Promise.all(all.map(({ id }) => this.runtime.control.stop(id, "kill", 10_000)));
      return (await this.runtime.nodes.inspect()).every(({ state }) => state === "stopped");
    };
    // Require two clean passes in a row: after an interrupted `up`, a start script may still be about to
    // launch a node.
    while (!(await stopAll()) || !(await stopAll()));
    this.release();
  }
}

/** Runs `node ARGS` synchronously and returns its wall-clock time in ms. */
export function timeNodeProcess(args: readonly string[], cwd: string): number {
  const startedAt = performance.now();
  spawnSync(process.execPath, args, { cwd, stdio: "ignore" });
  return performance.now() - startedAt;
}
