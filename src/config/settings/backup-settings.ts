import { Cron } from "croner";
import * as z from "zod";
import {
  defineConfigKey,
  defineNullableKey,
  defineEnumKey,
  defineDirectoryKey,
  defineDurationKey,
  defineFileKey,
  defineBooleanKey,
  defineOptionalKey,
  definePlainValueKey,
  defineRequiredKey,
  defineIntegerKey,
  type ConfigKey,
} from "../config-keys.ts";
import { parseS3Url, formatS3Url, type S3Settings } from "../s3-url.ts";
import { defineSection, type ResolvedConfigValues } from "./config-sections.ts";
import { zodRequirementError, stringSchema, booleanSchema } from "../value-schemas.ts";
import { tryOrNull } from "../../base/errors.ts";
import { hasMixedRecipients, isValidAgeKey } from "../../base/age-keys.ts";
import { hasPrivateKey } from "../../base/private-keys.ts";
import { VARIABLE_PATTERN } from "../../base/path-spelling.ts";

export const BACKUP_COMPRESSIONS = ["gzip", "none"] as const;
export type BackupCompression = (typeof BACKUP_COMPRESSIONS)[number];

/** The default backup retention: 24 hourly, 7 daily, 4 weekly and 12 monthly backups. */
export const DEFAULT_BACKUP_RETENTION = { hourly: 24, daily: 7, weekly: 4, monthly: 12 };
/**
 * A backup retention policy: for how many recent hours, days, weeks and months the newest backup of each is
 * kept.
 */
export type BackupRetention = typeof DEFAULT_BACKUP_RETENTION;

const DEFAULT_SCHEDULE = "0 2 * * *";

/** Resolves to null if no backups are scheduled. */
const scheduleKey: ConfigKey<string | null> = defineConfigKey(
  () =>
    stringSchema(
      `off or a cron expression such as "${DEFAULT_SCHEDULE}"`,
      (text) => text === "off" || isCronExpression(text),
    ),
  `When the supervisor creates a backup, as a cron expression, or off; default: \`${DEFAULT_SCHEDULE}\` within the free disk space, or off with profile: cache`,
  (raw, path, values) => {
    const schedule = values.resolve(path, raw, DEFAULT_SCHEDULE);
    return schedule === "off" ? null : schedule;
  },
  (schedule) => schedule ?? "off",
);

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

const RECIPIENT_PATTERN = /^age1[0-9a-z]+$/;

function describeInvalidRecipient(value: unknown): string {
  if (hasPrivateKey(String(value)))
    return "is a secret key; replace it with the public key, which age-keygen -y IDENTITY_FILE prints";
  return RECIPIENT_PATTERN.test(String(value))
    ? "is truncated or mistyped, or needs an age plugin; copy the whole key that age-keygen -y IDENTITY_FILE prints"
    : "must be an age public key that starts with age1";
}

const createRecipientsSchema = () =>
  z
    .array(
      z
        .string(zodRequirementError("be an age public key that starts with age1"))
        .refine((text) => RECIPIENT_PATTERN.test(text) && isValidAgeKey(text), {
          error: ({ input }) => describeInvalidRecipient(input),
        })
        .meta({ pattern: RECIPIENT_PATTERN.source }),
      zodRequirementError("be a list of age recipients"),
    )
    .refine((recipients) => !hasMixedRecipients(recipients), {
      error: "mixes post-quantum keys (age1pq1...) with others, which age refuses; keep only one kind",
    });

const s3Section = defineSection(
  {
    url: defineRequiredKey(
      () => stringSchema("s3://bucket or s3://bucket/folder", (url) => parseS3Url(url) !== null),
      "The backup store, as s3://bucket or s3://bucket/folder; replaces backup.dir",
    ),
    endpoint: defineNullableKey(
      () => stringSchema("an http:// or https:// URL", /^https?:\/\/\S+$/),
      "The URL of an S3-compatible server other than Amazon S3",
      (endpoint) => endpoint ?? "Amazon S3",
    ),
    region: defineNullableKey(
      () => z.string(zodRequirementError("be a region such as eu-central-1")),
      "The bucket's region, such as eu-central-1; default: from the environment",
      (region) => region ?? "from the environment",
    ),
    pathStyle: defineNullableKey(
      booleanSchema,
      "Use path-style URLs (endpoint/bucket instead of bucket.endpoint); default: true if endpoint is set",
    ),
  },
  "An S3 bucket for backups; credentials are read from the environment or an AWS profile",
);

