import { createHash } from "node:crypto";
import * as z from "zod";
import { tryOrNull } from "../../../base/errors.ts";
import {
  ChainSegment,
  countSegments,
  getAofChainBytes,
  getCommandBytes,
  getLastArchivedCommandTime,
  isSegmentFile,
  mayHaveDelayedWrites,
  type ArchiveChain,
  type ChainDamage,
  getSegmentNumber,
} from "./archive-chain.ts";
import { parseIncrementNumber } from "../../../redis/aof-manifest.ts";

// Each run rewrites a chain's manifest, so the manifest lists only the newest segments. The others are in index pages, which
// never change. A page's name is a digest of its text, so that runs on two hosts cannot replace each other's pages.

/** More segments per page make the manifest larger, and fewer add requests. */
const SEGMENTS_PER_PAGE = 20;

/** A page has about 6 kB. */
export const MAX_PAGE_BYTES = 256 * 1024;

const IndexPage = z.object({
  /** The name of the page with the preceding segments; null in the first page. */
  previous: z.string().nullable(),
  segments: z.array(ChainSegment),
});
export type IndexPage = z.infer<typeof IndexPage>;

/** The segments of a chain, earliest first. They end before a page that cannot be read, or a segment that is out of order. */
export interface ChainIndex {
  segments: readonly ChainSegment[];
  /** Why they end early, or null. */
  problem: Omit<ChainDamage, "from"> | null;
}

/**
 * Returns the segments up to the first one that does not continue its predecessor. Only its number shows that the last
 * segment of an AOF file is missing.
 *
 * @param skipped how many of the chain's segments precede them
 */
export function selectContinuousSegments(
  id: string,
  segments: readonly ChainSegment[],
  skipped = 0,
): ChainIndex {
  const index = segments.findIndex(({ file, aof, start, end }, index) => {
    const previous = segments[index - 1];
    if (end <= start || getSegmentNumber(id, file) !== skipped + index + 1) return true;
    if (previous === undefined) return skipped === 0 && start !== 0;
    if (previous.aof === aof) return start !== previous.end;
    return start !== 0 || parseIncrementNumber(aof) <= parseIncrementNumber(previous.aof);
  });
  const file = segments[index]?.file;
  return file === undefined
    ? { segments, problem: null }
    : { segments: segments.slice(0, index), problem: { file, problem: "order" } };
}

/** Returns true if a manifest lists its segments in order. Otherwise its totals do not show where the chain ends. */
export function isManifestContinuous({ id, paged, segments }: ArchiveChain): boolean {
  return selectContinuousSegments(id, segments, paged?.count).problem === null;
}

/**
 * Moves the segments of a full manifest to a new page. Returns the page and the chain without them, to which the caller must
 * add a segment. Returns null if the manifest has room for one more.
 */
export function pageSegments(
  chain: ArchiveChain,
): { file: string; text: string; chain: ArchiveChain } | null {
  const { id, paged, segments } = chain;
  if (segments.length < SEGMENTS_PER_PAGE) return null;
  const text = `${JSON.stringify({ previous: paged?.lastPage ?? null, segments } satisfies IndexPage)}\n`;
  const file = getPageName(id, text);
  const totals = {
    count: countSegments(chain),
    bytes: getAofChainBytes(chain) - chain.base.bytes,
    plainBytes: getCommandBytes(chain),
    lastTime: getLastArchivedCommandTime(chain) / 1000 || null,
    lastPage: file,
    pageCount: (paged?.pageCount ?? 0) + 1,
    pageBytes: (paged?.pageBytes ?? 0) + Buffer.byteLength(text),
  };
  // Only the segments show that a delay held back no write.
  const delays = chain.delays.filter((delay) => mayHaveDelayedWrites(chain, delay));
  return { file, text, chain: { ...chain, delays, paged: totals, segments: [] } };
}

function getPageName(id: string, text: string): string {
  return `${id}.index-${createHash("sha256").update(text).digest("hex").slice(0, 32)}`;
}

/** Parses a page of the chain `id`. Returns null if it was altered, or names a file outside the chain. */
export function parseIndexPage(id: string, file: string, text: string): IndexPage | null {
  if (file !== getPageName(id, text)) return null;
  const page = IndexPage.safeParse(tryOrNull((): unknown => JSON.parse(text))).data;
  return page?.segments.every((segment) => isSegmentFile(id, segment.file)) === true ? page : null;
}

/**
 * Joins a chain's pages and its manifest.
 *
 * @param pages the chain's pages in the store by name, with null for an altered one
 */
export function joinIndexPages(
  { id, paged, segments }: ArchiveChain,
  pages: ReadonlyMap<string, IndexPage | null>,
): ChainIndex {
  const linked: IndexPage[] = [];
  let name = paged?.lastPage ?? null;
  // The names are digests, so the links cannot form a loop.
  for (let page = pages.get(name ?? ""); page != null; page = pages.get(name ?? "")) {
    linked.push(page);
    name = page.previous;
  }
  if (name === null)
    return selectContinuousSegments(id, [
      ...linked.toReversed().flatMap((page) => page.segments),
      ...segments,
    ]);
  // Follow the links from the first page instead. If two hosts have written a page, both have the node's commands.
  const successors = new Map([...pages].map(([file, page]) => [page?.previous, file]));
  const earlier: ChainSegment[] = [];
  for (let file = successors.get(null); file !== undefined; file = successors.get(file))
    earlier.push(...(pages.get(file)?.segments ?? []));
  const index = selectContinuousSegments(id, earlier);
  return {
    ...index,
    problem: index.problem ?? { file: name, problem: pages.has(name) ? "checksum" : "missing" },
  };
}
