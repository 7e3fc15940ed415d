import { findCommand, findKeys, isDataWrite, type CommandTable } from "../../redis/command-table.ts";
import type { ScannedCommand } from "../backup/archive/aof-format.ts";

/** All keys that drills, tests and benchmarks write begin with this, one in each command: what is lost of them was lost on purpose. */
export const PRACTICE = "vedette:";

export function isPractice({ words: [, key] }: Pick<ScannedCommand, "words">): boolean {
  return key?.toString("latin1", 0, PRACTICE.length) === PRACTICE;
}

interface Command {
  db: number;
  words: readonly Buffer[];
}

/**
 * Returns the IDs (`keyId`) of all keys that a command reads or writes, or null if `--apply` must not run the command.
 *
 * `--apply` runs only writes with known keys that the server does not list in `@dangerous`.
 */
export function findReplayKeys(table: CommandTable, { db, words }: Command): string[] | null {
  const info = findCommand(table, words);
  if (info === null || !isDataWrite(info) || info.categories.includes("@dangerous")) return null;
  const keys = findKeys(info, words) ?? [];
  if (keys.length === 0) return null;
  return [...keys.map((key) => keyId(db, key)), ...findKeysInOtherDatabases(info.name, words)];
}

/** Returns the IDs of all keys that a command may have changed, or null if it may have changed any key (`FLUSHALL`, an unknown command). */
export function findAffectedKeys(table: CommandTable, { db, words }: Command): string[] | null {
  const info = findCommand(table, words);
  if (info === null) return null;
  if (info.categories.includes("@transaction") || /^(?:function|script)\b/.test(info.name)) return [];
  const keys = findKeys(info, words) ?? words.slice(1);
  if (keys.length === 0) return null;
  return [...keys.map((key) => keyId(db, key)), ...findKeysInOtherDatabases(info.name, words)];
}

/** Key specifications do not describe databases: `MOVE key db` and `COPY source destination DB db` write to another one. */
function findKeysInOtherDatabases(name: string, words: readonly Buffer[]): string[] {
  const [, first, second] = words;
  if (first === undefined || second === undefined) return [];
  if (name === "move") return [keyId(Number(second), first)];
  if (name !== "copy") return [];
  const databases = words.filter((_, at) => at > 3 && String(words[at - 1]).toLowerCase() === "db");
  return databases.map((db) => keyId(Number(db), second));
}

/** A key with its database, as text that keeps each byte. */
export function keyId(db: number, key: Buffer): string {
  return `${db}:${key.toString("latin1")}`;
}
