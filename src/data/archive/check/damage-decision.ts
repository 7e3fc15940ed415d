import type { Incident } from "../../../cluster/incident.ts";
import type { BackupStoreFile } from "../../store/backup-store.ts";
import {
  countSegments,
  formatArchiveTime,
  getLastArchivedCommandTime,
  isIndexPageFile,
  isSegmentFile,
  listChainWindows,
  type ArchiveChain,
  type ChainDamage,
  type ChainSegment,
  getSegmentNumber,
} from "../format/archive-chain.ts";
import { type ChainIndex, isManifestContinuous } from "../format/chain-index.ts";

/** The files of one chain in a store, by name. */
export type ChainListing = ReadonlyMap<string, BackupStoreFile>;

/** What a chain's index says about one of its files. */
export type IndexedFile = Pick<ChainSegment, "file" | "bytes" | "sha256">;

export type FileProblem = Pick<ChainDamage, "file" | "problem">;

/** A store may round its times, and the hosts of a replicated store may disagree a little, in ms. */
const MODIFICATION_TOLERANCE_MS = 1_000;

/** If more files of a chain are out of order, the store was copied, and their times say nothing. */
const MAX_REWRITTEN_FILES = 3;

/**
 * Returns true if a listing has the chain's files with their sizes, and the manifest has no gap. It compares the paged segments by their number and total
 * size, so that an intact chain needs no page.
 */
export function matchesListing(chain: ArchiveChain, listing: ChainListing): boolean {
  const { id, base, paged, segments } = chain;
  if (findFirstSizeProblem([base, ...segments], listing) !== null) return false;
  if (!isManifestContinuous(chain)) return false;
  if (paged === undefined) return true;
  const files = [...listing.values()];
  const getNumber = ({ name }: BackupStoreFile): number => getSegmentNumber(id, name);
  const pagedFiles = files.filter((file) => isSegmentFile(id, file.name) && getNumber(file) <= paged.count);
  const hasTotals = (group: readonly BackupStoreFile[], count: number, bytes: number): boolean =>
    group.length === count && group.reduce((sum, file) => sum + file.bytes, 0) === bytes;
  const pages = files.filter(({ name }) => isIndexPageFile(id, name));
  return (
    new Set(pagedFiles.map(getNumber)).size === paged.count &&
    hasTotals(pagedFiles, paged.count, paged.bytes) &&
    hasTotals(pages, paged.pageCount, paged.pageBytes)
  );
}

/** Returns true if a manifest is older than the segments in a listing that preceded it. A killed run leaves at most two unlisted segments. */
export function isManifestOutdated(chain: ArchiveChain, listing: ChainListing): boolean {
  return [...listing.keys()].some(
    (name) => isSegmentFile(chain.id, name) && getSegmentNumber(chain.id, name) > countSegments(chain) + 2,
  );
}

/** Returns when the last file of a chain was stored (Unix ms), except for its manifest, which a check can rewrite. */
export function getLastStoredTime(listing: ChainListing): number {
  return [...listing.values()].reduce(
    (last, { name, modifiedAt = 0 }) => (name.endsWith(".json") ? last : Math.max(last, modifiedAt)),
    0,
  );
}

/** Returns the first of these files that a listing lacks, or has with another size. */
export function findFirstSizeProblem(
  files: readonly IndexedFile[],
  listing: ChainListing,
): FileProblem | null {
  const found = files.find(({ file, bytes }) => listing.get(file)?.bytes !== bytes);
  return found === undefined
    ? null
    : { file: found.file, problem: listing.has(found.file) ? "size" : "missing" };
}

/**
 * Returns the files that are worth comparing with their checksums, without reading the whole chain: one that was found altered
 * before, and those that were written after a file that follows them.
 */
