import { getActiveOperation } from "../cluster/cluster-view.ts";
import { canSentinelsReplaceMaster } from "../cluster/failover/failover-readiness.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../base/errors.ts";
import { tryWithRepairLease, type Context } from "../engine/context.ts";
import { inspectLocalNodes } from "../runtimes/interface/node-host.ts";
import { isOnLocalHost, type NodeId } from "../config/topology.ts";
import { decideRestart } from "./restart-policy.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import type { LoggedError } from "../cluster/advice/node-causes.ts";

/** A set of processes that can be inspected and started: the nodes or the auxiliary services. */
export interface StartableProcesses {
  inspect(): Promise<NodeProcess[]>;
  start(node: NodeId): Promise<unknown>;
}

/** Callbacks through which the restarter reports events for the supervisor to record. */
export interface ProcessRestarterEvents {
  onDown(node: NodeId, exit: Pick<HistoryEvent, "cause" | "onRequest">): void;
  onUp(node: NodeId, pid: number): void;
  /** Called when a node is crash-looping, and again whenever its next retry time changes. */
  onCrashLoop(node: NodeId, reason: string, status: CrashLoopUpdate): void;
  /** Called when a node that was crash-looping has stayed up for the whole restart window. */
  onRecovered(node: NodeId): void;
  onStartFailed(node: NodeId, reason: string): void;
}

export interface CrashLoopUpdate {
  /** Time of the next restart, as Unix time in ms; null while the node runs. */
  nextRetryAt: number | null;
  /** True for the first report of this crash loop. */
  isFirstReport: boolean;
}

/** Provides details about how a process exited. Each method returns null if they are unknown. */
export interface ProcessExitDescriber {
  /** Describes the exit code or signal. */
  describeExit(node: NodeId, pid: number | null): string | null;
  /** Returns the exit reason from the process's log. */
  readExitReason(process: NodeProcess): Promise<LoggedError | null>;
}

interface WatchedProcess {
  pid: number | null;
  exitedAt: number | null;
  restarts: number[];
  /** Since when the process has been up without interruption (monotonic ms). */
  upSince: number | null;
  crashLoop: CrashLoopState | null;
}

interface CrashLoopState {
  reason: string;
  /** Number of restarts since the crash loop was detected. */
  tries: number;
  /**
   * The time of the exit that was last reported, and whether the stored restart state has shown up in a
   * process status yet. A status may predate the report.
   */
  reportedExitAt: number | null;
  recordObserved: boolean;
}

const KILL_TIMEOUT_MS = 10_000;

/** Watches processes and restarts those that should be running, one at a time, under the repair lease. */
export class ProcessRestarter {
  private readonly watched = new Map<NodeId, WatchedProcess>();

  constructor(
    private readonly ctx: Context,
    private readonly events: ProcessRestarterEvents,
    private readonly exitInfo: ProcessExitDescriber,
    private readonly processes: StartableProcesses = {
      inspect: () => inspectLocalNodes(ctx.runtime.nodes),
      start: (node) => ctx.runtime.control.start(node),
    },
  ) {}

  /**
   * Checks every process once and restarts those that are due. With `canAct` false (after a clock jump or
   * during a pause), only observes.
   */
  async runPass(
    processes: readonly NodeProcess[],
    snapshot: Snapshot | null,
    canAct: boolean,
  ): Promise<void> {
    for (const process of processes) {
      if (process.state === "unknown" || !isOnLocalHost(this.ctx.topology, process)) continue;
      await this.reportExit(process);
      const watched = this.updateWatched(process);
      this.checkRecovery(process, watched, snapshot);
      // While restarts are suspended, keep resetting the exit time. The Sentinels were paused too and must
      // get their full time to decide first.
      if (!canAct && process.pid === null) watched.exitedAt = this.ctx.clock.monotonic();
      const managesRestarts = this.ctx.runtime.autoRestarts !== "always"; // Kubernetes restarts it with its own backoff
      if (process.state === "stopped" && process.shouldRun && canAct && managesRestarts) {
        await this.restartIfDue(process, watched, snapshot);
      }
    }
  }

  /** Reports a process exit, with its exit status and the reason from its log. */
  private async reportExit(process: NodeProcess): Promise<void> {
    const { node, pid, shouldRun } = process;
    const previousPid = this.watched.get(node)?.pid ?? null;
    // A changed PID also counts as an exit, because Docker can restart a container between two passes.
    if (previousPid === null || pid === previousPid || (pid !== null && !this.ctx.runtime.autoRestarts))
      return;
    if (!shouldRun && pid === null)
      return this.events.onDown(node, { cause: "stopped on request", onRequest: true });
    const reason = await this.exitInfo.readExitReason(process);
    const exitStatus = this.exitInfo.describeExit(node, previousPid) ?? "the process no longer exists";
    this.events.onDown(node, { cause: reason === null ? exitStatus : `${exitStatus}: ${reason.message}` });
  }

