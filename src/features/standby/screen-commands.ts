import { open } from "node:fs/promises";
import { AofScanner, getCommandName, type ScannedAofCommand } from "../../data/commands/aof-scanner.ts";
import {
  findRedisCommandInfo,
  isDataWrite,
  type RedisCommandTable,
  type RedisCommandInfo,
} from "../../redis/command-table.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { readFileChunks } from "../../base/file-chunks.ts";
import { StandbyProblemError } from "./standby-problem.ts";
import { isKeylessCommand } from "../../data/commands/command-kinds.ts";
import { isTransactionOpen } from "../../data/commands/transactions.ts";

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

/** The part of a segment that may be sent. Offsets are in bytes from the segment's start. */
export interface ScreenedSegment {
  /** The end of the acceptable commands. */
  end: number;
  /** The end of the last complete transaction, or null if there is none. */
  committedEnd: number | null;
  isInTransaction: boolean;
  /** Set if the part has an `HPERSIST`. */
  hasPersist?: true;
  /** Why `end` is not the end of the segment. */
  problem: StandbyProblemError | null;
}

/**
 * Checks the commands of a downloaded segment from `start` on, and replaces its timestamps in place. A replica obeys
 * whatever its master sends, and continues after a command that fails.
 *
 * @param name the segment's name in the store
 */
export async function screenSegment(
  { path, name }: { path: string; name: string },
  { start, isInTransaction }: { start: number; isInTransaction: boolean },
  rules: CommandRules,
): Promise<ScreenedSegment> {
  const result: ScreenedSegment = { end: start, committedEnd: null, isInTransaction, problem: null };
  const timestamps: number[] = [];
  const advance = (end: number): void => {
    result.end = end;
    if (!result.isInTransaction) result.committedEnd = end;
  };
  const skipTimestamps = (until: number): void => {
    if ((until - result.end) % FILLER.length !== 0)
      result.problem ??= new StandbyProblemError("damage", `${name} has an unknown annotation`);
    for (; result.problem === null && result.end < until; advance(result.end + FILLER.length))
      timestamps.push(result.end);
  };
  const onCommand = (command: ScannedAofCommand): void => {
    skipTimestamps(start + command.start);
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
      advance(start + command.end);
    }
  };
  const scanner = new AofScanner({ maxArgBytes: 64, maxArgs: 2, onCommand });
  if (isInTransaction) scanner.part = "body";
  for await (const chunk of readFileChunks(path, start)) scanner.push(chunk);
  await using file = await open(path, "r+");
  skipTimestamps(start + scanner.completeBytes);
  if (result.end < (await file.stat()).size)
    result.problem ??= new StandbyProblemError(
      "damage",
      `${name} is not part of an AOF: ${scanner.parseError ?? "its last command is incomplete"}`,
    );
  for (const position of timestamps) await file.write(FILLER, { position });
  return result;
}
