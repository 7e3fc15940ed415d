import { createEmptyKeyCountBaseline } from "../../cluster/recovery/key-count-drop.ts";
import { findReachableMaster } from "../../cluster/cluster-view.ts";
import { SAFETY_COPY_KEEP_MS } from "../../cluster/recovery/safety-copy.ts";
import { DAY_MS } from "../../base/units.ts";
import { createRefusalError, UsageError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import type { Lease } from "../../state/cluster-store.ts";
import {
  isRestoreComplete,
  RESTORE_RECORD,
  type PreviousData,
  type RestoreRecord,
} from "../../state/restore-record.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { getStartupDataPath } from "./data-files.ts";
import type { Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import {
  computeRestoreEpoch,
  planMoveDataAside,
  planRestoreRollback,
  planStopNodes,
} from "./plan-restore.ts";
import {
  findMissingDataReason,
  findPreviousMaster,
  hasDataFiles,
  listCurrentNodes,
  listSurvivingFiles,
} from "./previous-data.ts";
import { chooseRollbackSource, type RollbackSource } from "./rollback-source.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import type { Operation } from "../../engine/operation.ts";
import { keepDisplacedData, type DisplacedDataCopy } from "./displaced-data.ts";
import { findRollbackSpaceProblem, mayHaveNewWrites, planRolledBackData } from "./displaced-data-policy.ts";
import {
  getDataNodeOrFirst,
  appendRestoreHistory,
  assertCleanupNotStarted,
  createDowntimeRecorder,
  readCurrentDataPaths,
  startRestoredCluster,
  RESUME_OR_ROLL_BACK_HINT,
  withRestoreLease,
} from "./restore.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import { withdrawClaim } from "../../data/archive/takeover/take-over.ts";

export interface RestoreOutcome {
  source: string;
  state: "committed" | "rolled-back";
  /**
   * The new safety copies of the displaced data.
   *
   * See `keepDisplacedData`.
   */
  safetyCopies: DisplacedDataCopy[];
}

const KEPT_AS_COPY = `stays as a safety copy for ${SAFETY_COPY_KEEP_MS / DAY_MS} days`;

/**
 * Commits a restore by turning the old data into a safety copy. A rollback is no longer possible afterward. With `force`, the
 * cluster need not hold the restored data.
 */
export const commitRestoreOperation: Operation<{ force: boolean }, RestoreRecord, RestoreOutcome> = {
  propose: async (ctx, { force }) => {
    const record = await requirePendingRestore(ctx);
    await assertCommitAllowed(ctx, record, force);
    const warning = isRestoreComplete(record)
      ? ""
      : " The restore was interrupted, so the nodes may have no complete data afterward.";
    const text = `Commit the restore of ${record.source}? The data that ${ctx.topology.name} had before it ${KEPT_AS_COPY}.${warning}`;
    return { plan: record, question: { text, answer: "yes" } };
  },
  run: (ctx, { force }, record) =>
    withRestoreLease(ctx, record, "restore --commit", async () => {
      await assertCommitAllowed(ctx, record, force); // the data may have been lost during the prompt
      const nodes = ctx.topology.redis.nodes.map(({ id }) => id);
      // An interrupted commit has made its copy too, but that node may have lost its disk since.
      const safetyCopies = await keepDisplacedData(ctx, record, nodes);
      await deletePreRestoreData(ctx, record);
      return { source: record.source, state: "committed", safetyCopies };
    }),
};

async function assertCommitAllowed(ctx: Context, record: RestoreRecord, force: boolean): Promise<void> {
  const action = `committing the restore of ${record.source}`;
  if (force || record.phase === "cleanup") return;
  if (record.phase !== "done")
    throw createRefusalError(`${action}: the restore was interrupted`, RESUME_OR_ROLL_BACK_HINT);
  const reason = await findMissingDataReason(ctx, record);
  if (reason === null) return;
  throw createRefusalError(
    `${action}: the cluster may lack the restored data, because ${reason}`,
    advise`run ${vedette`up`} if the cluster is stopped, ${vedette`restore --rollback`} to return to the previous data, or ${vedette`restore --commit --force`} to commit anyway`,
  );
}

/**
 * `rollbackSource` is null if the previous data is already in place, so that the cluster only has to start. `spaceProblem` says
 * why the rollback deletes the current data instead of keeping it.
 */
export type RollbackPlan = RestoreRecord & {
  rollbackSource: RollbackSource | null;
  spaceProblem: string | null;
};

interface RollbackRequest {
  /** Selects the copy to load, even one that may lack writes. */
  node: NodeId | null;
  /** Allows deleting the current data if the disks have no room to keep it. */
  force?: boolean;
}

/** Rolls back a restore to the old data. The current data, with the writes since the restore, becomes a safety copy. */
export const rollBackRestoreOperation: Operation<RollbackRequest, RollbackPlan, RestoreOutcome> = {
  propose: async (ctx, { node, force = false }) => {
    const record = await requirePendingRestore(ctx);
    const rollbackSource = await findRollbackSource(ctx, record, node);
    const replacesWrites = rollbackSource !== null && mayHaveNewWrites(record);
    const spaceProblem = replacesWrites ? await checkRollbackSpace(ctx, record, rollbackSource, force) : null;
    const fate = spaceProblem === null ? KEPT_AS_COPY : "is deleted";
    const note = replacesWrites ? ` The current data, with all writes since the restore, ${fate}.` : "";
    const text = `Roll back ${ctx.topology.name} to the data that it had before the restore of ${record.source}?${note}`;
    return { plan: { ...record, rollbackSource, spaceProblem }, question: { text, answer: "yes" } };
  },
  run: (ctx, { node }, { rollbackSource: confirmed, spaceProblem, ...record }) =>
    withRestoreLease(ctx, record, describeRollback(record), async (lease) => {
      const source = await findRollbackSource(ctx, record, node);
      if (source?.node !== confirmed?.node)
        throw createRefusalError(
          `${describeRollback(record)}: the nodes' files have changed since the confirmation`,
          "run the command again",
        );
      const safetyCopies = await rollBackRestore(
        ctx,
        lease,
        record,
        source && { ...source, deletesCurrentData: spaceProblem !== null },
      );
      return { source: record.source, state: "rolled-back", safetyCopies };
    }),
};

type ConfirmedSource = RollbackSource & { deletesCurrentData: boolean };

/**
 * Returns why the disks have no room to keep the current data through a rollback, or null.
 * @throws {VedetteError} instead of returning a reason, unless `force` is set
 */
async function checkRollbackSpace(
  { topology, runtime }: Context,
  { source, previousData }: RestoreRecord,
  { node }: RollbackSource,
  force: boolean,
): Promise<string | null> {
  const usages = topology.redis.nodes.map(
    async ({ id }) => [id, await runtime.data.getDiskUsage(id)] as const,
  );
  const problem =
    previousData && findRollbackSpaceProblem(previousData, node, new Map(await Promise.all(usages)));
  if (problem === null || force) return problem;
  throw createRefusalError(
    `rolling back the restore of ${source}: ${problem}`,
    advise`free up disk space, or run ${vedette`restore --rollback --force`}, which deletes the current data with all writes since the restore`,
  );
}

function describeRollback({ source }: RestoreRecord): string {
  return `restore --rollback of ${source}`;
}

/** Returns the record of the unfinished or uncommitted restore. Throws if there is none. */
export async function requirePendingRestore({ runtime, topology }: Context): Promise<RestoreRecord> {
  const record = await runtime.store.read(RESTORE_RECORD);
  if (record !== null) return record;
  throw new VedetteError(
    `looking up the pending restore of ${topology.name}: no restore is in progress or waiting to be committed`,
    { next: advise`run ${vedette`restore ID`} to start a restore` },
  );
}

/**
 * Returns the copy that a rollback loads, or null if the previous data is already in place. Changes nothing.
 * @throws {VedetteError} if no copy is usable
 */
async function findRollbackSource(
  ctx: Context,
  record: RestoreRecord,
  requested: NodeId | null,
): Promise<RollbackSource | null> {
  const { previousData, phase } = record;
  const action = `rolling back the restore of ${record.source}`;
  assertCleanupNotStarted(record, action);
  assertOldDataLoadable(ctx.topology, record);
  if (previousData === null) return null;
  // The cluster may have accepted writes since an interrupted rollback started it.
  if (phase === "rollback-start" && requested === null) {
    if (findReachableMaster(await observeCluster(ctx)) !== undefined) return null;
    if (await hasDataFiles(ctx, getDataNodeOrFirst(ctx, record.master))) return null;
  }
  const found = await listSurvivingFiles(ctx, record);
  const choice = chooseRollbackSource({ ...record, previousData }, found, requested);
  if ("node" in choice) return choice;
  throw new VedetteError(
    `${action}: ${choice.reason}; nothing was changed\n${choice.evidence.map((line) => `  ${line}`).join("\n")}`,
    { code: "REFUSED", next: choice.next },
  );
}

/**
 * Starts the cluster with the old data, in any phase of the restore. The set-aside data stays complete until the
 * cluster runs with that data, so an interrupted rollback can start over from any copy.
 */
async function rollBackRestore(
  ctx: Context,
  lease: Lease,
  pending: RestoreRecord,
  source: ConfirmedSource | null,
): Promise<DisplacedDataCopy[]> {
  const { store } = ctx.runtime;
  const { previousData } = pending;
  const startedAt = ctx.clock.monotonic();
  if (pending.fromCluster !== undefined) await withdrawClaim(ctx, pending.fromCluster, pending.stamp);
  // If no file was moved, this is an ordinary start, and `vedette up` must be able to take over.
  if (previousData === null) await store.write(RESTORE_RECORD, null);
  const record = source === null ? pending : await copyPreviousDataBack(ctx, lease, pending, source);
  await startRestoredCluster(ctx, lease, record);
  const copies = previousData === null ? [] : await finishRollback(ctx, record, previousData);
  const ms = Math.round(ctx.clock.monotonic() - startedAt);
  await appendRestoreHistory(ctx, record, `${record.source}: rolled back`, ms);
  return copies;
}

/** Runs a rollback up to the `rollback-start` phase, and returns the updated record. */
async function copyPreviousDataBack(
  ctx: Context,
  lease: Lease,
  pending: RestoreRecord,
  { node, intactNodes, deletesCurrentData }: ConfirmedSource,
): Promise<RestoreRecord> {
  const { runtime, topology } = ctx;
  const beforeStep = createDowntimeRecorder(ctx, pending);
  const run = (steps: Step[]) =>
    runSteps(ctx, describeRollback(pending), lease, steps, {
      beforeStep,
      // The default executor would report the current data as "the previous data".
      executors: { "set-aside": (_, step) => runtime.data.setAside(step.node, step.stamp) },
      isPartial: true,
    });
  // Finish an interrupted move first, because the files that are still in place are part of the old data.
  if (pending.phase === "aside") await run(planMoveDataAside(topology, pending.stamp));
  const [snapshot, records] = [await observeCluster(ctx), await runtime.nodeRecords.read()];
  // Failovers may have raised the epoch since the restore.
  const epoch = Math.max(pending.epoch + 1, computeRestoreEpoch(snapshot, records));
  const observed = {
    master: findPreviousMaster(topology, snapshot, records),
    currentNodes: listCurrentNodes(snapshot),
    dataPaths: await readCurrentDataPaths(ctx),
  };
  const rolledBackData = planRolledBackData(pending, observed, ctx.clock.now());
  const record = { ...pending, master: node, epoch, rolledBackData };
  const master = getDataNodeOrFirst(ctx, node);
  await runtime.store.write(RESTORE_RECORD, { ...record, phase: "rollback" });
  await run(planStopNodes(topology, snapshot, await runtime.control.listOrphanedNodes()));
  for (const { stamp, isMoved } of rolledBackData)
    if (!isMoved) await run(planMoveDataAside(topology, stamp));
  if (deletesCurrentData) await deleteRolledBackData(ctx, record);
  record.rolledBackData = rolledBackData.map((each) => ({ ...each, isMoved: true }));
  await runtime.store.write(RESTORE_RECORD, { ...record, phase: "rollback" });
  await run(planRestoreRollback(topology, record.stamp, { master, epoch, intactNodes }));
  await runtime.store.write(RESTORE_RECORD, { ...record, phase: "rollback-start" });
  return { ...record, phase: "rollback-start" };
}

/** Checks that the cluster runs with the old data, and turns the set-aside data into safety copies, unless it may be newer. */
async function finishRollback(
  ctx: Context,
  record: RestoreRecord,
  previousData: PreviousData,
): Promise<DisplacedDataCopy[]> {
  const { runtime, clock, topology } = ctx;
  const { master, stamp } = record;
  const reason = await findMissingDataReason(ctx, previousData);
  if (reason !== null)
    throw new VedetteError(`${describeRollback(record)}: the set-aside data is kept, because ${reason}`, {
      next: advise`if clients have deleted those keys, run ${vedette`restore --commit --force`} to finish; otherwise, run ${vedette`restore --rollback --node ${master}`} to load it again, which leaves the writes since this rollback in a safety copy`,
    });
  await runtime.store.write(KEY_COUNT_BASELINE_RECORD, createEmptyKeyCountBaseline(clock.now()));
  const hasOtherCopy = Object.entries(previousData.files).some(
    ([id, files]) => id !== master && Object.keys(files).length > 0,
  );
  if (previousData.currentNodes.includes(master) || !hasOtherCopy) {
    const copies = await keepDisplacedData(
      ctx,
      record,
      topology.redis.nodes.map(({ id }) => id),
    );
    await deletePreRestoreData(ctx, record);
    return copies;
  }
  const copies = await keepDisplacedData(ctx, record, [master]);
  await runtime.store.write(RESTORE_RECORD, null);
  await runtime.data.deleteAside(master, stamp);
  await deleteRolledBackData(ctx, record);
  ctx.report(
    `the other nodes keep their previous data in aside-${stamp}, because it may be newer than that of ${master}; ${formatAdvice(vedette`reinit NODE`)} deletes it`,
  );
  return copies;
}

/**
 * Throws if a node would not load its old data after a rollback. If `appendonly` has changed since the
 * restore, the node would start from a stale `dump.rdb` or empty, and still appear healthy.
 */
function assertOldDataLoadable({ redis }: Topology, { source, oldDataPaths }: RestoreRecord): void {
  const mismatches = redis.nodes.flatMap(({ id, directives }) => {
    const [oldPath, newPath] = [oldDataPaths[id], getStartupDataPath(directives)];
    return oldPath === undefined || oldPath === newPath
      ? []
      : [`  ${id}: the previous data is in ${oldPath}, but the node would load ${newPath}`];
  });
  if (mismatches.length === 0) return;
  throw new UsageError(
    `rolling back the restore of ${source}: the nodes would not load the previous data; nothing was changed\n${mismatches.join("\n")}`,
    {
      next: advise`revert appendonly (or the changed file name) in ${CONFIG_FILE} and run ${vedette`restore --rollback`}; afterward, ${APPLY_CONFIG} can apply the change without data loss`,
    },
  );
}

/** Deletes the data that this restore and its rollbacks moved aside on every node, and clears the restore record. */
export async function deletePreRestoreData(ctx: Context, record: RestoreRecord): Promise<void> {
  const { runtime, topology } = ctx;
  await runtime.store.write(RESTORE_RECORD, { ...record, phase: "cleanup" });
  for (const { id } of topology.redis.nodes) await runtime.data.deleteAside(id, record.stamp);
  await deleteRolledBackData(ctx, record);
  await runtime.store.write(RESTORE_RECORD, null);
}

async function deleteRolledBackData(
  { runtime, topology }: Context,
  { rolledBackData }: RestoreRecord,
): Promise<void> {
  for (const { stamp } of rolledBackData)
    for (const { id } of topology.redis.nodes) await runtime.data.deleteAside(id, stamp);
}
