import { isDeepStrictEqual } from "node:util";
import { createEmptyKeyCountBaseline } from "../../cluster/recovery/key-count-drop.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { KeyCountBaseline } from "../../cluster/status/maintenance-status.ts";
import { describeError, createRefusalError, UsageError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { getKeyspaceInfo } from "../../redis/info.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import { isRestoreComplete, RESTORE_RECORD, type RestoreRecord } from "../../state/restore-record.ts";
import type { Lease } from "../../state/cluster-store.ts";
import type { NodeId, RedisNode } from "../../config/topology.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";
import {
  requireNode,
  withLease,
  withNodeConnection,
  appendHistory,
  type Context,
} from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { parseWorkingConf } from "../../config/conf-parser.ts";
import { getStartupDataPath } from "./data-files.ts";
import {
  computeRestoreEpoch,
  selectRestoreTarget,
  planMoveDataAside,
  planStopNodes,
  planInstallRestoredData,
} from "./plan-restore.ts";
import { assertConfigDryRunPasses } from "../configuration/dry-run/config-dry-run.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import { checkReplicasCanResync } from "../lifecycle/resync-check.ts";
import { getStartupSteps } from "../lifecycle/up.ts";
import type { Operation } from "../../engine/operation.ts";
import { assertDataSetFits } from "./assert-capacity.ts";
import type { RestoreSource } from "./restore-source.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import { queryInfo } from "../../redis/connection.ts";
import { findReachableMaster } from "../../cluster/cluster-view.ts";
import { assertDataFilesExist } from "../lifecycle/plan-down.ts";
import { findPreviousMaster, hasDataFiles, listLoadedFiles, observePreviousData } from "./previous-data.ts";
import { assertHostsAvailable, assertStopKeepsData } from "../../engine/preconditions.ts";
import { assertFileSystemsSupported } from "../../engine/file-system-preconditions.ts";
import { takeOverFromSource } from "./take-over-source.ts";

export const RESUME_OR_ROLL_BACK_HINT = advise`run ${vedette`restore --resume`} to continue, or ${vedette`restore --rollback`} to return to the previous data`;

export interface RestoreResult {
  cluster: string;
  /** The backup ID, the point in time, or the path of the file. */
  source: string;
  /** The node that loaded the data. */
  master: NodeId;
  /** The key count of each database on the master after the restore. */
  keys: Record<string, number>;
  /** The expected key count by database. */
  expected: Record<string, number>;
  /** Descriptions of missing data. Any entry makes the exit code 1. */
  problems: string[];
  /** The new config epoch. */
  epoch: number;
  /** The time from stopping the first node until the cluster had converged. */
  durationMs: number;
}

/** The user's options for a restore. */
export interface RestoreRequest {
  /** The node that receives the data and becomes master, or null for the current master. */
  node: NodeId | null;
  /**
   * Whether the source was prepared with its expired keys kept. This is recorded so that a resumed restore
   * prepares it the same way.
   */
  keepExpired: boolean;
  /** Turns the refusal for too little free memory or disk space into a warning. */
  ignoreCapacity?: boolean;
}

export interface RestorePlan {
  record: RestoreRecord;
  steps: Step[];
}

/**
 * Replaces all data of the cluster with the restored data. The old data is kept until the restore is
 * committed.
 */
export const restoreOperation: Operation<
  RestoreRequest & { source: RestoreSource },
  RestorePlan,
  RestoreResult
> = {
  propose: async (ctx, { source, ...request }) => ({
    plan: await planRestore(ctx, source, request),
    question: { text: `Replace all data in ${ctx.topology.name}?`, answer: "yes" },
  }),
  run: (ctx, { source }, { record: confirmed }, signal) =>
    withLease(ctx, `restore ${confirmed.source}`, "restore", async (lease) => {
      await assertNoPendingRestore(ctx, `restoring ${confirmed.source}`);
      return executeRestore(ctx, lease, { record: confirmed, source, signal });
    }),
};

/** Resumes an interrupted restore. */
export const resumeRestoreOperation: Operation<Omit<RestoreJob, "signal">, object, RestoreResult> = {
  propose: async () => ({ plan: {}, question: null }),
  run: async (ctx, job, _, signal) => {
    assertRestoreResumable(job.record);
    const resume = async (lease: Lease) => {
      if (!needsRestoreSource(job.record)) await assertRestoredDataInstalled(ctx, job.record);
      return executeRestore(ctx, lease, { ...job, signal });
    };
    return withRestoreLease(ctx, job.record, `restore ${job.record.source}`, resume);
  },
};

/** Checks the preconditions of a restore and returns its record and steps, without changing the cluster. */
export async function planRestore(
  ctx: Context,
  source: RestoreSource,
  { node: requestedNode, keepExpired, ignoreCapacity = false }: RestoreRequest,
): Promise<RestorePlan> {
  const action = `restoring ${source.source}`;
  await assertNoPendingRestore(ctx, action);
  await assertHostsAvailable(ctx, action, "all"); // a host that missed the restore would return with the old data
  if (requestedNode !== null) assertDataNode(ctx, requestedNode, action);
  await assertConfigDryRunPasses(ctx);
  await assertFileSystemsSupported(ctx, action);
  const [snapshot, records] = [await observeCluster(ctx), await ctx.runtime.nodeRecords.read()];
  await assertCurrentDataCanBeKept(ctx, snapshot, records);
  await assertDataSetFits(ctx, snapshot, source.size, action, { ignoreCapacity });
  const node = selectRestoreTarget(ctx.topology, snapshot, records, requestedNode);
  // A master that needs a replica accepts no writes during the resync.
  const rebuilt = ctx.topology.redis.nodes.flatMap(({ id }) => (id === node.id ? [] : id));
  if (node.minReplicas.toWrite === 0)
    await checkReplicasCanResync(ctx, snapshot, action, { rebuilt, isAdvisory: true });
  const record: RestoreRecord = {
    schema: 1,
    source: source.source,
    storeLocation: source.storeLocation,
    ...(source.fromCluster !== undefined && { fromCluster: source.fromCluster }),
    phase: "aside",
    stamp: ctx.clock.now(),
    oldDataPaths: await readCurrentDataPaths(ctx),
    previousData: null,
    rolledBackData: [],
    master: node.id,
    ...getPreviousMasterAndEpoch(ctx, snapshot, records),
    keys: source.keys,
    expires: source.expires,
    keepExpired,
    force: (source.ignoredProblems ?? []).length > 0,
  };
  const droppedNodes = await ctx.runtime.control.listOrphanedNodes();
  const steps: Step[] = [
    { do: "bind-state-dir" },
    ...planStopNodes(ctx.topology, snapshot, droppedNodes),
    ...planMoveDataAside(ctx.topology, record.stamp),
    ...planInstallRestoredData(
      ctx.topology,
      node,
      { version: source.serverVersion, rdb: source.rdb },
      record.epoch,
    ),
  ];
  return { record, steps };
}

function getPreviousMasterAndEpoch(
  { topology }: Context,
  snapshot: Snapshot,
  records: ClusterOnDiskState,
): Pick<RestoreRecord, "previousMaster" | "epoch"> {
  const previousMaster = findPreviousMaster(topology, snapshot, records);
  return { previousMaster, epoch: computeRestoreEpoch(snapshot, records) };
}

/** Applies the checks of `down`, because a restore promises to keep the data of the nodes that it stops. */
async function assertCurrentDataCanBeKept(
  ctx: Context,
  snapshot: Snapshot,
  records: ClusterOnDiskState,
): Promise<void> {
  if (ctx.runtime.isLocal) assertDataFilesExist(ctx.topology, snapshot, records);
  await assertStopKeepsData(
    ctx,
    snapshot,
    ctx.topology.redis.nodes.map(({ id }) => id),
  );
}

/** Throws if the installed data has disappeared while the restore was interrupted. */
async function assertRestoredDataInstalled(ctx: Context, { source, master }: RestoreRecord): Promise<void> {
  if (findReachableMaster(await observeCluster(ctx)) !== undefined) return;
  if (await hasDataFiles(ctx, getDataNodeOrFirst(ctx, master))) return;
  throw createRefusalError(
    `resuming the restore of ${source}: the restored data is missing on ${master}`,
    advise`run ${vedette`restore --rollback`}, then repeat the restore`,
  );
}

/** Throws a `UsageError` if the node is a Sentinel rather than a data node. */
export function assertDataNode({ topology }: Context, node: NodeId, action: string): void {
  if (requireNode(topology, node).kind === "redis") return;
  const next = `specify one of ${topology.redis.nodes.map(({ id }) => id).join(", ")}`;
  throw new UsageError(`${action}: ${node} is a Sentinel, not a data node`, { next });
}

/**
 * Returns the data path of each node according to the configuration that it last ran with. The topology may
 * have changed since.
 */
export async function readCurrentDataPaths({ topology, runtime }: Context): Promise<Record<NodeId, string>> {
  const confs = await Promise.all(
    topology.redis.nodes.map(async (node) => ({ node, conf: await runtime.data.readConfig(node) })),
  );
  return Object.fromEntries(
    confs.flatMap(({ node, conf }) =>
      conf === null ? [] : [[node.id, getStartupDataPath(parseWorkingConf(conf))]],
    ),
  );
}

/**
 * Throws if a restore is unfinished or uncommitted. Only one can exist at a time, because it owns the data
 * that was moved aside.
 */
export async function assertNoPendingRestore({ runtime }: Context, action: string): Promise<void> {
  const unfinished = await runtime.store.read(RESTORE_RECORD);
  if (unfinished === null) return;
  const isComplete = isRestoreComplete(unfinished);
  const next = isComplete
    ? advise`run ${vedette`restore --commit`} to keep the restored data, or ${vedette`restore --rollback`} to return to the previous data`
    : RESUME_OR_ROLL_BACK_HINT;
  const stateText = isComplete ? "is not committed yet" : "was interrupted";
  throw createRefusalError(`${action}: the restore of ${unfinished.source} ${stateText}`, next);
}

/** Throws if the set-aside data may be partly deleted, so that only a commit can finish the restore. */
export function assertCleanupNotStarted({ phase }: RestoreRecord, action: string): void {
  if (phase !== "cleanup") return;
  throw createRefusalError(
    `${action}: an interrupted commit or rollback has already started to delete the set-aside data`,
    advise`run ${vedette`restore --commit`} to delete the rest; the cluster keeps its current data`,
  );
}

/**
 * Throws if a rollback of the restore has started, because the data in place may then be either old or new.
 */
export function assertRestoreResumable(record: RestoreRecord): void {
  const { phase, source } = record;
  assertCleanupNotStarted(record, `resuming the restore of ${source}`);
  if (phase !== "rollback" && phase !== "rollback-start") return;
  throw new VedetteError(`resuming the restore of ${source}: a rollback has already started`, {
    next: advise`run ${vedette`restore --rollback`} to finish the rollback`,
  });
}

/** Returns true if resuming the restore requires its source data again. */
export function needsRestoreSource({ phase }: RestoreRecord): boolean {
  return phase === "aside" || phase === "install";
}

export interface RestoreJob {
  record: RestoreRecord;
  /** The data to install. May be null if `needsRestoreSource` returns false. */
  source: RestoreSource | null;
  /** Aborts the restore between two steps. */
  signal: AbortSignal;
}

/**
 * Runs `work` under the operation lease, for a restore record that was read before the lease was acquired.
 * Throws if another command has advanced or finished the restore in between.
 */
export function withRestoreLease<T>(
  ctx: Context,
  confirmed: RestoreRecord,
  operation: string,
  work: (lease: Lease) => Promise<T>,
): Promise<T> {
  return withLease(ctx, operation, "restore", async (lease) => {
    await assertHostsAvailable(ctx, operation, "all");
    const current = await ctx.runtime.store.read(RESTORE_RECORD);
    if (isDeepStrictEqual(current, confirmed)) return work(lease);
    const changeText = current?.stamp === confirmed.stamp ? "continued" : "finished";
    throw createRefusalError(
      `${operation}: another command has ${changeText} this restore in the meantime`,
      advise`run ${vedette`status`} to see the current state`,
    );
  });
}

/**
 * Replaces all data of the cluster and keeps the old data aside, continuing from the phase in the restore
 * record. The caller must hold the lease. If it is interrupted at any point, the restore can be resumed or
 * rolled back.
 */
export async function executeRestore(ctx: Context, lease: Lease, job: RestoreJob): Promise<RestoreResult> {
  let { record } = job;
  const startedAt = ctx.clock.monotonic();
  const node = getDataNodeOrFirst(ctx, record.master);
  try {
    record = await installRestoredData(ctx, lease, job);
    await startRestoredCluster(ctx, lease, record, job.signal);
  } catch (error) {
    throw withRecoveryHint(error);
  }
  const info = await withNodeConnection(ctx, node, (redis) => queryInfo(redis));
  const keys = getKeyspaceInfo(info);
  await takeOverFromSource(ctx, record);
  await ctx.runtime.store.write(RESTORE_RECORD, { ...record, phase: "done" });
  await ctx.runtime.store.write(KEY_COUNT_BASELINE_RECORD, buildKeyCountBaseline(record, ctx.clock.now()));
  const ms = Math.round(ctx.clock.monotonic() - startedAt);
  await appendRestoreHistory(ctx, record, `${record.source}: ${sumKeyCounts(keys)} keys`, ms);
  const { source, epoch, keys: expected } = record;
  const summary = {
    cluster: ctx.topology.name,
    source,
    master: node.id,
    keys,
    expected,
    epoch,
    durationMs: ms,
  };
  // Clients may already have deleted keys, so prefer the count of the load, which Redis reports since 7.0.
  const loadedCount = Number(info.get("persistence")?.get("rdb_last_load_keys_loaded"));
  const isLoaded = loadedCount >= sumKeyCounts(expected) - sumKeyCounts(record.expires);
  return { ...summary, problems: isLoaded ? [] : findMissingRestoredKeys(record, keys) };
}

/**
 * Returns the key count baseline after a restore. It refers to the restored backup, which still has the keys
 * if they are lost again before the next backup. It never refers to another cluster's backup, because the supervisor
 * would then count that store as its own and write to it.
 */
function buildKeyCountBaseline(
  { source: id, storeLocation, fromCluster, keys, expires }: RestoreRecord,
  now: number,
): KeyCountBaseline {
  const isBackup = storeLocation !== null && fromCluster === undefined && id.startsWith("dump-");
  return isBackup
    ? { ...createEmptyKeyCountBaseline(now), id, location: storeLocation, keys, expires }
    : createEmptyKeyCountBaseline(now);
}

/** Adds the options to resume or roll back to an error. No data is lost, whatever the failure was. */
function withRecoveryHint(error: unknown): VedetteError {
  const originalHint =
    error instanceof VedetteError && error.remedy !== null ? advise`${error.remedy}; then ` : "";
  return new VedetteError(describeError(error), {
    cause: error,
    next: advise`${originalHint}${RESUME_OR_ROLL_BACK_HINT}`,
  });
}

/**
 * Runs the restore up to the `start` phase, at which the new data is fully installed and no node is running.
 * Returns the updated record.
 */
async function installRestoredData(ctx: Context, lease: Lease, job: RestoreJob): Promise<RestoreRecord> {
  const { runtime, topology } = ctx;
  const { source, signal } = job;
  const operation = `restore ${job.record.source}`;
  if (!needsRestoreSource(job.record)) return job.record;
  if (source === null) throw new VedetteError(`${operation}: the data to restore has not been fetched`);
  const recordDowntime = createDowntimeRecorder(ctx, job.record);
  const run = (steps: Step[]) =>
    runSteps(ctx, operation, lease, steps, {
      beforeStep: (step) => {
        signal.throwIfAborted();
        return recordDowntime(step);
      },
      // The default executor prints a line for each node. One summary follows the first phase instead.
      executors: { "set-aside": (_, { node, stamp }) => runtime.data.setAside(node, stamp) },
      isPartial: true,
    });
  const record =
    job.record.previousData === null ? await stopAndRecordData(ctx, job.record, run) : job.record;
  const node = getDataNodeOrFirst(ctx, record.master);
  if (record.phase === "aside") {
    await run(planMoveDataAside(topology, record.stamp));
    ctx.report(`moved the previous data to aside-${record.stamp} in each node's data directory`);
    await runtime.store.write(RESTORE_RECORD, { ...record, phase: "install" });
  }
  // An interrupted installation may have left a part of the restored data.
  const cleanupSteps: Step[] = record.phase === "install" ? [{ do: "delete-data", node: node.id }] : [];
  const data = { version: source.serverVersion, rdb: source.rdb };
  await run([...cleanupSteps, ...planInstallRestoredData(topology, node, data, record.epoch)]);
  const installed: RestoreRecord = { ...record, phase: "start" };
  await runtime.store.write(RESTORE_RECORD, installed);
  return installed;
}

/** Stops the cluster and records what each node holds. Returns the updated record. */
async function stopAndRecordData(
  ctx: Context,
  planned: RestoreRecord,
  run: (steps: Step[]) => Promise<void>,
): Promise<RestoreRecord> {
  const { runtime, topology } = ctx;
  // Read the master again: after a failover during the prompt or an interruption, a rollback would otherwise
  // spread the old master's stale data to all nodes.
  const snapshot = await observeCluster(ctx);
  const record = {
    ...planned,
    ...getPreviousMasterAndEpoch(ctx, snapshot, await runtime.nodeRecords.read()),
  };
  const observed = await observePreviousData(ctx, snapshot);
  await runtime.store.write(RESTORE_RECORD, record);
  const stopSteps = planStopNodes(topology, snapshot, await runtime.control.listOrphanedNodes());
  await run([{ do: "bind-state-dir" }, ...stopSteps]);
  const stopped = {
    ...record,
    previousData: { ...observed, files: await listLoadedFiles(ctx, record, null) },
  };
  await runtime.store.write(RESTORE_RECORD, stopped);
  return stopped;
}

/**
 * Returns a `beforeStep` callback that records the start of the downtime before the first data node is stopped
 * or loses its data. The supervisor cannot record it, because the restore has stopped the supervisor by then.
 */
export function createDowntimeRecorder(
  ctx: Context,
  { source }: RestoreRecord,
): (step: Step) => Promise<void> {
  let isRecorded = false;
  return async (step) => {
    const stopsDataNode = step.do === "stop" && ctx.topology.redis.nodes.some(({ id }) => id === step.node);
    if (isRecorded || !(stopsDataNode || step.do === "set-aside" || step.do === "restore-aside")) return;
    isRecorded = true;
    const cause = `the nodes were stopped for the restore of ${source}`;
    await appendHistory(ctx, { kind: "restore-started", cause, by: "vedette restore" });
  };
}

/** Starts the cluster. All nodes and Sentinels must already be configured with its master. */
export async function startRestoredCluster(
  ctx: Context,
  lease: Lease,
  { source }: Pick<RestoreRecord, "source">,
  signal?: AbortSignal,
): Promise<void> {
  const steps = await getStartupSteps(ctx, { force: null, supervisor: true });
  await runSteps(ctx, `restore ${source}`, lease, steps, {
    beforeStep: () => signal?.throwIfAborted(),
  });
}

/**
 * Returns a message for each database in which the master has fewer keys than were restored. Keys with a TTL
 * are allowed to have expired.
 */
export function findMissingRestoredKeys(
  { keys, expires }: Pick<RestoreRecord, "keys" | "expires">,
  actual: Record<string, number>,
): string[] {
  return Object.entries(keys).flatMap(([db, expectedCount]) => {
    const [volatileCount, count] = [expires[db] ?? 0, actual[db] ?? 0];
    return count >= expectedCount - volatileCount
      ? []
      : [`${db} has ${count} keys, but the backup has ${expectedCount}`];
  });
}

/** Returns the data node with this ID, or the first node if it has been removed from the topology. */
export function getDataNodeOrFirst({ topology }: Context, id: NodeId): RedisNode {
  return topology.redis.nodes.find((each) => each.id === id) ?? topology.redis.nodes[0];
}

/**
 * Records a restore or its rollback in the history.
 * @param total the duration, in ms
 */
export async function appendRestoreHistory(
  ctx: Context,
  { previousMaster, master, epoch }: RestoreRecord,
  cause: string,
  total: number,
): Promise<void> {
  await appendHistory(ctx, {
    kind: "restore",
    from: previousMaster,
    to: master,
    epoch,
    cause,
    durationsMs: { total },
    by: "vedette restore",
  });
}
