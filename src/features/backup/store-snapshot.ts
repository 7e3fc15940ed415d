import { rm } from "node:fs/promises";
import { Readable } from "node:stream";
import { formatOriginName } from "../../data/catalog/backup-ownership.ts";
import { claimBackupFile, releaseBackupFile } from "../../data/catalog/unfinished-backups.ts";
import { formatTimestampedId, type BackupManifest } from "../../data/catalog/backup-manifest.ts";
import { ChecksumStream, pipeWithCleanup } from "../../data/store/encoding/checksum-stream.ts";
import {
  isCompressedOrEncrypted,
  encodeBackupStream,
  getEncodingSuffix,
} from "../../data/store/encoding/backup-encoding.ts";
import { isStoreNameTaken, type BackupStore } from "../../data/store/backup-store.ts";
import { startBackgroundSave, type RdbSnapshotMetadata, type BackgroundSaveRequest } from "./rdb-snapshot.ts";
import { getTaskHardLinkDir } from "../../runtimes/interface/node-data.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import type { BackupOrigin } from "../../state/backup-origin.ts";
import type { BackupSourceNode } from "../../data/catalog/backup-source.ts";

export interface BackupRequest {
  store: BackupStore;
  /** The source node, or null to choose it automatically. */
  from: NodeId | null;
  /** If true, verification computes a digest of all keys instead of reading only samples. */
  full: boolean;
  /** True for a run of `backup.schedule`. */
  isScheduled?: boolean;
  /** True if the caller already holds the operation lease. */
  holdsLease?: boolean;
  /** Allows `chooseIsolatedSourceNode` if there is no other source. */
  allowsIsolatedSource?: boolean;
  /** Allows a `backup.dir` that has lost all of the cluster's files. */
  allowsNewStore?: boolean;
}

/** The state of a backup in progress. */
export interface BackupJob extends BackgroundSaveRequest {
  /** The cluster's identity; null if the cluster was started by a version that did not assign one. */
  origin: BackupOrigin | null;
  /** Appended to the ID of the backup. */
  idSuffix: string;
  source: BackupSourceNode;
  epoch: number | null;
  request: BackupRequest;
  /** The path of the local copy of the RDB file, in a private working directory. */
  rdb: string;
}

/** The final name, size and checksums of a data file in the store. */
type StoredBackupData = Pick<BackupManifest, "id" | "file" | "bytes" | "sha256" | "rdb">;

export interface StoredSnapshot {
  snapshot: RdbSnapshotMetadata;
  stored: StoredBackupData;
  durationsMs: { snapshot: number; store: number };
}

/**
 * Runs a background save and streams the RDB file to the store while the node writes it. Then copies the file
 * to `BackupJob.rdb` for verification.
 */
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
    // If the node is unreachable, the next backup removes the hard link.
    await data.unpinFiles(node.id, "backup", null).catch(() => {});
  }
}

/** Compresses, encrypts and stores the RDB stream under the first free ID for the snapshot's second. */
async function storeRdb(
  { ctx, origin, idSuffix, request, signal, onProgress }: BackupJob,
  time: number,
  open: () => Readable,
  isSaved: () => boolean,
): Promise<StoredBackupData> {
  const { backup: packing, name } = ctx.topology;
  const cluster = formatOriginName({ cluster: name, origin });
  for (let attempt = 1; ; attempt += 1) {
    const id = formatTimestampedId("dump", time, attempt) + idSuffix;
    const file = `${id}.rdb${getEncodingSuffix(packing)}`;
    if (await isStoreNameTaken(request.store, `${id}.json`)) continue;
    await claimBackupFile(request.store, origin, file, { cluster, signal });
    const plain = new ChecksumStream((done) => {
      if (isSaved()) onProgress({ phase: "storing", done, total: 0, unit: "bytes" });
    });
    const content = pipeWithCleanup(open(), plain);
    const packed = isCompressedOrEncrypted(packing) ? new ChecksumStream() : plain;
    const stored =
      packed === plain ? plain : pipeWithCleanup(await encodeBackupStream(content, packing), packed);
    let isCreated = false;
    try {
      isCreated = await request.store.create(file, stored, { cluster, signal });
    } finally {
      if (!isCreated) {
        stored.destroy();
        await releaseBackupFile(request.store, origin, file);
      }
    }
    if (!isCreated) continue;
    return {
      id,
      file,
      bytes: packed.bytes,
      sha256: packed.sha256(),
      rdb: { bytes: plain.bytes, sha256: plain.sha256() },
    };
  }
}

/** How often to poll the RDB file while it is being written, in ms. */
const POLL_INTERVAL_MS = 20;

/** An RDB file that a node is writing. */
interface SaveInProgress {
  node: NodeId;
  /** When the save was requested (Unix time in ms). */
  requestedAt: number;
  /** The final name of the file in the data directory. */
  file: string;
  /** Returns true once the save has finished and the file is complete. */
  isFinished: () => boolean;
  signal: AbortSignal;
}

/**
 * Creates a hard link to the RDB file and returns the link's path, relative to the data directory.
 *
 * The server's child process writes `temp-PID.rdb` sequentially and then renames it (rdb.c, rdbSave), and the
 * next save replaces it. Verification later checks that the linked file belongs to this save.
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
        return `${getTaskHardLinkDir("backup")}/${name}`;
      }
    } catch (error) {
      // The file was renamed after it was listed.
      failures += isLastAttempt ? 1 : 0;
      if (failures > 2) throw error;
    }
    await ctx.clock.sleep(POLL_INTERVAL_MS, signal);
  }
}

/**
 * Yields the bytes of the hard-linked file as it grows, until the save finishes. This avoids reading the file
 * again afterwards.
 */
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
