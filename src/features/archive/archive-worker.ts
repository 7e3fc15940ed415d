import { createInterface } from "node:readline";
import { isDeepStrictEqual } from "node:util";
import { describeError } from "../../base/errors.ts";
import { hasElapsed } from "../../base/time-window.ts";
import { HOUR_MS } from "../../base/units.ts";
import type { Context } from "../../engine/context.ts";
import { ErrorDeduplicator } from "../../engine/supervisor-task.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../state/state-records.ts";
import type { Invocation } from "../../terminal/command.ts";
import type { BackupStore } from "../../data/store/backup-store.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import { loadBackupOwnerIdentity } from "../../data/catalog/backup-ownership.ts";
import { toLowPriorityContext } from "../../terminal/recovery/open-backups.ts";
import { openContext } from "../../terminal/open-context.ts";
import { StoreFullError } from "../../data/store/store-space.ts";
import { archiveAof } from "../../data/archive/write/archive-aof.ts";
import { withArchiveLock } from "../../data/archive/write/archive-run.ts";
import { deleteExpiredChains, recordArchiveGaps } from "../../data/archive/write/archive-upkeep.ts";
import { readAofChainCatalog } from "../../data/archive/format/chain-store.ts";
import { checkArchive, recordArchiveDamage } from "../../data/archive/check/check-archive.ts";

/** The newest chain is checked more often than the others, because the nodes may still have the files to replace it. */
const CHECK_INTERVALS_MS = { newest: HOUR_MS / 6, all: (3 * HOUR_MS) / 4 };

/**
 * Runs the archiver once for each line on stdin, and replies with a line of JSON: null, or why the run failed. Starting a process
 * would cost more than most runs. Between runs, it checks the archive and deletes expired chains. It ends with stdin, so it
 * never outlives the supervisor by more than one run.
 */
export async function runArchiveWorker({ io, options }: Invocation, signal: AbortSignal): Promise<void> {
  io.lowerPriority();
  const stopped = new AbortController();
  const upkeep = new ArchiveUpkeep(AbortSignal.any([signal, stopped.signal]));
  const errors = new ErrorDeduplicator((reason) => io.log(`vedette: ${reason}`));
  let last: { ctx: Context; store: BackupStore } | null = null;
  const runOnce = async (): Promise<void> => {
    // Passwords and addresses can change between two runs.
    const ctx = await toLowPriorityContext(openContext(io, options));
    // A bucket keeps its connections and credentials.
    const { s3 } = ctx.topology.backup;
    const isSameBucket = s3 !== null && isDeepStrictEqual(s3, last?.ctx.topology.backup.s3);
    const store =
      (isSameBucket ? last?.store : null) ??
      (await openBackupStore(ctx, null, process.cwd(), (line) => io.log(line)));
    last = { ctx, store };
    const { newChainReason } = await archiveAof(ctx, store, signal).catch((error: unknown) => {
      last = null;
      // No chain can start in a full store, so only this makes a shorter retention take effect.
      if (error instanceof StoreFullError) upkeep.start(ctx, store, true);
      throw error;
    });
    upkeep.start(ctx, store, newChainReason !== null);
  };
  for await (const _ of createInterface({ input: process.stdin, signal })) {
    const failure = await runOnce().then(() => null, describeError);
    if (failure === null) errors.reset();
    else errors.reportOnce(failure);
    io.out(JSON.stringify(failure));
  }
  stopped.abort();
  await upkeep.running;
}

/** Checks the archive and deletes expired chains in the background. */
class ArchiveUpkeep {
  running: Promise<void> | null = null;
  private startedAt = 0;
  private allCheckedAt = 0;

  constructor(private readonly signal: AbortSignal) {}

  /** Starts the work if it is due or urgent, unless it is running. */
  start(ctx: Context, store: BackupStore, isUrgent: boolean): void {
    const now = ctx.clock.now();
    if (this.running !== null || !(isUrgent || hasElapsed(this.startedAt, CHECK_INTERVALS_MS.newest, now)))
      return;
    this.startedAt = now;
    const report = (error: unknown): void => {
      if (!this.signal.aborted) ctx.report(`could not check or prune the archive: ${describeError(error)}`);
    };
    this.running = this.check(ctx, store, now)
      .catch(report)
      .then(() => deleteExpiredChains(ctx, store, this.signal))
      .catch(report)
      .finally(() => (this.running = null));
  }

  private async check(ctx: Context, store: BackupStore, now: number): Promise<void> {
    const { signal } = this;
    const checksAll = hasElapsed(this.allCheckedAt, CHECK_INTERVALS_MS.all, now);
    const repository = { ctx, store, owner: await loadBackupOwnerIdentity(ctx) };
    const catalog = await readAofChainCatalog(store, repository.owner);
    const maxSegments = checksAll ? Infinity : 1;
    const check = await checkArchive(repository, catalog, { depth: "listing", maxSegments, signal });
    await recordArchiveDamage(repository, catalog.own, check, signal);
    if (!checksAll) return;
    // A chain that was deleted as a whole leaves only a gap. A run may be starting a chain that closes it.
    await withArchiveLock(ctx, signal, async () => {
      const record = await ctx.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
      await recordArchiveGaps(ctx, store, record?.replacedChains ?? []);
    });
    this.allCheckedAt = now;
  }
}
