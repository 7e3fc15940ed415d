import { describeError } from "../../base/errors.ts";
import type { RunningOperationStatus, Snapshot } from "../../cluster/snapshot.ts";
import { QUERY_TIMEOUT_MS, type ObservingContext } from "../../engine/context.ts";
import { getRetryDelayMs, FrozenMasterDemoter } from "./promotion/pending-demotion.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { getSentinelMajority, type NodeId, type SentinelNode, type Topology } from "../../config/topology.ts";
import {
  applyPendingFailovers,
  applySentinelMajorityMaster,
  markMasterDemoted,
  listReplacedMasters,
  applySnapshotToMasterState,
  createStaleMasterState,
  getSentinelMajorityMaster,
  type StaleMasterState,
  type SentinelMajorityMaster,
  type SentinelMasterReply,
} from "./stale-master-decision.ts";
import { queryNodeBatch, type ObserveOptions } from "../../cluster/status/batch-query.ts";
import { parseMasterAddress, parseSentinelMaster } from "../../redis/sentinel-replies.ts";
import { ErrorDeduplicator } from "../../engine/supervisor-task.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { readFailoverLog } from "../../state/failover-log.ts";

export interface SplitBrainGuardEvents {
  /**
   * Called when a replaced master has resumed or become reachable again, and now replicates from the new
   * master.
   */
  onDemoted(node: NodeId, decision: SentinelMajorityMaster): void;
}

/**
 * Ensures that a replaced master accepts no more writes.
 *
 * With Sentinel alone, a master that resumes from a freeze or becomes reachable again stays master for four
 * publish periods plus one INFO period (about 10 s), and connected clients lose all writes in that time. The
 * guard therefore sends the demotion in advance, so that the node reads it before anything else.
 */
export class SplitBrainGuard {
  /** The open connection to each data node. */
  readonly demotions: ReadonlyMap<NodeId, FrozenMasterDemoter>;
  private state: StaleMasterState;
  /** The decision for which each node's demotion is in progress. */
  private readonly demoting = new Map<NodeId, SentinelMajorityMaster>();
  /** The epoch of the last decision sent to each node. */
  private readonly sentEpochs = new Map<NodeId, number>();
  private readonly errors = new ErrorDeduplicator((reason) => this.ctx.report(reason, { level: "error" }));
  private shouldLoadFailovers = true;
  private closed = false;

  constructor(
    private readonly ctx: ObservingContext,
    recorded: SentinelMajorityMaster | null,
    private readonly events: SplitBrainGuardEvents,
  ) {
    const { nodes } = ctx.topology.redis;
    this.demotions = new Map(nodes.map((node) => [node.id, new FrozenMasterDemoter(ctx, node)]));
    this.state = createStaleMasterState([...this.demotions.keys()], recorded);
  }

  /** Updates the state from a snapshot, and keeps a connection open to every reachable node. */
  onSnapshot(snapshot: Snapshot): void {
    // A master that has fenced itself still needs the demotion that is in progress.
    const nodes = snapshot.nodes.map((each) =>
      this.demoting.has(each.node) ? { ...each, fenced: false } : each,
    );
    this.state = applySnapshotToMasterState(this.state, { ...snapshot, nodes });
    if (this.shouldLoadFailovers) void this.loadPendingFailovers(snapshot);
    const responsive = snapshot.nodes.filter(({ state }) => state === "up").map(({ node }) => node);
    // A node that responds has not received its demotion if that is stuck on a connection from before a network
    // partition. TCP may deliver it minutes later, when the node is master again, so withdraw it even if another
    // process has demoted the node.
    for (const id of responsive) if (this.demoting.has(id)) this.demotions.get(id)?.withdraw();
    if (isInMinority(this.ctx.topology, snapshot)) this.cancelDemotions();
    for (const id of responsive) void this.demotions.get(id)?.prepare();
    const decision = getSentinelMajorityMaster(this.ctx.topology, snapshot.sentinels);
    if (decision !== null) this.enforceDecision(decision, snapshot.operation);
  }

  /**
   * Handles a Sentinel's announcement of a new master by checking whether a majority agrees. Logs a failure
   * instead of rejecting; the next observation enforces the decision.
   */
  async onMasterAnnounced(): Promise<void> {
    const { topology, access, clock, pool, runtime } = this.ctx;
    const options = { access, clock, timeoutMs: QUERY_TIMEOUT_MS, ...(pool && { pool }) };
    try {
      const [decision, operation] = await Promise.all([
        queryMajorityDecision(topology, options),
        runtime.store.getOperation(),
      ]);
      if (decision !== null) this.enforceDecision(decision, operation);
    } catch (error) {
      this.errors.reportOnce(`could not check the announced master: ${describeError(error)}`);
    }
  }

