import { formatSeconds } from "../../../base/units.ts";
import type { NodeId } from "../../../config/topology.ts";
import { appendHistory, withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import { parseSlowCommands } from "../../../engine/parse-diagnostics.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../../engine/supervisor-task.ts";
import { toReplyArray } from "../../../redis/diagnostic-replies.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { ACTIVITY_TIMEOUT_MS } from "./activity-meter.ts";
import { findBlockingCommands } from "./blocking-commands.ts";

const SLOW_LOG_ENTRIES = 128;
/** An older command has nothing to do with the latest failover (ms). */
const MAX_AGE_MS = 5 * 60_000;
const HISTORY_TAIL_LENGTH = 200;
/** The slow log has whole seconds, so two readings of one entry give times that differ by up to this much (ms). */
const SAME_TIME_MS = 2_000;

/**
 * Creates the task that records a command that has blocked a former master, for the cause of its failover. It reads each
 * replica's slow log once per config epoch, because on plain hosts the supervisor that leads after a failover is another one.
 */
export function createSlowCommandTask(ctx: ObservingContext): SupervisorTask {
  const checkedEpochs = new Map<NodeId, number>();
  return {
    name: "slow-commands",
    timeoutMs: 4 * ACTIVITY_TIMEOUT_MS,
    async run({ nodes, master, epoch }) {
      if (master === null || !epoch) return;
      const due = nodes
        .filter(({ node, state, role }) => state === "up" && role === "replica" && node !== master.node)
        .map(({ node }) => node)
        .filter((node) => checkedEpochs.get(node) !== epoch);
      for (const node of due) checkedEpochs.set(node, epoch);
      await runTaskOnNodesConcurrently(due, (node) =>
        recordBlockingCommands(ctx, node).catch((error: unknown) => {
          if (!(error instanceof RedisError)) throw error;
          // A demotion closes all connections. Any other failure, such as a huge reply, would only repeat.
          if (error.kind === "closed" || error.kind === "refused") checkedEpochs.delete(node);
        }),
      );
    },
  };
}

async function recordBlockingCommands(ctx: ObservingContext, node: NodeId): Promise<void> {
  // A connection of its own, because the entries contain client names of any length.
  const [clock, log] = await withNodeConnection(
    ctx,
    node,
    (redis) => redis.callPipelined([["TIME"], ["SLOWLOG", "GET", SLOW_LOG_ENTRIES]]),
    ACTIVITY_TIMEOUT_MS,
  );
  const nodeNow = Number(toReplyArray(clock)[0]) * 1000;
  const now = ctx.clock.now();
  const recent = parseSlowCommands(log).filter(({ time }) => nodeNow - time < MAX_AGE_MS);
  const blocking = findBlockingCommands(recent, ctx.topology.sentinel.downAfterMs / 2);
  if (blocking.length === 0) return;
  const known = (await ctx.runtime.store.followHistory().tail(HISTORY_TAIL_LENGTH)).flatMap((event) =>
    event.node === node && event.blocked !== undefined ? [event.blocked.toMs] : [],
  );
  for (const { time, startedAt, ms, count, command, client } of blocking) {
    const toMs = now - (nodeNow - time);
    if (known.some((each) => Math.abs(each - toMs) <= SAME_TIME_MS)) continue;
    known.push(toMs);
    await appendHistory(ctx, {
      kind: "slow-command",
      node,
      cause: `${count === 1 ? "" : `${count} calls of `}${command}${client === undefined ? "" : ` from ${client}`} blocked ${node} for ${formatSeconds(ms)}`,
      blocked: { fromMs: Math.round(toMs - (time - startedAt)), toMs },
      by: "supervisor",
    });
  }
}
