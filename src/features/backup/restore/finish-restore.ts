import { createEmptyKeyCountBaseline } from "../../../cluster/key-count-drop.ts";
import { findReachableMaster } from "../../../cluster/cluster-view.ts";
import { createRefusalError, UsageError, VedetteError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, vedette } from "../../../base/remedy.ts";
import type { Lease } from "../../../state/cluster-store.ts";
import {
  isRestoreComplete,
  RESTORE_RECORD,
  type PreviousData,
  type RestoreRecord,
} from "../../../state/restore-record.ts";
import type { NodeId, Topology } from "../../../config/topology.ts";
import { getStartupDataPath } from "./data-files.ts";
import type { Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import {
  computeRestoreEpoch,
  planMoveDataAside,
  planRestoreRollback,
  planStopNodes,
} from "./plan-restore.ts";
import { findMissingDataReason, hasDataFiles, listSurvivingFiles } from "./previous-data.ts";
import { chooseRollbackSource, listIntactNodes, type RollbackSource } from "./rollback-source.ts";
import { runSteps } from "../../../engine/step-runner.ts";
import type { Step } from "../../../engine/steps.ts";
import {
  assertImpactsConfirmed,
  createImpactConfirmationPrompt,
  type Operation,
} from "../../../engine/operation.ts";
import { listSafetyCopyLosses } from "../../lifecycle/safety-copies/safety-copy-loss.ts";
import {
  getDataNodeOrFirst,
  appendRestoreHistory,
  assertCleanupNotStarted,
  createDowntimeRecorder,
  startRestoredCluster,
  RESUME_OR_ROLL_BACK_HINT,
  withRestoreLease,
} from "./restore.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../../state/state-records.ts";

interface RestoreOutcome {
  source: string;
  state: "committed" | "rolled-back";
}

/** `losses` names the safety copies among the old data; see `listSafetyCopyLosses`. */
type CommitPlan = RestoreRecord & { losses: string[] };

/**
 * Commits a restore by deleting the old data. A rollback is no longer possible afterward. With `force`, the
 * cluster need not hold the restored data.
 */
export const commitRestoreOperation: Operation<{ force: boolean }, CommitPlan, RestoreOutcome> = {
  propose: async (ctx, { force }) => {
    const record = await requirePendingRestore(ctx);
    await assertCommitAllowed(ctx, record, force);
    const warning = isRestoreComplete(record)
      ? ""
      : " The restore was interrupted, so the nodes may have no complete data afterward.";
    const text = `Delete the data that ${ctx.topology.name} had before the restore of ${record.source}?${warning}`;
    const losses = await listCommitLosses(ctx, record);
    return {
      plan: { ...record, losses },
      question: createImpactConfirmationPrompt(losses, text) ?? { text, answer: "yes" },
    };
  },
  run: async (ctx, { force }, { losses, ...record }) => {
    await withRestoreLease(ctx, record, "restore --commit", async () => {
      await assertCommitAllowed(ctx, record, force); // the data may have been lost during the prompt
      assertImpactsConfirmed("the commit", await listCommitLosses(ctx, record), losses);
      await deletePreRestoreData(ctx, record);
    });
    return { source: record.source, state: "committed" };
  },
};

async function listCommitLosses({ topology, runtime }: Context, { stamp }: RestoreRecord): Promise<string[]> {
  const losses = topology.redis.nodes.map(({ id }) => listSafetyCopyLosses(runtime.data, id, [stamp]));
  return (await Promise.all(losses)).flat();
}

async function assertCommitAllowed(ctx: Context, record: RestoreRecord, force: boolean): Promise<void> {
  const action = `committing the restore of ${record.source}`;
  if (force || record.phase === "cleanup") return;
  if (record.phase !== "done")
    throw createRefusalError(`${action}: the restore was interrupted`, RESUME_OR_ROLL_BACK_HINT);
  const reason = await findMissingDataReason(ctx, record);
  if (reason === null) return;
  throw createRefusalError(
    `${action}: the previous data may be the last copy, because ${reason}`,
    advise`run ${vedette`up`} if the cluster is stopped, ${vedette`restore --rollback`} to return to the previous data, or ${vedette`restore --commit --force`} to delete it anyway`,
  );
}

/**
 * `rollbackSource` is null if the previous data is already in place, so that the cluster only has to start. `losses` names
 * the safety copies that the rollback deletes.
 */
export type RollbackPlan = RestoreRecord & { rollbackSource: RollbackSource | null; losses: string[] };

/**
 * Rolls back a restore to the old data. Writes made since the restore are lost. `node` selects the copy to
 * use, even one that may lack writes.
 */
export const rollBackRestoreOperation: Operation<{ node: NodeId | null }, RollbackPlan, RestoreOutcome> = {
  propose: async (ctx, { node }) => {
    const record = await requirePendingRestore(ctx);
    const rollbackSource = await findRollbackSource(ctx, record, node);
    const text = `Roll back ${ctx.topology.name} to the data that it had before the restore of ${record.source}? All writes since the restore will be lost.`;
    const losses = await listRollbackLosses(ctx, record, rollbackSource);
    return {
      plan: { ...record, rollbackSource, losses },
      question: createImpactConfirmationPrompt(losses, text) ?? { text, answer: "yes" },
    };
  },
  run: async (ctx, { node }, { rollbackSource: confirmed, losses, ...record }) => {
    await withRestoreLease(ctx, record, describeRollback(record), async (lease) => {
      const source = await findRollbackSource(ctx, record, node);
      if (source?.node !== confirmed?.node)
        throw createRefusalError(
          `${describeRollback(record)}: the nodes' files have changed since the confirmation`,
          "run the command again",
        );
      assertImpactsConfirmed("the rollback", await listRollbackLosses(ctx, record, source), losses);
      await rollBackRestore(ctx, lease, record, source);
    });
    return { source: record.source, state: "rolled-back" };
  },
};

/**
 * Names the safety copies among the data that a rollback replaces, and among the set-aside data that it does not copy back
 * because it is incomplete.
 */
async function listRollbackLosses(
  ctx: Context,
  record: RestoreRecord,
  source: RollbackSource | null,
): Promise<string[]> {
  const { previousData, phase, stamp } = record;
  if (previousData === null) return [];
  const intactNodes =
    source?.intactNodes ?? listIntactNodes(previousData, await listSurvivingFiles(ctx, record));
  const losses = ctx.topology.redis.nodes.map(({ id }) => {
    const isIntact = intactNodes.includes(id);
    // In the `aside` phase, the files in place are part of the previous data.
    const losesCurrentData = source !== null && !(isIntact && phase === "aside");
    const stamps = [...(losesCurrentData ? [null] : []), ...(isIntact ? [] : [stamp])];
    return listSafetyCopyLosses(ctx.runtime.data, id, stamps);
  });
  return (await Promise.all(losses)).flat();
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
  source: RollbackSource | null,
): Promise<void> {
  const { store } = ctx.runtime;
  const { previousData } = pending;
  const startedAt = ctx.clock.monotonic();
  // If no file was moved, this is an ordinary start, and `vedette up` must be able to take over.
  if (previousData === null) await store.write(RESTORE_RECORD, null);
  const record = source === null ? pending : await copyPreviousDataBack(ctx, lease, pending, source);
  await startRestoredCluster(ctx, lease, record);
  if (previousData !== null) await finishRollback(ctx, record, previousData);
  const ms = Math.round(ctx.clock.monotonic() - startedAt);
  await appendRestoreHistory(ctx, record, `${record.source}: rolled back`, ms);
}

/** Runs a rollback up to the `rollback-start` phase, and returns the updated record. */
async function copyPreviousDataBack(
  ctx: Context,
  lease: Lease,
  pending: RestoreRecord,
  { node, intactNodes }: RollbackSource,
): Promise<RestoreRecord> {
  const { runtime, topology } = ctx;
  const beforeStep = createDowntimeRecorder(ctx, pending);
  const run = (steps: Step[]) =>
    runSteps(ctx, describeRollback(pending), lease, steps, { beforeStep, isPartial: true });
  // Finish an interrupted move first, because the files that are still in place are part of the old data.
  if (pending.phase === "aside") await run(planMoveDataAside(topology, pending.stamp));
  const [snapshot, records] = [await observeCluster(ctx), await runtime.nodeRecords.read()];
  // Failovers may have raised the epoch since the restore.
  const epoch = Math.max(pending.epoch + 1, computeRestoreEpoch(snapshot, records));
  const record = { ...pending, master: node, epoch };
  const master = getDataNodeOrFirst(ctx, node);
  await runtime.store.write(RESTORE_RECORD, { ...record, phase: "rollback" });
  await run([
    ...planStopNodes(topology, snapshot, await runtime.control.listOrphanedNodes()),
    ...planRestoreRollback(topology, record.stamp, { master, epoch, intactNodes }),
  ]);
  await runtime.store.write(RESTORE_RECORD, { ...record, phase: "rollback-start" });
  return { ...record, phase: "rollback-start" };
}

/** Checks that the cluster runs with the old data, and deletes the copies that are known not to be newer. */
async function finishRollback(
  ctx: Context,
  record: RestoreRecord,
  previousData: PreviousData,
): Promise<void> {
  const { runtime, clock } = ctx;
  const { master, stamp } = record;
  const reason = await findMissingDataReason(ctx, previousData);
  if (reason !== null)
    throw new VedetteError(`${describeRollback(record)}: the set-aside data is kept, because ${reason}`, {
      next: advise`if clients have deleted those keys, run ${vedette`restore --commit --force`} to delete it; otherwise, run ${vedette`restore --rollback --node ${master}`} to load it again, which discards all writes since this rollback`,
    });
  await runtime.store.write(KEY_COUNT_BASELINE_RECORD, createEmptyKeyCountBaseline(clock.now()));
  const hasOtherCopy = Object.entries(previousData.files).some(
    ([id, files]) => id !== master && Object.keys(files).length > 0,
  );
  if (previousData.currentNodes.includes(master) || !hasOtherCopy) return deletePreRestoreData(ctx, record);
  await runtime.store.write(RESTORE_RECORD, null);
  await runtime.data.deleteAside(master, stamp);
  ctx.report(
    `the other nodes keep their previous data in aside-${stamp}, because it may be newer than that of ${master}; ${formatAdvice(vedette`reinit NODE`)} deletes it`,
  );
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

/** Deletes the data that this restore moved aside on every node, and clears the restore record. */
export async function deletePreRestoreData(
  { runtime, topology }: Context,
  record: RestoreRecord,
): Promise<void> {
  await runtime.store.write(RESTORE_RECORD, { ...record, phase: "cleanup" });
  for (const { id } of topology.redis.nodes) await runtime.data.deleteAside(id, record.stamp);
  await runtime.store.write(RESTORE_RECORD, null);
}
