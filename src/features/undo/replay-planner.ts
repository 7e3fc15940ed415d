import { createRefusalError } from "../../base/errors.ts";
import { escapeName } from "../../base/untrusted-names.ts";
import type { Advice } from "../../base/remedy.ts";
import { isDataWrite } from "../../redis/command-table.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import { getWriteKeys, isFlush, type ArchivedWrite } from "./archived-writes.ts";
import { getKeyId, parseKeyId, type KeyRef } from "../../data/commands/command-keys.ts";
import { hasCarryOverRule, planCarryOver } from "./carry-over.ts";
import { formatUndoMarker, selectsRepairs, UndoHistory, type EarlierUndos } from "./earlier-undos.ts";
import type { Flush } from "./generations.ts";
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
  /** The markers of undos whose repairs do not count, because this one or another has corrected them. */
  replacedUndos: ReadonlySet<string>;
  /** True to carry no later write over. */
  isCopy: boolean;
  refusal: { action: string; next: Advice };
  maxKeys?: number;
}

/** A selected write: one with a carry-over rule or without one, one whose keys are unknown, or one in a partly selected transaction. */
type SkipKind = "ruled" | "unruled" | "opaque" | "partial";

/** What this undo, or an earlier one, selects of a transaction. */
interface Selection {
  filter: WriteFilter;
  isOwn: boolean;
  /** The keys of each selected write. A flush has none. */
  keys: Map<ArchivedWrite, KeyRef[]>;
  isPartial: boolean;
}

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
  /** The selected flushes. */
  readonly flushes: Flush[] = [];
  readonly history = new UndoHistory();
  private readonly filters: readonly WriteFilter[];
  private readonly from: number;
  private readonly marker: string;
  /** True once a write may have given a field a TTL. Other archives are spared a script call for each `HINCRBY`. */
  private hasFieldTtls = false;

  constructor(private readonly options: PlannerOptions) {
    this.selectedWrites = new WriteCounter(options.filter);
    this.filters = [options.filter, ...options.earlierUndos.values()];
    this.from = Math.min(...this.filters.map(({ from }) => from));
    this.marker = formatUndoMarker(options.filter);
  }

  /** Notes that an undo or a key restore has run. */
  noteMarker(marker: string): void {
    if (this.isTracking) this.history.note(marker);
  }

  /** Returns the other undos that may concern the tracked keys. */
  listEarlierUndos(): EarlierUndos {
    const concerns = (filter: WriteFilter): boolean =>
      this.flushedDatabases.size > 0 ||
      this.trackedKeys.keys().some((id) => matchesKey(filter, parseKeyId(id)));
    return new Map(
      this.history.undos.entries().filter(([marker, filter]) => marker !== this.marker && concerns(filter)),
    );
  }

  /**
   * Plans a single write, or the writes of a transaction.
   *
   * @throws {VedetteError} for a write that cannot be replayed exactly, or too many selected keys
   */
  plan(writes: readonly ArchivedWrite[], sink: ReplaySink): void {
    for (const write of writes) this.assertReplayable(write);
    if ((writes[0]?.time ?? 0) < this.from && !this.isTracking) {
      for (const write of writes) this.runWrite(write, false, sink);
      return;
    }
    const selections = this.filters.flatMap((filter) => this.select(filter, writes) ?? []);
    // The link needs a counter's value before the transaction, but only a selected write starts to track its keys.
    const isLinked = selections.length === 0 && this.planLink(writes, "later", sink);
    for (const write of writes)
      if (isFlush(write)) this.planFlush(write, selections, sink);
      else this.runWrite(write, this.planWrite(write, selections, isLinked, sink), sink);
    if (selections.length > 0)
      this.planLink(writes, writes.every(isBlindWrite) ? "selected" : "coupled", sink);
  }

  private get isTracking(): boolean {
    return this.trackedKeys.size + this.flushedDatabases.size > 0;
  }

  /** Runs a write, and checks the hash fields that it needs. Redis before 8.4 can hide them during the load (see expired-fields.ts). */
  private runWrite(write: ArchivedWrite, isTracked: boolean, sink: ReplaySink): void {
    const { name, db, command } = write;
    const expectFields = (fields: readonly Buffer[]): void =>
      sink.call(toCall("expectFields", write, [db, command.argv[1] ?? "", ...fields]));
    const required = listRequiredFields(write);
    if (required.length > 0) expectFields(required);
    sink.run(write, isTracked);
    if (name === "hpersist") sink.call(toCall("persisted", write, [db, ...command.argv.slice(1)]));
    else if (name === "hpexpireat" || name === "hsetex") this.hasFieldTtls = true;
    else if (name === "hincrby" && this.hasFieldTtls) expectFields(command.argv.slice(2, 3));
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

  /** Returns null if a filter selects none of the writes. */
  private select(filter: WriteFilter, writes: readonly ArchivedWrite[]): Selection | null {
    const keys: Selection["keys"] = new Map();
    let isPartial = false;
    for (const write of writes) {
      const { written } = getWriteKeys(write);
      const isMatch = matchesTimeAndCommand(filter, write) && (!write.marker || selectsRepairs(filter));
      const matching = isMatch ? written.filter((key) => matchesKey(filter, key)) : [];
      const isFlushMatch =
        isMatch && isFlush(write) && (write.name === "flushall" || matchesDatabase(filter, write.db));
      if (isFlushMatch || matching.length > 0) keys.set(write, matching);
      // The keys of a repair do not depend on each other.
      isPartial ||= write.marker === null && (!keys.has(write) || matching.length < written.length);
    }
    const isOwn = filter === this.options.filter;
    return keys.size === 0 ? null : { filter, isOwn, keys, isPartial: isPartial && !this.options.isCopy };
  }

  private planFlush(write: ArchivedWrite, selections: readonly Selection[], sink: ReplaySink): void {
    const selecting = selections.filter(({ keys }) => keys.has(write));
    if (selecting.some(({ isOwn }) => isOwn)) {
      this.selectedWrites.add(write, null);
      this.flushes.push({ name: write.name, db: write.db, time: write.time });
    }
    const { databaseCount, isCopy } = this.options;
    const databases =
      write.name === "flushdb" ? [write.db] : Array.from({ length: databaseCount }, (_, db) => db);
    for (const db of databases) {
      const inDatabase = selecting.filter(({ filter }) => matchesDatabase(filter, db));
      for (const { filter, isOwn, isPartial } of inDatabase) {
        this.flushedDatabases.add(db);
        const kind: SkipKind = isPartial ? "partial" : "ruled";
        sink.call(toCall("spare", write, [kind, Number(isOwn), db, ...filter.patterns]));
      }
      sink.call(toCall("flush", write, [db, Number(isCopy || inDatabase.some(({ isOwn }) => isOwn))]));
    }
  }

  /** Plans what a write does to the undone values. Returns false if it concerns no tracked key. */
  private planWrite(
    write: ArchivedWrite,
    selections: readonly Selection[],
    isLinked: boolean,
    sink: ReplaySink,
  ): boolean {
    const { written, read } = getWriteKeys(write);
    const skippedIds = new Set<string>();
    for (const { keys, isOwn, isPartial } of selections) {
      const selected = (keys.get(write) ?? []).filter(
        (key) => isOwn || (matchesKey(this.options.filter, key) && !skippedIds.has(getKeyId(key))),
      );
      if (selected.length === 0) continue;
      for (const key of selected) skippedIds.add(getKeyId(key));
      if (isOwn) for (const key of selected) this.countSelectedWrite(write, key);
      const kind: SkipKind = isPartial
        ? "partial"
        : read === null
          ? "opaque"
          : hasCarryOverRule(write)
            ? "ruled"
            : "unruled";
      sink.call(toCall("skip", write, [kind, Number(isOwn), ...selected.flatMap((key) => this.track(key))]));
    }
    const stays = (key: KeyRef): boolean => skippedIds.size === 0 || !skippedIds.has(getKeyId(key));
    if (this.options.isCopy || !written.some(stays)) return skippedIds.size > 0;
    const keys =
      read === null
        ? write.command.argv.slice(1).map((name) => ({ db: write.db, name }))
        : [...written, ...read];
    if (!keys.some((key) => this.isTracked(key))) return false;
    if (write.marker === null) this.planLaterWrite(write, stays, isLinked, sink);
    else {
      const { earlierUndos, replacedUndos } = this.options;
      const isKnown = earlierUndos.has(write.marker) || replacedUndos.has(write.marker);
      const author = write.marker === this.marker ? "own" : isKnown ? "earlier" : "other";
      for (const { db, name } of written) sink.call(toCall("repair", write, [author, db, name]));
    }
    return true;
  }

  private planLaterWrite(
    write: ArchivedWrite,
    stays: (key: KeyRef) => boolean,
    isLinked: boolean,
    sink: ReplaySink,
  ): void {
    const steps = planCarryOver(write, isLinked);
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

  /**
   * Links the keys of a transaction, a script or a command, so that they are repaired together or not at all. Returns
   * false if it has no such keys.
   *
   * @param kind `coupled` for selected writes that belong together like a transfer, so that no key may stay replaced
   */
  private planLink(
    writes: readonly ArchivedWrite[],
    kind: "later" | "selected" | "coupled",
    sink: ReplaySink,
  ): boolean {
    const [first] = writes;
    if (first === undefined || this.options.isCopy || !this.isTracking || hasIndependentKeys(writes))
      return false;
    const written = writes.flatMap((write) => getWriteKeys(write).written.map((key) => ({ key, write })));
    if (written.length < 2 || !written.some(({ key }) => this.isTracked(key))) return false;
    const groups = [...Map.groupBy(written, ({ key }) => getKeyId(key)).values()];
    const args = groups.flatMap((group) => {
      const increment = group.reduce((sum, { write }) => sum + getIncrement(write), 0);
      return group.slice(0, 1).flatMap(({ key }) => [key.db, key.name, increment]);
    });
    if (groups.length > 1) sink.call(toCall("link", first, [kind, ...args]));
    return groups.length > 1;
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

/** Returns the fields that an `HSETEX` with `FXX` has found, or none for any other write. */
function listRequiredFields({ name, command: { argv } }: ArchivedWrite): Buffer[] {
  if (name !== "hsetex") return [];
  const start = argv.findIndex((arg, index) => index > 1 && String(arg).toLowerCase() === "fields") + 2;
  const end = start + 2 * Number(argv[start - 1]);
  const options = [...argv.slice(2, start - 2), ...argv.slice(end)];
  if (!options.some((arg) => String(arg).toLowerCase() === "fxx")) return [];
  return argv.slice(start, end).filter((_, index) => index % 2 === 0);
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

/** Returns true for a write whose result does not depend on the previous value. */
const isBlindWrite = ({ name }: ArchivedWrite): boolean =>
  /^(?:h?m?set|del|unlink|pexpireat|persist)$/.test(name);

function getIncrement({ name, command }: ArchivedWrite): number {
  return name === "incr" ? 1 : name === "incrby" ? Number(command.argv[2]) || 0 : 0;
}