  private updateWatched(process: NodeProcess): WatchedProcess {
    const known = this.watched.get(process.node);
    const watched = known ?? {
      pid: null,
      exitedAt: null,
      restarts: [],
      upSince: null,
      crashLoop: restoreCrashLoopState(process),
    };
    this.watched.set(process.node, watched);
    const now = this.ctx.clock.monotonic();
    // A manual start deletes the restart state. That resets the failure history, even if the process has
    // exited again.
    if (process.crashLoop && watched.crashLoop !== null) watched.crashLoop.recordObserved = true;
    else if (watched.crashLoop?.recordObserved === true)
      Object.assign(watched, { crashLoop: null, restarts: [] });
    if (process.pid !== null && process.pid !== watched.pid) {
      if (known !== undefined) this.events.onUp(process.node, process.pid);
      watched.exitedAt = null;
      watched.upSince = null;
    }
    if (process.pid === null) watched.exitedAt ??= now;
    watched.pid = process.pid;
    return watched;
  }

  /**
   * Clears a node's crash loop once it has been up for the whole restart window. Time spent loading data does
   * not count.
   */
  private checkRecovery(process: NodeProcess, watched: WatchedProcess, snapshot: Snapshot | null): void {
    const now = this.ctx.clock.monotonic();
    watched.upSince = isUp(process, snapshot) ? (watched.upSince ?? now) : null;
    if (watched.crashLoop === null || watched.upSince === null) return;
    if (now - watched.upSince < this.ctx.topology.supervisor.windowMs) return;
    Object.assign(watched, { crashLoop: null, restarts: [] });
    this.events.onRecovered(process.node);
  }

  private async restartIfDue(
    process: NodeProcess,
    watched: WatchedProcess,
    snapshot: Snapshot | null,
  ): Promise<void> {
    if (getActiveOperation(await this.ctx.runtime.store.getOperation()) !== null) return; // the active operation manages the nodes
    const { node } = process;
    const { supervisor, sentinel } = this.ctx.topology;
    const { clock } = this.ctx;
    const { at, crashLoopReason } = decideRestart({
      now: clock.monotonic(),
      exitedAt: watched.exitedAt ?? 0,
      exitReason: await this.exitInfo.readExitReason(process),
      restarts: watched.restarts,
      crashLoopRetries: watched.crashLoop?.tries ?? null,
      limit: { restarts: supervisor.restarts, windowMs: supervisor.windowMs },
      isMaster: snapshot?.master?.node === node,
      replaceable: snapshot !== null && canSentinelsReplaceMaster(this.ctx.topology, snapshot, node),
      failoverWaitMs: sentinel.downAfterMs + 2 * sentinel.failoverTimeoutMs,
    });
    if (clock.monotonic() >= at) return this.withLeaseIfStopped(node, () => this.restart(node, watched));
    if (crashLoopReason !== null && watched.crashLoop?.reportedExitAt !== watched.exitedAt)
      await this.withLeaseIfStopped(node, () => this.reportCrashLoop(node, watched, crashLoopReason, at));
  }

  /**
   * Runs `work` under the repair lease if the node is still stopped and should be running. It may have been
   * started since the last check.
   */
  private async withLeaseIfStopped(node: NodeId, work: () => Promise<void>): Promise<void> {
    await tryWithRepairLease(this.ctx, `restart of ${node}`, async () => {
      const process = (await this.processes.inspect()).find((each) => each.node === node);
      if (process?.shouldRun && process.state === "stopped") await work();
    });
  }

  private async reportCrashLoop(
    node: NodeId,
    watched: WatchedProcess,
    reason: string,
    restartAt: number,
  ): Promise<void> {
    const { clock, runtime } = this.ctx;
    const isFirstReport = watched.crashLoop === null;
    const { tries, recordObserved } = watched.crashLoop ?? { tries: 0, recordObserved: false };
    watched.crashLoop = { reason, tries, recordObserved, reportedExitAt: watched.exitedAt };
    this.events.onCrashLoop(node, reason, {
      nextRetryAt: clock.now() + restartAt - clock.monotonic(),
      isFirstReport,
    });
    // Stop the runtime's own restarts. Each futile attempt loads all data and replies -LOADING, which
    // Sentinel treats as alive.
    if (runtime.autoRestarts) await runtime.control.stop(node, "kill", KILL_TIMEOUT_MS);
  }

  private async restart(node: NodeId, watched: WatchedProcess): Promise<void> {
    const { crashLoop } = watched;
    try {
      watched.restarts.push(this.ctx.clock.monotonic());
      if (crashLoop !== null) crashLoop.tries += 1;
      await this.processes.start(node);
    } catch (error) {
      this.events.onStartFailed(node, describeError(error));
    } finally {
      watched.exitedAt = null;
      // Starting a node deletes its restart state, so record it again: the crash loop is not over.
      if (crashLoop !== null)
        this.events.onCrashLoop(node, crashLoop.reason, { nextRetryAt: null, isFirstReport: false });
    }
  }
}

/** Restores the crash-loop state that a previous supervisor recorded. */
function restoreCrashLoopState({ crashLoop }: NodeProcess): WatchedProcess["crashLoop"] {
  return crashLoop
    ? { reason: crashLoop.reason, tries: 0, reportedExitAt: null, recordObserved: true }
    : null;
}

function isUp({ node, state }: NodeProcess, snapshot: Snapshot | null): boolean {
  if (state !== "running") return false;
  const status = snapshot?.nodes.find((each) => each.node === node);
  return status === undefined || status.state === "up";
}
