import * as z from "zod";
import { BackupOrigin } from "../../../state/backup-origin.ts";
import { BACKUP_COMPRESSIONS } from "../../../config/settings/backup-settings.ts";
import { CLUSTER_NAME_PATTERN } from "../../../config/names-and-addresses.ts";
import { isFutureTimestamp } from "../../../base/future-timestamp.ts";
import { parseVersionedManifest, countSchema, displayTextSchema } from "../../catalog/backup-manifest.ts";
import { parseIncrementNumber } from "../../../redis/aof-manifest.ts";
import { parseEncodedName } from "../../store/encoding/encoded-name.ts";

/** Unix time in ms, limited to the range of `Date` because manifests are untrusted. */
const timestampSchema = z.number().nonnegative().max(8.64e15);

/** A stored part of a node's append-only file. */
export const ChainSegment = z.object({
  file: z.string(),
  /** The name of the AOF file on the node. The segment holds its bytes from `start` up to `end`. */
  aof: z.string(),
  start: countSchema,
  end: countSchema,
  /** The size of the stored file, after compression and encryption. */
  bytes: countSchema,
  sha256: z.string(),
  /** The first and last timestamps in the segment (Unix time in seconds); null if it has no annotation. */
  firstTime: z.number().nullable(),
  lastTime: z.number().nullable(),
  /** True if no command precedes the annotation of `firstTime`. */
  startsWithTime: z.boolean(),
  /** The database that is selected at the segment's end, so that a reader can start at the next one. Absent if unknown. */
  db: countSchema.optional(),
});
export type ChainSegment = z.infer<typeof ChainSegment>;

/** The segments that have left a chain's manifest for its index pages. */
const PagedSegments = z.object({
  count: countSchema,
  bytes: countSchema,
  plainBytes: countSchema,
  lastTime: z.number().nullable(),
  /** The name of the newest page, and the number and size of all pages. */
  lastPage: z.string(),
  pageCount: countSchema,
  pageBytes: countSchema,
});

/** The first file of a chain that the store does not have as it was written, or that is listed out of `order`. */
const ChainDamage = z.object({
  file: z.string().regex(/^[\w.-]+$/),
  problem: z.enum(["missing", "size", "checksum", "order"]),
  /** The chain has all writes before this time (Unix ms). */
  from: timestampSchema,
});
export type ChainDamage = z.infer<typeof ChainDamage>;

/** Schema 1 lists all segments in the manifest. */
export const CHAIN_SCHEMA_VERSION = 2;

/**
 * An archive chain: an AOF base and all later commands of its node, without gaps. It can recover the data of
 * any second between `from` and `until`, except during its `delays` and after its `damage`.
 *
 * A chain belongs to one node and one run of its server process. It continues through the node's AOF rewrites.
 */
const chainFieldsSchema = z.object({
  schema: z.literal([1, CHAIN_SCHEMA_VERSION]),
  id: z.string().regex(/^chain-[\w-]+$/),
  cluster: z.string().regex(CLUSTER_NAME_PATTERN),
  /** The cluster that created the chain; null if it had no identity yet. */
  origin: BackupOrigin.nullable().default(null),
  node: displayTextSchema,
  runId: z.string(),
  redisVersion: z.string().nullable(),
  /** The master's `maxmemory` at the last run; 0 for none. Absent if unknown. */
  maxMemoryBytes: countSchema.optional(),
  /** Its `maxmemory-policy` at that run. Absent if unknown. */
  evictionPolicy: displayTextSchema.optional(),
  /** Its `repl-backlog-size` at that run. Absent if unknown. */
  maxBacklogBytes: countSchema.optional(),
  compression: z.enum(BACKUP_COMPRESSIONS),
  encryption: z.literal("age").nullable(),
  /** Identifies the public keys of an encrypted chain; see `toChainEncoding`. Absent in older manifests. */
  recipientsSha256: z.string().optional(),
  base: z.object({
    /** The name of the base file on the node, and its modification time (Unix time in ms). */
    aof: z.string(),
    changedMs: z.number(),
    file: z.string(),
    bytes: countSchema,
    sha256: z.string(),
    plainBytes: countSchema,
  }),
  /** The first incremental file after the base; null if none existed when the chain started. */
  first: z.string().nullable(),
  /** The recoverable time range (Unix time in ms). */
  from: timestampSchema,
  until: timestampSchema,
  /** When the node was behind the master (Unix time in ms). `until` is null if it has not caught up. */
  delays: z.array(z.object({ from: timestampSchema, until: timestampSchema.nullable() })).default([]),
  /** When no supervisor compared the node with the master (Unix time in ms), earliest first. */
  unobserved: z.array(z.object({ from: timestampSchema, until: timestampSchema })).default([]),
  paged: PagedSegments.optional(),
  /** The segments after the paged ones. It is empty only if the chain has no segment. */
  segments: z.array(ChainSegment),
  damage: ChainDamage.optional(),
  /** The chain that continues this one without a gap, from a later base of the same server process. */
  successor: z.string().optional(),
  /** The cluster's `backup.archiveInterval` at the last run, in ms. Absent in older manifests. */
  intervalMs: countSchema.optional(),
  /** Set if `vedette down` has archived the last write. It counts only while the chain is active. */
  isFinal: z.literal(true).optional(),
  /** Why the chain was closed; null while it is active. */
  ended: z.string().nullable(),
});
/**
 * Rejects a manifest that names files outside the chain, because all named files are deleted with the chain.
 */
