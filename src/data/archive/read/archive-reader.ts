import { advise, vedette, type Advice } from "../../../base/remedy.ts";
import {
  type ArchiveChain,
  type ChainPosition,
  type RecoveryWindow,
  getCommandBytes,
  getLastArchivedCommandTime,
  selectSegmentsUpTo,
} from "../format/archive-chain.ts";
import type { BackupStore } from "../../store/backup-store.ts";
import {
  type ChainListing,
  type FileProblem,
  describeDamage,
  findFirstSizeProblem,
  findLastIntactTime,
  toChainDamage,
} from "../check/damage-decision.ts";
import {
  DamagedBackupError,
  type FetchStoredFileRequest,
  MissingBackupFileError,
  fetchStoredFile,
} from "../../store/checked-download.ts";
import { type DownloadRequest, downloadSegments } from "./download-segments.ts";
import {
  type IndexedChain,
  convertPosition,
  findPeriodStart,
  getPositionTimes,
  selectRemainingSegments,
} from "./plan-position.ts";
import type { VedetteError } from "../../../base/errors.ts";
import { createIncompleteListingError } from "../check/check-chain.ts";
import { listChainFiles, readChainIndex } from "../format/chain-store.ts";
import { isManifestContinuous, selectContinuousSegments } from "../format/chain-index.ts";
import { getFinalBytes } from "./plan-reading.ts";

export interface ReadRequest extends Omit<DownloadRequest, "store"> {
  /** The advice for a damaged archive, given the last second that is complete (Unix ms), if there is one. */
  adviseOnDamage?: (lastTime: number | null) => Advice;
}

export interface ReadRange {
  from: ChainPosition;
  /** The chains that continue that of `from`; see `followChains`. */
  through?: readonly ArchiveChain[];
  /** Ends with the batch that has the last write of this second (Unix ms). It may have later ones too. */
  until?: number;
}

/** Commands that have matched their checksum, and that continue the previous batch. A transaction can span batches. */
export interface CommandBatch {
  /** Their file in the store, and its size there. */
  file: string;
  storedBytes: number;
  /** The size of the commands, and the position after them. */
  bytes: number;
  end: ChainPosition;
  /** Works until the next batch is requested. See `Download` for the parameter. */
  read(reusesBuffer?: boolean): AsyncIterable<Buffer>;
}

/** The only way to the archive's commands. It remembers the chains' indexes, so that following a chain costs few requests. */
export class ArchiveReader {
  private readonly indexes = new Map<string, IndexedChain>();

  constructor(readonly store: BackupStore) {}

  /**
   * Yields the commands of a range in order, and never one that follows damage.
   *
   * @throws {DamagedBackupError} that names the last complete time, at a missing, repeated, reordered or altered segment
   */
  async *read(
    request: ReadRequest,
    { from, through = [], until = Infinity }: ReadRange,
  ): AsyncGenerator<CommandBatch> {
    const [next, ...later] = through;
    const { chain } = from;
    let { bytes } = from;
    if (bytes !== getFinalBytes(chain)) {
      const index = await this.index(chain);
      const { segments, skippedBytes } = selectRemainingSegments(
        selectSegmentsUpTo(index.segments, until),
        bytes,
      );
      let count = 0;
      try {
        for await (const [{ file, bytes: storedBytes, start, end }, download] of downloadSegments(
          { ...request, store: this.store },
          segments,
        )) {
          const skipped = count++ === 0 ? skippedBytes : 0;
          const size = end - start - skipped;
          yield {
            file,
            storedBytes,
            bytes: size,
            end: { chain, bytes: (bytes += size) },
            read: (reusesBuffer = false) => download.read(skipped, reusesBuffer),
          };
        }
      } catch (error) {
        throw await this.explain(request, index, segments[count]?.file ?? "", error);
      }
      await this.assertReaches(request, index, until);
    }
    if (next === undefined) return;
    this.indexes.delete(chain.id);
    const index = await this.index(next);
    const position = convertPosition({ chain, bytes }, index);
    if (position !== null) return yield* this.read(request, { from: position, through: later, until });
    await this.assertReaches(request, index, Infinity);
    // The last chain may not have stored all the commands that were read from the previous one yet. A later read continues there.
    if (later.length > 0)
      throw new DamagedBackupError(`${request.action}: ${next.id} does not continue ${chain.id}`);
  }

  /** Downloads a chain's base into an existing file. Throws like `read`. */
  async fetchBase(
    request: ReadRequest & Pick<FetchStoredFileRequest, "onBytes">,
    chain: ArchiveChain,
    path: string,
  ): Promise<void> {
    await fetchStoredFile({ ...request, store: this.store }, chain.base, { path, start: 0 }).catch(
      async (error: unknown) => {
        throw await this.explain(request, { chain, segments: [], problem: null }, chain.base.file, error);
      },
    );
  }

