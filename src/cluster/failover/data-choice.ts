import { formatUtcTime } from "../../base/units.ts";
import type { NodeId } from "../../config/topology.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";
import { hasDiverged } from "./divergence.ts";

/**
 * Compares the nodes' data while the master cannot start and no replica has synced since its restart. Sentinel
 * cannot choose then, because a node that starts from its AOF has no replication offset.
 */

/** How far the last writes of two nodes may be apart although both were in sync (ms): the disk delay plus the lag. */
export const LAST_WRITE_TOLERANCE_MS = 3_000;

/** Returns the number of keys in all databases of a node, or null if it is unknown. */
export function countKeys({ keys }: Pick<RedisStatus, "keys">): number | null {
  return keys === null ? null : Object.values(keys).reduce((sum, count) => sum + count, 0);
}

/** Returns true if the master is not running, and the running replicas have data but none can be promoted. */
export function needsDataChoice({ master, nodes }: Pick<Snapshot, "master" | "nodes">): boolean {
  const state = nodes.find(({ node }) => node === master?.node)?.state;
  const running = nodes.filter((each) => each.state === "up");
  return (
    (state === "waiting" || state === "down") &&
    running.every(({ role, priority }) => role === "replica" && priority === 0) &&
    running.some((each) => (countKeys(each) ?? 0) > 0)
  );
}

/**
 * Returns the node that most likely has the newest data, or null if no replica has any. It is advice for an operator.
 *
 * Among the replicas whose files were written last, it prefers one that has not diverged, then the highest offset, the most
 * keys, and the latest write. Offsets count only if all of these replicas have one: a node that loaded its AOF reports 1.
 * A waiting master wins only if its files are clearly newer than those of all replicas.
 */
export function suggestNewestNode({ master, nodes }: Pick<Snapshot, "master" | "nodes">): NodeId | null {
  const replicas = nodes.filter((each) => each.state === "up" && (countKeys(each) ?? 0) > 0);
  const latest = Math.max(...replicas.map(({ lastWriteAt }) => lastWriteAt ?? -Infinity));
  const waiting = nodes.find(({ node, state }) => node === master?.node && state === "waiting");
  if (Number.isFinite(latest) && (waiting?.lastWriteAt ?? 0) > latest + LAST_WRITE_TOLERANCE_MS)
    return waiting?.node ?? null;
  const recent = replicas.filter(
    ({ lastWriteAt }) => (lastWriteAt ?? latest) >= latest - LAST_WRITE_TOLERANCE_MS,
  );
  const hasOffsets = recent.every(({ offset }) => (offset ?? 0) > 1);
  const [newest] = recent.toSorted(
    (a, b) =>
      Number(hasDiverged(a)) - Number(hasDiverged(b)) ||
      (hasOffsets ? (b.offset ?? 0) - (a.offset ?? 0) : 0) ||
      (countKeys(b) ?? 0) - (countKeys(a) ?? 0) ||
      (b.lastWriteAt ?? 0) - (a.lastWriteAt ?? 0),
  );
  return newest?.node ?? null;
}

/** Describes what each node holds, for example `redis-1 has 4200 keys (last written 2026-05-04 12:30:00 UTC)`. */
export function describeNodeData({ nodes }: Pick<Snapshot, "nodes">): string {
  const describe = (status: RedisStatus) => {
    const { node, lastWriteAt } = status;
    const keys = countKeys(status);
    const written = lastWriteAt === undefined ? null : `last written ${formatUtcTime(lastWriteAt)}`;
    if (keys !== null) return `${node} has ${keys} keys${written === null ? "" : ` (${written})`}`;
    return written === null ? `the data of ${node} is unknown` : `the files of ${node} were ${written}`;
  };
  return nodes.map(describe).join(", ");
}
