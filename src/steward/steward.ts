import { acting } from "../cluster/view.ts";
import { unsettled } from "../cluster/settled.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { requireNode, type Context } from "../operations/context.ts";
import { look } from "../operations/look.ts";
import { MOVED } from "../operations/history/failover-reasons.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import { mendedCompanions } from "../operations/actions/companions.ts";
import { concludeAbandoned } from "../operations/actions/switchover/conclude-switchover.ts";
import { shortenInfoPeriod } from "../operations/actions/sentinel-timing/sentinel-periods.ts";
import { whyCompanionEnded, whyEnded } from "../operations/reasons.ts";
import type { Positions } from "../runtimes/records.ts";
import { nodeAt, type NodeId } from "../topology/model.ts";
import { needsFreshest, provenFreshest, notePositions, saysMore } from "./positions.ts";
import { WakeableSleep } from "./wakeable-sleep.ts";
import { configure } from "./configure.ts";
import { Decisions, type DecisionEvents } from "./decisions.ts";
import { currentPause, TimingKeeper } from "./timing-keeper.ts";
import { LostWritesKeeper } from "./lost-writes-keeper.ts";
import { MasterWatch } from "./master-watch.ts";
import { repairs, trackRepairs, type PendingRepair, type Repair } from "./repairs.ts";
import type { Spread } from "./spreader.ts";
import { Supervisor, type FailingSince } from "./supervisor.ts";
import { onRequest, UnrecordedMoves } from "./unrecorded-moves.ts";

/** The steward's needs of the place where the nodes run, beside the runtime interface. */
export interface StewardPlace {
  /** False once another steward, or nobody, holds the cluster: then we stop. */
  stillOurs(): boolean;
  endingOf(node: NodeId, pid: number | null): string | null;
  readPositions(): Positions | null;
  writePositions(positions: Positions): void;
  noteFailing(node: NodeId, why: string, nextTryAt: number | null): void;
  noteHolds(node: NodeId): void;
  rotateLogs(): void;
  /** Told after each look at the whole cluster. */
  looked?(snapshot: Snapshot): void;
}

/** How often processes are looked at, and how often the whole cluster: ms. */
const PASS_MS = 500;
const LOOK_MS = 1_000;
/** While the cluster is whole there is less to see, and looking is most of what the steward costs: ms. */
const CALM_LOOK_MS = 2_000;
const HOUSEKEEPING_MS = 10_000;

/** A pass that comes this late means that we were frozen or the clock jumped: then everybody looks dead. */
const TILT_MS = 3_000;

/**
 * The steward: watches every process and the whole cluster, brings back what ended, writes down what happened.
 *
 * It decides nothing about who is master. As Sentinel does, it observes always and acts conditionally: after a
 * freeze of its own it looks once more before it acts.
 */
export class Steward {
  private readonly supervisor: Supervisor;
  private readonly companions: Supervisor;
  private readonly masterWatch: MasterWatch;
  private readonly timing: TimingKeeper;
  private readonly decisions: Decisions;
  /** Ends the rest between two passes. */
  private readonly rest: WakeableSleep;
  private masterMayHaveEnded = false;
  private readonly moves: UnrecordedMoves;
  private readonly lostWrites: LostWritesKeeper;
  private snapshot: Snapshot | null = null;
  private pendingRepairs: PendingRepair[] = [];
  private positions: Positions | null;
  private lastPass: number;
  private lastLook = -Infinity;
  private lookEveryMs = LOOK_MS;
  private lastPids = "";
  private lastHousekeeping = -Infinity;

  constructor(
    private readonly ctx: Context,
    private readonly place: StewardPlace,
  ) {
    this.positions = place.readPositions();
    this.lastPass = ctx.clock.monotonic();
    this.rest = new WakeableSleep(ctx.clock);
    this.masterWatch = new MasterWatch(ctx);
    this.timing = new TimingKeeper(ctx);
    this.moves = new UnrecordedMoves(ctx.runtime.store);
    this.lostWrites = new LostWritesKeeper(ctx, this.positions);
    const { master, epoch } = this.positions ?? { master: null, epoch: -1 };
    this.decisions = new Decisions(ctx, master === null ? null : { master, epoch }, this.decisionEvents());
    const endingOf = (node: NodeId, pid: number | null) => place.endingOf(node, pid);
    const { runtime } = ctx;
    const own = { endingOf, wordsOf: (node: NodeId) => whyEnded(runtime, node) };
    const beside = { endingOf, wordsOf: (node: NodeId) => whyCompanionEnded(runtime, node) };
    this.supervisor = new Supervisor(ctx, this.supervisorEvents(), own);
    this.companions = new Supervisor(ctx, this.supervisorEvents(), beside, mendedCompanions(ctx));
  }

