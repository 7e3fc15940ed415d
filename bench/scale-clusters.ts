import { execFile } from "node:child_process";
import { copyFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { pollUntil } from "../src/base/clock.ts";
import { listConvergenceIssues } from "../src/cluster/availability/convergence.ts";
import type { Address, Snapshot } from "../src/cluster/snapshot.ts";
import type { NodeId, Topology } from "../src/config/topology.ts";
import { computeRestartOrder } from "../src/features/lifecycle/plan-restart.ts";
import { queryInfo, withConnection, type RedisConnection } from "../src/redis/connection.ts";
import { getPersistenceInfo, getReplicationInfo } from "../src/redis/info.ts";
import { parseMasterAddress } from "../src/redis/sentinel-replies.ts";
import { requireBinary } from "../src/runtimes/control-plane/processes/binaries.ts";
import type { CleanupStack } from "./cleanup-stack.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { buildStockServers, UnmanagedCluster } from "./unmanaged-cluster.ts";

export const DATA_NODE_COUNT = 3;

/** Covers a full resync and an AOF rewrite of the largest data set on a slow host. */
const SETTLE_TIMEOUT_MS = 600_000;
const COMMAND_TIMEOUT_MS = 10_000;
/** Less than down-after (5 s), because a paused master does not answer the Sentinels. */
const SCRIPT_WRITE_PAUSE_MS = 4_000;

/** The operations that the `scale` benchmark compares. Vedette and a hand-written script each implement them. */
export interface ScaleCluster {
  readonly topology: Topology;
  observe(): Promise<Snapshot>;
  /** Starts the cluster without data. */
  start(): Promise<void>;
  /** Replaces the data with an RDB file, and resolves when all replicas are in sync. */
  restore(rdb: string): Promise<void>;
  /** Copies a replica's data to an uncompressed file, and verifies that file. */
  backUp(): Promise<void>;
  switchOver(): Promise<void>;
  restartAllNodes(): Promise<void>;
  kill(node: NodeId): Promise<void>;
  /** Starts the killed nodes, unless a supervisor does that. */
  startKilledNodes(): void;
  listLogFiles(node: NodeId): Promise<string[]>;
  /** Returns null if the cluster has no supervisor. */
  getSupervisorPid(): Promise<number | null>;
}

/** Creates a cluster that the `vedette` commands operate. Does not start it. */
export async function createVedetteCluster(cleanup: CleanupStack): Promise<ScaleCluster> {
  const cluster = await createManagedCluster(cleanup);
  const run = async (...args: string[]) => void (await cluster.runCommand(...args));
  return {
    topology: cluster.topology,
    observe: () => cluster.observe(),
    start: () => run("up"),
    async restore(rdb) {
      await run("restore", rdb, "--yes");
      await run("restore", "--commit", "--yes");
    },
    backUp: () => run("backup"),
    switchOver: () => run("switchover", "--yes"),
    restartAllNodes: () => run("restart", "--yes"),
    kill: (node) => cluster.kill(node),
    startKilledNodes: () => {},
    listLogFiles: (node) => cluster.createContext().runtime.logs.listFiles(node),
    getSupervisorPid: () => cluster.getSupervisorPid(),
  };
}

function createManagedCluster(cleanup: CleanupStack): Promise<ManagedCluster> {
  // With the default save points, three nodes on one host would save continuously under the write load.
  const redisConfig = { maxmemory: "0", save: "3600 1" };
  return ManagedCluster.create(cleanup, redisConfig, "backup: { compression: none }\n", DATA_NODE_COUNT - 1);
}

/** Plain Redis and Sentinel, operated as a careful administrator's script would do it. */
export class ScriptedCluster implements ScaleCluster {
  private constructor(
    readonly topology: Topology,
    private readonly dir: string,
    private readonly servers: UnmanagedCluster,
  ) {}

  /** Writes the configuration files. Does not start the cluster. */
  static async create(cleanup: CleanupStack): Promise<ScriptedCluster> {
    const { topology } = await createManagedCluster(cleanup); // never started; only provides ports
    const dir = cleanup.createTempDir();
    // The sync delay is Vedette's, so that the default of 5 s does not slow down each resync and backup.
    const directives = ["maxmemory 0", 'save ""', "repl-diskless-sync-delay 1"];
    const servers = buildStockServers(topology, dir, directives);
    return new ScriptedCluster(topology, dir, new UnmanagedCluster(cleanup, servers));
  }

  observe(): Promise<Snapshot> {
    return this.servers.observe(this.topology);
  }

  async start(): Promise<void> {
    this.servers.start();
    await waitForConvergence(this);
  }

  async restore(rdb: string): Promise<void> {
    const { master } = await this.observe();
    await this.servers.stop();
    for (const { id } of this.topology.redis.nodes)
      await rm(join(this.dir, id, "appendonlydir"), { recursive: true, force: true });
    // Redis ignores dump.rdb if the AOF is enabled, but an RDB file is also a valid AOF.
    await copyFile(rdb, join(this.dir, master?.node ?? "", "appendonly.aof"));
    await this.start();
  }

  async backUp(): Promise<void> {
    const replica = (await this.observe()).nodes.find(({ role }) => role === "replica");
    const file = join(this.dir, "backup.rdb");
    const run = (name: string, ...args: string[]) =>
      promisify(execFile)(requireBinary(name, process.env), args);
    await run("redis-cli", "-p", String(replica?.port), "--rdb", file);
    await run("redis-check-rdb", file);
  }

  /** Pauses writes around `SENTINEL FAILOVER`, which would otherwise lose acknowledged writes. */
  async switchOver(): Promise<void> {
    const { master, nodes } = await this.observe();
    if (master === null) throw new Error("switching over: the Sentinels report no master");
    await withServer(master, async (redis) => {
      await redis.call("CLIENT", "PAUSE", SCRIPT_WRITE_PAUSE_MS, "WRITE");
      const { masterOffset } = getReplicationInfo(await queryInfo(redis, "replication"));
      for (const replica of nodes.filter(({ role }) => role === "replica"))
        await waitForOffset(replica, masterOffset ?? Infinity);
      const { host, port } = await this.requestFailover(master);
      await redis.callPipelined([
        ["REPLICAOF", host, port],
        ["CLIENT", "KILL", "TYPE", "normal"],
        ["CLIENT", "UNPAUSE"],
      ]);
    });
  }

  /** Restarts the nodes in the same order as Vedette, each after the previous one is in sync and has its AOF. */
  async restartAllNodes(): Promise<void> {
    const before = await this.observe();
    for (const node of computeRestartOrder(before)) {
      await waitUntilSettled(this);
      if (node === before.master?.node) {
        await this.switchOver();
        await waitForConvergence(this);
      }
      await this.servers.stopServer(node, "SIGTERM");
      this.servers.start();
    }
    await waitForConvergence(this);
  }

  kill(node: NodeId): Promise<void> {
    return this.servers.stopServer(node, "SIGKILL");
  }

  startKilledNodes(): void {
    this.servers.start();
  }

  async listLogFiles(node: NodeId): Promise<string[]> {
    return [join(this.dir, node, "log")];
  }

  async getSupervisorPid(): Promise<null> {
    return null;
  }

  /** Sends `SENTINEL FAILOVER`, and returns the address of the new master once that Sentinel reports it. */
  private requestFailover(oldMaster: Address): Promise<Address> {
    const { name, sentinel } = this.topology;
    return withServer(sentinel.nodes[0], async (redis) => {
      await redis.call("SENTINEL", "FAILOVER", name);
      const findNewMaster = async () => {
        const master = parseMasterAddress(await redis.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name));
        return master?.port === oldMaster.port ? null : master;
      };
      const master = await pollUntil(findNewMaster, { timeoutMs: COMMAND_TIMEOUT_MS, intervalMs: 10 });
      if (master === null) throw new Error("switching over: the Sentinel did not promote a replica");
      return master;
    });
  }
}

