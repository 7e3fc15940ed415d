import prettyBytes from "pretty-bytes";
import type { NodeId } from "../../config/topology.ts";

// assets/lib/positions.sh writes these records, and describes them. docs/decisions/safe-start.md has the reasoning.

/** How far a node's files reach in one replication history. Times are in Unix seconds, by the node's clock. */
export interface HistoryPosition {
  /** The replication ID. An old record has only its start, and none of the figures below. */
  replId: string;
  role: "master" | "replica";
  offset: number;
  observedAt: number;
  /** The last observation that found new writes in the AOF, or 0. */
  writtenAt: number;
  /** The AOF's files, such as `2.base`, and their total size at `offset`. Null without a current AOF. */
  aof: { parts: string[]; bytes: number } | null;
  /** The last intervals in which the AOF grew: the offset at the start of each, and the bytes that were appended. */
  growth: { offset: number; bytes: number }[];
  /** The bytes that were appended after `offset`, or null if that is unknown. Negative if the files have lost writes. */
  tailBytes: number | null;
}

/** The positions of a node, newest first. */
export interface NodePositions {
  node: NodeId;
  positions: readonly HistoryPosition[];
}

/** The proof that a node has a later position than the files of a master. */
export interface LaterPosition {
  node: NodeId;
  position: HistoryPosition;
  /** The least amount of writes that the master's files lack. Null if the node has followed a later history. */
  bytes: number | null;
}

const POSITION_PATTERN =
  /^([0-9a-f]{8,40}) (master|replica)(?: (\d{1,16}) (\d{1,12}) (\d{1,12}) (-|[\d.,a-z]+) (\d{1,16}) (-|[\d:,]+)(?: (-|-?\d{1,16}))?)?$/;

/** Two AOFs with the same writes differ by their `SELECT` commands and time annotations. This bounds that for one interval. */
const ALLOWANCE_BYTES = 128;

/**
 * How much later than a master's last record a replica's writes can be without a revert (s). A crash loses the writes that Redis has
 * postponed, for up to 2 s. After a power cut, the record itself is as old as the kernel's writeback delay of about 35 s.
 */
const TOLERANCE_SECONDS = { crash: 6, reboot: 60 };

/** Parses the complete lines of a node's record, and skips damaged ones. */
export function parsePositions(content: string): HistoryPosition[] {
  return content
    .split("\n")
    .slice(0, -1)
    .flatMap((line): HistoryPosition[] => {
      const [, replId, role, offset, time, writtenAt, parts = "-", bytes, growth = "", tail = "-"] =
        POSITION_PATTERN.exec(line) ?? [];
      if (replId === undefined) return [];
      return [
        {
          replId,
          role: role === "master" ? "master" : "replica",
          offset: Number(offset ?? 0),
          observedAt: Number(time ?? 0),
          writtenAt: Number(writtenAt ?? 0),
          aof: parts === "-" ? null : { parts: parts.split(","), bytes: Number(bytes) },
          growth: [...growth.matchAll(/(\d+):(\d+)/g)].map(([, start, size]) => ({
            offset: Number(start),
            bytes: Number(size),
          })),
          tailBytes: tail === "-" ? null : Number(tail),
        },
      ];
    });
}

/** Returns true if two replication IDs are equal. Either may be shortened. */
export function isSameHistory(a: string, b: string): boolean {
  return a.startsWith(b) || b.startsWith(a);
}

/**
 * Returns the nodes that prove a later position than a master's files, the furthest first.
 *
 * @param master the position at which those files end
 * @param continuations the replication IDs under which the master has run from those files
 */
export function findLaterPositions(
  master: HistoryPosition,
  others: readonly NodePositions[],
  continuations: readonly string[] = [],
): LaterPosition[] {
  if (master.role !== "master") return [];
  const proofs = others.flatMap(({ node, positions }) => {
    const index = positions.findIndex(({ replId }) => isSameHistory(replId, master.replId));
    const shared = positions[index];
    if (shared === undefined) return [];
    const later = positions.slice(0, index);
    const rejoinIndex = later.findLastIndex(({ replId }) =>
      continuations.some((id) => isSameHistory(id, replId)),
    );
    const unknown = later.slice(rejoinIndex + 1).filter(({ role }) => role === "replica");
    const [position = shared] = unknown;
    const bytes = unknown.length > 0 ? null : measureLead(master, shared);
    return bytes === null || bytes > 0 ? [{ node, position, bytes, historyCount: unknown.length }] : [];
  });
  const getEnd = ({ offset, tailBytes }: HistoryPosition) => offset + (tailBytes ?? 0);
  return proofs
    .toSorted((a, b) => b.historyCount - a.historyCount || getEnd(b.position) - getEnd(a.position))
    .map(({ node, position, bytes }) => ({ node, position, bytes }));
}

/**
 * Returns a lower bound on the bytes of writes that a replica's AOF has beyond the master's. Offsets alone prove nothing, because they also
 * count pings and published messages. So it compares how much each AOF has grown since the master's last recorded offset.
 */
function measureLead(master: HistoryPosition, replica: HistoryPosition): number {
  if (master.tailBytes === null) return 0;
  const replicaTail = replica.tailBytes ?? 0;
  let lead = Math.min(0, replicaTail);
  for (const { offset, bytes } of [...replica.growth, { offset: replica.offset, bytes: replicaTail }]) {
    const sharedBytes = Math.max(0, master.offset - offset);
    const allowance = sharedBytes > 0 || master.tailBytes > 0 ? ALLOWANCE_BYTES : 0;
    lead += Math.max(0, bytes - sharedBytes - allowance);
  }
  // A replica that had not reached the master's offset may lack the same writes as the master's files.
  return lead - (replica.offset < master.offset ? Math.max(0, master.tailBytes) : master.tailBytes);
}

/**
 * Returns true if an ordinary crash or power cut explains a later position, so that the master may start without an operator.
 * @param isSameBoot true if the master's host is known not to have rebooted since the master started
 */
export function isOrdinaryLoss(
  master: HistoryPosition,
  { position, bytes }: LaterPosition,
  isSameBoot: boolean,
): boolean {
  if (bytes === null) return false;
  const writtenAt = (position.tailBytes ?? 0) > 0 ? position.observedAt : position.writtenAt;
  if (!isSameBoot) return writtenAt - master.observedAt <= TOLERANCE_SECONDS.reboot;
  // Redis postpones a write only while it syncs an earlier one (flushAppendOnlyFile in the Redis source).
  const mayHavePostponed = master.tailBytes !== 0 || master.observedAt - master.writtenAt <= 2;
  return mayHavePostponed && writtenAt - master.observedAt <= TOLERANCE_SECONDS.crash;
}

/** Describes a proof, for example `redis-1 has at least 7 kB of later writes`. */
export function describeLaterPosition({ node, bytes }: LaterPosition): string {
  return bytes === null
    ? `${node} has replicated from a later run of the master`
    : `${node} has at least ${prettyBytes(bytes)} of later writes`;
}
