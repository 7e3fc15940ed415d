import { VedetteError } from "../../errors.ts";
import type { CommandTable } from "../../redis/command-table.ts";
import type { ClusterStore } from "../../runtimes/cluster-store.ts";
import {
  getLostCommandsBlob,
  deleteLostWritesEntry,
  saveLostWrites,
  type lostWritesSchema,
} from "../../runtimes/lost-writes.ts";
import { AofScanner, getCommandName } from "../backup/archive/aof-format.ts";
import { isDataCommand } from "./parting.ts";
import { findReplayKeys, isDrillWrite } from "./written-keys.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";

/** A write that is kept. */
export interface StoredCommand {
  db: number;
  /** Each no longer than was asked for. */
  words: Buffer[];
  /** Wall clock ms, of the second; null where the node did not write down its time. */
  time: number | null;
}

export async function assertLostWritesStored(
  store: ClusterStore,
  { id }: Pick<lostWritesSchema, "id">,
): Promise<void> {
  if (await getLostCommandsBlob(store, { id }).exists()) return;
  throw new VedetteError(`reading the lost writes ${id}: they are not kept any more`, {
    next: `if vedette status still tells of them: vedette lost-writes ${id} --forget`,
  });
}

/** Without what drills have written. @param keep of each word: bytes */
export async function* readStoredCommands(
  store: ClusterStore,
  entry: Pick<lostWritesSchema, "id" | "commands">,
  maxArgBytes: number,
): AsyncGenerator<StoredCommand> {
  if (entry.commands === null) return;
  await assertLostWritesStored(store, entry);
  let parsed: StoredCommand[] = [];
  const scan = new AofScanner({
    maxArgBytes,
    onCommand: (command) => {
      const { db, words, time } = command;
      if (isDataCommand(command) && !isDrillWrite(command))
        parsed.push({ db: db ?? 0, words, time: time === null ? null : time * 1000 });
    },
  });
  for await (const chunk of getLostCommandsBlob(store, entry).read()) {
    scan.push(chunk);
    yield* parsed;
    parsed = [];
    if (scan.parseError !== null)
      throw new VedetteError(
        `reading the lost writes ${entry.id}: the file is damaged after byte ${scan.completeBytes}`,
        {
          next: `vedette lost-writes ${entry.id} --export FILE saves the writes before the damage; --forget deletes them all`,
        },
      );
  }
}

/** Has `scan` read `chunks`, and hands them on but for a last command that is half (its process was killed) and for what is damaged. */
export async function* filterCompleteCommands(
  chunks: AsyncIterable<Buffer>,
  scan: AofScanner,
): AsyncGenerator<Buffer> {
  const pending: Buffer[] = [];
  let consumedBytes = 0;
  for await (const chunk of chunks) {
    scan.push(chunk);
    const completeBytes = Math.max(0, scan.completeBytes - consumedBytes);
    consumedBytes += chunk.length;
    if (completeBytes > 0) yield* [...pending.splice(0), chunk.subarray(0, completeBytes)];
    if (scan.parseError !== null) return;
    pending.push(chunk.subarray(completeBytes));
  }
}

/** Commands that are run together: one write, or a transaction. */
export interface ReplayUnit {
  commands: StoredCommand[];
  keys: string[];
  /** The names of its commands that `--apply` must not run. One such command excludes the whole unit. */
  unsupported: string[];
  bytes: number;
}

/** A transaction without an end was never done, either (aof.c, loadSingleAppendOnlyFile). */
export async function* groupIntoReplayUnits(
  commands: AsyncIterable<StoredCommand>,
  table: CommandTable,
): AsyncGenerator<ReplayUnit> {
  let transaction: StoredCommand[] | null = null;
  for await (const command of commands) {
    const name = getCommandName(command);
    if (name === "multi") transaction = [];
    else if (name === "exec") {
      if (transaction !== null && transaction.length > 0) yield createReplayUnit(transaction, table);
      transaction = null;
    } else if (transaction === null) yield createReplayUnit([command], table);
    else transaction.push(command);
  }
}

function createReplayUnit(commands: StoredCommand[], table: CommandTable): ReplayUnit {
  const keysByCommand = commands.map((command) => findReplayKeys(table, command));
  const keys = [...new Set(keysByCommand.flatMap((each) => each ?? []))];
  const unsupported = commands.filter((_, index) => keysByCommand[index] === null).map(getCommandName);
  const bytes = commands.flatMap(({ words }) => words).reduce((sum, { length }) => sum + length, 0);
  return { commands, keys, unsupported, bytes };
}

/** Encodes a unit in AOF format, with a `SELECT` before each command. */
export function encodeReplayUnit({ commands }: ReplayUnit): Buffer {
  const writes = commands.flatMap(({ db, words }) => [["SELECT", String(db)], words]);
  return Buffer.concat(
    (commands.length > 1 ? [["MULTI"], ...writes, ["EXEC"]] : writes).map(encodeRespCommand),
  );
}

/** Keeps no more than `units` of the writes of `entry`, from when they have ended. */
export async function replaceStoredCommands(
  store: ClusterStore,
  entry: lostWritesSchema,
  units: AsyncIterable<ReplayUnit>,
): Promise<void> {
  const remaining = { ...entry, commands: 0, bytes: 0 };
  async function* chunks(): AsyncGenerator<Buffer> {
    for await (const unit of units) {
      const chunk = encodeReplayUnit(unit);
      remaining.commands += unit.commands.length;
      remaining.bytes += chunk.length;
      yield chunk;
    }
  }
  await getLostCommandsBlob(store, entry).write(chunks());
  await (remaining.commands === 0 ? deleteLostWritesEntry(store, entry) : saveLostWrites(store, remaining));
}

/** One failover, and its writes as far as they are shown. */
export interface LostWritesListing {
  entry: lostWritesSchema;
  commands: { time: number | null; db: number; command: string; keys: string[]; argv: string[] }[];
}

/** `vedette lost-writes --json`. */
export function toLostWritesJson(
  cluster: string,
  listings: readonly LostWritesListing[],
  includeValues: boolean,
) {
  return {
    schema: 1,
    cluster,
    lostWrites: listings.map(({ entry: { schema: _stored, ...entry }, commands }) => ({
      ...entry,
      writes: commands.map(({ argv, ...command }) => ({
        ...command,
        ...(includeValues && { arguments: argv.slice(1) }),
      })),
    })),
  };
}
