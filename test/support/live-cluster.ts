import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { pollUntil } from "../../src/base/clock.ts";
import { listConvergenceIssues } from "../../src/cluster/availability/convergence.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { createContext, requireNode, withNodeConnection, type Context } from "../../src/engine/context.ts";
import { observeCluster } from "../../src/engine/observe-cluster.ts";
import { shortenInfoPeriod } from "../../src/engine/actions/sentinel-periods.ts";
import { bringClusterUp } from "../../src/features/lifecycle/up.ts";
import { ConnectionPool } from "../../src/redis/connection-pool.ts";
import { openRuntime } from "../../src/terminal/open-runtime.ts";
import { reservePorts } from "../../src/runtimes/local/port-reservation.ts";
import { listContainerAuxServices } from "../../src/config/aux-services.ts";
import { removeTree } from "../../src/state/state-files.ts";
import { ensureSecrets, readSecrets } from "../../src/runtimes/control-plane/secrets/cluster-secrets.ts";
import { loadTopology } from "../../src/config/load-topology.ts";
import { listAllNodes, type NodeId, type RuntimeKind, type Topology } from "../../src/config/topology.ts";
import { waitFor, WaitTimeoutError } from "./wait-timeout.ts";
import type { SupervisableRuntime } from "../../src/runtimes/runtime.ts";
import { inspectAuxServices } from "../../src/runtimes/interface/aux-service-host.ts";
import { formatLogTail } from "../../src/runtimes/local/process-launcher.ts";
import { holdsFilesOf } from "../../src/data/copies/stored-copies.ts";
import { withoutDefaultBackups } from "./recovery/backup-yaml.ts";
import { copyClusterLogs } from "./runner/kept-logs.ts";

/** The security settings for live tests, from `TEST_SECURITY`, such as `{ auth: acl, tls: on }`. */
const SECURITY_YAML = `security: ${process.env["TEST_SECURITY"] || "off"}\n`;

/**
 * The parent directory of test clusters. `make test` and `make test-all` use an in-memory file system if
 * it has enough free space (scripts/test.mjs).
 */
const CLUSTERS_DIR = process.env["TEST_CLUSTERS_IN"] ?? tmpdir();

/**
 * Disables authentication, for tests of behavior that applies only to clusters that accept unauthenticated
 * clients.
 */
export const NO_AUTH_YAML = "security: { auth: off }\n";

/** Polling intervals for waits. One observation costs about 10 ms of CPU time. */
const POLL_OPTIONS = { stretches: true, intervalMs: 200, maxIntervalMs: 300 };

/**
 * Sentinel periods that are much shorter than the defaults, so that tests do not spend their time waiting for
 * Sentinel's timers.
 */
const FAST_PERIODS_YAML = "periods: { info: 500ms, publish: 500ms, tilt: 5s }";

/**
 * The default down-after of test clusters. It is far longer than a stall on a busy host, so a test does not race
 * Sentinel's failure detection. A supervisor still replaces a crashed master at once.
 */
const DEFAULT_TIMERS_YAML = `downAfter: 20s, failoverTimeout: 5s, ${FAST_PERIODS_YAML}`;

/**
 * The product's down-after, for tests that wait for Sentinel to detect a failure, or for a timeout that is derived from
 * down-after, and that also need a stable cluster before or after the fault.
 */
export const MEDIUM_DOWN_AFTER_YAML = `sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 5s, ${FAST_PERIODS_YAML} }\n`;

/**
 * A short down-after, for tests in which Sentinel alone must detect a hung or dead master. Avoid it
 * elsewhere: on a busy host, Sentinel would mark healthy nodes as down. With this setting, either Sentinel or
 * the supervisor may start the failover after a crash (`MIN_TIME_TO_SDOWN_MS`).
 */
export const SHORT_DOWN_AFTER_YAML = `sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 5s, ${FAST_PERIODS_YAML} }\n`;

/**
 * Three replicas, for tests that need more than the default two. Other tests should not start replicas that
 * they do not need.
 */
