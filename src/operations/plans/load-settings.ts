import type { ConfLine } from "../../topology/conf-lines.ts";
import type { RedisNode } from "../../topology/model.ts";

/**
 * The settings that decide whether a server can load data, and how much memory it then takes: all that Redis reads
 * of its own settings on the way (rdb.c: rdbLoadRio, rdbLoadObject). Whoever loads data to prove something has these.
 */
const LOAD_SETTING_NAMES = new Set([
  "databases",
  "list-compress-depth",
  "loadmodule",
  "rdbchecksum",
  "sanitize-dump-payload",
]);

/** How far values stay packed: hash-max-listpack-entries, and zset-max-ziplist-value as it was called before. */
const ENCODING_SETTING_PATTERN = /^(?:hash|list|set|zset)-max-|^stream-node-max-/;

/** The number of databases that Redis has without a word in its configuration. */
const DEFAULT_DATABASE_COUNT = 16;

export function selectLoadSettings(lines: readonly ConfLine[]): ConfLine[] {
  // A setting with a dot belongs to a module: `search.timeout`.
  const affectsLoading = ({ name }: ConfLine) =>
    LOAD_SETTING_NAMES.has(name) || ENCODING_SETTING_PATTERN.test(name) || name.includes(".");
  return lines.filter(affectsLoading).map(({ name, args }) => ({ name, args }));
}

/** The settings with which a server must load data for every one of the nodes to load it: those of the first, with the modules that all have. */
export function selectSharedLoadSettings(nodes: readonly Pick<RedisNode, "directives">[]): ConfLine[] {
  const [first = [], ...others] = nodes.map(({ directives }) => selectLoadSettings(directives));
  const loadsModule = (settings: readonly ConfLine[], { args: [path] }: ConfLine) =>
    settings.some(({ name, args }) => name === "loadmodule" && args[0] === path);
  const shared = first.filter(
    (line) => line.name !== "loadmodule" || others.every((settings) => loadsModule(settings, line)),
  );
  const hasAllModules = shared.length === first.length;
  // Settings of a module that is left out would be those of nobody.
  return hasAllModules ? shared : shared.filter(({ name }) => !name.includes("."));
}

/**
 * The new names of commands, which stand in an append-only file as clients have sent them. Not of those in `sent`, which
 * whoever loads it sends himself: they read, and are never written there.
 */
export function selectAofCommandRenames(
  lines: readonly ConfLine[],
  loaderCommands: readonly string[],
): ConfLine[] {
  return lines
    .filter(({ name, args: [from = "", to = ""] }) => {
      return name === "rename-command" && to !== "" && !loaderCommands.includes(from.toUpperCase());
    })
    .map(({ name, args }) => ({ name, args }));
}

export function getDatabaseCount({ directives }: Pick<RedisNode, "directives">): number {
  const setting = selectLoadSettings(directives).findLast(({ name }) => name === "databases");
  return setting === undefined ? DEFAULT_DATABASE_COUNT : Number(setting.args[0]);
}

/** How many databases a server must have for these keys: `{ db0: 3, db20: 1 }` → 21. */
export function getRequiredDatabaseCount(keys: Readonly<Record<string, number>>): number {
  const used = Object.keys(keys).filter((db) => (keys[db] ?? 0) > 0);
  return Math.max(0, ...used.map((db) => Number(db.slice(2)) + 1));
}
