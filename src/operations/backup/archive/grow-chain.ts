import { join, dirname } from "node:path";
import { createReadStream } from "node:fs";
import type { Readable } from "node:stream";
import { heldDir } from "../../../runtimes/node-data.ts";
import type { Origin } from "../../../runtimes/origin.ts";
import { VedetteError, errorCode } from "../../../errors.ts";
import { isTaken, type BackupStore } from "../store/store.ts";
import type { Context } from "../../context.ts";
import { AofScan } from "./aof-format.ts";
import { nextIncrements, type Chain, type Segment, type Shipped } from "./chain.ts";
import { archiverOf, writeChain } from "./chain-store.ts";
import { reachOf, reasonToEnd, type AofSeen } from "./judge-chain.ts";
import { askRewrite, isRewritePending, seeAof, type AofPlace } from "./see-aof.ts";
import { until } from "../../../clock.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { RedisNode } from "../../../topology/model.ts";
import { nameOfTime } from "../manifest.ts";
import { beginningIn, isWell } from "../proof/check-rdb.ts";
import { withWorkDir } from "../../../runtimes/work-dir.ts";
import { runProgram } from "../../programs.ts";
import { Meter, through } from "../packing/meter.ts";
import { pack, suffix } from "../packing/packing.ts";

/** Of storing a file whose name is taken. */
const MOST_ATTEMPTS = 5;

export interface ArchiveJob {
  ctx: Context;
  /** Null in a cluster that was brought up before there were any. */
  origin: Origin | null;
  /** The cluster when this pass began. */
  snapshot: Snapshot;
  store: BackupStore;
  doing: string;
  signal: AbortSignal;
}

/**
 * Stores what a chain's files have grown by, among them those that the server has deleted since. `whole`: nothing that the node
 * has now is missing in it.
 */
export async function growChain(
  job: ArchiveJob,
  chain: Chain,
  seen: AofSeen,
  place: AofPlace,
): Promise<{ chain: Chain; whole: boolean }> {
  const { data } = job.ctx.runtime;
  const { increments } = seen.files;
  for (const name of increments) await data.hold(chain.node, "archive", `${place.dir}/${name}`);
  const held = (await data.list(chain.node, heldDir("archive"))).map(({ name }) => name);
  const next = nextIncrements(chain, [...held, ...increments]);
  let grown = chain;
  for (const name of next) grown = await addTo(job, grown, name);
  await data.release(
    chain.node,
    "archive",
    held.filter((name) => !increments.includes(name)),
  );
  return { chain: grown, whole: increments.every((name) => next.includes(name)) };
}

/** The commands that a file has got since, whole ones only; the rest of the last one comes the next time. */
async function addTo(job: ArchiveJob, chain: Chain, aof: string): Promise<Chain> {
  const { ctx, signal, doing } = job;
  const { data } = ctx.runtime;
  const last = chain.segments.at(-1);
  const start = last?.aof === aof ? last.end : 0;
  const path = `${heldDir("archive")}/${aof}`;
  const scan = new AofScan();
  for await (const chunk of await data.read(chain.node, path, start)) {
    signal.throwIfAborted();
    scan.push(chunk as Buffer);
  }
  if (scan.damage !== null)
    throw new VedetteError(
      `${doing}: reading ${aof} of ${chain.node} from byte ${start + scan.whole}: ${scan.damage}`,
    );
  if (scan.whole === 0) return chain;
  const end = start + scan.whole;
  const number = String(chain.segments.length + 1).padStart(6, "0");
  const open = () => data.read(chain.node, path, start, end);
  const { file, bytes, sha256 } = await ship(job, chain, `${chain.id}.${number}.aof`, open);
  const { firstTime, lastTime, startsWithTime } = scan;
  const segment: Segment = { file, aof, start, end, bytes, sha256, firstTime, lastTime, startsWithTime };
  return { ...chain, segments: [...chain.segments, segment] };
}

/**
 * Stores a part of a chain, packed as its files were when it began. A file of that name that no manifest tells of was left by somebody
 * who was killed: it is replaced.
 */
async function ship(
  { ctx, store, signal }: ArchiveJob,
  chain: Pick<Chain, "cluster" | "origin" | "compression" | "encryption">,
  name: string,
  open: () => Promise<Readable>,
): Promise<Shipped> {
  const recipients = chain.encryption === null ? [] : ctx.topology.backup.recipients;
  const packing = { compression: chain.compression, recipients };
  const file = `${name}${suffix(packing)}`;
  for (let attempt = 1; attempt <= MOST_ATTEMPTS; attempt += 1) {
    const [plain, packed] = [new Meter(), new Meter()];
    const content = through(await pack(through(await open(), plain), packing), packed);
    if (await store.create(file, content, { cluster: archiverOf(chain), signal }))
      return { file, bytes: packed.bytes, sha256: packed.sha256(), plainBytes: plain.bytes };
    content.destroy();
    await store.delete(file);
  }
  throw new VedetteError(`storing ${file} in ${store.place}: somebody else takes that name each time`);
}

