import { readdir } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { isFutureTimestamp } from "./future.ts";
import type { Topology } from "../../../topology/model.ts";
import { readRegularFile } from "../store/plain-file.ts";
import { MAX_MANIFEST_BYTES } from "../store/store.ts";
import { fallbackOnErrorCode } from "../../../errors.ts";

/** The backups that there are to go back to. Times are wall clock ms. */
export interface BackupCoverage {
  count: number;
  /** The newest one that was loaded and was whole, and the oldest; null: there is none. */
  newestVerified: number | null;
  oldestVerified: number | null;
  /** The last time of which every second can be had back; null without an archive. */
  recoveryWindow: { from: number; until: number } | null;
  unreadable: number;
}

const timestampSchema = z.string().transform((text) => Date.parse(text));
/** The fields of `vedette backup list --json` that are needed here. */
const backupListSchema = z.object({
  backups: z.array(z.object({ time: timestampSchema, verified: z.boolean().nullable() })),
  archive: z.object({ spans: z.array(z.object({ from: timestampSchema, until: timestampSchema })) }),
  unreadable: z.array(z.unknown()),
});

/** @param listed what `vedette backup list --json` has printed */
export function parseBackupCoverage(listOutput: string, now: number): BackupCoverage {
  const { backups, archive, unreadable } = backupListSchema.parse(JSON.parse(listOutput));
  const verifiedBackups = backups.filter(
    ({ time, verified }) => verified === true && !isFutureTimestamp(time, now),
  );
  const times = verifiedBackups.map(({ time }) => time).toSorted((a, b) => a - b);
  return {
    count: backups.length,
    newestVerified: times.at(-1) ?? null,
    oldestVerified: times[0] ?? null,
    recoveryWindow: archive.spans.findLast(({ until }) => !isFutureTimestamp(until, now)) ?? null,
    unreadable: unreadable.length,
  };
}

export interface NewestBackup {
  /** When it was begun: wall clock ms. */
  time: number;
  bytes: number;
}

/** The fields asked of a manifest here; whoever reads a backup itself asks for more. */
const minimalManifestSchema = z.object({
  cluster: z.string(),
  origin: z.object({ id: z.string() }).nullish(),
  time: z.string(),
  bytes: z.number(),
  verified: z.object({ ok: z.boolean() }).nullish(),
});

/** Another user of the directory may fill it with manifests, and the steward has other things to do: so many are read. */
const MAX_MANIFESTS_READ = 1_000;

/**
 * The newest backup of a cluster in its directory that is not known to lack something, by its manifest. One that does not say
 * whose it is counts by its name: nothing is deleted here. `ids`: as whose the cluster's own are known.
 */
export async function findNewestLocalBackup(
  { name, backupDir }: Topology,
  ids: readonly (string | null)[],
  now: number,
): Promise<NewestBackup | null> {
  const isOwnBackup = ({ cluster, origin }: z.infer<typeof minimalManifestSchema>) =>
    origin == null ? cluster === name : ids.includes(origin.id);
  const names = await readdir(backupDir).catch(fallbackOnErrorCode<string[]>("ENOENT", [])); // nothing was ever backed up
  const newestFirst = names
    .filter((fileName) => /^dump-.*\.json$/.test(fileName))
    .toSorted()
    .toReversed();
  for (const file of newestFirst.slice(0, MAX_MANIFESTS_READ)) {
    const manifest = await readManifest(join(backupDir, file));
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
    return null; // deleted meanwhile, or somebody else's
  }
}
