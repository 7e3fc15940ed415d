import { mkdir, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createRefusalError, VedetteError } from "../../base/errors.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import { writeStreamToFile } from "../../base/stream-to-file.ts";
import { pluralize } from "../../base/units.ts";
import type { Context } from "../../engine/context.ts";
import type { DataFile } from "../../runtimes/interface/node-data.ts";
import { escapeControlChars } from "../../base/control-characters.ts";
import { ChecksumStream, pipeWithCleanup } from "../../data/store/encoding/checksum-stream.ts";
import { assertLocalFreeSpace } from "../../data/store/free-space.ts";
import type { RestoreSourceRequest } from "./restore-source.ts";
import { findAofTail } from "../../data/commands/aof-tail.ts";
import { findUnloadableWrites } from "../../data/copies/copy-contents.ts";
import { findSafetyCopy, type CatalogedCopy } from "../../data/copies/copy-catalog.ts";
import { type AofFiles, formatAofManifest } from "../../redis/aof-manifest.ts";

/** A safety copy has missing or corrupt files. */
export class DamagedCopyError extends VedetteError {
  constructor(
    action: string,
    readonly damage: readonly string[],
    isLoadable: boolean,
    next: Advice = advise`choose another source (${vedette`backup list`})${isLoadable ? ", or add --force to load the data up to the damage" : ""}`,
  ) {
    super(`${action}: the safety copy is damaged: ${damage.join("; ")}`, {
      code: "REFUSED",
      next,
    });
  }
}

export interface FetchedCopy {
  /** A local RDB file or AOF directory. */
  path: string;
  /** The damage that `force` has overridden. */
  damage: string[];
  /** What the data lacks, or may lack. */
  warnings: string[];
}

/**
 * Copies a safety copy from its node to the request's directory. A server truncates the files that it loads, so it
 * never gets the originals.
 *
 * @throws `DamagedCopyError` without `force`, or if no part of the copy can be loaded
 */
export async function fetchSafetyCopy(request: RestoreSourceRequest): Promise<FetchedCopy> {
  const { sourceCtx = request.ctx, source, action, dir, force, acceptsIncomplete } = request;
  const copy = await findSafetyCopy(sourceCtx, source, action);
  const { base, increments, gaps } = copy;
  const isLoadable = base !== null || increments.length > 0;
  if (copy.damage.length > 0 && !(force && isLoadable))
    throw new DamagedCopyError(action, copy.damage, isLoadable);
  if (!force) assertNoUnloadableWrites(action, copy);
  if (gaps.length > 0 && !force && acceptsIncomplete !== true)
    throw createRefusalError(
      `${action}: the safety copy is incomplete: ${gaps.join("; ")}`,
      advise`run ${vedette`restore ${source} --keys ${"*"} --dry-run`} to compare it with the cluster, or add --force to replace all data with it`,
    );
  await assertLocalFreeSpace(dir, copy.bytes, action);
  const download = createDownloader(request, sourceCtx, copy);
  const gapWarnings = gaps.map((gap) => `${source} is incomplete: ${gap}`);
  if (copy.format === "rdb" && base !== null) {
    const path = join(dir, "dump.rdb");
    await download(base, path);
    return { path, damage: copy.damage, warnings: gapWarnings };
  }
  const { path, damage, warnings } = await fetchAof(request, copy, download);
  if (damage.length > 0 && !force) throw new DamagedCopyError(action, damage, true);
  return { path, damage: [...copy.damage, ...damage], warnings: [...gapWarnings, ...warnings] };
}

/** Refuses a copy whose last writes are known to be missing, because even a restore of some keys would bring back older values. */
function assertNoUnloadableWrites(action: string, { node, dir, files }: CatalogedCopy): void {
  const file = findUnloadableWrites(files);
  if (file === undefined) return;
  const name = escapeControlChars(file.name);
  throw new DamagedCopyError(
    action,
    [
      `${node} had not finished rewriting its AOF, so its last writes are in ${name}, which may not continue the other files`,
    ],
    true,
    advise`choose another source (${vedette`backup list`}). Or copy ${dir}/${name} from the data directory of ${node}, and add --force to load the data without it; if that data has all earlier writes, then pipe the file into ${vedette`connect-master -- --pipe`}`,
  );
}

type Downloader = (file: DataFile, to: string) => Promise<void>;

function createDownloader(
  { action, signal, onBytes }: RestoreSourceRequest,
  { runtime }: Context,
  copy: CatalogedCopy,
): Downloader {
  let done = 0;
  return async ({ name, bytes }, to) => {
    const counter = new ChecksumStream((count) => onBytes(done + count, copy.bytes), bytes);
    const step = `${action}: reading ${escapeControlChars(name)} from ${copy.node}`;
    try {
      const content = await runtime.data.read(copy.node, `${copy.dir}/${name}`, 0, bytes);
      await writeStreamToFile(pipeWithCleanup(content, counter), to, { flags: "wx", signal });
    } catch (cause) {
      signal.throwIfAborted();
      throw new VedetteError(step, { cause });
    }
    // A short AOF would load without an error.
    if (counter.bytes !== bytes)
      throw new VedetteError(`${step}: received ${counter.bytes} of ${bytes} bytes`, {
        next: "run the command again",
      });
    done += bytes;
  };
}

/** Builds an AOF directory under fixed names, which ends at the first byte that a server could not load. */
async function fetchAof(
  { dir, signal }: RestoreSourceRequest,
  { id, base, increments }: CatalogedCopy,
  download: Downloader,
): Promise<FetchedCopy> {
  const fetched: FetchedCopy = { path: join(dir, "appendonlydir"), damage: [], warnings: [] };
  await mkdir(fetched.path, { mode: 0o700 });
  const baseName = "appendonly.aof.1.base.rdb";
  const files: AofFiles = { base: base && baseName, increments: [] };
  if (base !== null) await download(base, join(fetched.path, baseName));
  for (const [index, file] of increments.entries()) {
    const name = `appendonly.aof.${index + 1}.incr.aof`;
    const path = join(fetched.path, name);
    await download(file, path);
    files.increments.push(name);
    const tail = await findAofTail(path, signal);
    if (tail === null) continue;
    await truncate(path, tail.loadableBytes);
    const laterBytes = increments.slice(index + 1).reduce((sum, { bytes }) => sum + bytes, 0);
    const amount = pluralize(tail.bytes + laterBytes, "byte");
    if (tail.isDamage || laterBytes > 0)
      fetched.damage.push(
        `${escapeControlChars(file.name)} is corrupt at byte ${tail.loadableBytes}, which cuts off ${amount} of the AOF`,
      );
    else fetched.warnings.push(`${id} ends within a write, as after a crash; the load cuts off ${amount}`);
    break;
  }
  await writeFile(join(fetched.path, "appendonly.aof.manifest"), formatAofManifest(files), { mode: 0o600 });
  return fetched;
}
