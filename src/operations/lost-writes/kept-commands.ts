import { VedetteError } from "../../errors.ts";
import type { CommandTable } from "../../redis/command-table.ts";
import type { ClusterStore } from "../../runtimes/cluster-store.ts";
import { commandsOf, forgetLostWrites, noteLostWrites, type LostWrites } from "../../runtimes/lost-writes.ts";
import { AofScan, nameOf } from "../backup/archive/aof-format.ts";
import { isData } from "./parting.ts";
import { findReplayKeys, isPractice } from "./written-keys.ts";
import { encoded } from "../../redis/replication-stream.ts";

/** A write that is kept. */
export interface KeptCommand {
  db: number;
  /** Each no longer than was asked for. */
  words: Buffer[];
  /** Wall clock ms, of the second; null where the node did not write down its time. */
  time: number | null;
}

export async function assertKept(store: ClusterStore, { id }: Pick<LostWrites, "id">): Promise<void> {
  if (await commandsOf(store, { id }).exists()) return;
  throw new VedetteError(`reading the lost writes ${id}: they are not kept any more`, {
    next: `if vedette status still tells of them: vedette lost-writes ${id} --forget`,
  });
}

/** Without what drills have written. @param keep of each word: bytes */
export async function* keptCommands(
  store: ClusterStore,
  entry: Pick<LostWrites, "id" | "commands">,
  keep: number,
): AsyncGenerator<KeptCommand> {
  if (entry.commands === null) return;
  await assertKept(store, entry);
  let found: KeptCommand[] = [];
  const scan = new AofScan({
    keep,
    command: (command) => {
      const { db, words, time } = command;
      if (isData(command) && !isPractice(command))
        found.push({ db: db ?? 0, words, time: time === null ? null : time * 1000 });
    },
  });
  for await (const chunk of commandsOf(store, entry).read()) {
    scan.push(chunk);
    yield* found;
    found = [];
    if (scan.damage !== null)
      throw new VedetteError(
        `reading the lost writes ${entry.id}: the file is damaged after byte ${scan.whole}`,
        {
          next: `vedette lost-writes ${entry.id} --export FILE saves the writes before the damage; --forget deletes them all`,
        },
      );
  }
}

/** Has `scan` read `chunks`, and hands them on but for a last command that is half (its process was killed) and for what is damaged. */
export async function* wholeCommands(chunks: AsyncIterable<Buffer>, scan: AofScan): AsyncGenerator<Buffer> {
  const begun: Buffer[] = [];
  let before = 0;
  for await (const chunk of chunks) {
    scan.push(chunk);
    const whole = Math.max(0, scan.whole - before);
    before += chunk.length;
    if (whole > 0) yield* [...begun.splice(0), chunk.subarray(0, whole)];
    if (scan.damage !== null) return;
    begun.push(chunk.subarray(whole));
  }
}

/** Commands that are run together: one write, or a transaction. */
export interface Unit {
  commands: KeptCommand[];
  keys: string[];
  /** The names of its commands that `--apply` must not run. One such command excludes the whole unit. */
  unsupported: string[];
  bytes: number;
}

/** A transaction without an end was never done, either (aof.c, loadSingleAppendOnlyFile). */
export async function* unitsOf(
  commands: AsyncIterable<KeptCommand>,
  table: CommandTable,
): AsyncGenerator<Unit> {
  let transaction: KeptCommand[] | null = null;
  for await (const command of commands) {
    const name = nameOf(command);
    if (name === "multi") transaction = [];
    else if (name === "exec") {
      if (transaction !== null && transaction.length > 0) yield unitOf(transaction, table);
      transaction = null;
    } else if (transaction === null) yield unitOf([command], table);
    else transaction.push(command);
  }
}

function unitOf(commands: KeptCommand[], table: CommandTable): Unit {
  const found = commands.map((command) => findReplayKeys(table, command));
  const keys = [...new Set(found.flatMap((each) => each ?? []))];
  const unsupported = commands.filter((_, at) => found[at] === null).map(nameOf);
  const bytes = commands.flatMap(({ words }) => words).reduce((sum, { length }) => sum + length, 0);
  return { commands, keys, unsupported, bytes };
}

/** Encodes a unit in AOF format, with a `SELECT` before each command. */
export function encodeUnit({ commands }: Unit): Buffer {
  const writes = commands.flatMap(({ db, words }) => [["SELECT", String(db)], words]);
  return Buffer.concat((commands.length > 1 ? [["MULTI"], ...writes, ["EXEC"]] : writes).map(encoded));
}

/** Keeps no more than `units` of the writes of `entry`, from when they have ended. */
export async function keepOnly(
  store: ClusterStore,
  entry: LostWrites,
  units: AsyncIterable<Unit>,
): Promise<void> {
  const rest = { ...entry, commands: 0, bytes: 0 };
  async function* chunks(): AsyncGenerator<Buffer> {
    for await (const unit of units) {
      const chunk = encodeUnit(unit);
      rest.commands += unit.commands.length;
      rest.bytes += chunk.length;
      yield chunk;
    }
  }
  await commandsOf(store, entry).write(chunks());
  await (rest.commands === 0 ? forgetLostWrites(store, entry) : noteLostWrites(store, rest));
}

/** One failover, and its writes as far as they are shown. */
export interface ShownEntry {
  entry: LostWrites;
  commands: { time: number | null; db: number; command: string; keys: string[]; words: string[] }[];
}

/** `vedette lost-writes --json`. */
export function lostWritesJson(cluster: string, shown: readonly ShownEntry[], values: boolean) {
  return {
    schema: 1,
    cluster,
    lostWrites: shown.map(({ entry: { schema: _stored, ...entry }, commands }) => ({
      ...entry,
      writes: commands.map(({ words, ...command }) => ({
        ...command,
        ...(values && { arguments: words.slice(1) }),
      })),
    })),
  };
}
