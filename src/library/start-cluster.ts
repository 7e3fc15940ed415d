import { mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../clock.ts";
import { createContext, requireNode, type Context } from "../operations/context.ts";
import { bringClusterUp } from "../operations/up.ts";
import { reservePorts, type PortBlock } from "../runtimes/local/free-ports.ts";
import { LocalRuntime } from "../runtimes/local/local-runtime.ts";
import { TemporaryCluster } from "../runtimes/local/temporary-cluster.ts";
import { removeTree } from "../runtimes/state/files.ts";
import { ensureSecrets, readSecrets } from "../runtimes/state/secrets.ts";
import { loadTopology, parseTopology } from "../topology/load.ts";
import { addMissingConfigKeys, setConfigKeys } from "../topology/edit-file.ts";
import type { RunningCluster } from "./cluster.ts";
import { startNode, stopNode } from "../operations/one-node.ts";
import type { NodeId } from "../topology/model.ts";
import { ObservedCluster } from "./observed-cluster.ts";

/**
 * A test waits for every failover, so Sentinel is made quicker than a production cluster's: `settled` would wait
 * for its stock INFO period of 10 s after every change.
 */
const TEST_DEFAULTS = { "sentinel.downAfter": "1500ms", "sentinel.periods.info": "500ms" };

export interface StartOptions {
  /** Topology file as text; see `vedette init`. Ports that it does not set are found free ones. */
  topology?: string;
  /** Default 3, as in the topology file. This and the following options win over `topology`. */
  replicas?: number;
  /** Default 3. */
  sentinels?: number;
  /** Silence after which a Sentinel takes a node for down, as in `5s`; default 1500ms. */
  downAfter?: string;
  /** The cluster's and master's name; default `mymaster`. */
  name?: string;
  /** Have a steward restart what dies; default false, so that what a test kills stays dead. */
  steward?: boolean;
  /** Where the cluster's own directory is made; default the system's directory for temporary files. */
  dir?: string;
  /** Called with each step of the start. */
  report?: (line: string) => void;
}

/**
 * Starts a cluster of its own (real processes, free ports, a temporary directory) and waits until it is settled.
 *
 * Should this process end without `stop`, however that happens, the cluster ends with it.
 *
 * @throws UsageError when the topology is wrong, VedetteError when it could not be started; nothing is left then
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
    const runtime = new LocalRuntime(topology, secrets);
    const ctx = createContext(topology, runtime, secrets, options.report);
    const temporaryCluster = await TemporaryCluster.createWithReaper(dir, ports, runtime);
    return await bringUpOrCleanUp(new OwnedCluster(ctx, dir, temporaryCluster), options.steward === true);
  } catch (error) {
    ports?.release();
    await removeTree(dir);
    throw error;
  }
}

async function bringUpOrCleanUp(cluster: OwnedCluster, withSupervisor: boolean): Promise<RunningCluster> {
  try {
    await bringClusterUp(cluster.ctx, { force: null, steward: withSupervisor });
    return cluster;
  } catch (error) {
    await cluster.stop();
    throw error;
  }
}

/** The topology before its ports are known. What is wrong in the user's own text is told with its own lines. */
function buildConfigText(
  options: StartOptions,
  dir: string,
): { text: string; nodes: { redis: number; sentinels: number } } {
  const configPath = join(dir, "vedette.yaml");
  const userText = options.topology ?? "";
  parseTopology(userText, configPath, "topology");
  const text = setConfigKeys(addMissingConfigKeys(userText, TEST_DEFAULTS), {
    name: options.name,
    runtime: "local", // a cluster for a test is one of processes, whatever the topology is for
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

/** A cluster of this process's own, which ends with it. */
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
    await this.ctx.runtime.stop(requireNode(this.ctx.topology, node).id, "kill", KILL_TIMEOUT_MS);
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
