import { NodeProgressStallTracker, listLoadSyncSaveProgress } from "../../cluster/status/node-progress.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { ConnectionPool } from "../../redis/connection-pool.ts";
import type { Context } from "../context.ts";
import { observeCluster } from "../observe-cluster.ts";
import { WaitProgressReporter } from "./wait-reporter.ts";
import { pollLastValue } from "../../base/clock.ts";

export interface AwaitClusterOptions {
  /**
   * Returns the conditions that a snapshot does not meet yet, one sentence each, with the most important
   * first.
   */
  missing: (snapshot: Snapshot) => string[];
  /**
   * The maximum time without progress, in ms. Loading, syncing and saving may take any time as long as they
   * advance. A restart hold expires by itself, so it extends the wait, by this time at most.
   */
  stallTimeoutMs: number;
  /** Counts progress that the snapshots do not show. Each increase restarts the timeout. */
  progress?: () => number;
  signal?: AbortSignal;
  /**
   * Returns true to stop waiting immediately, because the unmet conditions will not resolve by themselves.
   */
  shouldGiveUp?: (snapshot: Snapshot, missing: readonly string[]) => boolean;
  /** Whether to report the unmet conditions while waiting. */
  reportProgress?: boolean;
  /**
   * Returns a short summary to report instead of the unmet conditions, such as "3 replicas to sync", or null
   * if there is none.
   */
  summarize?: (snapshot: Snapshot) => string | null;
}

/**
 * Waits until all conditions are met or there has been no progress for too long. Returns the last snapshot
 * and its unmet conditions.
 */
export async function awaitCluster(
  ctx: Context,
  options: AwaitClusterOptions,
): Promise<{ snapshot: Snapshot; missing: string[] }> {
  const { clock } = ctx;
  const { stallTimeoutMs, signal, shouldGiveUp, reportProgress = false, summarize } = options;
  const pool = ctx.pool ?? new ConnectionPool();
  const pace = new NodeProgressStallTracker();
  const reporter = reportProgress ? new WaitProgressReporter(ctx, pace) : null;
  const startedAt = clock.monotonic();
  let heldForMs = 0;
  const observeOnce = async () => {
    const snapshot = await observeCluster(ctx, pool);
    const working = listLoadSyncSaveProgress(snapshot);
    pace.record(clock.monotonic(), working);
    if (snapshot.nodes.some(({ cause }) => cause === "restart-hold"))
      heldForMs = Math.min(stallTimeoutMs, clock.monotonic() - startedAt);
    const missing = options.missing(snapshot);
    reporter?.update(missing, working, summarize?.(snapshot) ?? null);
    return { snapshot, missing };
  };
  const pollOptions = {
    timeoutMs: stallTimeoutMs,
    stretches: true,
    intervalMs: 100,
    maxIntervalMs: 300,
    clock,
    progress: () => pace.advances + heldForMs + (options.progress?.() ?? 0),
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
