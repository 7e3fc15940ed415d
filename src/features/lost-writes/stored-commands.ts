import { isUtf8 } from "node:buffer";
import type { JsonHeader } from "../../base/json-header.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, toSuggestedAction, vedette } from "../../base/remedy.ts";
import { findRedisCommandInfo, type RedisCommandTable } from "../../redis/command-table.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import {
  getLostCommandsBlob,
  deleteLostWritesEntry,
  saveLostWrites,
  type LostWrites,
} from "../../state/lost-writes-store.ts";
import { AofScanner, getCommandName } from "../../data/commands/aof-scanner.ts";
import { isDataCommand } from "../../data/commands/locate-divergence.ts";
import { ALL_KEYS, type ReplayCandidate } from "./replay-decision.ts";
import { findAffectedKeys, findExpiryTime, findKeysIfReplayable, isDrillWrite } from "./written-keys.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import type { LossAnswer } from "./list-answers.ts";
import {
  type TransactionPart,
  UnitCollector,
  isTransactionBoundary,
} from "../../data/commands/transactions.ts";

/** A lost write command as read from the store. */
export interface LostWriteCommand {
  db: number;
  /** The command name and arguments, each truncated to the length that the caller requested. */
  argv: Buffer[];
  /**
   * Time of the write (Unix ms, with a precision of one second), or null if the node did not record
   * timestamps.
   */
  time: number | null;
  part: TransactionPart;
}

/**
 * Reads the commands of a lost-writes entry, omitting those written by drills.
 * @param maxArgBytes the length to which each argument is truncated, in bytes
 * @throws {VedetteError} if the file is missing or damaged
 */
export async function* readLostWriteCommands(
  store: ClusterStore,
  { id }: Pick<LostWrites, "id">,
  maxArgBytes: number,
): AsyncGenerator<LostWriteCommand> {
  const blob = getLostCommandsBlob(store, { id });
  if (!(await blob.exists()))
    throw new VedetteError(`reading the lost writes ${id}: the saved writes no longer exist`, {
      next: advise`if ${vedette`lost-writes`} still lists them, run ${vedette`acknowledge ${id} --reason TEXT --delete`}`,
    });
  const damagedAt = yield* parseWriteCommands(blob.read(), maxArgBytes);
  if (damagedAt !== null)
    throw new VedetteError(`reading the lost writes ${id}: the file is corrupt after byte ${damagedAt}`, {
      next: advise`run ${vedette`lost-writes ${id} --export FILE`} to export the writes before that byte, or ${vedette`acknowledge ${id} --reason TEXT --delete`} to delete all of them`,
    });
}

/**
 * Yields the writes in an AOF, omitting those of drills.
 * @returns the byte offset at which damaged data ended the scan, or null
 */
export async function* parseWriteCommands(
  chunks: AsyncIterable<Buffer>,
  maxArgBytes: number,
): AsyncGenerator<LostWriteCommand, number | null> {
  const parsed: LostWriteCommand[] = [];
  const scan = new AofScanner({
    maxArgBytes,
    onCommand: (command) => {
      const { db, argv, time, part } = command;
      if (isDataCommand(command) && !isDrillWrite(command))
        parsed.push({ db: db ?? 0, argv, time: time === null ? null : time * 1000, part });
    },
  });
  for await (const chunk of chunks) {
    scan.push(chunk);
    yield* parsed.splice(0);
    if (scan.parseError !== null) return scan.completeBytes;
  }
  return null;
}

/**
 * Feeds `chunks` to `scan` and yields only the bytes of complete commands. Drops a truncated last command,
 * which a killed process leaves, and stops at the first damaged data.
 */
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

/** Commands that must be replayed together: a single write or a transaction. */
export interface ReplayUnit extends ReplayCandidate {
  commands: LostWriteCommand[];
  bytes: number;
}

/** Groups commands into single writes and complete transactions. */
export async function* groupIntoReplayUnits(
  commands: AsyncIterable<LostWriteCommand>,
  table: RedisCommandTable,
): AsyncGenerator<ReplayUnit> {
  const units = new UnitCollector<LostWriteCommand>();
  for await (const command of commands) {
    const unit = units.add(command.part, isTransactionBoundary(command.part) ? null : command);
    if (unit !== null) yield createReplayUnit(unit, table);
  }
}

