import * as z from "zod";
import { VedetteError } from "../base/errors.ts";
import type { ConfLine } from "../config/conf-parser.ts";
import type { RedisConnection } from "./connection.ts";
import { findInternalCommands } from "./internal-commands.ts";

/** The positions of keys in a command's argv. Position 0 is the command name. */
type KeySpec =
  /** A negative `last` counts from the end. */
  | { first: number; last: number; step: number }
  /** The argument at `countAt` is the number of keys. */
  | { first: number; countAt: number; step: number };

/** A server's description of one command or subcommand. */
export interface RedisCommandInfo {
  /** The original name in lowercase, such as `set` or `xgroup|create`. */
  name: string;
  flags: readonly string[];
  /** ACL categories, such as `@dangerous`. */
  categories: readonly string[];
  /** Null if the key positions depend on keywords or are unknown (`SORT ... STORE`). */
  keySpecs: readonly KeySpec[] | null;
  subcommands: RedisCommandTable;
}

/** Commands by the lowercase name that a client sends. */
export type RedisCommandTable = ReadonlyMap<string, RedisCommandInfo>;

const stringsSchema = z.array(z.string());
/**
 * One entry of the `COMMAND` reply. Redis 7 appends tips, key specifications and subcommands to these fields.
 */
export const commandEntrySchema = z.tuple(
  [z.string(), z.number(), stringsSchema, z.number(), z.number(), z.number(), stringsSchema],
  z.unknown(),
);
export const fieldsSchema = z.array(z.unknown());

/**
 * Queries a server for its commands, including the internal ones that its modules write to an AOF.
 *
 * @param directives the server's configuration. `COMMAND` reports original names, but an AOF contains the names from `rename-command`.
 */
export async function readRedisCommandTable(
  redis: RedisConnection,
  directives: readonly ConfLine[] = [],
): Promise<RedisCommandTable> {
  const table = parseRedisCommandTable(await redis.call("COMMAND"), directives);
  if (table.size > 0) return new Map([...table, ...(await findInternalCommands(redis, table))]);
  throw new VedetteError(
    `reading the command table of ${redis.host}:${redis.port}: COMMAND returned no commands`,
  );
}

/** Parses the RESP2 reply of `COMMAND`. An entry with an unexpected shape is omitted, so that command is unknown. */
export function parseRedisCommandTable(
  reply: unknown,
  directives: readonly ConfLine[] = [],
): RedisCommandTable {
  const table = new Map<string, RedisCommandInfo>();
  for (const item of fieldsSchema.safeParse(reply).data ?? []) {
    const entry = commandEntrySchema.safeParse(item).data;
    if (entry === undefined) continue;
    const [fullName, , flags, first, last, step, categories, , specs, subcommands] = entry;
    const name = fullName.toLowerCase();
    const fixedSpecs = first > 0 && step > 0 ? [{ first, last, step }] : [];
    const keySpecs = flags.includes("movablekeys") ? parseMovableKeySpecs(flags, specs) : fixedSpecs;
    const info = { name, flags, categories, keySpecs, subcommands: parseRedisCommandTable(subcommands) };
    table.set(name.slice(name.indexOf("|") + 1), info);
  }
  for (const { name, args } of directives) {
    const [from = "", to = ""] = args.map((arg) => arg.toLowerCase());
    const renamed = name === "rename-command" && to !== "" ? table.get(from) : undefined;
    if (renamed !== undefined) table.set(to, renamed);
  }
  return table;
}

function parseMovableKeySpecs(flags: readonly string[], reply: unknown): KeySpec[] | null {
  // A module can report its keys through a callback, and then its specifications may be incomplete.
  if (flags.includes("module")) return null;
  const specs = (fieldsSchema.safeParse(reply).data ?? []).map(parseKeySpec);
  return specs.length > 0 && specs.every((spec) => spec !== null) ? specs : null;
}

/** Parses a key specification that starts at a fixed index (https://redis.io/docs/latest/develop/reference/key-specs/). */
function parseKeySpec(reply: unknown): KeySpec | null {
  const [beginSearch, findKeysSpec] = [getField(reply, "begin_search"), getField(reply, "find_keys")];
  if (getField(beginSearch, "type") !== "index" || String(getField(reply, "flags")).includes("incomplete"))
    return null;
  const index = Number(getField(getField(beginSearch, "spec"), "index"));
  const getNumber = (name: string) => Number(getField(getField(findKeysSpec, "spec"), name));
  const [type, step, last] = [getField(findKeysSpec, "type"), getNumber("keystep"), getNumber("lastkey")];
  if (type === "keynum")
    return { first: index + getNumber("firstkey"), countAt: index + getNumber("keynumidx"), step };
  if (type !== "range" || getNumber("limit") > 1) return null;
  return { first: index, last: last < 0 ? last : index + last, step };
}

/** Returns a field of a RESP2 map, which is a flat list of names and values. */
function getField(reply: unknown, name: string): unknown {
  const fields = fieldsSchema.safeParse(reply).data ?? [];
  return fields.find((_, position) => position % 2 === 1 && fields[position - 1] === name);
}

/** Returns the description of the command or subcommand in `argv`, or null if the server does not know it. */
export function findRedisCommandInfo(
  table: RedisCommandTable,
  argv: readonly Buffer[],
): RedisCommandInfo | null {
  const lookUp = (names: RedisCommandTable, position: number) =>
    names.get(argv[position]?.toString("latin1").toLowerCase() ?? "") ?? null;
  const command = lookUp(table, 0);
  return command === null || command.subcommands.size === 0 ? command : lookUp(command.subcommands, 1);
}

/** Returns the keys in `argv`, or null if their positions are unknown. */
export function findCommandKeys({ keySpecs }: RedisCommandInfo, argv: readonly Buffer[]): Buffer[] | null {
  if (keySpecs === null) return null;
  return keySpecs.flatMap((spec) => {
    const { first, step } = spec;
    const last = "countAt" in spec ? first + (Number(argv[spec.countAt]) - 1) * step : spec.last;
    const end = last < 0 ? argv.length + last : last;
    if (end === first) return argv.slice(first, first + 1);
    return argv.filter(
      (_, position) => position >= first && position <= end && (position - first) % step === 0,
    );
  });
}

/**
 * Returns true if a command does nothing except change data. Only such commands may be replayed from a file.
 *
 * The flags are wrong for this purpose in two cases: `PFCOUNT` is read-only but is propagated when it updates
 * its cache, and `MIGRATE` is a write but connects to another host.
 */
export function isDataWrite({ name, flags, categories }: RedisCommandInfo): boolean {
  if (name === "migrate" || flags.includes("admin") || categories.includes("@scripting")) return false;
  return flags.includes("write") || name === "pfcount";
}

/** Returns true for a command that a server accepts from its master and its AOF, but not from a client. */
export const isInternalCommand = ({ flags }: RedisCommandInfo): boolean => flags.includes("internal");
