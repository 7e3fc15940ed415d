import { buffer } from "node:stream/consumers";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { MAX_AOF_MANIFEST_BYTES, parseAofManifest } from "../../redis/aof-format.ts";
import { getTaskHardLinkDir, type DataFile } from "../../runtimes/interface/node-data.ts";
import type { AofLayout } from "./locate-divergence.ts";
import { compareIncrementNames, listIncrements, type PreservedSet } from "./preserved-set-evidence.ts";

/** The directory of the preserved files, relative to a node's data directory. */
export const PRESERVED_DIR = getTaskHardLinkDir("lost-writes");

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
 *
 * @returns in `files`, only the files that the manifest lists
 */
export async function readAofLayout(
  ctx: Context,
  set: PreservedSet,
): Promise<(AofLayout & { files: DataFile[] }) | null> {
  const manifest = set.files.find(({ name }) => name.endsWith(".manifest"));
  if (manifest === undefined || set.files.some(({ name }) => name.startsWith("temp-"))) return null;
  const text = await buffer(await readPreservedFile(ctx, set, manifest.name, 0, MAX_AOF_MANIFEST_BYTES));
  const listed = parseAofManifest(String(text));
  const base = set.files.find(({ name }) => name === listed?.base);
  if (listed === null || base === undefined) return null;
  // A manifest from before a rewrite omits the file with the last writes. File times alone would miss that file after
  // the clock was set back.
  const mayHaveLastWrites = ({ name, bytes, modifiedAtMs }: DataFile) =>
    bytes > 0 &&
    !listed.increments.includes(name) &&
    (modifiedAtMs >= base.modifiedAtMs ||
      listed.increments.every((each) => compareIncrementNames(each, name) < 0));
  if (listIncrements(set).some(mayHaveLastWrites)) return null;
  const files = listed.increments.flatMap((name) => set.files.filter((file) => file.name === name));
  const increments = files.map(({ name, bytes }) => ({
    bytes,
    read: (start: number) => readPreservedFile(ctx, set, name, start),
  }));
  return files.length === listed.increments.length ? { base, increments, files: [base, ...files] } : null;
}
