import { createRefusalError } from "../../base/errors.ts";
import { escapeName } from "../../base/untrusted-names.ts";
import type { Advice } from "../../base/remedy.ts";
import { isDataWrite } from "../../redis/command-table.ts";
import { formatArchiveTime } from "../archive/archive-chain.ts";
import {
  getWriteKeys,
  isFlush,
  isRepair,
  replacesWholeKeys,
  type ArchivedWrite,
  type KeyRef,
} from "./archived-writes.ts";
import type { Doubt } from "./replay-script.ts";
import { WriteCounter } from "./write-counter.ts";
import { matchesDatabase, matchesKey, matchesTimeAndCommand, type WriteFilter } from "./write-filter.ts";

/** The arguments of the replay script: an operation, a database, and the operation's own. */
export type ScriptCall = readonly [operation: string, db: number, ...args: (string | number | Buffer)[]];

/** Receives the steps of a replay in order. */
export interface ReplaySink {
  call(call: ScriptCall): void;
  /** Runs a write unchanged. `isTracked` is false if it cannot concern a key that the undo may change. */
  run(write: ArchivedWrite, isTracked: boolean): void;
}

type Selection = "all" | "part" | "none";

const MAX_EXAMPLES = 10;

/** Turns the archive's writes into the steps that replay them both with and without the selected ones. See `renderReplayScript`. */
export class ReplayPlanner {
  readonly selectedWrites: WriteCounter;
  /** The databases that have tracked keys. */
  readonly databases = new Set<number>();
  /** The keys that have several selected writes: their number, and the first few. */
  readonly repeated = { count: 0, examples: [] as KeyRef[] };
  /** The keys that the script may be tracking, each with its number of selected writes. After a selected flush, it may track all matching keys of that database. */
  private readonly trackedKeys = new Map<string, number>();
  private readonly flushedDatabases = new Set<number>();

  constructor(
    private readonly filter: WriteFilter,
    private readonly databaseCount: number,
    private readonly refusal: { action: string; next: Advice },
  ) {
    this.selectedWrites = new WriteCounter(filter);
  }

  /**
   * Plans a single write, or the writes of a transaction.
   *
   * @throws {VedetteError} for a write that cannot be replayed exactly
   */
  plan(writes: readonly ArchivedWrite[], sink: ReplaySink): void {
    for (const write of writes) this.assertReplayable(write);
    if ((writes[0]?.time ?? 0) < this.filter.from && this.databases.size === 0) {
      for (const write of writes) sink.run(write, false);
      return;
    }
    const selections = writes.map((write) => this.select(write));
    const isWhole = selections.every((selection) => selection === "all");
    for (const [index, write] of writes.entries()) {
      const isSelected = selections[index] !== "none";
      if (isFlush(write)) this.planFlush(write, isSelected ? (isWhole ? "skip" : "partial") : "apply", sink);
      else if (isSelected) this.planSelectedWrite(write, isWhole, sink);
      else sink.run(write, this.databases.size > 0 && this.planOtherWrite(write, sink));
    }
  }

  private assertReplayable(write: ArchivedWrite): void {
    const { name, info, db, time } = write;
    const problem =
      info === null || !isDataWrite(info)
        ? "which is unknown or does more than change data"
        : db >= this.databaseCount || db < 0 || !Number.isInteger(db)
          ? `in database ${db}, which the cluster does not have`
          : name === "swapdb" && time >= this.filter.from
            ? "which an undo cannot follow"
            : null;
    if (problem === null) return;
    const { action, next } = this.refusal;
    const when = time < 0 ? "" : ` at ${formatArchiveTime(time)}`;
    throw createRefusalError(
      `${action}: the archive has the command ${escapeName(name.toUpperCase())}${when}, ${problem}`,
      next,
    );
  }

