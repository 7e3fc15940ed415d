import { createReadStream } from "node:fs";
import { VedetteError } from "../../../errors.ts";
import type { Job, Taken } from "../take.ts";
import type { BackupManifest } from "../manifest.ts";
import { CHUNK, sumOf } from "../packing/meter.ts";
import type { Snapshot } from "../snapshot.ts";
import { parseConf, type ConfLine } from "../../../topology/conf-lines.ts";
import { loadSettings } from "../../plans/load-settings.ts";
import { checkRdb } from "./check-rdb.ts";
import { NotLoadable } from "./scratch-server.ts";
import { verifyRdb } from "./verify.ts";

export interface Proved extends Pick<BackupManifest, "verified"> {
  /** Why the nodes themselves would not load it; null when they would, or when nobody could try. */
  notLoadable: NotLoadable | null;
}

/**
 * Proves that what was stored is what its source held: the stored bytes are read back, and the data is loaded.
 *
 * Null when the file is not that of the very save that we asked for: the offset in it says so, or its bytes.
 */
export async function prove(job: Job, { snapshot, stored }: Taken): Promise<Proved | null> {
  const { doing, rdb, signal, onProgress, request } = job;
  onProgress({ phase: "verifying", done: 0, total: 0, unit: "keys" });
  // One after the other: the nodes beside us need the cores.
  const plain = await sumOf(createReadStream(rdb, { highWaterMark: CHUNK }), stored.rdb.bytes, signal);
  if (plain !== stored.rdb.sha256) return null;
  if ((await sumOf(await request.store.open(stored.file), stored.bytes, signal)) !== stored.sha256)
    throw new VedetteError(
      `${doing}: ${request.store.place} gives back other bytes than were stored; it was deleted`,
      { next: "look at that disk or network before you trust it" },
    );
  const { offset, ...proved } = await examine(job, snapshot);
  const told = snapshot.expected.offset;
  return offset !== null && told !== null && offset !== told ? null : proved;
}

/** The verdict of a server that has loaded the RDB or, where this machine has no room for a second copy, of redis-check-rdb. */
async function examine(
  job: Job,
  { expected, memoryBytes, databases }: Snapshot,
): Promise<Proved & { offset: number | null }> {
  const { ctx, doing, request, rdb, signal } = job;
  try {
    const use = { rdb, databases, settings: await settingsOf(job), doing: `${doing}: loading it`, signal };
    const full = request.full ? { digest: null } : null;
    const { verified, offset } = await verifyRdb(ctx, use, { expected, memoryBytes, full });
    return { verified, offset, notLoadable: null };
  } catch (error) {
    if (signal.aborted || !(error instanceof VedetteError)) throw error;
    ctx.report(`not verified: ${error.message}`);
    return { ...(await checkRdb(job)), notLoadable: error instanceof NotLoadable ? error : null };
  }
}

/** The settings that the source would load its data with at its next start. */
async function settingsOf({ ctx, node }: Job): Promise<ConfLine[]> {
  const written = await ctx.runtime.data.configuration(node);
  return loadSettings(written === null ? node.directives : parseConf(written));
}
