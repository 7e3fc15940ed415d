import type { Tried } from "../../cluster/doctor/production.ts";
import type { ClusterStore } from "../../runtimes/cluster-store.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import { restoreProved } from "../backup/kept/safety.ts";
import { SCENARIOS } from "../drill/scenarios.ts";

/** When a failover and a restore were last tried with success, by the history. A drill in a sandbox leaves its mark as well. */
export async function lastTried(store: ClusterStore): Promise<Tried> {
  const events = await store.history();
  return { failover: events.findLast(provesFailover)?.time ?? null, restore: restoreProved(events) };
}

/** A drill by its scenario: the mark of one in a sandbox names no nodes. */
function provesFailover({ kind, cause, by }: HistoryEvent): boolean {
  const isPassed = (id: string) => kind === "drill" && cause?.startsWith(`${id}: passed`) === true;
  return (
    by === "vedette test-failover" ||
    SCENARIOS.some(({ id, expects }) => expects.promotions === 1 && isPassed(id))
  );
}
