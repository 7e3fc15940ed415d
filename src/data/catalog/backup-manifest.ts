import * as z from "zod";
import { tryOrNull, toSingleLine, VedetteError } from "../../base/errors.ts";
import { BackupOrigin } from "../../state/backup-origin.ts";
import { BACKUP_COMPRESSIONS } from "../../config/settings/backup-settings.ts";
import { CLUSTER_NAME_PATTERN } from "../../config/names-and-addresses.ts";
import type { Clock } from "../../base/clock.ts";
import { parseEncodedName } from "../store/encoding/encoded-name.ts";

/**
 * A count of bytes or keys. Validated because anyone with write access to the store can put any number in a
 * manifest.
 */
export const countSchema = z.number().int().nonnegative();
const countsPerDatabaseSchema = z.record(z.string().regex(/^db\d+$/), countSchema);
/** Untrusted text that is displayed to users, reduced to a single line. */
export const displayTextSchema = z.string().transform(toSingleLine);
/** The upper limit for `databases` in a manifest. A server allocates memory for every configured database. */
const MAX_DATABASES = 1_000_000;

/** A key that was sampled at the time of the snapshot. */
const sampledKeySchema = z.object({
  db: countSchema,
  key: z.string(),
  type: z.string(),
  /** A digest of the value that does not depend on its encoding or ordering. */
  digest: z.string(),
  /** Unix time in ms, or -1 if the key has no TTL. */
  expiresAt: z.number(),
  /** Only for a hash in which a field has a TTL. */
  fieldTtls: z
    .object({
      /** A digest of the field TTLs. */
      digest: z.string(),
      /** When the last field expires (Unix time in ms), or -1 if a field has no TTL. */
      lastExpiresAt: z.number(),
    })
    .optional(),
});
export type SampledKey = z.infer<typeof sampledKeySchema>;

/** The contents that the source node reported at the exact time of the snapshot. */
const ExpectedContents = z.object({
  /** The key count by database, such as `db0`, including expired keys that were not yet deleted. */
  keys: countsPerDatabaseSchema,
  /** The number of keys with a TTL, per database. */
  expires: countsPerDatabaseSchema,
  /**
   * The number of hashes in which a field has a TTL, per database.
   *
   * A hash is deleted when its last field expires.
   */
  hashesWithFieldTtls: countsPerDatabaseSchema.default({}),
  /** The replication offset of the snapshot. */
  offset: z.number().nullable(),
  /** The replication ID of the snapshot. */
  replId: displayTextSchema.nullable(),
  samples: z.array(sampledKeySchema),
});
export type ExpectedContents = z.infer<typeof ExpectedContents>;
export type KeyCounts = Pick<ExpectedContents, "keys" | "expires" | "hashesWithFieldTtls">;

/** Returns, per database, an upper bound for the keys that can disappear through a key TTL or through field TTLs. */
export function countVolatileKeys({ keys, expires, hashesWithFieldTtls }: KeyCounts): Record<string, number> {
  return Object.fromEntries(
    Object.entries(keys).map(([db, total]) => [
      db,
      Math.min(total, (expires[db] ?? 0) + (hashesWithFieldTtls[db] ?? 0)),
    ]),
  );
}

/** The result of loading the backup into a scratch server. */
const BackupVerification = z.object({
  /** The backup loaded and matched its source. */
  ok: z.boolean(),
  at: displayTextSchema,
  /** The mismatches that were found; empty if verification passed. */
  problems: z.array(displayTextSchema),
  /** The key count by database after loading. */
  keys: countsPerDatabaseSchema,
  /**
   * The number of sampled keys that were compared.
   *
   * Excludes expired keys, hashes with expired fields and unknown types.
   */
  samples: z.number(),
  /** With `--full`: a digest of all keys of a known type that have no key TTL or field TTL. */
  digest: z.string().nullable(),
  /** The duration of the verification. */
  ms: z.number(),
  /** Absent if no server has loaded the backup, and in older manifests. */
  load: z
    .object({
      /**
       * A hash of the server's version and settings.
       *
       * The result of `computeLoadFingerprint`.
       */
      fingerprint: displayTextSchema,
      /** The memory that the loaded data used. */
      memoryBytes: countSchema,
    })
    .optional(),
});
export type BackupVerification = z.infer<typeof BackupVerification>;

const MANIFEST_SCHEMA_VERSION = 2;

