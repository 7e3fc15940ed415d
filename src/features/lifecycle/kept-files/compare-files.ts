import { LAST_WRITE_TOLERANCE_MS } from "../../../cluster/data-choice.ts";

/** The files that a node loaded at a start, as `describe_files` in assets/lib/kept-files.sh records them. */
export interface FilesDescription {
  /** When the node had last written to the files (Unix ms). */
  lastWriteAt: number;
  /** True if safe start had evidence that the files were current. */
  isCurrent: boolean;
  /** True if the host had booted without a clean stop of the node. */
  isAfterPowerCut: boolean;
  /** When the node was last observed as a master or as a replica in sync (Unix ms), or null if that is unknown. */
  activeAt: number | null;
  /** The name of the RDB file, or null if the node loads its AOF. */
  rdbFile: string | null;
  /** The position in the RDB file. Null for an AOF, or for an RDB file without a position. */
  position: { replId: string; offset: number } | null;
  /** The last incremental AOF file that has writes, with its size at the start. Null if there is none. */
  incr: { name: string; bytes: number } | null;
  /** The last bytes of `incr`. Empty without one. */
  tail: Buffer;
}

/** The files with which a node became master, and the time of that start (Unix ms). */
export type ServedFiles = FilesDescription & { startedAt: number };

/** The longest time between two observations of a node (ms); see `watch_files` in assets/lib/file-evidence.sh. */
const OBSERVATION_INTERVAL_MS = 3_000;
/**
 * How long a node may have been active after its last recorded observation (ms). The records are in whole seconds and are not
 * synced to disk, so a power cut can lose those of the last half minute.
 */
const OBSERVATION_TOLERANCE_MS = { crash: OBSERVATION_INTERVAL_MS + 1_000, powerCut: 60_000 };

const HEADER_PATTERN = /^(current|outdated) (yes|no) (\d+) (\w+|-) (\d+|-) (\d+|-) ([^/\n]+)\n/;

/**
 * Parses a description. Returns null if it is damaged.
 * @param lastWriteAt the modification time of the description's file (Unix ms)
 */
export function parseFilesDescription(content: Buffer, lastWriteAt: number): FilesDescription | null {
  const match = HEADER_PATTERN.exec(content.toString("utf8"));
  if (match === null) return null;
  const [header, evidence, rebooted, activeAt, replId = "-", offset, bytes, name = "-"] = match;
  return {
    lastWriteAt,
    isCurrent: evidence === "current",
    isAfterPowerCut: rebooted === "yes",
    activeAt: activeAt === "0" ? null : Number(activeAt) * 1000,
    rdbFile: bytes === "-" && name !== "-" ? name : null,
    position: replId === "-" || offset === "-" ? null : { replId, offset: Number(offset) },
    incr: bytes === "-" ? null : { name, bytes: Number(bytes) },
    tail: content.subarray(Buffer.byteLength(header)),
  };
}

/**
 * Returns true if kept files have writes that a master lacked when it started from its own files. Only such a start
 * can take the cluster back in time: a replica that is promoted from memory continues the same history.
 *
 * Two RDB files of one history are compared by offset. All nodes append the same commands to their AOF, so the kept AOF
 * is newer if it continues after the master's last bytes. Otherwise the times of the last writes decide. After a power
 * cut, a difference within `LAST_WRITE_TOLERANCE_MS` is the documented loss of `appendfsync everysec`.
 *
 * @param keptAofEnd the end of the kept `incr` file; empty without one
 */
export function hasNewerData(kept: FilesDescription, keptAofEnd: Buffer, master: ServedFiles): boolean {
  if (kept.lastWriteAt >= master.startedAt) return false; // written after it had synced with that master
  if (kept.position !== null && kept.position.replId === master.position?.replId)
    return kept.position.offset > master.position.offset;
  const leadMs = kept.lastWriteAt - master.lastWriteAt;
  const isClearlyLater = leadMs > LAST_WRITE_TOLERANCE_MS;
  if (isClearlyLater && !wasCurrentAtLastWrite(master, kept)) return true;
  // A rewrite or a late catch-up makes files look recent without adding a write, so only the commands count from here on.
  if (kept.incr === null || leadMs < 0 || (master.isAfterPowerCut && !isClearlyLater)) return false;
  if (master.tail.length === 0) return leadMs > 0;
  const [first, last] = [keptAofEnd.indexOf(master.tail), keptAofEnd.lastIndexOf(master.tail)];
  if (last !== -1 && last + master.tail.length === keptAofEnd.length) return false;
  return isClearlyLater || (first !== -1 && first === last);
}

/** Returns true if a master's files are known to have been current when the kept files received their last write. */
function wasCurrentAtLastWrite(
  { isCurrent, activeAt, isAfterPowerCut }: FilesDescription,
  kept: FilesDescription,
): boolean {
  if (!isCurrent || activeAt === null) return isCurrent;
  // A node that has lost its master receives no write, although it may still save its files.
  const writtenAt = Math.min(kept.lastWriteAt, (kept.activeAt ?? Infinity) + OBSERVATION_INTERVAL_MS);
  return writtenAt - activeAt <= OBSERVATION_TOLERANCE_MS[isAfterPowerCut ? "powerCut" : "crash"];
}
