import { constants, fstatSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { getLogDir } from "./paths.ts";
import { isStateMarker, resolveRealPath, type StateMarker } from "./state-dir.ts";
import { tryReadLink, tryParseJson, withOpenFile } from "../file-reads.ts";
import { tryOrNull } from "../../errors.ts";

/** A cluster of Vedette's on this machine. */
export interface OtherCluster {
  /** Its state directory. */
  root: string;
  marker: StateMarker;
}

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;
/** Ours have some kilobytes: bytes. */
const MAX_MARKER_BYTES = 1024 * 1024;

/** The cluster in whose state a path lies, or null. */
export function findClusterByPath(path: string): OtherCluster | null {
  const marker = readUntrustedMarker(join(path, "cluster.json"));
  if (isStateMarker(marker)) return { root: path, marker };
  return path === dirname(path) ? null : findClusterByPath(dirname(path));
}

/**
 * The JSON of a file that another user may have put there: a process says by its output where we look. A pipe, or what has no end,
 * would hold the steward for good.
 */
function readUntrustedMarker(file: string): unknown {
  const read = (fd: number) => {
    const stats = fstatSync(fd);
    return stats.isFile() && stats.size <= MAX_MARKER_BYTES ? readFileSync(fd, "utf8") : null;
  };
  return tryParseJson(tryOrNull(() => withOpenFile(file, read, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)));
}

/** `NAME in DIRECTORY`, for messages. Another user may have written the marker, so never load the topology that it names. */
export function formatClusterLocation({ root, marker }: OtherCluster): string {
  return `${marker.name} in ${dirname(join(root, marker.topology))}`;
}

/** ` of cluster NAME in DIRECTORY`; "" for none. */
export function formatClusterSuffix(cluster: OtherCluster | null): string {
  return cluster === null ? "" : ` of cluster ${formatClusterLocation(cluster)}`;
}

/**
 * The cluster that a process works for: nodes and stewards write their logs into its state, and the kernel tells where that
 * is now. Null for others, and where there is no /proc.
 */
export function findClusterByPid(pid: number): OtherCluster | null {
  const log = getStdoutPath(pid);
  return log === null ? null : findClusterByPath(dirname(log));
}

/** Null for another user's process, and one that is gone. */
function getStdoutPath(pid: number): string | null {
  return tryReadLink(`/proc/${pid}/fd/1`);
}

/** Whether a process that is on record in a state directory works for another one, of which this is a copy. */
export function isProcessOfOriginalCluster(pid: number, root: string): boolean {
  const [log, realRoot] = [getStdoutPath(pid), resolveRealPath(root)];
  // Each look asks this of every process: mostly the path says it, and no file is read.
  if (log === null || dirname(log) === getLogDir(realRoot)) return false;
  const cluster = findClusterByPath(dirname(log));
  return cluster !== null && cluster.root !== realRoot;
}
