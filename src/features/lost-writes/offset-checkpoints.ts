import type { Snapshot } from "../../cluster/snapshot.ts";
import type { CheckpointRange } from "../../state/lost-writes-store.ts";
import type { NodeId } from "../../config/topology.ts";

/** A master's position at one moment, in both its replication stream and its append-only files. */
export interface OffsetCheckpoint {
  /** Time of the observation (Unix ms). */
  at: number;
  /** The replication offset: the last byte of the stream. */
  offset: number;
  /**
   * The total size of the append-only files, currently and after the last rewrite, in bytes. Null without
   * AOF.
   */
  appended: { bytes: number; baseBytes: number } | null;
  /**
   * The number of key changes since the last save. The offset cannot provide this, because the stream also
   * carries Sentinel hello messages.
   */
  changed: { changes: number; savedAt: number } | null;
}

/** The offset checkpoints of one master, oldest first. They include one that every replica has reached. */
export interface OffsetCheckpointLog {
  master: NodeId;
  replId: string;
  checkpoints: OffsetCheckpoint[];
}

/**
 * Limit on the checkpoints kept while a replica is disconnected, which can last hours. Beyond it, older
 * checkpoints are thinned out.
 */
const MAX_CHECKPOINTS = 400;

/**
 * Returns the checkpoint log extended by a snapshot. Starts a new log if the master or its replication ID has
 * changed.
 */
export function appendOffsetCheckpoint(
  log: OffsetCheckpointLog | null,
  { master, nodes, observedAt }: Snapshot,
): OffsetCheckpointLog | null {
  const status = nodes.find(({ node }) => node === master?.node);
  if (status?.state !== "up" || status.role !== "master" || status.offset === null || status.replId === null)
    return log;
  const { aofSize = null, sinceLastSave = null } = status.persistence ?? {};
  const checkpoint = { at: observedAt, offset: status.offset, appended: aofSize, changed: sinceLastSave };
  const isSameHistory = log !== null && log.master === status.node && log.replId === status.replId;
  const checkpoints = [...(isSameHistory ? log.checkpoints : []), checkpoint];
  const replicas = nodes.filter(({ node }) => node !== status.node);
  // Keep all checkpoints while a replica is disconnected: it may be promoted with the offset it had when its
  // link broke.
  const areAllLinked = replicas.every(({ link, offset }) => link === "up" && offset !== null);
  const minReplicaOffset = areAllLinked
    ? Math.min(status.offset, ...replicas.map(({ offset }) => offset ?? 0))
    : -1;
  const firstIndex = Math.max(
    0,
    checkpoints.findLastIndex(({ offset }) => offset <= minReplicaOffset),
  );
  return {
    master: status.node,
    replId: status.replId,
    checkpoints: thinCheckpoints(checkpoints.slice(firstIndex)),
  };
}

/** Limit on the amount of backlog read to find the last commands that two replication histories share. */
const MAX_ENDING_SCAN_BYTES = 4 * 1024 * 1024;

/**
 * Selects where to start reading a backlog to get the last commands up to `offset`, and returns the last
 * checkpoint in that range.
 *
 * Without a checkpoint, reading starts at the beginning of the backlog. On a node that has since done a full
 * resync, that is a command boundary.
 * @param firstOffset the offset of the first byte in the backlog
 */
export function selectBacklogRange(
  checkpoints: readonly OffsetCheckpoint[],
  firstOffset: number,
  offset: number,
): { lastCheckpoint: OffsetCheckpoint | null; from: number } {
  const inRange = checkpoints.filter(
    (checkpoint) => checkpoint.offset <= offset && checkpoint.offset >= firstOffset - 1,
  );
  const lastCheckpoint = inRange.at(-1) ?? null;
  const start =
    inRange.find((checkpoint) => checkpoint.offset >= offset - MAX_ENDING_SCAN_BYTES) ?? lastCheckpoint;
  return { lastCheckpoint, from: start === null ? firstOffset : start.offset + 1 };
}

/**
 * Returns the checkpoints before and after a replication offset, as a fallback for when no backlog holds the
 * preceding commands. Returns null if the master has no AOF or has rewritten it since.
 */
export function findSurroundingCheckpoints(
  checkpoints: readonly OffsetCheckpoint[],
  offset: number,
): CheckpointRange | null {
  const before = checkpoints.findLast((checkpoint) => checkpoint.offset <= offset);
  const rewritten = checkpoints.at(-1)?.appended?.baseBytes;
  if (before?.appended == null || before.appended.baseBytes !== rewritten) return null;
  const after = checkpoints.find((checkpoint) => checkpoint.offset >= offset);
  return {
    ...before.appended,
    observedAt: before.at,
    streamBytes: offset - before.offset,
    after:
      after?.appended == null
        ? null
        : { bytes: after.appended.bytes, streamBytes: after.offset - before.offset },
  };
}

/**
 * Returns a lower bound on the number of key changes on the master after a replication offset. Changes since
 * the last checkpoint are not included.
 */
export function countKeyChangesAfterOffset(checkpoints: readonly OffsetCheckpoint[], offset: number): number {
  const first = checkpoints.find((checkpoint) => checkpoint.offset > offset)?.changed;
  const last = checkpoints.at(-1)?.changed;
  if (!first || !last || first.savedAt !== last.savedAt) return 0;
  return Math.max(0, last.changes - first.changes);
}

function thinCheckpoints(checkpoints: OffsetCheckpoint[]): OffsetCheckpoint[] {
  if (checkpoints.length <= MAX_CHECKPOINTS) return checkpoints;
  return checkpoints.filter((_, index) => index === 0 || index >= MAX_CHECKPOINTS / 2 || index % 2 === 0);
}
