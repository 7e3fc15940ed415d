import { neededReplicas } from "../topology/durability.ts";
import { pauseSentence } from "../cluster/pause.ts";
import { votesNeeded } from "../cluster/replaceable.ts";
import type { RedisSeen, SentinelSeen, Snapshot } from "../cluster/snapshot.ts";
import { isAway, rivals } from "../cluster/stale.ts";
import { sameNode } from "../cluster/view.ts";
import { nodeAt, type NodeId, type Topology } from "../topology/model.ts";

/**
 * Whether the steward asks Sentinel for a failover at once.
 *
 * Sentinel waits for down-after because silence is ambiguous; the end of a process is not. Only the runtime's report of
 * it counts (`MasterWatch.ended`): a refused connection may be a firewall's. A forced failover needs no votes, so nothing
 * else may be under way: in every doubt the case is left to Sentinel's own pace, which ends in the same place.
 */
export interface MasterDeath {
  /** The node that the last calm look showed as master. */
  master: NodeId;
  /** The config epoch of that look. */
  epoch: number | null;
  /** The user wants the node up: it did not end on request. */
  wanted: boolean;
  /** An operation that held the lease when the process ended. */
  operation: string | null;
  /** We were frozen, or our clock jumped. */
  tilted: boolean;
}

/**
 * Longer than a failover that was asked for takes until it is spread: ms. A master that hung and then ended is about to
 * be taken for down; a Sentinel that is elected meanwhile would lead a second failover beside the one asked for.
 */
const AHEAD_OF_SENTINEL_MS = 400;

/** `wait`: it may be asked within a few of Sentinel's ticks. */
export type FastDecision = { do: "ask"; sentinel: NodeId } | { do: "wait" | "skip"; why: string };

/**
 * Judges a death by a look that was taken after it.
 *
 * @param prepared the Sentinel that was made to poll the replicas: another one might promote one that has less
 */
export function decideFastFailover(
  topology: Topology,
  death: MasterDeath,
  now: Snapshot,
  prepared?: NodeId,
): FastDecision {
  const why =
    ourOwnState(topology, death) ??
    held(now) ??
    whatTheSentinelsSay(topology, death, now) ??
    whyNobodyCanTakeOver(now, death.master) ??
    whatConfirmedNeeds(topology, now, death.master);
  if (why !== null) return { do: "skip", why };
  const busy = now.sentinels.find((each) => hasJustPromoted(topology, death.master, each));
  if (busy !== undefined && mayPoint(topology, busy))
    return { do: "wait", why: `${busy.node} still has the replicas follow ${death.master}` };
  const free = now.sentinels.filter(
    (each) => canAct(each) && each !== busy && each.node === (prepared ?? each.node),
  );
  if (free.length === 0) return { do: "skip", why: "no Sentinel is free to lead" };
  // Clients ask the Sentinels in order: the one that is busy with the failover should be the last they meet.
  const asked = free.findLast((each) => hasPolledSuccessor(topology, each, now));
  return asked === undefined
    ? { do: "wait", why: "no Sentinel that is free to lead has polled a replica that may be promoted" }
    : { do: "ask", sentinel: asked.node };
}

function ourOwnState(topology: Topology, death: MasterDeath): string | null {
  if (!topology.failover.fast) return "fastFailover is off";
  if (!death.wanted) return "the master was stopped on request";
  if (death.operation !== null) return `\`${death.operation}\` is at work`;
  return death.tilted ? "we were frozen or the clock jumped" : null;
}

function held({ pause, observedAt }: Snapshot): string | null {
  return pause === null ? null : pauseSentence(pause, observedAt);
}

