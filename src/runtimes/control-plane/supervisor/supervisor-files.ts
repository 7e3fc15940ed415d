import { existsSync } from "node:fs";
import { listAllNodes, type NodeId, type Topology } from "../../../config/topology.ts";
import type { ReplicationPositions } from "../../interface/node-records.ts";
import { getLockHolder } from "../../../state/file-locks.ts";
import { replaceJsonWithoutFsync, replaceJson } from "../../../state/state-files.ts";
import { HISTORY_MAX_BYTES } from "../../../state/history-file.ts";
import { ensureLogDir, rotateLog, shareLogFile } from "../../../state/log-files.ts";
import {
  readRecordedPositions,
  clearRestartState,
  readRestartState,
  SUPERVISOR_OWN_PROBLEMS_KEY,
  type MetricsListenError,
} from "./supervisor-records.ts";
import type { SupervisableRuntime } from "../../runtime.ts";
import { dropsRootForServers, runsAsServerUser } from "../../../config/server-user.ts";

/**
 * Returns the supervisor's accessors for the files that later commands and supervisors read. State is written
 * only while `token` still holds the supervisor lock.
 */
export function createSupervisorFileAccessors(
  topology: Topology,
  runtime: Pick<SupervisableRuntime, "paths" | "processMonitor">,
  token: number,
) {
  const { paths } = runtime;
  const holdsLock = () => getLockHolder(paths.lockDir("supervisor"))?.token === token;
  return {
    holdsLock,
    describeExit: (node: NodeId, pid: number | null) =>
      runtime.processMonitor?.getExitReason(node, pid) ?? null,
    readPositions: () => readRecordedPositions(paths),
    writePositions: (positions: ReplicationPositions) => {
      if (holdsLock()) replaceJsonWithoutFsync(paths.positions, positions);
    },
    recordCrashLoop: (node: NodeId, reason: string, nextRetryAt: number | null) => {
      if (!holdsLock()) return;
      const record = { isCrashLooping: true, reason, nextRetryAt };
      replaceJson(paths.restartState, { ...readRestartState(paths), [node]: record });
    },
    clearCrashLoop: (node: NodeId) => {
      if (holdsLock()) clearRestartState(node, paths);
    },
    /** Records why the supervisor's metrics endpoint is unavailable; null clears the record. */
    noteUnserved: (error: MetricsListenError | null) => {
      if (!holdsLock()) return;
      if (error === null) return clearRestartState(SUPERVISOR_OWN_PROBLEMS_KEY, paths);
      replaceJson(paths.restartState, {
        ...readRestartState(paths),
        [SUPERVISOR_OWN_PROBLEMS_KEY]: {
          isCrashLooping: false,
          reason: error.message,
          isBindMissing: error.isBindMissing,
        },
      });
    },
    rotateLogs: () => {
      if (holdsLock()) ensureLogDir(paths.logs);
      const { maxBytes, keep } = topology.logs;
      // Servers without root's privileges keep their logs open; see createAuxServiceLogTask.
      const nodes = dropsRootForServers(topology, process.geteuid?.()) ? [] : listAllNodes(topology);
      for (const name of [...nodes.map(({ id }) => id), "supervisor", "agent"]) {
        if (runsAsServerUser(topology, name)) continue; // the server agent rotates its log
        const log = paths.log(name);
        // Also share an existing log, because its writer recreates it if a user deletes it.
        if (rotateLog(log, maxBytes, keep) || existsSync(log)) shareLogFile(log);
      }
      // Only the supervisor rotates the history. With two concurrent rotations, the second would delete the
      // file that the first just renamed.
      rotateLog(paths.history, HISTORY_MAX_BYTES, 1);
    },
  };
}
