import type { SentinelStatus, Snapshot } from "../../cluster/snapshot.ts";
import {
  listReplicationToolHosts,
  listStaleSentinelEntries,
  listForeignSentinels,
} from "../../cluster/stale.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { Step } from "../steps.ts";

/**
 * Between two resets: ms. A Sentinel that was reset knows no replica until its next INFO and no other Sentinel until
 * their next hello; two at once could leave no majority that knows enough to fail over.
 */
export const RESET_SPACING_MS = 30_000;

/** INFO every 10 s finds the replicas, and the next one their state: ms. */
const REDISCOVERY_TIMEOUT_MS = 60_000;

/** The stale entries that one Sentinel remembers. */
export interface StaleSentinelEntries {
  node: NodeId;
  entries: string[];
}

export function findStaleSentinelEntries(topology: Topology, snapshot: Snapshot): StaleSentinelEntries[] {
  const sentinelCount = topology.sentinel.nodes.length;
  const listEntries = (status: SentinelStatus) => [
    ...listStaleSentinelEntries(topology, sentinelCount, status),
    // A Sentinel that was told to forget this master lives on, and would be remembered for as long.
    ...listForeignSentinels(topology, status).map(
      ({ host, port }) => `the Sentinel ${host}:${port}, which is alive`,
    ),
    ...listReplicationToolHosts(status).map((host) => `a copy without a port at ${host}`),
  ];
  return snapshot.sentinels
    .filter((status) => status.up)
    .map((status) => ({ node: status.node, entries: listEntries(status) }));
}

/** One Sentinel at a time; each has to know the whole cluster again before the next one forgets it. */
export function planSentinelReset(nodes: readonly NodeId[], spacingMs: number): Step[] {
  return nodes.flatMap((node, i): Step[] => [
    ...(i > 0 && spacingMs > 0 ? [{ do: "rest", ms: spacingMs } as const] : []),
    { do: "reset-sentinel", node },
    {
      do: "await",
      condition: i < nodes.length - 1 ? "rediscovered" : "settled",
      patienceMs: REDISCOVERY_TIMEOUT_MS,
    },
  ]);
}
