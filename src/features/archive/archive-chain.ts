import * as z from "zod";
import { BackupOrigin } from "../../state/backup-origin.ts";
import { BACKUP_COMPRESSIONS } from "../../config/settings/backup-settings.ts";
import { CLUSTER_NAME_PATTERN } from "../../config/names-and-addresses.ts";
import { isFutureTimestamp } from "../../base/future-timestamp.ts";
import { parseVersionedManifest, countSchema, displayTextSchema } from "../backup/backup-manifest.ts";

/** Unix time in ms, limited to the range of `Date` because manifests are untrusted. */
const timestampSchema = z.number().nonnegative().max(8.64e15);

/** A stored part of a node's append-only file. */
const ChainSegment = z.object({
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
});
export type ChainSegment = z.infer<typeof ChainSegment>;

const CHAIN_SCHEMA_VERSION = 1;

/**
 * An archive chain: an AOF base and all later commands of its node, without gaps. It can recover the data of
 * any second between `from` and `until`, except during its `delays`.
 *
 * A chain belongs to one node and one run of its server process. It continues through the node's AOF rewrites.
 */
const chainFieldsSchema = z.object({
  schema: z.literal(CHAIN_SCHEMA_VERSION),
  id: z.string().regex(/^chain-[\w-]+$/),
  cluster: z.string().regex(CLUSTER_NAME_PATTERN),
  /** The cluster that created the chain; null if it had no identity yet. */
  origin: BackupOrigin.nullable().default(null),
  node: displayTextSchema,
  runId: z.string(),
  redisVersion: z.string().nullable(),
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
  segments: z.array(ChainSegment),
  /** Why the chain was closed; null while it is active. */
  ended: z.string().nullable(),
});
/**
 * Rejects a manifest that names files outside the chain, because all named files are deleted with the chain.
 */
const ArchiveChain = chainFieldsSchema
  .refine(
    ({ id, base, segments }) =>
      isChainFile(id, "base\\.rdb", base.file) && segments.every(({ file }) => isSegmentFile(id, file)),
    "the manifest refers to a file that does not belong to this archive chain",
  )
  .refine(({ from, until }) => from <= until, "the manifest's end time is before its start time");
export type ArchiveChain = z.infer<typeof ArchiveChain>;

/** The name, sizes and checksum of a stored file of a chain. */
export type StoredAofChainFile = Pick<ArchiveChain["base"], "file" | "bytes" | "sha256" | "plainBytes">;

/** Returns true if `file` has the name of one of the chain's segments. */
export function isSegmentFile(id: string, file: string): boolean {
  return isChainFile(id, "\\d+(?:-[a-z0-9-]+)?\\.aof", file);
}

function isChainFile(id: string, pattern: string, file: string): boolean {
  return (
    file.startsWith(`${id}.`) &&
    new RegExp(`^${pattern}(?:\\.gz)?(?:\\.age)?$`).test(file.slice(id.length + 1))
  );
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

/** Returns the sequence number of an incremental file, or 0 for any other name. */
export function parseIncrementNumber(name: string): number {
  return Number(/\.(\d+)\.incr\.aof$/.exec(name)?.[1] ?? 0);
}

/** Returns the names of all stored files of a chain, with the manifest last. */
export function listAofChainFiles(chain: ArchiveChain): string[] {
  return [...chain.segments.map(({ file }) => file), chain.base.file, `${chain.id}.json`];
}

/** Returns the stored size of a chain's base and segments, in bytes. */
export function getAofChainBytes({ base, segments }: ArchiveChain): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, base.bytes);
}

/**
 * Returns the chains that cover `time` (Unix time in ms). The chain with the most recent base comes first,
 * because it replays fastest. A chain that ends within that second comes last, because it may lack some of its writes.
 */
export function findAofChainsCoveringTime(chains: readonly ArchiveChain[], time: number): ArchiveChain[] {
  const covering = chains.filter((chain) =>
    listChainWindows(chain).some(({ from, until }) => from <= time && time <= until),
  );
  const endsEarly = ({ until }: ArchiveChain) => Number(until < time + 1_000);
  return covering.toSorted((a, b) => endsEarly(a) - endsEarly(b) || b.from - a.from);
}

