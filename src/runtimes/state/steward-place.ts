import { allNodes, type NodeId, type Topology } from "../../topology/model.ts";
import { companions } from "../../topology/companions.ts";
import type { Positions } from "../records.ts";
import { currentClaim } from "./claims.ts";
import { replaceHint, replaceJson } from "./files.ts";
import { rotateLog } from "./log-files.ts";
import type { StatePaths } from "./paths.ts";
import { readPositions, forgetNote, readSupervision, STEWARD } from "./supervision.ts";

/** Some tens of thousands of events, and as many again in the file before: bytes. */
const HISTORY_MAX_BYTES = 10_000_000;

/** The facts that a runtime can tell its steward beside its interface. */
export interface StewardSource {
  readonly paths: StatePaths;
  /** How the node's last process ended, as far as the runtime saw it. */
  endingOf(node: NodeId, pid: number | null): string | null;
}

/** The files through which a steward speaks with whoever comes after it. */
export function stewardPlace(topology: Topology, runtime: StewardSource, token: number) {
  const { paths } = runtime;
  const stillOurs = () => currentClaim(paths.claims("steward"))?.token === token;
  return {
    stillOurs,
    endingOf: (node: NodeId, pid: number | null) => runtime.endingOf(node, pid),
    readPositions: () => readPositions(paths),
    writePositions: (positions: Positions) => {
      if (stillOurs()) replaceHint(paths.positions, positions);
    },
    noteFailing: (node: NodeId, why: string, nextTryAt: number | null) => {
      if (!stillOurs()) return;
      const note = { gaveUp: true, reason: why, nextTryAt };
      replaceJson(paths.supervision, { ...readSupervision(paths), [node]: note });
    },
    noteHolds: (node: NodeId) => {
      if (stillOurs()) forgetNote(node, paths);
    },
    /** Why its figures cannot be asked for; null when they can. */
    noteUnserved: (why: string | null) => {
      if (!stillOurs()) return;
      if (why === null) return forgetNote(STEWARD, paths);
      replaceJson(paths.supervision, {
        ...readSupervision(paths),
        [STEWARD]: { gaveUp: false, reason: why },
      });
    },
    rotateLogs: () => {
      const all = [...allNodes(topology), ...companions(topology)];
      const logs = [...all.map(({ id }) => paths.log(id)), `${paths.logs}/steward.log`];
      for (const log of logs) rotateLog(log, topology.logs.maxBytes, topology.logs.keep);
      // Only here: of two that rotate at once, the second would throw away what the first has just moved aside.
      rotateLog(paths.history, HISTORY_MAX_BYTES, 1);
    },
  };
}
