import { createEmptyKeyCountBaseline } from "../../../cluster/key-count-drop.ts";
import { UsageError, VedetteError } from "../../../base/errors.ts";
import { RESTORE_RECORD, type RestoreRecord } from "../../../state/restore-record.ts";
import type { Topology } from "../../../config/topology.ts";
import { getStartupDataPath } from "./data-files.ts";
import type { Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { computeRestoreEpoch, planRestoreRollback } from "./plan-restore.ts";
import { runSteps } from "../../../engine/step-runner.ts";
import type { Operation } from "../../../engine/operation.ts";
import {
  getDataNodeOrFirst,
  appendRestoreHistory,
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

/** Commits a restore by deleting the old data. A rollback is no longer possible afterward. */
export const commitRestoreOperation: Operation<null, RestoreRecord, RestoreOutcome> = {
  propose: async (ctx) => {
    const record = await requirePendingRestore(ctx);
    const text = `Delete the data that ${ctx.topology.name} had before the restore of ${record.source}?`;
    return { plan: record, question: { text, answer: "yes" } };
  },
  run: async (ctx, _, record) => {
    if (record.phase !== "done")
      throw new VedetteError(`committing the restore of ${record.source}: the restore was interrupted`, {
        next: RESUME_OR_ROLL_BACK_HINT,
      });
    await withRestoreLease(ctx, record, "restore --commit", () => deletePreRestoreData(ctx));
    return { source: record.source, state: "committed" };
  },
};

/** Rolls back a restore to the old data. Writes made since the restore are lost. */
export const rollBackRestoreOperation: Operation<null, RestoreRecord, RestoreOutcome> = {
  propose: async (ctx) => {
    const record = await requirePendingRestore(ctx);
    const text = `Roll back ${ctx.topology.name} to the data that it had before the restore of ${record.source}? All writes since the restore will be lost.`;
    return { plan: record, question: { text, answer: "yes" } };
  },
  run: async (ctx, _, record) => {
    await rollBackRestore(ctx, record);
    return { source: record.source, state: "rolled-back" };
  },
};

/** Returns the record of the unfinished or uncommitted restore. Throws if there is none. */
export async function requirePendingRestore({ runtime, topology }: Context): Promise<RestoreRecord> {
  const record = await runtime.store.read(RESTORE_RECORD);
  if (record !== null) return record;
  throw new VedetteError(
    `looking up the pending restore of ${topology.name}: no restore is in progress or waiting to be committed`,
    { next: "run `vedette restore ID` to start a restore" },
  );
}

/** Moves the old data back, in any phase of the restore, and starts the cluster with it. */
async function rollBackRestore(ctx: Context, record: RestoreRecord): Promise<void> {
  const { runtime, topology } = ctx;
  const operation = `restore --rollback of ${record.source}`;
  assertOldDataLoadable(topology, record);
  const master = getDataNodeOrFirst(ctx, record.previousMaster ?? record.master);
  await withRestoreLease(ctx, record, operation, async (lease) => {
    const startedAt = ctx.clock.monotonic();
    const [snapshot, records] = [await observeCluster(ctx), await runtime.nodeRecords.read()];
    // Failovers may have raised the epoch since the restore.
    const epoch = Math.max(record.epoch + 1, computeRestoreEpoch(snapshot, records));
    const steps = planRestoreRollback(topology, snapshot, await runtime.control.listOrphanedNodes(), record, {
      master,
      epoch,
    });
    // Stay in the `aside` phase if moving the old data was interrupted: the files still in place are part of
    // the old data.
    if (record.phase !== "aside") await runtime.store.write(RESTORE_RECORD, { ...record, phase: "rollback" });
    await runSteps(ctx, operation, lease, steps, { beforeStep: createDowntimeRecorder(ctx, record) });
    await startRestoredCluster(ctx, lease, master, record);
    await runtime.store.write(KEY_COUNT_BASELINE_RECORD, createEmptyKeyCountBaseline(ctx.clock.now()));
    await deletePreRestoreData(ctx);
    const ms = Math.round(ctx.clock.monotonic() - startedAt);
    await appendRestoreHistory(
      ctx,
      { ...record, epoch, master: master.id },
      `${record.source}: rolled back`,
      ms,
    );
  });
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
      next: "revert appendonly (or the changed file name) in vedette.yaml and run `vedette restore --rollback`; afterward, `vedette up` can apply the change without data loss",
    },
  );
}

/** Deletes the data that was moved aside on every node, and clears the restore record. */
export async function deletePreRestoreData({ runtime, topology }: Context): Promise<void> {
  for (const { id } of topology.redis.nodes) await runtime.data.deleteAside(id);
  await runtime.store.write(RESTORE_RECORD, null);
}
