import { LAST_WRITE_TOLERANCE_MS } from "../../../cluster/data-choice.ts";
import type { NodeId } from "../../../config/topology.ts";

/** The files that a node loaded at a start, as `describe_files` in assets/lib/kept-files.sh records them. */
export interface FilesDescription {
  /** When the node had last written to the files (Unix ms). */
  lastWriteAt: number;
  /** True if safe start had evidence that the files were current. */
  isCurrent: boolean;
  /** True if the host had booted without a clean stop of the node. */
  isAfterPowerCut: boolean;
  /** The role in which the node had stopped cleanly, or null after an unclean stop. */
  cleanStopRole: "master" | "replica" | null;
  /** When the node was last observed as a master or as a replica in sync (Unix ms), or null if that is unknown. */
  activeAt: number | null;
  /** The last replication ID that the node had as a master or as a replica in sync, or null if that is unknown. */
  historyId: string | null;
  /** True if the node was master, and has handed the same AOF to `vedette lost-writes`. */
  isPreserved: boolean;
  /** The name of the RDB file, or null if the node loads its AOF. */
  rdbFile: string | null;
  /** The position in the RDB file. Null if it has none, and for an AOF unless it is a cleanly stopped replica's. */
  position: { replId: string; offset: number } | null;
  /** The last incremental AOF file that has writes, with its size at the start. Null if there is none. */
  incr: { name: string; bytes: number } | null;
  /** The last bytes of `incr`. Empty without one. */
  tail: Buffer;
}

/** The files with which a node became master, and the time of that start (Unix ms). */
export type ServedFiles = FilesDescription & { node: NodeId; startedAt: number };

/** The longest time between two observations of a node (ms); see `watch_files` in assets/lib/file-evidence.sh. */
const OBSERVATION_INTERVAL_MS = 3_000;
/**
 * How long a node may have been active after its last recorded observation (ms). The records are in whole seconds and are not
 * synced to disk, so a power cut can lose those of the last half minute.
 */
const OBSERVATION_TOLERANCE_MS = { crash: OBSERVATION_INTERVAL_MS + 1_000, powerCut: 60_000 };

/** How many bytes at the end of one AOF are searched for in another. */
const PROBE_BYTES = 64;

/** The most that a description holds of the end of an AOF. */
export const TAIL_BYTES = 65_536;

const HEADER_PATTERN =
  /^(current|outdated) (crash|power-cut|clean-master|clean-replica) (\d+) (\w+|-) (yes|no) (\w+|-) (\d+|-) (\d+|-) ([^/\n]+)\n/;

/**
 * Parses a description. Returns null if it is damaged.
 * @param lastWriteAt the modification time of the description's file (Unix ms)
 */
export function parseFilesDescription(content: Buffer, lastWriteAt: number): FilesDescription | null {
  const match = HEADER_PATTERN.exec(content.toString("utf8"));
  if (match === null) return null;
  const [
    header,
    evidence,
    lastStop,
    activeAt,
    historyId = "-",
    preserved,
    replId = "-",
    offset,
    bytes,
    name = "-",
  ] = match;
  const tail = content.subarray(Buffer.byteLength(header));
  if (tail.length !== (bytes === "-" ? 0 : Math.min(Number(bytes), TAIL_BYTES))) return null;
  return {
    lastWriteAt,
    isCurrent: evidence === "current",
    isAfterPowerCut: lastStop === "power-cut",
    cleanStopRole: lastStop === "clean-master" ? "master" : lastStop === "clean-replica" ? "replica" : null,
    activeAt: activeAt === "0" ? null : Number(activeAt) * 1000,
    historyId: historyId === "-" ? null : historyId,
    isPreserved: preserved === "yes",
    rdbFile: bytes === "-" && name !== "-" ? name : null,
    position: replId === "-" || offset === "-" ? null : { replId, offset: Number(offset) },
    incr: bytes === "-" ? null : { name, bytes: Number(bytes) },
    tail,
  };
}

/** A set of kept files. */
export interface KeptSet extends FilesDescription {
  node: NodeId;
  /** The end of `incr`. Empty without one. */
  aofEnd: Buffer;
  /** True if the set has the temporary file of an unfinished first AOF rewrite, whose writes follow those of `incr`. */
  hasTempAof: boolean;
}

