import * as z from "zod";
import { toSingleLine, VedetteError } from "../../errors.ts";
import { BackupOrigin } from "../../runtimes/origin.ts";
import { BACKUP_COMPRESSIONS } from "../../topology/backup.ts";
import { CLUSTER_NAME_PATTERN } from "../../topology/names.ts";
import type { Clock } from "../../clock.ts";
import { tryParseJson } from "../../runtimes/file-reads.ts";

/** Of bytes or keys: whoever may write to a store may write any number. */
export const countSchema = z.number().int().nonnegative();
const countsPerDatabaseSchema = z.record(z.string().regex(/^db\d+$/), countSchema);
/** Text that is shown to people. */
export const displayTextSchema = z.string().transform(toSingleLine);
/** A server sets room aside for each that it is told to have. */
const MAX_DATABASES = 1_000_000;

/** A key that was read at the moment of the snapshot. */
const sampledKeySchema = z.object({
  /** Number of the database. */
  db: countSchema,
  key: z.string(),
  type: z.string(),
  /** Of its value, whatever the encoding and the order in which a server keeps it. */
  digest: z.string(),
  /** Wall clock ms; -1: it never expires. */
  expiresAt: z.number(),
  /** Only for a hash in which a field has a TTL. `lastExpiresAt` is wall clock ms, or -1 if a field has no TTL. */
  fieldTtls: z.object({ digest: z.string(), lastExpiresAt: z.number() }).optional(),
});
export type SampledKey = z.infer<typeof sampledKeySchema>;

