import { connect, type Socket } from "node:net";
import { isAtMaxClients } from "../../../src/cluster/advice/failure-cause.ts";
import type { SentinelStatus } from "../../../src/cluster/snapshot.ts";
import type { NodeId, SentinelNode } from "../../../src/config/topology.ts";
import type { LiveCluster } from "../live-cluster.ts";

/** Enough connections to reach the client limit of `LOW_MAXCLIENTS_YAML`. */
const CONNECTIONS_PER_SENTINEL = 60;
const RECONNECT_DELAY_MS = 20;

/** Kills the master while other clients hold all connection slots of the Sentinels, and holds them for another `holdMs`. */
export async function killMasterWithFullSentinels(
  cluster: LiveCluster,
  master: NodeId,
  holdMs: number,
): Promise<void> {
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
