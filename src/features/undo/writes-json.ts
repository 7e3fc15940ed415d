import { isUtf8 } from "node:buffer";
import type { JsonHeader } from "../../base/json-header.ts";
import { escapeKeyName, escapeName } from "../../base/untrusted-names.ts";
import {
  formatArchiveTime,
  toWindowJson,
  type RecoveryWindow,
} from "../../data/archive/format/archive-chain.ts";
import type { ArchivedWrite } from "./archived-writes.ts";
import type { KeyRef } from "../../data/commands/command-keys.ts";
import { findBursts, findRuns, type Burst, type WriteCounter, type WriteGroup } from "./write-counter.ts";

/** The number of writes of one command to keys with the same prefix. */
export interface WriteGroupJson extends Pick<WriteGroup, "db" | "prefix" | "writes"> {
  /** In uppercase. The archive has the effect of some commands instead, such as `PEXPIREAT` for `EXPIRE`. */
  command: string;
  /** The second of the first write. */
  first: string;
  /** The second of the last write. */
  last: string;
}

interface BurstJson {
  from: string;
  until: string;
  writes: number;
}

/** The output of `vedette backup writes --json`. */
export interface WriteCountsJson extends JsonHeader {
  /** The first second that the archive has of the period. */
  from: string;
  /** The last second that the archive has of the period. */
  until: string;
  /** The periods whose writes are missing, or have later times. */
  gaps: { from: string; until: string }[];
  intervalSeconds: number;
  /** The largest group comes first. */
  groups: (WriteGroupJson & {
    /** The writes in each interval, starting at `from`. */
    counts: number[];
    /** The periods in which the group had far more writes than usual, oldest first. For a command without keys, all of its periods. */
    bursts: BurstJson[];
    /** The period with the highest rate, if that was far above the usual one. */
    burst: BurstJson | null;
  })[];
}

/** A line of `vedette backup writes --list --json`. */
export interface WriteLineJson {
  /** The second of the write. */
  time: string;
  db: number;
  command: string;
  /** The matching keys that the command has written, with the escapes of `redis-cli`. */
  keys: string[];
  /** With `--values`: the complete arguments. */
  arguments?: string[];
  /** With `--values`, if an argument is not UTF-8. */
  argumentsBase64?: string[];
}

export const formatCommand = (name: string): string => escapeName(name.replace("|", " ").toUpperCase());

export function toWriteGroupJson({ db, command, prefix, writes, first, last }: WriteGroup): WriteGroupJson {
  return {
    db,
    command: formatCommand(command),
    prefix,
    writes,
    first: formatArchiveTime(first),
    last: formatArchiveTime(last),
  };
}

/** Returns the output of `vedette backup writes --json`. */
export function toWriteCountsJson(
  cluster: string,
  period: RecoveryWindow,
  gaps: readonly RecoveryWindow[],
  counter: WriteCounter,
): WriteCountsJson {
  const { intervalMs, intervalCount } = counter;
  const groups = counter.list().map((group) => {
    const counts = Array.from({ length: intervalCount }, (_, interval) => group.counts.get(interval) ?? 0);
    const toJson = ({ firstInterval, lastInterval, writes }: Burst): BurstJson => ({
      from: formatArchiveTime(Math.max(group.first, period.from + firstInterval * intervalMs)),
      until: formatArchiveTime(Math.min(group.last, period.from + (lastInterval + 1) * intervalMs - 1)),
      writes,
    });
    const bursts = findBursts(counts);
    const [busiest] = bursts.toSorted((a, b) => b.peak - a.peak);
    return {
      ...toWriteGroupJson(group),
      counts,
      bursts: (group.prefix === null ? findRuns(counts, 0) : bursts).map(toJson),
      burst: busiest === undefined ? null : toJson(busiest),
    };
  });
  const [from, until] = [formatArchiveTime(period.from), formatArchiveTime(period.until)];
  return {
    schema: 1,
    cluster,
    from,
    until,
    gaps: gaps.map(toWindowJson),
    intervalSeconds: intervalMs / 1000,
    groups,
  };
}

/** Formats a write as a line of `vedette backup writes --list --json`. */
export function formatWriteJson(write: ArchivedWrite, keys: readonly KeyRef[], withValues: boolean): string {
  const args = listArguments(write);
  return JSON.stringify({
    time: formatArchiveTime(write.time),
    db: write.db,
    command: formatCommand(write.name),
    keys: keys.map(({ name }) => escapeKeyName(name)),
    ...(withValues && { arguments: args.map(String) }),
    ...(withValues &&
      !args.every((arg) => isUtf8(arg)) && { argumentsBase64: args.map((arg) => arg.toString("base64")) }),
  } satisfies WriteLineJson);
}

export const listArguments = ({ name, command }: ArchivedWrite): Buffer[] =>
  command.argv.slice(name.includes("|") ? 2 : 1);
