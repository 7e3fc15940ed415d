import { dirname } from "node:path/posix";
import { buffer } from "node:stream/consumers";
import { explain } from "../../errors.ts";
import { lostSentence } from "../../cluster/judge/lost-writes.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { readCommandTable, type CommandTable } from "../../redis/command-table.ts";
import {
  commandsOf,
  forgetLostWrites,
  noteKeyStates,
  noteLostWrites,
  noteTold,
  readLostWrites,
  streamOf,
  type KeyStates,
  type LostWrites,
  type Parting,
} from "../../runtimes/lost-writes.ts";
import { heldDir } from "../../runtimes/node-data.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { parseAofManifest, AofScan, nameOf } from "../backup/archive/aof-format.ts";
import { withNode, exclusively, tellHistory, type Context } from "../context.ts";
import { look } from "../look.ts";
import { readBy } from "../plans/data-files.ts";
import { findParting, type Increment, type PartingPoint, type Layout } from "./find-parting.ts";
import { statesOf, writtenSince } from "./key-states.ts";
import { wholeCommands } from "./kept-commands.ts";
import { isData, readerOf } from "./parting.ts";
import { findRemains, type Remains } from "./remains.ts";
import { PATIENCE_MS, whyReplaced } from "./why-replaced.ts";
import { findReplayKeys, isPractice } from "./written-keys.ts";
import { encoded } from "../../redis/replication-stream.ts";

const WORK = "lost-writes";
/** Of more keys nobody is told what the successor had: they count as written to. */
const MOST_KEYS = 100_000;
/** Longer keys than this are told from others by their beginning: bytes. */
const KEY_BYTES = 4 * 1024;

/** The directory of a node's append-only files, below its data directory. */
export function aofDir({ directives }: RedisNode): string {
  return dirname(readBy(directives));
}

/**
 * Keeps what nodes that were master have written and their successors never got, from the append-only files that were set aside
 * before they followed, or from what was read from their memory. Only of those that have followed since; afterwards their files are
 * released.
 *
 * @param by who does it, for the history
 */
export async function collectLostWrites(ctx: Context, by: string): Promise<void> {
  const snapshot = await look(ctx);
  if ((await findRemains(ctx, snapshot)).length === 0) return;
  await exclusively(ctx, WORK, async () => {
    for (const remains of await findRemains(ctx, snapshot)) {
      const found = remains.copied ? await keep(ctx, snapshot, remains) : null;
      if (remains.held.length > 0) await ctx.runtime.data.release(remains.node.id, WORK, remains.held);
      await noteTold(ctx.runtime.store, remains.parting);
      if (found !== null) await remember(ctx, found, by);
    }
  });
  await prune(ctx);
}

/** Whether files of a node are set aside that `collectLostWrites` has not come to yet. */
export async function hasHeldWrites({ runtime }: Context, node: NodeId): Promise<boolean> {
  return (await runtime.data.list(node, heldDir(WORK))).length > 0;
}

async function remember(ctx: Context, lost: LostWrites, by: string): Promise<void> {
  const { node, epoch } = lost;
  const cause = `${lostSentence(lost)}: ${lost.cause}`;
  await tellHistory(ctx, { kind: "lost-writes", node, epoch, cause, by });
}

async function keep(ctx: Context, snapshot: Snapshot, remains: Remains): Promise<LostWrites | null> {
  const { node, parting } = remains;
  const { increments, place } = await beyond(ctx, remains);
  const gone = remains.files.length === 0 && place === null ? parting.gone : 0;
  const entry: LostWrites = {
    schema: 1,
    // Of the failover: whoever was cut short is followed by one that takes the same place.
    id: `${new Date(parting.at).toISOString().slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-")}-${node.id}`,
    at: ctx.clock.now(),
    epoch: parting.epoch,
    node: node.id,
    to: parting.to,
    from: parting.place?.seenAt ?? parting.at,
    until: parting.at,
    commands: null,
    doubtful: 0,
    gone,
    bytes: 0,
    missing:
      gone === 0
        ? "nobody can tell any more where they begin"
        : `${node.id} had them in memory alone: it has no append-only file`,
    ...(await whyReplaced(ctx, node, parting)),
  };
  if (place !== null) {
    let kept: Partial<LostWrites> | null = null;
    try {
      kept = await copyFrom(ctx, snapshot, entry, parting, place, increments);
    } finally {
      // Half a copy is of no use, and on a full disk it would keep the nodes from writing.
      if (kept === null) await forgetLostWrites(ctx.runtime.store, entry);
    }
    if (kept === null) return null;
    Object.assign(entry, kept);
  }
  await noteLostWrites(ctx.runtime.store, entry);
  return entry;
}

/** The node's last writes as master, and where in them its successor's history ends. */
async function beyond(
  ctx: Context,
  remains: Remains,
): Promise<{ increments: Increment[]; place: PartingPoint | null }> {
  const stream = streamOf(ctx.runtime.store, remains.parting);
  if (await stream.exists()) {
    const read = async () => stream.read();
    return { increments: [{ bytes: 0, read }], place: { file: 0, at: 0, db: 0 } };
  }
  const layout = await layoutOf(ctx, remains);
  return { increments: layout.increments, place: await findParting(remains.parting, layout) };
}

