import { rm } from "node:fs/promises";
import { Readable } from "node:stream";
import { formatOriginName } from "./kept/owner.ts";
import { formatTimestampedId, type BackupManifest } from "./manifest.ts";
import { ChecksumStream, pipeWithCleanup } from "./packing/meter.ts";
import { isCompressedOrEncrypted, encodeBackupStream, getEncodingSuffix } from "./packing/packing.ts";
import { isStoreNameTaken, type BackupStore } from "./store/store.ts";
import { startBackgroundSave, type RdbSnapshot, type SaveJob } from "./snapshot.ts";
import { getPinnedFilesDir } from "../../runtimes/node-data.ts";
import type { NodeId } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import type { BackupOrigin } from "../../runtimes/origin.ts";
import type { BackupSource } from "./source.ts";

export interface BackupRequest {
  store: BackupStore;
  /** Null: whoever is best. */
  from: NodeId | null;
  /** Every key is read for the digest, instead of some. */
  full: boolean;
  /** The caller has the operation lease himself. */
  holdsLease?: boolean;
}

/** One backup under way. */
export interface BackupJob extends SaveJob {
  /** Null in a cluster that was brought up before there were any. */
  origin: BackupOrigin | null;
  source: BackupSource;
  epoch: number | null;
  request: BackupRequest;
  /** The RDB, in a directory of its own. */
  rdb: string;
}

/** The backup as it is in the store, under its final name. */
type StoredBackupData = Pick<BackupManifest, "id" | "file" | "bytes" | "sha256" | "rdb">;

export interface StoredSnapshot {
  snapshot: RdbSnapshot;
  stored: StoredBackupData;
  durationsMs: { snapshot: number; store: number };
}

/** The RDB that a node saves is stored while it is written; then the file is brought here, to be proved. */
export async function saveAndStoreSnapshot(job: BackupJob): Promise<StoredSnapshot> {
  const { ctx, node, rdb } = job;
  const { data } = ctx.runtime;
  const abortController = new AbortController();
  const signal = AbortSignal.any([job.signal, abortController.signal]);
  const startedAt = ctx.clock.monotonic();
  const getElapsedMs = (from: number) => Math.round(ctx.clock.monotonic() - from);
  const requestedAt = ctx.clock.now();
  const save = await startBackgroundSave({ ...job, signal });
  let snapshotMs: number | null = null;
  const finished = save.finished.then(() => (snapshotMs = getElapsedMs(startedAt)));
  finished.catch((error: unknown) => abortController.abort(error));
  const isFinished = () => snapshotMs !== null;
  const saving: SaveInProgress = { node: node.id, requestedAt, file: save.snapshot.file, isFinished, signal };
  try {
    const path = await linkRdbFile(ctx, saving);
    const open = () => Readable.from(tailFile(ctx, saving, path), { objectMode: false });
    const stored = await storeRdb({ ...job, signal }, save.snapshot.time, open, isFinished);
    const snapshotEnd = await finished;
    const storeMs = getElapsedMs(startedAt) - snapshotEnd;
    await rm(rdb, { force: true });
    await data.fetch(node.id, path, rdb);
    return { snapshot: save.snapshot, stored, durationsMs: { snapshot: snapshotEnd, store: storeMs } };
  } catch (error) {
    abortController.abort(error);
    await finished.catch(() => {});
    throw job.signal.aborted ? job.signal.reason : (abortController.signal.reason ?? error);
  } finally {
    await data.unpinFiles(node.id, "backup", null).catch(() => {}); // a node that is gone keeps it until the next one
  }
}

/** Under the first name that is free in this second. */
async function storeRdb(
  { ctx, origin, request, signal, onProgress }: BackupJob,
  time: number,
  open: () => Readable,
  isSaved: () => boolean,
): Promise<StoredBackupData> {
  const { backup: packing, name } = ctx.topology;
  const cluster = formatOriginName({ cluster: name, origin });
  for (let attempt = 1; ; attempt += 1) {
    const id = formatTimestampedId("dump", time, attempt);
    const file = `${id}.rdb${getEncodingSuffix(packing)}`;
    if (await isStoreNameTaken(request.store, `${id}.json`)) continue;
    const plain = new ChecksumStream((done) => {
      if (isSaved()) onProgress({ phase: "storing", done, total: 0, unit: "bytes" });
    });
    const content = pipeWithCleanup(open(), plain);
    const packed = isCompressedOrEncrypted(packing) ? new ChecksumStream() : plain;
    const stored =
      packed === plain ? plain : pipeWithCleanup(await encodeBackupStream(content, packing), packed);
    if (!(await request.store.create(file, stored, { cluster, signal }))) {
      stored.destroy();
      continue;
    }
    return {
      id,
      file,
      bytes: packed.bytes,
      sha256: packed.sha256(),
      rdb: { bytes: plain.bytes, sha256: plain.sha256() },
    };
  }
}

/** Between two looks at a file that grows: ms. */
const POLL_INTERVAL_MS = 20;

/** The RDB that a node is writing. */
interface SaveInProgress {
  node: NodeId;
  /** Wall clock ms at which the save was asked for. */
  requestedAt: number;
  /** The name that the file has in the end, below the data directory. */
  file: string;
  /** Whether the save is over: then the file is whole. */
  isFinished: () => boolean;
  signal: AbortSignal;
}

/**
 * Gives the file a second name, under which it stays the same file, and returns that: a path below the data directory.
 *
 * A child of the server writes `temp-PID.rdb` from its beginning to its end, and renames it (rdb.c, rdbSave); the next save
 * replaces it. Whether it was the file of this save shows in what it holds.
 */
async function linkRdbFile(
  ctx: Context,
  { node, requestedAt, file, isFinished, signal }: SaveInProgress,
): Promise<string> {
  const { data } = ctx.runtime;
  await data.unpinFiles(node, "backup", null);
  for (let failures = 0; ;) {
    signal.throwIfAborted();
    const isLastAttempt = isFinished();
    const temporary = (await data.list(node, "."))
      .filter(({ name, modifiedAtMs }) => /^temp-\d+\.rdb$/.test(name) && modifiedAtMs >= requestedAt - 1_000)
      .toSorted((a, b) => b.modifiedAtMs - a.modifiedAtMs)[0];
    const name = temporary?.name ?? (isLastAttempt ? file : null);
    try {
      if (name !== null) {
        await data.pinFile(node, "backup", name);
        return `${getPinnedFilesDir("backup")}/${name}`;
      }
    } catch (error) {
      // It was renamed in between.
      failures += isLastAttempt ? 1 : 0;
      if (failures > 2) throw error;
    }
    await ctx.clock.sleep(POLL_INTERVAL_MS, signal);
  }
}

/** The bytes of a held file as it grows: what is stored meanwhile need not be read again afterwards. */
async function* tailFile(
  ctx: Context,
  { node, isFinished, signal }: SaveInProgress,
  path: string,
): AsyncGenerator<Buffer> {
  for (let offset = 0; ;) {
    signal.throwIfAborted();
    const isLastRead = isFinished();
    const previousOffset = offset;
    for await (const chunk of await ctx.runtime.data.read(node, path, offset)) {
      offset += (chunk as Buffer).length;
      yield chunk as Buffer;
    }
    if (offset > previousOffset) continue;
    if (isLastRead) return;
    await ctx.clock.sleep(POLL_INTERVAL_MS, signal);
  }
}
