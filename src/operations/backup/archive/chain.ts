import * as z from "zod";
import { Origin } from "../../../runtimes/origin.ts";
import { COMPRESSIONS } from "../../../topology/backup.ts";
import { CLUSTER_NAME } from "../../../topology/names.ts";
import { isFromFuture } from "../kept/future.ts";
import { readAs, count, words } from "../manifest.ts";

/** Wall clock ms that a Date can hold: others may have written any number. */
const time = z.number().nonnegative().max(8.64e15);

/** A piece of a node's append-only file, as it is stored. */
const Segment = z.object({
  file: z.string(),
  /** The node's file, and the bytes of it: from `start` up to `end`. */
  aof: z.string(),
  start: count,
  end: count,
  /** Of what is stored. */
  bytes: count,
  sha256: z.string(),
  /** Of the first and the last command: seconds; null where nothing tells. */
  firstTime: z.number().nullable(),
  lastTime: z.number().nullable(),
  /** True if no command precedes the annotation of `firstTime`. Absent in archives of earlier versions. */
  startsWithTime: z.boolean().optional(),
});
export type Segment = z.infer<typeof Segment>;

const CHAIN_SCHEMA = 1;

/**
 * A base and everything that its node did since, without a gap: with it the data of any second between `from` and `until`
 * can be had. Belongs to one node, one life of its server, and one base.
 */
const Described = z.object({
  schema: z.literal(CHAIN_SCHEMA),
  id: z.string().regex(/^chain-[\w-]+$/),
  cluster: z.string().regex(CLUSTER_NAME),
  /** Null for those that were begun before archives said whose they are. */
  origin: Origin.nullable().default(null),
  node: words,
  runId: z.string(),
  redisVersion: z.string().nullable(),
  compression: z.enum(COMPRESSIONS),
  encryption: z.literal("age").nullable(),
  base: z.object({
    /** The node's file, and when it was written: wall clock ms. */
    aof: z.string(),
    changedMs: z.number(),
    file: z.string(),
    bytes: count,
    sha256: z.string(),
    plainBytes: count,
  }),
  /** The increment that follows the base; null when there was none yet. */
  first: z.string().nullable(),
  /** Wall clock ms. */
  from: time,
  until: time,
  segments: z.array(Segment),
  /** Why nothing is added any more; null while it grows. */
  ended: z.string().nullable(),
});
/** All files that a chain names are deleted with it. */
const Chain = Described.refine(
  ({ id, base, segments }) =>
    isFileOf(id, "base\\.rdb", base.file) && segments.every(({ file }) => isFileOf(id, "\\d+\\.aof", file)),
  "its manifest names a file that is not its own",
).refine(({ from, until }) => from <= until, "its manifest ends before it begins");
export type Chain = z.infer<typeof Chain>;

/** A file of a chain, as it is stored. */
export type Shipped = Pick<Chain["base"], "file" | "bytes" | "sha256" | "plainBytes">;

function isFileOf(id: string, what: string, file: string): boolean {
  return (
    file.startsWith(`${id}.`) && new RegExp(`^${what}(?:\\.gz)?(?:\\.age)?$`).test(file.slice(id.length + 1))
  );
}

/** Throws with the reason for what is no chain of ours. */
export function parseChain(text: string): Chain {
  return readAs(Chain, CHAIN_SCHEMA, text);
}

/**
 * Of increments that are at hand, those that continue a chain: from the one that it ends in, without a gap. Redis numbers
 * them; one that came and went between two looks is missing, and nothing after it may follow.
 */
export function nextIncrements({ segments, first }: Chain, atHand: readonly string[]): string[] {
  const last = segments.at(-1)?.aof ?? first;
  const sorted = [...new Set(atHand)].toSorted((a, b) => incrementNumber(a) - incrementNumber(b));
  let number = last === null ? incrementNumber(sorted[0] ?? "") : incrementNumber(last);
  const next: string[] = [];
  for (const name of sorted) {
    const own = incrementNumber(name);
    if (own < number) continue;
    if (own > number + 1) break;
    next.push(name);
    number = own;
  }
  return next;
}

function incrementNumber(name: string): number {
  return Number(/\.(\d+)\.incr\.aof$/.exec(name)?.[1] ?? 0);
}

/** Everything that a chain keeps in its store. */
export function filesOf(chain: Chain): string[] {
  return [...chain.segments.map(({ file }) => file), chain.base.file, `${chain.id}.json`];
}

export function bytesOf({ base, segments }: Chain): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, base.bytes);
}

/** The chains that reach a time, first the one with which it is reached soonest. `time`: wall clock ms. */
export function chainsFor(chains: readonly Chain[], time: number): Chain[] {
  const reaching = chains.filter(({ from, until }) => from <= time && time <= until);
  return reaching.toSorted((a, b) => b.from - a.from);
}

/**
 * Returns the segments that are needed to recover to `time` (wall clock ms). The last one may also contain later commands.
 *
 * Redis writes one time annotation per second, so a segment can begin with commands from the last second of the previous
 * segment, however much later its own first annotation is.
 */
export function segmentsFor({ segments }: Chain, time: number): Segment[] {
  const second = Math.floor(time / 1000);
  const last = segments.find(({ lastTime }) => lastTime !== null && lastTime > second);
  if (last === undefined) return segments;
  const isEntirelyLater = last.startsWithTime === true && last.firstTime !== null && last.firstTime > second;
  return segments.slice(0, segments.indexOf(last) + (isEntirelyLater ? 0 : 1));
}

export interface Span {
  from: number;
  until: number;
}

/** The times that can be reached, earliest first, with what belongs together in one. */
export function spansOf(chains: readonly Chain[]): Span[] {
  const spans: Span[] = [];
  for (const { from, until } of chains.toSorted((a, b) => a.from - b.from)) {
    const last = spans.at(-1);
    // Times are told by the second: what begins in the next one leaves nothing out.
    if (last !== undefined && from <= last.until + 1_000) last.until = Math.max(last.until, until);
    else spans.push({ from, until });
  }
  return spans;
}

/** A time of an archive, for people: a whole second in UTC, which `restore --to-time` reads as it stands. */
export function moment(time: number): string {
  return `${new Date(Math.floor(time / 1000) * 1000).toISOString().slice(0, 19)}Z`;
}

/** A chain is read from its beginning to restore from it: a longer one would take too long. */
export const LONGEST_CHAIN_MS = 86_400_000;

/**
 * Chains that end more than `keepMs` ago, and which those after them make up for: together they reach over as much time. So neither a
 * clock that is wrong today has the whole archive deleted, nor do chains that somebody else has put there. The one that grows, or else
 * the last one, stays, and so does what says that it is from the future.
 */
export function outlived(chains: readonly Chain[], keepMs: number, now: number): Chain[] {
  const newestFirst = chains
    .filter(({ until }) => !isFromFuture(until, now))
    .toSorted((a, b) => b.until - a.until);
  let reached = 0;
  return newestFirst.filter(({ from, until, ended }, at) => {
    const isMadeUpFor = at > 0 && reached >= keepMs;
    reached += Math.min(until - from, LONGEST_CHAIN_MS);
    return isMadeUpFor && ended !== null && until < now - keepMs;
  });
}

export function archiveJson(chains: readonly Chain[]) {
  return {
    bytes: chains.reduce((sum, chain) => sum + bytesOf(chain), 0),
    spans: spansOf(chains).map(({ from, until }) => ({
      from: new Date(from).toISOString(),
      until: new Date(until).toISOString(),
    })),
  };
}