/**
 * Returns the segments that are needed to recover to `time` (Unix time in ms). The last one may also contain
 * later commands.
 *
 * Redis writes one timestamp annotation per second, so a segment can start with commands from the last second
 * of the previous segment, however much later its own first annotation is.
 */
export function selectSegmentsUpTo({ segments }: ArchiveChain, time: number): ChainSegment[] {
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

/** Returns the time ranges that one chain can restore, earliest first: its own range without its delays. */
export function listChainWindows(chain: ArchiveChain): RecoveryWindow[] {
  const windows: RecoveryWindow[] = [];
  let { from } = chain;
  const delays = chain.delays.filter((delay) => mayHaveDelayedWrites(chain, delay));
  for (const delay of delays.toSorted((a, b) => a.from - b.from)) {
    // A restore includes the whole second that it names.
    windows.push({ from, until: Math.min(chain.until, delay.from - 1_000) });
    from = Math.max(from, Math.ceil((delay.until ?? Infinity) / 1000) * 1000);
  }
  return [...windows, { from, until: chain.until }].filter((window) => window.from <= window.until);
}

/** Returns false if the node caught up without receiving a write. Pings and Sentinel messages also advance the offset. */
function mayHaveDelayedWrites(chain: ArchiveChain, { from, until }: ArchiveChain["delays"][number]): boolean {
  if (until === null || until > chain.until) return true;
  return chain.segments.some(
    ({ firstTime, lastTime }) =>
      firstTime !== null && lastTime !== null && firstTime * 1000 <= until && (lastTime + 1) * 1000 > from,
  );
}

/** Returns the recoverable time ranges, earliest first. Overlapping and adjacent chains are merged. */
export function listRecoveryWindows(chains: readonly ArchiveChain[]): RecoveryWindow[] {
  const spans: RecoveryWindow[] = [];
  for (const { from, until } of chains.flatMap(listChainWindows).toSorted((a, b) => a.from - b.from)) {
    const last = spans.at(-1);
    // Timestamps have a resolution of one second, so a chain that starts in the next second leaves no gap.
    if (last !== undefined && from <= last.until + 1_000) last.until = Math.max(last.until, until);
    else spans.push({ from, until });
  }
  return spans;
}

/** Returns the time ranges between the recoverable ones, earliest first. Ignores chains from the future. */
export function listArchiveGaps(chains: readonly ArchiveChain[], now: number): RecoveryWindow[] {
  const windows = listRecoveryWindows(chains.filter(({ until }) => !isFutureTimestamp(until, now)));
  return windows.slice(1).map(({ from }, index) => ({ from: windows[index]?.until ?? from, until: from }));
}

/**
 * Formats an archive time in UTC, rounded down to the second, in a format that `restore --to-time` accepts.
 */
export function formatArchiveTime(time: number): string {
  return `${new Date(Math.floor(time / 1000) * 1000).toISOString().slice(0, 19)}Z`;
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
  return newestFirst.filter(({ from, until, ended }, index) => {
    const isSuperseded = index > 0 && coveredMs >= keepMs;
    coveredMs += Math.min(until - from, MAX_AOF_CHAIN_DURATION_MS);
    return isSuperseded && ended !== null && until < now - keepMs;
  });
}

/**
 * Returns a chain that was written while the clock was ahead, without the times that will occur again. A restore to such a
 * time would otherwise return old data.
 *
 * A chain that starts more than a day from now keeps its range, because the present clock may be the wrong one.
 */
export function withoutFutureTimes(chain: ArchiveChain, now: number): ArchiveChain {
  if (chain.from > now + MAX_AOF_CHAIN_DURATION_MS) return chain;
  const writeTimes = chain.segments.flatMap(({ lastTime }) => (lastTime === null ? [] : lastTime * 1000));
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
