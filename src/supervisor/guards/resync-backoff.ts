import { getActiveOperation } from "../../cluster/cluster-view.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { getDirectiveValue, type NodeId } from "../../config/topology.ts";
import { requireNode, withNodeConnection, type ObservingContext } from "../../engine/context.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../engine/supervisor-task.ts";

const DELAY = "repl-diskless-sync-delay";
const MAX_REPLICAS = "repl-diskless-sync-max-replicas";
/** In seconds. It is an unusual value, so that a later supervisor recognizes it without a record. */
const BACKOFF_DELAY = "19";

/**
 * Lists the replicas whose sync has failed on their own full disk. One stays listed until it has synced or exited, because
 * neither a timeout nor a later log message shows that its disk has space.
 */
export function listFullReplicas({ nodes }: Snapshot, previous: readonly NodeId[]): NodeId[] {
  return nodes.flatMap(({ node, state, role, link, logErrors: { link: error } }) => {
    const mayNeedSync = state === "unreachable" || (role === "replica" && link !== "up");
    const isFull = previous.includes(node) || (error?.cause === "full disk" && error.isFromMaster !== true);
    return mayNeedSync && isFull ? node : [];
  });
}

/**
 * Returns the master if it should delay full resyncs, or null. The delay applies to all replicas, so every one that
 * waits for a sync must have failed because its own disk is full.
 */
export function findMasterToDelay(
  { master, nodes, operation }: Snapshot,
  full: readonly NodeId[],
): NodeId | null {
  const unsynced = nodes.filter(({ role, link }) => role === "replica" && link !== "up");
  const areDisksFull = unsynced.every(({ node }) => full.includes(node));
  const areWritesWaiting = nodes.some(
    ({ minReplicas }) => minReplicas !== null && minReplicas.good < minReplicas.toWrite,
  );
  if (areWritesWaiting || getActiveOperation(operation) !== null) return null;
  return full.length > 0 && areDisksFull ? (master?.node ?? null) : null;
}

/**
 * Slows down the full resyncs of a replica whose disk is full. Redis retries at once, and each attempt makes the master
 * fork. A replica has no setting for this, so the master delays the transfer (shouldStartChildReplication).
 * The delay has no effect with `repl-diskless-sync no`.
 */
export class ResyncBackoff implements SupervisorTask {
  readonly name = "resync-backoff";
  readonly timeoutMs = 30_000;
  /** The run IDs of the servers that are known not to have the delay. */
  private readonly undelayed = new Map<NodeId, string | null>();
  private full: NodeId[] = [];

  constructor(private readonly ctx: ObservingContext) {}

  async run(snapshot: Snapshot): Promise<void> {
    if (snapshot.pause !== null || snapshot.master === null) return;
    this.full = listFullReplicas(snapshot, this.full);
    const delayed = findMasterToDelay(snapshot, this.full);
    const runIds = new Map(
      snapshot.nodes.filter(({ state }) => state === "up").map(({ node, runId }) => [node, runId]),
    );
    await runTaskOnNodesConcurrently([...runIds.keys()], async (id) => {
      const runId = runIds.get(id) ?? null;
      if (id !== delayed && this.undelayed.get(id) === runId) return;
      this.undelayed.delete(id);
      await this.setDelay(id, id === delayed);
      if (id !== delayed) this.undelayed.set(id, runId);
    });
  }

  private async setDelay(id: NodeId, isDelayed: boolean): Promise<void> {
    const { ctx } = this;
    const node = requireNode(ctx.topology, id);
    const configured = getDirectiveValue(node, DELAY) ?? "5";
    if (Number(configured) >= Number(BACKOFF_DELAY)) return;
    await withNodeConnection(ctx, node, async (redis) => {
      const reply = await redis.call("CONFIG", "GET", DELAY);
      if (!Array.isArray(reply) || (reply[1] === BACKOFF_DELAY) === isDelayed) return;
      const maxReplicas = isDelayed ? "0" : (getDirectiveValue(node, MAX_REPLICAS) ?? "0");
      await redis.call(
        "CONFIG",
        "SET",
        DELAY,
        isDelayed ? BACKOFF_DELAY : configured,
        MAX_REPLICAS,
        maxReplicas,
      );
      ctx.report(
        isDelayed
          ? `${id} delays full resyncs by ${BACKOFF_DELAY} s, because a replica's disk is full`
          : `${id} no longer delays full resyncs`,
        { node: id },
      );
    });
  }
}
