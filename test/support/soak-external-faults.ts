import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { pollUntil } from "../../src/base/clock.ts";
import { checkPreconditions } from "../../src/cluster/check-preconditions.ts";
import { isAtMaxClients } from "../../src/cluster/failure-cause.ts";
import type { SentinelStatus } from "../../src/cluster/snapshot.ts";
import { requireNode, withNodeConnection } from "../../src/engine/context.ts";
import { resetSentinels } from "../../src/features/failover/reset-sentinels.ts";
import { switchover } from "../../src/features/failover/switchover/switchover.ts";
import type { NodeId, SentinelNode } from "../../src/config/topology.ts";
import type { LiveCluster } from "./live-cluster.ts";
import type { ShiftedClock } from "./shifted-clock.ts";
import type { SoakFault } from "./soak-process-faults.ts";

/** Soak test faults that originate outside the cluster's processes. */

const TWO_HOURS_SECONDS = 7_200;
const REPLICATION_TIMEOUT_MS = 10_000;
const SWITCHOVER_TIMEOUT_MS = 60_000;
/** Enough connections to reach a Sentinel's client limit in the soak test. */
const CONNECTIONS_PER_SENTINEL = 60;
const RECONNECT_DELAY_MS = 20;

/**
 * Returns a fault that sets the Sentinels' clock back and then kills the master. The jump is either 3 s,
 * which triggers TILT mode, or two hours.
 */
export function createClockJumpFault(
  cluster: LiveCluster,
  clock: ShiftedClock,
  master: NodeId,
  random: () => number,
): SoakFault {
  const seconds = random() < 0.5 ? 3 : TWO_HOURS_SECONDS;
  return {
    description: `set the Sentinels' clock back by ${seconds} s and killed ${master}`,
    inject: async () => {
      clock.setBack(seconds);
      await cluster.runtime.control.injectFault(master, "kill");
    },
    // Wait for TILT mode to end, or the Sentinels would not fail over at the next fault.
    heal: async () => {
      const hasRecovered = ({ tilt, up, lastPingReplyMs }: SentinelStatus) =>
        up && !tilt && (lastPingReplyMs ?? 0) >= 0;
      await cluster.waitFor("the Sentinels have recovered from the clock jump", ({ sentinels }) =>
        sentinels.every(hasRecovered),
      );
    },
  };
}

/**
 * Returns a fault that kills the master while other clients hold all connection slots of the Sentinels, so
 * that starting nodes cannot query them.
 */
export function createFullSentinelsFault(
  cluster: LiveCluster,
  master: NodeId,
  random: () => number,
): SoakFault {
  const holdMs = Math.round(random() * 10_000);
  return {
    description: `killed ${master} while the Sentinels were at maxclients, and kept them there for another ${holdMs} ms`,
    inject: async () => {
      const flood = new ConnectionFlood(cluster.topology.sentinel.nodes);
      try {
        await cluster.waitFor("the Sentinels have reached maxclients", ({ sentinels }) =>
          sentinels.every(isAtClientLimit),
        );
        await cluster.runtime.control.injectFault(master, "kill");
        await cluster.ctx.clock.sleep(holdMs);
      } finally {
        flood.stop();
      }
    },
    heal: async () => {},
  };
}

/**
 * Returns true if the Sentinel accepts no more clients. Also compares the client count, because an existing
 * pooled connection still works on a full Sentinel.
 */
function isAtClientLimit(status: SentinelStatus): boolean {
  const { clients, maxClients } = status;
  return isAtMaxClients(status) || (clients !== null && maxClients !== null && clients >= maxClients);
}

/** Occupies all connection slots of the Sentinels, and reconnects to take any slot that becomes free. */
class ConnectionFlood {
  private readonly sockets = new Set<Socket>();
  private isStopped = false;

  constructor(sentinels: readonly SentinelNode[]) {
    for (const sentinel of sentinels)
      for (let i = 0; i < CONNECTIONS_PER_SENTINEL; i++) this.openConnection(sentinel);
  }