/** The contents of the source at the very moment of the snapshot, as the source itself told it. */
const ExpectedContents = z.object({
  /** Keys per database, `db0` → n, those included whose time is over and that were not deleted yet. */
  keys: countsPerDatabaseSchema,
  /** Of them, those with a lifetime. */
  expires: countsPerDatabaseSchema,
  /** Hashes in which a field has a TTL. A hash is deleted when its last field expires. */
  hashesWithFieldTtls: countsPerDatabaseSchema.default({}),
  /** Where it was in the stream of writes: bytes. */
  offset: z.number().nullable(),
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

/** The outcome of loading the backup into a server of its own. */
const BackupVerification = z.object({
  ok: z.boolean(),
  /** ISO 8601, UTC. */
  at: displayTextSchema,
  /** The mismatches; empty when it is good. */
  problems: z.array(displayTextSchema),
  keys: countsPerDatabaseSchema,
  /** Sampled keys that were compared; expired keys, hashes with expired fields and unknown types are not. */
  samples: z.number(),
  /** Over every key without a key or field TTL; null when only samples were read. */
  digest: z.string().nullable(),
  ms: z.number(),
});
export type BackupVerification = z.infer<typeof BackupVerification>;

const MANIFEST_SCHEMA_VERSION = 2;

/** `dump-YYYYMMDD-HHMMSS.json`, beside the file with the data. Fields are added, never renamed, within a schema. */
const manifestFieldsSchema = z.object({
  schema: z.literal(MANIFEST_SCHEMA_VERSION),
  /** `dump-YYYYMMDD-HHMMSS`, in the local time of the machine that made it. */
  id: z.string().regex(/^dump-[\w-]+$/),
  /** Name of the file with the data, in the same place: `ID.rdb`, with `.gz` and `.age` as it was packed. */
  file: z.string(),
  cluster: z.string().regex(CLUSTER_NAME_PATTERN),
  /** Null for those that were made before backups said whose they are. */
  origin: BackupOrigin.nullable().default(null),
  /** Of the snapshot: ISO 8601, UTC. */
  time: z
    .string()
    .refine((text) => !Number.isNaN(Date.parse(text)), "its manifest is damaged: it has no time")
    // Backups are put in order by it.
    .transform((text) => new Date(text).toISOString()),
  /** Of the file as it is stored. */
  bytes: countSchema,
  sha256: displayTextSchema,
  compression: z.enum(BACKUP_COMPRESSIONS),
  encryption: z.literal("age").nullable(),
  /** The RDB in it. */
  rdb: z.object({ bytes: countSchema, sha256: z.string() }),
  redisVersion: displayTextSchema.nullable(),
  /** Memory that the source used: about what a server needs to load it. Bytes. */
  memoryBytes: countSchema,
  /** How many databases the source was set up for. */
  databases: z.number().int().min(1).max(MAX_DATABASES),
  /** The highest config epoch that the Sentinels reported. */
  epoch: z.number().nullable(),
  source: z.object({
    node: displayTextSchema,
    host: displayTextSchema,
    port: z.number(),
    role: z.enum(["master", "replica"]),
    lagBytes: z.number().nullable(),
  }),
  expected: ExpectedContents,
  /** When most of its keys were seen to be gone, and how many there were then: it stays until it is released. */
  fall: z.object({ time: displayTextSchema, keys: z.number() }).nullable().default(null),
  /** A person has said that it need not stay for its keys. */
  released: z.boolean().default(false),
  /** Null until somebody has loaded it. */
  verified: BackupVerification.nullable(),
  durationsMs: z.object({ snapshot: z.number(), store: z.number(), verify: z.number(), total: z.number() }),
});
/** A manifest that names the data of another backup would have that deleted with its own. */
const backupManifestSchema = manifestFieldsSchema.refine(
  ({ id, file }) =>
    file.startsWith(`${id}.rdb`) && /^(?:\.gz)?(?:\.age)?$/.test(file.slice(`${id}.rdb`.length)),
  "its manifest names a file that is not its own",
);
export type BackupManifest = z.infer<typeof backupManifestSchema>;

/** Throws with the reason for what is no manifest of ours. */
export function parseBackupManifest(text: string): BackupManifest {
  return parseVersionedManifest(backupManifestSchema, MANIFEST_SCHEMA_VERSION, text);
}

/**
 * A manifest, as it lies where others may write, too. Throws with the reason, for people, when it is none, or none of ours.
 *
 * @param form its `schema` is a number that grows when older versions cannot read it any more
 */
export function parseVersionedManifest<T>(
  validator: z.ZodType<T>,
  supportedVersion: number,
  text: string,
): T {
  const json = tryParseJson(text); // null for what is half written, or written over
  const version: unknown = typeof json === "object" && json !== null ? Reflect.get(json, "schema") : null;
  if (typeof version === "number" && version > supportedVersion)
    throw new Error(`it is of a newer Vedette (form ${version}, and this one reads ${supportedVersion})`);
  const { data, error } = validator.safeParse(json);
  if (error === undefined) return data;
  const [first] = error.issues;
  throw new Error(first?.code === "custom" ? first.message : "its manifest is damaged");
}

export function serializeManifest(manifest: BackupManifest): string {
  return `${JSON.stringify(manifest, null, 2)}\n`;
}

/** More names of one second are taken by somebody who wants to keep us from finding a free one. */
const MAX_ID_ATTEMPTS = 100;

/** `dump-20261123-094512`, in local time; the `attempt`-th name of that second. Throws when there are far too many. */
export function formatTimestampedId(kind: string, time: number, attempt: number): string {
  if (attempt > MAX_ID_ATTEMPTS)
    throw new VedetteError(`naming a backup: ${MAX_ID_ATTEMPTS} names of that second are taken`, {
      next: "see who else writes where the backups are",
    });
  const date = new Date(time);
  const padTwoDigits = (value: number) => String(value).padStart(2, "0");
  const day = `${date.getFullYear()}${padTwoDigits(date.getMonth() + 1)}${padTwoDigits(date.getDate())}`;
  const clock = `${padTwoDigits(date.getHours())}${padTwoDigits(date.getMinutes())}${padTwoDigits(date.getSeconds())}`;
  return `${kind}-${day}-${clock}${attempt === 1 ? "" : `-${attempt}`}`;
}

export function sumKeyCounts(keys: Record<string, number>): number {
  return Object.values(keys).reduce((sum, count) => sum + count, 0);
}

/** `1 key`, `5 keys`: of all databases. */
export function formatTotalKeys(keys: Record<string, number>): string {
  const total = sumKeyCounts(keys);
  return total === 1 ? "1 key" : `${total} keys`;
}

/** Loaded, and nothing was missing. */
export function hasPassedVerification({ verified }: Pick<BackupManifest, "verified">): boolean {
  return verified?.ok === true;
}

/** Loaded, and something was missing; one that nobody has loaded yet is neither good nor bad. */
export function hasFailedVerification({ verified }: Pick<BackupManifest, "verified">): boolean {
  return verified?.ok === false;
}

/** For a backup whose fault showed before a server had loaded it. `begun`: monotonic ms. */
export function createFailedVerification(
  clock: Clock,
  startedAt: number,
  problem: string,
): BackupVerification {
  const at = new Date(clock.now()).toISOString();
  const ms = Math.round(clock.monotonic() - startedAt);
  return { ok: false, at, problems: [problem], keys: {}, samples: 0, digest: null, ms };
}

/** The JSON for programs about the backups in a store. */
export function toBackupListJson(backups: readonly BackupManifest[], location: string) {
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