/** The held files in the order in which Redis reads them; none where one of them is missing. */
async function layoutOf({ runtime }: Context, { node, files: held, prefix }: Remains): Promise<Layout> {
  const read = (name: string) => runtime.data.read(node.id, `${heldDir(WORK)}/${prefix}${name}`, 0);
  const manifest = held.find(({ name }) => name.endsWith(".manifest"));
  const text = manifest === undefined ? "" : (await buffer(await read(manifest.name))).toString("utf8");
  const files = parseAofManifest(text);
  const bytesOf = (name: string | null) => held.find((each) => each.name === name)?.bytes ?? null;
  const increments = (files?.increments ?? []).flatMap((name) => {
    const bytes = bytesOf(name);
    return bytes === null ? [] : [{ bytes, read: async () => read(name) }];
  });
  const isWhole = increments.length === files?.increments.length;
  return { base: bytesOf(files?.base ?? null) ?? 0, increments: isWhole ? increments : [] };
}

/** Null when there is nothing behind that place, or nothing but what a drill has written. */
async function copyFrom(
  ctx: Context,
  snapshot: Snapshot,
  entry: LostWrites,
  parting: Parting,
  place: PartingPoint,
  increments: readonly Increment[],
): Promise<Partial<LostWrites> | null> {
  const { topology, runtime } = ctx;
  const successor = topology.redis.nodes.find(({ id }) => id === snapshot.master?.node);
  const table =
    successor === undefined
      ? new Map<never, never>()
      : await withNode(ctx, successor, (redis) => readCommandTable(redis, successor.directives), PATIENCE_MS);
  const keys = new Set<string>();
  const doubtful = new Set<string>();
  let [commands, seen] = [0, 0];
  const scan = new AofScan({
    keep: KEY_BYTES,
    command: (command) => {
      if (isData(command)) seen += 1;
      if (!isData(command) || isPractice(command) || ["multi", "exec"].includes(nameOf(command))) return;
      commands += 1;
      if (keys.size >= MOST_KEYS) return;
      for (const id of findReplayKeys(table, { db: command.db ?? place.db, words: command.words }) ?? []) {
        keys.add(id);
        if (seen <= (place.doubtful ?? 0)) doubtful.add(id);
      }
    },
  });
  const room = topology.lostWrites.maxBytes;
  let bytes = 0;
  async function* lost(): AsyncGenerator<Buffer> {
    yield encoded(["SELECT", String(place.db)]);
    for (const [at, increment] of increments.entries()) {
      let skip = at === place.file ? place.at : 0;
      if (at < place.file) continue;
      for await (const chunk of await increment.read()) {
        const part = chunk.subarray(Math.min(skip, chunk.length));
        skip -= chunk.length - part.length;
        if (part.length === 0 || bytes > room) continue;
        bytes += part.length;
        yield part;
      }
    }
  }
  await commandsOf(runtime.store, entry).write(wholeCommands(lost(), scan));
  if (commands === 0) return null;
  if (successor !== undefined) {
    const states = await keysAt(ctx, snapshot, parting, successor, [...keys], table);
    for (const key of doubtful) states[key] = null; // done twice, an INCR would count twice
    await noteKeyStates(runtime.store, entry, states);
  }
  return {
    commands,
    doubtful: Math.min(commands, place.doubtful ?? 0),
    bytes: scan.whole,
    missing: bytes > room ? `there were more than lostWrites.maxSize allows` : null,
    ...(scan.firstTime !== null && { from: scan.firstTime * 1000 }),
    ...(scan.lastTime !== null && { until: scan.lastTime * 1000 }),
  };
}

/** The states of the keys on the successor; null where it was written to since the failover, or might have been. */
async function keysAt(
  ctx: Context,
  snapshot: Snapshot,
  { to, offset }: Parting,
  successor: RedisNode,
  keys: readonly string[],
  table: CommandTable,
): Promise<KeyStates> {
  const reader = successor.id === to ? await readerOf(ctx, snapshot) : null; // the history of `to` is over: another one followed
  const states = await withNode(ctx, successor, (redis) => statesOf(redis, keys), PATIENCE_MS);
  try {
    if (reader === null) return Object.fromEntries(keys.map((key) => [key, null]));
    const written = await writtenSince(ctx, reader, offset, table);
    return Object.fromEntries(
      keys.map((key) => [key, written === null || written.has(key) ? null : (states.get(key) ?? null)]),
    );
  } catch (error) {
    ctx.report(`which keys were written to since the failover is not known: ${explain(error)}`);
    return Object.fromEntries(keys.map((key) => [key, null]));
  }
}

/** Deletes what is older than the topology keeps, and the oldest of what is more. */
async function prune({ topology, runtime: { store }, clock }: Context): Promise<void> {
  const { maxBytes, keepMs } = topology.lostWrites;
  let bytes = 0;
  for (const entry of (await readLostWrites(store)).toReversed()) {
    bytes += entry.bytes;
    if (bytes > maxBytes || entry.at < clock.now() - keepMs) await forgetLostWrites(store, entry);
  }
}
