import {
  NodeProgressStallTracker,
  describeLoadSyncSaveProgress,
  type LoadSyncSaveProgress,
} from "../../cluster/status/node-progress.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../context.ts";

/** A wait is reported only after this long, and messages are at least this far apart. */
const MIN_REPORT_INTERVAL_MS = 1_500;
/** The interval between reports of a node's load, sync or save progress. */
const PROGRESS_INTERVAL_MS = 10_000;
const POLL_INTERVAL_MS = 500;

/** Reports what an operation is waiting for whenever that changes, and periodically reports its progress. */
export class WaitProgressReporter {
  private lastTopic = "";
  private lastReportAt: number;

  constructor(
    private readonly ctx: Pick<Context, "clock" | "report">,
    private readonly pace: NodeProgressStallTracker,
  ) {
    this.lastReportAt = ctx.clock.monotonic();
  }

  /**
   * Records the current state of the wait and reports it if a message is due.
   * @param missing the unmet conditions, most important first
   * @param working the nodes that are loading, syncing or saving, which may be the cause
   * @param summary a summary to report instead of the conditions
   */
  update(
    missing: readonly string[],
    working: readonly LoadSyncSaveProgress[],
    summary: string | null = null,
  ): void {
    const now = this.ctx.clock.monotonic();
    const slowest = working.find((each) => this.pace.getElapsedMs(now, each) >= MIN_REPORT_INTERVAL_MS);
    const [first] = missing;
    if (first === undefined || now - this.lastReportAt <= MIN_REPORT_INTERVAL_MS) return;
    // Ignore the parts that change constantly: which node is slowest, and the durations in timeout messages.
    const topic = slowest === undefined ? (summary ?? first.replaceAll(/\b\d+ m?s\b/g, "")) : "progress";
    if (topic === this.lastTopic && (slowest === undefined || now - this.lastReportAt < PROGRESS_INTERVAL_MS))
      return;
    this.lastTopic = topic;
    this.lastReportAt = now;
    const more = missing.length > 1 ? ` (and ${missing.length - 1} more)` : "";
    if (slowest !== undefined)
      this.ctx.report(
        `waiting: ${describeLoadSyncSaveProgress(slowest, this.pace.getRatePerSecond(now, slowest))}`,
      );
    else this.ctx.report(summary === null ? `waiting: ${first}${more}` : `waiting for ${summary}`);
  }
}

/**
 * Awaits `work` and reports the node's data progress if it takes long.
 * @param fallbackMessage the message to report if no progress information is available
 */
export async function withProgressReports<T>(
  ctx: Context,
  node: NodeId,
  fallbackMessage: string,
  work: Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const reporting = reportUntilAborted(ctx, node, fallbackMessage, controller.signal);
  try {
    return await work;
  } finally {
    controller.abort();
    await reporting;
  }
}

async function reportUntilAborted(
  ctx: Context,
  node: NodeId,
  fallbackMessage: string,
  signal: AbortSignal,
): Promise<void> {
  const pace = new NodeProgressStallTracker();
  const reporter = new WaitProgressReporter(ctx, pace);
  for (;;) {
    await ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    if (signal.aborted) return;
    const progress = (await ctx.runtime.processMonitor?.getProgress(node).catch(() => null)) ?? null;
    const working = progress === null ? [] : [{ node, progress }];
    pace.record(ctx.clock.monotonic(), working);
    reporter.update([fallbackMessage], working);
  }
}
