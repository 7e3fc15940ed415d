import { toNamePattern } from "../../base/untrusted-names.ts";
import { KeyGrouper } from "../../cluster/key-groups/key-grouper.ts";
import type { RecoveryWindow } from "../../data/archive/format/archive-chain.ts";
import type { ArchivedWrite } from "./archived-writes.ts";
import type { KeyRef } from "../../data/commands/command-keys.ts";

/** The writes of one command to keys whose names have the same fixed parts. Times are in Unix ms. */
export interface WriteGroup {
  db: number;
  command: string;
  /** A pattern such as `cart:*:items`, or null for a command without keys. */
  prefix: string | null;
  /** A command counts once for each of its keys. */
  writes: number;
  first: number;
  last: number;
  /** The writes by the number of their interval. */
  counts: Map<number, number>;
}

interface CountedGroup extends WriteGroup {
  /** One of the group's key names. */
  example: string;
  /** The writes that the grouper has not seen yet. */
  newWrites: number;
}

const MAX_INTERVALS = 600;
/** Words in key names, such as user names, create a group each. They are merged whenever there are this many. */
const MAX_GROUPS = 2_000;
/** The grouper treats a name with more keys than this no differently. */
const MAX_EXAMPLES = 50;

/** Counts writes over time by database, command and key prefix, in bounded memory. */
export class WriteCounter {
  /** A whole number of seconds, in ms. */
  readonly intervalMs: number;
  readonly intervalCount: number;
  private readonly grouper = new KeyGrouper();
  private groups = new Map<string, CountedGroup>();
  private mergeAt = MAX_GROUPS;
  /** Consecutive commands often write the same key, and finding its pattern is the main cost. */
  private lastKey = { name: "", pattern: "" };

  constructor(private readonly period: RecoveryWindow) {
    const seconds = (period.until - period.from) / 1000 + 1;
    this.intervalMs = Math.ceil(seconds / MAX_INTERVALS) * 1000;
    this.intervalCount = Math.ceil((seconds * 1000) / this.intervalMs);
  }

  /** Counts a write to one key, or with null a write without keys. */
  add({ name: command, time, db: commandDb }: ArchivedWrite, key: KeyRef | null): void {
    const example = key?.name.toString() ?? "";
    if (example !== this.lastKey.name) this.lastKey = { name: example, pattern: toNamePattern(example) };
    const [db, prefix] = key === null ? [commandDb, null] : [key.db, this.lastKey.pattern];
    const id = getGroupId({ db, command, prefix });
    let group = this.groups.get(id);
    if (group === undefined) {
      group = {
        db,
        command,
        prefix,
        example,
        writes: 0,
        newWrites: 0,
        first: time,
        last: time,
        counts: new Map(),
      };
      this.groups.set(id, group);
    }
    const interval = Math.floor((time - this.period.from) / this.intervalMs);
    group.counts.set(interval, (group.counts.get(interval) ?? 0) + 1);
    group.writes++;
    group.newWrites++;
    group.last = time;
    if (this.groups.size > this.mergeAt) this.mergeGroups();
  }

  /** Returns the groups, the largest first. */
  list(): WriteGroup[] {
    this.mergeGroups();
    return [...this.groups.values()].toSorted((a, b) => b.writes - a.writes);
  }

  /** Merges the groups that a key census would show as one. */
  private mergeGroups(): void {
    const toKey = ({ db, example }: CountedGroup) => ({ database: db, type: "", name: example });
    for (const group of this.groups.values()) {
      const examples = group.prefix === null ? 0 : Math.min(group.newWrites, MAX_EXAMPLES);
      const key = {
        ...toKey(group),
        bytes: group.newWrites / examples,
        bytesWithoutTtl: 0,
        bytesWithFieldTtl: 0,
      };
      for (let count = 0; count < examples; count++) this.grouper.add(key);
      group.newWrites = 0;
    }
    this.grouper.listGroups();
    const merged = new Map<string, CountedGroup>();
    for (const group of this.groups.values()) {
      if (group.prefix !== null) group.prefix = this.grouper.findPattern(toKey(group));
      const target = merged.getOrInsert(getGroupId(group), group);
      if (target === group) continue;
      target.writes += group.writes;
      target.first = Math.min(target.first, group.first);
      target.last = Math.max(target.last, group.last);
      for (const [interval, count] of group.counts)
        target.counts.set(interval, (target.counts.get(interval) ?? 0) + count);
    }
    this.groups = merged;
    this.mergeAt = Math.max(MAX_GROUPS, 2 * merged.size);
  }
}

const getGroupId = ({ db, command, prefix }: Pick<WriteGroup, "db" | "command" | "prefix">): string =>
  `${db} ${command}${prefix === null ? "" : ` ${prefix}`}`;

/** The intervals in which a group had far more writes than usual. */
export interface Burst {
  firstInterval: number;
  lastInterval: number;
  writes: number;
  /** The writes of its busiest interval. */
  peak: number;
}

const MIN_BURST_WRITES = 20;
/** A burst's busiest interval has at least this many times the usual writes, and each other one `BURST_EDGE_FACTOR`. */
const BURST_FACTOR = 10;
const BURST_EDGE_FACTOR = 3;

/** Returns the runs of intervals that stand out, oldest first. They are only a hint for the operator. */
export function findBursts(counts: readonly number[]): Burst[] {
  const usual = counts.toSorted((a, b) => a - b)[Math.floor(counts.length / 2)] ?? 0;
  return findRuns(counts, BURST_EDGE_FACTOR * Math.max(usual, 1)).filter(
    ({ peak }) => peak >= Math.max(MIN_BURST_WRITES, BURST_FACTOR * usual),
  );
}

/** Returns the runs of consecutive intervals that each have more than `quietCount` writes, oldest first. */
export function findRuns(counts: readonly number[], quietCount: number): Burst[] {
  const runs: Burst[] = [];
  for (const [interval, count] of counts.entries()) {
    if (count <= quietCount) continue;
    const run = runs.at(-1);
    if (run?.lastInterval === interval - 1)
      Object.assign(run, {
        lastInterval: interval,
        writes: run.writes + count,
        peak: Math.max(run.peak, count),
      });
    else runs.push({ firstInterval: interval, lastInterval: interval, writes: count, peak: count });
  }
  return runs;
}
