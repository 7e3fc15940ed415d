import * as z from "zod";
import { BackupOrigin } from "../../../runtimes/origin.ts";
import { BACKUP_COMPRESSIONS } from "../../../topology/backup.ts";
import { CLUSTER_NAME_PATTERN } from "../../../topology/names.ts";
import { isFutureTimestamp } from "../kept/future.ts";
import { parseVersionedManifest, countSchema, displayTextSchema } from "../manifest.ts";

/** Wall clock ms that a Date can hold: others may have written any number. */
const timestampSchema = z.number().nonnegative().max(8.64e15);

/** A piece of a node's append-only file, as it is stored. */
const ChainSegment = z.object({
  file: z.string(),
  /** The node's file, and the bytes of it: from `start` up to `end`. */
  aof: z.string(),
  start: countSchema,
  end: countSchema,
  /** Of what is stored. */
  bytes: countSchema,
  sha256: z.string(),
  /** Of the first and the last command: seconds; null where nothing tells. */
  firstTime: z.number().nullable(),
  lastTime: z.number().nullable(),
  /** True if no command precedes the annotation of `firstTime`. Absent in archives of earlier versions. */
  startsWithTime: z.boolean().optional(),
});
export type ChainSegment = z.infer<typeof ChainSegment>;

const CHAIN_SCHEMA_VERSION = 1;

/**
 * A base and everything that its node did since, without a gap: with it the data of any second between `from` and `until`
 * can be had. Belongs to one node, one life of its server, and one base.
 */
const chainFieldsSchema = z.object({
  schema: z.literal(CHAIN_SCHEMA_VERSION),
  id: z.string().regex(/^chain-[\w-]+$/),
  cluster: z.string().regex(CLUSTER_NAME_PATTERN),
  /** Null for those that were begun before archives said whose they are. */
  origin: BackupOrigin.nullable().default(null),
  node: displayTextSchema,
  runId: z.string(),
  redisVersion: z.string().nullable(),
  compression: z.enum(BACKUP_COMPRESSIONS),
  encryption: z.literal("age").nullable(),
  base: z.object({
    /** The node's file, and when it was written: wall clock ms. */
    aof: z.string(),
    changedMs: z.number(),
    file: z.string(),
    bytes: countSchema,
    sha256: z.string(),
    plainBytes: countSchema,
  }),
  /** The increment that follows the base; null when there was none yet. */
  first: z.string().nullable(),
  /** Wall clock ms. */
  from: timestampSchema,
  until: timestampSchema,
  segments: z.array(ChainSegment),
  /** Why nothing is added any more; null while it grows. */
  ended: z.string().nullable(),
});
/** All files that a chain names are deleted with it. */
const ArchiveChain = chainFieldsSchema
  .refine(
    ({ id, base, segments }) =>
      isChainFile(id, "base\\.rdb", base.file) &&
      segments.every(({ file }) => isChainFile(id, "\\d+\\.aof", file)),
    "its manifest names a file that is not its own",
  )
  .refine(({ from, until }) => from <= until, "its manifest ends before it begins");
export type ArchiveChain = z.infer<typeof ArchiveChain>;

/** A file of a chain, as it is stored. */
export type StoredChainFile = Pick<ArchiveChain["base"], "file" | "bytes" | "sha256" | "plainBytes">;

function isChainFile(id: string, pattern: string, file: string): boolean {
  return (
    file.startsWith(`${id}.`) &&
    new RegExp(`^${pattern}(?:\\.gz)?(?:\\.age)?$`).test(file.slice(id.length + 1))
  );
}

/** Throws with the reason for what is no chain of ours. */
export function parseChain(text: string): ArchiveChain {
  return parseVersionedManifest(ArchiveChain, CHAIN_SCHEMA_VERSION, text);
}

/**
 * Of increments that are at hand, those that continue a chain: from the one that it ends in, without a gap. Redis numbers
 * them; one that came and went between two looks is missing, and nothing after it may follow.
 */
