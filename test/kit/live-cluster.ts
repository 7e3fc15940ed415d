import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pollUntil } from "../../src/clock.ts";
import { listConvergenceIssues } from "../../src/cluster/settled.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { createContext, requireNode, withNode, type Context } from "../../src/operations/context.ts";
import { observeCluster } from "../../src/operations/look.ts";
import { shortenInfoPeriod } from "../../src/operations/actions/sentinel-timing/sentinel-periods.ts";
import { bringClusterUp } from "../../src/operations/up.ts";
import { ConnectionPool } from "../../src/redis/pool.ts";
import { openRuntime, type ManagedRuntime } from "../../src/cli/open-runtime.ts";
import { reservePorts } from "../../src/runtimes/local/free-ports.ts";
import { listContainerAuxServices } from "../../src/topology/companions.ts";
import { LocalRuntime } from "../../src/runtimes/local/local-runtime.ts";
import { removeTree } from "../../src/runtimes/state/files.ts";
import { ensureSecrets, readSecrets } from "../../src/runtimes/state/secrets.ts";
import { loadTopology } from "../../src/topology/load.ts";
import { listAllNodes, type NodeId, type RuntimeKind, type Topology } from "../../src/topology/model.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

/** `TEST_SECURITY="{ auth: acl, tls: on }"` has the live tests run with that, as `make soak` does. */
const SECURITY_YAML = process.env["TEST_SECURITY"] ? `security: ${process.env["TEST_SECURITY"]}\n` : "";

/** `make test` keeps them in memory, where there is room (scripts/test.mjs). */
const CLUSTERS_DIR = process.env["TEST_CLUSTERS_IN"] ?? tmpdir();

/** For tests of what has no meaning, or cannot happen, where nobody comes in without a name. */
export const NO_AUTH_YAML = "security: { auth: off }\n";

/** A look costs some 10 ms of a processor. */
const POLL_OPTIONS = { intervalMs: 200, maxIntervalMs: 300 };

/** Sentinels that see and tell much sooner than the stock ones, so that a test waits for what it is about. */
const FAST_PERIODS_YAML = "periods: { info: 500ms, publish: 500ms, tilt: 5s }";

/**
 * For tests in which a master must be found silent or dead by Sentinel alone. Elsewhere a down-after as short as this
 * lets a busy machine pass for a dead node.
 */
export const SHORT_DOWN_AFTER_YAML = `sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 5s, ${FAST_PERIODS_YAML} }\n`;

/** For tests that need more than two replicas; the others start none that they are not about. */
export const THREE_REPLICAS_YAML = "redis: { port: BASE, replicas: 3 }\n";

/** For tests in which no Sentinel has to agree with another: three are most of what a cluster and a look at it cost. */
export const ONE_SENTINEL_YAML = `sentinel: { port: SENTINELS, count: 1, downAfter: 5s, failoverTimeout: 5s, ${FAST_PERIODS_YAML} }\n`;

/** For tests that take a node away for a moment, however long that is on a busy machine. */
export const LONG_DOWN_AFTER_YAML = `sentinel: { port: SENTINELS, downAfter: 20s, failoverTimeout: 10s, ${FAST_PERIODS_YAML} }\n`;

/** For tests of Sentinels that are full. */
export const LOW_MAXCLIENTS_YAML = `sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 5s, ${FAST_PERIODS_YAML}, config: { maxclients: 60 } }\n`;

/** A real cluster on ports and in a directory of its own. Whatever it started, `destroy` ends. */
export class LiveCluster {
  private pool = new ConnectionPool();

  private constructor(
    readonly dir: string,
    readonly topology: Topology,
    readonly runtime: ManagedRuntime,
    readonly ctx: Context,
    readonly messages: string[],
  ) {}

  /** Makes the topology; nothing runs yet. `yaml` are further keys of the file, `beside` makes what they name. */
  static async create(
    yaml = "",
    portCount = 10,
    kind: RuntimeKind = "local",
    prepareDir: (dir: string) => void = () => {},
  ): Promise<LiveCluster> {
    const dir = mkdtempSync(join(CLUSTERS_DIR, "vedette-live-"));
    const basePort = await reserveTestPorts(portCount);
    const redis = yaml.includes("redis:") ? "" : "redis: { port: BASE, replicas: 2 }\n";
    const sentinel = yaml.includes("sentinel:")
      ? ""
      : `sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 5s, ${FAST_PERIODS_YAML} }\n`;
    const monitoring = yaml.includes("monitoring:") ? "" : "monitoring: off\n";
    const consoleYaml = yaml.includes("console:") ? "" : "console: off\n";
    const security = yaml.includes("security:") ? "" : SECURITY_YAML;
    const text = `name: live${basePort}\n${redis}${sentinel}${monitoring}${consoleYaml}${yaml}\n${security}`;
    writeFileSync(
      join(dir, "vedette.yaml"),
      text.replaceAll("BASE", String(basePort)).replaceAll("SENTINELS", String(basePort + 5)),
    );
    prepareDir(dir);
    await ensureSecrets(loadTopology(join(dir, "vedette.yaml"), dir, kind).topology, Date.now());
    return LiveCluster.open(dir, kind);
  }

