import { pollUntil } from "../../base/clock.ts";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { createRefusalError, VedetteError } from "../../base/errors.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import type { Context } from "../../engine/context.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../state/state-records.ts";
import { archiveAof } from "../../data/archive/write/archive-aof.ts";
import {
  findAofChainsCoveringTime,
  formatArchiveTime,
  formatWindow,
  getCommandBytes,
  listRecoveryWindows,
  hasWholeSecond,
  type ArchiveChain,
  type ChainPosition,
} from "../../data/archive/format/archive-chain.ts";
import { readAofChainManifest } from "../../data/archive/format/chain-store.ts";
import type { BackupRepository } from "../../data/catalog/backup-catalog.ts";
import type { FetchStoredFileRequest } from "../../data/store/checked-download.ts";
import { readOwnChains } from "../../data/archive/read/own-chains.ts";
import { findReplayPath, followChains } from "../../data/archive/read/plan-reading.ts";
import { formatKeyRestore, type WriteFilter } from "./write-filter.ts";
import { ArchiveReader, type ReadRequest } from "../../data/archive/read/archive-reader.ts";

export interface ArchiveRequest extends BackupRepository, FetchStoredFileRequest {
  ctx: Context;
  filter: WriteFilter;
  /** A dry run archives nothing, so it ends with the writes that the archive already has. */
  isDryRun: boolean;
  /** A private directory for the downloads and the temporary server. */
  dir: string;
}

/** How long to wait until the archive has the whole last second of the period, in ms. A dry run waits for the supervisor. */
const PERIOD_END_TIMEOUT_MS = 15_000;
/** A move to another node would end the history that the undo replays. */
const ARCHIVE_OPTIONS = { keepsNode: true };

/** Reads the archive's commands without a gap, from the base file before a period up to the present. */
export class ArchiveFollower {
  private readonly reader: ArchiveReader;
  private position: ChainPosition;

  private constructor(
    private readonly request: ArchiveRequest,
    /** The chain whose base file precedes the commands. */
    readonly firstChain: ArchiveChain,
    /** The chain that was read last, and those that follow it. */
    private path: ArchiveChain[],
    /** What the operator can do instead of the undo. */
    readonly alternative: Advice,
  ) {
    this.reader = new ArchiveReader(request.store);
    this.position = { chain: firstChain, bytes: 0 };
  }

  /**
   * Archives the latest writes, and selects the chains.
   *
   * @throws {VedetteError} if the archive cannot be replayed exactly from before the period until now
   */
  static async open(request: ArchiveRequest): Promise<ArchiveFollower> {
    const { action, filter } = request;
    const activeId = await waitForPeriod(request);
    const chains = await readOwnChains(request);
    const alternative = adviseOnKeyRestore(chains, filter);
    const path = findReplayPath(chains, filter.from, activeId);
    const before = formatArchiveTime(filter.from - 1_000);
    if (path?.[0] === undefined)
      throw createRefusalError(
        chains.some((chain) => hasWholeSecond(chain, filter.from - 1_000))
          ? `${action}: the archive cannot be replayed exactly from ${before} until now, because the archived node has restarted or resynchronized since, or the archive has moved to another node`
          : `${action}: the archive does not cover ${before}, the second before the period; it covers ${listRecoveryWindows(chains).map(formatWindow).join(", and ") || "no time yet"}`,
        alternative,
      );
    if (!path.some((chain) => hasWholeSecond(chain, filter.until)))
      throw createRefusalError(
        `${action}: the archive has no exact times around ${formatArchiveTime(filter.until)}, because its node was behind the master`,
        advise`end the period at a time from ${vedette`backup list`}, or ${alternative}`,
      );
    return new ArchiveFollower(request, path[0], path, alternative);
  }

  /** The size of the selected chains' commands. */
  get commandBytes(): number {
    return this.path.reduce((sum, chain) => sum + getCommandBytes(chain), 0);
  }

  /** Archives the latest writes. Throws if they do not continue the commands that have been read. */
  async refresh(): Promise<void> {
    const { ctx, store, signal } = this.request;
    const { chain: activeId } = await archiveAof(ctx, store, signal, ARCHIVE_OPTIONS);
    const lastId = this.position.chain.id;
    const chains =
      lastId === activeId ? [await readAofChainManifest(store, activeId)] : await readOwnChains(this.request);
    const readable = chains.filter((chain) => chain !== null);
    const last = readable.find(({ id }) => id === lastId);
    const path = last === undefined ? null : followChains(readable, last, activeId);
    if (path === null)
      throw new VedetteError("the archive has started a new chain that does not continue the replayed one");
    this.path = path;
  }

  /** Yields the bytes of the commands that have not been read yet. */
  async *readNewCommands(): AsyncGenerator<Buffer> {
    const [chain = this.position.chain, ...through] = this.path;
    for await (const batch of this.reader.read(this.readRequest, {
      from: { ...this.position, chain },
      through,
    })) {
      yield* batch.read();
      this.position = batch.end;
      this.path = this.path.slice(this.path.indexOf(batch.end.chain));
    }
  }

  /** Downloads the base file that precedes the commands into an existing file. */
  fetchBase(path: string): Promise<void> {
    return this.reader.fetchBase(this.readRequest, this.firstChain, path);
  }

  private get readRequest(): ReadRequest {
    return { ...this.request, adviseOnDamage: () => this.alternative };
  }
}

/** Returns the ID of the active chain, once the archive has the period's last second. */
async function waitForPeriod({
  ctx,
  store,
  signal,
  action,
  filter,
  isDryRun,
}: ArchiveRequest): Promise<string> {
  const findChain = async (): Promise<string | null> => {
    if (!isDryRun) await archiveAof(ctx, store, signal, ARCHIVE_OPTIONS);
    const record = await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
    return (record?.restorableUntil ?? 0) >= filter.until + 1_000 ? (record?.chain ?? null) : null;
  };
  const timeoutMs = stretchTimeout(PERIOD_END_TIMEOUT_MS);
  const activeId = await pollUntil(findChain, { timeoutMs, intervalMs: 500, signal });
  signal.throwIfAborted();
  if (activeId !== null) return activeId;
  throw createRefusalError(
    `${action}: the archive does not have all writes of ${formatArchiveTime(filter.until)} yet`,
    advise`run ${vedette`backup archive`} and then the command again, or end the period earlier`,
  );
}

function adviseOnKeyRestore(chains: readonly ArchiveChain[], filter: WriteFilter): Advice {
  const before = filter.from - 1_000;
  const restore = formatKeyRestore(
    filter,
    findAofChainsCoveringTime(chains, before).length > 0 ? before : null,
  );
  return advise`run ${restore} to copy the missing keys back, with --before-flush after a flush; --overwrite also replaces the changed keys, without their later writes`;
}
