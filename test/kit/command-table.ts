import { parseCommandTable } from "../../src/redis/command-table.ts";
import { parseConf } from "../../src/topology/conf-lines.ts";

/** An entry of the `COMMAND` reply. `tags` are its flags and ACL categories. */
function describeCommand(
  name: string,
  tags: string,
  keys = [0, 0, 0],
  specs: unknown[] = [],
  subcommands: unknown[] = [],
) {
  const select = (isCategory: boolean) => tags.split(" ").filter((tag) => tag.startsWith("@") === isCategory);
  return [name, -1, select(false), ...keys, select(true), [], specs, subcommands];
}

function describeKeySpec(index: number, type: string, spec: unknown[]) {
  return [
    "flags",
    ["RW"],
    "begin_search",
    ["type", "index", "spec", ["index", index]],
    "find_keys",
    ["type", type, "spec", spec],
  ];
}

const FIRST_KEY = describeKeySpec(1, "range", ["lastkey", 0, "keystep", 1, "limit", 0]);
const UNKNOWN_KEYS = [
  "begin_search",
  ["type", "unknown", "spec", []],
  "find_keys",
  ["type", "unknown", "spec", []],
];
const countedKeys = (index: number, step: number) =>
  describeKeySpec(index, "keynum", ["keynumidx", 0, "firstkey", 1, "keystep", step]);

/** An abridged `COMMAND` reply of Redis 8.8, plus a module command with movable keys. */
const REPLY = [
  describeCommand("get", "readonly", [1, 1, 1]),
  describeCommand("set", "write", [1, 1, 1]),
  describeCommand("mset", "write", [1, -1, 2]),
  describeCommand("copy", "write", [1, 2, 1]),
  describeCommand("move", "write", [1, 1, 1]),
  describeCommand("pfcount", "readonly", [1, -1, 1]),
  describeCommand("pfdebug", "write admin @dangerous", [2, 2, 1]),
  describeCommand("restore", "write @dangerous", [1, 1, 1]),
  describeCommand("flushall", "write @dangerous"),
  describeCommand("multi", "fast @transaction"),
  describeCommand("info", "loading @dangerous"),
  describeCommand("msetex", "write movablekeys", [0, 0, 0], [countedKeys(1, 2)]),
  describeCommand("zunionstore", "write movablekeys", [1, 1, 1], [FIRST_KEY, countedKeys(2, 1)]),
  describeCommand("sort", "write movablekeys @dangerous", [1, 1, 1], [FIRST_KEY, UNKNOWN_KEYS]),
  describeCommand("migrate", "write movablekeys @dangerous", [3, 3, 1], [UNKNOWN_KEYS]),
  describeCommand("eval", "movablekeys @scripting", [0, 0, 0], [countedKeys(2, 1)]),
  describeCommand("eval_ro", "readonly movablekeys @scripting", [0, 0, 0], [countedKeys(2, 1)]),
  describeCommand("xgroup", "@slow", [0, 0, 0], [], [describeCommand("xgroup|create", "write", [2, 2, 1])]),
  describeCommand("function", "@slow", [0, 0, 0], [], [describeCommand("function|load", "write @scripting")]),
  describeCommand("acl", "@slow", [0, 0, 0], [], [describeCommand("acl|setuser", "admin @dangerous")]),
  describeCommand("VADD", "write module", [1, 1, 1]),
  describeCommand("mod.merge", "write module movablekeys", [1, 1, 1], [FIRST_KEY]),
];

/** Returns a small command table for unit tests. `conf` can contain `rename-command` lines. */
export function createCommandTable(conf = "") {
  return parseCommandTable(REPLY, parseConf(conf));
}
