import type { RedisSeen, Snapshot } from "../cluster/snapshot.ts";
import { majority, type NodeId, type RedisNode, type Topology } from "../topology/model.ts";

/**
 * Settings that safe start left on a node and that its own helper should have taken back. If that helper died,
 * the steward does it; both come to the same, so it does no harm when they meet.
 */
export interface Repair {
  node: NodeId;
  /** CONFIG SET name value … */
  settings: string[];
  why: string;
  /** How long every observation must call for this repair before it is applied (ms). */
  delayMs: number;
  /** Identifies the server process and the config epoch. The delay restarts when either changes. */
  generation: string;
}

/** A repair with the monotonic time (ms) at which it was first observed. */
export interface PendingRepair extends Repair {
  since: number;
}

/**
 * Delays before the fence is lifted (ms). They must exceed those of `settle` in assets/node-start.sh, which takes under 2 s if all Sentinels
 * answer. If one is unreachable, it may be leading a failover: the script then waits 5 s, and about 12 s including its query timeouts.
 */
const FENCE_DELAY_MS = { allReachable: 3_000, someUnreachable: 15_000 };

/** Repairs that this look asks for. `trackRepairs` decides when each is due. */
export function repairs(topology: Topology, snapshot: Snapshot, held: readonly NodeId[] = []): Repair[] {
  return snapshot.nodes.flatMap((seen) => {
    const node = topology.redis.nodes.find((each) => each.id === seen.node);
    if (node === undefined || seen.state !== "up" || held.includes(node.id)) return [];
    return seen.role === "master" ? fenceToLift(topology, node, seen, snapshot) : priorityToGive(node, seen);
  });
}

/**
 * Updates the pending repairs with one observation. A repair is due when at least two consecutive observations, spanning its delay, have
 * called for it: a single observation may fall into the middle of a failover.
 *
 * @param observation monotonic times (ms); the delay counts from the end of the first observation to the start of the last
 */
export function trackRepairs(
  before: readonly PendingRepair[],
  needed: readonly Repair[],
  observation: { startedAt: number; finishedAt: number },
): { pending: PendingRepair[]; due: Repair[] } {
  const firstSeen = ({ node, why, generation }: Repair) =>
    before.find((each) => each.node === node && each.why === why && each.generation === generation)?.since;
  return {
    pending: needed.map((repair) => ({ ...repair, since: firstSeen(repair) ?? observation.finishedAt })),
    due: needed.filter((repair) => observation.startedAt - (firstSeen(repair) ?? Infinity) >= repair.delayMs),
  };
}

function fenceToLift(topology: Topology, node: RedisNode, seen: RedisSeen, snapshot: Snapshot): Repair[] {
  if (!seen.fenced || snapshot.master?.node !== node.id) return [];
  const heard = snapshot.sentinels.filter((each) => each.up);
  const calm = heard.every(
    (each) =>
      each.masterNode === node.id &&
      each.epoch === snapshot.epoch &&
      !each.flags.some((flag) => flag === "o_down" || flag === "failover_in_progress"),
  );
  // One Sentinel that cannot reach the master can do nothing alone; as many as the quorum can begin a failover.
  const down = heard.filter((each) => each.flags.includes("s_down"));
  const inForce = heard.map(({ quorum }) => quorum ?? topology.sentinel.quorum);
  if (down.length >= Math.min(topology.sentinel.quorum, ...inForce)) return [];
  if (!calm || heard.length < majority(topology)) return [];
  const allReachable = heard.length === topology.sentinel.nodes.length;
  return [
    {
      node: node.id,
      settings: replicaSettings(node),
      why: "the Sentinels confirm it as master",
      delayMs: allReachable ? FENCE_DELAY_MS.allReachable : FENCE_DELAY_MS.someUnreachable,
      generation: `${seen.runId} ${snapshot.epoch}`,
    },
  ];
}

function priorityToGive(node: RedisNode, seen: RedisSeen): Repair[] {
  if (seen.link !== "up" || seen.priority !== 0 || node.priority === 0) return [];
  const settings = ["replica-priority", String(node.priority), ...replicaSettings(node)];
  return [
    {
      node: node.id,
      settings,
      why: "it is in sync with its master",
      delayMs: 0,
      generation: `${seen.runId}`,
    },
  ];
}

function replicaSettings(node: RedisNode): string[] {
  const { toWrite, maxLag } = node.minReplicas;
  return ["min-replicas-to-write", String(toWrite), "min-replicas-max-lag", String(maxLag)];
}
