import { pollUntil } from "../clock.ts";
import { getActiveOperation } from "../cluster/view.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import type { HistoryCandidate } from "../runtimes/history.ts";
import { listPromotionCandidates } from "../operations/history/promotion-choice.ts";
import type { Context } from "../operations/context.ts";
import { observeWithoutLogs } from "../operations/look.ts";
import { requestFailover, type PromotionResult } from "../operations/actions/promotion/request-failover.ts";
import { refreshReplicaInfo } from "../operations/actions/promotion/refresh-replica-info.ts";
import { RedisError } from "../redis/redis-error.ts";
import type { Lease } from "../runtimes/cluster-store.ts";
import type { NodeId } from "../topology/model.ts";
import { decideFastFailover, type FastFailoverDecision, type MasterExit } from "./fast-failover.ts";

/** The outcome of a master's death: who was asked and what happened, or why it was left to Sentinel. */
export type MasterExitReaction =
  | { from: NodeId; promotion: PromotionResult; candidates: HistoryCandidate[] }
  /** `asked`: a Sentinel was asked, and what came of it is not known. */
  | { from: NodeId; skipReason: string; failoverRequested: boolean };

interface KnownMaster {
  master: NodeId;
  pid: number;
  epoch: number | null;
  snapshot: Snapshot;
}

/** Between the end of its connections and the end of a process: ms. A large one frees its memory meanwhile. */
const PROCESS_EXIT_TIMEOUT_MS = 250;
/** Long enough for the slowest failover that Sentinel may still bring to its end: ms. */
const RESTART_HOLD_MS = 30_000;
/** A Sentinel that has promoted a node has the replicas follow it in its next ticks: ms. */
const SENTINEL_READY_TIMEOUT_MS = 1_000;
/** Without spreading, Sentinel tells its peers after its next poll, 1 s at most: ms. */
const AGREEMENT_TIMEOUT_MS = 5_000;

/** Watches the process of the node that is master, and reacts to its end once. */
export class MasterWatcher {
  /** A Sentinel was asked for a failover from here, which is not over. */
  isRequestingFailover = false;
  private knownMaster: KnownMaster | null = null;
  private handledPid: number | null = null;

  constructor(private readonly ctx: Context) {}

  /** Learns from a look who is master and which process it is. */
  onSnapshot(snapshot: Snapshot, processes: readonly NodeProcess[]): void {
    const status = snapshot.nodes.find((each) => each.node === snapshot.master?.node);
    const pid = processes.find((each) => each.node === status?.node)?.pid ?? null;
    if (status?.state === "up" && status.role === "master" && pid !== null) {
      this.knownMaster = { master: status.node, pid, epoch: snapshot.epoch, snapshot };
    }
  }

  /**
   * The replicas that could be promoted in place of `from`, as they were in the last look before `to` was master;
   * null when we had not looked while `from` was.
   */
  getCandidates(from: NodeId, to: NodeId, latest: Snapshot | null): HistoryCandidate[] | null {
    if (this.knownMaster?.master !== from) return null;
    const { snapshot } = this.knownMaster;
    const latestPredatesPromotion = latest?.nodes.some((each) => each.node === to && each.role === "replica");
    return listPromotionCandidates(
      from,
      snapshot,
      latestPredatesPromotion === true && latest !== null ? latest : snapshot,
    );
  }

  /** The master whose process we saw alive and that has none now, or another one that nobody of us has started. */
  findExitedMaster(processes: readonly NodeProcess[]): NodeProcess | null {
    const process = processes.find((each) => each.node === this.knownMaster?.master);
    if (process === undefined || this.handledPid === this.knownMaster?.pid) return null;
    const replaced = this.ctx.runtime.restartsByItself && process.pid !== this.knownMaster?.pid;
    return process.state === "stopped" || replaced ? process : null;
  }

  /** All processes, once the master's has ended: it closes its connections a moment before it is gone. */
  async waitForMasterExit(): Promise<NodeProcess[]> {
    const { runtime, clock } = this.ctx;
    let processes = await runtime.inspect();
    const hasExited = async () =>
      this.findExitedMaster(processes) ?? void (processes = await runtime.inspect());
    await pollUntil(hasExited, { timeoutMs: PROCESS_EXIT_TIMEOUT_MS, intervalMs: 2, clock });
    return processes;
  }

