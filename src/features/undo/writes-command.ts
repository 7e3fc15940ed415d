import { createRefusalError, UsageError } from "../../base/errors.ts";
import { advise, setting, vedette } from "../../base/remedy.ts";
import { fetchCommandTable } from "../../engine/node-command-table.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, createStopAbortSignal, printJson } from "../../terminal/io.ts";
import {
  formatArchiveTime,
  formatWindow,
  getArchiveEnd,
  listArchiveGaps,
  listRecoveryWindows,
  type ArchiveChain,
  type RecoveryWindow,
} from "../../data/archive/format/archive-chain.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import { openLowPriorityBackupContext } from "../../terminal/recovery/open-backups.ts";
import type { ArchivedWrite } from "./archived-writes.ts";
import type { KeyRef } from "../../data/commands/command-keys.ts";
import { readOwnChains } from "../../data/archive/read/own-chains.ts";
import { dividePeriod, type ChainPeriod } from "../../data/archive/read/plan-reading.ts";
import { formatWrite, renderWriteCounts } from "./render-writes.ts";
import { WriteCounter } from "./write-counter.ts";
import { assertKnownCommands, parseWriteFilter } from "./write-filter.ts";
import { formatWriteJson, toWriteCountsJson } from "./writes-json.ts";
import { withUnlockedTempDir } from "../../runtimes/shared/node-data/work-dir.ts";
import { type OnWrite, scanWrites } from "./scan-writes.ts";

const ACTION = "reading the archive's writes";
const DEFAULT_PERIOD = ["10m", "0s"] as const;

/** Implements `vedette backup writes`: counts or lists the archive's writes. It changes nothing. */
export async function runBackupWritesCommand({ io, options }: Invocation): Promise<number> {
  const { since, until, list: isListing = false, values: withValues = false, json: isJson = false } = options;
  if (withValues && !isListing) throw new UsageError(`${ACTION}: --values requires --list`);
  if (until !== undefined && since === undefined) throw new UsageError(`${ACTION}: --until requires --since`);
  const requested = parseWriteFilter(
    [[since ?? DEFAULT_PERIOD[0], until ?? DEFAULT_PERIOD[1]]],
    options,
    Date.now(),
  );
  const { ctx, store, owner } = await openLowPriorityBackupContext(io, options);
  const identities = readAgeIdentities(ctx.topology, options.identity ?? null);
  const chains = await readOwnChains({ store, owner });
  const parts = dividePeriod(chains, requested);
  const filter = { ...requested, ...requireArchivedPeriod(parts, chains, store.location) };
  const table = await fetchCommandTable(ctx, ACTION);
  assertKnownCommands(filter, table);
  const gaps = listArchiveGaps(chains, ctx.clock.now()).filter(
    (gap) => gap.until > filter.from && gap.from < filter.until,
  );
  for (const gap of gaps)
    io.log(`warning: the writes from ${formatWindow(gap)} are missing from the archive, or have later times`);
  if (requested.until > filter.until && filter.until >= (getArchiveEnd(chains) ?? 0) - 1_000)
    io.log(`the archive ends at ${formatArchiveTime(filter.until)}`);
  // A list ends when its reader, such as `head`, has closed the pipe.
  const signal = isListing ? createStopAbortSignal() : createInterruptAbortSignal(io, ACTION);
  const scan = (onWrite: OnWrite, afterChunk: () => void): Promise<void> =>
    withUnlockedTempDir(ctx.topology, async (dir) => {
      const request = { store, identities, action: ACTION, signal, dir };
      for await (const _ of scanWrites(request, parts, table, filter, onWrite)) afterChunk();
    });
  if (isListing) {
    const format = isJson ? formatWriteJson : formatWrite;
    const lines: string[] = [];
    try {
      await scan(
        (write, keys) => lines.push(format(write, keys, withValues)),
        () => lines.length > 0 && io.out(lines.splice(0).join("\n")),
      );
    } catch (error) {
      if (!signal.aborted) throw error;
    }
    return 0;
  }
  const counter = new WriteCounter(filter);
  const count = (write: ArchivedWrite, keys: readonly KeyRef[]): void => {
    if (keys.length === 0) counter.add(write, null);
    for (const key of keys) counter.add(write, key);
  };
  await scan(count, () => signal.throwIfAborted());
  const counts = toWriteCountsJson(ctx.topology.name, filter, gaps, counter);
  if (isJson) printJson(io, counts);
  else io.out(renderWriteCounts(counts, io.colors));
  return 0;
}

/** Returns the first and last second that the archive has of a period, or throws if it has none. */
function requireArchivedPeriod(
  parts: readonly ChainPeriod[],
  chains: readonly ArchiveChain[],
  location: string,
): RecoveryWindow {
  const [first, last] = [parts[0], parts.at(-1)];
  if (first !== undefined && last !== undefined) return { from: first.from, until: last.until };
  if (chains.length === 0)
    throw createRefusalError(
      `${ACTION}: ${location} has no archive of this cluster`,
      advise`set ${setting("backup.pointInTime", "true")} to archive future writes`,
    );
  throw createRefusalError(
    `${ACTION}: the archive does not cover that period`,
    advise`run ${vedette`backup archive`} to archive the latest writes, or choose a time from ${listRecoveryWindows(chains).map(formatWindow).join(", or from ")}`,
  );
}