  /** Runs until `signal` aborts or the cluster is no longer ours. */
  async run(signal: AbortSignal): Promise<void> {
    this.remember({ kind: "steward", cause: "started" });
    while (!signal.aborted && this.place.stillOurs()) {
      await this.pass();
      await this.rest.sleep(PASS_MS, signal);
    }
    this.decisions.close();
    if (this.place.stillOurs()) this.remember({ kind: "steward", cause: "stopped" });
  }

  /** Told that something has happened to a node's process. */
  processChanged(): void {
    this.rest.wake();
  }

  /** Told that a kept connection has ended. Only a hint: what counts is whether the process is there. */
  connectionEnded(host: string, port: number): void {
    if (nodeAt(this.ctx.topology, host, port)?.id === this.snapshot?.master?.node)
      this.masterMayHaveEnded = true;
    this.rest.wake();
  }

  /** The master has moved: until we have looked we would not know its successor's death for what it is. */
  private lookSoon(): void {
    this.lastLook = -Infinity;
    this.rest.wake();
  }

  private async pass(): Promise<void> {
    const now = this.ctx.clock.monotonic();
    const tilted = now - this.lastPass > TILT_MS;
    if (tilted) this.ctx.report("was frozen or the clock jumped: looks again before it acts");
    try {
      const processes = await this.processes();
      await this.react(processes, tilted);
      const pids = processes.map((each) => each.pid).join();
      if (tilted || pids !== this.lastPids || now - this.lastLook >= this.lookEveryMs)
        await this.lookAround(processes, tilted);
      this.lastPids = pids;
      const mayAct = (await currentPause(this.ctx)) === null && !tilted && this.snapshot !== null;
      await this.supervisor.pass(processes, this.snapshot, mayAct);
      const beside =
        this.snapshot?.companions.filter((each) => (each.missing ?? each.blocked) === null) ?? [];
      await this.companions.pass(beside, null, mayAct);
      if (now - this.lastHousekeeping >= HOUSEKEEPING_MS) {
        this.lastHousekeeping = now;
        this.place.rotateLogs();
      }
    } catch (error) {
      // A full disk must not end supervision.
      this.ctx.report(`this pass failed: ${explain(error)}`);
    }
    // A pass that takes long because it waits for others is no freeze of ours.
    this.lastPass = this.ctx.clock.monotonic();
  }

  private processes(): Promise<NodeProcess[]> {
    const isEnding = this.masterMayHaveEnded;
    this.masterMayHaveEnded = false;
    return isEnding ? this.masterWatch.lastMoments() : this.ctx.runtime.inspect();
  }

  private async react(processes: readonly NodeProcess[], tilted: boolean): Promise<void> {
    const reaction = await this.masterWatch.react(processes, tilted);
    if (reaction === null) return;
    this.lastLook = -Infinity;
    const { from } = reaction;
    if ("left" in reaction) {
      this.ctx.report(`the master ${from} has ended; left to Sentinel's own pace: ${reaction.left}`);
      return;
    }
    const { promoted: to, epoch, askedAt, durationsMs } = reaction.promotion;
    this.moves.tell(to, epoch);
    this.remember({
      kind: "failover",
      from,
      to,
      epoch,
      askedAt,
      durationsMs,
      candidates: reaction.candidates,
      cause: "master process died; failover started immediately",
    });
  }

  private async lookAround(processes: readonly NodeProcess[], tilted: boolean): Promise<void> {
    const startedAt = this.ctx.clock.monotonic();
    this.lastLook = startedAt;
    const snapshot = await look(this.ctx);
    this.decisions.note(snapshot);
    await this.noticeMaster(snapshot);
    this.lostWrites.looked(snapshot);
    const before = this.snapshot;
    this.snapshot = snapshot;
    this.place.looked?.(snapshot);
    this.masterWatch.note(snapshot, processes);
    this.lookEveryMs = unsettled(this.ctx.topology, snapshot).length === 0 ? CALM_LOOK_MS : LOOK_MS;
    await this.notePositions(snapshot);
    const due = await this.findDueRepairs(snapshot, startedAt, tilted);
    // An operation sets priorities and periods of its own and takes them back.
    if (!tilted && snapshot.operation === null) await this.timing.keep(snapshot);
    if (!tilted && acting(snapshot.operation) === null && snapshot.pause === null) {
      for (const repair of due) await this.repair(repair);
      await this.helpFreshest(before, snapshot);
    }
    if (tilted || snapshot.operation !== null) return;
    // A switchover whose command died: what it changed must not stay.
    const told = await concludeAbandoned(this.ctx, snapshot);
    if (told !== null) this.remember({ kind: "config", cause: told });
  }