  /** As `create`, and started. What came up is ended if not all of it does. */
  static async createAndStart(
    yaml = "",
    options: { supervisor?: boolean } = {},
    kind: RuntimeKind = "local",
  ): Promise<LiveCluster> {
    const cluster = await LiveCluster.create(yaml, 10, kind);
    try {
      await cluster.up(options);
      return cluster;
    } catch (error) {
      await cluster.destroy();
      throw error;
    }
  }

  static open(dir: string, kind: RuntimeKind = "local"): LiveCluster {
    const { topology } = loadTopology(join(dir, "vedette.yaml"), dir, kind);
    const secrets = readSecrets(topology);
    const messages: string[] = [];
    const runtime = openRuntime(topology, secrets, (line) => messages.push(line));
    return new LiveCluster(
      dir,
      topology,
      runtime,
      createContext(topology, runtime, secrets, (line) => messages.push(line)),
      messages,
    );
  }

  /** Without a steward unless asked: what is proven then is proven of safe start and Sentinel alone. */
  async up(options: { supervisor?: boolean; force?: NodeId } = {}): Promise<void> {
    await bringClusterUp(this.ctx, { force: options.force ?? null, steward: options.supervisor ?? false });
  }

  observe(): Promise<Snapshot> {
    return observeCluster(this.ctx, this.pool);
  }

  /** Ends the connections that it keeps from look to look; the next look opens others. */
  disconnect(): void {
    this.pool.close();
    this.pool = new ConnectionPool();
  }

  /** The master that the Sentinels name. On a busy machine a look may miss some that answer late, and then nobody is named. */
  async getMaster(): Promise<NodeId> {
    const { master } = await this.waitFor(
      "a master is named",
      (snapshot) => (snapshot.master?.node ?? null) !== null,
    );
    return master?.node ?? "";
  }

  /** Waits until a majority of the Sentinels names another master than `old`. */
  waitForNewMaster(oldMaster: NodeId): Promise<Snapshot> {
    return this.waitFor(
      `a master in the place of ${oldMaster}`,
      (snapshot) => ![undefined, null, oldMaster].includes(snapshot.master?.node),
    );
  }

  /**
   * Kills the master and has a Sentinel replace it at once: for tests in which finding it dead is not the matter, and
   * nobody else asks. Returns the new one.
   */
  async forceFailover(leader = this.listSentinelIds()[0] ?? ""): Promise<NodeId> {
    const oldMaster = await this.getMaster();
    await this.kill(oldMaster);
    const requestFailover = () => this.call(leader, "SENTINEL", "FAILOVER", this.topology.name);
    const isAccepted = async () => (await requestFailover().catch(() => null)) === "OK";
    if ((await pollUntil(isAccepted, { timeoutMs: 20_000, intervalMs: 100 })) === null)
      throw new WaitTimeoutError(`${leader} would not replace ${oldMaster}\n${this.collectLogs()}`);
    return (await this.waitForNewMaster(oldMaster)).master?.node ?? "";
  }

  /** How often the master has moved, as told by the Sentinel that heard of the most: an epoch may be skipped by a split vote. */
  async countMasterChanges(): Promise<number> {
    return Math.max(...(await this.countInSentinelLogs(" +switch-master ")));
  }

  /** How often each Sentinel has written this into its log. */
  async countInSentinelLogs(text: string): Promise<number[]> {
    const counts = this.listSentinelIds().map(async (sentinel) => {
      const files = await this.runtime.listLogFiles(sentinel);
      return (
        files
          .map((file) => readFileSync(file, "utf8"))
          .join("")
          .split(text).length - 1
      );
    });
    return Promise.all(counts);
  }

