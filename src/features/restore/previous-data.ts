import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { findReachableMaster } from "../../cluster/cluster-view.ts";
import { createEmptyKeyCountBaseline, detectKeyCountDrop } from "../../cluster/recovery/key-count-drop.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { findNodeByAddress, type NodeId, type RedisNode, type Topology } from "../../config/topology.ts";
import { SLOW_QUERY_TIMEOUT_MS, withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { queryInfo } from "../../redis/connection.ts";
import type { FileSizes } from "../../runtimes/interface/node-data.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import type { PreviousData, RestoreRecord } from "../../state/restore-record.ts";
import { chooseInitialMaster, isInitialMasterRefusal } from "../lifecycle/initial-master.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";
import { parseKeyCounts } from "../../data/catalog/key-counts.ts";
import { getStartupDataPath, selectLoadedFiles } from "./data-files.ts";

/** Returns the master that the Sentinels report or, in a stopped cluster, that `up` would start. Null if unknown. */
export function findPreviousMaster(
  topology: Topology,
  snapshot: Snapshot,
  records: ClusterOnDiskState,
): NodeId | null {
  if (snapshot.master !== null) return snapshot.master.node;
  const initial = chooseInitialMaster(topology, records, null);
  if (isInitialMasterRefusal(initial) || initial.bootstrap === true) return null;
  return findNodeByAddress(topology, initial.master.host, initial.master.port)?.id ?? null;
}

/**
 * Lists the nodes whose files will have all data after a clean shutdown: the master, then its connected replicas
 * by descending offset. A master waits for them before it exits (`shutdown-timeout`).
 */
export function listCurrentNodes(snapshot: Snapshot): NodeId[] {
  const master = findReachableMaster(snapshot);
  if (master?.role !== "master") return [];
  const isInSync = ({ state, link, replId, persistence, rejectedCommands }: RedisStatus) =>
    state === "up" &&
    !rejectedCommands &&
    link === "up" &&
    replId === master.replId &&
    persistence?.lastAofWriteOk === true &&
    persistence.lastAofRewriteOk;
  const replicas = snapshot.nodes.filter(isInSync).toSorted((a, b) => (b.offset ?? 0) - (a.offset ?? 0));
  return [master, ...replicas].map(({ node }) => node);
}

/** Reads which nodes hold the current data, and its key counts. Call it just before the cluster is stopped. */
export async function observePreviousData(
  ctx: Context,
  snapshot: Snapshot,
): Promise<Omit<PreviousData, "files">> {
  const currentNodes = listCurrentNodes(snapshot);
  const [master] = currentNodes;
  if (master === undefined) return { currentNodes, keys: {}, expires: {} };
  const { keys, expires } = parseKeyCounts(
    await withNodeConnection(
      ctx,
      master,
      (redis) => queryInfo(redis, "keyspace"),
      stretchTimeout(SLOW_QUERY_TIMEOUT_MS),
    ),
  );
  return { currentNodes, keys, expires };
}

/**
 * Lists the files from which each node loaded its data before the restore.
 * @param stamp selects the set-aside data to search, or null for the data directory
 */
export async function listLoadedFiles(
  { topology, runtime }: Context,
  { oldDataPaths }: RestoreRecord,
  stamp: number | null,
): Promise<Record<NodeId, FileSizes>> {
  const entries = topology.redis.nodes.map(async ({ id, directives }) => {
    const dataPath = oldDataPaths[id] ?? getStartupDataPath(directives);
    return [id, selectLoadedFiles(await runtime.data.listFileSizes(id, stamp), dataPath)] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
}

/** Lists the files that each node still has of its previous data, including those that were not moved yet. */
export async function listSurvivingFiles(
  ctx: Context,
  record: RestoreRecord,
): Promise<Record<NodeId, FileSizes>> {
  const moved = await listLoadedFiles(ctx, record, record.stamp);
  if (record.phase !== "aside") return moved;
  const inPlace = await listLoadedFiles(ctx, record, null);
  return Object.fromEntries(Object.entries(moved).map(([id, files]) => [id, { ...inPlace[id], ...files }]));
}

/** Returns true if the node has files that it loads at startup. Throws if its disk cannot be read. */
export async function hasDataFiles({ runtime }: Context, { id, directives }: RedisNode): Promise<boolean> {
  const files = selectLoadedFiles(await runtime.data.listFileSizes(id, null), getStartupDataPath(directives));
  return Object.keys(files).length > 0;
}

/**
 * Checks that the cluster runs with a data set of the expected size, and has it on disk. Returns the reason why
 * that cannot be confirmed, or null. Clients may have deleted up to half of all keys. A server loads all databases or none, and
 * workers can empty a queue's database within seconds, so only the total counts.
 */
export async function findMissingDataReason(
  ctx: Context,
  { keys, expires }: Pick<PreviousData, "keys" | "expires">,
): Promise<string | null> {
  const now = ctx.clock.now();
  const master = findReachableMaster(await observeCluster(ctx));
  if (master?.keys == null) return "no master responds";
  const toTotal = (counts: Record<string, number>) => ({ db0: sumKeyCounts(counts) });
  const baseline = { ...createEmptyKeyCountBaseline(now), keys: toTotal(keys), expires: toTotal(expires) };
  const drop = detectKeyCountDrop(baseline, toTotal(master.keys), now);
  if (drop !== null) return `${master.node} has ${drop.actual} keys instead of ${drop.expected}`;
  if (sumKeyCounts(keys) === 0) return null;
  for (const node of ctx.topology.redis.nodes) if (await hasDataFiles(ctx, node)) return null;
  return "no node has data files";
}