export const THREE_REPLICAS_YAML = "redis: { port: BASE, replicas: 3 }\n";

/**
 * A single Sentinel, for tests that do not depend on agreement between Sentinels. Three Sentinels account for
 * most of the cost of running and observing a cluster.
 */
export const ONE_SENTINEL_YAML = `sentinel: { port: SENTINELS, count: 1, ${DEFAULT_TIMERS_YAML} }\n`;

/** A single Sentinel that fails over only on request, even if a busy host or a test's script stalls the master. */
export const FORCED_FAILOVERS_YAML = `sentinel: { port: SENTINELS, count: 1, downAfter: 60s, failoverTimeout: 5s, ${FAST_PERIODS_YAML} }\n`;

/**
 * The default down-after with a longer failover timeout, for tests whose assertions depend on these timers being
 * long.
 */
export const LONG_DOWN_AFTER_YAML = `sentinel: { port: SENTINELS, downAfter: 20s, failoverTimeout: 10s, ${FAST_PERIODS_YAML} }\n`;

/** A low Sentinel `maxclients`, for tests that exhaust the Sentinels' connection slots. Has the product's down-after. */
export const LOW_MAXCLIENTS_YAML = `sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 5s, ${FAST_PERIODS_YAML}, config: { maxclients: 60 } }\n`;

/**
 * A real cluster for tests, with its own ports and directory. Call `destroy` to stop everything that it
 * started.
 */
export class LiveCluster {
  private pool = new ConnectionPool();

  private constructor(
    readonly dir: string,
    readonly topology: Topology,
    readonly runtime: SupervisableRuntime,
    readonly ctx: Context,
    readonly messages: string[],
  ) {}

