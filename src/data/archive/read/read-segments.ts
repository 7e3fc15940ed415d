import { advise, vedette, type Advice } from "../../../base/remedy.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import {
  DamagedBackupError,
  readStoredFile,
  type FetchStoredFileRequest,
} from "../../store/checked-download.ts";
import type { ArchiveChain, ChainSegment } from "../format/archive-chain.ts";
import { listChainFiles, readChainIndex } from "../format/chain-store.ts";

/** A quiet cluster has thousands of small segments, whose time is mostly the store's latency. */
const PREFETCHED_SEGMENTS = 16;
const MAX_PREFETCHED_SEGMENT_BYTES = 1024 * 1024;

/**
 * Returns all segments of a chain, earliest first.
 *
 * @throws {DamagedBackupError} if an index page is missing or altered
 */
export async function listChainSegments(
  store: BackupStore,
  chain: ArchiveChain,
  action: string,
): Promise<ChainSegment[]> {
  const { segments, lostPage } = await readChainIndex(store, chain, await listChainFiles(store, chain.id));
  if (lostPage === null) return segments;
  throw new DamagedBackupError(`${action}: ${lostPage.file} in ${store.location} is missing or was changed`, {
    next: advise`put the file back if you have a copy; ${vedette`backup list`} shows the times that can be restored`,
  });
}

/** Yields the commands of segments, in order and in constant memory. Throws like `readStoredFile`. */
export async function* readSegments(
  request: FetchStoredFileRequest & { next?: Advice },
  segments: readonly ChainSegment[],
): AsyncGenerator<Buffer> {
  const open = (segment: ChainSegment): AsyncGenerator<Buffer> =>
    readStoredFile(request, { ...segment, plainBytes: segment.end - segment.start });
  const prefetched = new Map<ChainSegment, Promise<Buffer[]>>();
  for (const [index, segment] of segments.entries()) {
    for (const next of segments.slice(index, index + PREFETCHED_SEGMENTS)) {
      if (prefetched.has(next) || next.end - next.start > MAX_PREFETCHED_SEGMENT_BYTES) continue;
      const chunks = Array.fromAsync(open(next));
      chunks.catch(() => {}); // The error is thrown when the segment's turn comes.
      prefetched.set(next, chunks);
    }
    yield* (await prefetched.get(segment)) ?? open(segment);
    prefetched.delete(segment);
  }
}
