import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../topology/model.ts";
import { PROXY_ID } from "../../topology/proxy.ts";
import { readText } from "../state/files.ts";
import { isProcessAlive, type ProcessIdentity } from "../state/identity.ts";
import { isProcessOfOriginalCluster } from "../state/other-clusters.ts";
import type { StatePaths } from "../state/paths.ts";
import { getCrashLoopStatus, type RestartState } from "../state/supervision.ts";
import type { Clock } from "../../clock.ts";
import { getErrorCode, VedetteError } from "../../errors.ts";

/** Processes that were alive when last asked, by pid file: it cannot change while its process lives. */
const liveProcessCache = new Map<string, ProcessIdentity>();

/** The process that a node's pid file names, if it is alive, the same one, and not that of a directory copied here. */
export function findLiveProcess(node: NodeId, paths: StatePaths): ProcessIdentity | null {
  const file = paths.pid(node);
  const cached = liveProcessCache.get(file);
  if (cached !== undefined && isProcessAlive(cached)) return cached;
  const identity = readLiveProcess(file);
  if (identity === null || isProcessOfOriginalCluster(identity.pid, paths.root)) {
    liveProcessCache.delete(file);
    return null;
  }
  // A proxy that was retired lives on beside the next one, and another process than this one may have disowned it.
  if (node !== PROXY_ID) liveProcessCache.set(file, identity);
  return identity;
}

/** Forgets a process that is to end by itself, so that another one may take its place before. */
export function disownProcess(id: NodeId, paths: StatePaths): void {
  rmSync(paths.pid(id), { force: true });
  liveProcessCache.delete(paths.pid(id));
}

/** Deletes a pid file that came here with a copy of a directory: the start script would take its process for the node's. */
export function removeCopiedPidFile(node: NodeId, paths: StatePaths): void {
  const file = paths.pid(node);
  const identity = readLiveProcess(file);
  if (identity !== null && isProcessOfOriginalCluster(identity.pid, paths.root))
    rmSync(file, { force: true });
}

function readLiveProcess(file: string): ProcessIdentity | null {
  const identity = readPidFile(file);
  return identity !== null && isProcessAlive(identity) ? identity : null;
}

/** The process that a pid file names, whether it still lives or not. */
export function readPidFile(file: string): ProcessIdentity | null {
  const [pid, start, boot] = (readText(file) ?? "").trim().split(" ");
  const identity = { pid: Number(pid), start: start ?? "", boot: boot ?? "" };
  return Number.isInteger(identity.pid) && identity.pid > 1 ? identity : null;
}

/** The nodes that have a pid file, whether the topology still names them or not. */
export function listNodesWithPidFile(paths: StatePaths): NodeId[] {
  if (!existsSync(paths.run)) return [];
  return readdirSync(paths.run).flatMap((name) =>
    name.endsWith(".pid") ? [name.slice(0, -".pid".length)] : [],
  );
}

/** The state of a node's process, as far as it is known without asking Redis. */
export function getLocalProcessStatus(
  node: { id: NodeId },
  paths: StatePaths,
  desired: Record<NodeId, boolean>,
  restartState: RestartState,
): NodeProcess {
  const process = findLiveProcess(node.id, paths);
  const waitReason = process === null ? null : readText(paths.wait(node.id));
  const nodeRestartState = restartState[node.id];
  return {
    node: node.id,
    state: process === null ? "stopped" : waitReason === null ? "running" : "waiting",
    pid: process?.pid ?? null,
    startedAt: process === null ? null : getModifiedTime(paths.pid(node.id)),
    reason: waitReason?.trim() ?? nodeRestartState?.reason ?? null,
    wanted: desired[node.id] === true,
    ...getCrashLoopStatus(nodeRestartState, process?.pid ?? null),
    serves: process?.pid ?? null, // the start script becomes the server
  };
}

function getModifiedTime(path: string): number | null {
  return statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? null;
}

export const FAULT_SIGNALS = {
  kill: "SIGKILL",
  stop: "SIGTERM",
  hang: "SIGSTOP",
  continue: "SIGCONT",
} as const;

/** ms. */
const SIGTERM_REPEAT_INTERVAL_MS = 1_000;

/**
 * Asks a process to end once more whenever a second has passed, and is to be called until it has. A replica that writes its first
 * append-only file, as after a copy of all data, does not end then, and forgets that it was asked (prepareForShutdown).
 */
export function createSigtermRepeater(pid: number, clock: Clock): () => void {
  let lastSentAt = clock.monotonic();
  return () => {
    if (clock.monotonic() - lastSentAt < SIGTERM_REPEAT_INTERVAL_MS) return;
    lastSentAt = clock.monotonic();
    signalProcess(pid, "SIGTERM");
  };
}

/** Sends a signal; to a process that is gone already it is no error. */
export function signalProcess(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if (getErrorCode(error) === "ESRCH") return;
    if (getErrorCode(error) !== "EPERM") throw error;
    throw new VedetteError(`sending ${name} to pid ${pid}: it belongs to another user`, {
      cause: error,
      next: "type the command again as the user who started the cluster",
    });
  }
}
