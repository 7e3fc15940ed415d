import { existsSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { until } from "../../src/clock.ts";
import { unsettled } from "../../src/cluster/settled.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { context, requireNode, withNode, type Context } from "../../src/operations/context.ts";
import { look } from "../../src/operations/look.ts";
import { shortenInfoPeriod } from "../../src/operations/actions/sentinel-timing/sentinel-periods.ts";
import { up } from "../../src/operations/up.ts";
import { ConnectionPool } from "../../src/redis/pool.ts";
import { openRuntime, type OwnRuntime } from "../../src/cli/open-runtime.ts";
import { claimPorts } from "../../src/runtimes/local/free-ports.ts";
import { contained } from "../../src/topology/companions.ts";
import { LocalRuntime } from "../../src/runtimes/local/local-runtime.ts";
import { removeTree } from "../../src/runtimes/state/files.ts";
import { makeSecrets, readSecrets } from "../../src/runtimes/state/secrets.ts";
import { loadTopology } from "../../src/topology/load.ts";
import { allNodes, type NodeId, type RuntimeKind, type Topology } from "../../src/topology/model.ts";
import { WaitTimeoutError } from "./wait-timeout.ts";

/** `TEST_SECURITY="{ auth: acl, tls: on }"` has the live tests run with that, as `make soak` does. */
const SECURITY = process.env["TEST_SECURITY"] ? `security: ${process.env["TEST_SECURITY"]}\n` : "";

/** `make test` keeps them in memory, where there is room (scripts/test.mjs). */
const CLUSTERS_IN = process.env["TEST_CLUSTERS_IN"] ?? tmpdir();

/** For tests of what has no meaning, or cannot happen, where nobody comes in without a name. */
export const OPEN_DOORS = "security: { auth: off }\n";

/** A look costs some 10 ms of a processor. */
const LOOKS = { everyMs: 200, slowestMs: 300 };

/** Sentinels that see and tell much sooner than the stock ones, so that a test waits for what it is about. */
const QUICK_PERIODS = "periods: { info: 500ms, publish: 500ms, tilt: 5s }";

/**
 * For tests in which a master must be found silent or dead by Sentinel alone. Elsewhere a down-after as short as this
 * lets a busy machine pass for a dead node.
 */
export const SHORT_DOWN_AFTER = `sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 5s, ${QUICK_PERIODS} }\n`;

/** For tests that need more than two replicas; the others start none that they are not about. */
export const THREE_REPLICAS = "redis: { port: BASE, replicas: 3 }\n";

/** For tests in which no Sentinel has to agree with another: three are most of what a cluster and a look at it cost. */
export const ONE_SENTINEL = `sentinel: { port: SENTINELS, count: 1, downAfter: 5s, failoverTimeout: 5s, ${QUICK_PERIODS} }\n`;

/** For tests that take a node away for a moment, however long that is on a busy machine. */
export const LONG_DOWN_AFTER = `sentinel: { port: SENTINELS, downAfter: 20s, failoverTimeout: 10s, ${QUICK_PERIODS} }\n`;

/** For tests of Sentinels that are full. */
export const FEW_CLIENTS = `sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 5s, ${QUICK_PERIODS}, config: { maxclients: 60 } }\n`;

/** A real cluster on ports and in a directory of its own. Whatever it started, `destroy` ends. */
export class LiveCluster {
  private pool = new ConnectionPool();

  private constructor(
    readonly dir: string,
    readonly topology: Topology,
    readonly runtime: OwnRuntime,
    readonly ctx: Context,
    readonly notes: string[],
  ) {}

  /** Makes the topology; nothing runs yet. `yaml` are further keys of the file, `beside` makes what they name. */
  static async create(
    yaml = "",
    nodes = 10,
    kind: RuntimeKind = "local",
    beside: (dir: string) => void = () => {},
  ): Promise<LiveCluster> {
    const dir = mkdtempSync(join(CLUSTERS_IN, "vedette-live-"));
    const base = await freePorts(nodes);
    const redis = yaml.includes("redis:") ? "" : "redis: { port: BASE, replicas: 2 }\n";
    const sentinel = yaml.includes("sentinel:")
      ? ""
      : `sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 5s, ${QUICK_PERIODS} }\n`;
    const monitoring = yaml.includes("monitoring:") ? "" : "monitoring: off\n";
    const page = yaml.includes("console:") ? "" : "console: off\n";
    const security = yaml.includes("security:") ? "" : SECURITY;
    const text = `name: live${base}\n${redis}${sentinel}${monitoring}${page}${yaml}\n${security}`;
    writeFileSync(
      join(dir, "vedette.yaml"),
      text.replaceAll("BASE", String(base)).replaceAll("SENTINELS", String(base + 5)),
    );
    beside(dir);
    await makeSecrets(loadTopology(join(dir, "vedette.yaml"), dir, kind).topology, Date.now());
    return LiveCluster.open(dir, kind);
  }

  /** As `create`, and started. What came up is ended if not all of it does. */
  static async started(
    yaml = "",
    options: { steward?: boolean } = {},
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
    const notes: string[] = [];
    const runtime = openRuntime(topology, secrets, (line) => notes.push(line));
    return new LiveCluster(
      dir,
      topology,
      runtime,
      context(topology, runtime, secrets, (line) => notes.push(line)),
      notes,
    );
  }

  /** Without a steward unless asked: what is proven then is proven of safe start and Sentinel alone. */
  async up(options: { steward?: boolean; force?: NodeId } = {}): Promise<void> {
    await up(this.ctx, { force: options.force ?? null, steward: options.steward ?? false });
  }

  look(): Promise<Snapshot> {
    return look(this.ctx, this.pool);
  }

  /** Ends the connections that it keeps from look to look; the next look opens others. */
  disconnect(): void {
    this.pool.close();
    this.pool = new ConnectionPool();
  }

  /** The master that the Sentinels name. On a busy machine a look may miss some that answer late, and then nobody is named. */
  async master(): Promise<NodeId> {
    const { master } = await this.eventually(
      "a master is named",
      (now) => (now.master?.node ?? null) !== null,
    );
    return master?.node ?? "";
  }

  /** Waits until a majority of the Sentinels names another master than `old`. */
  movedFrom(old: NodeId): Promise<Snapshot> {
    return this.eventually(
      `a master in the place of ${old}`,
      (now) => ![undefined, null, old].includes(now.master?.node),
    );
  }

  /**
   * Kills the master and has a Sentinel replace it at once: for tests in which finding it dead is not the matter, and
   * nobody else asks. Returns the new one.
   */
  async failOver(leader = this.sentinels()[0] ?? ""): Promise<NodeId> {
    const old = await this.master();
    await this.kill(old);
    const ask = () => this.call(leader, "SENTINEL", "FAILOVER", this.topology.name);
    const accepted = async () => (await ask().catch(() => null)) === "OK";
    if ((await until(accepted, { deadlineMs: 20_000, everyMs: 100 })) === null)
      throw new WaitTimeoutError(`${leader} would not replace ${old}\n${this.logs()}`);
    return (await this.movedFrom(old)).master?.node ?? "";
  }

  /** How often the master has moved, as told by the Sentinel that heard of the most: an epoch may be skipped by a split vote. */
  async moves(): Promise<number> {
    return Math.max(...(await this.logged(" +switch-master ")));
  }

  /** How often each Sentinel has written this into its log. */
  async logged(what: string): Promise<number[]> {
    const counts = this.sentinels().map(async (sentinel) => {
      const files = await this.runtime.logFiles(sentinel);
      return (
        files
          .map((file) => readFileSync(file, "utf8"))
          .join("")
          .split(what).length - 1
      );
    });
    return Promise.all(counts);
  }

  /**
   * Writes a key, and waits until every replica of a whole cluster has it. (WAIT answers for what its own connection has
   * written: called by itself it waits for nothing.)
   */
  async write(key: string, value: string): Promise<void> {
    const master = requireNode(this.topology, await this.master());
    const replicas = this.topology.redis.nodes.length - 1;
    const [set, copies] = await withNode(
      this.ctx,
      master,
      (redis) =>
        redis.callAll([
          ["SET", key, value],
          ["WAIT", replicas, 20_000],
        ]),
      25_000,
    );
    if (set !== "OK" || copies !== replicas)
      throw new Error(`writing ${key}: ${String(set)}, on ${String(copies)} of ${replicas} replicas`);
  }

  /** Waits until the cluster is whole, or fails with what is missing and the ends of all logs. */
  async settled(deadlineMs = 60_000): Promise<Snapshot> {
    let missing: string[] = [];
    let last: Snapshot | null = null;
    const whole = await until(
      async () => {
        last = await this.look();
        missing = unsettled(this.topology, last);
        return missing.length === 0 ? last : null;
      },
      { deadlineMs, ...LOOKS },
    );
    if (whole === null) throw waitFailure(`not settled:\n${missing.join("\n")}\n${this.logs()}`, last);
    return whole;
  }

  /** Waits until `condition` holds of a look at the cluster. */
  async eventually(
    what: string,
    condition: (snapshot: Snapshot) => boolean,
    deadlineMs = 60_000,
  ): Promise<Snapshot> {
    let last: Snapshot | null = null;
    const met = await until(
      async () => {
        last = await this.look();
        return condition(last) ? last : null;
      },
      { deadlineMs, ...LOOKS },
    );
    if (met === null)
      throw waitFailure(`${what} did not come true:\n${JSON.stringify(last, null, 1)}\n${this.logs()}`, last);
    return met;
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
    await this.kill(...allNodes(this.topology).map((node) => node.id));
  }

  async start(...nodes: NodeId[]): Promise<void> {
    for (const node of nodes) await this.runtime.start(node);
  }

  /** Sentinels forget their periods at each start. */
  async hurry(): Promise<void> {
    await this.eventually("all Sentinels answer", (snapshot) => snapshot.sentinels.every((each) => each.up));
    await shortenInfoPeriod(this.ctx);
  }

  sentinels(): NodeId[] {
    return this.topology.sentinel.nodes.map((node) => node.id);
  }

  redis(): NodeId[] {
    return this.topology.redis.nodes.map((node) => node.id);
  }

  logs(): string {
    const { runtime } = this;
    const tail = (node: NodeId) => (runtime instanceof LocalRuntime ? runtime.logTail(node) : "");
    const beside = ["steward", ...contained(this.topology).map(({ id }) => id)].map((name) => {
      const file = join(runtime.paths.logs, `${name}.log`);
      const said = existsSync(file) ? readFileSync(file, "utf8").split("\n").slice(-30).join("\n") : "";
      return `--- ${name}\n${said}`;
    });
    return [...allNodes(this.topology).map(({ id }) => `--- ${id}${tail(id)}`), ...beside].join("\n");
  }

  async destroy(): Promise<void> {
    this.pool.close();
    await this.runtime.stopSteward(5_000);
    const beside = await this.runtime.companions.inspect();
    await this.kill(...beside.map(({ node }) => node), ...(await this.runtime.droppedNodes()));
    await this.killAll();
    for (const thing of await this.runtime.ownedResources()) await this.runtime.delete(thing);
    await removeTree(this.dir);
  }
}

/** A wait that ends with two masters is a safety failure, which must not be retried. */
function waitFailure(message: string, last: Snapshot | null): Error {
  const masters = last?.nodes.filter(({ role }) => role === "master") ?? [];
  return masters.length > 1
    ? new Error(`${masters.length} masters; ${message}`)
    : new WaitTimeoutError(message);
}

/** The first of `count` consecutive ports that nobody has, nor gets while this test file runs. */
export async function freePorts(count: number): Promise<number> {
  return (await claimPorts(count, Date.now())).first;
}
