import { createHash } from "node:crypto";
import { explain, VedetteError } from "../../errors.ts";
import type { RedisSeen, Snapshot } from "../../cluster/snapshot.ts";
import { replicationInfo, type Info } from "../../redis/info.ts";
import { readHistory, type HistoryPart } from "../../redis/replication-stream.ts";
import { changePartings, isSought, type Parting } from "../../runtimes/lost-writes.ts";
import { dial, type NodeId } from "../../topology/model.ts";
import { AofScan, nameOf, type ScannedCommand } from "../backup/archive/aof-format.ts";
import { requireNode, withNode, type Context } from "../context.ts";
import { changesAfter, commonPart, looksAround, type Mark, type Trail } from "./trail.ts";
import { askInfo } from "../../redis/client.ts";

/** Commands of the replication stream that no append-only file has, or has elsewhere. */
const NO_DATA = new Set(["ping", "replconf", "select", "publish", "spublish"]);
/** So many of the last common commands tell the place where the histories part. */
const ENDING = 200;
/** Of each word of a command so much tells it from others: bytes. */
export const TELLING_BYTES = 256;
const DEADLINE_MS = 5_000;

export function isData({ words }: Pick<ScannedCommand, "words">): boolean {
  return words.length > 0 && !NO_DATA.has(nameOf({ words }));
}

/** Tells a command from others without saying what is in it. */
export function markOf({ words }: Pick<ScannedCommand, "words">): string {
  const hash = createHash("sha256");
  for (const word of words) hash.update(`${word.length}:`).update(word.subarray(0, TELLING_BYTES));
  return hash.digest("base64").slice(0, 12);
}

/** A change of master. `offset` is the last byte of the old master's replication stream that the new master received. */
export type Move = Pick<Parting, "from" | "to" | "epoch" | "offset">;
export type MoveOutcome = "lossless" | "undecided" | "may-have-lost";

/**
 * Writes down where the history of a new master leaves that of the old one: what the old one has beyond that is lost unless it
 * is set aside before it follows. The successor's backlog tells it, for as long as it reaches back so far; where the successor may not
 * be asked, a replica that follows it by then. False when another call may find out more.
 *
 * @param classify the backlog is read only if this returns `may-have-lost`
 */
export async function noteParting(
  ctx: Context,
  snapshot: Snapshot,
  trail: Trail,
  classify: (move: Move) => Promise<MoveOutcome>,
): Promise<boolean> {
  const { master, epoch } = snapshot;
  if (master?.node == null || epoch === null || master.node === trail.master) return true;
  const info = await replicationOf(ctx, master.node);
  const { replId, replId2 } = replicationInfo(info);
  const offset = number(info, "second_repl_offset") - 1;
  // Another one was master in between, and nobody was told where it left the old one.
  if (replId === null || replId2 !== trail.replId || offset < 0) return true;
  const common = {
    epoch,
    from: trail.master,
    to: master.node,
    offset,
    gone: changesAfter(trail.marks, offset),
    around: looksAround(trail.marks, offset),
    replId: trail.replId,
  };
  const move = await classify(common);
  let why = "nobody has its last writes";
  const told =
    move !== "may-have-lost"
      ? UNKNOWN
      : await endingOf(ctx, snapshot, { replId, offset }, trail).catch((error: unknown) => {
          why = explain(error);
          return UNKNOWN;
        });
  let parting: Parting = { ...common, ...told, at: ctx.clock.now(), copied: null };
  await changePartings(ctx.runtime.store, (partings) => {
    const { at, copied } = partings.find((each) => each.epoch === epoch) ?? parting;
    parting = { ...parting, at, copied: move === "lossless" ? false : copied };
    return [...partings.filter((each) => each.epoch !== epoch), parting];
  });
  if (move === "lossless" || told !== UNKNOWN) return true;
  if (move === "undecided") return false;
  if (isSought(parting, ctx.clock.now())) return false;
  ctx.report(`where ${master.node} left ${trail.master} is not known to the byte: ${why}`);
  return true;
}

type Ending = Pick<Parting, "place" | "ending" | "db">;
const UNKNOWN: Ending = { place: null, ending: [], db: null };