  private async noticeMaster(snapshot: Snapshot): Promise<void> {
    const last = this.snapshot?.master?.node ?? this.positions?.master ?? null;
    const move = await this.moves.notice(last, snapshot);
    if (move === null) return;
    const { epoch } = snapshot;
    const candidates = this.masterWatch.candidates(move.from, move.to, this.snapshot) ?? undefined;
    this.remember({ kind: "failover", ...move, epoch, cause: MOVED, ...(candidates && { candidates }) });
  }

  private async notePositions(snapshot: Snapshot): Promise<void> {
    const next = notePositions(this.positions, snapshot, await this.ctx.runtime.dataSets());
    if (saysMore(this.positions, next)) this.place.writePositions(next);
    this.positions = next;
  }

  private async findDueRepairs(snapshot: Snapshot, startedAt: number, tilted: boolean): Promise<Repair[]> {
    const { topology, runtime, clock } = this.ctx;
    const held: NodeId[] = [];
    for (const { node, fenced } of snapshot.nodes) {
      // The start script keeps the fence during a restart hold. An unreadable hold counts as active.
      if (fenced && (await runtime.isHeld(node).catch(() => true))) held.push(node);
    }
    // The time that this process was frozen confirms nothing.
    const before = tilted ? [] : this.pendingRepairs;
    const observation = { startedAt, finishedAt: clock.monotonic() };
    const { pending, due } = trackRepairs(before, repairs(topology, snapshot, held), observation);
    this.pendingRepairs = pending;
    return due;
  }

  private async repair(repair: Repair): Promise<void> {
    await configure(this.ctx, repair.node, repair.settings);
    this.ctx.report(`${repair.node}: set ${repair.settings.join(" ")}: ${repair.why}`);
  }

  private async helpFreshest(before: Snapshot | null, snapshot: Snapshot): Promise<void> {
    if (!needsFreshest(this.ctx.topology, before, snapshot)) return;
    const records = await this.ctx.runtime.records();
    const freshest = provenFreshest(this.ctx.topology, snapshot, { ...records, positions: this.positions });
    for (const id of freshest) {
      const node = requireNode(this.ctx.topology, id);
      if (node.kind !== "redis") continue;
      await configure(this.ctx, id, ["replica-priority", String(node.priority)]);
      const cause = "may be promoted: by the recorded positions no surviving node holds newer data";
      this.remember({ kind: "config", node: id, epoch: snapshot.epoch, cause });
    }
    // By their last poll, which may be 10 s old, nobody may be promoted. `timing` takes it back.
    if (freshest.length > 0) await shortenInfoPeriod(this.ctx);
  }

  private decisionEvents(): DecisionEvents {
    return {
      lastLook: () => this.snapshot,
      isAsking: () => this.masterWatch.isAsking,
      announced: () => this.lookSoon(),
      spreading: (to, epoch) => this.moves.tell(to, epoch),
      spread: (done) => this.rememberSpread(done),
      replaced: (node, epoch) => this.lostWrites.replaced(node, epoch),
      obeyed: (node, { master, epoch }) => {
        this.lostWrites.obeyed(node);
        const cause = `still acted as master; now a replica of ${master}`;
        this.remember({ kind: "config", node, epoch, cause });
      },
    };
  }

  private rememberSpread({ leader, from, to, epoch, durationsMs }: Spread): void {
    const cause = `the Sentinels moved the master (${leader} led), and their decision was spread at once`;
    this.remember({ kind: "failover", from, to, epoch, durationsMs, cause });
    this.lookSoon();
  }

  private supervisorEvents() {
    return {
      down: (node: NodeId, cause: string) => this.remember({ kind: "node-down", node, cause }),
      up: (node: NodeId, pid: number) => this.remember({ kind: "node-up", node, cause: `pid ${pid}` }),
      failing: (node: NodeId, why: string, { nextTryAt, first }: FailingSince) => {
        if (first) this.remember({ kind: "gave-up", node, cause: why });
        this.place.noteFailing(node, why, nextTryAt);
      },
      holds: (node: NodeId) => this.place.noteHolds(node),
      failed: (node: NodeId, why: string) => this.ctx.report(`could not restart ${node}: ${why}`),
    };
  }

  private remember(event: Omit<HistoryEvent, "time" | "by">): void {
    // The state was deleted under us: it must not come back because we had something to write down.
    if (!this.place.stillOurs()) return;
    this.ctx.runtime.store
      .tell({ time: this.ctx.clock.now(), ...event, ...onRequest(event, this.snapshot), by: "steward" })
      .catch((error: unknown) => this.ctx.report(`could not write into the history: ${explain(error)}`));
    this.ctx.report(
      [event.kind, event.node, event.from && `${event.from} -> ${event.to}`, event.cause]
        .filter(Boolean)
        .join(" "),
    );
  }
}
