import { acting } from "../cluster/view.ts";
import { pauseInForce, pauseSentence } from "../cluster/pause.ts";
import { until } from "../clock.ts";
import type { OperationSeen, Snapshot } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { requireNode, withNode, type Context } from "../operations/context.ts";
import { RoleWatch, COMMAND_DEADLINE_MS, spread } from "../operations/actions/promotion/spread.ts";
import type { HeardEvent } from "../operations/events/sentinel-events.ts";
import { parseMaster, parsePeriods } from "../redis/sentinel-replies.ts";
import { nodeAt, type NodeId, type SentinelNode } from "../topology/model.ts";
import { decidedBy, hear, NO_PROGRESS, type Decided, type SentinelProgress } from "./election.ts";
import { areEnough, decideSpreading, PROMOTION_DEADLINE_MS, type SentinelSaid } from "./spreading.ts";
import { PAUSE } from "../runtimes/notes.ts";

/** A failover that no operation of ours asked for and the steward carried on. Times are ms since it chose the replica. */
export interface Spread {
  leader: NodeId;
  from: NodeId | null;
  to: NodeId;
  epoch: number;
  durationsMs: { promoted: number; spread: number };
}

export interface SpreaderEvents {
  lastLook(): Snapshot | null;
  /** Whether the steward itself has asked for a failover that is under way. */
  isAsking(): boolean;
  /** Which failovers are ours to spread, where not all are. */
  concerns?(decided: Decided): boolean;
  /** Right before the others are told: from now on a look may show the new master. */
  spreading(to: NodeId, epoch: number): void;
  spread(done: Spread): void;
}

/**
 * Follows what each Sentinel tells, and when one that was elected has had its replica promoted, carries its decision
 * to the other Sentinels and replicas. Left to itself it would notice after its next INFO poll, up to 1 s later.
 */
export class Spreader {
  private readonly told = new Map<NodeId, SentinelProgress>();
  /** Leader and epoch: an attempt is taken up once. */
  private readonly taken = new Set<string>();

  constructor(
    private readonly ctx: Context,
    private readonly events: SpreaderEvents,
  ) {}

  hear({ sentinel, event }: HeardEvent): void {
    const told = hear(this.told.get(sentinel) ?? NO_PROGRESS, this.ctx.topology.name, event);
    this.told.set(sentinel, told);
    const decided = decidedBy(sentinel, told);
    if (decided === null || this.taken.has(keyOf(decided))) return;
    this.taken.add(keyOf(decided));
    if (this.events.concerns?.(decided) !== false) void this.carry(decided);
  }

  forget(sentinel: NodeId): void {
    this.told.delete(sentinel);
  }

  /** Never rejects: nobody waits for it. */
  private async carry(decided: Decided): Promise<void> {
    let why: string | null = null;
    try {
      const operation = acting(await this.ctx.runtime.store.operation());
      const name = `spreading of failover ${decided.epoch}`;
      const lease = operation === null ? await this.ctx.runtime.lease(name, "repair") : null;
      try {
        why = await this.carryUnder(decided, operation);
      } finally {
        await lease?.release();
      }
    } catch (error) {
      why = explain(error);
    }
    if (why === null) return;
    this.ctx.report(
      `${decided.leader} leads failover ${decided.epoch}; telling others is left to it: ${why}`,
    );
  }

  private async heldBy(operation: OperationSeen | null): Promise<string | null> {
    if (operation !== null && operation.kind !== "practise") return `\`${operation.name}\` is at work`;
    const now = this.ctx.clock.now();
    const pause = pauseInForce(await this.ctx.runtime.store.read(PAUSE), now);
    return pause === null ? null : pauseSentence(pause, now);
  }

