import { Pace, workSentence, type AtWork } from "../../cluster/progress.ts";
import type { NodeId } from "../../topology/model.ts";
import type { Context } from "../context.ts";

/** A wait is reported only when it takes this long, and then no more often: ms. */
const PATIENCE_MS = 1_500;
/** How often it is said how far somebody is: ms. */
const PROGRESS_EVERY_MS = 10_000;
const LOOK_EVERY_MS = 500;

/** Says what is waited for when that changes, and now and then how far it is. */
export class WaitTeller {
  private said = "";
  private saidAt: number;

  constructor(
    private readonly ctx: Pick<Context, "clock" | "report">,
    private readonly pace: Pace,
  ) {
    this.saidAt = ctx.clock.monotonic();
  }

  /** `missing` are sentences, the most important first; `working` may be why; `inShort` stands for all of them. */
  note(missing: readonly string[], working: readonly AtWork[], inShort: string | null = null): void {
    const now = this.ctx.clock.monotonic();
    const slowest = working.find((each) => this.pace.since(now, each) >= PATIENCE_MS);
    const [first] = missing;
    if (first === undefined || now - this.saidAt <= PATIENCE_MS) return;
    // The slowest node changes all the time, and so does after how many ms a silent node was given up.
    const what = slowest === undefined ? (inShort ?? first.replaceAll(/\b\d+ m?s\b/g, "")) : "progress";
    if (what === this.said && (slowest === undefined || now - this.saidAt < PROGRESS_EVERY_MS)) return;
    this.said = what;
    this.saidAt = now;
    const more = missing.length > 1 ? ` (and ${missing.length - 1} more)` : "";
    if (slowest !== undefined)
      this.ctx.report(`waiting: ${workSentence(slowest, this.pace.perSecond(now, slowest))}`);
    else this.ctx.report(inShort === null ? `waiting: ${first}${more}` : `waiting for ${inShort}`);
  }
}

/** Says how far a node is with its data, should `work` take long. `what` is said where nobody can know. */
export async function tellProgress<T>(
  ctx: Context,
  node: NodeId,
  what: string,
  work: Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const telling = tell(ctx, node, what, over.signal);
  try {
    return await work;
  } finally {
    over.abort();
    await telling;
  }
}

async function tell(ctx: Context, node: NodeId, what: string, over: AbortSignal): Promise<void> {
  const pace = new Pace();
  const teller = new WaitTeller(ctx, pace);
  for (;;) {
    await ctx.clock.sleep(LOOK_EVERY_MS, over);
    if (over.aborted) return;
    const progress = await ctx.runtime.progress(node).catch(() => null);
    const working = progress === null ? [] : [{ node, progress }];
    pace.note(ctx.clock.monotonic(), working);
    teller.note([what], working);
  }
}
