import type { Snapshot } from "../../cluster/snapshot.ts";
import { QUERY_TIMEOUT_MS, requireNode, type ObservingContext } from "../../engine/context.ts";
import type { ConnectionPool } from "../../redis/connection-pool.ts";
import { getConnectTarget, listAllNodes, type NodeId } from "../../config/topology.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import {
  type ConnectionSlots,
  areConnectionSlotsScarce,
  areSlotsNearlyFull,
  selectClientsToKill,
} from "./connection-slot-decision.ts";

/** Delay between rounds of closing connections, in ms. */
const ROUND_INTERVAL_MS = 500;
/** Number of CLIENT KILL commands per batch. The server scans all clients for each one. */
const KILL_BATCH_SIZE = 500;

/**
 * Closes unauthenticated connections before they use up the connection slots of a node or Sentinel.
 *
 * An attacker needs no credentials to open connections, and a full node refuses replicas, Sentinels and
 * operators. The guard therefore uses the supervisor's pooled connections.
 */
export class ConnectionSlotGuard {
  /** One task per node, because a cleanup lasts as long as the attack and must not delay the other nodes. */
  readonly tasks: SupervisorTask[];
  /**
   * Serializes CLIENT LIST calls. Each reply can be several megabytes, and those of all nodes together exceed
   * the supervisor's heap.
   */
  private queue: Promise<unknown> = Promise.resolve();

  constructor(
    private readonly ctx: ObservingContext,
    private readonly pool: ConnectionPool,
  ) {
    this.tasks = listAllNodes(ctx.topology).map(({ id }) => ({
      name: `connection-slots:${id}`,
      timeoutMs: 10 * 60_000,
      run: (snapshot, signal) => this.checkNode(id, snapshot, signal),
    }));
  }

  private async checkNode(id: NodeId, { nodes, sentinels }: Snapshot, signal: AbortSignal): Promise<void> {
    // On a node that requires no password, an unauthenticated connection may be the application's.
    if (this.ctx.topology.security.auth === "off") return;
    const status = [...nodes, ...sentinels].find(({ node }) => node === id);
    if (status !== undefined && !status.allowsAnonymous && areConnectionSlotsScarce(status))
      await this.freeSlots(id, status, signal);
  }

  private async freeSlots(id: NodeId, slots: ConnectionSlots, signal: AbortSignal): Promise<void> {
    const { clock, report } = this.ctx;
    let totalKilled = 0;
    let current = slots;
    // Clients that fill a node reconnect immediately, so repeat. Each round gives a replica or the proxy's
    // health check a chance to get a slot.
    while (!signal.aborted) {
      const before = this.queue;
      const round = before.then(() => this.killExcessClients(id, current));
      this.queue = round.catch(() => {});
      const { clients, killed } = await round;
      totalKilled += killed;
      current = { ...slots, clients };
      if (killed === 0 || !areSlotsNearlyFull(current)) break;
      await clock.sleep(ROUND_INTERVAL_MS, signal);
    }
    if (totalKilled > 0)
      report(`${id}: closed ${totalKilled} connections to free up connection slots (maxclients)`, {
        level: "warn",
        node: id,
      });
  }

  private async killExcessClients(
    id: NodeId,
    slots: ConnectionSlots,
  ): Promise<{ clients: number; killed: number }> {
    const { topology, access } = this.ctx;
    const options = {
      ...getConnectTarget(requireNode(topology, id)),
      ...access,
      timeoutMs: QUERY_TIMEOUT_MS,
    };
    const { connection } = await this.pool.get(options);
    const list = String(await connection.call("CLIENT", "LIST"));
    const ids = selectClientsToKill(list, topology.security.auth, slots);
    for (let offset = 0; offset < ids.length; offset += KILL_BATCH_SIZE)
      await connection.callPipelined(
        ids.slice(offset, offset + KILL_BATCH_SIZE).map((each) => ["CLIENT", "KILL", "ID", each] as const),
      );
    return { clients: list.trim().split("\n").length, killed: ids.length };
  }
}
