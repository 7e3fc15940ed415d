import { until } from "../clock.ts";
import { acting } from "../cluster/view.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import type { Candidate } from "../runtimes/history.ts";
import { candidatesFor } from "../operations/history/promotion-choice.ts";
import type { Context } from "../operations/context.ts";
import { glance } from "../operations/look.ts";
import { requestFailover, type Promotion } from "../operations/actions/promotion/request-failover.ts";
import { refreshReplicaInfo } from "../operations/actions/promotion/refresh-replica-info.ts";
import { RedisError } from "../redis/redis-error.ts";
import type { Lease } from "../runtimes/cluster-store.ts";
import type { NodeId } from "../topology/model.ts";
import { decideFastFailover, type FastDecision, type MasterDeath } from "./fast-failover.ts";

/** The outcome of a master's death: who was asked and what happened, or why it was left to Sentinel. */
export type Reaction =
  | { from: NodeId; promotion: Promotion; candidates: Candidate[] }
  /** `asked`: a Sentinel was asked, and what came of it is not known. */
  | { from: NodeId; left: string; asked: boolean };

interface Known {
  master: NodeId;
  pid: number;
  epoch: number | null;
  seen: Snapshot;
}

/** Between the end of its connections and the end of a process: ms. A large one frees its memory meanwhile. */
const DYING_MS = 250;
/** Long enough for the slowest failover that Sentinel may still bring to its end: ms. */
const HOLD_MS = 30_000;
/** A Sentinel that has promoted a node has the replicas follow it in its next ticks: ms. */
const FREE_WITHIN_MS = 1_000;
/** Without spreading, Sentinel tells its peers after its next poll, 1 s at most: ms. */
const AGREEMENT_DEADLINE_MS = 5_000;

/** Watches the process of the node that is master, and reacts to its end once. */
export class MasterWatch {
  /** A Sentinel was asked for a failover from here, which is not over. */
  isAsking = false;
  private known: Known | null = null;
  private handledPid: number | null = null;

  constructor(private readonly ctx: Context) {}

  /** Learns from a look who is master and which process it is. */
  note(snapshot: Snapshot, processes: readonly NodeProcess[]): void {
    const seen = snapshot.nodes.find((each) => each.node === snapshot.master?.node);
    const pid = processes.find((each) => each.node === seen?.node)?.pid ?? null;
    if (seen?.state === "up" && seen.role === "master" && pid !== null) {
      this.known = { master: seen.node, pid, epoch: snapshot.epoch, seen: snapshot };
    }
  }

  /**
   * The replicas that could be promoted in place of `from`, as they were in the last look before `to` was master;
   * null when we had not looked while `from` was.
   */
  candidates(from: NodeId, to: NodeId, latest: Snapshot | null): Candidate[] | null {
    if (this.known?.master !== from) return null;
    const { seen } = this.known;
    const before = latest?.nodes.some((each) => each.node === to && each.role === "replica");
    return candidatesFor(from, seen, before === true && latest !== null ? latest : seen);
  }

  /** The master whose process we saw alive and that has none now, or another one that nobody of us has started. */
  ended(processes: readonly NodeProcess[]): NodeProcess | null {
    const process = processes.find((each) => each.node === this.known?.master);
    if (process === undefined || this.handledPid === this.known?.pid) return null;
    const replaced = this.ctx.runtime.restartsByItself && process.pid !== this.known?.pid;
    return process.state === "stopped" || replaced ? process : null;
  }

  /** All processes, once the master's has ended: it closes its connections a moment before it is gone. */
  async lastMoments(): Promise<NodeProcess[]> {
    const { runtime, clock } = this.ctx;
    let seen = await runtime.inspect();
    const ended = async () => this.ended(seen) ?? void (seen = await runtime.inspect());
    await until(ended, { deadlineMs: DYING_MS, everyMs: 2, clock });
    return seen;
  }

