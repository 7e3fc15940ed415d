import type { LastSuccessfulDrillTimes } from "./production-checklist.ts";
import type { ClusterStore } from "../../../state/cluster-store.ts";
import type { HistoryEvent } from "../../../state/history-file.ts";

/**
 * Returns when a failover and a restore were last tested successfully, according to the history. Drills in a
 * sandbox also count.
 */
export async function findLastSuccessfulDrills(store: ClusterStore): Promise<LastSuccessfulDrillTimes> {
  const events = await store.readHistory();
  return {
    failover: events.findLast(isSuccessfulFailoverTest)?.time ?? null,
    restore: findLastRestoreDrillTime(events),
  };
}

function isSuccessfulFailoverTest({ kind, ok, scenario = "", from, to }: HistoryEvent): boolean {
  // The history entry of a sandbox drill has no node names, so check the scenario as well.
  return kind === "drill" && ok === true && (to !== from || ["kill", "stop", "hang"].includes(scenario));
}

/**
 * Returns the time of the last restore drill that recovered all data (Unix ms), or null if the history has
 * none.
 */
export function findLastRestoreDrillTime(history: readonly HistoryEvent[]): number | null {
  const isPassedRestoreDrill = ({ kind, scenario, ok }: HistoryEvent) =>
    kind === "drill" && scenario === "restore" && ok === true;
  return history.findLast(isPassedRestoreDrill)?.time ?? null;
}
