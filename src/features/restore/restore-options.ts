import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { isDateAlone, parseTimeArgument } from "../../terminal/time-options.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import { assertInBackupStore } from "./open-source-backups.ts";

/** The name of the source for `--to-time latest`, until it is resolved to a time. */
export const ARCHIVE_END = "the end of the archive";

/** Throws a `UsageError` if the options belong to different modes of `restore`. */
export function assertSingleMode(options: CliOptions): void {
  const {
    keys,
    commit,
    rollback,
    resume,
    inspect,
    node,
    ignoreCapacity,
    overwrite,
    db,
    lostWrites,
    beforeFlush,
  } = options;
  const fullRestoreOptions = keys === undefined ? {} : { node, "ignore-capacity": ignoreCapacity };
  const modes = Object.entries({ keys, commit, rollback, resume, inspect, ...fullRestoreOptions }).filter(
    ([, value]) => value !== undefined,
  );
  if (modes.length > 1)
    throw new UsageError(`restoring: ${modes.map(([name]) => `--${name}`).join(" and ")} cannot be combined`);
  const next = "pass a pattern in quotes, such as --keys 'user:*'";
  const flushOptions = inspect === true && beforeFlush === true ? {} : { db, "before-flush": beforeFlush };
  const [keyOption] =
    Object.entries({ overwrite, "lost-writes": lostWrites, ...flushOptions }).find(
      ([, value]) => value !== undefined,
    ) ?? [];
  if (keys === undefined && keyOption !== undefined)
    throw new UsageError(`restoring: --${keyOption} requires --keys`, { next });
  if (options.fromCluster !== undefined && (commit ?? rollback ?? resume) !== undefined)
    throw new UsageError(
      "restoring: --from-cluster cannot be combined with --commit, --rollback or --resume",
    );
  const undoOptions = { command: options.command, accept: options.accept, "into-db": options.intoDb };
  for (const [name, value] of Object.entries(undoOptions))
    if (value !== undefined) throw new UsageError(`restoring: --${name} requires --undo`);
  if (beforeFlush === true && options.toTime === undefined)
    throw new UsageError("restoring: --before-flush requires --to-time");
}

/**
 * Returns the backup ID or the point in time to restore, in the format that the restore's state record uses.
 */
export function resolveSourceName(id: string | undefined, options: CliOptions): string {
  const { toTime } = options;
  if (id !== undefined) assertInBackupStore(id, options);
  if (toTime === undefined) {
    if (id !== undefined) return id;
    throw new UsageError("restoring: no backup was specified", {
      next: advise`pass a backup ID (see ${vedette`backup list`}), \`latest\` for the newest verified backup, or the path of a dump.rdb`,
    });
  }
  const activity = `reading --to-time ${toTime}`;
  if (id !== undefined)
    throw new UsageError(
      `${activity}: this option restores from the AOF archive and cannot be combined with a backup ID; remove ${id}, or put the time in quotes if it contains a space`,
    );
  if (toTime.trim() === "latest") return ARCHIVE_END;
  // The end of the day would include a mistake of that day, and its start would drop the day's writes.
  if (isDateAlone(toTime))
    throw new UsageError(`${activity}: a date alone could mean the start or the end of that day`, {
      next: `add the time, such as ${toTime.trim()}T00:00 or ${toTime.trim()}T23:59:59`,
    });
  const time = parseTimeArgument(toTime, Date.now());
  if (time === null)
    throw new UsageError(
      `${activity}: the value must be a time (2026-01-31T12:00:03Z; local time if it has no zone), a duration (10m for 10 minutes ago) or latest`,
    );
  return formatArchiveTime(time);
}