  /**
   * Returns the download size and the disk space that a chain needs for a time (Unix ms), including its base. Throws like `read`
   * for the damage that a listing shows, which saves the download of a large base.
   */
  async measure(
    request: ReadRequest,
    chain: ArchiveChain,
    until: number,
  ): Promise<{ storedBytes: number; bytes: number }> {
    const listing = await listChainFiles(this.store, chain.id);
    const index = await this.index(chain, listing);
    const segments = selectSegmentsUpTo(index.segments, until);
    const problem = findFirstSizeProblem([chain.base, ...segments], listing);
    if (problem !== null) throw await this.createDamageError(request, index, problem);
    await this.assertReaches(request, index, until);
    return {
      storedBytes: segments.reduce((sum, { bytes }) => sum + bytes, chain.base.bytes),
      // A segment is on disk twice while it is read.
      bytes:
        chain.base.plainBytes +
        getCommandBytes({ segments }) +
        segments.reduce((most, { start, end }) => Math.max(most, end - start), 0),
    };
  }

  /** See `findPeriodStart`. */
  async seek(chain: ArchiveChain, period: RecoveryWindow): Promise<ChainPosition & { db: number | null }> {
    return findPeriodStart(await this.index(chain), period);
  }

  /** Returns the same position in the chain that continues its own, or null if that one lacks it, or damage makes it uncertain. */
  async convert(position: ChainPosition, next: ArchiveChain): Promise<ChainPosition | null> {
    if (!isManifestContinuous(position.chain)) return null;
    const index = await this.index(next);
    return index.problem === null ? convertPosition(position, index) : null;
  }

  /** See `getPositionTimes`. */
  async getTimes(
    { chain, bytes }: ChainPosition,
    isAtEnd: boolean,
    baseTime?: number,
  ): Promise<ReturnType<typeof getPositionTimes>> {
    return getPositionTimes(await this.index(chain), bytes, isAtEnd, baseTime);
  }

  /** Frees the indexes of all other chains. */
  keepIndexes(ids: readonly string[]): void {
    for (const id of this.indexes.keys()) if (!ids.includes(id)) this.indexes.delete(id);
  }

  /** Reads the index pages only if they have segments that no earlier manifest has listed. */
  private async index(chain: ArchiveChain, listing?: ChainListing): Promise<IndexedChain> {
    const known = this.indexes.get(chain.id);
    if (known?.chain === chain && known.problem === null) return known;
    const pagedCount = chain.paged?.count ?? 0;
    const paged = known?.segments.slice(0, pagedCount) ?? [];
    let index = selectContinuousSegments(chain.id, [...paged, ...chain.segments]);
    if (paged.length < pagedCount || index.problem !== null)
      index = await readChainIndex(
        this.store,
        chain,
        listing ?? (await listChainFiles(this.store, chain.id)),
      );
    this.indexes.set(chain.id, { ...index, chain });
    return { ...index, chain };
  }

  /** Throws if a damaged index ends before the last write of a second (Unix ms). */
  private async assertReaches(request: ReadRequest, index: IndexedChain, until: number): Promise<void> {
    if (index.problem !== null && getLastArchivedCommandTime(index) <= until)
      throw await this.createDamageError(request, index, index.problem);
  }

  /** Returns the error to throw for the failed download of a file. */
  private async explain(
    request: ReadRequest,
    index: IndexedChain,
    file: string,
    error: unknown,
  ): Promise<unknown> {
    if (!(error instanceof DamagedBackupError)) return error;
    return this.createDamageError(request, index, {
      file,
      problem: error instanceof MissingBackupFileError ? "missing" : "checksum",
    });
  }

  private async createDamageError(
    { action, adviseOnDamage }: ReadRequest,
    index: IndexedChain,
    problem: FileProblem,
  ): Promise<VedetteError> {
    const [{ store }, { chain }] = [this, index];
    if (problem.problem === "missing" && (await store.isListingComplete?.()) === false)
      return createIncompleteListingError(action, store, problem.file);
    const damage = toChainDamage(chain, index, problem);
    const otherwise =
      adviseOnDamage?.(findLastIntactTime(chain, damage)) ??
      advise`run ${vedette`backup list`} to see the times that can be restored`;
    return new DamagedBackupError(`${action}: in ${store.location}, ${describeDamage(chain, damage)}`, {
      next: advise`put the file back if you have a copy, or ${otherwise}`,
    });
  }
}
