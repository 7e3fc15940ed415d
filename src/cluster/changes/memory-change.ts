import { formatBytes, parseSize } from "../../base/units.ts";
import { parseRedisConf } from "../../config/conf-parser.ts";
import type { NodeId, RedisNode, Topology } from "../../config/topology.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import {
  canEvictMore,
  estimateEvictedBytes,
  formatMemorySettings,
  getMemorySettings,
  hasEvictingPolicy,
  type MemorySettings,
} from "../resources/eviction.ts";
import type { RedisStatus } from "../snapshot.ts";

/** An edit of a node's `maxmemory` or `maxmemory-policy` that the node has not applied yet. */
export interface MemoryChange {
  node: RedisNode;
  /** The settings before the edit. */
  from: MemorySettings;
}

/** The size of the data on a running master, and its effective settings. */
export type MasterMemory = MemorySettings & Pick<RedisStatus, "node" | "memoryBytes" | "keys">;

/** Returns the master that has the most to lose, because a stale one may be empty. Returns null if there is none. */
export function selectLargestMaster(masters: readonly MasterMemory[]): MasterMemory | null {
  return masters.toSorted((a, b) => (b.memoryBytes ?? 0) - (a.memoryBytes ?? 0))[0] ?? null;
}

/** Returns the memory change among a node's pending changes: one entry, or none. */
export function listPendingMemoryChanges(node: RedisNode, pending: readonly ConfChange[]): MemoryChange[] {
  const getPrevious = (name: string, redisDefault: string) => {
    const change = pending.find((each) => each.name === name);
    return change && (parseRedisConf(change.from.join("\n")).at(-1)?.args[0] ?? redisDefault);
  };
  const [limit, policy] = [getPrevious("maxmemory", "0"), getPrevious("maxmemory-policy", "noeviction")];
  if (limit === undefined && policy === undefined) return [];
  const from = {
    ...getMemorySettings(node),
    ...(limit !== undefined && { maxMemoryBytes: parseSize(limit) }),
    ...(policy !== undefined && { evictionPolicy: policy.toLowerCase() }),
  };
  return [{ node, from }];
}

/**
 * Lists the memory changes between two versions of the configuration, for the nodes that both have.
 * @param deployed null if it cannot be read; every node then counts as having had no limit
 */
export function listMemoryChanges(deployed: Topology | null, desired: Topology): MemoryChange[] {
  return desired.redis.nodes.flatMap((node): MemoryChange[] => {
    if (deployed === null) return [{ node, from: { maxMemoryBytes: null, evictionPolicy: null } }];
    const previous = deployed.redis.nodes.find(({ id }) => id === node.id);
    if (previous === undefined) return [];
    const [from, to] = [getMemorySettings(previous), getMemorySettings(node)];
    const isSame = from.maxMemoryBytes === to.maxMemoryBytes && from.evictionPolicy === to.evictionPolicy;
    return isSame ? [] : [{ node, from }];
  });
}

/**
 * Describes the keys that memory changes would evict, as a clause. Returns null if all keys are kept. A replica
 * counts too, because a failover can promote it. Leaving `noeviction` counts even if the data fits today.
 *
 * @param master null if the data cannot be measured; any change that could evict keys is then reported
 */
export function describeEviction(
  changes: readonly MemoryChange[],
  master: MasterMemory | null,
): string | null {
  return describeImmediateEviction(changes, master) ?? describeEvictingPolicy(changes, master);
}

function describeEvictingPolicy(
  changes: readonly MemoryChange[],
  master: MasterMemory | null,
): string | null {
  // An operator accepts the change for a Helm release by setting the policy on the master first.
  if (master !== null && hasEvictingPolicy(master)) return null;
  const change = changes.find(
    ({ node, from }) => !hasEvictingPolicy(from) && hasEvictingPolicy(getMemorySettings(node)),
  );
  if (change === undefined) return null;
  return `maxmemory-policy would change from noeviction to ${getMemorySettings(change.node).evictionPolicy}, so a full master would delete keys instead of rejecting writes`;
}

function describeImmediateEviction(
  changes: readonly MemoryChange[],
  master: MasterMemory | null,
): string | null {
  if (master?.memoryBytes == null) {
    const risky = changes.find(({ node, from }) => canEvictMore(getMemorySettings(node), from));
    return risky === undefined
      ? null
      : `no master is responding, so it is unknown whether the data fits: with ${formatMemorySettings(getMemorySettings(risky.node))}, Redis will evict the keys that do not`;
  }
  const evicting = changes
    .filter(({ node }) => node.id === master.node || node.priority > 0)
    .map(({ node }) => ({ node, bytes: estimateEvictedBytes(getMemorySettings(node), master) }))
    .filter(({ bytes }) => bytes > 0);
  const reported = evicting.find(({ node }) => node.id === master.node) ?? evicting[0];
  if (reported === undefined) return null;
  const { node, bytes } = reported;
  const keyCount = Object.values(master.keys ?? {}).reduce((sum, count) => sum + count, 0);
  const share = Math.ceil((100 * bytes) / master.memoryBytes);
  const amount = `up to ${formatBytes(bytes)} of keys (${share}%)`;
  const data = `${master.node} holds ${keyCount} keys in ${formatBytes(master.memoryBytes)}`;
  return `${data}; with ${formatMemorySettings(getMemorySettings(node))}, ${describeEffect(node.id, master.node, amount)}`;
}

function describeEffect(node: NodeId, master: NodeId, amount: string): string {
  return node === master
    ? `${node} will immediately evict ${amount}, and its replicas will delete them too`
    : `${node} would evict ${amount} if it became master`;
}
