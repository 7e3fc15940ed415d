import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../base/clock.ts";
import { createContext, requireNode, type Context } from "../engine/context.ts";
import { bringClusterUp } from "../features/lifecycle/up.ts";
import { reservePorts, type PortBlock } from "../runtimes/local/port-reservation.ts";
import { createLocalRuntime } from "../runtimes/local/local-runtime.ts";
import { TemporaryCluster } from "../runtimes/local/temporary-cluster.ts";
import { removeTree } from "../state/state-files.ts";
import { ensureSecrets, readSecrets } from "../runtimes/control-plane/secrets/cluster-secrets.ts";
import { loadTopology, parseTopology } from "../config/load-topology.ts";
import { addMissingConfigKeys, setConfigKeys } from "../config/edit-config.ts";
import type { RunningCluster } from "./cluster-api.ts";
import { startNode, stopNode } from "../features/lifecycle/node-operations.ts";
import type { NodeId } from "../config/topology.ts";
import { ObservedCluster } from "./observed-cluster.ts";

/**
 * The Sentinel timings are shorter than in production because a test waits for every failover. With Sentinel's default
 * `INFO` period, `settled` would take 10 s after every change. A test cluster holds no real data, so any client can
 * connect, a test may kill all replicas, and no backup is scheduled.
 */
const TEST_DEFAULTS = {
  "sentinel.downAfter": "1500ms",
  "sentinel.periods.info": "500ms",
  security: "off",
  durability: "async",
  "backup.schedule": "off",
};

export interface StartOptions {
  /**
   * The content of a configuration file; see docs/reference/configuration.md. Free ports are chosen for any that it does not
   * set. A test cluster always runs as local processes, without monitoring or the console.
   */
  topology?: string;
  /** The number of replicas; default 3. This and the following options override `topology`. */
  replicas?: number;
  /** The number of Sentinels; default 3. */
  sentinels?: number;
  /**
   * How long a node may be unreachable before a Sentinel considers it down, such as `5s`; default `1500ms`.
   */
  downAfter?: string;
  /** The cluster name, which is also the Sentinel master name; default `mymaster`. */
  name?: string;
  /**
   * Runs the supervisor, which restarts processes that exit. Default false, so that a node killed by a test
   * stays down.
   */
  supervisor?: boolean;
  /** The parent of the cluster's directory; default is the system's temporary directory. */
  dir?: string;
  /** Called with a progress message for each startup step. */
  report?: (line: string) => void;
}

/**
 * Starts a temporary cluster with real processes, free ports and its own directory, and waits until it is
 * settled.
 *
 * If the calling process exits for any reason without calling `stop`, the cluster is stopped too.
 * @throws {UsageError} if the configuration is invalid
 * @throws {VedetteError} if the cluster fails to start; no processes or files are left behind
 */
export async function startCluster(options: StartOptions = {}): Promise<RunningCluster> {
  const dir = mkdtempSync(join(options.dir ?? tmpdir(), "vedette-cluster-"));
  let ports: PortBlock | null = null;
  try {
    const { text, nodes } = buildConfigText(options, dir);
    ports = await reservePorts(nodes.redis + nodes.sentinels, systemClock.now());
    const file = join(dir, "vedette.yaml");
    const firstPorts = { "redis.port": ports.first, "sentinel.port": ports.first + nodes.redis };
    writeFileSync(file, addMissingConfigKeys(text, firstPorts));
    const { topology } = loadTopology(file, dir);
    await ensureSecrets(topology, Date.now());
    const secrets = readSecrets(topology);
    const runtime = createLocalRuntime(topology, secrets);
    const ctx = createContext(topology, runtime, secrets, (line) => options.report?.(line));
    const temporaryCluster = await TemporaryCluster.createWithReaper(dir, ports, { topology, runtime });
    return await bringUpOrCleanUp(new OwnedCluster(ctx, dir, temporaryCluster), options.supervisor === true);
  } catch (error) {
    ports?.release();
    await removeTree(dir);
    throw error;
  }
}

async function bringUpOrCleanUp(cluster: OwnedCluster, withSupervisor: boolean): Promise<RunningCluster> {
  try {
    await bringClusterUp(cluster.ctx, { force: null, supervisor: withSupervisor });
    return cluster;
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

/**
 * Builds the configuration text, still without ports, and counts its nodes. The caller's text is validated
 * first, so that errors refer to its own line numbers.
 */
function buildConfigText(
  options: StartOptions,
  dir: string,
): { text: string; nodes: { redis: number; sentinels: number } } {
  const configPath = join(dir, "vedette.yaml");
  const userText = options.topology ?? "";
  parseTopology(userText, configPath, "topology");
  const text = setConfigKeys(addMissingConfigKeys(userText, TEST_DEFAULTS), {
    name: options.name,
    runtime: "local", // test clusters always run as local processes, whatever runtime the configuration names
    monitoring: "off",
    console: "off",
    "redis.replicas": options.replicas,
    "sentinel.count": options.sentinels,
    "sentinel.downAfter": options.downAfter,
  });
  const { topology } = parseTopology(text, configPath, "topology");
  return { text, nodes: { redis: topology.redis.nodes.length, sentinels: topology.sentinel.nodes.length } };
}

const KILL_TIMEOUT_MS = 10_000;

/** A cluster that this process started and that stops when this process exits. */
class OwnedCluster extends ObservedCluster implements RunningCluster {
  private stopping: Promise<void> | null = null;

  constructor(
    ctx: Context,
    readonly dir: string,
    private readonly temporaryCluster: TemporaryCluster,
  ) {
    super(ctx);
  }

  async killNode(node: NodeId): Promise<void> {
    await this.ctx.runtime.control.stop(requireNode(this.ctx.topology, node).id, "kill", KILL_TIMEOUT_MS);
  }

  async stopNode(node: NodeId): Promise<void> {
    await stopNode(this.ctx, node, false);
  }

  async startNode(node: NodeId): Promise<void> {
    await startNode(this.ctx, node, false);
  }

  stop(): Promise<void> {
    this.stopping ??= this.temporaryCluster.destroy();
    return this.stopping;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
