import type { OperationStatus, Snapshot } from "../cluster/snapshot.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../operations/context.ts";
import { PendingDemotion } from "../operations/actions/promotion/pending-demotion.ts";
import { RedisError } from "../redis/redis-error.ts";
import type { NodeId, SentinelNode, Topology } from "../topology/model.ts";
import {
  applyMasterDecision,
  markMasterDemoted,
  listReplacedMasters,
  applySnapshotToMasterState,
  createStaleMasterState,
  getMajorityDecision,
  type StaleMasterState,
  type MasterDecision,
  type SentinelMasterReply,
} from "./rival-masters.ts";
import { queryNodeBatch, type ObserveOptions } from "../cluster/ask.ts";
import { parseMasterAddress, parseSentinelMaster } from "../redis/sentinel-replies.ts";

/** How long after a refused connection the node is tried again, and after a script that keeps it busy: ms. */
const RETRY_DELAY_MS = 50;
const BUSY_RETRY_DELAY_MS = 5;
/** Longer than its last writes take to be read; should we end meanwhile, it is as before: ms. */
const FENCE_MS = 10_000;

export interface SplitBrainGuardEvents {
  /**
   * A master that lives was replaced, and is about to be told. What is given back is done once the node takes no more writes,
   * and before it follows: for what it has in memory alone.
   */
  onMasterReplaced(node: NodeId, epoch: number): (() => Promise<void>) | null;
  /** A master that had been replaced has woken, or come back into reach, and follows the new one. */
  onDemoted(node: NodeId, decision: MasterDecision): void;
}

/**
 * Sees to it that a master which was replaced takes no more writes.
 *
 * Left to Sentinel, one that wakes from a freeze or comes back into reach goes on as a master for four publish periods
 * and an INFO period, some 10 s, and clients that kept their connections lose all that they write. So the Sentinels'
 * decision is left for it to read before anything else.
 */
export class SplitBrainGuard {
  private state: StaleMasterState;
  private readonly demotions: ReadonlyMap<NodeId, PendingDemotion>;
  /** The decision that a node is being told. */
  private readonly demoting = new Map<NodeId, MasterDecision>();
  /** The epoch of the last decision that was sent to each. */
  private readonly sentEpochs = new Map<NodeId, number>();
  private closed = false;

  constructor(
    private readonly ctx: Context,
    recorded: MasterDecision | null,
    private readonly events: SplitBrainGuardEvents,
  ) {
    const { nodes } = ctx.topology.redis;
    this.demotions = new Map(nodes.map((node) => [node.id, new PendingDemotion(ctx, node)]));
    this.state = createStaleMasterState([...this.demotions.keys()], recorded);
  }

  /** Learns from a look, and keeps a connection to every node that answers. */
  onSnapshot(snapshot: Snapshot): void {
    this.state = applySnapshotToMasterState(this.state, snapshot);
    const responsive = snapshot.nodes.filter(({ state }) => state === "up").map(({ node }) => node);
    const undelivered = listReplacedMasters(this.state).filter(
      (id) => responsive.includes(id) && this.demoting.has(id),
    );
    // It answers and has not heard: what was sent is on its way through a network that was cut.
    for (const id of undelivered) this.demotions.get(id)?.withdraw();
    for (const id of responsive) void this.demotions.get(id)?.prepare();
    const decision = getMajorityDecision(this.ctx.topology, snapshot.sentinels);
    if (decision !== null) this.enforceDecision(decision, snapshot.operation);
  }

  /** A Sentinel has announced another master: asks whether a majority agrees. */
  async onMasterAnnounced(): Promise<void> {
    const { topology, access, clock, pool, runtime } = this.ctx;
    const options = { access, clock, timeoutMs: QUERY_TIMEOUT_MS, ...(pool && { pool }) };
    const [decision, operation] = await Promise.all([
      queryMajorityDecision(topology, options),
      runtime.store.getOperation(),
    ]);
    if (decision !== null) this.enforceDecision(decision, operation);
  }

  /** Tells every other node that still acts as master to follow the one that was decided on. */
  enforceDecision(decision: MasterDecision, operation: OperationStatus | null): void {
    this.state = applyMasterDecision(this.state, decision);
    // A switchover demotes the old master itself, once its last write is accounted for.
    if (operation?.kind === "move-master") return;
    for (const id of listReplacedMasters(this.state)) void this.demoteWithRetry(id);
  }

  close(): void {
    this.closed = true;
    for (const demotion of this.demotions.values()) demotion.close();
  }

  /** Never rejects. Ends when the node obeys, turns out to be no master any more, or is told of a later decision. */
  private async demoteWithRetry(id: NodeId): Promise<void> {
    const decision = this.state.latestDecision;
    if (decision === null || this.demoting.get(id)?.epoch === decision.epoch) return;
    this.demoting.set(id, decision);
    const beforeDemotion = this.events.onMasterReplaced(id, decision.epoch);
    const isStillNeeded = () =>
      !this.closed && this.demoting.get(id) === decision && listReplacedMasters(this.state).includes(id);
    while (isStillNeeded()) {
      const error = await this.tryDemote(id, decision, beforeDemotion);
      if (error === null && isStillNeeded()) {
        this.state = markMasterDemoted(this.state, id);
        this.events.onDemoted(id, decision);
      } else if (error !== null) {
        // A script keeps it busy: the moment it has ended, clients are served again.
        await this.ctx.clock.sleep(error.reply === "BUSY" ? BUSY_RETRY_DELAY_MS : RETRY_DELAY_MS);
      }
    }
    if (this.demoting.get(id) === decision) this.demoting.delete(id);
  }

  /** Null once the node follows the master that was decided on. */
  private async tryDemote(
    id: NodeId,
    { master, epoch }: MasterDecision,
    beforeDemotion: (() => Promise<void>) | null,
  ): Promise<RedisError | null> {
    const newMaster = this.ctx.topology.redis.nodes.find((node) => node.id === master);
    const demotion = this.demotions.get(id);
    try {
      if (beforeDemotion !== null) {
        await (
          await demotion?.fence(FENCE_MS)
        )?.applied;
        await beforeDemotion();
      }
      const command = newMaster && (await demotion?.demote(newMaster));
      if (this.sentEpochs.get(id) !== epoch)
        this.ctx.report(`${id}: is told that ${master} was named in its place (config epoch ${epoch})`);
      this.sentEpochs.set(id, epoch);
      await command?.applied;
      return null;
    } catch (error) {
      if (error instanceof RedisError) return error;
      throw error;
    }
  }
}

/** Asks the Sentinels, and returns as soon as a majority agrees: one that hangs keeps nobody waiting. Null without one. */
async function queryMajorityDecision(
  topology: Topology,
  options: ObserveOptions,
): Promise<MasterDecision | null> {
  const replies: SentinelMasterReply[] = [];
  const queries = topology.sentinel.nodes.map(async (node) => {
    replies.push(await querySentinelMaster(topology.name, node, options));
    return getMajorityDecision(topology, replies) ?? Promise.reject(new Error("no majority yet"));
  });
  return Promise.any(queries).catch(() => null);
}

async function querySentinelMaster(
  name: string,
  node: SentinelNode,
  options: ObserveOptions,
): Promise<SentinelMasterReply> {
  const commands = [
    ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name],
    ["SENTINEL", "MASTER", name],
  ] satisfies [string, ...string[]][];
  const result = await queryNodeBatch(node, commands, options);
  if ("error" in result) return { master: null, epoch: null };
  const [address, entry] = result.replies;
  return { master: parseMasterAddress(address), epoch: parseSentinelMaster(entry)?.configEpoch ?? null };
}
