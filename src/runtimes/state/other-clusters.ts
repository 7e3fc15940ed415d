import { constants, fstatSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { logsIn } from "./paths.ts";
import { isMarker, realPath, type StateMarker } from "./state-dir.ts";
import { linkOrNull, jsonOrNull, withFile } from "../file-reads.ts";
import { orNull } from "../../errors.ts";

/** A cluster of Vedette's on this machine. */
export interface OtherCluster {
  /** Its state directory. */
  root: string;
  marker: StateMarker;
}

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;
/** Ours have some kilobytes: bytes. */
const LARGEST_MARKER = 1024 * 1024;

/** The cluster in whose state a path lies, or null. */
export function clusterAround(path: string): OtherCluster | null {
  const marker = markerIn(join(path, "cluster.json"));
  if (isMarker(marker)) return { root: path, marker };
  return path === dirname(path) ? null : clusterAround(dirname(path));
}

/**
 * The JSON of a file that another user may have put there: a process says by its output where we look. A pipe, or what has no end,
 * would hold the steward for good.
 */
function markerIn(file: string): unknown {
  const read = (fd: number) => {
    const found = fstatSync(fd);
    return found.isFile() && found.size <= LARGEST_MARKER ? readFileSync(fd, "utf8") : null;
  };
  return jsonOrNull(orNull(() => withFile(file, read, O_RDONLY | O_NOFOLLOW | O_NONBLOCK)));
}

/** `NAME in DIRECTORY`, for messages. Another user may have written the marker, so never load the topology that it names. */
export function nameAndPlace({ root, marker }: OtherCluster): string {
  return `${marker.name} in ${dirname(join(root, marker.topology))}`;
}

/** ` of cluster NAME in DIRECTORY`; "" for none. */
export function ofCluster(cluster: OtherCluster | null): string {
  return cluster === null ? "" : ` of cluster ${nameAndPlace(cluster)}`;
}

/**
 * The cluster that a process works for: nodes and stewards write their logs into its state, and the kernel tells where that
 * is now. Null for others, and where there is no /proc.
 */
export function clusterOf(pid: number): OtherCluster | null {
  const log = logOf(pid);
  return log === null ? null : clusterAround(dirname(log));
}

/** Null for another user's process, and one that is gone. */
function logOf(pid: number): string | null {
  return linkOrNull(`/proc/${pid}/fd/1`);
}

/** Whether a process that is on record in a state directory works for another one, of which this is a copy. */
export function isOfOriginal(pid: number, root: string): boolean {
  const [log, here] = [logOf(pid), realPath(root)];
  // Each look asks this of every process: mostly the path says it, and no file is read.
  if (log === null || dirname(log) === logsIn(here)) return false;
  const cluster = clusterAround(dirname(log));
  return cluster !== null && cluster.root !== here;
}
