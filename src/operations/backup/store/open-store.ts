import { resolve } from "node:path";
import { UsageError } from "../../../errors.ts";
import type { Topology } from "../../../topology/model.ts";
import { parseS3Url, type S3Settings } from "../../../topology/s3-url.ts";
import { DirectoryStore } from "./directory-store.ts";
import type { BackupStore } from "./store.ts";
import { systemClock, type Clock } from "../../../clock.ts";

/** The store that a person names (a directory, or `s3://bucket/folder`), or the topology's. */
export async function openBackupStore(
  topology: Topology,
  to: string | null,
  cwd: string,
): Promise<BackupStore> {
  const { backupDir, backup } = topology;
  if (to === null) return backup.s3 === null ? new DirectoryStore(backupDir) : openS3Store(backup.s3);
  if (!to.includes("://")) return new DirectoryStore(resolve(cwd, to));
  return openS3Store(resolveBucketSettings(to, backup.s3));
}

/** Another bucket is reached as the topology's is. */
function resolveBucketSettings(to: string, configured: S3Settings | null): S3Settings {
  const location = parseS3Url(to);
  if (location === null)
    throw new UsageError(`reading --to ${to}: it is neither a directory nor s3://bucket/folder`);
  const { endpoint = null, region = null, pathStyle = false } = configured ?? {};
  return { ...location, endpoint, region, pathStyle };
}

/**
 * Big enough for 1.2 TiB in the 10,000 parts that S3 allows. All parts have this size, since some servers (Cloudflare's)
 * want them equal, and nobody knows at the start how long a backup becomes. Two of them are all the memory it takes.
 */
const PART_BYTES = 128 * 1024 * 1024;

/** For a request that moves no file, with its retries: ms. */
const REQUEST_TIMEOUT_MS = 15_000;

/**
 * Backups in a bucket. Credentials come from where every S3 client has them: environment, profile, web identity, role
 * of the machine. What `seams` has is for tests: parts have 5 MiB at least.
 */
export async function openS3Store(
  settings: S3Settings,
  overrides: { partBytes?: number; clock?: Clock; requestTimeoutMs?: number } = {},
): Promise<BackupStore> {
  const { partBytes = PART_BYTES, clock = systemClock, requestTimeoutMs = REQUEST_TIMEOUT_MS } = overrides;
  // Lazily: to load the client takes a tenth of a second, which only those who use it should pay.
  const { S3Bucket } = await import("./s3/bucket.ts");
  const { S3Store } = await import("./s3/objects.ts");
  return new S3Store(await S3Bucket.open(settings, requestTimeoutMs), partBytes, clock);
}
