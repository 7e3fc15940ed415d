import { getActiveOperation } from "../cluster/cluster-view.ts";
import { listConvergenceIssues } from "../cluster/availability/convergence.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../base/errors.ts";
import { canControlNodes, requireNode, type ObservingContext } from "../engine/context.ts";
import { observeCluster } from "../engine/observe-cluster.ts";
import { DEFAULT_FAILOVER_CAUSE } from "../features/history/failover-reasons.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import { createSelfRepairingAuxLauncher } from "../engine/actions/aux-service-steps.ts";
import { concludeAbandonedSwitchover } from "../features/failover/switchover/conclude-switchover.ts";
import { shortenInfoPeriod } from "../engine/actions/sentinel-periods.ts";
import { readAuxServiceExitReason, readNodeExitReason } from "../engine/log-reasons.ts";
import type { ReplicationPositions } from "../runtimes/interface/node-records.ts";
import { isLeadSupervisor } from "../cluster/status/lead-supervisor.ts";
import { formatLocalHostSuffix, findNodeByAddress, isOnLocalHost, type NodeId } from "../config/topology.ts";
import {
  needsFreshestReplica,
  findFreshestReplicas,
  updateReplicationPositions,
  haveReplicationPositionsChanged,
} from "../features/failover/freshest-replica-decision.ts";
import { rewriteTruncatedAof } from "../engine/truncated-aof.ts";
import { WakeableSleep } from "../engine/wakeable-sleep.ts";
import { SupervisorTaskRunner, type SupervisorTaskMetrics } from "./task-runner.ts";
import { HistoryLogger } from "./history-logger.ts";
import { setNodeConfig } from "./live-config.ts";
import {
  FailoverListener,
  type FailoverListenerEvents,
} from "../features/failover/crash/failover-listener.ts";
import {
  reconcileFailoverPause,
  SentinelTimingReconciler,
} from "../features/failover/sentinel-timing-reconciler.ts";
import { LostWritesRecorder } from "../features/lost-writes/lost-writes-recorder.ts";
import { MasterProcessExitWatcher } from "../features/failover/crash/master-watcher.ts";
import {
  findSafeStartConfigReverts,
  listHeldFencedNodes,
  trackSafeStartConfigReverts,
  type PendingSafeStartConfigRevert,
  type SafeStartConfigRevert,
} from "./startup-repairs.ts";
import type { PropagatedFailover } from "../features/failover/crash/failover-propagator.ts";
import { ProcessRestarter, type CrashLoopUpdate } from "./process-restarter.ts";
import {
  getRequestedFailoverFlag,
  MasterChangeDetector,
} from "../features/failover/master-change-detector.ts";
import { hasPendingWork, listStartableServices } from "./pending-work.ts";
import type { SupervisorTask } from "../engine/supervisor-task.ts";

/** What the supervisor needs from its environment in addition to the `Runtime` interface. */
export interface SupervisorHostCallbacks {
  /** Returns false once this supervisor no longer holds the supervisor lock and must stop. */
  holdsLock(): boolean;
  describeExit(node: NodeId, pid: number | null): string | null;
  readPositions(): ReplicationPositions | null;
  writePositions(positions: ReplicationPositions): void;
  recordCrashLoop(node: NodeId, reason: string, nextRetryAt: number | null): void;
  clearCrashLoop(node: NodeId): void;
  rotateLogs(): void;
}

/** Intervals in ms for checking the processes and for observing the whole cluster. */
const PASS_INTERVAL_MS = 500;
const OBSERVE_INTERVAL_MS = 1_000;
/**
 * Observation interval while the cluster is healthy, in ms. Observations account for most of the supervisor's
 * load.
 */
const HEALTHY_OBSERVE_INTERVAL_MS = 2_000;
const HOUSEKEEPING_INTERVAL_MS = 10_000;

