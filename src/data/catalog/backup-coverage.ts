import { readdir } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import type { Topology } from "../../config/topology.ts";
import type { ImportedBackupOrigin } from "../../state/backup-origin.ts";
import { isImported } from "./import-policy.ts";
import { readRegularFile } from "../store/regular-file.ts";
import { MAX_MANIFEST_BYTES } from "../store/backup-store.ts";
import { fallbackOnErrorCode } from "../../base/errors.ts";

/** The backups and a summary of the recovery points that they provide. Times are Unix time in ms. */
export interface BackupList {
  /** Newest first. */
  backups: z.infer<typeof backupListSchema>["backups"];
  count: number;
  /** The times of the newest and oldest verified backups; null if there are none. */
  newestVerified: number | null;
  oldestVerified: number | null;
  /** The most recent time range for point-in-time recovery; null without an archive. */
  recoveryWindow: { from: number; until: number } | null;
  /** All time ranges of the archive, newest first. `name` is the cluster that wrote the range. */
  recoveryWindows: z.infer<typeof backupListSchema>["archive"]["spans"];
  unreadable: number;
}

const timestampSchema = z.string().transform((text) => Date.parse(text));
/** The fields of `vedette backup list --json` that are needed here. */
const backupListSchema = z.object({
  backups: z.array(
    z.object({
      id: z.string(),
      time: timestampSchema,
      bytes: z.number(),
      keys: z.number(),
      verified: z.boolean().nullable(),
      problems: z.array(z.string()),
      encrypted: z.boolean(),
    }),
  ),
  archive: z.object({
    spans: z.array(z.object({ from: timestampSchema, until: timestampSchema, name: z.string() })),
  }),
  unreadable: z.array(z.unknown()),
});

/**
 * Parses the list of backups and summarizes the recovery points. The summary ignores timestamps in the future.
 *
 * @param listOutput the output of `vedette backup list --json`
 */
export function parseBackupList(listOutput: string, now: number): BackupList {
  const { backups, archive, unreadable } = backupListSchema.parse(JSON.parse(listOutput));
  const verifiedBackups = backups.filter(
    ({ time, verified }) => verified === true && !isFutureTimestamp(time, now),
  );
  const times = verifiedBackups.map(({ time }) => time).toSorted((a, b) => a - b);
  return {
    backups: backups.toSorted((a, b) => b.time - a.time),
    count: backups.length,
    newestVerified: times.at(-1) ?? null,
    oldestVerified: times[0] ?? null,
    recoveryWindow: archive.spans.findLast(({ until }) => !isFutureTimestamp(until, now)) ?? null,
    recoveryWindows: archive.spans.toSorted((a, b) => b.until - a.until),
    unreadable: unreadable.length,
  };
}

export interface NewestBackup {
  /** When the backup started (Unix time in ms). */
  time: number;
  bytes: number;
}

/**
 * The manifest fields that are needed to find the newest backup. Reading the backup itself requires the full
 * schema.
 */
const minimalManifestSchema = z.object({
  id: z.string(),
  cluster: z.string(),
  origin: z.object({ id: z.string() }).nullish(),
  time: z.string(),
  bytes: z.number(),
  verified: z.object({ ok: z.boolean() }).nullish(),
});

/**
 * The maximum number of manifests to read. Another user could fill the directory with manifests and stall the
 * supervisor.
 */
const MAX_MANIFESTS_READ = 1_000;

/**
 * Returns the newest backup in the cluster's backup directory that has not failed verification, or null.
 *
 * A backup without an origin is matched by cluster name, which is safe because nothing is deleted here.
 * @param originId the cluster's own origin ID
 */
export async function findNewestLocalBackup(
  { name, backup }: Topology,
  { originId, imported }: { originId: string | null; imported: readonly ImportedBackupOrigin[] },
  now: number,
): Promise<NewestBackup | null> {
  const isOwnBackup = ({ id, cluster, origin, time }: z.infer<typeof minimalManifestSchema>) =>
    origin == null
      ? cluster === name
      : origin.id === originId || isImported(imported, { id, cluster, origin, time: Date.parse(time) });
  const names = await readdir(backup.dir).catch(fallbackOnErrorCode<string[]>("ENOENT", [])); // No backup has been created yet.
  const newestFirst = names
    .filter((fileName) => /^dump-.*\.json$/.test(fileName))
    .toSorted()
    .toReversed();
  for (const file of newestFirst.slice(0, MAX_MANIFESTS_READ)) {
    const manifest = await readManifest(join(backup.dir, file));
    if (manifest === null || !isOwnBackup(manifest) || manifest.verified?.ok === false) continue;
    const time = Date.parse(manifest.time);
    if (!isFutureTimestamp(time, now)) return { time, bytes: manifest.bytes };
  }
  return null;
}

async function readManifest(file: string): Promise<z.infer<typeof minimalManifestSchema> | null> {
  try {
    return minimalManifestSchema.parse(JSON.parse(await readRegularFile(file, MAX_MANIFEST_BYTES)));
  } catch {
    return null; // deleted since it was listed, or not a valid manifest
  }
}