/**
 * The contents of `dump-YYYYMMDD-HHMMSS.json`, which is stored next to the data file. Within a schema
 * version, fields are added but never renamed.
 */
const manifestFieldsSchema = z.object({
  schema: z.literal(MANIFEST_SCHEMA_VERSION),
  /**
   * `dump-YYYYMMDD-HHMMSS` in the creating host's local time, with a suffix for further backups in the same second,
   * or while a host is unreachable.
   */
  id: z.string().regex(/^dump-[\w-]+$/),
  /**
   * The name of the data file in the same store: `ID.rdb`, plus `.gz` if compressed and `.age` if encrypted.
   */
  file: z.string(),
  cluster: z.string().regex(CLUSTER_NAME_PATTERN),
  /** The cluster that created the backup; null if it had no identity yet. */
  origin: BackupOrigin.nullable().default(null),
  /** When the snapshot was taken. */
  time: z
    .string()
    .refine((text) => !Number.isNaN(Date.parse(text)), "the manifest is corrupted: its timestamp is invalid")
    // Normalize the format, because backups are sorted by this string.
    .transform((text) => new Date(text).toISOString()),
  /** The size of the stored file, after compression and encryption. */
  bytes: countSchema,
  /** The checksum of the stored file, in hexadecimal. */
  sha256: displayTextSchema,
  compression: z.enum(BACKUP_COMPRESSIONS),
  /** Null without encryption. */
  encryption: z.literal("age").nullable(),
  /** The size and checksum of the RDB file before compression and encryption. */
  rdb: z.object({ bytes: countSchema, sha256: z.string() }),
  /** The version of the source node. */
  redisVersion: displayTextSchema.nullable(),
  /** The source's memory usage, which is about what a restore needs. */
  memoryBytes: countSchema,
  /** The source's `databases` setting. */
  databases: z.number().int().min(1).max(MAX_DATABASES),
  /** The highest config epoch that the Sentinels reported. */
  epoch: z.number().nullable(),
  /** The node that was backed up. */
  source: z.object({
    node: displayTextSchema,
    host: displayTextSchema,
    port: z.number(),
    role: z.enum(["master", "replica"]),
    /** Its replication lag when it was selected. */
    lagBytes: z.number().nullable(),
    /** True if hosts were unreachable and no master was confirmed. Later writes may be missing. */
    isIsolated: z.boolean().default(false),
  }),
  /** What the source reported at the time of the snapshot. */
  expected: ExpectedContents,
  /**
   * True if `backup.schedule` created the backup. Retention keeps any other backup for at least 7 days.
   *
   * Older manifests lack it, and count as manual.
   */
  isScheduled: z.boolean().default(false),
  /**
   * A large drop in key count after this backup, which pins the backup until you acknowledge the incident. `keys` is
   * the count after the drop.
   */
  fall: z.object({ time: displayTextSchema, keys: z.number() }).nullable().default(null),
  /** Version 0.1.0 has unpinned the backup after an acknowledgment. Later versions set `fall` to null. */
  released: z.boolean().default(false),
  /** Null until the backup is verified. */
  verified: BackupVerification.nullable(),
  /** The times to save the snapshot, to store it and to verify it. */
  durationsMs: z.object({ snapshot: z.number(), store: z.number(), verify: z.number(), total: z.number() }),
});
/** Rejects a manifest that names another backup's data file, which would otherwise be deleted with it. */
const backupManifestSchema = manifestFieldsSchema.refine(
  ({ id, file }) => parseEncodedName(file).name === `${id}.rdb`,
  "the manifest refers to a file that does not belong to this backup",
);
export type BackupManifest = z.infer<typeof backupManifestSchema>;

/** Parses a backup manifest. Throws an error with the reason if the text is not a valid manifest. */
export function parseBackupManifest(text: string): BackupManifest {
  return parseVersionedManifest(backupManifestSchema, MANIFEST_SCHEMA_VERSION, text);
}

/** A manifest has a format that only a later version of Vedette can read. */
export class NewerManifestError extends Error {}

/**
 * Parses and validates a manifest from a store that others may write to.
 *
 * @param supportedVersion the supported schema version; it increases when older versions of Vedette can no
 *   longer read the format. A store can be immutable, so `validator` must still accept every released format.
 * @throws NewerManifestError if the manifest has a newer schema version
 * @throws Error with a user-facing reason if the manifest is invalid
 */