/**
 * A gap between passes longer than this (ms) means that the supervisor was suspended or the clock jumped,
 * which makes every node look dead.
 */
const TILT_THRESHOLD_MS = 3_000;

type NewEvent = Omit<HistoryEvent, "time" | "by">;

/**
 * Monitors the processes and the cluster, restarts processes that exit, and records events in the history.
 *
 * The supervisor never chooses the master. Like Sentinel in TILT mode, it keeps observing after it was
 * suspended, but acts only after another observation.
 */
export class Supervisor {
  private readonly nodeRestarter: ProcessRestarter | null;
  private readonly auxServiceRestarter: ProcessRestarter | null;
  private readonly masterWatcher: MasterProcessExitWatcher;
  private readonly timing: SentinelTimingReconciler;
  private readonly failoverListener: FailoverListener;
  /** The sleep between two passes, which events can interrupt. */
  private readonly passSleep: WakeableSleep;
  /** Settles when the checks for an exit of the master that have been requested so far are done. Never rejects. */
  private masterExitChecks: Promise<void> = Promise.resolve();
  /** Null between two passes. */
  private currentPass: { tilted: boolean } | null = null;
  private readonly masterChanges: MasterChangeDetector;
  private readonly lostWrites: LostWritesRecorder;
  private readonly historyLogger: HistoryLogger;
  private readonly taskRunner: SupervisorTaskRunner;
  /** Null while another host's supervisor leads. */
  private leadTaskRunner: SupervisorTaskRunner | null = null;
  private snapshot: Snapshot | null = null;
  private pendingRepairs: PendingSafeStartConfigRevert[] = [];
  private positions: ReplicationPositions | null;
  private lastPassAt: number;
  private lastObservedAt = -Infinity;
  private observeIntervalMs = OBSERVE_INTERVAL_MS;
  /** While true, the passes between two observations check only the master's process. A closed connection ends this. */
  private isQuiet = false;
  private lastPids = "";
  private lastHousekeepingAt = -Infinity;

  /**
   * @param tasks the tasks that every supervisor runs
   * @param createLeadTasks creates the tasks that run only while this supervisor leads; see `isLeadSupervisor`
   */
  constructor(
    private readonly ctx: ObservingContext,
    private readonly environment: SupervisorHostCallbacks,
    tasks: readonly SupervisorTask[],
    private readonly createLeadTasks: () => SupervisorTask[],
    private readonly metrics: SupervisorTaskMetrics | null,
  ) {
    this.positions = environment.readPositions();
    this.lastPassAt = ctx.clock.monotonic();
    this.passSleep = new WakeableSleep(ctx.clock);
    this.masterWatcher = new MasterProcessExitWatcher(ctx);
    this.timing = new SentinelTimingReconciler(ctx);
    this.masterChanges = new MasterChangeDetector(ctx.runtime.store);
    this.lostWrites = new LostWritesRecorder(ctx, this.positions);
    this.historyLogger = new HistoryLogger(ctx);
    this.taskRunner = new SupervisorTaskRunner(
      ctx,
      [...this.lostWrites.tasks, this.historyLogger, ...tasks],
      metrics,
    );
    const { master, epoch } = this.positions ?? { master: null, epoch: -1 };
    this.failoverListener = new FailoverListener(
      ctx,
      master === null ? null : { master, epoch },
      this.createFailoverCallbacks(),
    );
    const describeExit = (node: NodeId, pid: number | null) => environment.describeExit(node, pid);
    const { runtime } = ctx;
    const nodeExits = {
      describeExit,
      readExitReason: (process: NodeProcess) =>
        readNodeExitReason(runtime, requireNode(ctx.topology, process.node).kind, process),
    };
    const auxServiceExits = {
      describeExit,
      readExitReason: async ({ node }: NodeProcess) => {
        const message = await readAuxServiceExitReason(runtime, node);
        return message === null ? null : { message, cause: null };
      },
    };
    const managed = canControlNodes(ctx) ? ctx : null;
    this.nodeRestarter = managed && new ProcessRestarter(managed, this.createRestarterCallbacks(), nodeExits);
    this.auxServiceRestarter =
      managed &&
      new ProcessRestarter(
        managed,
        this.createRestarterCallbacks(),
        auxServiceExits,
        createSelfRepairingAuxLauncher(managed),
      );
  }

