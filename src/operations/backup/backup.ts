import { rm } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import type { Snapshot as ClusterSnapshot } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { assertCan, withoutOwnOperation } from "../preconditions.ts";
import { requireNode, exclusively, tellHistory, type Context } from "../context.ts";
import { look } from "../look.ts";
import { take, type BackupRequest, type Job, type Taken } from "./take.ts";
import type { BackupProgress } from "./snapshot.ts";
import { compareWithLast } from "./kept/falls.ts";
import { nameOfOrigin, ownMark } from "./kept/owner.ts";
import { totalOf, manifestText, type BackupManifest } from "./manifest.ts";
import { prove, type Proved } from "./proof/prove.ts";
import { assertRoom } from "./room.ts";
import { withWorkDir } from "../../runtimes/work-dir.ts";
import { askedSource, chooseSource } from "./source.ts";
import type { BackupStore } from "./store/store.ts";

/** Another save may replace the file before we have it, and on a slow network a write may come between. */
const TRIES = 5;

/**
 * Saves the whole data set, stores it, and proves by loading it that it holds what its source held.
 *
 * Nothing has its final name before it is whole; whatever fails, and when `signal` aborts, what was written is deleted. A
 * backup that could not be proved is kept, and says so in its manifest. Throws, with the backup kept, when nobody could load
 * it for the nodes' own settings: then they would not start again either. Does not hold the operation lease: a long backup
 * keeps nobody from restarting nodes.
 */
export async function backup(
  ctx: Context,
  request: BackupRequest,
  signal: AbortSignal,
  onProgress: (progress: BackupProgress) => void = () => {},
): Promise<BackupManifest> {
  const doing = `backing up ${ctx.topology.name}`;
  const seen = await look(ctx);
  const snapshot = request.underLease === true ? withoutOwnOperation(seen) : seen;
  assertCan(ctx, snapshot, { operation: "backup" }, doing);
  const { node, source } = sourceOf(ctx, snapshot, request.from, doing);
  ctx.report(`taken from ${source.node}: ${source.why}`);
  return exclusively(ctx, "backup", async () => {
    const origin = await ownMark(ctx);
    await request.store.prepare(nameOfOrigin({ cluster: ctx.topology.name, origin }));
    return withWorkDir(ctx.topology, "backup", async (dir) => {
      const rdb = join(dir, "dump.rdb");
      const { epoch } = snapshot;
      const job = { ctx, doing, origin, node, source, epoch, request, rdb, signal, onProgress };
      const { manifest, notLoadable } = await make(job);
      await remember(ctx, manifest, request.store);
      await compareWithLast(ctx, request.store, manifest);
      if (notLoadable !== null) throw keptAs(manifest, notLoadable);
      return manifest;
    });
  });
}

function sourceOf(ctx: Context, snapshot: ClusterSnapshot, from: NodeId | null, doing: string) {
  if (from !== null) requireNode(ctx.topology, from);
  const source = from === null ? chooseSource(snapshot) : askedSource(snapshot, from);
  const node = source === null ? null : requireNode(ctx.topology, source.node);
  if (source !== null && node?.kind === "redis") return { node, source };
  const why = from === null ? "there is no node to take it from" : `${from} has no whole data set now`;
  throw new VedetteError(`${doing}: ${why}`, { next: "vedette status" });
}

async function make(job: Job): Promise<{ manifest: BackupManifest } & Pick<Proved, "notLoadable">> {
  const { ctx, node, request, signal, doing } = job;
  const begun = ctx.clock.monotonic();
  await assertRoom(ctx, node, request.store, doing);
  for (let attempt = 1; ; attempt += 1) {
    const taken = await take(job);
    let whole = false;
    try {
      const proved = await prove(job, taken);
      if (proved === null && attempt < TRIES) continue;
      if (proved === null) throw anotherState(doing, node);
      const manifest = manifestOf(job, taken, proved, Math.round(ctx.clock.monotonic() - begun));
      signal.throwIfAborted();
      whole = await describe(job, manifest);
      if (whole) return { manifest, notLoadable: proved.notLoadable };
    } finally {
      if (!whole) await request.store.delete(taken.stored.file);
      await rm(job.rdb, { force: true });
    }
  }
}

/** False when another cluster, whose files have other endings, has taken the name in the same second. */
async function describe({ request, signal }: Job, manifest: BackupManifest): Promise<boolean> {
  const text = Buffer.from(manifestText(manifest));
  const cluster = nameOfOrigin(manifest);
  return request.store.create(`${manifest.id}.json`, Readable.from([text]), { cluster, signal });
}

function manifestOf(
  { ctx, origin, source: { node, role, lagBytes }, node: { host, port }, epoch }: Job,
  { snapshot, stored, durationsMs }: Taken,
  { verified }: Proved,
  total: number,
): BackupManifest {
  const { compression, recipients } = ctx.topology.backup;
  const isOpen = recipients.length === 0;
  const { time, version, memoryBytes, databases, expected } = snapshot;
  return {
    schema: 2,
    ...stored,
    cluster: ctx.topology.name,
    origin,
    time: new Date(time).toISOString(),
    compression,
    encryption: isOpen ? null : "age",
    redisVersion: version,
    memoryBytes,
    databases,
    epoch,
    source: { node, host, port, role, lagBytes },
    // Names of keys may be secrets themselves (`session:TOKEN`), and this is read by whoever can read the store.
    expected: isOpen ? expected : { ...expected, samples: [] },
    fall: null,
    released: false,
    verified,
    durationsMs: { ...durationsMs, verify: verified?.ms ?? 0, total },
  };
}

function anotherState(doing: string, node: RedisNode): VedetteError {
  return new VedetteError(
    `${doing}: each time ${node.id} had another state in its file than the one it told`,
    {
      next: `look at its \`save\` settings (does it save all the time?), or take it from another node with --from`,
    },
  );
}

function keptAs({ id }: BackupManifest, { message, next }: VedetteError): VedetteError {
  return new VedetteError(`${message}; it is kept as ${id}, not verified`, { next });
}

async function remember(ctx: Context, manifest: BackupManifest, store: BackupStore): Promise<void> {
  const { id, bytes, source, epoch, durationsMs, verified, expected } = manifest;
  const how = verified === null ? "not verified" : verified.ok ? "verified" : "NOT GOOD";
  await tellHistory(ctx, {
    kind: "backup",
    node: source.node,
    epoch,
    cause: `${id} to ${store.place}: ${totalOf(expected.keys)} keys, ${bytes} bytes, ${how}`,
    durationsMs,
    by: "vedette backup",
  });
}
