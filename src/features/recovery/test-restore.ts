import { join } from "node:path";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Context } from "../../engine/context.ts";
import { withUnlockedTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import { AOF_ARCHIVE_POSITION_RECORD, BACKUP_INVENTORY_RECORD } from "../../state/state-records.ts";
import { formatArchiveTime, listRecoveryWindows } from "../archive/archive-chain.ts";
import { readAofChainCatalog, type AofChainCatalog } from "../archive/chain-store.ts";
import {
  getBackupOwnershipFields,
  parseBackupManifest,
  type BackupManifest,
} from "../backup/backup-manifest.ts";
import { isFutureBackup, type BackupRepository } from "../backup/catalog/backup-catalog.ts";
import { isBackupOwnedBy } from "../backup/catalog/backup-ownership.ts";
import { readManifests, type UnreadableManifest } from "../backup/catalog/read-manifests.ts";
import { getLongestScheduleInterval } from "../backup/scheduled-backup.ts";
import { MAX_MANIFEST_BYTES, StoreFileMissingError } from "../backup/store/backup-store.ts";
import { DamagedBackupError, fetchRdb } from "../backup/verification/fetch-rdb.ts";
import { DataLoadRejectedError } from "../backup/verification/scratch-server.ts";
import { verifyRdb } from "../backup/verification/verify-rdb.ts";
import { readArchiveEnd } from "../restore/latest-time.ts";
import { checkRdbIntegrity, prepareRestoreSource } from "../restore/prepare-restore-source.ts";
import type { RestoreSourceRequest } from "../restore/restore-source.ts";
import { describeStaleArchive, describeStaleBackup } from "./test-restore-decision.ts";

export interface RestoreTestRequest extends BackupRepository {
  ctx: Context;
  /** True if the test reads this cluster's data from its configured store, so that its settings and records apply. */
  isOwnData: boolean;
  identities: readonly string[];
  action: string;
  signal: AbortSignal;
}

/** The data that a temporary server has loaded. */
interface RestoredData {
  /** The ID of the backup, or null for the archive. */
  backup: string | null;
  /** The time of the data (Unix ms). */
  time: number;
  keys: Record<string, number>;
  /** Why the data is too old, or null. */
  staleness: string | null;
}

export interface RestoreTestResult {
  /** `failed` is a fact about the stored data. `unknown` means that the test could not finish. */
  result: "passed" | "failed" | "unknown";
  /** Null if nothing was loaded. */
  restored: RestoredData | null;
  /** Null if the test has passed. */
  error: VedetteError | null;
  durationMs: number;
}

/** The store lacks data that it must have. */
class MissingDataError extends VedetteError {}

const ARCHIVE_ADVICE = advise`run ${vedette`backup list`} to see what can be restored; for a running cluster, run ${vedette`backup archive`}, and test again`;
const BACKUP_ADVICE = advise`run ${vedette`backup list`} to see what can be restored; for a running cluster, run ${vedette`backup`}, and test again`;

/**
 * Replays the archive to its end, or loads the newest backup if there is no archive, into a temporary server. Never falls
 * back to older data. Only reads the store and takes no lock, so it delays no archive run, backup or real restore.
 *
 * @throws if `signal` is aborted
 */
export async function testRestore(request: RestoreTestRequest): Promise<RestoreTestResult> {
  const { ctx, action, signal } = request;
  const startedAt = ctx.clock.monotonic();
  const getDurationMs = (): number => Math.round(ctx.clock.monotonic() - startedAt);
  try {
    const restored = await withUnlockedTempDir(ctx.topology, (dir) => restoreNewestData(request, dir));
    const { staleness, backup } = restored;
    const next = backup === null ? ARCHIVE_ADVICE : BACKUP_ADVICE;
    const error = staleness === null ? null : new VedetteError(`${action}: ${staleness}`, { next });
    return { result: error === null ? "passed" : "failed", restored, error, durationMs: getDurationMs() };
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof VedetteError)) throw error;
    const isFailure = [
      DamagedBackupError,
      DataLoadRejectedError,
      MissingDataError,
      StoreFileMissingError,
    ].some((type) => error instanceof type);
    return { result: isFailure ? "failed" : "unknown", restored: null, error, durationMs: getDurationMs() };
  }
}

async function restoreNewestData(request: RestoreTestRequest, dir: string): Promise<RestoredData> {
  const { ctx, store, owner, isOwnData } = request;
  const load = { ...request, dir, cwd: dir, keepExpired: false, force: false, onBytes: () => {} };
  // The chains stay in the store after the archive is turned off.
  if (isOwnData && !ctx.topology.backup.pointInTime) return loadNewestBackup(load);
  // Read the position first, because the archive advances meanwhile.
  const position = isOwnData ? await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD) : null;
  const archivedUntil = position?.location === store.location ? position.restorableUntil : null;
  const catalog = await readAofChainCatalog(store, owner);
  const hasArchive = isOwnData || catalog.own.length + catalog.unreadable.length > 0;
  return hasArchive ? replayArchive(load, catalog, archivedUntil) : loadNewestBackup(load);
}

