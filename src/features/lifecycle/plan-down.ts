import type { RedisStatus, SentinelStatus, Snapshot } from "../../cluster/snapshot.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { isPersistenceDisabled, type NodeId, type Topology } from "../../config/topology.ts";
import { listAuxServices } from "../../config/aux-services.ts";
import type { Step } from "../../engine/steps.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import { createRefusalError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { createStopStep } from "../../engine/common-steps.ts";

/**
 * Plans the steps that stop a running cluster and keep its data.
 *
 * The Sentinels stop first; otherwise they would treat the master's shutdown as a failure and fail over
 * during its save. The master stops next, while its replicas still run: on `SHUTDOWN`, Redis waits for them
 * to catch up (`shutdown-timeout`), so all nodes end with the same data.
 *
 * @param droppedNodes nodes that are still running but have been removed from the topology
 * @param completesArchive true to archive the last writes. That follows the stop of the supervisor and the Sentinels,
 *   because no process can then promote a node or lift a fence.
 */
export function planDown(
  topology: Topology,
  snapshot: Snapshot,
  droppedNodes: NodeId[],
  force: boolean,
  completesArchive = false,
): Step[] {
  const stop = (node: NodeId) => createStopStep(node, force ? "kill" : "graceful");
  const { retriesExitedServers } = RUNTIME_TRAITS[topology.runtime];
  const needsStop = ({ node, pid, shouldRun }: RedisStatus | SentinelStatus) =>
    !snapshot.excludedNodes?.has(node) && (pid !== null || (shouldRun && retriesExitedServers));
  const running = new Set(
    [...snapshot.nodes, ...snapshot.sentinels].filter(needsStop).map((each) => each.node),
  );
  const masters = snapshot.nodes.filter((each) => each.role === "master").map((each) => each.node);
  const redis = [...topology.redis.nodes]
    .sort((a, b) => Number(masters.includes(b.id)) - Number(masters.includes(a.id)))
    .filter((node) => running.has(node.id));
  const sentinels = topology.sentinel.nodes.filter((node) => running.has(node.id));
  const stopsMaster = redis.some(({ id }) => masters.includes(id));
  const allMembers = [...topology.sentinel.nodes, ...topology.redis.nodes, ...listAuxServices(topology)];
  return [
    ...(completesArchive ? [{ do: "archive-writes" } as const] : []),
    { do: "set-desired-state", nodes: allMembers.map(({ id }) => id), up: false },
    { do: "stop-supervisor", timeoutMs: 10_000 },
    // Stop the auxiliary services first, so that monitoring raises no alerts.
    ...snapshot.auxServices.filter(({ pid }) => pid !== null).map(({ node }) => stop(node)),
    ...sentinels.map((node) => stop(node.id)),
    ...droppedNodes.map(stop),
    ...(completesArchive ? [{ do: "archive-last-writes" } as const] : []),
    ...redis.flatMap(({ id }) => [...(force ? [] : planSaveBeforeStop(snapshot, id, stopsMaster)), stop(id)]),
  ];
}

/**
 * Plans the step that persists a node's data before it is stopped, so that it loses nothing and its downtime
 * is short. Returns no step for an unreachable node: the caller has already verified that it does not hold
 * the only copy of any data.
 */
export function planSaveBeforeStop({ nodes }: Snapshot, id: NodeId, isMasterStopped = false): Step[] {
  const isUp = nodes.some(({ node, state }) => node === id && state === "up");
  return isUp ? [{ do: "persist-data", node: id, ...(isMasterStopped && { isMasterStopped }) }] : [];
}

/** Describes which data remains on disk after the stop steps, as a clause for a message. */
export function describeRetainedData(topology: Topology, steps: readonly Step[]): string {
  const killed = topology.redis.nodes.filter(({ id }) =>
    steps.some((step) => step.do === "stop" && step.node === id && step.mode === "kill"),
  );
  // Data written to the append-only file survives a killed process, in the kernel's page cache.
  if (killed.length === 0 || killed.some(({ appendOnly }) => appendOnly)) return "all data is kept";
  return killed.every(isPersistenceDisabled)
    ? "all keys were lost because persistence is disabled"
    : "the last RDB snapshot is kept, and later writes were lost";
}

/**
 * Refuses to stop a cluster whose data exists only in memory, because the files of every node were deleted
 * while it ran. Redis keeps writing to an unlinked append-only file without reporting an error.
 *
 * @throws {VedetteError} with instructions for recreating the files
 */
export function assertDataFilesExist(
  { name, redis }: Topology,
  { nodes }: Snapshot,
  records: ClusterOnDiskState,
): void {
  const hasKeys = nodes.some(({ keys }) => Object.values(keys ?? {}).some((count) => count > 0));
  // After an edit of `redis.dataDir`, the files are still in the previous directory.
  const hasFiles = records.redis.some(
    ({ hasData, orphanedData }) => hasData || (orphanedData?.move != null && orphanedData.hasData),
  );
  if (!hasKeys || hasFiles || !redis.nodes.every(({ appendOnly }) => appendOnly)) return;
  throw createRefusalError(
    `stopping cluster ${name}: the data files are missing on every node, so the data exists only in memory`,
    advise`run ${vedette`doctor`} to see how to recreate the files on each node, or ${vedette`down --force`} to stop the cluster and lose its data`,
  );
}