/**
 * Whether kept files have writes that a master lacked at its start.
 *
 * - `contained`: the master's files have all their writes.
 * - `not-newer`: the master's files have them if they descend from the same replication history.
 */
export type Comparison = "contained" | "not-newer" | "newer" | "unknown";

/**
 * Compares kept files with the files from which a master started.
 *
 * Two RDB files of one history are compared by offset. Other files are compared by their last commands, because all nodes
 * append the same commands to their AOF, and by their times. Every result but `unknown` needs evidence.
 */
export function compareKeptFiles(kept: KeptSet, master: ServedFiles): Comparison {
  if (kept.node === master.node && kept.lastWriteAt === master.lastWriteAt && !kept.hasTempAof)
    return "contained"; // the same files
  if (kept.position !== null && kept.position.replId === master.position?.replId)
    return kept.position.offset > master.position.offset ? "newer" : "contained";
  if (kept.lastWriteAt >= master.startedAt) return "unknown";
  if (hasEvidenceOfNewerData(kept, master)) return "newer";
  return hasEvidenceOfNoNewerData(kept, master) ? "not-newer" : "unknown";
}

function hasEvidenceOfNewerData(kept: KeptSet, master: ServedFiles): boolean {
  const leadMs = kept.lastWriteAt - master.lastWriteAt;
  const isClearlyLater = leadMs > LAST_WRITE_TOLERANCE_MS;
  if (isClearlyLater && wasOutdatedAtLastWrite(master, kept)) return true;
  // A rewrite or a late catch-up makes files look recent without adding a write, so only the commands count from here on.
  if (kept.incr === null || leadMs < 0) return false;
  // This is the documented loss of `appendfsync everysec`, which is not an error.
  if (master.isAfterPowerCut && !isClearlyLater) return false;
  if (master.tail.length === 0) return leadMs > 0;
  const { count, isAtEnd } = findLastBytes(master.tail, kept.aofEnd);
  return !isAtEnd && (isClearlyLater || count === "one");
}

function hasEvidenceOfNoNewerData(kept: KeptSet, master: ServedFiles): boolean {
  const leadMs = kept.lastWriteAt - master.lastWriteAt;
  // With the delay of the disk, current files have every write from before this time.
  const completeUntil =
    master.isCurrent && master.activeAt !== null ? master.activeAt - LAST_WRITE_TOLERANCE_MS : -Infinity;
  const wasMasterCompleteLater = kept.lastWriteAt <= completeUntil;
  if (leadMs < -LAST_WRITE_TOLERANCE_MS && wasMasterCompleteLater) return true;
  if (kept.incr === null || kept.hasTempAof || master.incr === null) return wasMasterCompleteLater;
  const { count, isAtEnd } = findLastBytes(master.tail, kept.aofEnd);
  if (isAtEnd && wasMasterCompleteLater) return true;
  // A command can repeat, so it identifies a position only if it is unique and the times agree.
  if (leadMs > LAST_WRITE_TOLERANCE_MS) return false;
  if (count === "none") return findLastBytes(kept.aofEnd, master.tail).count === "one"; // the kept AOF was lagging
  return isAtEnd && count === "one";
}

/** Searches `other` for the last bytes of `aof`, which must not be empty. */
function findLastBytes(aof: Buffer, other: Buffer): { count: "none" | "one" | "many"; isAtEnd: boolean } {
  const probe = aof.subarray(-PROBE_BYTES);
  const [first, last] = [other.indexOf(probe), other.lastIndexOf(probe)];
  if (first === -1) return { count: "none", isAtEnd: false };
  return { count: first === last ? "one" : "many", isAtEnd: last + probe.length === other.length };
}

/** Returns true if a master's files lack evidence, or if it had stopped well before the last write to the kept files. */
function wasOutdatedAtLastWrite(
  { isCurrent, activeAt, isAfterPowerCut }: FilesDescription,
  kept: FilesDescription,
): boolean {
  if (!isCurrent) return true;
  if (activeAt === null) return false;
  // A node that has lost its master receives no write, although it may still save its files.
  const writtenAt = Math.min(kept.lastWriteAt, (kept.activeAt ?? Infinity) + OBSERVATION_INTERVAL_MS);
  return writtenAt - activeAt > OBSERVATION_TOLERANCE_MS[isAfterPowerCut ? "powerCut" : "crash"];
}