export function listSuspectFiles({ id, base, damage }: ArchiveChain, listing: ChainListing): string[] {
  const segments = [...listing.keys()].filter((name) => isSegmentFile(id, name)).toSorted();
  const inOrder = [base.file, ...segments];
  const getTime = (name: string): number => listing.get(name)?.modifiedAt ?? Number.NaN;
  const rewritten = inOrder.filter(
    (name, index) => getTime(name) > getTime(inOrder[index + 1] ?? `${id}.json`) + MODIFICATION_TOLERANCE_MS,
  );
  return [
    ...(damage === undefined ? [] : [damage.file]),
    ...(rewritten.length > MAX_REWRITTEN_FILES ? [] : rewritten),
  ];
}

/** Returns the damage for a problem with the base, a segment or a page, with the time before which the chain has all writes. */
export function toChainDamage(
  chain: ArchiveChain,
  { segments }: Pick<ChainIndex, "segments">,
  { file, problem }: FileProblem,
): ChainDamage {
  if (file === chain.base.file) return { file, problem, from: chain.from };
  const index = problem === "order" ? -1 : segments.findIndex((each) => each.file === file);
  const { startsWithTime = false, firstTime = null } = segments[index] ?? {};
  // Otherwise, the file may start with the rest of the previous segment's last second.
  const time =
    startsWithTime && firstTime !== null
      ? firstTime * 1000
      : getLastArchivedCommandTime({ segments: index === -1 ? segments : segments.slice(0, index) });
  return { file, problem, from: Math.min(chain.until, Math.max(chain.from, time)) };
}

const PROBLEMS: Record<ChainDamage["problem"], string> = {
  missing: "is missing",
  size: "does not have the size that was stored",
  checksum: "does not match its checksum",
  order: "does not continue the segment that is listed before it",
};

/** Returns the last second that a chain restores in spite of its damage (Unix ms), or null if there is none. */
export function findLastIntactTime(chain: ArchiveChain, damage: ChainDamage): number | null {
  return listChainWindows({ ...chain, damage }).at(-1)?.until ?? null;
}

/** Names the damaged file, and the last time that its chain can still restore. */
export function describeDamage(chain: ArchiveChain, damage: ChainDamage): string {
  const time = findLastIntactTime(chain, damage);
  const limit = time === null ? "any time" : `a time after ${formatArchiveTime(time)}`;
  return `${damage.file} ${PROBLEMS[damage.problem]}, so its chain cannot restore ${limit}`;
}

/** A damaged chain, also one whose manifest is missing or corrupted. */
export interface DamageReport {
  chain: string;
  file: string;
  message: string;
  /** The last second that the chain can restore (Unix ms); null if there is none. */
  restorableUntil: number | null;
}

/** Returns the report of each chain that has damage. */
export function listDamageReports(chains: readonly ArchiveChain[]): DamageReport[] {
  return chains.flatMap((chain) => {
    const { id, damage } = chain;
    if (damage === undefined) return [];
    const message = describeDamage(chain, damage);
    return { chain: id, file: damage.file, message, restorableUntil: findLastIntactTime(chain, damage) };
  });
}

/**
 * Returns the incident for a damaged file. Each check finds the same one, unless the file was put back and acknowledged, and is
 * damaged again.
 *
 * @param before the chains as they were read for the check
 */
export function toDamageIncident(
  { chain, file, message }: DamageReport,
  {
    before,
    incidents,
    now,
  }: { before: readonly ArchiveChain[]; incidents: readonly Incident[]; now: number },
): Incident {
  const id = `archive-damage-${file}`;
  const earlier = incidents.filter((each) => each.id.startsWith(id));
  const isRepeated =
    before.some((each) => each.id === chain && each.damage?.file !== file) &&
    earlier.length > 0 &&
    earlier.every(({ acknowledgment }) => acknowledgment !== undefined);
  return {
    id: isRepeated ? `${id}-${earlier.length + 1}` : id,
    kind: "archive-damage",
    time: now,
    node: null,
    message,
  };
}
