import type { SlowCommand } from "../../../cluster/status/diagnostic-data.ts";

/** Faster commands do not add up, because a node serves its other clients in time between them (ms). */
const MIN_COMMAND_MS = 100;
/** The slow log has whole seconds, so consecutive commands can seem this far apart (ms). */
const MAX_PAUSE_MS = 1_000;

/** Consecutive calls of one command by one connection. `time` is the end of the last one, and `ms` the sum. */
export interface BlockingCommand extends SlowCommand {
  count: number;
  /** The start of the first call, by the same clock as `time`. */
  startedAt: number;
}

/**
 * Returns the commands of a slow log that blocked the node for at least `minMs`, alone or in a pipeline or loop. The longest
 * comes first, so a script comes before the command in it.
 */
export function findBlockingCommands(log: readonly SlowCommand[], minMs: number): BlockingCommand[] {
  const runs: BlockingCommand[] = [];
  for (const entry of log.filter(({ ms }) => ms >= MIN_COMMAND_MS).toSorted((a, b) => a.time - b.time)) {
    const startedAt = entry.time - entry.ms; // an entry has the time at which its command ended
    const run = runs.findLast(({ command, client }) => command === entry.command && client === entry.client);
    if (run === undefined || startedAt - run.time > MAX_PAUSE_MS)
      runs.push({ ...entry, count: 1, startedAt });
    else Object.assign(run, { time: entry.time, ms: run.ms + entry.ms, count: run.count + 1 });
  }
  return runs
    .filter(({ ms, time, startedAt }) => ms >= minMs && ms >= (time - startedAt) / 2)
    .sort((a, b) => b.ms - a.ms);
}
