import type { Snapshot } from "../../cluster/snapshot.ts";
import type { CheckpointRange } from "../../runtimes/lost-writes.ts";
import type { NodeId } from "../../topology/model.ts";

/** How far a master was at one moment: the same place in its replication stream and in its append-only files. */
export interface OffsetCheckpoint {
  /** Wall clock ms. */
  at: number;
  /** The last byte of the stream. */
  offset: number;
  /** Of all its append-only files, and of them when they were last written anew; null without any. */
  appended: { bytes: number; rewritten: number } | null;
  /** Changes of keys since it saved last: its stream also has what the Sentinels tell each other. */
  changed: { changes: number; savedAt: number } | null;
}

/** Marks of one master, oldest first: among them is one that every replica has passed. */
export interface CheckpointLog {
  master: NodeId;
  replId: string;
  checkpoints: OffsetCheckpoint[];
}

/** Replicas may be away for hours; then older marks lie further and further apart. */
const MAX_CHECKPOINTS = 400;

/** The trail with what a look adds: a new one when another node is master, or the same with another history. */
export function appendCheckpoint(
  log: CheckpointLog | null,
  { master, nodes, observedAt }: Snapshot,
): CheckpointLog | null {
  const status = nodes.find(({ node }) => node === master?.node);
  if (status?.state !== "up" || status.role !== "master" || status.offset === null || status.replId === null)
    return log;
  const { appended = null, changed = null } = status.persistence ?? {};
  const checkpoint = { at: observedAt, offset: status.offset, appended, changed };
  const isSameHistory = log !== null && log.master === status.node && log.replId === status.replId;
  const checkpoints = [...(isSameHistory ? log.checkpoints : []), checkpoint];
  const replicas = nodes.filter(({ node }) => node !== status.node);
  // A replica that has no link now may be promoted with what it had when that broke.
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

/** No more than this is read to find the last commands that two histories have in common: bytes. */
const MAX_ENDING_SCAN_BYTES = 4 * 1024 * 1024;

/**
 * The part to read of a backlog that begins at `first` to know the last commands until `offset`, and the last mark in it. Without one it is
 * read from its beginning: a node that has copied all data since has the stream from then on, and that begins with a whole command.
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

/** The looks before and after a place in the stream, for when nobody has what came right before it; null where the files tell nothing. */
export function findSurroundingCheckpoints(
  checkpoints: readonly OffsetCheckpoint[],
  offset: number,
): CheckpointRange | null {
  const before = checkpoints.findLast((checkpoint) => checkpoint.offset <= offset);
  const rewritten = checkpoints.at(-1)?.appended?.rewritten;
  if (before?.appended == null || before.appended.rewritten !== rewritten) return null;
  const after = checkpoints.find((checkpoint) => checkpoint.offset >= offset);
  return {
    ...before.appended,
    seenAt: before.at,
    stream: offset - before.offset,
    after:
      after?.appended == null ? null : { bytes: after.appended.bytes, stream: after.offset - before.offset },
  };
}

/** How many changes it surely made after this place in its stream; those since it was last seen are not among them. */
export function countChangesAfter(checkpoints: readonly OffsetCheckpoint[], offset: number): number {
  const first = checkpoints.find((checkpoint) => checkpoint.offset > offset)?.changed;
  const last = checkpoints.at(-1)?.changed;
  if (!first || !last || first.savedAt !== last.savedAt) return 0;
  return Math.max(0, last.changes - first.changes);
}

function thinCheckpoints(checkpoints: OffsetCheckpoint[]): OffsetCheckpoint[] {
  if (checkpoints.length <= MAX_CHECKPOINTS) return checkpoints;
  return checkpoints.filter((_, index) => index === 0 || index >= MAX_CHECKPOINTS / 2 || index % 2 === 0);
}