function whatTheSentinelsSay(topology: Topology, death: MasterDeath, now: Snapshot): string | null {
  const heard = now.sentinels.filter(canAct);
  if (heard.length < votesNeeded(topology, now.sentinels)) return `only ${heard.length} Sentinels can act`;
  for (const each of heard) {
    if (hasJustPromoted(topology, death.master, each)) continue;
    if (each.masterNode !== death.master) return `${each.node} names another master`;
    if (each.epoch !== death.epoch) return `${each.node} is at another epoch`;
    const flag = each.flags.find((flag) => ["s_down", "o_down", "failover_in_progress"].includes(flag));
    if (flag !== undefined) return `${each.node} has seen it already (${flag})`;
    const [rival] = rivals(topology, each);
    if (rival !== undefined) return `${rival.host}:${rival.port}, which is not ours, might be promoted`;
    if ((each.downAfterMs ?? Infinity) - (each.silentMs ?? 0) < AHEAD_OF_SENTINEL_MS)
      return `it was silent before: ${each.node} takes it for down any moment`;
  }
  return null;
}

/** In TILT one neither leads a failover nor goes on with one. */
function canAct({ up, tilt }: SentinelSeen): boolean {
  return up && !tilt;
}

/**
 * A Sentinel that has just heard of another master knows the replicas by their addresses alone (sentinelResetMasterAndChangeAddress), and answers
 * NOGOODSLAVE until it has connected to them and has their INFO.
 */
function hasPolledSuccessor(topology: Topology, { replicas }: SentinelSeen, now: Snapshot): boolean {
  const polled = replicas.filter(({ runId, flags }) => runId !== null && !isAway(flags));
  return now.nodes
    .filter(mayTakeOver)
    .some((node) => polled.some((entry) => sameNode(topology, entry, node)));
}

function mayTakeOver({ state, role, priority }: RedisSeen): boolean {
  return state === "up" && role === "replica" && (priority ?? 0) > 0;
}

/**
 * Whether it leads the failover that made this node master, and has not come to its end. It cannot now: it waits for the
 * node that is dead (sentinelFailoverDetectEnd), and would refuse to lead another one (INPROG). What it has decided says that
 * it knows of no other master, so it counts among those that agree.
 */
function hasJustPromoted(
  topology: Topology,
  master: NodeId,
  { flags, watches, replicas }: SentinelSeen,
): boolean {
  if (!flags.includes("failover_in_progress") || watches === master) return false;
  const promoted = replicas.find((each) => each.flags.includes("promoted"));
  return promoted !== undefined && nodeAt(topology, promoted.host, promoted.port)?.id === master;
}

/**
 * Whether it may yet send a replica after the node that it has promoted: an order that would undo the next promotion, were
 * it to come after that. It has as many places as parallel-syncs, and none becomes free once the node is dead
 * (sentinelFailoverReconfNextSlave). Before it has seen the promotion it sends none.
 */
function mayPoint(
  topology: Topology,
  { masterNode, watches, replicas, parallelSyncs }: SentinelSeen,
): boolean {
  if (masterNode === watches) return false;
  const has = (...flags: string[]) =>
    replicas.filter((each) => each.flags.some((flag) => flags.includes(flag))).length;
  const told = has("reconf_sent", "reconf_inprog");
  const settled = has("promoted", "reconf_sent", "reconf_inprog", "reconf_done", "disconnected");
  return settled < replicas.length && told < (parallelSyncs ?? topology.sentinel.parallelSyncs);
}

function whyNobodyCanTakeOver(now: Snapshot, master: NodeId): string | null {
  const seen = now.nodes.find((each) => each.node === master);
  if (seen?.state === "up" || seen?.state === "loading") return "the master answers";
  return now.nodes.some(mayTakeOver) ? null : "no replica may be promoted";
}

/**
 * A confirmed write is on as many replicas as make a majority with the master. One of those that are left has it for
 * certain only if no more are missing than can do without.
 */
function whatConfirmedNeeds(topology: Topology, now: Snapshot, master: NodeId): string | null {
  if (topology.durability !== "confirmed") return null;
  const all = topology.redis.nodes.length - 1;
  const needed = all - neededReplicas("confirmed", all) + 1;
  const seen = now.nodes.filter(
    ({ node, state, role, offset }) =>
      node !== master && state === "up" && role === "replica" && offset !== null,
  );
  if (seen.length >= needed) return null;
  return `durability is confirmed, and only ${seen.length} of ${needed} replicas show what they have`;
}
