import { Cron } from "croner";
import * as z from "zod";
import {
  nullableKey,
  enumKey,
  directoryKey,
  durationKey,
  fileKey,
  booleanKey,
  optionalKey,
  plainKey,
  requiredKey,
  integerKey,
  type ConfigKey,
} from "../config-keys.ts";
import type { DirectiveSet } from "./tuning-profiles.ts";
import { parseS3Url, formatS3Url, type S3Settings } from "../s3-url.ts";
import { defineSection, type ResolvedValues } from "./config-sections.ts";
import { mustError, stringSchema, booleanSchema } from "../value-schemas.ts";
import { tryOrNull } from "../../base/errors.ts";

export const BACKUP_COMPRESSIONS = ["gzip", "none"] as const;
export type BackupCompression = (typeof BACKUP_COMPRESSIONS)[number];

/** The default backup retention: 24 hourly, 7 daily, 4 weekly and 12 monthly backups. */
export const DEFAULT_BACKUP_RETENTION = { hourly: 24, daily: 7, weekly: 4, monthly: 12 };
/**
 * A backup retention policy: for how many recent hours, days, weeks and months the newest backup of each is
 * kept.
 */
export type BackupRetention = typeof DEFAULT_BACKUP_RETENTION;

function cronKey(description: string, example: string) {
  const createSchema = () => stringSchema(`a cron expression such as "${example}"`, isCronExpression);
  return optionalKey(createSchema, "never", `${description}: a cron expression`);
}

/**
 * Returns true for a valid five-field cron expression. A sixth field for seconds is rejected, because it
 * could schedule a backup every second.
 */
function isCronExpression(expression: string): boolean {
  if (expression.trim().split(/\s+/).length !== 5) return false;
  return tryOrNull(() => new Cron(expression, { paused: true }).nextRun()) !== null;
}

function isTimeZone(name: string): boolean {
  const resolved = tryOrNull(
    () => new Intl.DateTimeFormat("en", { timeZone: name }).resolvedOptions().timeZone,
  );
  return resolved !== null && resolved !== "";
}

const createRecipientsSchema = () =>
  z.array(
    stringSchema("an age recipient, which begins with age1", /^age1[0-9a-z]+$/),
    mustError("be a list of age recipients"),
  );

const s3Section = defineSection(
  {
    url: requiredKey(
      () => stringSchema("s3://bucket or s3://bucket/folder", (url) => parseS3Url(url) !== null),
      "s3://bucket or s3://bucket/folder, in place of backup.dir",
    ),
    endpoint: nullableKey(
      () => stringSchema("a link that begins with http", /^https?:\/\/\S+$/),
      "Of a server other than Amazon's",
      (endpoint) => endpoint ?? "Amazon's",
    ),
    region: nullableKey(
      () => z.string(mustError("be a region such as eu-central-1")),
      "eu-central-1",
      (region) => region ?? "as the environment says",
    ),
    pathStyle: nullableKey(
      booleanSchema,
      "endpoint/bucket instead of bucket.endpoint; true with an endpoint",
    ),
  },
  "A bucket for backups; credentials come from the environment or an AWS profile",
);

const s3Key: ConfigKey<S3Settings | null> = {
  createSchema: () => s3Section.createSchema(),
  read(written, path, values) {
    if (written == null) return null;
    const { url, endpoint, region, pathStyle } = s3Section.read(written, path, values);
    const location = parseS3Url(url);
    return location && { ...location, endpoint, region, pathStyle: pathStyle ?? endpoint !== null };
  },
  toRows: (value, path) =>
    value === null ? [[path, "none"]] : s3Section.toRows({ ...value, url: formatS3Url(value) }, path),
};

export type BackupSettings = ResolvedValues<typeof BACKUP_KEYS>;

const BACKUP_KEYS = {
  dir: directoryKey("backups", "Where backups go"),
  /** An S3 bucket to use instead of `backup.dir`. */
  s3: s3Key,
  compression: enumKey(BACKUP_COMPRESSIONS, "gzip"),
  recipients: plainKey<string[]>(
    createRecipientsSchema,
    [],
    "age recipients for whom backups are encrypted; none",
    (given) => given.join(", ") || "none",
  ),
  identityFile: fileKey("age identities, to open encrypted backups"),
  keep: defineSection(
    {
      hourly: integerKey(0, 10_000, DEFAULT_BACKUP_RETENTION.hourly),
      daily: integerKey(0, 10_000, DEFAULT_BACKUP_RETENTION.daily),
      weekly: integerKey(0, 10_000, DEFAULT_BACKUP_RETENTION.weekly),
      monthly: integerKey(0, 10_000, DEFAULT_BACKUP_RETENTION.monthly),
    },
    "The newest backup of each of the last so many hours, days, weeks and months",
  ),
  schedule: cronKey("When the supervisor makes a backup", "0 2 * * *"),
  drill: cronKey("When the supervisor drills a restore in a sandbox", "0 3 1 * *"),
  timeZone: optionalKey(
    () => stringSchema("a time zone such as Europe/Berlin", isTimeZone),
    "this machine's",
    "Of the schedule",
  ),
  jitterMs: durationKey("jitter", "1m", "Up to so much later than the schedule says"),
  pointInTime: booleanKey(false, "Archive append-only files as they grow, for vedette restore --to-time"),
  archiveIntervalMs: durationKey("archiveInterval", "1m", "How often: no more than that is lost with all machines"),
  archiveRetentionMs: durationKey("archiveRetention", "7d", "How far back the archive reaches"),
};

/** The `backup` section of `vedette.yaml`, which configures how backups are created and retained. */
export const BACKUP_SECTION = defineSection(BACKUP_KEYS, "How backups are made and kept");

/**
 * Returns the Redis directives that point-in-time recovery needs. AOF timestamps determine how far to replay
 * the file.
 */
export function getPointInTimeDirectives({ pointInTime }: BackupSettings): DirectiveSet {
  return pointInTime ? { "aof-timestamp-enabled": [["yes"]] } : {};
}