  private select(write: ArchivedWrite): Selection {
    const { filter } = this;
    if (!matchesTimeAndCommand(filter, write)) return "none";
    if (isFlush(write))
      return write.name === "flushall" || matchesDatabase(filter, write.db) ? "all" : "none";
    const { written } = getWriteKeys(write);
    const matching = written.filter((key) => matchesKey(filter, key)).length;
    return matching === 0 ? "none" : matching === written.length ? "all" : "part";
  }

  private planFlush(write: ArchivedWrite, mode: "skip" | "partial" | "apply", sink: ReplaySink): void {
    if (mode !== "apply") this.selectedWrites.add(write, null);
    const databases =
      write.name === "flushdb" ? [write.db] : Array.from({ length: this.databaseCount }, (_, db) => db);
    for (const db of databases) {
      const isSelected = mode !== "apply" && matchesDatabase(this.filter, db);
      if (isSelected) for (const set of [this.databases, this.flushedDatabases]) set.add(db);
      sink.call(["flush", db, isSelected ? mode : "apply", this.filter.pattern]);
    }
  }

  private planSelectedWrite(write: ArchivedWrite, isWhole: boolean, sink: ReplaySink): void {
    const matching = getWriteKeys(write).written.filter((key) => matchesKey(this.filter, key));
    for (const key of matching) this.countSelectedWrite(write, key);
    if (!isWhole) this.planOtherWrite(write, sink);
    for (const [db, keys] of Map.groupBy(matching, (key) => key.db)) {
      const names = keys.map((key) => this.track(key));
      sink.call(isWhole ? ["skip", db, ...names] : ["doubt", db, "partial" satisfies Doubt, ...names]);
    }
    sink.run(write, true);
  }

  private countSelectedWrite(write: ArchivedWrite, key: KeyRef): void {
    this.selectedWrites.add(write, key);
    const id = getKeyId(key);
    const count = (this.trackedKeys.get(id) ?? 0) + 1;
    this.trackedKeys.set(id, count);
    if (count === 2 && ++this.repeated.count <= MAX_EXAMPLES)
      this.repeated.examples.push({ db: key.db, name: Buffer.from(key.name) });
  }

  /** Plans what a write that stays does to the tracked keys. Returns false if it concerns none. */
  private planOtherWrite(write: ArchivedWrite, sink: ReplaySink): boolean {
    const { name, db, time, command } = write;
    const { written, read } = getWriteKeys(write);
    const keys =
      read === null ? command.argv.slice(1).map((arg) => ({ db, name: arg })) : [...written, ...read];
    const tracked = keys.filter((key) => this.isTracked(key));
    const [first] = written;
    if (first === undefined || tracked.length === 0) return false;
    const endOfSecond = time + 1_000;
    if (read === null)
      sink.call(["mix", db, tracked.length, ...tracked.flatMap((key) => [key.db, key.name])]);
    else if (isRepair(write)) sink.call(["repair", db, first.name]);
    else if (replacesWholeKeys(write)) {
      // The master writes the expiry of a key as a deletion.
      const mayBeExpiry = keys.length === 1 && (name === "del" || name === "unlink");
      sink.call(["replace", db, mayBeExpiry ? endOfSecond : 0, ...tracked.map((key) => key.name)]);
    } else if (keys.length === 1)
      sink.call(["write", db, endOfSecond, first.name, name.split("|")[0] ?? "", ...command.argv.slice(1)]);
    else {
      for (const key of written) this.track(key);
      sink.call(["mix", db, written.length, ...keys.flatMap((key) => [key.db, key.name])]);
    }
    return true;
  }

  private track(key: KeyRef): Buffer {
    this.trackedKeys.getOrInsert(getKeyId(key), 0);
    this.databases.add(key.db);
    return key.name;
  }

  private isTracked(key: KeyRef): boolean {
    return (
      this.trackedKeys.has(getKeyId(key)) ||
      (this.flushedDatabases.has(key.db) && matchesKey(this.filter, key))
    );
  }
}

const getKeyId = ({ db, name }: KeyRef): string => `${db}:${name.toString("latin1")}`;
