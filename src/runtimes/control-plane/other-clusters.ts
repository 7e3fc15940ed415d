import { execFileSync } from "node:child_process";
import { constants, fstatSync, readFileSync, statSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import { LOG_OWNER_FILE, STDIN_FILE } from "../../state/state-paths.ts";
import { isStateDirMarker, resolveRealPath, type StateDirMarker } from "../../state/state-marker.ts";
import { tryReadLink, tryParseJson, withOpenFile } from "../../base/file-reads.ts";
import { tryOrNull } from "../../base/errors.ts";
import { LOCAL_SERVER_UID } from "../../config/server-user.ts";

/** A Vedette cluster on this host. */
export interface OtherCluster {
  /** The cluster's state directory. */
  root: string;
  marker: StateDirMarker;
}

const { O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants;
/** Maximum size of a state marker, in bytes. Real markers are a few kilobytes. */
const MAX_MARKER_BYTES = 1024 * 1024;

/** Returns the cluster whose state directory contains `path`, or null. */
export function findClusterByPath(path: string): OtherCluster | null {
  return readClusterAt(path) ?? (path === dirname(path) ? null : findClusterByPath(dirname(path)));
}

function readClusterAt(root: string): OtherCluster | null {
  const marker = tryParseJson(readUntrustedFile(join(root, "cluster.json")));
  return isStateDirMarker(marker) ? { root, marker } : null;
}

/** Returns the cluster whose state directory or `logs.dir` contains a file, or null. */
function findClusterByFile(file: string): OtherCluster | null {
  const logOwner = readUntrustedFile(join(dirname(file), LOG_OWNER_FILE));
  return logOwner === null ? findClusterByPath(dirname(file)) : readClusterAt(logOwner.trimEnd());
}

/**
 * Reads a marker's text, accepting only a small regular file.
 *
 * The path comes from another process's open file, so another user may control it. A FIFO or an endless file
 * would block the supervisor forever.
 */
function readUntrustedFile(file: string): string | null {
  const read = (fd: number) => {
    const stats = fstatSync(fd);
    return stats.isFile() && stats.size <= MAX_MARKER_BYTES ? readFileSync(fd, "utf8") : null;
  };
  return tryOrNull(() => withOpenFile(file, read, O_RDONLY | O_NOFOLLOW | O_NONBLOCK));
}

/**
 * Formats a cluster as `NAME in DIRECTORY` for messages. Another user may have written the marker, so never
 * load the configuration file that it names.
 */
export function formatClusterLocation({ root, marker }: OtherCluster): string {
  return `${marker.name} in ${dirname(join(root, marker.topology))}`;
}

/** Returns the message suffix " of cluster NAME in DIRECTORY", or "" if `cluster` is null. */
export function formatOwningClusterSuffix(cluster: OtherCluster | null): string {
  return cluster === null ? "" : ` of cluster ${formatClusterLocation(cluster)}`;
}

/**
 * Returns the cluster that a process belongs to, or null for unrelated processes and on systems without
 * /proc.
 *
 * Nodes and supervisors keep a file in their state directory open, and /proc shows that file's current path.
 */
export function findClusterByPid(pid: number): OtherCluster | null {
  const file = getIdentifyingFile(pid);
  return file === null ? null : findClusterByFile(file);
}

/**
 * Returns the open file that identifies a process's cluster, or null if the process has exited or belongs to another
 * user. This is its stdin, because its log may be in `logs.dir`. A process of an earlier version has only its log.
 */
function getIdentifyingFile(pid: number): string | null {
  const stdin = tryReadLink(`/proc/${pid}/fd/0`) ?? readServerStdin(pid);
  return stdin !== null && basename(stdin).startsWith(STDIN_FILE) ? stdin : tryReadLink(`/proc/${pid}/fd/1`);
}

/** Asks as the user of root's servers. Root in a container lacks CAP_SYS_PTRACE, and so cannot read their links. */
function readServerStdin(pid: number): string | null {
  return tryOrNull(() => {
    if (process.geteuid?.() !== 0 || statSync(`/proc/${pid}`).uid !== LOCAL_SERVER_UID) return null;
    const user = {
      uid: LOCAL_SERVER_UID,
      gid: LOCAL_SERVER_UID,
      cwd: "/",
      env: { PATH: process.env["PATH"] },
    };
    return execFileSync("readlink", ["-n", `/proc/${pid}/fd/0`], {
      ...user,
      encoding: "utf8",
      stdio: "pipe",
    });
  });
}

/**
 * Returns true if a process recorded in the state directory `root` belongs to another cluster, which happens
 * when `root` is a copy of that cluster's directory.
 */
export function isProcessOfOriginalCluster(pid: number, root: string): boolean {
  const [file, realRoot] = [getIdentifyingFile(pid), resolveRealPath(root)];
  // Fast path that reads no marker, because every observation runs this check for every process.
  if (file === null || dirname(dirname(file)) === realRoot) return false;
  const cluster = findClusterByFile(file);
  return cluster !== null && cluster.root !== realRoot;
}