  /**
   * Writes a key, and waits until every replica of a whole cluster has it. (WAIT answers for what its own connection has
   * written: called by itself it waits for nothing.)
   */
  async writeReplicated(key: string, value: string): Promise<void> {
    const master = requireNode(this.topology, await this.getMaster());
    const replicas = this.topology.redis.nodes.length - 1;
    const [setReply, ackCount] = await withNode(
      this.ctx,
      master,
      (redis) =>
        redis.callPipelined([
          ["SET", key, value],
          ["WAIT", replicas, 20_000],
        ]),
      25_000,
    );
    if (setReply !== "OK" || ackCount !== replicas)
      throw new Error(`writing ${key}: ${String(setReply)}, on ${String(ackCount)} of ${replicas} replicas`);
  }

  /** Waits until the cluster is whole, or fails with what is missing and the ends of all logs. */
  async waitForConvergence(timeoutMs = 60_000): Promise<Snapshot> {
    let issues: string[] = [];
    let last: Snapshot | null = null;
    const converged = await pollUntil(
      async () => {
        last = await this.observe();
        issues = listConvergenceIssues(this.topology, last);
        return issues.length === 0 ? last : null;
      },
      { timeoutMs, ...POLL_OPTIONS },
    );
    if (converged === null)
      throw createWaitError(`not settled:\n${issues.join("\n")}\n${this.collectLogs()}`, last);
    return converged;
  }

  /** Waits until `condition` holds of a look at the cluster. */
  async waitFor(
    description: string,
    condition: (snapshot: Snapshot) => boolean,
    timeoutMs = 60_000,
  ): Promise<Snapshot> {
    let last: Snapshot | null = null;
    const matching = await pollUntil(
      async () => {
        last = await this.observe();
        return condition(last) ? last : null;
      },
      { timeoutMs, ...POLL_OPTIONS },
    );
    if (matching === null)
      throw createWaitError(
        `${description} did not come true:\n${JSON.stringify(last, null, 1)}\n${this.collectLogs()}`,
        last,
      );
    return matching;
  }

  call(node: NodeId, command: string, ...args: string[]): Promise<unknown> {
    // A test knows who listens there, and asking the kernel costs as much as all the rest.
    const { owners: _, ...access } = this.ctx.access;
    return withNode({ ...this.ctx, access }, node, (redis) => redis.call(command, ...args), 3_000);
  }

  /** SIGKILL, and waits until the processes are gone. */
  async kill(...nodes: NodeId[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.runtime.stop(node, "kill", 5_000)));
  }

  async killAll(): Promise<void> {
    await this.kill(...listAllNodes(this.topology).map((node) => node.id));
  }

  async start(...nodes: NodeId[]): Promise<void> {
    for (const node of nodes) await this.runtime.start(node);
  }

  /** Sentinels forget their periods at each start. */
  async speedUpSentinels(): Promise<void> {
    await this.waitFor("all Sentinels answer", (snapshot) =>
      snapshot.sentinels.every((sentinel) => sentinel.up),
    );
    await shortenInfoPeriod(this.ctx);
  }

  listSentinelIds(): NodeId[] {
    return this.topology.sentinel.nodes.map((node) => node.id);
  }

  listDataNodeIds(): NodeId[] {
    return this.topology.redis.nodes.map((node) => node.id);
  }

  collectLogs(): string {
    const { runtime } = this;
    const readLogTail = (node: NodeId) =>
      runtime instanceof LocalRuntime ? runtime.formatLogTail(node) : "";
    const serviceLogs = ["steward", ...listContainerAuxServices(this.topology).map(({ id }) => id)].map(
      (name) => {
        const file = join(runtime.paths.logs, `${name}.log`);
        const logTail = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(-30).join("\n") : "";
        return `--- ${name}\n${logTail}`;
      },
    );
    return [
      ...listAllNodes(this.topology).map(({ id }) => `--- ${id}${readLogTail(id)}`),
      ...serviceLogs,
    ].join("\n");
  }

  async destroy(): Promise<void> {
    this.pool.close();
    await this.runtime.stopSupervisor(5_000);
    const auxServices = await this.runtime.companions.inspect();
    await this.kill(...auxServices.map(({ node }) => node), ...(await this.runtime.listOrphanedNodes()));
    await this.killAll();
    for (const resource of await this.runtime.listOwnedResources()) await this.runtime.delete(resource);
    await removeTree(this.dir);
  }
}

/** A wait that ends with two masters is a safety failure, which must not be retried. */
function createWaitError(message: string, last: Snapshot | null): Error {
  const masters = last?.nodes.filter(({ role }) => role === "master") ?? [];
  return masters.length > 1
    ? new Error(`${masters.length} masters; ${message}`)
    : new WaitTimeoutError(message);
}

/** The first of `count` consecutive ports that nobody has, nor gets while this test file runs. */
export async function reserveTestPorts(count: number): Promise<number> {
  return (await reservePorts(count, Date.now())).first;
}
