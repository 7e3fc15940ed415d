import { readdir } from "node:fs/promises";
import { join } from "node:path";
import * as z from "zod";
import { isFromFuture } from "./future.ts";
import type { Topology } from "../../../topology/model.ts";
import { readPlain } from "../store/plain-file.ts";
import { MANIFEST_BYTES } from "../store/store.ts";
import { unless } from "../../../errors.ts";

/** The backups that there are to go back to. Times are wall clock ms. */
export interface BackupsKept {
  count: number;
  /** The newest one that was loaded and was whole, and the oldest; null: there is none. */
  newestGood: number | null;
  oldestGood: number | null;
  /** The last time of which every second can be had back; null without an archive. */
  anyMoment: { from: number; until: number } | null;
  unreadable: number;
}

const Time = z.string().transform((text) => Date.parse(text));
/** The fields of `vedette backup list --json` that are needed here. */
const Listed = z.object({
  backups: z.array(z.object({ time: Time, verified: z.boolean().nullable() })),
  archive: z.object({ spans: z.array(z.object({ from: Time, until: Time })) }),
  unreadable: z.array(z.unknown()),
});

/** @param listed what `vedette backup list --json` has printed */
export function keptIn(listed: string, now: number): BackupsKept {
  const { backups, archive, unreadable } = Listed.parse(JSON.parse(listed));
  const good = backups.filter(({ time, verified }) => verified === true && !isFromFuture(time, now));
  const times = good.map(({ time }) => time).toSorted((a, b) => a - b);
  return {
    count: backups.length,
    newestGood: times.at(-1) ?? null,
    oldestGood: times[0] ?? null,
    anyMoment: archive.spans.findLast(({ until }) => !isFromFuture(until, now)) ?? null,
    unreadable: unreadable.length,
  };
}

export interface NewestBackup {
  /** When it was begun: wall clock ms. */
  time: number;
  bytes: number;
}

/** The fields asked of a manifest here; whoever reads a backup itself asks for more. */
const Manifest = z.object({
  cluster: z.string(),
  origin: z.object({ id: z.string() }).nullish(),
  time: z.string(),
  bytes: z.number(),
  verified: z.object({ ok: z.boolean() }).nullish(),
});

/** Another user of the directory may fill it with manifests, and the steward has other things to do: so many are read. */
const MOST_READ = 1_000;

/**
 * The newest backup of a cluster in its directory that is not known to lack something, by its manifest. One that does not say
 * whose it is counts by its name: nothing is deleted here. `ids`: as whose the cluster's own are known.
 */
export async function newestBackup(
  { name, backupDir }: Topology,
  ids: readonly (string | null)[],
  now: number,
): Promise<NewestBackup | null> {
  const isOurs = ({ cluster, origin }: z.infer<typeof Manifest>) =>
    origin == null ? cluster === name : ids.includes(origin.id);
  const names = await readdir(backupDir).catch(unless<string[]>("ENOENT", [])); // nothing was ever backed up
  const newestFirst = names
    .filter((each) => /^dump-.*\.json$/.test(each))
    .toSorted()
    .toReversed();
  for (const file of newestFirst.slice(0, MOST_READ)) {
    const manifest = await readManifest(join(backupDir, file));
    if (manifest === null || !isOurs(manifest) || manifest.verified?.ok === false) continue;
    const time = Date.parse(manifest.time);
    if (!isFromFuture(time, now)) return { time, bytes: manifest.bytes };
  }
  return null;
}

async function readManifest(file: string): Promise<z.infer<typeof Manifest> | null> {
  try {
    return Manifest.parse(JSON.parse(await readPlain(file, MANIFEST_BYTES)));
  } catch {
    return null; // deleted meanwhile, or somebody else's
  }
}
