import { join } from "node:path";
import { describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Context } from "../../engine/context.ts";
import { withUnlockedTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import { AOF_ARCHIVE_POSITION_RECORD, BACKUP_INVENTORY_RECORD } from "../../state/state-records.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import { checkManifest, listIdsWithoutManifest } from "../../data/archive/check/check-archive.ts";
import { readAofChainCatalog } from "../../data/archive/format/chain-store.ts";
import { getBackupOwnershipFields, type BackupManifest } from "../../data/catalog/backup-manifest.ts";
import {
  isFutureBackup,
  readBackupCatalog,
  type BackupRepository,
} from "../../data/catalog/backup-catalog.ts";
import { isBackupOwnedBy } from "../../data/catalog/backup-ownership.ts";
import type { UnreadableManifest } from "../../data/catalog/read-manifests.ts";
import { getLongestScheduleInterval } from "../../data/catalog/scheduled-backup.ts";
import { DamagedBackupError } from "../../data/store/checked-download.ts";
import { fetchRdb } from "../../data/catalog/fetch-rdb.ts";
import { DataLoadRejectedError } from "../../data/scratch/scratch-server.ts";
import { verifyRdb } from "../../data/scratch/verify-rdb.ts";
import { readArchiveEnd } from "../../data/archive/read/latest-time.ts";
import { prepareRestoreSource } from "../restore/prepare-restore-source.ts";
import { checkRdbIntegrity } from "../../data/scratch/rdb-integrity.ts";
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
  /** `failed` means that the stored data has a problem. `unknown` means that the test could not finish. */
  result: "passed" | "failed" | "unknown";
  /** Null if nothing was loaded. */
  restored: RestoredData | null;
  /** Null if the test has passed. */
  error: VedetteError | null;
  /** The time to download and load the data. */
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
  const { ctx, store, action, signal } = request;
  const startedAt = ctx.clock.monotonic();
  let restored: RestoredData | null = null;
  let error: VedetteError | null = null;
  try {
    restored = await withUnlockedTempDir(ctx.topology, (dir) => restoreNewestData(request, dir));
    const next = restored.backup === null ? ARCHIVE_ADVICE : BACKUP_ADVICE;
    if (restored.staleness !== null)
      error = new MissingDataError(`${action}: ${restored.staleness}`, { next });
  } catch (thrown) {
    signal.throwIfAborted();
    if (!(thrown instanceof VedetteError)) throw thrown;
    error = thrown;
  }
  const durationMs = Math.round(ctx.clock.monotonic() - startedAt);
  if (error === null) return { result: "passed", restored, error, durationMs };
  // A host that does not reply may have the data.
  const isFailure =
    error instanceof MissingDataError
      ? (await store.isListingComplete?.()) !== false
      : error instanceof DamagedBackupError || error instanceof DataLoadRejectedError;
  return { result: isFailure ? "failed" : "unknown", restored, error, durationMs };
}

async function restoreNewestData(request: RestoreTestRequest, dir: string): Promise<RestoredData> {
  const { ctx, store, owner, isOwnData, action } = request;
  const load = { ...request, dir, cwd: dir, keepExpired: false, force: false, onBytes: () => {} };
  // The chains stay in the store after the archive is turned off.
  if (isOwnData && !ctx.topology.backup.pointInTime) return loadNewestBackup(load);
  // Read the position first, because the archive advances meanwhile.
  const position = isOwnData ? await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD) : null;
  const archivedUntil = position?.location === store.location ? position.restorableUntil : null;
  const catalog = await readAofChainCatalog(store, owner);
  const withoutManifest = listIdsWithoutManifest(catalog, (owner.source ?? owner).origin);
  const { own, unreadable } = catalog;
  if (!isOwnData && own.length + withoutManifest.length === 0) return loadNewestBackup(load);
  for (const id of withoutManifest.filter((each) => own.every((chain) => each > chain.id)))
    for (const { message } of await checkManifest(store, id))
      throw new DamagedBackupError(`${action}: in ${store.location}, ${message}`, { next: ARCHIVE_ADVICE });
  // An archive that is still starting has no chain either.
  if (own.length + unreadable.length === 0 && archivedUntil !== null)
    throw new MissingDataError(`${action}: ${store.location} has no archive of this cluster`, {
      next: ARCHIVE_ADVICE,
    });
  return replayArchive(load, archivedUntil);
}

type LoadRequest = RestoreTestRequest & Omit<RestoreSourceRequest, "source">;

async function replayArchive(request: LoadRequest, archivedUntil: number | null): Promise<RestoredData> {
  const { ctx, owner, action } = request;
  const time = await readArchiveEnd(request, action, ctx.report);
  const { keys } = await prepareRestoreSource({
    ...request,
    source: formatArchiveTime(time),
    acceptsEmpty: true,
  });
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
  await checkRdbIntegrity(request, rdb);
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

/** Returns the newest backup, even if it is unverified or lacks its data file. */
async function findNewestBackup(request: RestoreTestRequest): Promise<BackupManifest> {
  const { ctx, store, owner, isOwnData, action } = request;
  const inventory = isOwnData ? await ctx.runtime.store.read(BACKUP_INVENTORY_RECORD) : null;
  const { backups, withoutData, unreadable } = await readBackupCatalog(store, owner);
  const found = [...backups, ...withoutData];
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
  if (newer.isNewerFormat)
    throw new VedetteError(message, { next: "upgrade Vedette to the version that wrote it" });
  if (newer.isStoreError)
    throw new VedetteError(message, { next: "make that file readable, and test again" });
  throw new DamagedBackupError(message, {
    next: advise`run ${vedette`backup list`} to see what can be restored`,
  });
}

/** The result of a restore test in `--json` output. */
export interface RestoreTestJson extends Pick<RestoreTestResult, "result" | "durationMs"> {
  /** `archive`, or the ID of the backup. Null if nothing was restored. */
  source: string | null;
  /** The time of the restored data. */
  restorableUntil: string | null;
  /** The key count by database. */
  keys: Record<string, number> | null;
  /** Why the test did not pass. */
  problem: string | null;
  /** What to do about the problem. */
  action: string | null;
}

/** Converts the result of a restore test to its `--json` output. */
export function toRestoreTestJson({
  result,
  restored,
  error,
  durationMs,
}: RestoreTestResult): RestoreTestJson {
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