  /** Reacts to the end of the master's process: null if there is none to react to. */
  async handleMasterExit(
    processes: readonly NodeProcess[],
    tilted: boolean,
  ): Promise<MasterExitReaction | null> {
    const process = this.findExitedMaster(processes);
    const { knownMaster } = this;
    if (process === null || knownMaster === null) return null;
    this.handledPid = knownMaster.pid;
    const operation = getActiveOperation(await this.ctx.runtime.store.getOperation());
    const { runtime, topology } = this.ctx;
    const holdEarly = runtime.restartsByItself && topology.failover.fast && operation === null;
    // It is being started again this very moment, and would be master again before anybody has decided.
    if (holdEarly) await this.holdRestart(knownMaster.master);
    const exit: MasterExit = {
      master: knownMaster.master,
      epoch: knownMaster.epoch,
      desired: process.wanted,
      // A drill makes the master fail to see what the cluster does, and this is part of it.
      operation: operation === null || operation.kind === "practise" ? null : operation.name,
      tilted,
    };
    const reaction = await this.attemptFailover(exit, operation !== null);
    if (holdEarly && "skipReason" in reaction && !reaction.failoverRequested)
      await this.ctx.runtime.releaseHold(knownMaster.master);
    if ("promotion" in reaction) this.recordNewMaster(reaction.promotion, processes, knownMaster.snapshot);
    return reaction;
  }

  /** The next look may come after its end, and would not know it for a master's. */
  private recordNewMaster(
    { promoted, epoch }: PromotionResult,
    processes: readonly NodeProcess[],
    snapshot: Snapshot,
  ): void {
    const pid = processes.find((each) => each.node === promoted)?.pid ?? null;
    if (pid !== null) this.knownMaster = { master: promoted, pid, epoch, snapshot };
  }

  private async attemptFailover(exit: MasterExit, isLeaseHeld: boolean): Promise<MasterExitReaction> {
    const { decision, now: snapshot } = await this.pollDecision(exit);
    if (decision.do !== "ask")
      return { from: exit.master, skipReason: decision.why, failoverRequested: false };
    const ready = await this.prepareSentinel(exit, decision.sentinel, snapshot);
    if ("skipReason" in ready)
      return { from: exit.master, skipReason: ready.skipReason, failoverRequested: false };
    return this.forceFailover(exit.master, decision.sentinel, ready, isLeaseHeld);
  }

  private async pollDecision(exit: MasterExit): Promise<{ decision: FastFailoverDecision; now: Snapshot }> {
    const { clock, topology } = this.ctx;
    const deadline = clock.monotonic() + SENTINEL_READY_TIMEOUT_MS;
    for (;;) {
      const snapshot = await observeWithoutLogs(this.ctx);
      const decision = decideFastFailover(topology, exit, snapshot);
      if (decision.do !== "wait" || clock.monotonic() > deadline) return { decision, now: snapshot };
      await clock.sleep(20);
    }
  }

  /** Has the Sentinel know whom to choose. If that took time, the Sentinels may have begun by themselves. */
  private async prepareSentinel(
    exit: MasterExit,
    sentinel: NodeId,
    snapshot: Snapshot,
  ): Promise<Snapshot | { skipReason: string }> {
    const { topology } = this.ctx;
    const refreshed = await refreshReplicaInfo(this.ctx, sentinel, snapshot);
    if (refreshed === snapshot) return snapshot;
    if (refreshed === null && topology.durability === "confirmed")
      return { skipReason: "durability is confirmed, and the Sentinel does not know who has the most data" };
    const later = await observeWithoutLogs(this.ctx);
    const decision = decideFastFailover(topology, exit, later, sentinel);
    return decision.do === "ask" ? later : { skipReason: decision.why };
  }

  private async forceFailover(
    from: NodeId,
    sentinel: NodeId,
    snapshot: Snapshot,
    isLeaseHeld: boolean,
  ): Promise<MasterExitReaction> {
    const { runtime } = this.ctx;
    let lease: Lease | null = null;
    this.isRequestingFailover = true;
    try {
      lease = isLeaseHeld ? null : await runtime.acquireLease(`failover of ${from}`, "repair");
      await this.holdRestart(from);
      const promotion = await requestFailover(this.ctx, sentinel, snapshot);
      await this.waitForAgreement(from);
      await runtime.releaseHold(from);
      return {
        from,
        promotion,
        candidates: listPromotionCandidates(from, this.knownMaster?.snapshot ?? null, snapshot),
      };
    } catch (error) {
      // A Sentinel that refused has begun nothing; after any other failure one may be under way, ours or its own.
      if (error instanceof RedisError && error.reply !== null) await runtime.releaseHold(from);
      return { from, skipReason: describeError(error), failoverRequested: isLeaseHeld || lease !== null };
    } finally {
      this.isRequestingFailover = false;
      await lease?.release();
    }
  }

  private async holdRestart(node: NodeId): Promise<void> {
    const { runtime, clock } = this.ctx;
    await runtime.hold(node, clock.now() + RESTART_HOLD_MS, "the Sentinels were asked to fail it over");
  }

  /** Until a majority names another master the old one could still be started as master. */
  private async waitForAgreement(from: NodeId): Promise<void> {
    await pollUntil(
      async () => ![null, undefined, from].includes((await observeWithoutLogs(this.ctx)).master?.node),
      {
        timeoutMs: AGREEMENT_TIMEOUT_MS,
        intervalMs: 20,
        clock: this.ctx.clock,
      },
    );
  }
}
