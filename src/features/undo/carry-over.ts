// Which later writes an undo carries over to a key's earlier value, and on what condition.
import { getWriteKeys, type ArchivedWrite } from "./archived-writes.ts";
import { getCommandWord } from "../../data/commands/command-kinds.ts";
import type { KeyRef } from "../../data/commands/command-keys.ts";

/**
 * What must look the same with and without the selected writes. `script/conditions.ts` checks it.
 *
 * - `nothing`: an addition or an increment.
 * - `ttl`: nothing either; the write changes only the TTL.
 * - `push`: a list that the write creates must not already have the elements, or the write may be building it again.
 * - `presence`: the key, or the element next to which the write adds one.
 * - `value`, `bit`, `range`, `index`, `fields`, `members`, `scores`: the part that the write overwrites or removes.
 * - `values`: like `fields`, but a field may also have the written value already.
 * - `elements`, `matches`, `trim`, `entries`: what a pop, a trim or a removal takes out of a list, a sorted set or a stream.
 * - `claim`, `position`, `group`, `pending`: the entries that a consumer group receives, passes or gives up.
 * - `moved`: nothing; the key receives an element from a list, whose own step checks the pop.
 * - `replace`, `create`, `delete`, `deleteOrExpire`: the write concerns the whole key.
 * - `unknown`: the key is listed.
 */
export type Condition =
  | "nothing"
  | "ttl"
  | "push"
  | "presence"
  | "value"
  | "bit"
  | "range"
  | "index"
  | "fields"
  | "values"
  | "members"
  | "scores"
  | "elements"
  | "matches"
  | "trim"
  | "entries"
  | "claim"
  | "position"
  | "group"
  | "pending"
  | "moved"
  | "replace"
  | "create"
  | "delete"
  | "deleteOrExpire"
  | "unknown";

type Word = Buffer | string;

/** A stream ID, which is the longest option, has at most 41 bytes. */
const MAX_OPTION_BYTES = 48;
const MAX_STREAM_OPTIONS = 7;

/** What a write does to one key. `command` does it to the earlier value. */
export interface KeyStep {
  key: KeyRef;
  condition: Condition;
  command: readonly Word[];
}

/** A write that fills keys from other keys. Data is not followed between keys, so it passes only if no source is affected. */
export interface CopyStep {
  sources: KeyRef[];
  /** All keys that change, including a source that is moved. */
  written: KeyRef[];
  condition: "replace" | "create" | "unknown";
}

/** A condition for the command as it is, or a function that returns null for an option that it does not know. */
type Rule =
  | Condition
  | ((write: ArchivedWrite, args: readonly Buffer[], isLinked: boolean) => KeyStep[] | CopyStep | null);

/**
 * The rules, by the names that an AOF has. A server records other commands as one of these, such as `SPOP` as `SREM`, and
 * `HINCRBYFLOAT` as `HSET`. Any command that is missing here makes the undo list its keys.
 */
