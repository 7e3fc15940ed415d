import type { JsonHeader } from "../../base/json-header.ts";
import { describeError } from "../../base/errors.ts";
import type { Reporter } from "../../base/reporter.ts";
import { formatUtcTime } from "../../base/units.ts";
import { getBackupStoreLocation } from "../../config/topology.ts";
import { isStartedBySupervisor } from "../../engine/cli-subprocess.ts";
import type { Context } from "../../engine/context.ts";
import { getScheduledRunRecord, RESTORE_TEST_RECORD } from "../../state/state-records.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { selectSourceCluster, withSourceCluster } from "../../data/archive/format/source-cluster.ts";
import { formatTotalKeys } from "../../terminal/text-format.ts";
import type { BackupRepository } from "../../data/catalog/backup-catalog.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import { openLowPriorityBackupContext } from "../../terminal/recovery/open-backups.ts";
import { openSourceBackups } from "../restore/open-source-backups.ts";
import {
  testRestore,
  toRestoreTestJson,
  type RestoreTestResult,
  type RestoreTestJson,
} from "./test-restore.ts";

/** The output of `vedette test-restore --json`. */
export interface RestoreTestOutputJson extends JsonHeader, RestoreTestJson {
  /** The backup store. */
  location: string;
  /** Whether the cluster has recorded the result for its findings and checklist. */
  recorded: boolean;
}

/** Implements `vedette test-restore`. Fails unless the test passes. */
export async function runTestRestoreCommand({ io, options }: Invocation): Promise<number> {
  io.lowerPriority();
  const { ctx, hasNodes, ...opened } = await openSourceBackups(io, options, openLowPriorityBackupContext);
  const { store, owner } = await selectTestedCluster(opened, ctx.report);
  const { topology } = ctx;
  const { location } = store;
  const identities = readAgeIdentities(topology, options.identity ?? null);
  const isOwnData = hasNodes && owner.origin !== null && location === getBackupStoreLocation(topology);
  const action = `testing a restore of ${owner.cluster}`;
  const signal = createInterruptAbortSignal(io, action);
  const test = await testRestore({ ctx, store, owner, isOwnData, identities, action, signal });
  const recorded = isOwnData && test.result !== "unknown";
  if (recorded) await recordRestoreTest(ctx, test, { at: owner.now, location });
  if (options.json === true) {
    printJson(io, {
      schema: 1,
      cluster: owner.cluster,
      location,
      ...toRestoreTestJson(test),
      recorded,
    } satisfies RestoreTestOutputJson);
    return test.error === null ? 0 : 1;
  }
  io.out(renderRestoreTest(test, location));
  if (test.error !== null) throw test.error;
  if (!recorded)
    io.log("the production checklist counts only a test that the cluster runs on its own, configured store");
  return 0;
}

/** Returns a read-only view of one cluster's data. Imported backups say nothing about the cluster that runs now. */
async function selectTestedCluster(
  repository: BackupRepository,
  report: Reporter,
): Promise<BackupRepository> {
  const { owner } = repository;
  if (owner.source !== undefined) return repository;
  // Without a state directory, only the name identifies the cluster.
  return owner.origin === null
    ? selectSourceCluster(repository, owner.cluster, report)
    : withSourceCluster(repository, owner);
}

/** Records a test that has passed or failed, for the findings, the checklist and the history. */
async function recordRestoreTest(
  { runtime: { store } }: Context,
  test: RestoreTestResult,
  { at, location }: { at: number; location: string },
): Promise<void> {
  const error = test.error === null ? null : describeError(test.error);
  await store.write(RESTORE_TEST_RECORD, { at, location, error });
  // A success ends DRILL_FAILED and the retries. The supervisor that started the test may have exited.
  if (error === null)
    await store.update(
      getScheduledRunRecord("drill"),
      (last) => last && { ...last, error: null, running: last.running && !isStartedBySupervisor() },
    );
  await store.appendEvent({
    time: at,
    kind: "drill",
    scenario: "test-restore",
    ok: error === null,
    cause: error ?? `restore test: ${describeRestoredData(test)}`,
    by: "vedette test-restore",
  });
}

function describeRestoredData({ restored, durationMs }: RestoreTestResult): string {
  if (restored === null) return "nothing was restored";
  const { keys, backup, time } = restored;
  return `restored ${formatTotalKeys(keys)} as of ${formatUtcTime(time)} from ${backup ?? "the archive"} in ${(durationMs / 1000).toFixed(1)} s`;
}

const HEADLINES: Record<RestoreTestResult["result"], string> = {
  passed: "the restore test passed",
  failed: "the restore test FAILED",
  unknown: "the restore test could not finish, so its result is unknown",
};

function renderRestoreTest(test: RestoreTestResult, location: string): string {
  const counts = Object.entries(test.restored?.keys ?? {}).map(([db, count]) => `${db} ${count}`);
  return [
    `${HEADLINES[test.result]}: ${describeRestoredData(test)}`,
    `  store  ${location}`,
    ...(counts.length === 0 ? [] : [`  keys   ${counts.join(", ")}`]),
  ].join("\n");
}