type LoadRequest = RestoreTestRequest & Omit<RestoreSourceRequest, "source">;

async function replayArchive(
  request: LoadRequest,
  { own, unreadable }: AofChainCatalog,
  archivedUntil: number | null,
): Promise<RestoredData> {
  const { ctx, store, owner, action } = request;
  assertNoneNewer(
    request,
    unreadable,
    own
      .map(({ id }) => id)
      .toSorted()
      .at(-1),
  );
  const isStarting = request.isOwnData && archivedUntil === null;
  if (listRecoveryWindows(own).length === 0 && !isStarting)
    throw new MissingDataError(`${action}: the archive in ${store.location} covers no time`, {
      next: ARCHIVE_ADVICE,
    });
  const time = await readArchiveEnd(request, action, ctx.report);
  const { keys } = await prepareRestoreSource({ ...request, source: formatArchiveTime(time) });
  const intervalMs = ctx.topology.backup.archiveIntervalMs;
  const staleness = describeStaleArchive(time, { now: owner.now, intervalMs, archivedUntil });
  return { backup: null, time, keys, staleness };
}

/** Does not use `prepareRestoreSource`, which trusts an earlier verification instead of loading the backup. */
async function loadNewestBackup(request: LoadRequest): Promise<RestoredData> {
  const { ctx, store, owner, identities, action, signal, dir } = request;
  const manifest = await findNewestBackup(request);
  const { id, expected, memoryBytes, databases } = manifest;
  const rdb = join(dir, "dump.rdb");
  ctx.report(`loading ${id}`);
  await fetchRdb({ store, manifest, identities, action, signal }, rdb);
  const scratch = { rdb, databases, action, signal };
  const { verified } = await verifyRdb(ctx, scratch, { expected, memoryBytes, full: null });
  if (!verified.ok)
    throw new DamagedBackupError(`${action}: ${id} failed verification: ${verified.problems.join("; ")}`, {
      next: BACKUP_ADVICE,
    });
  await checkRdbIntegrity({ ...request, source: id }, rdb);
  const time = Date.parse(manifest.time);
  const { schedule, timeZone } = ctx.topology.backup;
  const intervalMs = getLongestScheduleInterval(schedule, timeZone, owner.now);
  return {
    backup: id,
    time,
    keys: verified.keys,
    staleness: describeStaleBackup(time, owner.now, intervalMs),
  };
}

/** Reads the manifests itself, because the catalog omits a backup whose data file is missing. */
async function findNewestBackup(request: RestoreTestRequest): Promise<BackupManifest> {
  const { ctx, store, owner, isOwnData, action } = request;
  const inventory = isOwnData ? await ctx.runtime.store.read(BACKUP_INVENTORY_RECORD) : null;
  const kind = { name: "dump", maxBytes: MAX_MANIFEST_BYTES, parse: parseBackupManifest };
  const { found, unreadable } = await readManifests(store, await store.list(), kind);
  const newest = found
    .filter((each) => isBackupOwnedBy(owner, getBackupOwnershipFields(each)) && !isFutureBackup(owner, each))
    .toSorted((a, b) => a.time.localeCompare(b.time) || a.id.localeCompare(b.id))
    .at(-1);
  assertNoneNewer(request, unreadable, newest?.id);
  const isCurrent = inventory?.location === store.location && inventory.originId === owner.origin?.id;
  const created = isCurrent ? (inventory.missingNewest ?? inventory.ids.at(-1)) : undefined;
  const isMissing = created !== undefined && !found.some(({ id }) => id === created);
  if (newest !== undefined && !isMissing) return newest;
  const problem = isMissing ? `no longer has the newest backup, ${created}` : "has no backup of that cluster";
  throw new MissingDataError(`${action}: ${store.location} ${problem}`, { next: BACKUP_ADVICE });
}

/** Throws if an unreadable manifest may describe later data than the readable one with the ID `newestId`. */
function assertNoneNewer(
  { store, action }: RestoreTestRequest,
  unreadable: readonly UnreadableManifest[],
  newestId = "",
): void {
  const newer = unreadable.find(({ id }) => id > newestId);
  if (newer === undefined) return;
  const message = `${action}: cannot read the newest manifest in ${store.location}: ${newer.reason}`;
  throw newer.isNewerFormat
    ? new VedetteError(message, { next: "upgrade Vedette to the version that wrote it" })
    : new DamagedBackupError(message, {
        next: advise`run ${vedette`backup list`} to see what can be restored`,
      });
}

/** Converts the result of a restore test to its `--json` output. */
export function toRestoreTestJson({ result, restored, error, durationMs }: RestoreTestResult) {
  return {
    result,
    source: restored === null ? null : (restored.backup ?? "archive"),
    restorableUntil: restored === null ? null : new Date(restored.time).toISOString(),
    keys: restored?.keys ?? null,
    durationMs,
    problem: error === null ? null : describeError(error),
    action: error?.next ?? null,
  };
}