  /** Null when it was spread, else why not. */
  private async carryUnder(decided: Decided, operation: OperationSeen | null): Promise<string | null> {
    const { ctx } = this;
    // Operations that ask for a failover spread it themselves, and so does the steward in a drill. A pod that a drill ends does not.
    const isTheirs = operation !== null && (operation.kind !== "practise" || this.events.isAsking());
    if (decided.asked && isTheirs) return `\`${operation.name}\` has asked for it`;
    const heardAt = ctx.clock.monotonic();
    const since = () => Math.round(ctx.clock.monotonic() - heardAt);
    const [said, promoted] = await Promise.all([this.askSentinels(decided), this.untilPromoted(decided)]);
    if (!promoted) return "it told of the promotion itself, or there was none";
    const promotedMs = since();
    // `test-failover` and drills make the master fail to see what the cluster does, and this is part of it.
    const held = await this.heldBy(operation);
    const before = this.events.lastLook();
    const decision = decideSpreading(ctx.topology, decided, { held, ageMs: since(), said, before });
    if (decision.do === "skip") return decision.why;
    const leader = requireNode(ctx.topology, decided.leader);
    const { id, promoted: to, others } = decision;
    this.events.spreading(to.id, decided.epoch);
    await spread(ctx, { leader, id, epoch: decided.epoch, promoted: to, others });
    const from = nodeAt(ctx.topology, decided.from.host, decided.from.port)?.id ?? null;
    const durationsMs = { promoted: promotedMs, spread: since() };
    this.events.spread({ leader: leader.id, from, to: to.id, epoch: decided.epoch, durationsMs });
    return null;
  }

  /** True once the chosen replica answers as master while its leader still stands by its choice. */
  private async untilPromoted(decided: Decided): Promise<boolean> {
    const { ctx } = this;
    const node = nodeAt(ctx.topology, decided.chosen.host, decided.chosen.port);
    if (node?.kind !== "redis") return false;
    const watch = new RoleWatch(ctx, node);
    const stands = () => {
      const now = decidedBy(decided.leader, this.told.get(decided.leader) ?? NO_PROGRESS);
      return now !== null && keyOf(now) === keyOf(decided);
    };
    const over = new AbortController();
    try {
      const role = async () => {
        if (!stands()) over.abort();
        return !over.signal.aborted && (await watch.isMaster());
      };
      const options = {
        deadlineMs: PROMOTION_DEADLINE_MS,
        everyMs: 5,
        clock: ctx.clock,
        signal: over.signal,
      };
      return (await until(role, options)) === true && stands();
    } finally {
      watch.close();
    }
  }

  /**
   * Resolves once the leader and a majority have answered; the list has later answers as they come. A machine that is lost takes a Sentinel
   * along with the master, and to wait for that one took as long as spreading saves.
   */
  private askSentinels({ leader }: Decided): Promise<SentinelSaid[]> {
    const { topology } = this.ctx;
    const said: SentinelSaid[] = [];
    return new Promise((resolve) => {
      const asking = topology.sentinel.nodes.map(async (node) => {
        said.push(await this.ask(node));
        if (areEnough(topology, said) && said.some((each) => each.node === leader)) resolve(said);
      });
      void Promise.allSettled(asking).then(() => resolve(said));
    });
  }

  private async ask(node: SentinelNode): Promise<SentinelSaid> {
    const { name } = this.ctx.topology;
    const [id, entry, debug] = await withNode(
      this.ctx,
      node,
      (redis) =>
        redis.callAll([
          ["SENTINEL", "MYID"],
          ["SENTINEL", "MASTER", name],
          ["SENTINEL", "DEBUG"],
        ]),
      COMMAND_DEADLINE_MS,
    );
    const master = parseMaster(entry);
    return {
      node: node.id,
      id: String(id),
      flags: master?.flags ?? [],
      epoch: master?.configEpoch ?? null,
      downAfterMs: master?.downAfterMs ?? null,
      quorum: master?.quorum ?? null,
      pingMs: parsePeriods(debug)?.ping ?? null,
    };
  }
}

function keyOf({ leader, epoch }: Decided): string {
  return `${leader} ${epoch}`;
}
