import { rm } from "node:fs/promises";
import type { Socket } from "node:net";
import { join } from "node:path";
import { randomUUID } from "node:crypto";
import { promisify } from "node:util";
import { readPersists, type Persist } from "../../data/commands/dropped-persists.ts";
import type { ArchiveChain, ChainSegment, ChainPosition } from "../../data/archive/format/archive-chain.ts";
import {
  fetchStoredFile,
  readStoredFile,
  type FetchStoredFileRequest,
} from "../../data/store/checked-download.ts";
import { createInlineCommandSearch } from "../../data/scratch/inline-commands.ts";
import { readFileChunks } from "../../base/file-chunks.ts";
import { selectRemainingSegments, type IndexedChain } from "../../data/archive/read/plan-position.ts";
import { FIRST_OFFSET, formatReplicationId } from "./replication-id.ts";
import { screenSegment, type CommandRules } from "./screen-commands.ts";
import { StandbyProblemError } from "./standby-problem.ts";

/**
 * A quiet source has thousands of small segments, whose time is mostly the store's latency. Beyond the next segment, the
 * size bounds the memory of the downloads.
 */
const PREFETCH = { segments: 16, bytes: 4 * 1024 * 1024 };

/** Where a session gets its files. */
export interface SegmentSource extends Omit<FetchStoredFileRequest, "signal"> {
  /** A private directory for downloaded segments. */
  dir: string;
}

/** One replication connection, over which a node receives one chain. */
export class FeedSession {
  /** The bytes of the chain's commands that have been sent, and the end of the last complete transaction in them. */
  sentBytes: number;
  committedBytes: number;
  readonly chainId: string;
  /** The `HPERSIST` commands that have been sent, until the feeder has checked their effect. */
  readonly persists: Persist[][] = [];
  private isInTransaction = false;
  private readonly closed = new AbortController();
  private readonly write: (data: Buffer | string) => Promise<void>;

  constructor(
    private readonly socket: Socket,
    private readonly getSource: () => SegmentSource,
    { chain, bytes }: ChainPosition,
  ) {
    [this.chainId, this.sentBytes, this.committedBytes] = [chain.id, bytes, bytes];
    this.write = promisify((data: Buffer | string, done: (error?: Error | null) => void) =>
      socket.write(data, done),
    );
    socket.once("close", () => this.closed.abort());
  }

  get isClosed(): boolean {
    return this.socket.destroyed;
  }

  close(): void {
    this.socket.destroy();
  }

  /** Accepts a partial resync. The node adopts the ID, which is a new one if it has changed to the next chain. */
  resume(chain: ArchiveChain, offset: number): Promise<void> {
    return this.write(`+CONTINUE ${formatReplicationId(chain, offset - this.sentBytes)}\r\n`);
  }

  /**
   * Sends a chain's base as a full resync. The node keeps its data until it has the last byte, which follows the checksum.
   *
   * @param checkHeader throws to refuse the file
   * @param checkCommands runs before a part that may be a command is sent, and throws to refuse the file
   */
  async sendBase(
    chain: ArchiveChain,
    checkHeader: (header: Buffer) => void,
    checkCommands: () => Promise<void>,
  ): Promise<void> {
    const mayHaveCommand = createInlineCommandSearch();
    let held: Buffer | null = null;
    for await (const chunk of readStoredFile(
      { ...this.getSource(), signal: this.closed.signal },
      chain.base,
    )) {
      if (held === null) checkHeader(chunk);
      if (mayHaveCommand(chunk)) await checkCommands();
      const id = held === null ? formatReplicationId(chain, FIRST_OFFSET) : "";
      await this.write(held ?? `+FULLRESYNC ${id} ${FIRST_OFFSET}\r\n$${chain.base.plainBytes}\r\n`);
      held = chunk;
    }
    await this.write(held ?? "");
  }

  /**
   * Sends the segments that the node lacks, each after its checksum and its commands have been checked. After an error,
   * the connection stays usable, and the next call continues at the same place.
   *
   * @param beforeSegment throws to stop
   */
  async sendSegments(
    index: IndexedChain,
    rules: CommandRules,
    beforeSegment: () => Promise<void>,
  ): Promise<void> {
    const { segments, skippedBytes } = selectRemainingSegments(index.segments, this.sentBytes);
    const source = this.getSource();
    const done = new AbortController();
    const signal = AbortSignal.any([this.closed.signal, done.signal]);
    const downloads = new Map<ChainSegment, { path: string; finished: Promise<void> }>();
    const download = (segment: ChainSegment): { path: string; finished: Promise<void> } =>
      downloads.getOrInsertComputed(segment, () => {
        const path = join(source.dir, randomUUID());
        const expected = { ...segment, plainBytes: segment.end - segment.start };
        const finished = fetchStoredFile({ ...source, signal }, expected, { path });
        finished.catch(() => {}); // The error is thrown when the segment's turn comes.
        return { path, finished };
      });
    try {
      for (const [number, segment] of segments.entries()) {
        await beforeSegment();
        const { path, finished } = download(segment);
        await finished;
        let bytes = 0;
        for (const next of segments.slice(number + 1, number + PREFETCH.segments)) {
          if (bytes < PREFETCH.bytes) download(next);
          bytes += next.end - next.start;
        }
        await this.sendFile({ path, name: segment.file }, number === 0 ? skippedBytes : 0, rules);
        await rm(path);
        downloads.delete(segment);
      }
    } finally {
      done.abort();
      for (const { path, finished } of downloads.values())
        await finished.catch(() => {}).then(() => rm(path, { force: true }));
    }
    if (index.damage !== null) throw new StandbyProblemError("damage", index.damage);
  }

  private async sendFile(
    file: { path: string; name: string },
    start: number,
    rules: CommandRules,
  ): Promise<void> {
    const { end, committedEnd, isInTransaction, hasPersist, problem } = await screenSegment(
      file,
      { start, isInTransaction: this.isInTransaction },
      rules,
    );
    try {
      for await (const chunk of readFileChunks(file.path, start, end)) await this.write(chunk);
    } catch (error) {
      this.close(); // The node may have a part of a command.
      throw error;
    }
    if (committedEnd !== null) this.committedBytes = this.sentBytes + committedEnd - start;
    this.sentBytes += end - start;
    this.isInTransaction = isInTransaction;
    if (hasPersist)
      this.persists.push(...(await Array.fromAsync(readPersists(readFileChunks(file.path, start, end)))));
    if (problem !== null) throw problem;
  }
}