  /** Runs the supervision loop until `signal` aborts or the supervisor loses its lock. */
  async run(signal: AbortSignal): Promise<void> {
    this.recordEvent({ kind: "supervisor", cause: `started${formatLocalHostSuffix(this.ctx.topology)}` });
    while (!signal.aborted && this.environment.holdsLock()) {
      await this.runPass();
      await this.passSleep.sleep(PASS_INTERVAL_MS, signal);
    }
    await this.masterExitChecks;
    this.failoverListener.close();
    this.taskRunner.stop();
    this.leadTaskRunner?.stop();
    if (this.environment.holdsLock())
      this.recordEvent({ kind: "supervisor", cause: `stopped${formatLocalHostSuffix(this.ctx.topology)}` });
  }

  /**
   * Starts the next pass early because a pooled connection to a local node closed, and checks the master's process if
   * it was the master's connection. This is only a hint; the process status decides whether a node exited.
   */
  onConnectionClosed(host: string, port: number): void {
    const { topology } = this.ctx;
    const node = findNodeByAddress(topology, host, port);
    // The supervisor on the node's own host handles its exit. An early pass here would query that host's agent, and so
    // delay the failover, which needs the same agent.
    if (node !== null && !isOnLocalHost(topology, node)) return;
    if (this.masterWatcher.isWatching(host, port))
      void this.checkMasterExit(() => this.masterWatcher.waitForMasterExit());
    this.requestPass();
  }

  /**
   * Triggers an immediate observation after a master change. Until then, an exit of the new master would not
   * be recognized as a master's exit.
   */
  private requestObservation(): void {
    this.lastObservedAt = -Infinity;
    this.requestPass();
  }

  /** Starts a complete pass now, for example because a node's process changed. */
  requestPass(): void {
    this.isQuiet = false;
    this.passSleep.wake();
  }

  private async runPass(): Promise<void> {
    const now = this.ctx.clock.monotonic();
    const tilted = this.isTilted();
    const isObservationDue = tilted || now - this.lastObservedAt >= this.observeIntervalMs;
    this.currentPass = { tilted };
    if (tilted)
      this.ctx.report(
        "the supervisor was suspended or the clock jumped; observing the cluster again before taking any action",
        { level: "warn" },
      );
    try {
      if (this.isQuiet && !isObservationDue)
        return await this.checkMasterExit(() => this.masterWatcher.inspectLocalMaster());
      await this.masterExitChecks;
      const processes = await this.ctx.runtime.nodes.inspect();
      await this.checkMasterExit(async () => processes);
      const pids = processes.map((each) => each.pid).join();
      if (isObservationDue || pids !== this.lastPids) await this.observeAndReconcile(processes, tilted);
      this.lastPids = pids;
      const isPaused = (await reconcileFailoverPause(this.ctx, this.snapshot)) !== null;
      const canAct = !tilted && this.snapshot !== null;
      await this.nodeRestarter?.runPass(processes, this.snapshot, canAct && !isPaused);
      // A pause concerns only the nodes. Clients still need the proxy, and operators the console and the alerts.
      await this.auxServiceRestarter?.runPass(listStartableServices(this.snapshot), null, canAct);
      if (now - this.lastHousekeepingAt >= HOUSEKEEPING_INTERVAL_MS) {
        this.lastHousekeepingAt = now;
        this.environment.rotateLogs();
      }
    } catch (error) {
      this.isQuiet = false;
      // Keep supervising after errors such as a full disk.
      this.ctx.report(`supervision cycle failed: ${describeError(error)}`, { level: "error", err: error });
    } finally {
      // Measure from the end of the pass, so that a slow pass is not mistaken for a suspension.
      this.lastPassAt = this.ctx.clock.monotonic();
      this.currentPass = null;
    }
  }

