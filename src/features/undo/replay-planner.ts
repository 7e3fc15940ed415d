import { createRefusalError } from "../../base/errors.ts";
import { escapeName } from "../../base/untrusted-names.ts";
import type { Advice } from "../../base/remedy.ts";
import { isDataWrite } from "../../redis/command-table.ts";
import { formatArchiveTime } from "../archive/archive-chain.ts";
import { getKeyId, getWriteKeys, isFlush, type ArchivedWrite, type KeyRef } from "./archived-writes.ts";
import { hasCarryOverRule, planCarryOver } from "./carry-over.ts";
import { formatUndoMarker, type EarlierUndos } from "./earlier-undos.ts";
import { WriteCounter } from "./write-counter.ts";
import { matchesDatabase, matchesKey, matchesTimeAndCommand, type WriteFilter } from "./write-filter.ts";

type ScriptArgument = string | number | Buffer;

/** The arguments of the replay script. */
export type ScriptCall = readonly [
  operation: string,
  time: number,
  command: string,
  ...args: ScriptArgument[],
];

/** Receives the steps of a replay in order. */
export interface ReplaySink {
  call(call: ScriptCall): void;
  /** Runs a write unchanged. `isTracked` is false if it cannot concern a key that the undo may change. */
  run(write: ArchivedWrite, isTracked: boolean): void;
}

export interface PlannerOptions {
  filter: WriteFilter;
  earlierUndos: EarlierUndos;
  databaseCount: number;
  /** True to carry no later write over. */
  isCopy: boolean;
  refusal: { action: string; next: Advice };
  maxKeys?: number;
}

/**
 * A write that the undone value does not get: one with a carry-over rule or without one, one whose keys are unknown, one
 * in a transaction that is only partly selected, or one that an earlier undo has selected.
 */
type SkipKind = "ruled" | "unruled" | "opaque" | "partial" | "earlier";

/** The most keys that the selected writes may name. Each one takes memory here and in the temporary server. */
export const MAX_SELECTED_KEYS = 5_000_000;
const MAX_EXAMPLES = 10;

/** Turns the archive's writes into the steps that replay them both with and without the selected ones. See `renderReplayScript`. */
export class ReplayPlanner {
  readonly selectedWrites: WriteCounter;
  /** The keys that have several selected writes: their number, and the first few. */
  readonly repeated = { count: 0, examples: [] as KeyRef[] };
  /** The keys that the script may be tracking, each with its number of selected writes. After a selected flush, it may track all matching keys of that database. */
  private readonly trackedKeys = new Map<string, number>();
  private readonly flushedDatabases = new Set<number>();
  private readonly from: number;
  private readonly marker: string;

  constructor(private readonly options: PlannerOptions) {
    this.selectedWrites = new WriteCounter(options.filter);
    this.from = Math.min(options.filter.from, options.earlierUndos.from);
    this.marker = formatUndoMarker(options.filter);
  }

  /**
   * Plans a single write, or the writes of a transaction.
   *
   * @throws {VedetteError} for a write that cannot be replayed exactly, or too many selected keys
   */
  plan(writes: readonly ArchivedWrite[], sink: ReplaySink): void {
    for (const write of writes) this.assertReplayable(write);
    if ((writes[0]?.time ?? 0) < this.from && !this.isTracking) {
      for (const write of writes) sink.run(write, false);
      return;
    }
    const selections = writes.map((write) => this.select(write));
    const isSelected = selections.some(({ isAny }) => isAny);
    const isPartial = !this.options.isCopy && !selections.every(({ isAll }) => isAll);
    // The link needs a counter's value before the transaction, but only a selected write starts to track its keys.
    if (!isSelected) this.planLink(writes, sink, true);
    for (const { write, keys, isAny } of selections)
      if (isFlush(write)) this.planFlush(write, isAny, isPartial, sink);
      else sink.run(write, this.planWrite(write, keys, isPartial, sink));
    if (isSelected) this.planLink(writes, sink, false);
  }

  private get isTracking(): boolean {
    return this.trackedKeys.size + this.flushedDatabases.size > 0;
  }

