import { ProgressTracker, describeNodeTask, type NodeTask } from "../../cluster/progress.ts";
import type { NodeId } from "../../topology/model.ts";
import type { Context } from "../context.ts";

/** A wait is reported only when it takes this long, and then no more often: ms. */
const MIN_REPORT_INTERVAL_MS = 1_500;
/** How often it is said how far somebody is: ms. */
const PROGRESS_INTERVAL_MS = 10_000;
const POLL_INTERVAL_MS = 500;

/** Says what is waited for when that changes, and now and then how far it is. */
export class WaitReporter {
  private lastTopic = "";
  private lastReportAt: number;

  constructor(
    private readonly ctx: Pick<Context, "clock" | "report">,
    private readonly pace: ProgressTracker,
  ) {
    this.lastReportAt = ctx.clock.monotonic();
  }

  /** `missing` are sentences, the most important first; `working` may be why; `inShort` stands for all of them. */
  update(missing: readonly string[], working: readonly NodeTask[], summary: string | null = null): void {
    const now = this.ctx.clock.monotonic();
    const slowest = working.find((each) => this.pace.getElapsedMs(now, each) >= MIN_REPORT_INTERVAL_MS);
    const [first] = missing;
    if (first === undefined || now - this.lastReportAt <= MIN_REPORT_INTERVAL_MS) return;
    // The slowest node changes all the time, and so does after how many ms a silent node was given up.
    const topic = slowest === undefined ? (summary ?? first.replaceAll(/\b\d+ m?s\b/g, "")) : "progress";
    if (topic === this.lastTopic && (slowest === undefined || now - this.lastReportAt < PROGRESS_INTERVAL_MS))
      return;
    this.lastTopic = topic;
    this.lastReportAt = now;
    const more = missing.length > 1 ? ` (and ${missing.length - 1} more)` : "";
    if (slowest !== undefined)
      this.ctx.report(`waiting: ${describeNodeTask(slowest, this.pace.getRatePerSecond(now, slowest))}`);
    else this.ctx.report(summary === null ? `waiting: ${first}${more}` : `waiting for ${summary}`);
  }
}

/** Says how far a node is with its data, should `work` take long. `what` is said where nobody can know. */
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
  const pace = new ProgressTracker();
  const reporter = new WaitReporter(ctx, pace);
  for (;;) {
    await ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    if (signal.aborted) return;
    const progress = await ctx.runtime.getProgress(node).catch(() => null);
    const working = progress === null ? [] : [{ node, progress }];
    pace.record(ctx.clock.monotonic(), working);
    reporter.update([fallbackMessage], working);
  }
}
