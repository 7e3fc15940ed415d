import type { Socket } from "node:net";
import { promisify } from "node:util";
import { readPersists, type Persist } from "../../data/commands/dropped-persists.ts";
import type { ArchiveChain, ChainPosition } from "../../data/archive/format/archive-chain.ts";
import { readStoredFile } from "../../data/store/checked-download.ts";
import { createInlineCommandSearch } from "../../data/scratch/inline-commands.ts";
import { FIRST_OFFSET, formatReplicationId } from "./replication-id.ts";
import { type CommandRules, readScreenedCommands, screenCommands } from "./screen-commands.ts";
import type { ArchiveReader, ReadRequest } from "../../data/archive/read/archive-reader.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";

/** Where a session gets its files. */
export type FeedSource = Omit<ReadRequest, "signal"> & { store: BackupStore };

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
    private readonly getSource: () => FeedSource,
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
   * Sends the commands that the node lacks, each batch after it has been screened. After an error, the connection stays
   * usable, and the next call continues at the same place.
   *
   * @param beforeBatch throws to stop
   */
  async sendCommands(
    reader: ArchiveReader,
    chain: ArchiveChain,
    rules: CommandRules,
    beforeBatch: () => Promise<void>,
  ): Promise<void> {
    const request = { ...this.getSource(), signal: this.closed.signal };
    await beforeBatch(); // Otherwise each retry for a full node would download the next segments again.
    for await (const batch of reader.read(request, { from: { chain, bytes: this.sentBytes } })) {
      await beforeBatch();
      const screened = await screenCommands(batch, this.isInTransaction, rules);
      try {
        for await (const chunk of readScreenedCommands(batch, screened)) await this.write(chunk);
      } catch (error) {
        this.close(); // The node may have a part of a command.
        throw error;
      }
      if (screened.committedEnd !== null) this.committedBytes = this.sentBytes + screened.committedEnd;
      this.sentBytes += screened.end;
      this.isInTransaction = screened.isInTransaction;
      if (screened.hasPersist)
        this.persists.push(...(await Array.fromAsync(readPersists(readScreenedCommands(batch, screened)))));
      if (screened.problem !== null) throw screened.problem;
    }
  }
}
