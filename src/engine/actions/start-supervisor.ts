import type { Context } from "../context.ts";

/** Normally enough for the start, so that the supervisor observes the data nodes from the beginning. */
const OPTIONAL_START_WAIT_MS = 3_000;

const pendingStarts = new WeakMap<Context["runtime"], Promise<void>>();

/** Starts the supervisor, or replaces one whose configuration has changed. Throws if it does not start. */
export async function startSupervisor({ runtime, report }: Context): Promise<void> {
  const { running } = await runtime.supervisor.getStatus();
  const { pid, alreadyRunning } = await runtime.supervisor.start();
  if (!alreadyRunning && !running) report(`supervisor started (pid ${pid})`);
}

/** Starts the supervisor, but returns after at most 3 s and never throws. */
export async function beginSupervisorStart(ctx: Context): Promise<void> {
  const ended = new AbortController();
  const starting = startSupervisor(ctx).finally(() => ended.abort());
  starting.catch(() => {}); // awaitSupervisorStart throws it
  pendingStarts.set(ctx.runtime, starting);
  await ctx.clock.sleep(OPTIONAL_START_WAIT_MS, ended.signal);
}

/** Waits for the result of `beginSupervisorStart`. Throws if the supervisor did not start. */
export async function awaitSupervisorStart({ runtime }: Context): Promise<void> {
  await pendingStarts.get(runtime);
}
