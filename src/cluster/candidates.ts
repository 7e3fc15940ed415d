import { nodeAt, type NodeId, type RedisNode, type Topology } from "../topology/model.ts";
import { isOlder } from "./compatibility.ts";
import { configured, listed, nameAt, sameNode, type Refusal, type View } from "./view.ts";
import type { RedisSeen, SentinelSeen, Snapshot } from "./snapshot.ts";
import { isAway } from "./stale.ts";

/** More than this would have to be caught up while writes are paused: bytes. */
export const MAX_BEHIND_BYTES = 10_000_000;

/** Would this Sentinel take the node, by what it has polled of it? */
export function accepts({ topology }: View, sentinel: SentinelSeen, node: RedisSeen): boolean {
  const entry = sentinel.replicas.find((replica) => sameNode(topology, replica, node));
  if (entry === undefined || entry.priority === 0) return false;
  return entry.linkUp && !isAway(entry.flags);
}

/** Why the master cannot be moved to this node now, or null when it can. */
export function unfit(view: View, id: NodeId): Refusal | null {
  const wanted = configured(view, id);
  const seen = view.snapshot.nodes.find((node) => node.node === id);
  if (wanted === null || seen === undefined) return notOne(view, id);
  if (view.master?.node === id) return { reason: `${id} is the master already`, next: "vedette status" };
  return (
    byItsConfiguration(wanted) ?? byItsState(seen) ?? byItsMaster(view, seen) ?? byTheSentinels(view, seen)
  );
}

function notOne({ topology }: View, id: NodeId): Refusal {
  const sentinel = topology.sentinel.nodes.some((node) => node.id === id);
  const names = topology.redis.nodes.map((node) => node.id);
  const reason = sentinel ? `${id} is a Sentinel` : `there is no node called ${id}`;
  return { reason, next: `the nodes are ${listed(names)}` };
}

function byItsConfiguration({ id, priority }: RedisNode): Refusal | null {
  if (priority > 0) return null;
  const reason = `${id} has replica-priority 0 in vedette.yaml: it must never be promoted`;
  return { reason, next: "choose another one with --to" };
}

function byItsState(seen: RedisSeen): Refusal | null {
  const id = seen.node;
  if (seen.state !== "up") return { reason: `${id} is ${seen.state}`, next: "vedette up" };
  if (seen.role !== "replica") return { reason: `${id} is no replica`, next: "vedette status" };
  if (seen.link === "sync")
    return { reason: `${id} is being synced just now`, next: "vedette status --watch" };
  if (seen.link !== "up") {
    return { reason: `${id} has no link to the master`, next: "vedette up, then vedette health" };
  }
  if ((seen.priority ?? 0) === 0) {
    return { reason: `${id} may not be promoted yet`, next: "wait a little: vedette status --watch" };
  }
  const behind = seen.lagBytes;
  if (behind === null || behind <= MAX_BEHIND_BYTES) return null;
  const reason = `${id} is ${behind} bytes behind; writes would be paused until it has caught up`;
  return { reason, next: "vedette status --watch, and try again when it is closer" };
}

/** After a failover a replica may go on for a while with the old master, and get its data through that. */
function byItsMaster({ topology, snapshot: { master } }: View, { node, follows }: RedisSeen): Refusal | null {
  if (master === null || follows === null || sameNode(topology, follows, master)) return null;
  return {
    reason: `${node} still follows ${nameAt(topology, follows)}`,
    next: "wait a little: vedette status --watch",
  };
}

function byTheSentinels(view: View, seen: RedisSeen): Refusal | null {
  const doubting = view.reachable.find((sentinel) => !accepts(view, sentinel, seen));
  if (doubting === undefined) return null;
  return {
    reason: `${doubting.node} has not found ${seen.node} fit to be promoted yet: Sentinels ask every ${view.topology.sentinel.periods.info / 1000} s`,
    next: "wait a little: vedette sentinel-status",
  };
}

/**
 * The node that would take over: as Sentinel chooses (sentinelSelectSlave: priority, then offset, then run id), but by what the
 * replicas say now, not by its last poll. Null when none is fit.
 */
export function bestCandidate(view: View): NodeId | null {
  return bestOf(view, fitIn(view));
}

/** The node that a switchover without `--to` moves the master to. Half way through an upgrade older replicas might not read what a newer one sends. */
export function bestOfOldest(view: View): NodeId | null {
  const fit = fitIn(view);
  const oldest = fit.filter((one) => !fit.some((other) => isOlder(other, one)));
  return bestOf(view, oldest);
}

function fitIn(view: View): RedisSeen[] {
  return view.snapshot.nodes.filter((node) => unfit(view, node.node) === null);
}

function bestOf(view: View, fit: readonly RedisSeen[]): NodeId | null {
  const rank = (node: RedisSeen) => configured(view, node.node)?.priority ?? Infinity;
  const [best] = fit.toSorted(
    (one, other) =>
      rank(one) - rank(other) ||
      (other.offset ?? 0) - (one.offset ?? 0) ||
      (one.runId ?? "").localeCompare(other.runId ?? ""),
  );
  return best?.node ?? null;
}

/**
 * The replica that this Sentinel would promote, by what it has polled: the lowest priority above 0, then the highest
 * offset, then the smallest run id (compareSlavesForPromotion). Null when it finds none fit.
 */
export function wouldChoose(topology: Topology, sentinel: SentinelSeen): NodeId | null {
  const fit = sentinel.replicas.filter(
    ({ priority, flags }) =>
      priority > 0 &&
      !flags.some((flag) => flag === "s_down" || flag === "o_down" || flag === "disconnected"),
  );
  const [first] = fit.toSorted(
    (one, other) =>
      one.priority - other.priority ||
      (other.offset ?? 0) - (one.offset ?? 0) ||
      compareRunIds(one.runId, other.runId),
  );
  return first === undefined ? null : (nodeAt(topology, first.host, first.port)?.id ?? null);
}

/** strcasecmp; an instance whose run id is not known yet counts as the greatest. */
function compareRunIds(one: string | null, other: string | null): number {
  if (one === null || other === null) return Number(one === null) - Number(other === null);
  const [a, b] = [one.toLowerCase(), other.toLowerCase()];
  return a < b ? -1 : Number(a > b);
}

export type Choice =
  /** The replica that it promotes has all that is left of the data. */
  | "good"
  /** Somebody still reads what the dead master has sent. */
  | "draining"
  /** By its last poll, 10 s old at most, it would promote one that has less than another. */
  | "stale";

/**
 * Would a forced failover that this Sentinel begins now promote a replica that has everything? Sentinel compares the
 * offsets of its last poll; what counts after a crash are those of now. Unequal priorities are the user's word: among
 * them the best priority is compared only with its equals.
 */
export function judgeChoice(topology: Topology, sentinel: SentinelSeen, now: Snapshot): Choice {
  const alive = now.nodes.filter(
    (node) => node.state === "up" && node.role === "replica" && (node.priority ?? 0) > 0,
  );
  const best = Math.min(...alive.map((node) => node.priority ?? Infinity));
  const rivals = alive.filter((node) => node.priority === best);
  if (rivals.length < 2) return "good";
  const highest = Math.max(...rivals.map(offsetOf));
  if (rivals.every((node) => offsetOf(node) === highest)) return "good";
  if (rivals.some((node) => node.link === "up")) return "draining";
  const chosen = rivals.find((node) => node.node === wouldChoose(topology, sentinel));
  return chosen !== undefined && offsetOf(chosen) === highest ? "good" : "stale";
}

function offsetOf({ offset }: RedisSeen): number {
  return offset ?? 0;
}
