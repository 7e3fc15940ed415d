import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pollLastValue, pollUntil } from "../../base/clock.ts";
import {
  listConvergenceIssues,
  findConvergenceIssues,
  isIssueAbout,
} from "../../cluster/availability/convergence.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { formatNodeOrAddress } from "../../cluster/cluster-view.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, START_PROCESSES, vedette } from "../../base/remedy.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import type { NodeId, RedisNode } from "../../config/topology.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { awaitCluster } from "../../engine/actions/await-cluster.ts";
import { shortenInfoPeriod, applyTimingToAllSentinels } from "../../engine/actions/sentinel-periods.ts";
import { findFirstNewMasterWriteMs, roundToTenths, type FailoverTimings } from "./failover-timings.ts";
import type { FaultInjector } from "./fault-injector.ts";
import { resolveDrillDurationMs, type DrillStep } from "./drill-scenario.ts";
import type { DrillObserver } from "./drill-observer.ts";
import type { DrillAlertWatcher } from "./alert-watcher.ts";
import type { DrillCheck } from "./drill-results.ts";
import { diagnosePlantedCause } from "./planted-causes.ts";
import { isMasterUndisputed } from "./revert-fault.ts";
import { queryInfo } from "../../redis/connection.ts";
import { isSameAddress } from "../../config/names-and-addresses.ts";
import { SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";

/** The number of writes per client before the fault, which establish a baseline. */
const WARM_UP_WRITES = 60;
/** The approximate number of writes per client after recovery, which show the return to the baseline. */
const COOL_DOWN_WRITES = 25;
const COOL_DOWN_TIMEOUT_MS = 10_000;

/**
 * Returns how long a failover may take, in ms. Allows for one failed attempt, after which the Sentinels wait
 * twice the failover timeout.
 */
export function getDrillFailoverTimeoutMs(ctx: Context): number {
  const { downAfterMs, failoverTimeoutMs } = ctx.topology.sentinel;
  return downAfterMs + 3 * failoverTimeoutMs + stretchTimeout(10_000);
}

/** The steps of a drill and the state of the cluster before them. */
export interface DrillStepPlan {
  steps: readonly DrillStep[];
  before: Snapshot;
  master: RedisNode;
  action: string;
}

/**
 * Returns the nodes and Sentinels that are down or not in sync. At the start of a drill, these are on
 * excluded hosts, and the drill does not wait for them.
 */
export function listUnhealthyNodes({ nodes, sentinels }: Snapshot): NodeId[] {
  return [
    ...nodes.filter(({ state, link }) => state !== "up" || link === "down" || link === "sync"),
    ...sentinels.filter((sentinel) => !sentinel.up),
  ].map(({ node }) => node);
}

/** The outcome of running a drill's steps. */
export interface DrillStepsOutcome {
  completed: boolean;
  missing: string[];
  timings: Pick<FailoverTimings, "switchedMs" | "reconfiguredMs" | "rejoinedMs">;
  /** When the master was made to fail, or else the time of the first fault (monotonic clock, in ms). */
  faultAt: number;
  /**
   * The time up to which acknowledged writes are in a backup (monotonic clock, in ms); null without a backup.
   */
  backedUpAt: number | null;
  /** For each planted cause, whether Vedette has named it. */
  diagnoses: DrillCheck[];
}

/** Runs a drill's steps while an observer records them, and always reverts the faults. */
export class DrillStepRunner {
  private readonly initiallyUnhealthy: readonly NodeId[];
  private faultAt = Infinity;
  private hasMasterChanged = false;
  private backedUpAt: number | null = null;
  private readonly diagnoses: DrillCheck[] = [];
  private readonly timings: DrillStepsOutcome["timings"] = {
    switchedMs: null,
    reconfiguredMs: null,
    rejoinedMs: null,
  };

  constructor(
    private readonly ctx: Context,
    private readonly plan: DrillStepPlan,
    private readonly observer: DrillObserver,
    private readonly faults: FaultInjector,
    private readonly alert: DrillAlertWatcher | null,
    private readonly signal: AbortSignal,
  ) {
    this.initiallyUnhealthy = listUnhealthyNodes(plan.before);
  }

  async run(): Promise<DrillStepsOutcome> {
    const { observer, faults } = this;
    const { steps, action } = this.plan;
    await observer.workload.warmUp(WARM_UP_WRITES, action, this.signal);
    let completed = true;
    try {
      for (const step of steps) {
        completed = await this.runStep(step);
        if (!completed) break;
      }
    } catch (error) {
      await this.recoverAfterError(error);
      throw error;
    }
    await faults.heal(false);
    const missing = await this.waitForRecovery();
    const { timings, faultAt, backedUpAt, diagnoses } = this;
    return { completed, missing, timings, faultAt, backedUpAt, diagnoses };
  }

  /** Runs one step. Returns false if the condition that it waits for times out. */
  private async runStep(step: DrillStep): Promise<boolean> {
    if (step.do === "observe") {
      const durationMs = resolveDrillDurationMs(step.span, this.ctx.topology.sentinel.downAfterMs);
      const elapsedMs = step.since === "fault" ? this.getMsSinceFault() : 0;
      await this.ctx.clock.sleep(Math.max(0, durationMs - elapsedMs), this.signal);
      this.signal.throwIfAborted();
      return true;
    }
    if (step.do === "await-other-master") return this.hasMasterChanged || this.waitForNewMaster();
    if (step.do === "back-up") {
      this.backedUpAt = await this.faults.backUp();
      return true;
    }
    if (step.do === "diagnose") {
      const { ctx, plan, observer, alert, signal } = this;
      this.recordFaultTime(step);
      const check = await diagnosePlantedCause(ctx, plan.master, step.cause, {
        signal,
        recordEvent: (kind, text) =>
          observer.recordEvent({ kind, node: plan.master.id, text, channel: null }),
        waitForAlert: async () => alert?.waitUntilFired(signal),
      });
      this.diagnoses.push(check);
      return true;
    }
    await this.faults.prepare(step);
    this.recordFaultTime(step);
    const applied = this.faults.apply(step);
    await (step.do === "switchover" ? this.measureDuringSwitchover(applied) : applied);
    return true;
  }

  /**
   * Records the failover timings while a switchover is still running. It continues for a second or more after
   * clients have moved, which would inflate the timings.
   */
  private async measureDuringSwitchover(switchover: Promise<void>): Promise<void> {
    let isOver = false;
    const settled = Promise.allSettled([switchover]).then(() => (isOver = true));
    try {
      await this.wait(
        async () => isOver || this.getNewMaster() !== null,
        getDrillFailoverTimeoutMs(this.ctx),
      );
      this.hasMasterChanged = this.getNewMaster() !== null && (await this.waitForNewMaster());
    } finally {
      await settled;
    }
    await switchover;
  }

  private recordFaultTime(step: DrillStep): void {
    const now = this.ctx.clock.monotonic();
    this.observer.firstFaultAt = Math.min(this.observer.firstFaultAt, now);
    const isFirstFault = this.faultAt === Infinity;
    const isMasterFault =
      "target" in step && step.target === "master" && ["kill", "stop", "hang"].includes(step.do);
    if (isFirstFault || isMasterFault) this.faultAt = now;
  }

  private async waitForNewMaster(): Promise<boolean> {
    const limitMs = getDrillFailoverTimeoutMs(this.ctx);
    const newMaster = await this.wait(async () => this.getNewMaster(), limitMs);
    if (newMaster === null) return false;
    this.timings.switchedMs = this.getMsSinceFault();
    const hasNewMasterWrite = async () =>
      findFirstNewMasterWriteMs(this.observer.workload.listRecentWrites(), this.plan.master, this.faultAt) !==
      null;
    const [acceptedWrite] = await Promise.all([
      this.wait(hasNewMasterWrite, limitMs),
      this.waitForReplicasReconfigured(newMaster, limitMs),
    ]);
    return acceptedWrite === true;
  }

  private getNewMaster(): Address | null {
    const reported = this.observer.masterPoller.getMajorityAddress();
    return isSameAddress(reported, this.plan.master) ? null : reported;
  }

  private async waitForReplicasReconfigured(master: Address, limitMs: number): Promise<void> {
    const promoted = formatNodeOrAddress(this.ctx.topology, master);
    const excluded = [promoted, this.plan.master.id, ...this.initiallyUnhealthy];
    const others = this.ctx.topology.redis.nodes.filter(
      ({ id }) => !excluded.includes(id) && !this.faults.isAffected(id),
    );
    const reconfigured = await Promise.all(
      others.map((node) => this.wait(() => isReplicatingFrom(this.ctx, node, master), limitMs)),
    );
    if (reconfigured.every((each) => each === true)) this.timings.reconfiguredMs = this.getMsSinceFault();
  }

  /**
   * Reverts all faults after an interruption or failure. If that also fails, throws an error that includes
   * both causes.
   */
  private async recoverAfterError(error: unknown): Promise<void> {
    const { ctx } = this;
    try {
      await this.faults.heal(this.getNewMaster() === null);
      ctx.report("all faults were reverted; waiting for a master that accepts writes");
      await this.waitUntilWritable();
    } catch (failure) {
      throw new VedetteError(`${describeError(error)}; then ${describeError(failure)}`, {
        cause: failure,
        next: advise`run ${START_PROCESSES}, then ${vedette`status`}`,
      });
    }
  }

  private async waitUntilWritable(): Promise<void> {
    const { ctx, observer } = this;
    const healedAt = ctx.clock.monotonic();
    const timeoutMs = getDrillFailoverTimeoutMs(ctx);
    const isWritable = async () =>
      isMasterUndisputed(await observeCluster(ctx)) &&
      (observer.workload.lastAcknowledged()?.at ?? 0) > healedAt;
    const recovered = await pollUntil(isWritable, { timeoutMs, intervalMs: 100, clock: ctx.clock });
    if (recovered !== null) return this.faults.releaseRestartHold();
    ctx.report(`no master accepts writes after ${timeoutMs / 1000} s; run ${formatAdvice(vedette`status`)}`);
  }

  /**
   * Waits until the cluster is as healthy as it was before the drill. Returns the problems that remain at the
   * timeout.
   */
  private async waitForRecovery(): Promise<string[]> {
    const { ctx, observer, initiallyUnhealthy } = this;
    let missing: string[];
    await shortenInfoPeriod(ctx);
    try {
      ({ missing } = await awaitCluster(ctx, {
        missing: (now) =>
          findConvergenceIssues(ctx.topology, now)
            .filter((issue) => !isIssueAbout(issue, initiallyUnhealthy))
            .map(({ message }) => message),
        stallTimeoutMs: SETTLE_TIMEOUT_MS,
        signal: this.signal,
      }));
      this.signal.throwIfAborted();
    } finally {
      await applyTimingToAllSentinels(ctx);
    }
    if (missing.length > 0) return missing;
    this.timings.rejoinedMs = this.getMsSinceFault();
    observer.recordEvent({ node: null, kind: "heal", text: "the cluster is healthy again", channel: null });
    const targetWriteCount =
      observer.workload.acknowledged + COOL_DOWN_WRITES * observer.workload.writerCount;
    await this.wait(
      async () => observer.workload.acknowledged >= targetWriteCount,
      stretchTimeout(COOL_DOWN_TIMEOUT_MS),
    );
    return [];
  }

  private getMsSinceFault(): number {
    return roundToTenths(this.ctx.clock.monotonic() - this.faultAt);
  }

  /** Like `pollUntil`, but throws if the drill is interrupted. */
  private async wait<T>(condition: () => Promise<T | null | false>, timeoutMs: number): Promise<T | null> {
    const { clock } = this.ctx;
    const met = await pollUntil(condition, { timeoutMs, intervalMs: 10, clock, signal: this.signal });
    this.signal.throwIfAborted();
    return met;
  }
}

/** Returns true if the node replicates from `master` with its link up, and false if it is unreachable. */
async function isReplicatingFrom(ctx: Context, node: RedisNode, master: Address): Promise<boolean> {
  try {
    const info = await withNodeConnection(ctx, node, (redis) => queryInfo(redis, "replication"));
    const { linkUp, masterHost, masterPort } = getReplicationInfo(info);
    return linkUp === true && masterHost === master.host && masterPort === master.port;
  } catch {
    return false;
  }
}

/**
 * Waits until the cluster is healthy enough for a drill and returns its snapshot.
 *
 * @throws VedetteError that lists the remaining problems after the timeout
 */
export async function requireHealthyCluster(
  ctx: Context,
  action: string,
  timeoutMs: number,
): Promise<Snapshot> {
  const isHealthy = (observed: Snapshot) => listConvergenceIssues(ctx.topology, observed).length === 0;
  const snapshot = await pollLastValue(() => observeCluster(ctx), isHealthy, {
    timeoutMs,
    intervalMs: 100,
    clock: ctx.clock,
  });
  const missing = listConvergenceIssues(ctx.topology, snapshot);
  if (missing.length === 0) return snapshot;
  const list = missing.map((line) => `  ${line}`).join("\n");
  throw new VedetteError(`${action}: the cluster is not healthy; nothing was changed\n${list}`, {
    code: "REFUSED",
    next: advise`run ${START_PROCESSES}, then ${vedette`health`}`,
  });
}
