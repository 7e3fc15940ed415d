import { listAllNodes, type NodeId, type Topology } from "../../topology/model.ts";
import { listAuxServices } from "../../topology/companions.ts";
import type { ReplicationPositions } from "../records.ts";
import { getLockHolder } from "./claims.ts";
import { replaceAdvisoryJson, replaceJson } from "./files.ts";
import { rotateLog } from "./log-files.ts";
import type { StatePaths } from "./paths.ts";
import {
  readReplicationPositions,
  clearRestartState,
  readRestartState,
  SUPERVISOR_RECORD_KEY,
} from "./supervision.ts";

/** Some tens of thousands of events, and as many again in the file before: bytes. */
const HISTORY_MAX_BYTES = 10_000_000;

/** The facts that a runtime can tell its steward beside its interface. */
export interface SupervisorRuntimeInfo {
  readonly paths: StatePaths;
  /** How the node's last process ended, as far as the runtime saw it. */
  getExitReason(node: NodeId, pid: number | null): string | null;
}

/** The files through which a steward speaks with whoever comes after it. */
export function createSupervisorFiles(topology: Topology, runtime: SupervisorRuntimeInfo, token: number) {
  const { paths } = runtime;
  const holdsLock = () => getLockHolder(paths.lockDir("steward"))?.token === token;
  return {
    holdsLock,
    describeExit: (node: NodeId, pid: number | null) => runtime.getExitReason(node, pid),
    readPositions: () => readReplicationPositions(paths),
    writePositions: (positions: ReplicationPositions) => {
      if (holdsLock()) replaceAdvisoryJson(paths.positions, positions);
    },
    recordCrashLoop: (node: NodeId, reason: string, nextTryAt: number | null) => {
      if (!holdsLock()) return;
      const record = { gaveUp: true, reason, nextTryAt };
      replaceJson(paths.restartState, { ...readRestartState(paths), [node]: record });
    },
    clearCrashLoop: (node: NodeId) => {
      if (holdsLock()) clearRestartState(node, paths);
    },
    /** Why its figures cannot be asked for; null when they can. */
    noteUnserved: (reason: string | null) => {
      if (!holdsLock()) return;
      if (reason === null) return clearRestartState(SUPERVISOR_RECORD_KEY, paths);
      replaceJson(paths.restartState, {
        ...readRestartState(paths),
        [SUPERVISOR_RECORD_KEY]: { gaveUp: false, reason },
      });
    },
    rotateLogs: () => {
      const all = [...listAllNodes(topology), ...listAuxServices(topology)];
      const logs = [...all.map(({ id }) => paths.log(id)), `${paths.logs}/steward.log`];
      for (const log of logs) rotateLog(log, topology.logs.maxBytes, topology.logs.keep);
      // Only here: of two that rotate at once, the second would throw away what the first has just moved aside.
      rotateLog(paths.history, HISTORY_MAX_BYTES, 1);
    },
  };
}
