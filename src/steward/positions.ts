import type { RedisSeen, Snapshot } from "../cluster/snapshot.ts";
import { takesWrites } from "../cluster/view.ts";
import type { Position, Positions, Records } from "../runtimes/records.ts";
import { majority, type NodeId, type Topology } from "../topology/model.ts";

/**
 * The steward's regular note of how far every node is, with what this look adds to the last note.
 *
 * Only a confirmed master and replicas with a live link are noted: a node that has restarted and not synced
 * reports offset 1 whatever it holds, and must not overwrite what is known of its data.
 */
export function notePositions(
  previous: Positions | null,
  snapshot: Snapshot,
  dataSets: Readonly<Record<NodeId, string | null>>,
): Positions {
  const nodes: Record<NodeId, Position> = { ...previous?.nodes };
  for (const seen of snapshot.nodes) {
    const position = positionOf(seen, snapshot, dataSets[seen.node] ?? null);
    if (position !== null) nodes[seen.node] = position;
  }
  const epoch = Math.max(previous?.epoch ?? 0, snapshot.epoch ?? 0);
  return { at: snapshot.observedAt, epoch, master: snapshot.master?.node ?? previous?.master ?? null, nodes };
}

/** Whether two notes differ in more than their times: an idle cluster is not written down again and again. */
export function saysMore(previous: Positions | null, next: Positions): boolean {
  return previous === null || timeless(previous) !== timeless(next);
}

function positionOf(seen: RedisSeen, snapshot: Snapshot, dataId: string | null): Position | null {
  const isMaster = takesWrites(seen) && seen.node === snapshot.master?.node;
  const isReplica = seen.role === "replica" && seen.link === "up";
  if (seen.state !== "up" || !(isMaster || isReplica) || seen.offset === null || seen.replId === null)
    return null;
  const keys = Object.values(seen.keys ?? {}).reduce((sum, count) => sum + count, 0);
  const role = isMaster ? "master" : "replica";
  const appended = isMaster ? seen.persistence?.appended : null;
  const { replId, offset } = seen;
  return { at: snapshot.observedAt, role, replId, offset, keys, dataId, ...(appended && { appended }) };
}

function timeless(positions: Positions): string {
  const nodes = Object.entries(positions.nodes).map(([id, position]) => [id, { ...position, at: 0 }]);
  return JSON.stringify([positions.epoch, positions.master, nodes]);
}

/**
 * The replicas that may be promoted although they have not synced in this life: those whose recorded positions
 * prove that no other surviving node holds newer data.
 *
 * Asked only when nothing better can happen (`needsFreshest`). Live offsets are worthless here, since all restart at 1.
 */
export function provenFreshest(topology: Topology, snapshot: Snapshot, records: Records): NodeId[] {
  const master = snapshot.master?.node ?? null;
  const { positions } = records;
  if (master === null || positions === null) return [];
  if (positions.epoch < (snapshot.epoch ?? 0)) return [];
  const candidates = topology.redis.nodes.filter((node) => node.id !== master);
  const history =
    positions.nodes[master]?.replId ?? commonHistory(candidates.map((node) => positions.nodes[node.id]));
  // A node of which nothing was ever recorded may hold anything.
  if (history === null || candidates.some((node) => positions.nodes[node.id] === undefined)) return [];
  const intact = candidates.filter((node) => keptItsData(node.id, records, positions));
  const best = Math.max(...intact.map((node) => positions.nodes[node.id]?.offset ?? -1));
  return intact
    .filter((node) => node.priority > 0)
    .filter((node) => isWaitingReplica(snapshot, node.id))
    .filter((node) => isAtFront(positions.nodes[node.id], history, best))
    .map((node) => node.id);
}

/**
 * Whether nothing better can happen: the named master is gone, and no replica is promotable. Worth the reading of every
 * node's records.
 *
 * Gone is one that a majority of the Sentinels takes for down. One that has ended again since the look `before`, as a server
 * does that cannot read its data, is so too: the Sentinels' first attempt must find somebody, for the next comes only after
 * twice their failover-timeout.
 */
export function needsFreshest(topology: Topology, before: Snapshot | null, snapshot: Snapshot): boolean {
  const promotable = snapshot.nodes.some((node) => node.role === "replica" && (node.priority ?? 0) > 0);
  const now = masterState(snapshot);
  if (promotable || (now !== "down" && now !== "waiting")) return false;
  const ended = now === "down" && before !== null && masterState(before) === "down";
  const agreed = snapshot.sentinels.filter(
    (each) => each.flags.includes("o_down") || each.flags.includes("s_down"),
  );
  return ended || agreed.length >= majority(topology);
}

function masterState({ master, nodes }: Snapshot): RedisSeen["state"] | null {
  return nodes.find((node) => node.node === master?.node)?.state ?? null;
}

/** After a wipe the directory has a new name, or none. A node that is down keeps what its directory holds. */
function keptItsData(id: NodeId, records: Records, positions: Positions): boolean {
  const record = records.redis.find((each) => each.node === id);
  const dataId = positions.nodes[id]?.dataId ?? null;
  return record !== undefined && record.hasData && dataId !== null && record.dataId === dataId;
}

function isWaitingReplica(snapshot: Snapshot, id: NodeId): boolean {
  return snapshot.nodes.some(
    (node) => node.node === id && node.state === "up" && node.role === "replica" && node.priority === 0,
  );
}

function isAtFront(position: Position | undefined, history: string, best: number): boolean {
  return position !== undefined && position.replId === history && position.offset === best;
}

function commonHistory(positions: (Position | undefined)[]): string | null {
  const [first, ...rest] = positions;
  return first !== undefined && rest.every((each) => each?.replId === first.replId) ? first.replId : null;
}
