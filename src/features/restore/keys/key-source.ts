import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import type { Release } from "../../../cluster/versions/version-compatibility.ts";
import { parseRdbCheckResult, runRdbCheck } from "../../../engine/run-rdb-check.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import { getServerInfo } from "../../../redis/info.ts";
import { sumKeyCounts, type BackupManifest, type KeyCounts } from "../../../data/catalog/backup-manifest.ts";
import { parseKeyCounts } from "../../../data/catalog/key-counts.ts";
import { fetchRestoreRdb } from "../fetch-restore-rdb.ts";
import { SCRATCH_DATABASE_COUNT } from "../../../data/scratch/load-settings.ts";
import { prepareRestoreSource } from "../prepare-restore-source.ts";
import { listSourceWarnings, type FetchedRdb, type RestoreSourceRequest } from "../restore-source.ts";
import { throwWithFormat } from "../unsupported-formats.ts";
import { InsufficientMemoryError } from "../../../data/scratch/scratch-memory.ts";
import { withScratchServer } from "../../../data/scratch/scratch-server.ts";
import { compareWithExpected } from "../../../data/scratch/verify-rdb.ts";

/** The data of a restore source in a running scratch server. */
export interface KeySource {
  /** The ID of a backup or safety copy, the point in time, or the absolute path of a file. */
  name: string;
  scratch: RedisConnection;
  /** The scratch server's release, which determines the format of its `DUMP` payloads. */
  release: Release;
  counts: KeyCounts;
  /** The number of keys that had expired when the data was loaded, or null if it is unknown. */
  expired: number | null;
  /** An empty, writable database of the scratch server, for the lists of keys to copy and the values to compare. */
  workDb: number;
  /** What the data lacks, and the failed checks that `force` has overridden. */
  warnings: string[];
}

/**
 * Fetches a restore source, loads it into a scratch server and calls `use`. A backup is verified in that same server,
 * so that it is loaded only once, unless its expired keys must be kept.
 */
export async function withKeySource<T>(
  request: RestoreSourceRequest,
  onLoad: () => void,
  use: (source: KeySource) => Promise<T>,
): Promise<T> {
  const { ctx, action, signal } = request;
  const fetched = await fetchKeySource(request);
  const { source: name, rdb, manifest, warningIfEmpty, memoryBytes } = fetched;
  const workDb = Math.max(SCRATCH_DATABASE_COUNT, manifest?.databases ?? 0);
  const step = `${action}: loading the data into a temporary server`;
  let isLoaded = false;
  const counting = new AbortController();
  const expiredCount = countExpiredKeys(request, fetched, AbortSignal.any([signal, counting.signal]));
  try {
    onLoad();
    return await withScratchServer(
      ctx,
      { rdb, databases: workDb + 1, memoryBytes, action: step, signal },
      async (scratch) => {
        isLoaded = true;
        const info = await queryInfo(scratch);
        const counts = parseKeyCounts(info);
        if (warningIfEmpty !== undefined && sumKeyCounts(counts.keys) === 0)
          ctx.report(warningIfEmpty, { level: "warn" });
        const ignoredProblems =
          manifest === null ? fetched.ignoredProblems : await verifyLoadedBackup(request, manifest, scratch);
        await scratch.call("CONFIG", "SET", "replica-read-only", "no");
        const warnings = listSourceWarnings({ ...fetched, ignoredProblems });
        const expired = await expiredCount;
        return use({ name, scratch, release: getServerInfo(info), counts, expired, workDb, warnings });
      },
    );
  } catch (error) {
    if (isLoaded) throw error;
    if (!(error instanceof InsufficientMemoryError)) return throwWithFormat(action, rdb, error);
    throw new VedetteError(describeError(error), {
      cause: error,
      next: advise`${error.remedy ?? "free up memory"}; or restore all keys by omitting --keys`,
    });
  } finally {
    counting.abort();
    await expiredCount;
  }
}

/** Uses `redis-check-rdb`, which can run during the load. A scan afterward would take almost as long as the load. */
async function countExpiredKeys(
  { ctx, action, keepExpired }: RestoreSourceRequest,
  { rdb, manifest }: FetchedRdb,
  signal: AbortSignal,
): Promise<number | null> {
  if (keepExpired || (manifest !== null && sumKeyCounts(manifest.expected.expires) === 0)) return 0;
  const output = await runRdbCheck(ctx, action, rdb, signal).catch(() => "");
  return parseRdbCheckResult(output)?.expiredKeys ?? null;
}

/** `memoryBytes` is 0 for a file whose size in memory is not known yet. */
async function fetchKeySource(
  request: RestoreSourceRequest,
): Promise<FetchedRdb & { memoryBytes: number; ignoredProblems: string[] | null }> {
  if (!request.keepExpired) {
    const fetched = await fetchRestoreRdb(request);
    return {
      ...fetched,
      memoryBytes: fetched.manifest?.verified?.load?.memoryBytes ?? fetched.manifest?.memoryBytes ?? 0,
      ignoredProblems: fetched.damage ?? null,
    };
  }
  const prepared = await prepareRestoreSource(request);
  return { ...prepared, manifest: null, memoryBytes: prepared.size.memoryBytes };
}

/** Compares a loaded backup with its manifest. Returns the problems that `force` has overridden, or throws. */
async function verifyLoadedBackup(
  { ctx, action, force }: RestoreSourceRequest,
  { id, expected, memoryBytes }: BackupManifest,
  scratch: RedisConnection,
): Promise<string[]> {
  const { problems } = await compareWithExpected(ctx, scratch, { expected, memoryBytes, full: null });
  if (problems.length === 0 || force) return problems;
  throw new VedetteError(`${action}: ${id} failed verification: ${problems.join("; ")}`, {
    next: advise`choose another backup (${vedette`backup list`}), or add --force to copy its keys anyway (its checksum matches)`,
  });
}
