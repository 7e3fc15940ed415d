import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { queryInfo } from "../../redis/connection.ts";
import { getReplicationInfo, getStatsInfo } from "../../redis/info.ts";
import type { ExternalMaster } from "../../state/adoption-records.ts";
import { awaitCluster } from "../../engine/actions/await-cluster.ts";
import { queryNode, type Context } from "../../engine/context.ts";
import { setNodeConfig } from "../../engine/actions/node-settings.ts";
import { SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import type { Lease } from "../../state/cluster-store.ts";
import { connectWithClusterCredentials } from "./external-master.ts";
import { formatHostPort } from "./adoption-preconditions.ts";
import { hasDiverged } from "../../cluster/failover/divergence.ts";
import { MAX_FULL_RESYNCS_PER_NODE } from "../../cluster/failover/resync-loop.ts";

const POLL_INTERVAL_MS = 500;

/**
 * Thrown when the nodes cannot synchronize with the adopted server. They keep retrying until they are
 * detached from it.
 */
export class AdoptionInitialSyncError extends VedetteError {}

/**
 * Sets `replica-priority 0` on all nodes before they are attached to the adopted server. If that server stalled during
 * the initial sync, the Sentinels would otherwise promote an empty node and resync the server from it.
 */
export async function suspendNodePriorities(ctx: Context): Promise<void> {
  for (const node of ctx.topology.redis.nodes)
    await queryNode(ctx, node, "CONFIG", "SET", "replica-priority", "0");
}

/**
 * Waits for the running nodes to sync, and restores the configured priority of the master and of each replica that is
 * in sync. The caller's wait for a healthy cluster reports the others.
 */
export async function restoreNodePriorities(ctx: Context, lease: Lease): Promise<void> {
  const isInSync = ({ role, link }: RedisStatus) => role === "master" || link === "up";
  const listPending = ({ nodes }: Snapshot) =>
    nodes
      .filter((status) => status.priority === 0 && !isInSync(status))
      .map(({ node }) => `${node} is not in sync`);
  const { snapshot } = await lease.whileWaiting(() =>
    awaitCluster(ctx, { missing: listPending, stallTimeoutMs: SETTLE_TIMEOUT_MS, reportProgress: true }),
  );
  for (const { id, priority } of ctx.topology.redis.nodes) {
    const status = snapshot.nodes.find(({ node }) => node === id);
    if (priority > 0 && status?.priority === 0 && isInSync(status) && !hasDiverged(status))
      await setNodeConfig(ctx, id, [["replica-priority", String(priority)]]);
  }
}

/** Returns how many full resyncs the adopted server has served since it started. */
export async function countFullResyncs(ctx: Context, externalMaster: ExternalMaster): Promise<number> {
  return (await readSourceSyncStatus(ctx, externalMaster)).fullResyncs;
}

/**
 * Reads the adopted server's sync status. `isSaving` is true while a replica waits for the RDB that the
 * server is writing.
 */
async function readSourceSyncStatus(
  ctx: Context,
  externalMaster: ExternalMaster,
): Promise<{ fullResyncs: number; isSaving: boolean }> {
  const redis = await connectWithClusterCredentials(ctx, externalMaster);
  const info = await queryInfo(redis, "default").finally(() => redis.close());
  return {
    fullResyncs: getStatsInfo(info).fullResyncs ?? 0,
    isSaving: getReplicationInfo(info).replicas.some(({ state }) => state === "wait_bgsave"),
  };
}

/**
 * Waits until every node replicates from the adopted server.
 * @param baseline the result of `countFullResyncs` before the nodes were attached
 * @param timeoutMs how long the synchronization may make no progress
 * @throws {AdoptionInitialSyncError} after the timeout, or after three full resyncs per node
 */
export async function awaitAdoptionInitialSync(
  ctx: Context,
  externalMaster: ExternalMaster,
  baseline: number,
  timeoutMs: number,
): Promise<void> {
  const limit = MAX_FULL_RESYNCS_PER_NODE * ctx.topology.redis.nodes.length;
  const done = new AbortController();
  let resyncs = 0;
  let pollsWhileSaving = 0;
  const poll = async () => {
    while (!done.signal.aborted) {
      // A source that is too busy to answer is covered by the timeout.
      const source = await readSourceSyncStatus(ctx, externalMaster).catch(() => null);
      if (source !== null) resyncs = source.fullResyncs - baseline;
      if (source?.isSaving === true) pollsWhileSaving++;
      await ctx.clock.sleep(POLL_INTERVAL_MS, done.signal);
    }
  };
  const polling = poll();
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (observed) => listUnsynchronized(observed).map((node) => `${node} is not in sync`),
    stallTimeoutMs: timeoutMs,
    // Without diskless replication the nodes receive nothing until the RDB is complete, which takes minutes for a large data set.
    progress: () => pollsWhileSaving,
    shouldGiveUp: () => resyncs > limit,
    reportProgress: true,
  }).finally(() => done.abort());
  await polling;
  if (missing.length === 0) return;
  const nodes = listUnsynchronized(snapshot);
  throw new AdoptionInitialSyncError(
    `${nodes.join(", ")} did not synchronize with ${formatHostPort(externalMaster)} in ${resyncs} full resyncs (limit: ${limit})`,
    {
      next: advise`find the cause with ${vedette`logs ${nodes}`} and in the server's log, then run ${vedette`adopt`} again`,
    },
  );
}

/**
 * Returns the nodes that are not in sync yet. Excludes nodes that the operator stopped, which cause no
 * resyncs, and a node that the Sentinels promoted, which needs none.
 */
function listUnsynchronized({ nodes }: Snapshot): string[] {
  return nodes
    .filter(({ shouldRun, role, link }) => shouldRun && role !== "master" && link !== "up")
    .map(({ node }) => node);
}