  /** Records a decision and demotes every replaced master to a replica of the decided one. */
  enforceDecision(decision: SentinelMajorityMaster, operation: RunningOperationStatus | null): void {
    this.state = applySentinelMajorityMaster(this.state, decision);
    // In a partial partition, a node can rejoin and be promoted while its demotion is still undelivered.
    const master = this.state.latestDecision?.master ?? decision.master;
    if (this.demoting.delete(master)) this.demotions.get(master)?.withdraw();
    // A switchover demotes the old master itself, after its last write is accounted for.
    if (operation?.kind === "move-master") return;
    for (const id of listReplacedMasters(this.state)) void this.demoteWithRetry(id);
  }

  /** Returns true while the guard demotes the node, whose write pause must then stay. */
  isDemoting(node: NodeId): boolean {
    return this.demoting.has(node);
  }

  close(): void {
    this.closed = true;
    for (const demotion of this.demotions.values()) demotion.close();
  }

  /** Lets the next observation continue the demotions of an earlier supervisor. Logs a failure instead of rejecting. */
  private async loadPendingFailovers(snapshot: Snapshot): Promise<void> {
    this.shouldLoadFailovers = false;
    try {
      const log = await readFailoverLog(this.ctx.runtime.store);
      this.state = applyPendingFailovers(this.state, log, snapshot);
    } catch (error) {
      this.shouldLoadFailovers = true;
      this.errors.reportOnce(`could not check for unfinished demotions; retrying: ${describeError(error)}`);
    }
  }

  /** Stops all demotions until the next decision, because the Sentinels may promote these nodes unobserved. */
  private cancelDemotions(): void {
    for (const id of this.demoting.keys()) this.demotions.get(id)?.withdraw();
    this.demoting.clear();
  }

  /**
   * Retries a node's demotion until it succeeds, the node is no longer a master, or a newer decision takes
   * over.
   */
  private async demoteWithRetry(id: NodeId): Promise<void> {
    const decision = this.state.latestDecision;
    const demotion = this.demotions.get(id);
    if (decision === null || demotion === undefined || this.demoting.get(id)?.epoch === decision.epoch)
      return;
    this.demoting.set(id, decision);
    const isReplaced = () => listReplacedMasters(this.state).includes(id);
    const isStillNeeded = () => !this.closed && this.demoting.get(id) === decision && isReplaced();
    let isDemoted = false;
    while (isStillNeeded()) {
      try {
        await this.demote(id, decision);
        isDemoted = true;
        if (!isStillNeeded()) break;
        this.state = markMasterDemoted(this.state, id);
        this.events.onDemoted(id, decision);
        this.errors.reset();
      } catch (error) {
        // Redis errors are expected from a node that is down or hung.
        if (!(error instanceof RedisError))
          this.errors.reportOnce(`${id}: could not demote it; retrying: ${describeError(error)}`);
        await this.ctx.clock.sleep(getRetryDelayMs(error));
      }
    }
    if (this.demoting.get(id) === decision) this.demoting.delete(id);
    // Another process has demoted the node, which the early pause would now keep from replicating. On the decided master, a switchover may rely on the pause.
    if (!isDemoted && !isReplaced() && this.state.latestDecision?.master !== id)
      await demotion.endWritePause();
  }

  /** Makes one attempt to demote a node. Resolves once it replicates from the decided master. */
  private async demote(id: NodeId, { master, epoch }: SentinelMajorityMaster): Promise<void> {
    const newMaster = this.ctx.topology.redis.nodes.find((node) => node.id === master);
    const command = newMaster && (await this.demotions.get(id)?.demote(newMaster));
    this.reportDemotion(id, { master, epoch });
    await command?.applied;
  }

  /** Logs the first command that is sent to a node for a decision. */
  private reportDemotion(id: NodeId, { master, epoch }: SentinelMajorityMaster): void {
    if (this.sentEpochs.get(id) !== epoch)
      this.ctx.report(
        `${id}: demoting it to a replica because ${master} replaced it as master (config epoch ${epoch})`,
        { level: "warn", node: id, epoch },
      );
    this.sentEpochs.set(id, epoch);
  }
}

/** Returns true if this supervisor runs on one of several hosts, and cannot reach a majority of the Sentinels. */
function isInMinority(topology: Topology, { sentinels }: Snapshot): boolean {
  const reachable = sentinels.filter(({ up }) => up).length;
  return RUNTIME_TRAITS[topology.runtime].hasServicesPerHost && reachable < getSentinelMajority(topology);
}

/**
 * Queries the Sentinels and returns as soon as a majority agrees, so that a hung Sentinel causes no delay.
 * Returns null without a majority.
 */
export async function queryMajorityDecision(
  topology: Topology,
  options: ObserveOptions,
): Promise<SentinelMajorityMaster | null> {
  const replies: SentinelMasterReply[] = [];
  const queries = topology.sentinel.nodes.map(async (node) => {
    replies.push(await querySentinelMaster(topology.name, node, options));
    return getSentinelMajorityMaster(topology, replies) ?? Promise.reject(new Error("no majority yet"));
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