  private isTilted(): boolean {
    return this.currentPass?.tilted ?? this.ctx.clock.monotonic() - this.lastPassAt > TILT_THRESHOLD_MS;
  }

  /**
   * Reacts if the processes that `inspect` returns show an exit of the master. The checks run one at a time, but
   * outside the main loop, which may be waiting for another host's agent.
   */
  private checkMasterExit(inspect: () => Promise<NodeProcess[]>): Promise<void> {
    const tilted = this.isTilted();
    this.masterExitChecks = this.masterExitChecks
      .then(async () => this.reactToMasterExit(await inspect(), tilted))
      .catch((error: unknown) =>
        this.ctx.report(`could not check the master's process: ${describeError(error)}`, {
          level: "error",
          err: error,
        }),
      );
    return this.masterExitChecks;
  }

  private async reactToMasterExit(processes: readonly NodeProcess[], tilted: boolean): Promise<void> {
    const reaction = await this.masterWatcher.handleMasterExit(processes, tilted);
    if (reaction === null) return;
    this.requestObservation();
    const { from } = reaction;
    if ("skipReason" in reaction) {
      this.ctx.report(
        `master ${from} exited; skipping the fast failover and leaving the failover to Sentinel: ${reaction.skipReason}`,
        { level: "warn", node: from },
      );
      return;
    }
    const { promoted: to, epoch, requestedAt, durationsMs } = reaction.promotion;
    this.masterChanges.markRecorded(to, epoch);
    this.recordEvent({
      kind: "failover",
      from,
      to,
      epoch,
      requestedAt,
      durationsMs,
      candidates: reaction.candidates,
      cause: "master process died; failover started immediately",
    });
  }

  private async observeAndReconcile(processes: readonly NodeProcess[], tilted: boolean): Promise<void> {
    const startedAt = this.ctx.clock.monotonic();
    this.lastObservedAt = startedAt;
    this.isQuiet = true; // first, so that an event during the observation ends it
    const snapshot = await observeCluster(this.ctx);
    await this.masterExitChecks; // a failover in progress records its own result
    this.failoverListener.onSnapshot(snapshot);
    const isLead = isLeadSupervisor(this.ctx.topology, snapshot);
    await this.detectMasterChange(snapshot);
    const before = this.snapshot;
    this.snapshot = snapshot;
    this.taskRunner.onSnapshot(snapshot);
    this.runLeadTasks(snapshot, isLead);
    this.masterWatcher.onSnapshot(snapshot, processes);
    const isHealthy = listConvergenceIssues(this.ctx.topology, snapshot).length === 0;
    this.observeIntervalMs = isHealthy ? HEALTHY_OBSERVE_INTERVAL_MS : OBSERVE_INTERVAL_MS;
    this.isQuiet &&= isHealthy && !tilted && !hasPendingWork(snapshot);
    await this.recordPositions(snapshot);
    const due = await this.findDueRepairs(snapshot, processes, startedAt, tilted);
    if (!tilted && snapshot.operation === null) await this.timing.restartIfClockSetBack(snapshot);
    if (!isLead) return;
    // An operation may set its own priorities and periods, and reverts them itself.
    if (!tilted && snapshot.operation === null) await this.timing.restoreTimings(snapshot);
    if (!tilted && getActiveOperation(snapshot.operation) === null && snapshot.pause === null) {
      for (const repair of due) await this.applyRepair(repair);
      await this.makeFreshestPromotable(before, snapshot);
    }
    if (tilted || snapshot.operation !== null) return;
    await this.recoverSwitchover(snapshot);
  }