/** Another save or rewrite may take its time: ms between two looks. */
const LOOK_EVERY_MS = 200;

/** How long to wait for a new base while the node is not working on one: ms. */
const IDLE_TIMEOUT_MS = 10_000;

/**
 * Requests an AOF rewrite and waits for the new base, for as long as the rewrite takes.
 *
 * @throws {VedetteError} if the rewrite produces no base. Redis does not retry a failed BGREWRITEAOF, and waiting would keep the
 *   archive lock from the next run.
 */
export async function freshBase(job: ArchiveJob, place: AofPlace): Promise<AofSeen> {
  const { ctx, doing, signal } = job;
  const { node } = place;
  let before: AofSeen | null = null;
  let asked = false;
  const findNewBase = async () => {
    signal.throwIfAborted();
    const seen = await seeAof(ctx, place);
    if (seen === null) return null;
    const gone = before !== null && wentPast(before, seen, node);
    if (!asked || gone) {
      before = seen;
      asked = await askRewrite(ctx, node, doing);
      return null;
    }
    const same = seen.files.base === before?.files.base && seen.base.changedMs === before?.base.changedMs;
    return same ? null : seen;
  };
  const base = await until(findNewBase, {
    deadlineMs: IDLE_TIMEOUT_MS,
    everyMs: LOOK_EVERY_MS,
    progress: async () => ((await isRewritePending(ctx, node)) ? ctx.clock.monotonic() : null),
    signal,
  });
  signal.throwIfAborted();
  if (base !== null) return base;
  throw new VedetteError(`${doing}: the AOF rewrite on ${node.id} did not produce a new base file`, {
    next: `check its free disk space and memory, and run vedette logs ${node.id}; the next archive run retries`,
  });
}

function wentPast(before: AofSeen, seen: AofSeen, node: RedisNode): boolean {
  return reasonToEnd({ node: node.id, runId: before.runId }, before.position, seen) !== null;
}

/** A chain of a base that was just seen, with everything that followed it so far. */
export async function beginChain(job: ArchiveJob, place: AofPlace, seen: AofSeen): Promise<Chain> {
  const { ctx, origin, snapshot, store } = job;
  const { node } = place;
  const { backup, name: cluster } = ctx.topology;
  const { data } = ctx.runtime;
  const lookedAt = ctx.clock.now();
  for (const name of seen.files.increments) await hold(job, node, `${place.dir}/${name}`);
  return withWorkDir(ctx.topology, "archive", async (dir) => {
    const rdb = join(dir, "base.rdb");
    await data.fetch(node.id, `${place.dir}/${seen.base.name}`, rdb);
    // Commands without a time before them in the first increment are of that same second: Redis writes one with the first
    // command of each (aof.c, genAofTimestampAnnotationIfNeeded), and it does since before this base was begun.
    const begunAt = (await beginningOf(job, rdb)) ?? lookedAt;
    const id = await freeName(job, begunAt);
    const head = {
      schema: 1,
      id,
      cluster,
      origin,
      node: node.id,
      runId: seen.runId,
      redisVersion: seen.version,
      compression: backup.compression,
      encryption: backup.recipients.length > 0 ? "age" : null,
    } as const;
    const base = await ship(job, head, `${id}.base.rdb`, async () => createReadStream(rdb));
    const chain: Chain = {
      ...head,
      base: { aof: seen.base.name, changedMs: seen.base.changedMs, ...base },
      first: seen.files.increments[0] ?? null,
      from: begunAt,
      until: begunAt,
      segments: [],
      ended: null,
    };
    const { chain: grown } = await growChain(job, chain, seen, place);
    const whole = { ...grown, until: Math.max(grown.from, reachOf(snapshot, grown)) };
    await writeChain(store, whole);
    return whole;
  });
}

async function hold({ ctx, doing }: ArchiveJob, node: RedisNode, path: string): Promise<void> {
  try {
    await ctx.runtime.data.hold(node.id, "archive", path);
  } catch (cause) {
    const next = errorCode(cause) === "ENOENT" ? "the next time it will be there" : null;
    throw new VedetteError(`${doing}: ${node.id} has just replaced ${path}`, { cause, next });
  }
}

/** When the base was begun, once it was found well: wall clock ms. */
async function beginningOf({ ctx, doing, signal }: ArchiveJob, rdb: string): Promise<number | null> {
  const program = await ctx.runtime.program("redis-check-rdb", { dir: dirname(rdb) });
  const said = await runProgram(`${doing}: checking the base`, program, [rdb], { signal });
  if (isWell(said)) return beginningIn(said);
  throw new VedetteError(`${doing}: redis-check-rdb does not say that the base is well`);
}

/** Two clusters may begin one in the same second, and each deletes what it finds under its name without a manifest. */
async function freeName({ store, origin }: ArchiveJob, time: number): Promise<string> {
  const mark = origin === null ? "" : `-${origin.id.slice(0, 8)}`;
  for (let attempt = 1; ; attempt += 1) {
    const id = `${nameOfTime("chain", time, attempt)}${mark}`;
    if (!(await isTaken(store, `${id}.json`))) return id;
  }
}