const ArchiveChain = chainFieldsSchema
  .refine(
    ({ id, base, segments, damage }) =>
      parseEncodedName(base.file).name === `${id}.base.rdb` &&
      segments.every(({ file }) => isSegmentFile(id, file)) &&
      (damage?.file.startsWith(`${id}.`) ?? true),
    "the manifest refers to a file that does not belong to this archive chain",
  )
  .refine(({ from, until }) => from <= until, "the manifest's end time is before its start time");
export type ArchiveChain = z.infer<typeof ArchiveChain>;

/** The name, sizes and checksum of a stored file of a chain. */
export type StoredAofChainFile = Pick<ArchiveChain["base"], "file" | "bytes" | "sha256" | "plainBytes">;

/** Returns true if `file` has the name of one of the chain's segments. */
export function isSegmentFile(id: string, file: string): boolean {
  return isChainFile(id, /^\d+(?:-[a-z0-9-]+)?\.aof$/, parseEncodedName(file).name);
}

/** Returns the place of a segment in the chain `id`, which counts from 1. */
export function getSegmentNumber(id: string, file: string): number {
  return Number.parseInt(file.slice(id.length + 1), 10);
}

/** Returns true if `file` has the name of one of the chain's index pages. */
export function isIndexPageFile(id: string, file: string): boolean {
  return isChainFile(id, /^index-[0-9a-f]{32}$/, file);
}

function isChainFile(id: string, pattern: RegExp, file: string): boolean {
  return file[id.length] === "." && file.startsWith(id) && pattern.test(file.slice(id.length + 1));
}

/** Parses a chain manifest. Throws an error with the reason if the text is not a valid manifest. */
export function parseArchiveChainManifest(text: string): ArchiveChain {
  return parseVersionedManifest(ArchiveChain, CHAIN_SCHEMA_VERSION, text);
}

/** Returns the incremental file from which a chain continues, or null if its node had none. */
export function getLastArchivedFile({
  segments,
  first,
}: Pick<ArchiveChain, "segments" | "first">): string | null {
  return segments.at(-1)?.aof ?? first;
}

/**
 * Returns the available incremental files that continue a chain without a gap, starting with the last
 * archived file.
 *
 * Redis numbers these files. If one was created and deleted between two runs, no later file may be appended.
 * The same applies if the last archived file is missing, because it may have grown since.
 */
export function selectNextIncrementalAofFiles(
  chain: Pick<ArchiveChain, "segments" | "first">,
  available: readonly string[],
): string[] {
  const last = getLastArchivedFile(chain);
  if (last !== null && !available.includes(last)) return [];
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

/** A manifest or an index. */
type SegmentList = Pick<ArchiveChain, "paged"> & { segments: readonly ChainSegment[] };

/** Returns the number of a chain's segments, including the paged ones. */
export function countSegments({ paged, segments }: SegmentList): number {
  return (paged?.count ?? 0) + segments.length;
}

/** Returns the stored size of a chain's base and segments, in bytes. */
export function getAofChainBytes({ base, paged, segments }: ArchiveChain): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, base.bytes + (paged?.bytes ?? 0));
}

/** Returns the size of a chain's commands before compression, in bytes. */
export function getCommandBytes({ paged, segments }: SegmentList): number {
  return segments.reduce((sum, { start, end }) => sum + end - start, paged?.plainBytes ?? 0);
}

/** Returns the last timestamp in a chain's segments (Unix time in ms), or 0 if there is none. */
export function getLastArchivedCommandTime({ paged, segments }: SegmentList): number {
  return (segments.findLast(({ lastTime }) => lastTime !== null)?.lastTime ?? paged?.lastTime ?? 0) * 1000;
}