  /**
   * Cleans up after a switchover whose command has exited. The cleanup fails while a participating node
   * hangs. Logs the error instead of throwing, so that the supervisor still restarts other nodes.
   */
  private async recoverSwitchover(snapshot: Snapshot): Promise<void> {
    try {
      const outcome = await concludeAbandonedSwitchover(this.ctx, snapshot);
      if (outcome !== null) this.recordEvent({ kind: "config", cause: outcome });
    } catch (error) {
      this.ctx.report(`switchover recovery failed and will be retried: ${describeError(error)}`, {
        level: "error",
        err: error,
      });
    }
  }

  private runLeadTasks(snapshot: Snapshot, isLead: boolean): void {
    if (isLead) {
      this.leadTaskRunner ??= new SupervisorTaskRunner(this.ctx, this.createLeadTasks(), this.metrics);
      this.leadTaskRunner.onSnapshot(snapshot);
    } else {
      this.leadTaskRunner?.stop();
      this.leadTaskRunner = null;
    }
  }

  private async detectMasterChange(snapshot: Snapshot): Promise<void> {
    const last = this.snapshot?.master?.node ?? this.positions?.master ?? null;
    const change = await this.masterChanges.detect(last, snapshot);
    // On plain hosts, every supervisor sees the change. The one on the new master's host records it.
    if (change === null || !this.isLocalNode(change.to)) return;
    const { epoch } = snapshot;
    const candidates = this.masterWatcher.getCandidates(change.from, change.to, this.snapshot) ?? undefined;
    this.recordObservedFailover({
      ...change,
      epoch,
      cause: DEFAULT_FAILOVER_CAUSE,
      isUnexplained: true,
      ...(candidates && { candidates }),
    });
  }

  private async recordPositions(snapshot: Snapshot): Promise<void> {
    const dataIds = (await this.ctx.runtime.nodeRecords?.readDataIds?.()) ?? {};
    const next = updateReplicationPositions(this.ctx.topology, this.positions, snapshot, dataIds);
    if (haveReplicationPositionsChanged(this.positions, next)) this.environment.writePositions(next);
    this.positions = next;
  }

  private async findDueRepairs(
    snapshot: Snapshot,
    processes: readonly NodeProcess[],
    startedAt: number,
    tilted: boolean,
  ): Promise<SafeStartConfigRevert[]> {
    const { topology, runtime, clock } = this.ctx;
    const held = await listHeldFencedNodes(snapshot, runtime.holds);
    // A terminating replica has set its priority to 0 on purpose.
    const terminating = processes.filter(({ isTerminating }) => isTerminating).map(({ node }) => node);
    // Time during which the supervisor was suspended does not count toward a repair's delay.
    const before = tilted ? [] : this.pendingRepairs;
    const observation = { startedAt, finishedAt: clock.monotonic() };
    const { pending, due } = trackSafeStartConfigReverts(
      before,
      findSafeStartConfigReverts(topology, snapshot, [...held, ...terminating]),
      observation,
    );
    this.pendingRepairs = pending;
    return due;
  }

  private async applyRepair(repair: SafeStartConfigRevert): Promise<void> {
    if (repair.needsAofCheck === true && !(await rewriteTruncatedAof(this.ctx, repair.node))) return;
    await setNodeConfig(this.ctx, repair.node, repair.settings);
    this.ctx.report(`${repair.node}: set ${repair.settings.join(" ")}: ${repair.reason}`, {
      node: repair.node,
    });
  }

