import { isConnectedReplica } from "../../../cluster/cluster-view.ts";
import { isReplicaLagging } from "../../../cluster/checks/data-node-checks.ts";
import type { KeyCensusSummary } from "../../../cluster/key-groups/key-census.ts";
import {
  forecastMsUntilFull,
  getMasterMemory,
  hasDataChanged,
  hasHistoryChanged,
  haveKeysChanged,
  STEADY_GROWTH_SHARE,
} from "../../../cluster/resources/memory-usage.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { isCacheByDesign, type NodeId, type Topology } from "../../../config/topology.ts";

/** The pause after a census is at least this long (ms), and at least as long as the census. */
const MIN_PAUSE_MS = 10_000;
const RETRY_MS = 60_000;
const EVICTION_PAUSE_FACTOR = 5;

/** The last attempt at a census, including one that found too few keys to be recorded. */
export type CensusAttempt = Pick<KeyCensusSummary, "time" | "durationMs" | "stopReason">;

/** Returns true if the supervisor should take a census: the last one is old or incomplete, or the data has changed since. */
export function isCensusDue(topology: Topology, snapshot: Snapshot, attempt: CensusAttempt | null): boolean {
  const { keyCensusMs } = topology.supervisor;
  const { keyCensus: census = null, observedAt } = snapshot;
  const memory = getMasterMemory(snapshot);
  if (keyCensusMs === null || memory === null) return false;
  // The absolute value keeps a clock that was set back from suspending the census.
  const getAgeMs = ({ time }: CensusAttempt) => Math.abs(observedAt - time);
  const isPausing = (last: CensusAttempt | null) =>
    last !== null &&
    getAgeMs(last) < Math.max(last.stopReason === null ? MIN_PAUSE_MS : RETRY_MS, last.durationMs);
  if (isPausing(attempt) || isPausing(census)) return false;
  if (census === null || census.stopReason !== null || hasDataChanged(memory, census)) return true;
  if (getAgeMs(census) >= keyCensusMs || hasHistoryChanged(memory, census)) return true;
  if (isCacheByDesign(topology)) return false;
  const isGrowing = forecastMsUntilFull(snapshot) !== null;
  if (isGrowing && hasDataChanged(memory, census, 1.5 * STEADY_GROWTH_SHARE)) return true;
  // Evictions can go on forever, so they must not keep the replica busy.
  return haveKeysChanged(memory, census) && getAgeMs(census) >= EVICTION_PAUSE_FACTOR * census.durationMs;
}

/** Returns why a scheduled census must not run on a node, or null if it may. */
export function findCensusObstacle(snapshot: Snapshot, id: NodeId): string | null {
  const status = snapshot.nodes.find(({ node }) => node === id);
  if (snapshot.master?.node === id) return "the node was promoted";
  if (snapshot.operation?.kind === "move-master") return "a switchover began";
  if (status === undefined || !isConnectedReplica(status))
    return "the replica is not connected to its master";
  return isReplicaLagging(status) ? "the replica lags" : null;
}

/** Selects the replica for a census: among those without an obstacle, the one that is least likely to be promoted. */
export function selectCensusReplica(snapshot: Snapshot): NodeId | null {
  const rank = (priority: number | null) => priority || Number.MAX_SAFE_INTEGER; // 0 is never promoted
  const replicas = snapshot.nodes.filter(({ node }) => findCensusObstacle(snapshot, node) === null);
  return replicas.toSorted((one, other) => rank(one.priority) - rank(other.priority)).at(-1)?.node ?? null;
}
