import { readUntil, until } from "../../clock.ts";
import { mentions, unsettled } from "../../cluster/settled.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { nameAt } from "../../cluster/view.ts";
import { explain, VedetteError } from "../../errors.ts";
import { replicationInfo } from "../../redis/info.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { SETTLE_DEADLINE_MS } from "../plans/plan-up.ts";
import { awaitCluster } from "../actions/await-cluster.ts";
import { shortenInfoPeriod, setPeriods } from "../actions/sentinel-timing/sentinel-periods.ts";
import { writeGap, tenths, type FailoverMarks } from "./failover-marks.ts";
import type { Faults } from "./faults.ts";
import { spanMs, type DrillStep } from "./scenario.ts";
import type { DrillObserver } from "./observer.ts";
import { isCalm } from "./undo-fault.ts";
import { askInfo } from "../../redis/client.ts";
import { sameAddress } from "../../topology/names.ts";

/** Writes of each client before the fault: they show what is usual. */
const WARM_UP_WRITES = 60;
/** Writes of each client, more or less, after the cluster is whole: they show that it is usual again. */
const COOL_DOWN_WRITES = 25;
const COOL_DOWN_DEADLINE_MS = 10_000;

/** How long the Sentinels may take, with one failed attempt (they wait twice their timeout before the next): ms. */
export function failoverDeadlineMs(ctx: Context): number {
  const { downAfterMs, failoverTimeoutMs } = ctx.topology.sentinel;
  return downAfterMs + 3 * failoverTimeoutMs + 10_000;
}

/** The failure to cause, and the cluster to cause it in. */
export interface Ordeal {
  steps: readonly DrillStep[];
  before: Snapshot;
  master: RedisNode;
  doing: string;
}

/** Nodes that were not well before: their troubles are not of our making, and nobody waits for them. */
export function troubledNodes({ nodes, sentinels }: Snapshot): NodeId[] {
  return [
    ...nodes.filter(({ state, link }) => state !== "up" || link === "down" || link === "sync"),
    ...sentinels.filter((sentinel) => !sentinel.up),
  ].map(({ node }) => node);
}

/** The outcome of the steps. */
export interface Outcome {
  completed: boolean;
  missing: string[];
  marks: Pick<FailoverMarks, "switchedMs" | "reconfiguredMs" | "backMs">;
  /** When the master was made to fail, or whoever fails first: monotonic ms. */
  faultAt: number;
  /** Up to when acknowledged writes are in a backup: monotonic ms; null without one. */
  backedUpAt: number | null;
}

/** Runs the steps under an observer that watches, and takes every fault back whatever happens. */
export class DrillTrial {
  private readonly troubled: readonly NodeId[];
  private faultAt = Infinity;
  private hasMoved = false;
  private backedUpAt: number | null = null;
  private readonly marks: Outcome["marks"] = { switchedMs: null, reconfiguredMs: null, backMs: null };

  constructor(
    private readonly ctx: Context,
    private readonly ordeal: Ordeal,
    private readonly observer: DrillObserver,
    private readonly faults: Faults,
    private readonly signal: AbortSignal,
  ) {
    this.troubled = troubledNodes(ordeal.before);
  }

  async run(): Promise<Outcome> {
    const { observer, faults } = this;
    const { steps, doing } = this.ordeal;
    await observer.workload.warmUp(WARM_UP_WRITES, doing, this.signal);
    let completed = true;
    try {
      for (const step of steps) {
        completed = await this.take(step);
        if (!completed) break;
      }
    } catch (error) {
      await this.healAfter(error);
      throw error;
    }
    await faults.heal(false);
    const missing = await this.becomeWhole();
    return { completed, missing, marks: this.marks, faultAt: this.faultAt, backedUpAt: this.backedUpAt };
  }

  /** False when what the step waits for did not come true in time. */
  private async take(step: DrillStep): Promise<boolean> {
    if (step.do === "let-pass") {
      await this.ctx.clock.sleep(spanMs(step.span, this.ctx.topology.sentinel.downAfterMs), this.signal);
      this.signal.throwIfAborted();
      return true;
    }
    if (step.do === "await-other-master") return this.hasMoved || this.awaitOtherMaster();
    if (step.do === "back-up") {
      this.backedUpAt = await this.faults.backUp();
      return true;
    }
    await this.faults.prepare(step);
    this.noteFault(step);
    const applied = this.faults.apply(step);
    await (step.do === "switchover" ? this.markBeside(applied) : applied);
    return true;
  }

  /** A switchover goes on for a second or more after clients have moved: marks that were taken at its end would tell of that. */
  private async markBeside(switchover: Promise<void>): Promise<void> {
    let isOver = false;
    const over = Promise.allSettled([switchover]).then(() => (isOver = true));
    try {
      await this.wait(async () => isOver || this.otherMaster() !== null, failoverDeadlineMs(this.ctx));
      this.hasMoved = this.otherMaster() !== null && (await this.awaitOtherMaster());
    } finally {
      await over;
    }
    await switchover;
  }

  private noteFault(step: DrillStep): void {
    const now = this.ctx.clock.monotonic();
    this.observer.zeroAt = Math.min(this.observer.zeroAt, now);
    const first = this.faultAt === Infinity;
    const masterFails =
      "target" in step && step.target === "master" && ["kill", "stop", "hang"].includes(step.do);
    if (first || masterFails) this.faultAt = now;
  }