  private assertReplayable(write: ArchivedWrite): void {
    const { name, info, db, time } = write;
    const problem =
      info === null || !isDataWrite(info)
        ? "which is unknown or does more than change data"
        : db >= this.options.databaseCount || db < 0 || !Number.isInteger(db)
          ? `in database ${db}, which the cluster does not have`
          : name === "swapdb" && time >= this.from
            ? "which an undo cannot follow"
            : null;
    if (problem === null) return;
    const { action, next } = this.options.refusal;
    const when = time < 0 ? "" : ` at ${formatArchiveTime(time)}`;
    throw createRefusalError(
      `${action}: the archive has the command ${escapeName(name.toUpperCase())}${when}, ${problem}`,
      next,
    );
  }

  /** Returns the keys for which a write is selected, and whether it is selected for any and for all of them. */
  private select(write: ArchivedWrite): {
    write: ArchivedWrite;
    keys: KeyRef[];
    isAny: boolean;
    isAll: boolean;
  } {
    const { filter } = this.options;
    // A period such as `10m..now` would otherwise take an earlier undo back.
    const isEarlierUndo = Boolean(write.marker) && filter.commands?.includes("restore") !== true;
    if (isEarlierUndo || !matchesTimeAndCommand(filter, write))
      return { write, keys: [], isAny: false, isAll: false };
    if (isFlush(write)) {
      const isAll = write.name === "flushall" || matchesDatabase(filter, write.db);
      return { write, keys: [], isAny: isAll, isAll };
    }
    const { written } = getWriteKeys(write);
    const keys = written.filter((key) => matchesKey(filter, key));
    // The keys of a repair do not depend on each other.
    return {
      write,
      keys,
      isAny: keys.length > 0,
      isAll: keys.length === written.length || write.marker !== null,
    };
  }

  private planFlush(write: ArchivedWrite, isSelected: boolean, isPartial: boolean, sink: ReplaySink): void {
    const { filter, databaseCount, earlierUndos } = this.options;
    if (isSelected) this.selectedWrites.add(write, null);
    const databases =
      write.name === "flushdb" ? [write.db] : Array.from({ length: databaseCount }, (_, db) => db);
    for (const db of databases) {
      const patterns = isSelected && matchesDatabase(filter, db) ? filter.patterns : [];
      if (patterns.length > 0) this.flushedDatabases.add(db);
      const earlier = earlierUndos.listFlushedNames(write, db);
      for (const name of earlier) this.track({ db, name });
      const kind: SkipKind = isPartial ? "partial" : "ruled";
      sink.call(toCall("flush", write, [db, kind, patterns.length, ...patterns, ...earlier]));
    }
  }

  /** Plans what a write does to the undone values. Returns false if it concerns no tracked key. */
  private planWrite(
    write: ArchivedWrite,
    selected: readonly KeyRef[],
    isPartial: boolean,
    sink: ReplaySink,
  ): boolean {
    const { earlierUndos, isCopy } = this.options;
    const { written, read } = getWriteKeys(write);
    const skip = (keys: readonly KeyRef[], kind: SkipKind): void => {
      if (keys.length > 0)
        sink.call(toCall("skip", write, [kind, ...keys.flatMap((key) => this.track(key))]));
    };
    for (const key of selected) this.countSelectedWrite(write, key);
    const kind = read === null ? "opaque" : hasCarryOverRule(write) ? "ruled" : "unruled";
    skip(selected, isPartial ? "partial" : kind);
    if (selected.length === written.length || isCopy) return selected.length > 0;
    const skippedIds = new Set(selected.map(getKeyId));
    const earlier = written.filter(
      (key) => earlierUndos.selects(write, key) && !skippedIds.has(getKeyId(key)),
    );
    skip(earlier, "earlier");
    for (const key of earlier) skippedIds.add(getKeyId(key));
    const keys =
      read === null
        ? write.command.argv.slice(1).map((name) => ({ db: write.db, name }))
        : [...written, ...read];
    if (!keys.some((key) => this.isTracked(key))) return false;
    this.planLaterWrite(write, (key) => skippedIds.size === 0 || !skippedIds.has(getKeyId(key)), sink);
    return true;
  }