export function selectNextIncrements(
  { segments, first }: ArchiveChain,
  available: readonly string[],
): string[] {
  const last = segments.at(-1)?.aof ?? first;
  const sorted = [...new Set(available)].toSorted(
    (a, b) => parseIncrementNumber(a) - parseIncrementNumber(b),
  );
  let number = last === null ? parseIncrementNumber(sorted[0] ?? "") : parseIncrementNumber(last);
  const next: string[] = [];
  for (const name of sorted) {
    const sequence = parseIncrementNumber(name);
    if (sequence < number) continue;
    if (sequence > number + 1) break;
    next.push(name);
    number = sequence;
  }
  return next;
}

function parseIncrementNumber(name: string): number {
  return Number(/\.(\d+)\.incr\.aof$/.exec(name)?.[1] ?? 0);
}

/** Everything that a chain keeps in its store. */
export function listChainFiles(chain: ArchiveChain): string[] {
  return [...chain.segments.map(({ file }) => file), chain.base.file, `${chain.id}.json`];
}

export function getChainBytes({ base, segments }: ArchiveChain): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, base.bytes);
}

/** The chains that reach a time, first the one with which it is reached soonest. `time`: wall clock ms. */
export function findChainsCovering(chains: readonly ArchiveChain[], time: number): ArchiveChain[] {
  const covering = chains.filter(({ from, until }) => from <= time && time <= until);
  return covering.toSorted((a, b) => b.from - a.from);
}

/**
 * Returns the segments that are needed to recover to `time` (wall clock ms). The last one may also contain later commands.
 *
 * Redis writes one time annotation per second, so a segment can begin with commands from the last second of the previous
 * segment, however much later its own first annotation is.
 */
export function selectSegmentsUpTo({ segments }: ArchiveChain, time: number): ChainSegment[] {
  const second = Math.floor(time / 1000);
  const last = segments.find(({ lastTime }) => lastTime !== null && lastTime > second);
  if (last === undefined) return segments;
  const isEntirelyLater = last.startsWithTime === true && last.firstTime !== null && last.firstTime > second;
  return segments.slice(0, segments.indexOf(last) + (isEntirelyLater ? 0 : 1));
}

export interface RecoveryWindow {
  from: number;
  until: number;
}

/** The times that can be reached, earliest first, with what belongs together in one. */
export function listRecoveryWindows(chains: readonly ArchiveChain[]): RecoveryWindow[] {
  const spans: RecoveryWindow[] = [];
  for (const { from, until } of chains.toSorted((a, b) => a.from - b.from)) {
    const last = spans.at(-1);
    // Times are told by the second: what begins in the next one leaves nothing out.
    if (last !== undefined && from <= last.until + 1_000) last.until = Math.max(last.until, until);
    else spans.push({ from, until });
  }
  return spans;
}

/** A time of an archive, for people: a whole second in UTC, which `restore --to-time` reads as it stands. */
export function formatArchiveTime(time: number): string {
  return `${new Date(Math.floor(time / 1000) * 1000).toISOString().slice(0, 19)}Z`;
}

/** A chain is read from its beginning to restore from it: a longer one would take too long. */
export const MAX_CHAIN_DURATION_MS = 86_400_000;

/**
 * Chains that end more than `keepMs` ago, and which those after them make up for: together they reach over as much time. So neither a
 * clock that is wrong today has the whole archive deleted, nor do chains that somebody else has put there. The one that grows, or else
 * the last one, stays, and so does what says that it is from the future.
 */
export function findExpiredChains(
  chains: readonly ArchiveChain[],
  keepMs: number,
  now: number,
): ArchiveChain[] {
  const newestFirst = chains
    .filter(({ until }) => !isFutureTimestamp(until, now))
    .toSorted((a, b) => b.until - a.until);
  let coveredMs = 0;
  return newestFirst.filter(({ from, until, ended }, index) => {
    const isSuperseded = index > 0 && coveredMs >= keepMs;
    coveredMs += Math.min(until - from, MAX_CHAIN_DURATION_MS);
    return isSuperseded && ended !== null && until < now - keepMs;
  });
}

export function toArchiveJson(chains: readonly ArchiveChain[]) {
  return {
    bytes: chains.reduce((sum, chain) => sum + getChainBytes(chain), 0),
    spans: listRecoveryWindows(chains).map(({ from, until }) => ({
      from: new Date(from).toISOString(),
      until: new Date(until).toISOString(),
    })),
  };
}