  private async awaitOtherMaster(): Promise<boolean> {
    const limitMs = failoverDeadlineMs(this.ctx);
    const named = await this.wait(async () => this.otherMaster(), limitMs);
    if (named === null) return false;
    this.marks.switchedMs = this.since();
    const wrote = async () =>
      writeGap(this.observer.workload.recent(), this.ordeal.master, this.faultAt).firstAfterMs !== null;
    const [took] = await Promise.all([this.wait(wrote, limitMs), this.othersFollow(named, limitMs)]);
    return took === true;
  }

  private otherMaster(): Address | null {
    const named = this.observer.namedMaster.majority();
    return sameAddress(named, this.ordeal.master) ? null : named;
  }

  private async othersFollow(master: Address, limitMs: number): Promise<void> {
    const promoted = nameAt(this.ctx.topology, master);
    const away = [promoted, this.ordeal.master.id, ...this.troubled];
    const others = this.ctx.topology.redis.nodes.filter(
      ({ id }) => !away.includes(id) && !this.faults.touches(id),
    );
    const following = await Promise.all(
      others.map((node) => this.wait(() => followsMaster(this.ctx, node, master), limitMs)),
    );
    if (following.every((each) => each === true)) this.marks.reconfiguredMs = this.since();
  }

  /** After an interruption or a failure; the error that led here is told together with what goes wrong now. */
  private async healAfter(error: unknown): Promise<void> {
    const { ctx } = this;
    try {
      await this.faults.heal(this.otherMaster() === null);
      ctx.report("every fault is taken back; waiting until there is a master that takes writes");
      await this.writableAgain();
    } catch (failure) {
      throw new VedetteError(`${explain(error)}; then ${explain(failure)}`, {
        cause: failure,
        next: "vedette up, then vedette status",
      });
    }
  }

  private async writableAgain(): Promise<void> {
    const { ctx, observer } = this;
    const healedAt = ctx.clock.monotonic();
    const deadlineMs = failoverDeadlineMs(ctx);
    const back = async () =>
      isCalm(await look(ctx)) && (observer.workload.lastAcknowledged()?.at ?? 0) > healedAt;
    const calm = await until(back, { deadlineMs, everyMs: 100, clock: ctx.clock });
    if (calm !== null) return this.faults.release();
    ctx.report(`no master takes writes after ${deadlineMs / 1000} s: type \`vedette status\``);
  }

  /** Waits until the cluster is whole, as it was before. Returns what is missing at the deadline. */
  private async becomeWhole(): Promise<string[]> {
    const { ctx, observer, troubled } = this;
    let missing: string[];
    await shortenInfoPeriod(ctx);
    try {
      ({ missing } = await awaitCluster(ctx, {
        missing: (now) => unsettled(ctx.topology, now).filter((line) => !mentions(line, troubled)),
        patienceMs: SETTLE_DEADLINE_MS,
        signal: this.signal,
      }));
      this.signal.throwIfAborted();
    } finally {
      await setPeriods(ctx);
    }
    if (missing.length > 0) return missing;
    this.marks.backMs = this.since();
    observer.tell({ node: null, kind: "heal", text: "the cluster is whole again", channel: null });
    const enough = observer.workload.acknowledged + COOL_DOWN_WRITES * observer.workload.clients;
    await this.wait(async () => observer.workload.acknowledged >= enough, COOL_DOWN_DEADLINE_MS);
    return [];
  }

  private since(): number {
    return tenths(this.ctx.clock.monotonic() - this.faultAt);
  }

  /** As `until`, but an interruption is an error. */
  private async wait<T>(condition: () => Promise<T | null | false>, deadlineMs: number): Promise<T | null> {
    const { clock } = this.ctx;
    const met = await until(condition, { deadlineMs, everyMs: 10, clock, signal: this.signal });
    this.signal.throwIfAborted();
    return met;
  }
}

/** The node is a replica of that master, with its link up. False when it does not answer. */
async function followsMaster(ctx: Context, node: RedisNode, master: Address): Promise<boolean> {
  try {
    const info = await withNode(ctx, node, (redis) => askInfo(redis, "replication"));
    const { linkUp, masterHost, masterPort } = replicationInfo(info);
    return linkUp === true && masterHost === master.host && masterPort === master.port;
  } catch {
    return false;
  }
}

/** The cluster as a drill must find it, or a refusal with everything that is missing. */
export async function proveHealth(ctx: Context, doing: string, deadlineMs: number): Promise<Snapshot> {
  const isWhole = (seen: Snapshot) => unsettled(ctx.topology, seen).length === 0;
  const snapshot = await readUntil(() => look(ctx), isWhole, { deadlineMs, everyMs: 100, clock: ctx.clock });
  const missing = unsettled(ctx.topology, snapshot);
  if (missing.length === 0) return snapshot;
  const list = missing.map((line) => `  ${line}`).join("\n");
  throw new VedetteError(`${doing}: the cluster is not whole; nothing was touched\n${list}`, {
    next: "vedette up, then vedette health",
  });
}
