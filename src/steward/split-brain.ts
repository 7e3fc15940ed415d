import type { OperationSeen, Snapshot } from "../cluster/snapshot.ts";
import { ASK_DEADLINE_MS, type Context } from "../operations/context.ts";
import { PendingDemotion } from "../operations/actions/promotion/pending-demotion.ts";
import { RedisError } from "../redis/redis-error.ts";
import type { NodeId, SentinelNode, Topology } from "../topology/model.ts";
import {
  decided,
  obeyed,
  replacedMasters,
  seen,
  unseen,
  decisionOf,
  type RivalMasters,
  type Decision,
  type NamedBySentinel,
} from "./rival-masters.ts";
import { ask, type ObserveOptions } from "../cluster/ask.ts";
import { parseAddress, parseMaster } from "../redis/sentinel-replies.ts";

/** How long after a refused connection the node is tried again, and after a script that keeps it busy: ms. */
const TRY_AGAIN_MS = 50;
const BUSY_AGAIN_MS = 5;
/** Longer than its last writes take to be read; should we end meanwhile, it is as before: ms. */
const FENCE_MS = 10_000;

export interface GuardEvents {
  /**
   * A master that lives was replaced, and is about to be told. What is given back is done once the node takes no more writes,
   * and before it follows: for what it has in memory alone.
   */
  replaced(node: NodeId, epoch: number): (() => Promise<void>) | null;
  /** A master that had been replaced has woken, or come back into reach, and follows the new one. */
  obeyed(node: NodeId, decision: Decision): void;
}

/**
 * Sees to it that a master which was replaced takes no more writes.
 *
 * Left to Sentinel, one that wakes from a freeze or comes back into reach goes on as a master for four publish periods
 * and an INFO period, some 10 s, and clients that kept their connections lose all that they write. So the Sentinels'
 * decision is left for it to read before anything else.
 */
export class SplitBrainGuard {
  private rivals: RivalMasters;
  private readonly demotions: ReadonlyMap<NodeId, PendingDemotion>;
  /** The decision that a node is being told. */
  private readonly telling = new Map<NodeId, Decision>();
  /** The epoch of the last decision that was sent to each. */
  private readonly told = new Map<NodeId, number>();
  private closed = false;

  constructor(
    private readonly ctx: Context,
    recorded: Decision | null,
    private readonly events: GuardEvents,
  ) {
    const { nodes } = ctx.topology.redis;
    this.demotions = new Map(nodes.map((node) => [node.id, new PendingDemotion(ctx, node)]));
    this.rivals = unseen([...this.demotions.keys()], recorded);
  }

  /** Learns from a look, and keeps a connection to every node that answers. */
  note(snapshot: Snapshot): void {
    this.rivals = seen(this.rivals, snapshot);
    const answering = snapshot.nodes.filter(({ state }) => state === "up").map(({ node }) => node);
    const deaf = replacedMasters(this.rivals).filter((id) => answering.includes(id) && this.telling.has(id));
    // It answers and has not heard: what was sent is on its way through a network that was cut.
    for (const id of deaf) this.demotions.get(id)?.withdraw();
    for (const id of answering) void this.demotions.get(id)?.prepare();
    const decision = decisionOf(this.ctx.topology, snapshot.sentinels);
    if (decision !== null) this.decide(decision, snapshot.operation);
  }

  /** A Sentinel has announced another master: asks whether a majority agrees. */
  async announced(): Promise<void> {
    const { topology, access, clock, pool, runtime } = this.ctx;
    const options = { access, clock, deadlineMs: ASK_DEADLINE_MS, ...(pool && { pool }) };
    const [decision, operation] = await Promise.all([
      askForDecision(topology, options),
      runtime.store.operation(),
    ]);
    if (decision !== null) this.decide(decision, operation);
  }

  /** Tells every other node that still acts as master to follow the one that was decided on. */
  decide(decision: Decision, operation: OperationSeen | null): void {
    this.rivals = decided(this.rivals, decision);
    // A switchover demotes the old master itself, once its last write is accounted for.
    if (operation?.kind === "move-master") return;
    for (const id of replacedMasters(this.rivals)) void this.tell(id);
  }

  close(): void {
    this.closed = true;
    for (const order of this.demotions.values()) order.close();
  }

  /** Never rejects. Ends when the node obeys, turns out to be no master any more, or is told of a later decision. */
  private async tell(id: NodeId): Promise<void> {
    const decision = this.rivals.decided;
    if (decision === null || this.telling.get(id)?.epoch === decision.epoch) return;
    this.telling.set(id, decision);
    const before = this.events.replaced(id, decision.epoch);
    const stands = () =>
      !this.closed && this.telling.get(id) === decision && replacedMasters(this.rivals).includes(id);
    while (stands()) {
      const refusal = await this.order(id, decision, before);
      if (refusal === null && stands()) {
        this.rivals = obeyed(this.rivals, id);
        this.events.obeyed(id, decision);
      } else if (refusal !== null) {
        // A script keeps it busy: the moment it has ended, clients are served again.
        await this.ctx.clock.sleep(refusal.reply === "BUSY" ? BUSY_AGAIN_MS : TRY_AGAIN_MS);
      }
    }
    if (this.telling.get(id) === decision) this.telling.delete(id);
  }

  /** Null once the node follows the master that was decided on. */
  private async order(
    id: NodeId,
    { master, epoch }: Decision,
    before: (() => Promise<void>) | null,
  ): Promise<RedisError | null> {
    const to = this.ctx.topology.redis.nodes.find((node) => node.id === master);
    const demotion = this.demotions.get(id);
    try {
      if (before !== null) {
        await (
          await demotion?.fence(FENCE_MS)
        )?.obeyed;
        await before();
      }
      const order = to && (await demotion?.order(to));
      if (this.told.get(id) !== epoch)
        this.ctx.report(`${id}: is told that ${master} was named in its place (config epoch ${epoch})`);
      this.told.set(id, epoch);
      await order?.obeyed;
      return null;
    } catch (error) {
      if (error instanceof RedisError) return error;
      throw error;
    }
  }
}

/** Asks the Sentinels, and returns as soon as a majority agrees: one that hangs keeps nobody waiting. Null without one. */
async function askForDecision(topology: Topology, options: ObserveOptions): Promise<Decision | null> {
  const said: NamedBySentinel[] = [];
  const asked = topology.sentinel.nodes.map(async (node) => {
    said.push(await askOne(topology.name, node, options));
    return decisionOf(topology, said) ?? Promise.reject(new Error("no majority yet"));
  });
  return Promise.any(asked).catch(() => null);
}

async function askOne(name: string, node: SentinelNode, options: ObserveOptions): Promise<NamedBySentinel> {
  const questions = [
    ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name],
    ["SENTINEL", "MASTER", name],
  ] satisfies [string, ...string[]][];
  const heard = await ask(node, questions, options);
  if ("error" in heard) return { master: null, epoch: null };
  const [address, entry] = heard.replies;
  return { master: parseAddress(address), epoch: parseMaster(entry)?.configEpoch ?? null };
}