function createReplayUnit(commands: LostWriteCommand[], table: RedisCommandTable): ReplayUnit {
  const keysByCommand = commands.map((command) => findKeysIfReplayable(table, command));
  const keys = [...new Set(keysByCommand.flatMap((each) => each ?? []))];
  const unsupported = commands.filter((_, index) => keysByCommand[index] === null);
  const unsupportedScopes = unsupported.flatMap(
    (command) =>
      findAffectedKeys(table, command) ??
      (findRedisCommandInfo(table, command.argv)?.name === "flushdb" ? String(command.db) : ALL_KEYS),
  );
  const bytes = commands.flatMap(({ argv }) => argv).reduce((sum, { length }) => sum + length, 0);
  const expiries = commands.flatMap((command, index) => {
    const [at, expiring] = [findExpiryTime(command), keysByCommand[index] ?? []];
    if (at === null) return [];
    const isWrittenAgain = keysByCommand.some(
      (later, i) => i > index && later?.some((key) => expiring.includes(key)),
    );
    return [{ keys: expiring, at, isWrittenAgain }];
  });
  return { commands, keys, unsupported: unsupported.map(getCommandName), unsupportedScopes, expiries, bytes };
}

/** Encodes a unit in AOF format, with a `SELECT` before each command. */
export function encodeReplayUnit({ commands }: ReplayUnit): Buffer {
  const writes = commands.flatMap(({ db, argv }) => [["SELECT", String(db)], argv]);
  return Buffer.concat(
    (commands.length > 1 ? [["MULTI"], ...writes, ["EXEC"]] : writes).map(encodeRespCommand),
  );
}

/**
 * Replaces the stored commands of `entry` with `units`, once the iterable is exhausted. Deletes the entry if
 * no commands remain.
 */
export async function replaceLostWriteCommands(
  store: ClusterStore,
  entry: LostWrites,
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
  if (remaining.commands === 0) return deleteLostWritesEntry(store, entry);
  const replayed = (entry.replayed ?? 0) + entry.commands - remaining.commands;
  await saveLostWrites(store, { ...remaining, replayed });
}

/** The lost-writes entry of one failover, with the commands selected for display. */
export interface LostWritesListing {
  entry: LostWrites;
  commands: { time: number | null; db: number; command: string; keys: Buffer[]; argv: Buffer[] }[];
}

/** The output of `vedette lost-writes --json`. */
export interface LostWritesJson extends JsonHeader {
  /** Oldest first. */
  failovers: LossAnswerJson[];
  /** The failovers whose lost writes are saved. */
  lostWrites: SavedWritesJson[];
  /** The records that cannot be read. Any entry makes the exit code 1. */
  unreadable: readonly { id: string; reason: string }[];
}

interface LossAnswerJson extends Pick<LossAnswer, "id" | "epoch" | "from" | "to" | "answer"> {
  /** When the entry was created. */
  at: string;
  /** The message of the incident, or else the evidence for the answer. */
  reason: string;
  /** The ID of the safety copy that probably has the most writes. */
  safetyCopy: string | null;
}

interface SavedWritesJson extends Omit<
  LostWrites,
  "schema" | "replayed" | "at" | "from" | "until" | "advice"
> {
  /** When the writes were saved. */
  at: string;
  /** The time range of the writes. */
  from: string;
  /** The time range of the writes. */
  until: string;
  /** How to prevent such a loss. */
  advice: string;
  writes: {
    time: string | null;
    db: number;
    command: string;
    keys: string[];
    /** With `--values`: the complete arguments. */
    arguments?: string[];
    /** With `--values`, if an argument is not UTF-8. */
    argumentsBase64?: string[];
  }[];
}

/** Returns the output of `vedette lost-writes --json`. */
export function toLostWritesJson(
  cluster: string,
  failovers: readonly LossAnswer[],
  listings: readonly LostWritesListing[],
  includeValues: boolean,
): Omit<LostWritesJson, "unreadable"> {
  const toIso = (time: number) => new Date(time).toISOString();
  return {
    schema: 1,
    cluster,
    failovers: failovers.map(({ id, at, epoch, from, to, answer, reason, safetyCopy }) => ({
      id,
      at: toIso(at),
      epoch,
      from,
      to,
      answer,
      reason,
      safetyCopy,
    })),
    lostWrites: listings.map(({ entry: { schema: _stored, replayed: _replayed, ...entry }, commands }) => ({
      ...entry,
      advice: toSuggestedAction(entry.advice).action,
      at: toIso(entry.at),
      from: toIso(entry.from),
      until: toIso(entry.until),
      writes: commands.map(({ argv, time, ...command }) => ({
        time: time === null ? null : toIso(time),
        ...command,
        keys: command.keys.map(String),
        ...(includeValues && { arguments: argv.slice(1).map(String) }),
        ...(includeValues &&
          !argv.every((arg) => isUtf8(arg)) && {
            argumentsBase64: argv.slice(1).map((arg) => arg.toString("base64")),
          }),
      })),
    })),
  };
}
