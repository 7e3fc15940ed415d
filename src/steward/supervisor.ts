import { getActiveOperation } from "../cluster/view.ts";
import { canReplaceMaster } from "../cluster/replaceable.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import type { NodeId } from "../topology/model.ts";
import { decideRestart } from "./restart-policy.ts";

/** Where the processes are: nodes, or companions. */
export interface StartableProcesses {
  inspect(): Promise<NodeProcess[]>;
  start(node: NodeId): Promise<unknown>;
}

/** Events for the steward to write down. */
export interface ProcessRestarterEvents {
  onDown(node: NodeId, cause: string): void;
  onUp(node: NodeId, pid: number): void;
  /** It ends again and again. */
  onCrashLoop(node: NodeId, reason: string, status: CrashLoopUpdate): void;
  /** It did, and has run for long enough since. */
  onRecovered(node: NodeId): void;
  onStartFailed(node: NodeId, reason: string): void;
}

export interface CrashLoopUpdate {
  /** Wall clock ms; null while it runs. */
  nextTryAt: number | null;
  /** Nobody was told yet. */
  isFirstReport: boolean;
}

/** The known facts of how a process ended; null where nobody knows. */
export interface ExitInfoSource {
  /** Its exit code or signal. */
  describeExit(node: NodeId, pid: number | null): string | null;
  /** Why, in its own words. */
  readExitReason(node: NodeId): Promise<string | null>;
}

interface WatchedProcess {
  pid: number | null;
  exitedAt: number | null;
  restarts: number[];
  /** Since when it is up without an end: monotonic ms. */
  upSince: number | null;
  crashLoop: CrashLoopState | null;
}

interface CrashLoopState {
  reason: string;
  /** How often it was started since. */
  tries: number;
  /** Of which end that was written down, and whether the note was seen: what is looked at may be older than it. */
  reportedExitAt: number | null;
  recordObserved: boolean;
}

/** ms. */
const KILL_TIMEOUT_MS = 10_000;

/** Watches processes and brings back those that are meant to be up, one at a time, under the lease. */
export class ProcessRestarter {
  private readonly watched = new Map<NodeId, WatchedProcess>();

  constructor(
    private readonly ctx: Context,
    private readonly events: ProcessRestarterEvents,
    private readonly exitInfo: ExitInfoSource,
    private readonly processes: StartableProcesses = ctx.runtime,
  ) {}

  /** One pass over all processes. `act` false observes only: after a clock jump, or when held. */
  async runPass(
    processes: readonly NodeProcess[],
    snapshot: Snapshot | null,
    canAct: boolean,
  ): Promise<void> {
    for (const process of processes) {
      await this.reportExit(process);
      const watched = this.updateWatched(process);
      this.checkRecovery(process, watched, snapshot);
      // The end of a process while we were held counts from when we may act: the Sentinels, held as well, decide first.
      if (!canAct && process.pid === null) watched.exitedAt = this.ctx.clock.monotonic();
      const managesRestarts = this.ctx.runtime.restartsByItself !== "always"; // Kubernetes brings it back, at its own pace
      if (process.state === "stopped" && process.wanted && canAct && managesRestarts) {
        await this.restartIfDue(process.node, watched, snapshot);
      }
    }
  }

  /** How it ended, and what it said last. */
  private async reportExit({ node, pid, wanted }: NodeProcess): Promise<void> {
    const previousPid = this.watched.get(node)?.pid ?? null;
    // Docker starts a container again before anybody has looked.
    if (previousPid === null || pid === previousPid || (pid !== null && !this.ctx.runtime.restartsByItself))
      return;
    if (!wanted && pid === null) return this.events.onDown(node, "stopped on request");
    const reason = await this.exitInfo.readExitReason(node);
    const exitStatus = this.exitInfo.describeExit(node, previousPid) ?? "its process is gone";
    this.events.onDown(node, reason === null ? exitStatus : `${exitStatus}: ${reason}`);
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
    // A start takes the note away: that is a new beginning, even if it has ended again.
    if (process.failing && watched.crashLoop !== null) watched.crashLoop.recordObserved = true;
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

  /** A node that kept ending is well once it has answered for the whole window; a server that only reads its data does not. */
  private checkRecovery(process: NodeProcess, watched: WatchedProcess, snapshot: Snapshot | null): void {
    const now = this.ctx.clock.monotonic();
    watched.upSince = isUp(process, snapshot) ? (watched.upSince ?? now) : null;
    if (watched.crashLoop === null || watched.upSince === null) return;
    if (now - watched.upSince < this.ctx.topology.supervise.windowMs) return;
    Object.assign(watched, { crashLoop: null, restarts: [] });
    this.events.onRecovered(process.node);
  }

  private async restartIfDue(
    node: NodeId,
    watched: WatchedProcess,
    snapshot: Snapshot | null,
  ): Promise<void> {
    if (getActiveOperation(await this.ctx.runtime.store.getOperation()) !== null) return; // it knows what it does
    const { supervise, sentinel } = this.ctx.topology;
    const { clock } = this.ctx;
    const { at, crashLoopReason } = decideRestart({
      now: clock.monotonic(),
      exitedAt: watched.exitedAt ?? 0,
      exitReason: await this.exitInfo.readExitReason(node),
      restarts: watched.restarts,
      crashLoopRetries: watched.crashLoop?.tries ?? null,
      limit: { restarts: supervise.restarts, windowMs: supervise.windowMs },
      isMaster: snapshot?.master?.node === node,
      replaceable: snapshot !== null && canReplaceMaster(this.ctx.topology, snapshot, node),
      failoverWaitMs: sentinel.downAfterMs + 2 * sentinel.failoverTimeoutMs,
    });
    if (clock.monotonic() >= at) return this.withLeaseIfStopped(node, () => this.restart(node, watched));
    if (crashLoopReason !== null && watched.crashLoop?.reportedExitAt !== watched.exitedAt)
      await this.withLeaseIfStopped(node, () => this.reportCrashLoop(node, watched, crashLoopReason, at));
  }

  /** Does `work` if the node is still down and meant to be up: somebody may have started it since we looked. */
  private async withLeaseIfStopped(node: NodeId, work: () => Promise<void>): Promise<void> {
    const lease = await this.ctx.runtime.acquireLease(`restart of ${node}`, "repair").catch(() => null);
    if (lease === null) return; // an operation has just begun; we look again at the next pass
    try {
      const process = (await this.processes.inspect()).find((each) => each.node === node);
      if (process?.wanted && process.state === "stopped") await work();
    } finally {
      await lease.release();
    }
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
      nextTryAt: clock.now() + restartAt - clock.monotonic(),
      isFirstReport,
    });
    // Each vain attempt reads all data, and answers -LOADING meanwhile, which Sentinel takes for alive.
    if (runtime.restartsByItself) await runtime.stop(node, "kill", KILL_TIMEOUT_MS);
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
      // A start would have that forgotten, and this is no new beginning.
      if (crashLoop !== null)
        this.events.onCrashLoop(node, crashLoop.reason, { nextTryAt: null, isFirstReport: false });
    }
  }
}

/** The previous steward's notes. */
function restoreCrashLoopState({ failing }: NodeProcess): WatchedProcess["crashLoop"] {
  return failing ? { reason: failing.why, tries: 0, reportedExitAt: null, recordObserved: true } : null;
}

function isUp({ node, state }: NodeProcess, snapshot: Snapshot | null): boolean {
  if (state !== "running") return false;
  const status = snapshot?.nodes.find((each) => each.node === node);
  return status === undefined || status.state === "up";
}