  /**
   * Creates the cluster's directory, configuration file and secrets without starting any node.
   * @param yaml additional keys of `vedette.yaml`; `BASE` and `SENTINELS` are replaced with free ports
   * @param portCount the number of ports to reserve
   * @param prepareDir creates any files that the configuration refers to
   */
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
      : `sentinel: { port: SENTINELS, ${DEFAULT_TIMERS_YAML} }\n`;
    const monitoring = yaml.includes("monitoring:") ? "" : "monitoring: off\n";
    const consoleYaml = yaml.includes("console:") ? "" : "console: off\n";
    const security = yaml.includes("security:") ? "" : SECURITY_YAML;
    // Many tests stop all replicas, and then write.
    const durability = /durability:|profile:/.test(yaml) ? "" : "durability: async\n";
    const text = `name: live${basePort}\n${redis}${sentinel}${monitoring}${consoleYaml}${durability}${yaml}\n${security}`;
    writeFileSync(
      join(dir, "vedette.yaml"),
      withoutDefaultBackups(text)
        .replaceAll("BASE", String(basePort))
        .replaceAll("SENTINELS", String(basePort + 5)),
    );
    prepareDir(dir);
    await ensureSecrets(loadTopology(join(dir, "vedette.yaml"), dir, kind).topology, Date.now());
    return LiveCluster.open(dir, kind);
  }

  /** Creates and starts a cluster. If the start fails, destroys the cluster and rethrows. */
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

  /**
   * Starts the cluster. The supervisor is off by default, so that tests verify safe start and Sentinel on
   * their own.
   */
  async up(options: { supervisor?: boolean; force?: NodeId } = {}): Promise<void> {
    await bringClusterUp(this.ctx, { force: options.force ?? null, supervisor: options.supervisor ?? false });
  }

  observe(): Promise<Snapshot> {
    return observeCluster(this.ctx, this.pool);
  }

  /** Closes the pooled connections. The next observation opens new ones. */
  disconnect(): void {
    this.pool.close();
    this.pool = new ConnectionPool();
  }

  /**
   * Returns the master that the Sentinels report. Waits if there is none, because on a busy host late replies
   * can leave an observation without a majority.
   */
  async getMaster(): Promise<NodeId> {
    const { master } = await this.waitFor(
      "the Sentinels report a master",
      (snapshot) => (snapshot.master?.node ?? null) !== null,
    );
    return master?.node ?? "";
  }

  /** Waits until a majority of the Sentinels report a master other than the given node. */
  waitForNewMaster(oldMaster: NodeId): Promise<Snapshot> {
    return this.waitFor(
      `a new master has replaced ${oldMaster}`,
      (snapshot) => ![undefined, null, oldMaster].includes(snapshot.master?.node),
    );
  }

  /**
   * Kills the master, forces an immediate failover with `SENTINEL FAILOVER`, and returns the new master. For
   * tests that are not about failure detection and in which nothing else requests a failover.
   */
  async forceFailover(leader = this.listSentinelIds()[0] ?? ""): Promise<NodeId> {
    const oldMaster = await this.getMaster();
    await this.kill(oldMaster);
    const requestFailover = () => this.call(leader, "SENTINEL", "FAILOVER", this.topology.name);
    const isAccepted = async () => (await requestFailover().catch(() => null)) === "OK";
    await waitFor(`${leader} to accept the request to fail over ${oldMaster}`, isAccepted, {
      timeoutMs: 20_000,
      intervalMs: 100,
      describeState: () => this.collectLogs(),
    });
    return (await this.waitForNewMaster(oldMaster)).master?.node ?? "";
  }

  /**
   * Returns the number of master changes, as the highest `+switch-master` count in any Sentinel's log. The
   * config epoch is not a reliable count, because a split vote can skip an epoch.
   */
  async countMasterChanges(): Promise<number> {
    return Math.max(...(await this.countInSentinelLogs(" +switch-master ")));
  }

  /** Returns the number of occurrences of a string in each Sentinel's log. */
  async countInSentinelLogs(text: string): Promise<number[]> {
    const counts = this.listSentinelIds().map(async (sentinel) => {
      const files = await this.runtime.logs.listFiles(sentinel);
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
   * Writes a key and waits until all replicas have it, which requires a healthy cluster. Sends SET and WAIT
   * on the same connection, because WAIT covers only that connection's writes.
   */
  async writeReplicated(key: string, value: string): Promise<void> {
    const master = requireNode(this.topology, await this.getMaster());
    const replicas = this.topology.redis.nodes.length - 1;
    const [setReply, ackCount] = await withNodeConnection(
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

  /**
   * Waits until the cluster has converged to a healthy state, and returns that snapshot.
   * @throws on timeout, with the remaining issues and the tails of all logs
   */
  async waitForConvergence(timeoutMs = 60_000): Promise<Snapshot> {
    let issues: string[] = [];
    let last: Snapshot | null = null;
    // allow-poll: the type of the error depends on the last snapshot
    const converged = await pollUntil(
      async () => {
        last = await this.observe();
        issues = listConvergenceIssues(this.topology, last);
        return issues.length === 0 ? last : null;
      },
      { timeoutMs, ...POLL_OPTIONS },
    );
    if (converged === null)
      throw createWaitError(
        `the cluster did not converge:\n${issues.join("\n")}\n${this.collectLogs()}`,
        last,
      );
    return converged;
  }

  /**
   * Observes the cluster until `condition` is true, and returns the matching snapshot.
   * @param description describes the condition in the timeout error
   */
  async waitFor(
    description: string,
    condition: (snapshot: Snapshot) => boolean,
    timeoutMs = 60_000,
  ): Promise<Snapshot> {
    let last: Snapshot | null = null;
    // allow-poll: the type of the error depends on the last snapshot
    const matching = await pollUntil(
      async () => {
        last = await this.observe();
        return condition(last) ? last : null;
      },
      { timeoutMs, ...POLL_OPTIONS },
    );
    if (matching === null)
      throw createWaitError(
        `timed out waiting for the condition "${description}":\n${JSON.stringify(last, null, 1)}\n${this.collectLogs()}`,
        last,
      );
    return matching;
  }

  call(node: NodeId, command: string, ...args: string[]): Promise<unknown> {
    // Skip the port ownership check: a test knows which process listens there, and the check costs as much as
    // the rest of the call.
    const { trustedUids: _, ...access } = this.ctx.access;
    return withNodeConnection({ ...this.ctx, access }, node, (redis) => redis.call(command, ...args), 3_000);
  }

  /** Kills the nodes with SIGKILL and waits until their processes have exited. */
  async kill(...nodes: NodeId[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.runtime.control.stop(node, "kill", 5_000)));
  }

  /**
   * Waits until a node with an AOF has labeled its files with its current replication ID, which takes up to a second. A master
   * changes that ID when its first replica connects. If it is killed sooner, the answer for its failover is "unknown".
   */
  async waitForHeldFiles(id: NodeId): Promise<void> {
    if (!this.topology.redis.nodes.some((node) => node.id === id && node.appendOnly)) return;
    const isLabeled = async () => {
      const { replId = null } = (await this.observe()).nodes.find(({ node }) => node === id) ?? {};
      return holdsFilesOf(this.runtime.data, id, replId);
    };
    await waitFor(`${id} to label its files`, isLabeled, {
      timeoutMs: 60_000,
      ...POLL_OPTIONS,
      describeState: () => this.collectLogs(),
    });
  }

  async killAll(): Promise<void> {
    await this.kill(...listAllNodes(this.topology).map((node) => node.id));
  }

  async start(...nodes: NodeId[]): Promise<void> {
    for (const node of nodes) await this.runtime.control.start(node);
  }

  /**
   * Waits until all Sentinels respond, then shortens their INFO period. Needed after a Sentinel restart,
   * which resets its periods.
   */
  async speedUpSentinels(): Promise<void> {
    await this.waitFor("all Sentinels respond", (snapshot) =>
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
    const readLogTail = (node: NodeId) => (runtime.isLocal ? formatLogTail(node, runtime.paths) : "");
    const serviceLogs = ["supervisor", ...listContainerAuxServices(this.topology).map(({ id }) => id)].map(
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

  /** Returns the log files that Docker keeps outside the cluster's directory, each with a name for its copy. */
  private async listContainerLogs(): Promise<[name: string, file: string][]> {
    if (this.runtime.isLocal) return [];
    const logs = listAllNodes(this.topology).map(async ({ id }) =>
      (await this.runtime.logs.listFiles(id)).map((file): [string, string] => [
        join(id, basename(file)),
        file,
      ]),
    );
    return (await Promise.all(logs)).flat();
  }

  /** Stops everything that the cluster started, and deletes its files. If a test has failed, its logs are kept. */
  async destroy(): Promise<void> {
    this.pool.close();
    await this.runtime.supervisor.stop(5_000);
    const auxServices = await inspectAuxServices(this.runtime.auxServices);
    await this.kill(
      ...auxServices.map(({ node }) => node),
      ...(await this.runtime.control.listOrphanedNodes()),
    );
    await this.killAll();
    await copyClusterLogs(this.dir, () => this.listContainerLogs());
    for (const resource of (await this.runtime.resources?.list()) ?? [])
      await this.runtime.resources?.delete(resource);
    await removeTree(this.dir);
  }
}

/**
 * Creates the error for a wait that timed out. More than one master is a safety failure, so it yields a plain
 * error instead of a `WaitTimeoutError`.
 */
function createWaitError(message: string, last: Snapshot | null): Error {
  const masters = last?.nodes.filter(({ role }) => role === "master") ?? [];
  return masters.length > 1
    ? new Error(`${masters.length} masters; ${message}`)
    : new WaitTimeoutError(message);
}

const DEFAULT_SENTINEL_PORTS = { first: 26_379, last: 26_381 };

/** Reserves `count` consecutive free ports for as long as this test file runs, and returns the first. */
export async function reserveTestPorts(count: number): Promise<number> {
  for (;;) {
    const { first } = await reservePorts(count, Date.now());
    // A test that keeps the Sentinels' default ports would get an invalid configuration.
    if (first > DEFAULT_SENTINEL_PORTS.last || first + count <= DEFAULT_SENTINEL_PORTS.first) return first;
  }
}