const RULES = toRuleMap([
  ["append decr decrby hincrby incr incrby pfadd pfcount zincrby", "nothing"],
  ["lpush rpush", "push"],
  ["xack xgroup|createconsumer", "nothing"],
  ["persist pexpireat", "ttl"],
  ["linsert lpushx rpushx", "presence"],
  ["setrange", "range"],
  ["lset", "index"],
  ["hdel", "fields"],
  // The reply of these tells a transaction whether the member is new, and its other writes may depend on that.
  ["sadd", (write, args, isLinked) => [toStep(write, isLinked ? "members" : "nothing", "SADD", args)]],
  [
    "hmset hset",
    (write, args, isLinked) => [
      toStep(write, isLinked || mayBeIncrement(args) ? "fields" : "values", "HSET", args),
    ],
  ],
  ["srem zrem", "members"],
  ["lpop ltrim rpop zpopmax zpopmin zremrangebylex zremrangebyrank zremrangebyscore", "elements"],
  ["lrem", "matches"],
  ["xdel", "entries"],
  ["xclaim", "claim"],
  ["xgroup|setid", "position"],
  ["xgroup|create", "group"],
  ["xgroup|delconsumer xgroup|destroy", "pending"],
  // The master records the expiry of a key as its deletion.
  ["del unlink", (write, keys) => toSteps(write, keys, keys.length === 1 ? "deleteOrExpire" : "delete")],
  ["mset", (write) => toSteps(write, listWrittenNames(write), "replace")],
  ["msetnx setnx", (write) => toSteps(write, listWrittenNames(write), "create")],
  ["set", (write, args) => planSet(write, args.slice(0, 2), args.slice(2))],
  ["msetex", (write, [count, ...args]) => planSet(write, args.splice(0, 2 * Number(count)), args)],
  [
    "restore",
    (write, args) => toSteps(write, args.slice(0, 1), hasOption(args, 3, "replace") ? "replace" : "create"),
  ],
  ["setbit", (write, args) => [toStep(write, String(args[2]) === "1" ? "nothing" : "bit", "SETBIT", args)]],
  ["hsetnx", (write, args) => [toStep(write, "fields", "HSET", args)]],
  ["hsetex", planFieldWrite("HSET", /^(?:(?:keepttl|fnx|fxx) )*$/)],
  ["hgetdel", planFieldWrite("HDEL", /^$/)],
  ["zadd", planScores],
  ["smove", planSetMove],
  ["lmove", planListMove],
  ["rpoplpush", (write, args) => planListMove(write, [...args, Buffer.from("right"), Buffer.from("left")])],
  ["xadd xtrim", planStreamWrite],
  [
    "bitop georadius georadiusbymember geosearchstore sort zrangestore",
    (write) => planCopy(write, "replace"),
  ],
  [
    "sdiffstore sinterstore sunionstore zdiffstore zinterstore zunionstore",
    (write) => planCopy(write, "replace"),
  ],
  ["copy", (write, args) => planCopy(write, hasOption(args, 2, "replace") ? "replace" : "create")],
  ["pfmerge", (write) => planCopy(write, "replace", getWriteKeys(write).written)],
  ["rename", (write, args) => planCopy(write, "replace", toKeys(write, args.slice(0, 1)))],
  [
    "move renamenx",
    (write, args) =>
      planCopy(write, hasOption(args, 2, "replace") ? "replace" : "create", toKeys(write, args.slice(0, 1))),
  ],
]);

function toRuleMap(rules: readonly [names: string, rule: Rule][]): ReadonlyMap<string, Rule> {
  return new Map(rules.flatMap(([names, rule]) => names.split(" ").map((name) => [name, rule] as const)));
}

/** Returns true if the table has a rule for a command. Such a command gives no part of a key a TTL. */
export const hasCarryOverRule = ({ name }: ArchivedWrite): boolean => RULES.has(name);

/**
 * Returns what a write that stays does to its keys. A flush has no keys, and must not be passed.
 *
 * @param isLinked true if the write's transaction also writes other keys
 */
export function planCarryOver(write: ArchivedWrite, isLinked: boolean): KeyStep[] | CopyStep {
  const args = write.command.argv.slice(1);
  const rule = RULES.get(write.name) ?? "unknown";
  const planned = typeof rule === "string" ? null : rule(write, args, isLinked);
  if (planned !== null) return planned;
  const { written, read } = getWriteKeys(write);
  const [key] = written;
  if (key !== undefined && written.length === 1 && read?.length === 0) {
    const condition = typeof rule === "string" ? rule : "unknown";
    return [{ key, condition, command: [getCommandWord(write.name), ...args] }];
  }
  // Any argument may be a key if the server does not say which ones are.
  const keys = read === null ? toKeys(write, args) : [...written, ...read];
  return { sources: keys, written: read === null ? keys : written, condition: "unknown" };
}

const toKeys = ({ db }: ArchivedWrite, names: readonly Buffer[]): KeyRef[] =>
  names.map((name) => ({ db, name }));

const listWrittenNames = (write: ArchivedWrite): Buffer[] =>
  getWriteKeys(write).written.map(({ name }) => name);

/** Returns a step for a command whose first argument is its key. */
function toStep(
  { db }: ArchivedWrite,
  condition: Condition,
  word: string,
  args: readonly (Word | undefined)[],
): KeyStep {
  const words = args.filter((arg) => arg !== undefined);
  return { key: { db, name: Buffer.from(words[0] ?? "") }, condition, command: [word, ...words] };
}

function toSteps(write: ArchivedWrite, names: readonly Buffer[], condition: Condition): KeyStep[] {
  return toKeys(write, names).map((key) => ({ key, condition, command: [] }));
}

const toOption = (arg: Buffer | undefined): string =>
  arg?.toString("latin1", 0, MAX_OPTION_BYTES).toLowerCase() ?? "";

/** Joins options for a regular expression, with a space after each one. */
const joinOptions = (args: readonly Buffer[]): string => args.map((arg) => `${toOption(arg)} `).join("");

const hasOption = (args: readonly Buffer[], first: number, name: string): boolean =>
  args.slice(first).some((arg) => toOption(arg) === name);

