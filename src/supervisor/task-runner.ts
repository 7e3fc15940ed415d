import { describeError } from "../base/errors.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { SupervisorTask } from "../engine/supervisor-task.ts";
import type { Context } from "../engine/context.ts";
import type { SupervisorMetrics } from "../features/monitoring/supervisor-metrics.ts";
import type { LogFields } from "../base/reporter.ts";

/**
 * How long a repeated error stays out of the log, in ms. A successful run does not end this period, because
 * most runs have nothing to do.
 */
const REPEAT_LOG_INTERVAL_MS = 10 * 60_000;

/** The metrics that the runner updates. */
export type SupervisorTaskMetrics = Pick<
  SupervisorMetrics,
  "initTask" | "recordTaskDuration" | "recordTaskFailure" | "recordTaskTimeout"
>;

/** Runs the supervisor's tasks in the background, so that a slow or failing task cannot delay a failover. */
export class SupervisorTaskRunner {
  /** The tasks with a run in progress, and the controller of that run's signal. */
  private readonly running = new Map<SupervisorTask, AbortController>();
  /** When each recent error line was logged (monotonic ms). */
  private readonly loggedAt = new Map<string, number>();
  private isStopped = false;

  /** @param metrics null if monitoring is off */
  constructor(
    private readonly ctx: Pick<Context, "clock" | "report">,
    private readonly tasks: readonly SupervisorTask[],
    private readonly metrics: SupervisorTaskMetrics | null,
  ) {
    for (const { name } of tasks) metrics?.initTask(name);
  }

  /** Passes an observation to each task in order, and starts those that are idle. Never waits or throws. */
  onSnapshot(snapshot: Snapshot): void {
    if (this.isStopped) return;
    for (const task of this.tasks) {
      try {
        task.observe?.(snapshot);
        if (!this.running.has(task)) void this.runTask(task, snapshot);
      } catch (error) {
        this.reportFailure(task, error);
      }
    }
  }

  /**
   * Aborts the runs in progress and closes all tasks. Does not wait for the runs: a backup can take hours, and
   * `vedette certs renew` restarts the supervisor that started it.
   */
  stop(): void {
    this.isStopped = true;
    for (const task of this.tasks) {
      this.running.get(task)?.abort();
      try {
        task.close?.();
      } catch (error) {
        this.reportFailure(task, error);
      }
    }
  }

  private async runTask(task: SupervisorTask, snapshot: Snapshot): Promise<void> {
    const { clock } = this.ctx;
    const controller = new AbortController();
    const { signal } = controller;
    const startedAt = clock.monotonic();
    const timer = setTimeout(() => this.abortOverdueRun(task, controller), task.timeoutMs).unref();
    this.running.set(task, controller);
    try {
      await task.run(snapshot, signal);
    } catch (error) {
      // Node.js APIs wrap the signal's reason in an AbortError.
      const isAbort =
        signal.aborted &&
        (error === signal.reason || (error instanceof Error && error.cause === signal.reason));
      if (!isAbort) this.reportFailure(task, error);
    } finally {
      clearTimeout(timer);
      this.running.delete(task);
      this.metrics?.recordTaskDuration(task.name, clock.monotonic() - startedAt);
    }
  }

  private abortOverdueRun({ name, timeoutMs }: SupervisorTask, controller: AbortController): void {
    if (this.isStopped) return;
    this.metrics?.recordTaskTimeout(name);
    this.logUnlessRepeated(
      `task ${name} exceeded its timeout of ${timeoutMs / 1000} s; it will not run again until this run ends`,
      { level: "warn", task: name },
    );
    controller.abort();
  }

  private reportFailure({ name }: SupervisorTask, error: unknown): void {
    this.metrics?.recordTaskFailure(name);
    this.logUnlessRepeated(`task ${name} failed: ${describeError(error)}`, {
      level: "error",
      task: name,
      err: error,
    });
  }

  private logUnlessRepeated(line: string, fields: LogFields): void {
    const now = this.ctx.clock.monotonic();
    for (const [logged, at] of this.loggedAt)
      if (now - at >= REPEAT_LOG_INTERVAL_MS) this.loggedAt.delete(logged);
    if (this.loggedAt.has(line)) return;
    this.loggedAt.set(line, now);
    this.ctx.report(line, fields);
  }
}