  stop(): void {
    this.isStopped = true;
    for (const socket of this.sockets) socket.destroy();
  }

  private openConnection(sentinel: SentinelNode): void {
    if (this.isStopped) return;
    const socket = connect(sentinel.port, sentinel.host);
    this.sockets.add(socket);
    socket.on("error", () => {}).resume();
    socket.on("close", () => {
      this.sockets.delete(socket);
      setTimeout(() => this.openConnection(sentinel), RECONNECT_DELAY_MS);
    });
  }
}

/**
 * Writes a key and waits until `count` replicas have acknowledged it.
 *
 * An established replication link is not enough. After a diskless sync, the stream can start a second late if
 * the child process that sent the data exits after the replica's first ACK (replconfCommand).
 */
async function waitForReplication(cluster: LiveCluster, master: NodeId, count: number): Promise<void> {
  const replies = await withNodeConnection(cluster.ctx, requireNode(cluster.topology, master), (redis) =>
    redis.callPipelined(
      [
        ["SET", "everywhere", "1"],
        ["WAIT", count, REPLICATION_TIMEOUT_MS],
      ],
      2 * REPLICATION_TIMEOUT_MS,
    ),
  );
  if (replies[1] !== count)
    throw new Error(`only ${String(replies[1])} of ${count} replicas acknowledged the last write`);
}

/**
 * Returns a fault in which an unmanaged server replicates from the master and is promoted when the master is
 * killed. Healing switches back to a managed node and removes that server.
 */
export function createForeignReplicaFault(cluster: LiveCluster, master: NodeId): SoakFault {
  let foreignServer: ChildProcess | null = null;
  const { redis } = cluster.topology;
  const port = redis.nodes[0].port + 9; // within the port range reserved for the cluster
  const isForeignMaster = async () => (await cluster.observe()).master?.port === port;
  return {
    description: `forced a failover from ${master} to a foreign replica`,
    inject: async () => {
      const masterNode = redis.nodes.find(({ id }) => id === master) ?? redis.nodes[0];
      const args = [
        "--port",
        `${port}`,
        "--replicaof",
        masterNode.host,
        `${masterNode.port}`,
        "--replica-priority",
        "1",
      ];
      foreignServer = spawn(
        "redis-server",
        [...args, "--save", "", "--dir", cluster.dir, "--bind", "127.0.0.1"],
        {
          stdio: "ignore",
        },
      );
      await cluster.waitFor("every Sentinel has discovered the foreign replica", ({ sentinels }) =>
        sentinels.every(({ replicas }) =>
          replicas.some((replica) => replica.port === port && replica.linkUp),
        ),
      );
      await waitForReplication(cluster, master, redis.nodes.length);
      // Kill the supervisor first, because it immediately restarts a master that a foreign replica could
      // replace.
      await cluster.runtime.supervisor.kill();
      await cluster.runtime.control.injectFault(master, "kill");
      await cluster.waitFor("the foreign replica is master", (snapshot) => snapshot.master?.port === port);
    },
    heal: async () => {
      await cluster.runtime.supervisor.start();
      const trySwitchBack = async () => {
        const move = { operation: "switchover", to: null, lastMoveAt: null } as const;
        if (!(await isForeignMaster())) return true;
        if (checkPreconditions(cluster.topology, await cluster.observe(), move) !== null) return null;
        const request = { to: null, reason: "soak" };
        await switchover(cluster.ctx, request, new AbortController().signal).catch(() => null);
        return null;
      };
      const switchedBack = await pollUntil(trySwitchBack, {
        timeoutMs: SWITCHOVER_TIMEOUT_MS,
        intervalMs: 500,
      });
      if (switchedBack === null)
        throw new Error(`the master role did not return to a cluster node\n${cluster.collectLogs()}`);
      foreignServer?.kill("SIGKILL");
      if (foreignServer !== null) await once(foreignServer, "exit");
      await cluster.waitForConvergence();
      await resetSentinels(cluster.ctx, { all: true, spacingMs: 100 });
    },
  };
}