/**
 * Returns the chains that can restore `time` (Unix time in ms). The chain with the most recent base comes first,
 * because it replays fastest. A chain that ends within that second comes last, because it may lack some of its writes.
 */
export function findAofChainsCoveringTime(chains: readonly ArchiveChain[], time: number): ArchiveChain[] {
  const second = floorToSecond(time);
  const endsInThatSecond = (chain: ArchiveChain): boolean =>
    floorToSecond(chain.until) === second &&
    chain.damage === undefined &&
    listChainRanges(chain).at(-1)?.until === chain.until;
  const newestFirst = chains.toSorted((a, b) => b.from - a.from);
  return [
    ...newestFirst.filter((chain) => hasWholeSecond(chain, time)),
    ...newestFirst.filter(endsInThatSecond),
  ];
}

/** Returns true if a chain has all writes of the second of `time` (Unix time in ms). */
export function hasWholeSecond(chain: ArchiveChain, time: number): boolean {
  return listChainWindows(chain).some(({ from, until }) => from <= time && time < until + 1_000);
}

/** Rounds a time (Unix ms) down to the resolution of the archive. */
export function floorToSecond(time: number): number {
  return Math.floor(time / 1000) * 1000;
}

/**
 * Returns the segments that are needed to recover to `time` (Unix time in ms). The last one may also contain
 * later commands.
 *
 * Redis writes one timestamp annotation per second, so a segment can start with commands from the last second
 * of the previous segment, however much later its own first annotation is.
 */
export function selectSegmentsUpTo(segments: readonly ChainSegment[], time: number): readonly ChainSegment[] {
  const second = Math.floor(time / 1000);
  const last = segments.find(({ lastTime }) => lastTime !== null && lastTime > second);
  if (last === undefined) return segments;
  const isEntirelyLater = last.startsWithTime && last.firstTime !== null && last.firstTime > second;
  return segments.slice(0, segments.indexOf(last) + (isEntirelyLater ? 0 : 1));
}

export interface RecoveryWindow {
  from: number;
  until: number;
}

/** Returns the periods whose writes a chain has, earliest first. Each can end within a second. */
export function listChainRanges(chain: ArchiveChain): RecoveryWindow[] {
  const ranges: RecoveryWindow[] = [];
  let { from } = chain;
  const until = Math.min(chain.until, chain.damage?.from ?? Infinity);
  const delays = chain.delays.filter((delay) => mayHaveDelayedWrites(chain, delay));
  for (const delay of delays.toSorted((a, b) => a.from - b.from)) {
    if (delay.from > from) ranges.push({ from, until: Math.min(until, delay.from) });
    from = Math.max(from, Math.ceil((delay.until ?? Infinity) / 1000) * 1000);
  }
  return [...ranges, { from, until }].filter((range) => range.from <= range.until);
}

/** Returns the first and last second of each period that a chain has in full. A restore includes the whole second that it names. */
export function listChainWindows(chain: ArchiveChain): RecoveryWindow[] {
  return listChainRanges(chain)
    .map(({ from, until }) => ({ from: floorToSecond(from), until: floorToSecond(until) - 1_000 }))
    .filter(({ from, until }) => from <= until);
}

/** Returns false if the node caught up without receiving a write. Pings and Sentinel messages also advance the offset. */
export function mayHaveDelayedWrites(
  chain: ArchiveChain,
  { from, until }: ArchiveChain["delays"][number],
): boolean {
  if (until === null || until > chain.until) return true;
  return [{ firstTime: 0, lastTime: chain.paged?.lastTime ?? null }, ...chain.segments].some(
    ({ firstTime, lastTime }) =>
      firstTime !== null && lastTime !== null && firstTime * 1000 <= until && (lastTime + 1) * 1000 > from,
  );
}

/** Returns the first and last second of each period that can be restored in full, earliest first. */
export function listRecoveryWindows(chains: readonly ArchiveChain[]): RecoveryWindow[] {
  return mergeRanges(chains.flatMap(listChainWindows));
}

/** Returns the time up to which the chains have writes (Unix ms), or null. Its second may be incomplete. */
export function getArchiveEnd(chains: readonly ArchiveChain[]): number | null {
  return mergeRanges(chains.flatMap(listChainRanges)).at(-1)?.until ?? null;
}

