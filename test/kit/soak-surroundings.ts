import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { pollUntil } from "../../src/clock.ts";
import { checkPreconditions } from "../../src/cluster/can.ts";
import { isAtMaxClients } from "../../src/cluster/trouble.ts";
import type { SentinelStatus } from "../../src/cluster/snapshot.ts";
import { requireNode, withNode } from "../../src/operations/context.ts";
import { resetSentinels } from "../../src/operations/reset.ts";
import { switchover } from "../../src/operations/switchover.ts";
import type { NodeId, SentinelNode } from "../../src/topology/model.ts";
import type { LiveCluster } from "./live-cluster.ts";
import type { ShiftedClock } from "./shifted-clock.ts";
import type { SoakFault } from "./soak-faults.ts";

/** Faults that do not come from the cluster's own processes. */

const TWO_HOURS_SECONDS = 7_200;
/** ms. */
const REPLICATION_TIMEOUT_MS = 10_000;
const SWITCHOVER_TIMEOUT_MS = 60_000;
/** As many as a Sentinel of the soak allows, and how soon a place that is free is taken: ms. */
const CONNECTIONS_PER_SENTINEL = 60;
const RECONNECT_DELAY_MS = 20;

/** The master ends while the Sentinels' clock has just been set back: by moments, which is a TILT, or by hours. */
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
      await cluster.runtime.injectFault(master, "kill");
    },
    // In TILT nobody would be promoted at the next fault.
    heal: async () => {
      const hasRecovered = ({ tilt, up, silentMs }: SentinelStatus) => up && !tilt && (silentMs ?? 0) >= 0;
      await cluster.waitFor("their clocks are right", ({ sentinels }) => sentinels.every(hasRecovered));
    },
  };
}

/** The master ends while others hold every connection that the Sentinels allow: nodes that start find nobody to ask. */
export function createFullSentinelsFault(
  cluster: LiveCluster,
  master: NodeId,
  random: () => number,
): SoakFault {
  const holdMs = Math.round(random() * 10_000);
  return {
    description: `killed ${master} while the Sentinels were full, and for ${holdMs} ms more`,
    inject: async () => {
      const flood = new ConnectionFlood(cluster.topology.sentinel.nodes);
      try {
        await cluster.waitFor("the Sentinels are full", ({ sentinels }) => sentinels.every(isAtClientLimit));
        await cluster.runtime.injectFault(master, "kill");
        await cluster.ctx.clock.sleep(holdMs);
      } finally {
        flood.stop();
      }
    },
    heal: async () => {},
  };
}

/** Whether nobody else gets in. We may be in already, over a connection that was kept. */
function isAtClientLimit(status: SentinelStatus): boolean {
  const { clients, maxClients } = status;
  return isAtMaxClients(status) || (clients !== null && maxClients !== null && clients >= maxClients);
}

/** Takes every place that a Sentinel has, and each that becomes free. */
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
 * Waits until `count` replicas have a write of this moment. A link that is up is not enough: after a diskless sync the
 * stream may begin a second later, if the child that sent the data ends after the replica's first ACK (replconfCommand).
 */
async function waitForReplication(cluster: LiveCluster, master: NodeId, count: number): Promise<void> {
  const replies = await withNode(cluster.ctx, requireNode(cluster.topology, master), (redis) =>
    redis.callPipelined(
      [
        ["SET", "everywhere", "1"],
        ["WAIT", count, REPLICATION_TIMEOUT_MS],
      ],
      2 * REPLICATION_TIMEOUT_MS,
    ),
  );
  if (replies[1] !== count) throw new Error(`${String(replies[1])} of ${count} replicas have the last write`);
}

/** Somebody's own server copies the master, is promoted in its place, and is left again. */
export function createForeignReplicaFault(cluster: LiveCluster, master: NodeId): SoakFault {
  let foreignServer: ChildProcess | null = null;
  const { redis } = cluster.topology;
  const port = redis.nodes[0].port + 9; // within the ports that the cluster has claimed
  const isForeignMaster = async () => (await cluster.observe()).master?.port === port;
  return {
    description: `had a foreign replica promoted in the place of ${master}`,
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
      await cluster.waitFor("every Sentinel knows it", ({ sentinels }) =>
        sentinels.every(({ replicas }) =>
          replicas.some((replica) => replica.port === port && replica.linkUp),
        ),
      );
      await waitForReplication(cluster, master, redis.nodes.length);
      // It brings a master back at once that a stranger may be promoted for.
      await cluster.runtime.killSupervisor();
      await cluster.runtime.injectFault(master, "kill");
      await cluster.waitFor("a foreign master", (snapshot) => snapshot.master?.port === port);
    },
    heal: async () => {
      await cluster.runtime.startSupervisor();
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
      if (switchedBack === null) throw new Error(`the master did not come home\n${cluster.collectLogs()}`);
      foreignServer?.kill("SIGKILL");
      if (foreignServer !== null) await once(foreignServer, "exit");
      await cluster.waitForConvergence();
      await resetSentinels(cluster.ctx, { all: true, spacingMs: 100 });
    },
  };
}
