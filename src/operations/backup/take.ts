import { rm } from "node:fs/promises";
import { Readable } from "node:stream";
import { nameOfOrigin } from "./kept/owner.ts";
import { nameOfTime, type BackupManifest } from "./manifest.ts";
import { Meter, through } from "./packing/meter.ts";
import { isPacked, pack, suffix } from "./packing/packing.ts";
import { isTaken, type BackupStore } from "./store/store.ts";
import { saveOn, type Snapshot, type SaveJob } from "./snapshot.ts";
import { heldDir } from "../../runtimes/node-data.ts";
import type { NodeId } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import type { Origin } from "../../runtimes/origin.ts";
import type { BackupSource } from "./source.ts";

export interface BackupRequest {
  store: BackupStore;
  /** Null: whoever is best. */
  from: NodeId | null;
  /** Every key is read for the digest, instead of some. */
  full: boolean;
  /** The caller has the operation lease himself. */
  underLease?: boolean;
}

/** One backup under way. */
export interface Job extends SaveJob {
  /** Null in a cluster that was brought up before there were any. */
  origin: Origin | null;
  source: BackupSource;
  epoch: number | null;
  request: BackupRequest;
  /** The RDB, in a directory of its own. */
  rdb: string;
}

/** The backup as it is in the store, under its final name. */
type Stored = Pick<BackupManifest, "id" | "file" | "bytes" | "sha256" | "rdb">;

export interface Taken {
  snapshot: Snapshot;
  stored: Stored;
  durationsMs: { snapshot: number; store: number };
}

/** The RDB that a node saves is stored while it is written; then the file is brought here, to be proved. */
export async function take(job: Job): Promise<Taken> {
  const { ctx, node, rdb } = job;
  const { data } = ctx.runtime;
  const failed = new AbortController();
  const signal = AbortSignal.any([job.signal, failed.signal]);
  const begun = ctx.clock.monotonic();
  const since = (from: number) => Math.round(ctx.clock.monotonic() - from);
  const asked = ctx.clock.now();
  const save = await saveOn({ ...job, signal });
  let snapshotMs: number | null = null;
  const ended = save.ended.then(() => (snapshotMs = since(begun)));
  ended.catch((error: unknown) => failed.abort(error));
  const isOver = () => snapshotMs !== null;
  const saving: Saving = { node: node.id, since: asked, file: save.snapshot.file, isOver, signal };
  try {
    const path = await holdFile(ctx, saving);
    const open = () => Readable.from(growing(ctx, saving, path), { objectMode: false });
    const stored = await store({ ...job, signal }, save.snapshot.time, open, isOver);
    const snapshotEnd = await ended;
    const storeMs = since(begun) - snapshotEnd;
    await rm(rdb, { force: true });
    await data.fetch(node.id, path, rdb);
    return { snapshot: save.snapshot, stored, durationsMs: { snapshot: snapshotEnd, store: storeMs } };
  } catch (error) {
    failed.abort(error);
    await ended.catch(() => {});
    throw job.signal.aborted ? job.signal.reason : (failed.signal.reason ?? error);
  } finally {
    await data.release(node.id, "backup", null).catch(() => {}); // a node that is gone keeps it until the next one
  }
}

/** Under the first name that is free in this second. */
async function store(
  { ctx, origin, request, signal, onProgress }: Job,
  time: number,
  open: () => Readable,
  isSaved: () => boolean,
): Promise<Stored> {
  const { backup: packing, name } = ctx.topology;
  const cluster = nameOfOrigin({ cluster: name, origin });
  for (let attempt = 1; ; attempt += 1) {
    const id = nameOfTime("dump", time, attempt);
    const file = `${id}.rdb${suffix(packing)}`;
    if (await isTaken(request.store, `${id}.json`)) continue;
    const plain = new Meter((done) => {
      if (isSaved()) onProgress({ phase: "storing", done, total: 0, unit: "bytes" });
    });
    const content = through(open(), plain);
    const packed = isPacked(packing) ? new Meter() : plain;
    const stored = packed === plain ? plain : through(await pack(content, packing), packed);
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
const LOOK_EVERY_MS = 20;

/** The RDB that a node is writing. */
interface Saving {
  node: NodeId;
  /** Wall clock ms at which the save was asked for. */
  since: number;
  /** The name that the file has in the end, below the data directory. */
  file: string;
  /** Whether the save is over: then the file is whole. */
  isOver: () => boolean;
  signal: AbortSignal;
}

/**
 * Gives the file a second name, under which it stays the same file, and returns that: a path below the data directory.
 *
 * A child of the server writes `temp-PID.rdb` from its beginning to its end, and renames it (rdb.c, rdbSave); the next save
 * replaces it. Whether it was the file of this save shows in what it holds.
 */
async function holdFile(ctx: Context, { node, since, file, isOver, signal }: Saving): Promise<string> {
  const { data } = ctx.runtime;
  await data.release(node, "backup", null);
  for (let failures = 0; ;) {
    signal.throwIfAborted();
    const last = isOver();
    const temporary = (await data.list(node, "."))
      .filter(({ name, changedMs }) => /^temp-\d+\.rdb$/.test(name) && changedMs >= since - 1_000)
      .toSorted((a, b) => b.changedMs - a.changedMs)[0];
    const name = temporary?.name ?? (last ? file : null);
    try {
      if (name !== null) {
        await data.hold(node, "backup", name);
        return `${heldDir("backup")}/${name}`;
      }
    } catch (error) {
      // It was renamed in between.
      failures += last ? 1 : 0;
      if (failures > 2) throw error;
    }
    await ctx.clock.sleep(LOOK_EVERY_MS, signal);
  }
}

/** The bytes of a held file as it grows: what is stored meanwhile need not be read again afterwards. */
async function* growing(
  ctx: Context,
  { node, isOver, signal }: Saving,
  path: string,
): AsyncGenerator<Buffer> {
  for (let at = 0; ;) {
    signal.throwIfAborted();
    const last = isOver();
    const before = at;
    for await (const chunk of await ctx.runtime.data.read(node, path, at)) {
      at += (chunk as Buffer).length;
      yield chunk as Buffer;
    }
    if (at > before) continue;
    if (last) return;
    await ctx.clock.sleep(LOOK_EVERY_MS, signal);
  }
}
