import type { Tried } from "../../cluster/doctor/production.ts";
import type { ClusterStore } from "../../runtimes/cluster-store.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";

/** When a failover and a restore were last tried with success, by the history. A drill in a sandbox leaves its mark as well. */
export async function lastTried(store: ClusterStore): Promise<Tried> {
  const events = await store.history();
  return { failover: events.findLast(provesFailover)?.time ?? null, restore: restoreProved(events) };
}

function provesFailover({ kind, cause, by, from, to }: HistoryEvent): boolean {
  if (by === "vedette test-failover") return true;
  const [, scenario] = /^([\w-]+): passed/.exec(cause ?? "") ?? [];
  // The mark of a drill in a sandbox names no nodes.
  return (
    kind === "drill" && scenario !== undefined && (to !== from || ["kill", "stop", "hang"].includes(scenario))
  );
}

/** When a restore was last practised, and all was there again: wall clock ms; null: nobody knows of one. */
export function restoreProved(history: readonly HistoryEvent[]): number | null {
  const passed = ({ kind, cause }: HistoryEvent) =>
    kind === "drill" && cause?.startsWith("restore: passed") === true;
  return history.findLast(passed)?.time ?? null;
}
