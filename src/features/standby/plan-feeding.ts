// Which node is fed, where the others replicate from, and when the fed node may give up its data.
import { getNodeSupervisor } from "../../cluster/status/host-status.ts";
import type { Address, RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { PARKED_ADDRESS, type StandbyPosition } from "../../cluster/standby/standby-status.ts";
import { findNodeByAddress, type NodeId, type Topology } from "../../config/topology.ts";
import { isFedReplicationId } from "./replication-id.ts";

/** A data node that replies. */
export interface StandbyNode {
  id: NodeId;
  /** `feeder`, `parked`, or the node that it replicates from. */
  upstream: string;
  link: "up" | "sync" | "down";
  isLoading: boolean;
  hasKeys: boolean;
  /** Null if its data is not a known part of the archive. */
  position: StandbyPosition | null;
}

/** Names the master of a standby's node, as in `StandbyNode.upstream`. */
export function classifyUpstream(topology: Topology, { host, port }: Address): string {
  if (port === PARKED_ADDRESS.port) return "parked";
  return findNodeByAddress(topology, host, port)?.id ?? "feeder";
}

/**
 * Selects the node to feed: the one that is being fed, or else the most advanced one, or else the one with the least to lose.
 * Every host's supervisor comes to the same result. Returns null if no node replies.
 */
export function selectFedNode(topology: Topology, snapshot: Snapshot): NodeId | null {
  const positions = snapshot.standby?.progress?.positions ?? {};
  const candidates = snapshot.nodes.filter(
    ({ node, role }) => role === "replica" && getNodeSupervisor(snapshot, node).running,
  );
  const isFed = ({ replicaOf }: RedisStatus): boolean =>
    replicaOf !== null && classifyUpstream(topology, replicaOf) === "feeder";
  const rank = ({ node, replId, offset, keys }: RedisStatus): number[] =>
    isFedReplicationId(replId)
      ? [1, positions[node]?.replId === replId ? positions[node].completeUntil : 0, offset ?? 0]
      : [0, 0, -Object.keys(keys ?? {}).length];
  const compare = (a: number[], b: number[]): number =>
    b.map((value, index) => value - (a[index] ?? 0)).find((difference) => difference !== 0) ?? 0;
  const best = candidates.filter(({ state }) => state === "up").toSorted((a, b) => compare(rank(a), rank(b)));
  return (candidates.find(isFed) ?? best[0])?.node ?? null;
}

/**
 * Returns true if the fed node has nothing to lose, or another node has all of its data.
 *
 * @param hasWholeChain true if the fed node is at the end of its chain. Until then, a node whose position a crash has erased
 *   counts as ahead of it.
 */
export function canReload(fed: StandbyNode, others: readonly StandbyNode[], hasWholeChain: boolean): boolean {
  const { position } = fed;
  if (position === null && !fed.hasKeys) return true;
  const hasCopy = (node: StandbyNode): boolean =>
    node.position === null
      ? node.hasKeys && !hasWholeChain
      : position === null || hasAtLeast(node.position, position);
  return others.some((node) => !node.isLoading && node.link !== "sync" && hasCopy(node));
}

function hasAtLeast(one: StandbyPosition, other: StandbyPosition): boolean {
  return one.replId === other.replId ? one.offset >= other.offset : one.completeUntil >= other.completeUntil;
}

/** What the feeder is doing with its node. A problem has `stopped` it, or it has `ended` a chain that is not the latest. */
export type FeedingState = "reloading" | "applying" | "stopped" | "ended" | "caught-up";

/**
 * Returns where another node must replicate from. It keeps its data, parked, until the fed node has at least the same. It also
 * waits for a pause in the stream before a full resync, during which the fed node would have to buffer that stream.
 */
export function selectUpstream(node: StandbyNode, fed: StandbyNode, state: FeedingState): NodeId {
  const { position } = fed;
  if (state === "reloading" || position === null) return "parked";
  if (node.upstream === fed.id) return fed.id;
  const isBehind =
    node.position === null ? !node.hasKeys || state === "ended" : hasAtLeast(position, node.position);
  const isReady =
    state === "caught-up" ||
    (isBehind && (state !== "applying" || node.position?.replId === position.replId));
  return fed.link === "up" && isReady ? fed.id : "parked";
}
