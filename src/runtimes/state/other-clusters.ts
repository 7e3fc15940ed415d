import { constants, fstatSync, readdirSync, readFileSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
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

/** Its topology file, which need not be there: then it has the built-in defaults. */
export function topologyOf({ root, marker }: OtherCluster): string {
  return join(root, marker.topology);
}

/** `NAME in DIRECTORY` */
export function nameAndPlace(cluster: OtherCluster): string {
  return `${cluster.marker.name} in ${dirname(topologyOf(cluster))}`;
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

/** Every cluster of which a process runs on this machine, as far as we may look, by its directory. */
export function clustersHere(): OtherCluster[] {
  const found = new Map<string, OtherCluster>();
  for (const name of readdirSync("/proc")) {
    const cluster = /^\d+$/.test(name) ? clusterOf(Number(name)) : null;
    // A process that writes to a pipe leads nowhere.
    if (cluster !== null && isAbsolute(cluster.root)) found.set(cluster.root, cluster);
  }
  return [...found.values()].toSorted((a, b) => a.root.localeCompare(b.root));
}

/** Whether a process that is on record in a state directory works for another one, of which this is a copy. */
export function isOfOriginal(pid: number, root: string): boolean {
  const [log, here] = [logOf(pid), realPath(root)];
  // Each look asks this of every process: mostly the path says it, and no file is read.
  if (log === null || dirname(log) === logsIn(here)) return false;
  const cluster = clusterAround(dirname(log));
  return cluster !== null && cluster.root !== here;
}
