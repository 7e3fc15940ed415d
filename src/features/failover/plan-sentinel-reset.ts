import type { SentinelStatus, Snapshot } from "../../cluster/snapshot.ts";
import {
  listRedisCliReplicaHosts,
  listStaleSentinelEntries,
  listForeignSentinels,
} from "../../cluster/failover/sentinel-entries.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import type { Step } from "../../engine/steps.ts";

/**
 * Delay between the resets of two Sentinels. After a reset, a Sentinel knows no replicas until its next
 * `INFO`, and no other Sentinels until their next hello message. Two resets at once could leave no majority
 * that is able to fail over.
 */
export const SENTINEL_RESET_SPACING_MS = 30_000;

/**
 * How long to wait for a Sentinel to rediscover the cluster. It sends `INFO` every 10 s: the first round
 * finds the replicas, and the next one their state.
 */
const REDISCOVERY_TIMEOUT_MS = 60_000;

/** The stale replica and Sentinel entries in the state of one Sentinel. */
export interface StaleSentinelEntries {
  node: NodeId;
  entries: string[];
}

/** Lists, for each running Sentinel, the entries that `SENTINEL RESET` would remove. */
export function findStaleSentinelEntries(topology: Topology, snapshot: Snapshot): StaleSentinelEntries[] {
  const sentinelCount = topology.sentinel.nodes.length;
  const listEntries = (status: SentinelStatus) => [
    ...listStaleSentinelEntries(topology, sentinelCount, status),
    // A Sentinel that no longer monitors this master may keep running, and its peers would remember it for as
    // long as it does.
    ...listForeignSentinels(topology, status).map(
      ({ host, port }) => `the Sentinel ${host}:${port} (still running)`,
    ),
    ...listRedisCliReplicaHosts(status).map((host) => `a replication client at ${host} (no listening port)`),
  ];
  return snapshot.sentinels
    .filter((status) => status.up)
    .map((status) => ({ node: status.node, entries: listEntries(status) }));
}

/**
 * Plans `SENTINEL RESET` on one Sentinel at a time. Each must rediscover the cluster before the next one is
 * reset.
 */
export function planSentinelReset(nodes: readonly NodeId[], spacingMs: number): Step[] {
  return nodes.flatMap((node, i): Step[] => [
    ...(i > 0 && spacingMs > 0 ? [{ do: "sleep", ms: spacingMs } as const] : []),
    { do: "reset-sentinel", node },
    {
      do: "await",
      condition: i < nodes.length - 1 ? "rediscovered" : "settled",
      stallTimeoutMs: REDISCOVERY_TIMEOUT_MS,
    },
  ]);
}