/** Returns the last second that any chain can restore (Unix ms), even if it is incomplete, or null if there is none. */
export function findLastRestorableSecond(chains: readonly ArchiveChain[]): number | null {
  const second = floorToSecond(getArchiveEnd(chains) ?? 0);
  if (findAofChainsCoveringTime(chains, second).length > 0) return second;
  return listRecoveryWindows(chains).at(-1)?.until ?? null;
}

/** Returns the chain as its manifest was before any check. A restore finds any damage itself, and the file may be back. */
export function withoutDamage(chain: ArchiveChain): ArchiveChain {
  return { ...chain, damage: undefined };
}

/** Returns the time ranges between the recoverable ones, earliest first. Ignores chains from the future. */
export function listArchiveGaps(chains: readonly ArchiveChain[], now: number): RecoveryWindow[] {
  const ranges = mergeRanges(
    chains.filter(({ until }) => !isFutureTimestamp(until, now)).flatMap(listChainRanges),
  );
  return ranges.slice(1).map(({ from }, index) => ({ from: ranges[index]?.until ?? from, until: from }));
}

function mergeRanges(ranges: readonly RecoveryWindow[]): RecoveryWindow[] {
  const merged: RecoveryWindow[] = [];
  for (const { from, until } of ranges.toSorted((a, b) => a.from - b.from)) {
    const last = merged.at(-1);
    // Timestamps have a resolution of one second, so a range that starts in the next second leaves no gap.
    if (last !== undefined && from <= last.until + 1_000) last.until = Math.max(last.until, until);
    else merged.push({ from, until });
  }
  return merged;
}

/**
 * Formats an archive time in UTC, rounded down to the second, in a format that `restore --to-time` accepts.
 */
export function formatArchiveTime(time: number): string {
  return `${new Date(floorToSecond(time)).toISOString().slice(0, 19)}Z`;
}

/**
 * The maximum time that one chain covers, in ms. A restore replays the chain from its start, so a longer
 * chain would be too slow.
 */
export const MAX_AOF_CHAIN_DURATION_MS = 86_400_000;

/**
 * Returns the chains that may be deleted: their range is more than `keepMs` in the past, and newer chains
 * together cover at least `keepMs`.
 *
 * The second condition prevents a wrong clock or planted chains from causing the deletion of the entire
 * archive. Active chains, the newest chain and chains with a future timestamp are always kept.
 */
export function findExpiredAofChains(
  chains: readonly ArchiveChain[],
  keepMs: number,
  now: number,
): ArchiveChain[] {
  const newestFirst = chains
    .filter(({ until }) => !isFutureTimestamp(until, now))
    .toSorted((a, b) => b.until - a.until);
  let coveredMs = 0;
  return newestFirst.filter(({ from, until, damage, ended }, index) => {
    const isSuperseded = index > 0 && coveredMs >= keepMs;
    coveredMs += Math.min((damage?.from ?? until) - from, MAX_AOF_CHAIN_DURATION_MS);
    return isSuperseded && ended !== null && until < now - keepMs;
  });
}

/**
 * Returns a chain that was written while the clock was ahead, without the times that will occur again. A restore to such a
 * time would otherwise return old data.
 *
 * A chain that starts more than a day from now keeps its range, because the present clock may be the wrong one.
 *
 * @param segments all segments of the chain, including the paged ones
 */
export function withoutFutureTimes(
  chain: ArchiveChain,
  segments: readonly ChainSegment[],
  now: number,
): ArchiveChain {
  if (chain.from > now + MAX_AOF_CHAIN_DURATION_MS) return chain;
  const writeTimes = segments.flatMap(({ lastTime }) => (lastTime === null ? [] : lastTime * 1000));
  const firstAhead = writeTimes.findIndex((time) => time > now);
  // The clock jumped ahead at an unknown time after the last write that is not in the future.
  const end = firstAhead === -1 ? now : (writeTimes[firstAhead - 1] ?? -Infinity);
  return end >= chain.from
    ? { ...chain, until: end }
    : { ...chain, until: chain.from, delays: [{ from: chain.from, until: null }] };
}

/** Converts a time range to ISO 8601 for JSON output. */
export function toWindowJson({ from, until }: RecoveryWindow) {
  return { from: new Date(from).toISOString(), until: new Date(until).toISOString() };
}

/** Formats a time range as `FROM to UNTIL`. */
export function formatWindow({ from, until }: RecoveryWindow): string {
  return `${formatArchiveTime(from)} to ${formatArchiveTime(until)}`;
}

/** A place in the archive: after a chain's base, and `bytes` of its commands. */
export interface ChainPosition {
  chain: ArchiveChain;
  bytes: number;
}