/** The last commands that both have, and how many of them came after the last mark that both have passed. */
async function endingOf(
  ctx: Context,
  snapshot: Snapshot,
  { replId, offset }: { replId: string; offset: number },
  { marks }: Trail,
): Promise<Ending> {
  const reader = await readerOf(ctx, snapshot);
  if (reader === null) return UNKNOWN;
  const { last, from } = commonPart(marks, reader.first, offset);
  if (from > offset) return UNKNOWN;
  let commands = 0;
  let db: number | null = null;
  const found: string[] = [];
  const scan = new AofScan({
    keep: TELLING_BYTES,
    command: (command) => {
      db = command.db;
      if (!isData(command)) return;
      if (last !== null && from - 1 + command.start >= last.offset) commands += 1;
      found.push(markOf(command));
      if (found.length > ENDING) found.shift();
    },
  });
  await readInto(scan, ctx, reader, { replId, from, until: offset + 1 });
  if (last === null && scan.damage !== null) return UNKNOWN; // the backlog begins within a command
  return { place: last && placeOf(last, marks, commands), ending: found, db };
}

/** Null when the files were written anew since the mark: it tells no place in them any more. */
function placeOf({ appended, at }: Mark, marks: readonly Mark[], commands: number): Parting["place"] {
  const now = marks.at(-1)?.appended;
  if (appended === null || now?.rewritten !== appended.rewritten) return null;
  return { ...appended, commands, seenAt: at };
}

/** A node that has the history of the master, and the first byte of it that it still has. */
export interface Reader {
  node: NodeId;
  first: number;
}

/**
 * Of those who have the history of the master the one that has most of it; null when nobody may be asked. A master counts whoever
 * reads it among its replicas, and might take a write for which `min-replicas-to-write` asks for a real one.
 */
export async function readerOf(
  ctx: Context,
  { nodes, master }: Pick<Snapshot, "nodes" | "master">,
): Promise<Reader | null> {
  const successor = nodes.find(({ node }) => node === master?.node);
  const hasIt = ({ role, link, replId, minReplicas }: RedisSeen) =>
    replId === successor?.replId &&
    (role === "master" ? (minReplicas?.toWrite ?? 0) === 0 : role === "replica" && link === "up");
  const readers = nodes.filter(hasIt).map(async ({ node }) => {
    const first = number(await replicationOf(ctx, node), "repl_backlog_first_byte_offset");
    return { node, first };
  });
  return (await Promise.all(readers)).toSorted((a, b) => a.first - b.first)[0] ?? null;
}

/** @throws when the node's backlog does not reach back so far: asked for more, it would begin to copy all its data */
export async function readInto(
  scan: AofScan,
  ctx: Context,
  { node, first }: Reader,
  part: HistoryPart,
): Promise<void> {
  if (part.from < first)
    throw new VedetteError(
      `reading the writes of ${node} from offset ${part.from}: it has them from ${first}`,
    );
  for await (const chunk of readBacklog(ctx, node, part, DEADLINE_MS)) scan.push(chunk);
}

/**
 * Reads a part of a node's replication backlog.
 *
 * Sentinel remembers every replica address in a master's `INFO` until `SENTINEL RESET` (sentinel.c, sentinelRefreshInstanceInfo). The
 * reader therefore announces the address of another data node, which Sentinel already monitors.
 */
export function readBacklog(
  { topology, access }: Context,
  id: NodeId,
  part: HistoryPart,
  timeoutMs: number,
): AsyncGenerator<Buffer> {
  const options = { ...dial(requireNode(topology, id)), ...access, deadlineMs: timeoutMs };
  return readHistory(options, part, topology.redis.nodes.find((node) => node.id !== id) ?? null);
}

export async function replicationOf(ctx: Context, id: NodeId): Promise<Info> {
  return withNode(ctx, id, (redis) => askInfo(redis, "replication"));
}

/** A figure of `INFO replication`; -1 where there is none. */
export function number(info: Info, field: string): number {
  return Number(info.get("replication")?.get(field) ?? -1);
}
