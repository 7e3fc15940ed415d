import {
  findRedisCommandInfo,
  findCommandKeys,
  isDataWrite,
  isInternalCommand,
  type RedisCommandTable,
} from "../../redis/command-table.ts";
import type { ScannedAofCommand } from "../../data/commands/aof-scanner.ts";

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
 * Returns the IDs (see `formatKeyId`) of all keys that a command reads or writes, or null if `--apply` must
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
  if (isInternalCommand(info)) return null;
  const keys = findCommandKeys(info, argv) ?? [];
  if (keys.length === 0) return null;
  return [...keys.map((key) => formatKeyId(db, key)), ...findKeysInOtherDatabases(info.name, argv)];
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
  if (info.categories.includes("@transaction") || /^(?:function|script)\b/.test(info.name)) return [];
  const keys = findCommandKeys(info, argv) ?? argv.slice(1);
  if (keys.length === 0) return null;
  return [...keys.map((key) => formatKeyId(db, key)), ...findKeysInOtherDatabases(info.name, argv)];
}

/**
 * Returns the keys that `MOVE key db` and `COPY source destination DB db` write in another database. Key
 * specifications do not describe databases.
 */
function findKeysInOtherDatabases(name: string, argv: readonly Buffer[]): string[] {
  const [, first, second] = argv;
  if (first === undefined || second === undefined) return [];
  if (name === "move") return [formatKeyId(Number(second), first)];
  if (name !== "copy") return [];
  const databases = argv.filter((_, index) => index > 3 && String(argv[index - 1]).toLowerCase() === "db");
  return databases.map((db) => formatKeyId(Number(db), second));
}

/**
 * Returns the ID of a key in the form `DB:KEY`. The key is decoded as Latin-1, which preserves every byte.
 */
export function formatKeyId(db: number, key: Buffer): string {
  return `${db}:${key.toString("latin1")}`;
}