  /** Reacts to the end of the master's process: null if there is none to react to. */
  async react(processes: readonly NodeProcess[], tilted: boolean): Promise<Reaction | null> {
    const process = this.ended(processes);
    const { known } = this;
    if (process === null || known === null) return null;
    this.handledPid = known.pid;
    const operation = acting(await this.ctx.runtime.store.operation());
    const { runtime, topology } = this.ctx;
    const early = runtime.restartsByItself && topology.failover.fast && operation === null;
    // It is being started again this very moment, and would be master again before anybody has decided.
    if (early) await this.hold(known.master);
    const death: MasterDeath = {
      master: known.master,
      epoch: known.epoch,
      wanted: process.wanted,
      // A drill makes the master fail to see what the cluster does, and this is part of it.
      operation: operation === null || operation.kind === "practise" ? null : operation.name,
      tilted,
    };
    const reaction = await this.decide(death, operation !== null);
    if (early && "left" in reaction && !reaction.asked) await this.ctx.runtime.releaseHold(known.master);
    if ("promotion" in reaction) this.noteSuccessor(reaction.promotion, processes, known.seen);
    return reaction;
  }

  /** The next look may come after its end, and would not know it for a master's. */
  private noteSuccessor(
    { promoted, epoch }: Promotion,
    processes: readonly NodeProcess[],
    seen: Snapshot,
  ): void {
    const pid = processes.find((each) => each.node === promoted)?.pid ?? null;
    if (pid !== null) this.known = { master: promoted, pid, epoch, seen };
  }

  private async decide(death: MasterDeath, leased: boolean): Promise<Reaction> {
    const { decision, now } = await this.judge(death);
    if (decision.do !== "ask") return { from: death.master, left: decision.why, asked: false };
    const ready = await this.prepare(death, decision.sentinel, now);
    if ("left" in ready) return { from: death.master, left: ready.left, asked: false };
    return this.ask(death.master, decision.sentinel, ready, leased);
  }

  private async judge(death: MasterDeath): Promise<{ decision: FastDecision; now: Snapshot }> {
    const { clock, topology } = this.ctx;
    const end = clock.monotonic() + FREE_WITHIN_MS;
    for (;;) {
      const now = await glance(this.ctx);
      const decision = decideFastFailover(topology, death, now);
      if (decision.do !== "wait" || clock.monotonic() > end) return { decision, now };
      await clock.sleep(20);
    }
  }

  /** Has the Sentinel know whom to choose. If that took time, the Sentinels may have begun by themselves. */
  private async prepare(
    death: MasterDeath,
    sentinel: NodeId,
    now: Snapshot,
  ): Promise<Snapshot | { left: string }> {
    const { topology } = this.ctx;
    const judged = await refreshReplicaInfo(this.ctx, sentinel, now);
    if (judged === now) return now;
    if (judged === null && topology.durability === "confirmed")
      return { left: "durability is confirmed, and the Sentinel does not know who has the most data" };
    const later = await glance(this.ctx);
    const again = decideFastFailover(topology, death, later, sentinel);
    return again.do === "ask" ? later : { left: again.why };
  }

  private async ask(from: NodeId, sentinel: NodeId, now: Snapshot, leased: boolean): Promise<Reaction> {
    const { runtime } = this.ctx;
    let lease: Lease | null = null;
    this.isAsking = true;
    try {
      lease = leased ? null : await runtime.lease(`failover of ${from}`, "repair");
      await this.hold(from);
      const promotion = await requestFailover(this.ctx, sentinel, now);
      await this.agreed(from);
      await runtime.releaseHold(from);
      return { from, promotion, candidates: candidatesFor(from, this.known?.seen ?? null, now) };
    } catch (error) {
      // A Sentinel that refused has begun nothing; after any other failure one may be under way, ours or its own.
      if (error instanceof RedisError && error.reply !== null) await runtime.releaseHold(from);
      return { from, left: explain(error), asked: leased || lease !== null };
    } finally {
      this.isAsking = false;
      await lease?.release();
    }
  }

  private async hold(node: NodeId): Promise<void> {
    const { runtime, clock } = this.ctx;
    await runtime.hold(node, clock.now() + HOLD_MS, "the Sentinels were asked to fail it over");
  }

  /** Until a majority names another master the old one could still be started as master. */
  private async agreed(from: NodeId): Promise<void> {
    await until(async () => ![null, undefined, from].includes((await glance(this.ctx)).master?.node), {
      deadlineMs: AGREEMENT_DEADLINE_MS,
      everyMs: 20,
      clock: this.ctx.clock,
    });
  }
}
