import {
  findRedisCommandInfo,
  isDataWrite,
  isInternalCommand,
  type RedisCommandTable,
  type RedisCommandInfo,
} from "../../redis/command-table.ts";
import type { ScannedAofCommand } from "../../data/commands/aof-scanner.ts";
import { findWriteKeys, getKeyId } from "../../data/commands/command-keys.ts";
import { isKeylessCommand } from "../../data/commands/command-kinds.ts";

/**
 * The prefix of all keys that drills, tests and benchmarks write, one key per command. Losing these writes is
 * intentional, so they are not reported as lost.
 */
export const DRILL_KEY_PREFIX = "vedette:";

/** Returns true if the command writes a key of a drill, test or benchmark. */
export function isDrillWrite({ argv: [, key] }: Pick<ScannedAofCommand, "argv">): boolean {
  return key?.toString("latin1", 0, DRILL_KEY_PREFIX.length) === DRILL_KEY_PREFIX;
}

interface DatabaseCommand {
  db: number;
  argv: readonly Buffer[];
}

/**
 * Returns the IDs (see `getKeyId`) of all keys that a command reads or writes, or null if `--apply` must
 * not run the command.
 *
 * `--apply` runs only writes with known keys that the server does not list in `@dangerous`.
 */
export function findKeysIfReplayable(
  table: RedisCommandTable,
  { db, argv }: DatabaseCommand,
): string[] | null {
  const info = findRedisCommandInfo(table, argv);
  if (info === null || !isDataWrite(info) || info.categories.includes("@dangerous")) return null;
  return isInternalCommand(info) || info.keySpecs === null ? null : listKeyIds(info, db, argv);
}

/**
 * Returns the expiry time that a command from an AOF sets (Unix ms), or null. The server writes every TTL as an absolute time
 * (expireGenericCommand, setGenericCommand and restoreCommand in the Redis source).
 */
export function findExpiryTime({ argv }: Pick<DatabaseCommand, "argv">): number | null {
  const name = String(argv[0]).toLowerCase();
  const findOption = (option: string) =>
    argv.findLastIndex(
      (arg, index) => index > 1 && arg.length === option.length && String(arg).toLowerCase() === option,
    );
  const isSecondArg = /^[hs]?pexpireat$/.test(name) || (name === "restore" && findOption("absttl") > 3);
  const option = /^(set|hsetex|msetex|saddex)$/.test(name) ? findOption("pxat") : -1;
  return Number(isSecondArg ? argv[2] : option === -1 ? 0 : argv[option + 1]) || null;
}

/** Returns the IDs of all keys that a command may have changed, or null if it may have changed any key (`FLUSHALL`, an unknown command). */
export function findAffectedKeys(table: RedisCommandTable, { db, argv }: DatabaseCommand): string[] | null {
  const info = findRedisCommandInfo(table, argv);
  if (info === null) return null;
  return isKeylessCommand(info.name, "transaction", "function", "script") ? [] : listKeyIds(info, db, argv);
}

/** Returns null for a command without keys. If their positions are unknown, any argument may be one. */
function listKeyIds(info: RedisCommandInfo, db: number, argv: readonly Buffer[]): string[] | null {
  const { written, read } = findWriteKeys(info, db, argv);
  const keys =
    info.keySpecs === null ? argv.slice(1).map((name) => ({ db, name })) : [...written, ...(read ?? [])];
  return keys.length === 0 ? null : keys.map(getKeyId);
}
