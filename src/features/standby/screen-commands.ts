import { AofScanner, getCommandName, type ScannedAofCommand } from "../../data/commands/aof-scanner.ts";
import {
  findRedisCommandInfo,
  isDataWrite,
  type RedisCommandTable,
  type RedisCommandInfo,
} from "../../redis/command-table.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { StandbyProblemError } from "./standby-problem.ts";
import { isKeylessCommand } from "../../data/commands/command-kinds.ts";
import { isTransactionOpen } from "../../data/commands/transactions.ts";
import type { CommandBatch } from "../../data/archive/read/archive-reader.ts";

/** Takes the place of a timestamp such as `#TS:1800000000`, which a replica rejects. Both have 16 bytes. */
const FILLER = encodeRespCommand(["DBSIZE"]);

/** Returns true for a command that belongs to the data. That includes a change of the function libraries. */
const isDataPart = (info: RedisCommandInfo): boolean =>
  isDataWrite(info) ||
  isKeylessCommand(info.name, "select", "transaction") ||
  (isKeylessCommand(info.name, "function") && info.flags.includes("write"));

/** What the fed node accepts. */
export interface CommandRules {
  table: RedisCommandTable;
  /** The number of its databases. */
  databases: number;
}

type Batch = Pick<CommandBatch, "file" | "bytes" | "read">;

/** The part of a batch that may be sent. Offsets are in bytes from the batch's start. */
export interface ScreenedCommands {
  /** The end of the acceptable commands. */
  end: number;
  /** The end of the last complete transaction, or null if there is none. */
  committedEnd: number | null;
  isInTransaction: boolean;
  /** Where its timestamps begin. */
  timestamps: number[];
  /** Set if the part has an `HPERSIST`. */
  hasPersist?: true;
  /** Why `end` is not the end of the batch. */
  problem: StandbyProblemError | null;
}

/** Checks the commands of a batch. A replica obeys whatever its master sends, and continues after a command that fails. */
export async function screenCommands(
  batch: Batch,
  isInTransaction: boolean,
  rules: CommandRules,
): Promise<ScreenedCommands> {
  const name = batch.file;
  const result: ScreenedCommands = {
    end: 0,
    committedEnd: null,
    isInTransaction,
    timestamps: [],
    problem: null,
  };
  const advance = (end: number): void => {
    result.end = end;
    if (!result.isInTransaction) result.committedEnd = end;
  };
  const skipTimestamps = (until: number): void => {
    if ((until - result.end) % FILLER.length !== 0)
      result.problem ??= new StandbyProblemError("damage", `${name} has an unknown annotation`);
    for (; result.problem === null && result.end < until; advance(result.end + FILLER.length))
      result.timestamps.push(result.end);
  };
  const onCommand = (command: ScannedAofCommand): void => {
    skipTimestamps(command.start);
    if (result.problem !== null) return;
    const info = findRedisCommandInfo(rules.table, command.argv);
    if (info === null || !isDataPart(info)) {
      const text = JSON.stringify(getCommandName(command).slice(0, 40).toUpperCase());
      const reason = info === null ? "the standby's server does not know" : "changes no data";
      result.problem = new StandbyProblemError("command", `${name} has the command ${text}, which ${reason}`);
    } else if (info.name === "select" && !((command.db ?? NaN) < rules.databases))
      result.problem = new StandbyProblemError(
        "command",
        `${name} writes to database ${command.db}, but the standby has ${rules.databases} databases`,
      );
    else {
      result.isInTransaction = isTransactionOpen(command.part);
      if (info.name === "hpersist") result.hasPersist = true;
      advance(command.end);
    }
  };
  const scanner = new AofScanner({ maxArgBytes: 64, maxArgs: 2, onCommand });
  if (isInTransaction) scanner.part = "body";
  for await (const chunk of batch.read(true)) scanner.push(chunk);
  skipTimestamps(scanner.completeBytes);
  if (result.end < batch.bytes)
    result.problem ??= new StandbyProblemError(
      "damage",
      `${name} is not part of an AOF: ${scanner.parseError ?? "its last command is incomplete"}`,
    );
  return result;
}

/** Yields the part of a batch that may be sent, with its timestamps replaced. Each chunk overwrites the one before it. */
export async function* readScreenedCommands(
  batch: Batch,
  { end, timestamps }: ScreenedCommands,
): AsyncGenerator<Buffer> {
  let [offset, next] = [0, 0];
  for await (const chunk of batch.read(true)) {
    if (offset >= end) return;
    for (let at; (at = (timestamps[next] ?? Infinity) - offset) < chunk.length; next++) {
      FILLER.copy(chunk, Math.max(0, at), Math.max(0, -at));
      if (at + FILLER.length > chunk.length) break; // It continues in the next chunk.
    }
    yield chunk.subarray(0, end - offset);
    offset += chunk.length;
  }
}