/** Waits until the cluster has converged and no node is saving or rewriting its AOF. Throws on timeout. */
export async function waitUntilSettled(cluster: ScaleCluster): Promise<void> {
  await waitForConvergence(cluster);
  for (const node of cluster.topology.redis.nodes) {
    const isIdle = () =>
      withServer(node, async (redis) => {
        const info = getPersistenceInfo(await queryInfo(redis, "persistence"));
        return !info.aofRewriteInProgress && !info.aofRewriteScheduled && !info.saveInProgress;
      }).catch(() => false);
    if ((await pollUntil(isIdle, { timeoutMs: SETTLE_TIMEOUT_MS, intervalMs: 200 })) === null)
      throw new Error(`${node.id} is still writing its data to disk after ${SETTLE_TIMEOUT_MS / 1000} s`);
  }
}

async function waitForConvergence(cluster: ScaleCluster): Promise<void> {
  let issues: string[] = [];
  const hasConverged = async () => {
    issues = listConvergenceIssues(cluster.topology, await cluster.observe());
    return issues.length === 0;
  };
  if ((await pollUntil(hasConverged, { timeoutMs: SETTLE_TIMEOUT_MS, intervalMs: 250 })) === null)
    throw new Error(`the cluster did not converge in ${SETTLE_TIMEOUT_MS / 1000} s: ${issues.join("; ")}`);
}

function waitForOffset(replica: Address, offset: number): Promise<void> {
  return withServer(replica, async (redis) => {
    const hasOffset = async () =>
      (getReplicationInfo(await queryInfo(redis, "replication")).replicaOffset ?? -1) >= offset;
    if ((await pollUntil(hasOffset, { timeoutMs: SCRIPT_WRITE_PAUSE_MS / 2, intervalMs: 1 })) === null)
      throw new Error(`switching over: the replica on port ${replica.port} did not reach offset ${offset}`);
  });
}

function withServer<T>({ host, port }: Address, use: (redis: RedisConnection) => Promise<T>): Promise<T> {
  return withConnection({ host, port, timeoutMs: COMMAND_TIMEOUT_MS }, use);
}
