import { createWriteStream } from "node:fs";
import { dirname } from "node:path";
import { pipeline } from "node:stream/promises";
import { errorCode, VedetteError } from "../../../errors.ts";
import type { BackupManifest } from "../manifest.ts";
import { Meter, through } from "../packing/meter.ts";
import { unpack } from "../packing/packing.ts";
import { assertRoomHere } from "../room.ts";
import type { BackupStore } from "../store/store.ts";

export interface Fetch {
  store: BackupStore;
  manifest: BackupManifest;
  identities: readonly string[];
  doing: string;
  signal: AbortSignal;
  onBytes?: (done: number) => void;
}

/** The backup in the store is no longer as it was stored. */
export class DamagedBackup extends VedetteError {}

const NEXT = "it is damaged: take another backup (vedette backup list), and look at that disk";

/**
 * Brings the RDB of a backup to a path of this machine. Throws DamagedBackup when it is not what was stored. No more is written than
 * the manifest tells of, and only where there is room for that: a file of some kilobytes may unpack to more than any disk has.
 */
export async function fetchRdb(fetch: Fetch, to: string): Promise<void> {
  const { store, manifest, identities, doing, signal, onBytes } = fetch;
  await assertRoomHere(dirname(to), manifest.rdb.bytes, doing);
  const stored = new Meter(onBytes, manifest.bytes);
  const plain = new Meter(() => {}, manifest.rdb.bytes);
  const source = through(await store.open(manifest.file), stored);
  const what = `${manifest.file} of ${store.place}`;
  try {
    const rdb = through(await unpack(source, manifest, identities), plain);
    await pipeline(rdb, createWriteStream(to, { flags: "wx", mode: 0o600 }), { signal });
  } catch (cause) {
    signal.throwIfAborted();
    if (cause instanceof VedetteError) throw cause;
    const message = `${doing}: reading ${what}`;
    throw isOfContent(cause)
      ? new DamagedBackup(message, { cause, next: NEXT })
      : new VedetteError(message, { cause });
  }
  if (stored.bytes !== manifest.bytes)
    throw new DamagedBackup(
      `${doing}: ${what} is not what was stored: ${stored.bytes} bytes, and ${manifest.bytes} were stored`,
      { next: NEXT },
    );
  if (stored.sha256() !== manifest.sha256 || plain.sha256() !== manifest.rdb.sha256)
    throw new DamagedBackup(`${doing}: ${what} is not what was stored`, { next: NEXT });
}

/** gunzip and age complain of bytes; whatever else has a code is trouble with a disk or the network. */
function isOfContent(error: unknown): boolean {
  const code = errorCode(error);
  return code === null || code.startsWith("Z_");
}
