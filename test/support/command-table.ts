import { parseRedisCommandTable } from "../../src/redis/command-table.ts";
import { parseRedisConf } from "../../src/config/conf-parser.ts";

/**
 * Builds one entry of the `COMMAND` reply. `tags` lists its flags and ACL categories, separated by spaces.
 */
function createCommandEntry(
  name: string,
  tags: string,
  keys = [0, 0, 0],
  specs: unknown[] = [],
  subcommands: unknown[] = [],
) {
  const selectTags = (isCategory: boolean) =>
    tags.split(" ").filter((tag) => tag.startsWith("@") === isCategory);
  return [name, -1, selectTags(false), ...keys, selectTags(true), [], specs, subcommands];
}

function createKeySpec(index: number, type: string, spec: unknown[]) {
  return [
    "flags",
    ["RW"],
    "begin_search",
    ["type", "index", "spec", ["index", index]],
    "find_keys",
    ["type", type, "spec", spec],
  ];
}

const FIRST_KEY = createKeySpec(1, "range", ["lastkey", 0, "keystep", 1, "limit", 0]);
const UNKNOWN_KEYS = [
  "begin_search",
  ["type", "unknown", "spec", []],
  "find_keys",
  ["type", "unknown", "spec", []],
];
const createKeynumSpec = (index: number, step: number) =>
  createKeySpec(index, "keynum", ["keynumidx", 0, "firstkey", 1, "keystep", step]);

/** An abridged `COMMAND` reply of Redis 8.8, plus a module command with movable keys. */
const COMMAND_REPLY = [
  createCommandEntry("get", "readonly", [1, 1, 1]),
  createCommandEntry("set", "write", [1, 1, 1]),
  createCommandEntry("mset", "write", [1, -1, 2]),
  createCommandEntry("copy", "write", [1, 2, 1]),
  createCommandEntry("move", "write", [1, 1, 1]),
  createCommandEntry("pfcount", "readonly", [1, -1, 1]),
  createCommandEntry("pfdebug", "write admin @dangerous", [2, 2, 1]),
  createCommandEntry("restore", "write @dangerous", [1, 1, 1]),
  createCommandEntry("flushall", "write @dangerous"),
  createCommandEntry("multi", "fast @transaction"),
  createCommandEntry("info", "loading @dangerous"),
  createCommandEntry("msetex", "write movablekeys", [0, 0, 0], [createKeynumSpec(1, 2)]),
  createCommandEntry("zunionstore", "write movablekeys", [1, 1, 1], [FIRST_KEY, createKeynumSpec(2, 1)]),
  createCommandEntry("sort", "write movablekeys @dangerous", [1, 1, 1], [FIRST_KEY, UNKNOWN_KEYS]),
  createCommandEntry("migrate", "write movablekeys @dangerous", [3, 3, 1], [UNKNOWN_KEYS]),
  createCommandEntry("eval", "movablekeys @scripting", [0, 0, 0], [createKeynumSpec(2, 1)]),
  createCommandEntry("eval_ro", "readonly movablekeys @scripting", [0, 0, 0], [createKeynumSpec(2, 1)]),
  createCommandEntry(
    "xgroup",
    "@slow",
    [0, 0, 0],
    [],
    [createCommandEntry("xgroup|create", "write", [2, 2, 1])],
  ),
  createCommandEntry(
    "function",
    "@slow",
    [0, 0, 0],
    [],
    [createCommandEntry("function|load", "write @scripting")],
  ),
  createCommandEntry("acl", "@slow", [0, 0, 0], [], [createCommandEntry("acl|setuser", "admin @dangerous")]),
  createCommandEntry("VADD", "write module", [1, 1, 1]),
  createCommandEntry("mod.merge", "write module movablekeys", [1, 1, 1], [FIRST_KEY]),
];

/** Returns a small command table for unit tests. `conf` can contain `rename-command` lines. */
export function createCommandTable(conf = "") {
  return parseRedisCommandTable(COMMAND_REPLY, parseRedisConf(conf));
}
