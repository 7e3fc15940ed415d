import type { ClusterStore } from "../../../state/cluster-store.ts";
import type { HistoryEvent } from "../../../state/history-file.ts";

/** Returns when a failover was last tested successfully (Unix ms), or null if never. Drills in a sandbox also count. */
export async function findLastFailoverTestTime(store: ClusterStore): Promise<number | null> {
  return (await store.readHistory()).findLast(isSuccessfulFailoverTest)?.time ?? null;
}

function isSuccessfulFailoverTest({ kind, ok, scenario = "", from, to }: HistoryEvent): boolean {
  // The history entry of a sandbox drill has no node names, so check the scenario as well.
  return kind === "drill" && ok === true && (to !== from || ["kill", "stop", "hang"].includes(scenario));
}
