import type { Advice } from "../../../base/remedy.ts";
import type { ClusterDiagnostics } from "../../../cluster/status/diagnostic-data.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { Topology } from "../../../config/topology.ts";

/** What the checks of the production checklist read. */
export interface ChecklistInputs {
  topology: Topology;
  snapshot: Snapshot;
  diagnostics: ClusterDiagnostics;
  /** When a failover was last tested successfully (wall clock ms), or null if never. */
  lastFailoverTest: number | null;
}

/** The result of one check of the production checklist. */
export interface ChecklistResult {
  result: "pass" | "fail" | "unverified";
  observed: string;
  /** How to make the item pass, or how to verify it manually. Empty if it passed. */
  action: Advice;
}

/** Returns the result of a check that has passed. */
export function pass(observed: string): ChecklistResult {
  return { result: "pass", observed, action: "" };
}

/** Returns the result of a check that has failed. */
export function fail(observed: string, action: Advice): ChecklistResult {
  return { result: "fail", observed, action };
}
