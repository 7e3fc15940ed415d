import { buffer } from "node:stream/consumers";
import { findAofManifestFile } from "../../data/copies/copy-contents.ts";
import type { StoredSafetyCopy } from "../../data/copies/stored-copies.ts";
import { MAX_AOF_MANIFEST_BYTES, parseAofManifest, parseIncrementNumber } from "../../redis/aof-manifest.ts";
import type { NodeDataFileManager } from "../../runtimes/interface/node-data.ts";
import type { AofLayout } from "../../data/commands/locate-divergence.ts";

type DataReader = Pick<NodeDataFileManager, "read">;

/**
 * Returns the append-only files of the first copy, continued by the later ones, or null if the first is incomplete. A rewrite around
 * a crash leaves several copies of one history, and starts the next incremental file (openNewIncrAofForAppend in the Redis source).
 *
 * @returns `isComplete` is false if a later copy is damaged, or does not follow directly
 */
export async function readAofLayout(
  data: DataReader,
  copies: readonly StoredSafetyCopy[],
): Promise<(AofLayout & { isComplete: boolean }) | null> {
  const [first, ...later] = await Promise.all(copies.map((copy) => listAofFiles(data, copy)));
  if (!first) return null;
  const increments = [...first.increments];
  for (const files of later) {
    const last = increments.at(-1)?.sequence ?? 0;
    const added = files?.increments.filter(({ sequence }) => sequence > last);
    if (added === undefined || (added[0]?.sequence ?? 0) > last + 1)
      return { ...first, increments, isComplete: false };
    increments.push(...added);
  }
  return { ...first, increments, isComplete: true };
}

/** Returns null if the files are incomplete. During the first rewrite after a full resync, writes go to a temporary file that the manifest does not list. */
async function listAofFiles(
  data: DataReader,
  { node, dir, files }: StoredSafetyCopy,
): Promise<{
  base: AofLayout["base"];
  increments: (AofLayout["increments"][number] & { sequence: number })[];
} | null> {
  const read = (name: string, start: number, end?: number) => data.read(node, `${dir}/${name}`, start, end);
  const manifest = findAofManifestFile(files);
  if (manifest === undefined || files.some(({ name }) => name.startsWith("temp-"))) return null;
  const listed = parseAofManifest(String(await buffer(await read(manifest.name, 0, MAX_AOF_MANIFEST_BYTES))));
  const base = files.find(({ name }) => name === listed?.base);
  if (listed === null || base === undefined) return null;
  const increments = listed.increments
    .flatMap((name) => files.filter((file) => file.name === name))
    .map(({ name, bytes }) => ({
      bytes,
      sequence: parseIncrementNumber(name),
      read: (start: number) => read(name, start),
    }));
  return increments.length === listed.increments.length ? { base, increments } : null;
}