/** Returns true for arguments of `HSET` that may be the result of `HINCRBYFLOAT`. */
const mayBeIncrement = (args: readonly Buffer[]): boolean =>
  args.length === 3 && /^-?[\d.]+$/.test(toOption(args[2]));

function planSet(
  write: ArchivedWrite,
  pairs: readonly Buffer[],
  optionArgs: readonly Buffer[],
): KeyStep[] | null {
  const test = optionArgs.findIndex((arg) => /^ifd?(?:eq|ne)$/.test(toOption(arg)));
  const options = joinOptions(test === -1 ? optionArgs : optionArgs.toSpliced(test, 2));
  if (!/^(?:(?:[nx]x|get|keepttl|[ep]xat \d+) )*$/.test(options)) return null;
  const names = pairs.filter((_, index) => index % 2 === 0);
  if (options.includes("nx ")) return toSteps(write, names, "create");
  // INCRBYFLOAT is recorded as its result with KEEPTTL.
  const ttl = /keepttl|[ep]xat \d+/.exec(options)?.[0].split(" ") ?? [];
  if (test === -1 && ttl[0] !== "keepttl") return toSteps(write, names, "replace");
  return names.map((name, index) => toStep(write, "value", "SET", [name, pairs[2 * index + 1], ...ttl]));
}

/** Returns the rule for `COMMAND key OPTIONS FIELDS count ...`, which does the same as `word` with the known options. */
function planFieldWrite(word: string, knownOptions: RegExp): Rule {
  return (write, [key, ...args]) => {
    const end = args.findIndex((arg) => toOption(arg) === "fields");
    const fields = args.slice(end + 2);
    // Redis 8.4 also accepts options after the fields.
    const isKnown =
      knownOptions.test(joinOptions(args.slice(0, end))) &&
      fields.length === Number(args[end + 1]) * (word === "HSET" ? 2 : 1);
    return isKnown ? [toStep(write, "fields", word, [key, ...fields])] : null;
  };
}

function planScores(write: ArchivedWrite, args: readonly Buffer[]): KeyStep[] | null {
  const end = args.findIndex((arg, index) => index > 0 && !/^(?:[nx]x|[gl]t|ch|incr)$/.test(toOption(arg)));
  const options = joinOptions(args.slice(1, end));
  if (options.includes("incr")) return options === "incr " ? [toStep(write, "nothing", "ZADD", args)] : null;
  return [toStep(write, "scores", "ZADD", args)];
}

function planSetMove(write: ArchivedWrite, [source, target, member]: readonly Buffer[]): KeyStep[] {
  return [
    toStep(write, "members", "SREM", [source, member]),
    toStep(write, "nothing", "SADD", [target, member]),
  ];
}

function planListMove(write: ArchivedWrite, [source, target, from, to]: readonly Buffer[]): KeyStep[] {
  const isFromHead = toOption(from) === "left";
  return [
    toStep(write, "elements", isFromHead ? "LPOP" : "RPOP", [source]),
    toStep(write, "moved", toOption(to) === "left" ? "LPUSH" : "RPUSH", [
      target,
      source,
      isFromHead ? "0" : "-1",
    ]),
  ];
}

/** Splits `XADD` into its addition and its trim. The server records an approximate limit with `=`, as the one that it applied. */
function planStreamWrite(write: ArchivedWrite, [key, ...args]: readonly Buffer[]): KeyStep[] | null {
  const options = joinOptions(args.slice(0, MAX_STREAM_OPTIONS));
  const known =
    /^(?:(?:nomkstream|keepref|limit \d+|(?:maxlen|minid) (?:= )?[\d-]+) )*/.exec(options)?.[0] ?? "";
  const [, strategy, sign = "", limit] = /(maxlen|minid) (=)? ?(\S+)/.exec(known) ?? [];
  const entry = args.slice(known.split(" ").length - 1);
  const trim =
    strategy === undefined ? [] : [toStep(write, "trim", "XTRIM", [key, strategy, sign, limit, entry[0]])];
  if (write.name === "xtrim") return entry.length === 0 ? trim : null;
  if (!/^\d+(?:-\d+)?$/.test(String(entry[0]))) return null;
  const needsKey = known.includes("nomkstream") ? ["NOMKSTREAM"] : [];
  return [toStep(write, "presence", "XADD", [key, ...needsKey, ...entry]), ...trim];
}

/** @param changedSources the written keys that the write also reads */
function planCopy(
  write: ArchivedWrite,
  condition: CopyStep["condition"],
  changedSources: KeyRef[] = [],
): CopyStep {
  const { written, read } = getWriteKeys(write);
  return { sources: [...changedSources, ...(read ?? [])], written, condition };
}
