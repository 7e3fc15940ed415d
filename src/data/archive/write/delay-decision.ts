import { isConfirmedMaster } from "../../../cluster/availability/availability.ts";
import type { RedisStatus, Snapshot } from "../../../cluster/snapshot.ts";
import type { ReplicationDelays } from "../../../state/state-records.ts";
import type { ArchiveChain } from "../format/archive-chain.ts";
import { isFutureTimestamp } from "../../../base/future-timestamp.ts";

// An AOF timestamp says when a node applied a write, not when the master accepted it. The two differ while the node is
// behind, whatever the cause, so a chain cannot restore those seconds. See docs/decisions/archive-chains.md.

/** Observations that are further apart leave the time between them unobserved, in ms. */
const MAX_OBSERVATION_INTERVAL_MS = 10_000;

/** The number of delays that the record keeps for each node. An archive run copies them into the chain. */
const MAX_DELAYS_PER_NODE = 50;

type NodeDelays = ReplicationDelays["nodes"][string];
type MasterPosition = NonNullable<ReplicationDelays["master"]>;

/**
 * Adds an observation to the record of the periods in which each node was behind the master.
 *
 * A node is behind if it does not show the offset that the master had at the previous observation. The delay lasts from
 * the last time at which the node provably had all writes, until it passes that test again.
 */
export function trackReplicationDelays(
  record: ReplicationDelays | null,
  snapshot: Snapshot,
): ReplicationDelays {
  const { observedAt: at, quorum } = snapshot;
  const last = record !== null && isObserving(record, at) ? record : null;
  const previous = last?.master ?? null;
  const master = findMasterPosition(snapshot);
  // A master may be accepting writes out of sight, and the nodes that do not reply may have all of them.
  const isCutOff = master === null && quorum.reachable < quorum.needed;
  const observedSince = isCutOff ? at : (last?.observedSince ?? at);
  const trackNode = (node: RedisStatus): NodeDelays => {
    const delays = (record?.nodes[node.node]?.delays ?? []).filter(
      ({ from, until }) => !isFutureTimestamp(until ?? from, at),
    );
    const state = { currentAt: last?.nodes[node.node]?.currentAt ?? at, delays };
    if (isCutOff) return node.state === "up" ? openDelay(state) : { currentAt: at, delays };
    if (master === null) return state; // no master accepts writes during a failover
    if (hasReached(node, master)) return closeDelay(state, master.at, at);
    // The first observation of a master has no predecessor to compare with.
    if (previous?.replId !== master.replId) return node.state === "up" ? state : openDelay(state);
    return hasReached(node, previous) ? closeDelay(state, previous.at, at) : openDelay(state);
  };
  const nodes = Object.fromEntries(snapshot.nodes.map((node) => [node.node, trackNode(node)]));
  return { observedSince, observedUntil: at, master: master ?? previous, nodes };
}

function isObserving({ observedUntil }: ReplicationDelays, now: number): boolean {
  return Math.abs(now - observedUntil) <= MAX_OBSERVATION_INTERVAL_MS;
}

function findMasterPosition(snapshot: Snapshot): MasterPosition | null {
  const { replId = null, offset = null } =
    snapshot.nodes.find(({ node }) => isConfirmedMaster(snapshot, node)) ?? {};
  return replId === null || offset === null ? null : { replId, offset, at: snapshot.observedAt };
}

/** During a switchover, the successor has a new replication ID before the Sentinels name it. */
function hasReached({ state, replId, replId2, offset }: RedisStatus, master: MasterPosition): boolean {
  return state === "up" && [replId, replId2].includes(master.replId) && (offset ?? -1) >= master.offset;
}

function openDelay({ currentAt, delays }: NodeDelays): NodeDelays {
  if (delays.at(-1)?.until === null) return { currentAt, delays };
  const all = [...delays, { from: currentAt, until: null }];
  const [oldest, second, ...rest] = all;
  if (all.length <= MAX_DELAYS_PER_NODE || oldest === undefined || second === undefined)
    return { currentAt, delays: all };
  // Merge instead of dropping, because archiving may have been failing since then.
  return { currentAt, delays: [{ from: oldest.from, until: second.until }, ...rest] };
}

function closeDelay({ delays }: NodeDelays, currentAt: number, now: number): NodeDelays {
  return { currentAt, delays: delays.map(({ from, until }) => ({ from, until: until ?? now })) };
}

/** Returns for how long a node has been behind the master, in ms, or 0 if it is not known to be behind. */
export function getCurrentDelayMs(record: ReplicationDelays | null, node: string, now: number): number {
  const delay = record?.nodes[node]?.delays.at(-1);
  return record !== null && isObserving(record, now) && delay?.until === null ? now - delay.from : 0;
}

/** Returns for how long a node was behind the master between two times (Unix ms), in ms. */
export function sumDelaysMs(
  record: ReplicationDelays | null,
  node: string,
  from: number,
  until: number,
): number {
  return (record?.nodes[node]?.delays ?? [])
    .map((delay) => Math.min(until, delay.until ?? until) - Math.max(from, delay.from))
    .reduce((sum, ms) => sum + Math.max(0, ms), 0);
}

/** What an archive run knows about the time since a chain was last extended. Times are in Unix ms. */
export interface DelayEvidence {
  record: ReplicationDelays | null;
  /** The end of the chain before this run. */
  since: number;
  now: number;
  /** True if the node has reconnected to the same master since the previous run. */
  hasReconnected: boolean;
}

/**
 * Returns the chain with its node's new delays, and the time that no supervisor observed. If the node has reconnected,
 * the unobserved time counts as a delay, because the link may have been down for all of it.
 */
export function addDelaysToChain(
  chain: ArchiveChain,
  { record, since, now, hasReconnected }: DelayEvidence,
): ArchiveChain {
  const isLive = record !== null && isObserving(record, now);
  const recorded = (record?.nodes[chain.node]?.delays ?? []).flatMap(({ from, until }) => {
    const end = until ?? (isLive ? null : (record?.observedUntil ?? null));
    const isOpenInChain = chain.delays.some((each) => each.from === from && each.until === null);
    return end === null || end >= since || isOpenInChain ? [{ from, until: end }] : [];
  });
  const kept = chain.delays
    .filter(({ from }) => !recorded.some((each) => each.from === from))
    // The record that would have closed this delay was lost.
    .map(({ from, until }) => ({ from, until: until ?? now }));
  const delays = [...kept, ...recorded];
  const unobserved = { from: since, until: isLive ? record.observedSince : now };
  if (unobserved.until <= since) return { ...chain, delays };
  if (hasReconnected) return { ...chain, delays: [...delays, unobserved] };
  const earlier = chain.unobserved.filter(({ until }) => until < since);
  const from = chain.unobserved[earlier.length]?.from ?? since;
  return { ...chain, delays, unobserved: [...earlier, { ...unobserved, from }] };
}