const s3Key: ConfigKey<S3Settings | null> = {
  createSchema: (raw) => s3Section.createSchema(raw),
  read(written, path, values) {
    if (written == null) return null;
    const { url, endpoint, region, pathStyle } = s3Section.read(written, path, values);
    if (VARIABLE_PATTERN.test(url))
      values.problems.error(`${path}.url`, "contains a variable, which Vedette does not expand", {
        hint: "write the folder's name",
      });
    const location = parseS3Url(url);
    return location && { ...location, endpoint, region, pathStyle: pathStyle ?? endpoint !== null };
  },
  toRows: (value, path) =>
    value === null ? [[path, "none"]] : s3Section.toRows({ ...value, url: formatS3Url(value) }, path),
};

export type BackupSettings = ResolvedConfigValues<typeof BACKUP_KEYS>;

const BACKUP_KEYS = {
  dir: defineDirectoryKey("backups", "The directory in which backups are stored"),
  /** An S3 bucket to use instead of `backup.dir`. */
  s3: s3Key,
  compression: defineEnumKey(BACKUP_COMPRESSIONS, "gzip", "How backup files are compressed"),
  recipients: definePlainValueKey<string[]>(
    createRecipientsSchema,
    [],
    "The age public keys for which backups, and a copy of the passwords and the CA, are encrypted; default: no encryption",
    (given) => given.join(", ") || "none",
  ),
  identityFile: defineFileKey("A file with the age private keys that decrypt backups"),
  keep: defineSection(
    {
      hourly: defineIntegerKey(
        0,
        10_000,
        DEFAULT_BACKUP_RETENTION.hourly,
        "The number of hourly backups to keep",
      ),
      daily: defineIntegerKey(
        0,
        10_000,
        DEFAULT_BACKUP_RETENTION.daily,
        "The number of daily backups to keep",
      ),
      weekly: defineIntegerKey(
        0,
        10_000,
        DEFAULT_BACKUP_RETENTION.weekly,
        "The number of weekly backups to keep",
      ),
      monthly: defineIntegerKey(
        0,
        10_000,
        DEFAULT_BACKUP_RETENTION.monthly,
        "The number of monthly backups to keep",
      ),
    },
    "Retention policy: keep the newest backup of each of the last N hours, days, weeks and months",
  ),
  cacheDatabases: definePlainValueKey<number[]>(
    () =>
      z.array(
        z
          .int(zodRequirementError("be a database number"))
          .min(0, zodRequirementError("be a database number")),
        zodRequirementError("be a list of database numbers"),
      ),
    [],
    "The databases that are flushed routinely; deleting their keys is no incident, and pins no backup",
    (given) => given.join(", ") || "none",
  ),
  schedule: scheduleKey,
  drill: defineOptionalKey(
    () => stringSchema('a cron expression such as "0 4 * * 0"', isCronExpression),
    "never",
    "When the supervisor runs `vedette test-restore`, as a cron expression",
  ),
  timeZone: defineOptionalKey(
    () => stringSchema("a time zone such as Europe/Berlin", isTimeZone),
    "the host's time zone",
    "The time zone of the schedules",
  ),
  jitterMs: defineDurationKey("jitter", "1m", "The maximum delay added to a scheduled run"),
  pointInTime: defineBooleanKey(false, "Archive append-only files continuously for point-in-time recovery"),
  archiveIntervalMs: defineDurationKey(
    "archiveInterval",
    "10s",
    "How often new writes are archived, which limits the data loss if all hosts fail",
  ),
  archiveRetentionMs: defineDurationKey("archiveRetention", "7d", "How long archived writes are kept"),
};

/** The `backup` section of `vedette.yaml`, which configures how backups are created and retained. */
export const BACKUP_SECTION = defineSection(
  BACKUP_KEYS,
  "Backups and their retention",
  zodRequirementError("be a mapping such as { schedule: off }"),
);
