import { ProgressTracker, listNodeTasks } from "../../cluster/progress.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { ConnectionPool } from "../../redis/pool.ts";
import type { Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { WaitReporter } from "./wait-teller.ts";
import { pollLastValue } from "../../clock.ts";

export interface AwaitClusterOptions {
  /** The conditions that a look does not meet yet: one sentence each, the most important first. */
  missing: (snapshot: Snapshot) => string[];
  /** How long nothing may move: ms. Loading, copying and saving take as long as they come further. */
  stallTimeoutMs: number;
  /** Counts progress that the snapshots do not show. Each increase restarts the timeout. */
  progress?: () => number;
  signal?: AbortSignal;
  /** True ends the waiting at once: what is missing will not come by itself. */
  shouldGiveUp?: (snapshot: Snapshot, missing: readonly string[]) => boolean;
  /** Whether to say what is waited for. */
  reportProgress?: boolean;
  /** In place of what is missing, where that is said: "3 replicas to sync". Null has no such words. */
  summarize?: (snapshot: Snapshot) => string | null;
}

/** Waits until nothing is missing, or nothing has moved for too long. Returns the last look, and what still is missing in it. */
export async function awaitCluster(
  ctx: Context,
  options: AwaitClusterOptions,
): Promise<{ snapshot: Snapshot; missing: string[] }> {
  const { clock } = ctx;
  const { stallTimeoutMs, signal, shouldGiveUp, reportProgress = false, summarize } = options;
  const pool = ctx.pool ?? new ConnectionPool();
  const pace = new ProgressTracker();
  const reporter = reportProgress ? new WaitReporter(ctx, pace) : null;
  const observeOnce = async () => {
    const snapshot = await observeCluster(ctx, pool);
    const working = listNodeTasks(snapshot);
    pace.record(clock.monotonic(), working);
    const missing = options.missing(snapshot);
    reporter?.update(missing, working, summarize?.(snapshot) ?? null);
    return { snapshot, missing };
  };
  const pollOptions = {
    timeoutMs: stallTimeoutMs,
    intervalMs: 100,
    maxIntervalMs: 300,
    clock,
    progress: () => pace.advances + (options.progress?.() ?? 0),
    ...(signal && { signal }),
  };
  try {
    return await pollLastValue(
      observeOnce,
      ({ snapshot, missing }) => missing.length === 0 || shouldGiveUp?.(snapshot, missing) === true,
      pollOptions,
    );
  } finally {
    if (pool !== ctx.pool) pool.close();
  }
}
