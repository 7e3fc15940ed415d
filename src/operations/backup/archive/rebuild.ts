import { createReadStream, createWriteStream } from "node:fs";
import { mkdir, rm, stat, truncate, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { VedetteError } from "../../../errors.ts";
import { Meter, through } from "../packing/meter.ts";
import { unpack } from "../packing/packing.ts";
import type { BackupStore } from "../store/store.ts";
import type { Context } from "../../context.ts";
import { assertRoomHere } from "../room.ts";
import { findFirstCommandAfter } from "./aof-format.ts";
import { bytesOf, segmentsFor, type Chain, type Shipped } from "./chain.ts";

/** Stored data on its way to this machine. */
export interface Bringing {
  ctx: Context;
  store: BackupStore;
  identities: readonly string[];
  /** A private directory, where it is put. */
  dir: string;
  doing: string;
  signal: AbortSignal;
  onBytes: (done: number, total: number) => void;
}

const DIRECTORY = "appendonlydir";
const BASE = "appendonly.aof.1.base.rdb";
const INCREMENT = "appendonly.aof.1.incr.aof";

/**
 * Makes an append-only directory that ends at a time (wall clock ms; commands of that second are the last ones), and returns
 * its path.
 */
export async function rebuild(request: Bringing, chain: Chain, time: number): Promise<string> {
  const { dir, doing, onBytes } = request;
  const place = join(dir, DIRECTORY);
  await rm(place, { recursive: true, force: true }); // of a chain that was not whole
  await mkdir(place, { mode: 0o700 });
  const segments = segmentsFor(chain, time);
  const total = bytesOf({ ...chain, segments });
  let done = 0;
  const bring = async (part: Shipped, to: string) => {
    await append(request, chain, part, join(place, to), (bytes) => onBytes(done + bytes, total));
    done += part.bytes;
  };
  const plainBytes = segments.reduce((sum, { start, end }) => sum + end - start, chain.base.plainBytes);
  await assertRoomHere(place, plainBytes, doing);
  await bring(chain.base, BASE);
  const increment = join(place, INCREMENT);
  await writeFile(increment, "", { mode: 0o600 });
  let lastSegmentStart = 0;
  for (const segment of segments) {
    lastSegmentStart = (await stat(increment)).size;
    await bring({ ...segment, plainBytes: segment.end - segment.start }, INCREMENT);
  }
  await truncateAfter(request, increment, lastSegmentStart, time);
  const manifest = join(place, "appendonly.aof.manifest");
  await writeFile(manifest, `file ${BASE} seq 1 type b\nfile ${INCREMENT} seq 1 type i\n`, { mode: 0o600 });
  return place;
}

/** Removes the commands that are later than `time` (wall clock ms). The search begins at byte `start`. */
async function truncateAfter(
  { doing, signal }: Bringing,
  file: string,
  start: number,
  time: number,
): Promise<void> {
  try {
    const chunks = createReadStream(file, { start, signal });
    const offset = await findFirstCommandAfter(chunks, Math.floor(time / 1000));
    if (offset !== null) await truncate(file, start + offset);
  } catch (cause) {
    signal.throwIfAborted();
    throw new VedetteError(`${doing}: truncating the append-only file at the requested time`, { cause });
  }
}

async function append(
  { store, identities, doing, signal }: Bringing,
  chain: Chain,
  { file, bytes, sha256, plainBytes }: Shipped,
  to: string,
  onBytes: (bytes: number) => void,
): Promise<void> {
  const stored = new Meter(onBytes, bytes);
  const next = "choose a time before it, or the newest good backup: vedette restore latest";
  try {
    const source = through(await store.open(file), stored);
    const plain = await unpack(source, { ...chain, file }, identities);
    const bounded = through(plain, new Meter(() => {}, plainBytes));
    await pipeline(bounded, createWriteStream(to, { flags: "a", mode: 0o600 }), { signal });
  } catch (cause) {
    signal.throwIfAborted();
    if (cause instanceof VedetteError) throw cause;
    throw new VedetteError(`${doing}: reading ${file} of ${store.place}`, { cause, next });
  }
  if (stored.bytes === bytes && stored.sha256() === sha256) return;
  throw new VedetteError(`${doing}: ${file} of ${store.place} is not what was stored`, { next });
}