  private planLaterWrite(write: ArchivedWrite, stays: (key: KeyRef) => boolean, sink: ReplaySink): void {
    const { marker } = write;
    if (marker !== null) {
      for (const key of getWriteKeys(write).written.filter(stays)) {
        const isOwn = marker === this.marker;
        const author = isOwn
          ? "own"
          : this.options.earlierUndos.noteRepair(marker, key)
            ? "earlier"
            : "other";
        sink.call(toCall("repair", write, [author, key.db, key.name]));
      }
      return;
    }
    const steps = planCarryOver(write);
    if (Array.isArray(steps)) {
      for (const { key, condition, command } of steps)
        if (stays(key) && this.isTracked(key))
          sink.call(toCall("write", write, [key.db, key.name, condition, ...command]));
      return;
    }
    // Of a command with unknown keys, most arguments are none.
    const isOpaque = getWriteKeys(write).read === null;
    const written = steps.written.filter((key) => stays(key) && (!isOpaque || this.isTracked(key)));
    const keys = [
      ...written.flatMap((key) => this.track(key)),
      ...steps.sources.flatMap(({ db, name }) => [db, name]),
    ];
    sink.call(toCall("copy", write, [steps.condition, written.length, ...keys]));
  }

  /** Links the keys of a transaction, a script or a command, so that they are repaired together or not at all. */
  private planLink(writes: readonly ArchivedWrite[], sink: ReplaySink, withIncrements: boolean): void {
    const [first] = writes;
    if (first === undefined || this.options.isCopy || !this.isTracking || hasIndependentKeys(writes)) return;
    const written = writes.flatMap((write) => getWriteKeys(write).written.map((key) => ({ key, write })));
    if (written.length < 2 || !written.some(({ key }) => this.isTracked(key))) return;
    const args = [...Map.groupBy(written, ({ key }) => getKeyId(key)).values()].flatMap((group) => {
      const increment = withIncrements ? group.reduce((sum, { write }) => sum + getIncrement(write), 0) : 0;
      return group.slice(0, 1).flatMap(({ key }) => [key.db, key.name, increment]);
    });
    sink.call(toCall("link", first, args));
  }

  private countSelectedWrite(write: ArchivedWrite, key: KeyRef): void {
    const { refusal, maxKeys = MAX_SELECTED_KEYS } = this.options;
    this.selectedWrites.add(write, key);
    const id = getKeyId(key);
    const count = (this.trackedKeys.get(id) ?? 0) + 1;
    this.trackedKeys.set(id, count);
    if (count === 2 && ++this.repeated.count <= MAX_EXAMPLES)
      this.repeated.examples.push({ db: key.db, name: Buffer.from(key.name) });
    if (this.trackedKeys.size > maxKeys)
      throw createRefusalError(
        `${refusal.action}: the selected writes name more than ${maxKeys.toLocaleString("en")} keys, which is the limit of one undo`,
        "divide them among several undos with narrower patterns, such as --keys 'cart:[0-4]*' and --keys 'cart:[^0-4]*'",
      );
  }

  /** Returns the key as arguments of the script. */
  private track(key: KeyRef): ScriptArgument[] {
    this.trackedKeys.getOrInsert(getKeyId(key), 0);
    return [key.db, key.name];
  }

  private isTracked(key: KeyRef): boolean {
    return (
      this.trackedKeys.has(getKeyId(key)) ||
      (this.flushedDatabases.has(key.db) && matchesKey(this.options.filter, key))
    );
  }
}

function toCall(
  operation: string,
  { time, name }: ArchivedWrite,
  args: readonly ScriptArgument[],
): ScriptCall {
  return [operation, time, name, ...args];
}

/** A repair's keys are independent, and so are those of deletions, as in a flush, and of a single `MSET`. */
function hasIndependentKeys(writes: readonly ArchivedWrite[]): boolean {
  return (
    writes.some(({ marker }) => marker !== null) ||
    writes.every(
      ({ name }) => name === "del" || name === "unlink" || (name === "mset" && writes.length === 1),
    )
  );
}

function getIncrement({ name, command }: ArchivedWrite): number {
  return name === "incr" ? 1 : name === "incrby" ? Number(command.argv[2]) || 0 : 0;
}
