import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import type { NodeProcess } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import { PROXY_ID } from "../../config/settings/proxy-settings.ts";
import { readText } from "../../state/state-files.ts";
import { isProcessAlive, type ProcessIdentity } from "../../state/process-identity.ts";
import { isProcessOfOriginalCluster } from "../control-plane/other-clusters.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { getCrashLoopStatus, type RestartState } from "../control-plane/supervisor/supervisor-records.ts";
import type { Clock } from "../../base/clock.ts";
import { getErrorCode, VedetteError } from "../../base/errors.ts";
import { parseWaitFile } from "../shared/logs/script-events.ts";

/** Caches the last live process of each PID file. The file cannot change while its process is alive. */
const liveProcessCache = new Map<string, ProcessIdentity>();

/**
 * Returns the process in a node's PID file. Returns null if it has exited, its PID was reused, or the file
 * was copied here from another cluster's directory.
 */
export function findLiveProcess(node: NodeId, paths: StatePaths): ProcessIdentity | null {
  const file = paths.pid(node);
  const cached = liveProcessCache.get(file);
  if (cached !== undefined && isProcessAlive(cached)) return cached;
  const identity = readLiveProcess(file);
  if (identity === null || isProcessOfOriginalCluster(identity.pid, paths.root)) {
    liveProcessCache.delete(file);
    return null;
  }
  // Do not cache the proxy: a draining proxy stays alive next to its successor, and another process may have
  // disowned it.
  if (node !== PROXY_ID) liveProcessCache.set(file, identity);
  return identity;
}

/** Deletes the PID file of a process that will exit by itself, so that its replacement can start first. */
export function releasePidFile(id: NodeId, paths: StatePaths): void {
  rmSync(paths.pid(id), { force: true });
  liveProcessCache.delete(paths.pid(id));
}

/**
 * Deletes a PID file that was copied from another cluster's directory. The start script would mistake that
 * process for this node.
 */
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

/**
 * Returns the process identity in a PID file, whether or not the process is alive. Returns null if the file
 * is missing or invalid.
 */
export function readPidFile(file: string): ProcessIdentity | null {
  const [pid, start, boot] = (readText(file) ?? "").trim().split(" ");
  const identity = { pid: Number(pid), start: start ?? "", boot: boot ?? "" };
  return Number.isInteger(identity.pid) && identity.pid > 1 ? identity : null;
}

/** Returns the nodes that have a PID file, including those that are no longer in the topology. */
export function listNodesWithPidFile(paths: Pick<StatePaths, "run">): NodeId[] {
  if (!existsSync(paths.run)) return [];
  return readdirSync(paths.run).flatMap((name) =>
    name.endsWith(".pid") ? [name.slice(0, -".pid".length)] : [],
  );
}

/** What the files of a process show about it. */
export interface ProcessFacts {
  /** Null unless the process is alive. */
  pid: number | null;
  startedAt: number | null;
  /** The content of the wait file of a live process. */
  waitText: string | null;
  hasFailedToStart: boolean;
  /** True if systemd has stopped the process's unit on request, as in `systemctl stop` or a shutdown. */
  isUnitStopped: boolean;
}

/** Reads the files of a local process, without querying it. */
export function readProcessFacts(id: NodeId, paths: StatePaths): ProcessFacts {
  const pid = findLiveProcess(id, paths)?.pid ?? null;
  return {
    pid,
    startedAt: pid === null ? null : getModifiedTime(paths.pid(id)),
    waitText: pid === null ? null : readText(paths.wait(id)),
    hasFailedToStart: pid === null && existsSync(paths.starting(id)),
    isUnitStopped: existsSync(paths.halted(id)),
  };
}

/** Derives the status of a local process from its files and the supervisor's records. */
export function toProcessStatus(
  id: NodeId,
  { pid, startedAt, waitText, hasFailedToStart, isUnitStopped }: ProcessFacts,
  desired: Record<NodeId, boolean>,
  restartState: RestartState,
): NodeProcess {
  return {
    node: id,
    state: pid === null ? "stopped" : waitText === null ? "running" : "waiting",
    pid,
    startedAt,
    ...(waitText === null ? { reason: restartState[id]?.reason ?? null } : parseWaitFile(waitText)),
    shouldRun: desired[id] === true,
    ...getCrashLoopStatus(restartState[id], pid),
    ...(hasFailedToStart && { hasFailedToStart }),
    serverPid: pid, // the start script execs the server, so they share the PID
    // The supervisor must not restart a process that an administrator has stopped through systemd.
    ...(isUnitStopped && { isUnitStopped, shouldRun: false }),
    ...(isUnitStopped && pid === null && { reason: "its systemd unit was stopped" }),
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

const SIGTERM_REPEAT_INTERVAL_MS = 1_000;

/**
 * Returns a function that resends SIGTERM at most once a second. Call it repeatedly until the process exits.
 * A replica that is writing its first AOF, for example after a full resync, refuses to shut down and discards
 * the request (`prepareForShutdown`).
 */
export function createSigtermRepeater(sendSigterm: () => Promise<void>, clock: Clock): () => Promise<void> {
  let lastSentAt = clock.monotonic();
  return async () => {
    if (clock.monotonic() - lastSentAt < SIGTERM_REPEAT_INTERVAL_MS) return;
    lastSentAt = clock.monotonic();
    await sendSigterm();
  };
}

/** Sends a signal to a process. It is not an error if the process has already exited. */
export function signalProcess(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if (getErrorCode(error) === "ESRCH") return;
    if (getErrorCode(error) !== "EPERM") throw error;
    throw new VedetteError(`sending ${name} to pid ${pid}: the process belongs to another user`, {
      cause: error,
      next: "run the command again as the user who started the cluster",
    });
  }
}
