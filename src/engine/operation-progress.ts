import { appendHistory, type Context } from "./context.ts";
import type { HistoryEvent } from "../state/history-file.ts";

// A rolling operation takes the lease once per node, so no journal covers it. It instead records what remains before
// each node, which stays true if its process is killed.

/** The operations that record their progress. */
type RollingOperation = "rolling restart" | "rolling reboot";

/**
 * Records the nodes or hosts that a rolling operation still has to restart, or that it is done if there are none.
 * @param failure why the operation has stopped, if it has
 */
export function recordProgress(
  ctx: Context,
  { operation, by }: { operation: RollingOperation; by: string },
  remaining: readonly string[],
  failure?: string,
): Promise<void> {
  const event = { kind: "operation", operation, by } as const;
  if (failure !== undefined)
    return appendHistory(ctx, {
      ...event,
      ok: false,
      cause: `${operation}: stopped: ${failure}`,
      remaining: [...remaining],
    });
  if (remaining.length === 0) return appendHistory(ctx, { ...event, ok: true, cause: `${operation}: done` });
  return appendHistory(ctx, { ...event, cause: `${operation}: not finished`, remaining: [...remaining] });
}

/** Omits each progress event that a later event of the same run replaces. An interrupted run keeps its last one. */
export function dropSupersededProgress(events: readonly HistoryEvent[]): HistoryEvent[] {
  const following = new Map<string, HistoryEvent>();
  const isSuperseded = (event: HistoryEvent) => {
    if (event.operation === undefined) return false;
    const next = following.get(event.operation);
    following.set(event.operation, event);
    if (event.ok !== undefined || event.remaining === undefined || next === undefined) return false;
    return next.ok !== undefined || (next.remaining?.length ?? 0) < event.remaining.length;
  };
  return events
    .toReversed()
    .filter((event) => !isSuperseded(event))
    .toReversed();
}
