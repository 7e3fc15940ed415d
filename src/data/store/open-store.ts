import { resolve } from "node:path";
import { UsageError } from "../../base/errors.ts";
import { getBackupDir, type Topology } from "../../config/topology.ts";
import { parseS3Url, type S3Settings } from "../../config/s3-url.ts";
import { DirectoryBackupStore } from "./directory-store.ts";
import type { BackupStore } from "./backup-store.ts";
import { systemClock, type Clock } from "../../base/clock.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import type { S3Credentials } from "./s3/s3-bucket.ts";
import { ReplicatedBackupStore } from "./replicated-store.ts";
import { ignoreBackupsInGit } from "../../state/git-ignore.ts";

/**
 * Opens the backup store that `to` names (a directory or `s3://bucket/folder`), or the configured store if
 * `to` is null. On plain hosts, the configured directory is replicated, and any other one is on this host.
 */
export async function openBackupStore(
  { topology, runtime }: { topology: Topology; runtime: Pick<Runtime, "backupHosts"> },
  to: string | null,
  cwd: string,
  onWarning: (line: string) => void = () => {},
): Promise<BackupStore> {
  const { backup } = topology;
  if (to === null && backup.s3 !== null) return openS3Store(backup.s3);
  if (to?.includes("://")) return openS3Store(resolveBucketSettings(to, backup.s3));
  const dir = to === null ? backup.dir : resolve(cwd, to);
  if (runtime.backupHosts === null) return new DirectoryBackupStore(dir, ignoreBackupsInGit);
  if (dir === backup.dir || dir === getBackupDir(topology))
    return new ReplicatedBackupStore(getBackupDir(topology), runtime.backupHosts, onWarning);
  onWarning(`warning: using ${dir} on host ${topology.localHost} only, because it is not backup.dir`);
  return new DirectoryBackupStore(dir);
}

/**
 * Returns the settings for the bucket in `to`, with the endpoint, region and addressing style of the
 * configured bucket.
 */
function resolveBucketSettings(to: string, configured: S3Settings | null): S3Settings {
  const location = parseS3Url(to);
  if (location === null)
    throw new UsageError(`reading --store ${to}: the value must be a directory or s3://bucket/folder`);
  const { endpoint = null, region = null, pathStyle = false } = configured ?? {};
  return { ...location, endpoint, region, pathStyle };
}

/**
 * The size of a multipart upload part, which allows 1.2 TiB within S3's limit of 10,000 parts.
 *
 * The size is fixed, because some servers (Cloudflare's) require equal parts and the size of a backup is not
 * known in advance. An upload holds at most two parts in memory.
 */
const PART_BYTES = 128 * 1024 * 1024;

/** The timeout for a request that transfers no file, including retries, in ms. */
const REQUEST_TIMEOUT_MS = 15_000;

/**
 * Opens a backup store in an S3 bucket. Credentials come from the standard AWS sources: environment, profile,
 * web identity or instance role.
 *
 * @param overrides `credentials` replace those sources. The others are for tests; a part must be at least 5 MiB.
 */
export async function openS3Store(
  settings: S3Settings,
  overrides: {
    partBytes?: number;
    clock?: Clock;
    requestTimeoutMs?: number;
    credentials?: S3Credentials;
  } = {},
): Promise<BackupStore> {
  const { partBytes = PART_BYTES, clock = systemClock, requestTimeoutMs = REQUEST_TIMEOUT_MS } = overrides;
  // Import lazily, because loading the S3 client takes about 0.1 s.
  const { S3Bucket } = await import("./s3/s3-bucket.ts");
  const { S3Store } = await import("./s3/s3-store.ts");
  return new S3Store(
    await S3Bucket.open(settings, requestTimeoutMs, overrides.credentials),
    partBytes,
    clock,
  );
}
