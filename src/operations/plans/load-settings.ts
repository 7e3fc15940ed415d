import type { ConfLine } from "../../topology/conf-lines.ts";
import type { RedisNode } from "../../topology/model.ts";

/**
 * The settings that decide whether a server can load data, and how much memory it then takes: all that Redis reads
 * of its own settings on the way (rdb.c: rdbLoadRio, rdbLoadObject). Whoever loads data to prove something has these.
 */
const OF_LOADING = new Set([
  "databases",
  "list-compress-depth",
  "loadmodule",
  "rdbchecksum",
  "sanitize-dump-payload",
]);

/** How far values stay packed: hash-max-listpack-entries, and zset-max-ziplist-value as it was called before. */
const OF_PACKING = /^(?:hash|list|set|zset)-max-|^stream-node-max-/;

/** The number of databases that Redis has without a word in its configuration. */
const DATABASES = 16;

export function loadSettings(lines: readonly ConfLine[]): ConfLine[] {
  // A setting with a dot belongs to a module: `search.timeout`.
  const counts = ({ name }: ConfLine) => OF_LOADING.has(name) || OF_PACKING.test(name) || name.includes(".");
  return lines.filter(counts).map(({ name, args }) => ({ name, args }));
}

/** The settings with which a server must load data for every one of the nodes to load it: those of the first, with the modules that all have. */
export function sharedLoadSettings(nodes: readonly Pick<RedisNode, "directives">[]): ConfLine[] {
  const [first = [], ...others] = nodes.map(({ directives }) => loadSettings(directives));
  const has = (settings: readonly ConfLine[], { args: [path] }: ConfLine) =>
    settings.some(({ name, args }) => name === "loadmodule" && args[0] === path);
  const shared = first.filter(
    (line) => line.name !== "loadmodule" || others.every((settings) => has(settings, line)),
  );
  const isWhole = shared.length === first.length;
  // Settings of a module that is left out would be those of nobody.
  return isWhole ? shared : shared.filter(({ name }) => !name.includes("."));
}

/**
 * The new names of commands, which stand in an append-only file as clients have sent them. Not of those in `sent`, which
 * whoever loads it sends himself: they read, and are never written there.
 */
export function writtenNames(lines: readonly ConfLine[], sent: readonly string[]): ConfLine[] {
  return lines
    .filter(({ name, args: [from = "", to = ""] }) => {
      return name === "rename-command" && to !== "" && !sent.includes(from.toUpperCase());
    })
    .map(({ name, args }) => ({ name, args }));
}

export function databasesOf({ directives }: Pick<RedisNode, "directives">): number {
  const set = loadSettings(directives).findLast(({ name }) => name === "databases");
  return set === undefined ? DATABASES : Number(set.args[0]);
}

/** How many databases a server must have for these keys: `{ db0: 3, db20: 1 }` → 21. */
export function databasesFor(keys: Readonly<Record<string, number>>): number {
  const used = Object.keys(keys).filter((db) => (keys[db] ?? 0) > 0);
  return Math.max(0, ...used.map((db) => Number(db.slice(2)) + 1));
}
