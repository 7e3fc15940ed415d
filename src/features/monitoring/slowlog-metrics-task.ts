import { withNodeConnection, type ObservingContext } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { parseSlowlog } from "../../redis/diagnostic-replies.ts";
import type { SupervisorMetrics } from "./supervisor-metrics.ts";

const QUERY_INTERVAL_MS = 10_000;

/**
 * Creates the task that records the ID of each node's newest slow log entry. Exporters may not run `SLOWLOG GET`,
 * because it reveals keys and values. The query has its own connection, because the entry contains a client name of
 * any length, which must not delay an observation.
 */
export function createSlowLogMetricsTask(ctx: ObservingContext, metrics: SupervisorMetrics): SupervisorTask {
  let queriedAt = -Infinity;
  return {
    name: "slowlog-metrics",
    timeoutMs: 60_000,
    async run({ nodes }) {
      if (ctx.clock.monotonic() - queriedAt < QUERY_INTERVAL_MS) return;
      queriedAt = ctx.clock.monotonic();
      for (const { node } of nodes.filter(({ state }) => state === "up")) {
        // After a failure, the metric keeps its value. The findings report a node that does not respond.
        const reply = await withNodeConnection(ctx, node, (redis) => redis.call("SLOWLOG", "GET", 1)).catch(
          () => null,
        );
        if (reply !== null) metrics.recordLastSlowLogId(node, parseSlowlog(reply)[0]?.id ?? null);
      }
    },
  };
}
