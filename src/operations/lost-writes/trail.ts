import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Around } from "../../runtimes/lost-writes.ts";
import type { NodeId } from "../../topology/model.ts";

/** How far a master was at one moment: the same place in its replication stream and in its append-only files. */
export interface Mark {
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
export interface Trail {
  master: NodeId;
  replId: string;
  marks: Mark[];
}

/** Replicas may be away for hours; then older marks lie further and further apart. */
const MOST_MARKS = 400;

/** The trail with what a look adds: a new one when another node is master, or the same with another history. */
export function withLook(trail: Trail | null, { master, nodes, observedAt }: Snapshot): Trail | null {
  const seen = nodes.find(({ node }) => node === master?.node);
  if (seen?.state !== "up" || seen.role !== "master" || seen.offset === null || seen.replId === null)
    return trail;
  const { appended = null, changed = null } = seen.persistence ?? {};
  const mark = { at: observedAt, offset: seen.offset, appended, changed };
  const isSame = trail !== null && trail.master === seen.node && trail.replId === seen.replId;
  const marks = [...(isSame ? trail.marks : []), mark];
  const replicas = nodes.filter(({ node }) => node !== seen.node);
  // A replica that has no link now may be promoted with what it had when that broke.
  const linked = replicas.every(({ link, offset }) => link === "up" && offset !== null);
  const passed = linked ? Math.min(seen.offset, ...replicas.map(({ offset }) => offset ?? 0)) : -1;
  const first = Math.max(
    0,
    marks.findLastIndex(({ offset }) => offset <= passed),
  );
  return { master: seen.node, replId: seen.replId, marks: thinned(marks.slice(first)) };
}

/** No more than this is read to find the last commands that two histories have in common: bytes. */
const ENDING_BYTES = 4 * 1024 * 1024;

/**
 * The part to read of a backlog that begins at `first` to know the last commands until `offset`, and the last mark in it. Without one it is
 * read from its beginning: a node that has copied all data since has the stream from then on, and that begins with a whole command.
 */
export function commonPart(
  marks: readonly Mark[],
  first: number,
  offset: number,
): { last: Mark | null; from: number } {
  const passed = marks.filter((mark) => mark.offset <= offset && mark.offset >= first - 1);
  const last = passed.at(-1) ?? null;
  const start = passed.find((mark) => mark.offset >= offset - ENDING_BYTES) ?? last;
  return { last, from: start === null ? first : start.offset + 1 };
}

/** The looks before and after a place in the stream, for when nobody has what came right before it; null where the files tell nothing. */
export function looksAround(marks: readonly Mark[], offset: number): Around | null {
  const before = marks.findLast((mark) => mark.offset <= offset);
  const rewritten = marks.at(-1)?.appended?.rewritten;
  if (before?.appended == null || before.appended.rewritten !== rewritten) return null;
  const after = marks.find((mark) => mark.offset >= offset);
  return {
    ...before.appended,
    seenAt: before.at,
    stream: offset - before.offset,
    after:
      after?.appended == null ? null : { bytes: after.appended.bytes, stream: after.offset - before.offset },
  };
}

/** How many changes it surely made after this place in its stream; those since it was last seen are not among them. */
export function changesAfter(marks: readonly Mark[], offset: number): number {
  const first = marks.find((mark) => mark.offset > offset)?.changed;
  const last = marks.at(-1)?.changed;
  if (!first || !last || first.savedAt !== last.savedAt) return 0;
  return Math.max(0, last.changes - first.changes);
}

function thinned(marks: Mark[]): Mark[] {
  if (marks.length <= MOST_MARKS) return marks;
  return marks.filter((_, at) => at === 0 || at >= MOST_MARKS / 2 || at % 2 === 0);
}
