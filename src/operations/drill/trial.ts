import { pollLastValue, pollUntil } from "../../clock.ts";
import { doesMentionNode, listConvergenceIssues } from "../../cluster/settled.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { formatNodeOrAddress } from "../../cluster/view.ts";
import { describeError, VedetteError } from "../../errors.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { SETTLE_TIMEOUT_MS } from "../plans/plan-up.ts";
import { awaitCluster } from "../actions/await-cluster.ts";
import { shortenInfoPeriod, applyTimingToAllSentinels } from "../actions/sentinel-timing/sentinel-periods.ts";
import { measureWriteGap, roundToTenths, type FailoverTimings } from "./failover-marks.ts";
import type { FaultInjector } from "./faults.ts";
import { resolveDrillDurationMs, type DrillStep } from "./scenario.ts";
import type { DrillObserver } from "./observer.ts";
import { isMasterUndisputed } from "./undo-fault.ts";
import { queryInfo } from "../../redis/client.ts";
import { isSameAddress } from "../../topology/names.ts";

/** Writes of each client before the fault: they show what is usual. */
const WARM_UP_WRITES = 60;
/** Writes of each client, more or less, after the cluster is whole: they show that it is usual again. */
const COOL_DOWN_WRITES = 25;
const COOL_DOWN_TIMEOUT_MS = 10_000;

/** How long the Sentinels may take, with one failed attempt (they wait twice their timeout before the next): ms. */
export function getDrillFailoverTimeoutMs(ctx: Context): number {
  const { downAfterMs, failoverTimeoutMs } = ctx.topology.sentinel;
  return downAfterMs + 3 * failoverTimeoutMs + 10_000;
}

/** The failure to cause, and the cluster to cause it in. */
export interface FaultPlan {
  steps: readonly DrillStep[];
  before: Snapshot;
  master: RedisNode;
  action: string;
}

/** Nodes that were not well before: their troubles are not of our making, and nobody waits for them. */
export function listUnhealthyNodes({ nodes, sentinels }: Snapshot): NodeId[] {
  return [
    ...nodes.filter(({ state, link }) => state !== "up" || link === "down" || link === "sync"),
    ...sentinels.filter((sentinel) => !sentinel.up),
  ].map(({ node }) => node);
}

/** The outcome of the steps. */
export interface DrillStepsOutcome {
  completed: boolean;
  missing: string[];
  timings: Pick<FailoverTimings, "switchedMs" | "reconfiguredMs" | "backMs">;
  /** When the master was made to fail, or whoever fails first: monotonic ms. */
  faultAt: number;
  /** Up to when acknowledged writes are in a backup: monotonic ms; null without one. */
  backedUpAt: number | null;
}

/** Runs the steps under an observer that watches, and takes every fault back whatever happens. */
export class DrillStepRunner {
  private readonly initiallyUnhealthy: readonly NodeId[];
  private faultAt = Infinity;
  private hasMasterChanged = false;
  private backedUpAt: number | null = null;
  private readonly timings: DrillStepsOutcome["timings"] = {
    switchedMs: null,
    reconfiguredMs: null,
    backMs: null,
  };

  constructor(
    private readonly ctx: Context,
    private readonly plan: FaultPlan,
    private readonly observer: DrillObserver,
    private readonly faults: FaultInjector,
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
    return { completed, missing, timings: this.timings, faultAt: this.faultAt, backedUpAt: this.backedUpAt };
  }

  /** False when what the step waits for did not come true in time. */
  private async runStep(step: DrillStep): Promise<boolean> {
    if (step.do === "let-pass") {
      await this.ctx.clock.sleep(
        resolveDrillDurationMs(step.span, this.ctx.topology.sentinel.downAfterMs),
        this.signal,
      );
      this.signal.throwIfAborted();
      return true;
    }
    if (step.do === "await-other-master") return this.hasMasterChanged || this.waitForNewMaster();
    if (step.do === "back-up") {
      this.backedUpAt = await this.faults.backUp();
      return true;
    }
    await this.faults.prepare(step);
    this.recordFaultTime(step);
    const applied = this.faults.apply(step);
    await (step.do === "switchover" ? this.measureDuringSwitchover(applied) : applied);
    return true;
  }

  /** A switchover goes on for a second or more after clients have moved: marks that were taken at its end would tell of that. */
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
      measureWriteGap(this.observer.workload.listRecentWrites(), this.plan.master, this.faultAt)
        .firstAfterMs !== null;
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

  /** After an interruption or a failure; the error that led here is told together with what goes wrong now. */
  private async recoverAfterError(error: unknown): Promise<void> {
    const { ctx } = this;
    try {
      await this.faults.heal(this.getNewMaster() === null);
      ctx.report("every fault is taken back; waiting until there is a master that takes writes");
      await this.waitUntilWritable();
    } catch (failure) {
      throw new VedetteError(`${describeError(error)}; then ${describeError(failure)}`, {
        cause: failure,
        next: "vedette up, then vedette status",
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
    ctx.report(`no master takes writes after ${timeoutMs / 1000} s: type \`vedette status\``);
  }

  /** Waits until the cluster is whole, as it was before. Returns what is missing at the deadline. */
  private async waitForRecovery(): Promise<string[]> {
    const { ctx, observer, initiallyUnhealthy } = this;
    let missing: string[];
    await shortenInfoPeriod(ctx);
    try {
      ({ missing } = await awaitCluster(ctx, {
        missing: (now) =>
          listConvergenceIssues(ctx.topology, now).filter(
            (line) => !doesMentionNode(line, initiallyUnhealthy),
          ),
        stallTimeoutMs: SETTLE_TIMEOUT_MS,
        signal: this.signal,
      }));
      this.signal.throwIfAborted();
    } finally {
      await applyTimingToAllSentinels(ctx);
    }
    if (missing.length > 0) return missing;
    this.timings.backMs = this.getMsSinceFault();
    observer.recordEvent({ node: null, kind: "heal", text: "the cluster is whole again", channel: null });
    const targetWriteCount =
      observer.workload.acknowledged + COOL_DOWN_WRITES * observer.workload.writerCount;
    await this.wait(async () => observer.workload.acknowledged >= targetWriteCount, COOL_DOWN_TIMEOUT_MS);
    return [];
  }

  private getMsSinceFault(): number {
    return roundToTenths(this.ctx.clock.monotonic() - this.faultAt);
  }

  /** As `until`, but an interruption is an error. */
  private async wait<T>(condition: () => Promise<T | null | false>, timeoutMs: number): Promise<T | null> {
    const { clock } = this.ctx;
    const met = await pollUntil(condition, { timeoutMs, intervalMs: 10, clock, signal: this.signal });
    this.signal.throwIfAborted();
    return met;
  }
}

/** The node is a replica of that master, with its link up. False when it does not answer. */
async function isReplicatingFrom(ctx: Context, node: RedisNode, master: Address): Promise<boolean> {
  try {
    const info = await withNode(ctx, node, (redis) => queryInfo(redis, "replication"));
    const { linkUp, masterHost, masterPort } = getReplicationInfo(info);
    return linkUp === true && masterHost === master.host && masterPort === master.port;
  } catch {
    return false;
  }
}

/** The cluster as a drill must find it, or a refusal with everything that is missing. */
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
  throw new VedetteError(`${action}: the cluster is not whole; nothing was touched\n${list}`, {
    next: "vedette up, then vedette health",
  });
}