  private async makeFreshestPromotable(before: Snapshot | null, snapshot: Snapshot): Promise<void> {
    const { nodeRecords } = this.ctx.runtime;
    // Only its records can prove that a replica still has its data.
    if (nodeRecords === null || !needsFreshestReplica(this.ctx.topology, before, snapshot)) return;
    const records = await nodeRecords.read();
    const freshest = findFreshestReplicas(this.ctx.topology, snapshot, {
      ...records,
      positions: this.positions,
    });
    for (const id of freshest) {
      const node = requireNode(this.ctx.topology, id);
      if (node.kind !== "redis") continue;
      await setNodeConfig(this.ctx, id, ["replica-priority", String(node.priority)]);
      const cause =
        "made eligible for promotion: the recorded replication offsets show that no surviving node has newer data";
      this.recordEvent({ kind: "config", node: id, epoch: snapshot.epoch, cause });
    }
    // The Sentinels' last INFO poll may be 10 s old and show no promotable replica. `Supervisor.timing`
    // restores the period later.
    if (freshest.length > 0) await shortenInfoPeriod(this.ctx);
  }

  private createFailoverCallbacks(): FailoverListenerEvents {
    const { topology } = this.ctx;
    return {
      getLastSnapshot: () => this.snapshot,
      isRequestingFailover: () => this.masterWatcher.isRequestingFailover,
      shouldPropagate: ({ selectedReplica: { host, port } }) =>
        isOnLocalHost(topology, findNodeByAddress(topology, host, port) ?? {}),
      onMasterAnnounced: () => this.requestObservation(),
      onPropagating: (to, epoch) => this.masterChanges.markRecorded(to, epoch),
      onPropagated: (result) => this.recordPropagatedFailover(result),
      onDemoted: (node, { master, epoch }) => {
        if (!this.isLocalNode(master)) return;
        const cause = `was still acting as master; reconfigured as a replica of ${master}`;
        this.recordEvent({ kind: "config", node, epoch, cause });
      },
    };
  }

  private recordPropagatedFailover({ isAccepted, ...failover }: PropagatedFailover): void {
    const propagation = isAccepted ? ", and the supervisor propagated the change immediately" : "";
    this.recordObservedFailover({ ...failover, cause: DEFAULT_FAILOVER_CAUSE + propagation });
    this.requestObservation();
  }

  private isLocalNode(id: NodeId): boolean {
    return isOnLocalHost(this.ctx.topology, requireNode(this.ctx.topology, id));
  }

  private createRestarterCallbacks() {
    return {
      onDown: (node: NodeId, exit: Pick<HistoryEvent, "cause" | "onRequest">) =>
        this.recordEvent({ kind: "node-down", node, ...exit }),
      onUp: (node: NodeId, pid: number) => this.recordEvent({ kind: "node-up", node, cause: `pid ${pid}` }),
      onCrashLoop: (node: NodeId, reason: string, { nextRetryAt, isFirstReport }: CrashLoopUpdate) => {
        if (isFirstReport) this.recordEvent({ kind: "crash-loop", node, cause: reason });
        this.environment.recordCrashLoop(node, reason, nextRetryAt);
      },
      onRecovered: (node: NodeId) => this.environment.clearCrashLoop(node),
      onStartFailed: (node: NodeId, reason: string) =>
        this.ctx.report(`could not restart ${node}: ${reason}`, { level: "error", node }),
    };
  }

  private recordObservedFailover(fields: Omit<NewEvent, "kind">): void {
    const [time, snapshot] = [this.ctx.clock.now(), this.snapshot];
    void this.failoverListener.shutdowns
      .explain(fields)
      .then((event) => this.recordEvent({ kind: "failover", ...event }, time, snapshot));
  }

  private recordEvent(event: NewEvent, time = this.ctx.clock.now(), snapshot = this.snapshot): void {
    // If the state directory was deleted, writing the history must not recreate it.
    if (!this.environment.holdsLock()) return;
    const entry = { time, ...event, ...getRequestedFailoverFlag(event, snapshot), by: "supervisor" };
    this.ctx.runtime.store.appendEvent(entry).catch((error: unknown) =>
      this.ctx.report(`could not append to the history: ${describeError(error)}`, {
        level: "error",
        err: error,
      }),
    );
    this.historyLogger.logNow(entry);
  }
}
