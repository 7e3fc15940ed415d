import type { LastSuccessfulTests } from "../../cluster/doctor/production.ts";
import type { ClusterStore } from "../../runtimes/cluster-store.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";

/** When a failover and a restore were last tried with success, by the history. A drill in a sandbox leaves its mark as well. */
export async function findLastSuccessfulDrills(store: ClusterStore): Promise<LastSuccessfulTests> {
  const events = await store.readHistory();
  return {
    failover: events.findLast(isSuccessfulFailoverTest)?.time ?? null,
    restore: findLastRestoreDrillTime(events),
  };
}

function isSuccessfulFailoverTest({ kind, cause, by, from, to }: HistoryEvent): boolean {
  if (by === "vedette test-failover") return true;
  const [, scenario] = /^([\w-]+): passed/.exec(cause ?? "") ?? [];
  // The mark of a drill in a sandbox names no nodes.
  return (
    kind === "drill" && scenario !== undefined && (to !== from || ["kill", "stop", "hang"].includes(scenario))
  );
}

/** When a restore was last practised, and all was there again: wall clock ms; null: nobody knows of one. */
export function findLastRestoreDrillTime(history: readonly HistoryEvent[]): number | null {
  const isPassedRestoreDrill = ({ kind, cause }: HistoryEvent) =>
    kind === "drill" && cause?.startsWith("restore: passed") === true;
  return history.findLast(isPassedRestoreDrill)?.time ?? null;
}