export function parseVersionedManifest<T>(
  validator: z.ZodType<T>,
  supportedVersion: number,
  text: string,
): T {
  const json = tryOrNull((): unknown => JSON.parse(text)); // null if the file is truncated or corrupt
  const version: unknown = typeof json === "object" && json !== null ? Reflect.get(json, "schema") : null;
  if (typeof version === "number" && version > supportedVersion)
    throw new NewerManifestError(
      `the manifest has schema ${version} and needs a newer version of Vedette (this version reads up to schema ${supportedVersion})`,
    );
  const { data, error } = validator.safeParse(json);
  if (error === undefined) return data;
  const [first] = error.issues;
  throw new Error(first?.code === "custom" ? first.message : "the manifest is corrupted");
}

/** Serializes a backup manifest as indented JSON. */
export function serializeManifest(manifest: BackupManifest): string {
  return `${JSON.stringify(manifest, null, 2)}\n`;
}

/**
 * The maximum number of IDs to try for one second. More collisions suggest that an attacker is occupying the
 * names.
 */
const MAX_ID_ATTEMPTS = 100;

/**
 * Formats an ID such as `dump-20261123-094512` in local time, with the suffix `-N` from the second attempt
 * on.
 *
 * @throws VedetteError if `attempt` exceeds `MAX_ID_ATTEMPTS`
 */
export function formatTimestampedId(kind: string, time: number, attempt: number): string {
  if (attempt > MAX_ID_ATTEMPTS)
    throw new VedetteError(
      `generating a backup ID: all ${MAX_ID_ATTEMPTS} IDs for this second are already in use`,
      {
        next: "check who else writes to the backup store",
      },
    );
  const date = new Date(time);
  const padTwoDigits = (value: number) => String(value).padStart(2, "0");
  const day = `${date.getFullYear()}${padTwoDigits(date.getMonth() + 1)}${padTwoDigits(date.getDate())}`;
  const clock = `${padTwoDigits(date.getHours())}${padTwoDigits(date.getMinutes())}${padTwoDigits(date.getSeconds())}`;
  return `${kind}-${day}-${clock}${attempt === 1 ? "" : `-${attempt}`}`;
}

/** Returns the total of the per-database key counts. */
export function sumKeyCounts(keys: Record<string, number>): number {
  return Object.values(keys).reduce((sum, count) => sum + count, 0);
}

/** Returns true if the backup has passed verification. */
export function hasPassedVerification({ verified }: Pick<BackupManifest, "verified">): boolean {
  return verified?.ok === true;
}

/** Returns true if the backup has failed verification. An unverified backup has neither passed nor failed. */
export function hasFailedVerification({ verified }: Pick<BackupManifest, "verified">): boolean {
  return verified?.ok === false;
}

/**
 * Creates a failed verification result for a defect that was found before a server loaded the backup.
 *
 * @param startedAt the start of the verification on the monotonic clock, in ms
 */
export function createFailedVerification(
  clock: Clock,
  startedAt: number,
  problem: string,
): BackupVerification {
  const at = new Date(clock.now()).toISOString();
  const ms = Math.round(clock.monotonic() - startedAt);
  return { ok: false, at, problems: [problem], keys: {}, samples: 0, digest: null, ms };
}

/** A backup in a list. */
export interface BackupSummaryJson {
  id: string;
  time: string;
  cluster: string;
  bytes: number;
  /** The total key count. */
  keys: number;
  /** The result of the verification, or null if there was none. */
  verified: boolean | null;
  /** The differences that the verification found. */
  problems: string[];
  encrypted: boolean;
  /** The backup store. */
  target: string;
}

/** Returns the JSON output that lists the backups in a store. */
export function toBackupListJson(
  backups: readonly BackupManifest[],
  location: string,
): { schema: 1; backups: BackupSummaryJson[] } {
  return {
    schema: 1,
    backups: backups.map(({ id, time, cluster, bytes, expected, verified, encryption }) => ({
      id,
      time,
      cluster,
      bytes,
      keys: sumKeyCounts(expected.keys),
      verified: verified === null ? null : verified.ok,
      problems: verified?.problems ?? [],
      encrypted: encryption !== null,
      target: location,
    })),
  };
}

/** Returns the summary of a backup that is used to determine its owner. */
export function getBackupOwnershipFields({ id, cluster, origin, time, bytes }: BackupManifest) {
  return { id, cluster, origin, time: Date.parse(time), bytes };
}
