import { buffer } from "node:stream/consumers";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { MAX_AOF_MANIFEST_BYTES, parseAofManifest } from "../../redis/aof-format.ts";
import { getTaskHardLinkDir, type DataFile } from "../../runtimes/interface/node-data.ts";
import type { AofLayout } from "./locate-divergence.ts";

/** The directory of the preserved files, relative to a node's data directory. */
export const PRESERVED_DIR = getTaskHardLinkDir("lost-writes");

/**
 * The files that were preserved together on one node: hard links named `EPOCH.FILE`, or the marker of a power cut.
 * See `preserve_aof` and `record_power_cut` in assets/lib/node-data.sh.
 */
export interface PreservedSet {
  node: NodeId;
  prefix: string;
  /** Null for the marker of a power cut, and for files named `unknown-TIME.FILE` because no epoch identifies them. */
  epoch: number | null;
  /** The files, without the prefix in their names. */
  files: DataFile[];
}

/** Lists the preserved sets of a node, lowest epoch first. */
export async function listPreservedSets({ runtime }: Context, node: NodeId): Promise<PreservedSet[]> {
  const sets = new Map<string, PreservedSet>();
  for (const file of await runtime.data.list(node, PRESERVED_DIR)) {
    const [prefix, epoch] = /^(\d+)\.|^unknown-\d+\.|^power-cut\..*/.exec(file.name) ?? [];
    if (prefix === undefined) continue;
    const set = sets.get(prefix) ?? {
      node,
      prefix,
      epoch: epoch === undefined ? null : Number(epoch),
      files: [],
    };
    set.files.push({ ...file, name: file.name.slice(prefix.length) });
    sets.set(prefix, set);
  }
  return [...sets.values()].toSorted((a, b) => (a.epoch ?? 0) - (b.epoch ?? 0));
}

/** The markers of `preserve_aof` in assets/lib/node-data.sh. Only `exited` shows that the AOF is complete. */
const PROCESS_ENDS = ["power-cut", "outdated", "exited"] as const;
export type ProcessEnd = (typeof PROCESS_ENDS)[number];

/** Returns how the master's process ended, if the start script preserved one of these sets afterward. */
export function findProcessEnd(sets: readonly PreservedSet[]): ProcessEnd | undefined {
  const names = sets.flatMap(({ files }) => files.map(({ name }) => name));
  return PROCESS_ENDS.find((marker) => names.includes(marker));
}

/** Lists the incremental AOF files of a set, including the temporary one of a first rewrite. */
export function listIncrements({ files }: PreservedSet): DataFile[] {
  return files.filter(({ name }) => /\.incr(\.aof)?$/.test(name));
}

/** Returns a fingerprint for each file of a set that holds data. Hard links to one file have the same fingerprint. */
export function listFingerprints({ files }: PreservedSet): string[] {
  return files
    .filter(({ name, bytes }) => bytes > 0 && !name.endsWith(".manifest"))
    .map(({ name, bytes, modifiedAtMs }) => `${name} ${bytes} ${modifiedAtMs}`);
}

/** Returns true if `other`, a set of the same node, has an incremental file that `set` lacks and that is not older. */
export function mayContinueIn(set: PreservedSet, other: PreservedSet): boolean {
  // A late supervisor also links the temporary file that follows a full resync, which has the new master's writes.
  const candidates = listIncrements(other).filter(
    ({ name }) => other.epoch === null || !name.startsWith("temp-"),
  );
  return candidates.some((file) =>
    listIncrements(set).every(
      ({ name, modifiedAtMs }) => name !== file.name && modifiedAtMs <= file.modifiedAtMs,
    ),
  );
}

/** Removes the hard links of a set. */
export function releasePreservedSet(
  { runtime }: Context,
  { node, prefix, files }: PreservedSet,
): Promise<void> {
  return runtime.data.unpinFiles(
    node,
    "lost-writes",
    files.map(({ name }) => prefix + name),
  );
}

/** Opens a file of a set at byte `start`, and reads it up to `end`. */
export function readPreservedFile(
  { runtime }: Context,
  { node, prefix }: PreservedSet,
  name: string,
  start = 0,
  end?: number,
) {
  return runtime.data.read(node, `${PRESERVED_DIR}/${prefix}${name}`, start, end);
}

/**
 * Returns the append-only files of a set, or null if they are incomplete. During the first rewrite after a full
 * resync, writes go to a temporary file that the manifest does not list (aof.c, openNewIncrAofForAppend).
 */
export async function readAofLayout(ctx: Context, set: PreservedSet): Promise<AofLayout | null> {
  const manifest = set.files.find(({ name }) => name.endsWith(".manifest"));
  if (manifest === undefined || set.files.some(({ name }) => name.startsWith("temp-"))) return null;
  const text = await buffer(await readPreservedFile(ctx, set, manifest.name, 0, MAX_AOF_MANIFEST_BYTES));
  const listed = parseAofManifest(String(text));
  const base = set.files.find(({ name }) => name === listed?.base);
  // A manifest from before a rewrite omits the file with the last writes. Files older than the base are leftovers.
  const unlisted = listIncrements(set).filter(
    ({ name, bytes }) => bytes > 0 && !listed?.increments.includes(name),
  );
  if (base === undefined || unlisted.some((file) => file.modifiedAtMs >= base.modifiedAtMs)) return null;
  const increments = (listed?.increments ?? [])
    .flatMap((name) => set.files.filter((file) => file.name === name))
    .map(({ name, bytes }) => ({ bytes, read: (start: number) => readPreservedFile(ctx, set, name, start) }));
  return increments.length === listed?.increments.length ? { base, increments } : null;
}
