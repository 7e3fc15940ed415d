import { isModuleSetting } from "../../config/bundled-modules.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import type { RedisNode } from "../../config/topology.ts";

/**
 * The settings that determine whether a server can load data and how much memory the data takes: those that
 * Redis reads while loading (rdb.c: rdbLoadRio, rdbLoadObject). A server that loads data for verification
 * must use them.
 */
const LOAD_SETTING_NAMES = new Set([
  "databases",
  "list-compress-depth",
  "loadmodule",
  "rdb-version-check",
  "rdbchecksum",
  "sanitize-dump-payload",
]);

/**
 * Matches the size limits of compact encodings, such as `hash-max-listpack-entries`, and legacy names such as
 * `zset-max-ziplist-value`.
 */
const ENCODING_SETTING_PATTERN = /^(?:hash|list|set|zset)-max-|^stream-node-max-|^hash-.*template-/;

/** The Redis default for the `databases` setting. */
const DEFAULT_DATABASE_COUNT = 16;

/** Returns the configuration lines that affect how a server loads data. */
export function selectDataLoadingSettings(lines: readonly ConfLine[]): ConfLine[] {
  // A module's settings are the defaults of the keys that its commands in an AOF create.
  const affectsLoading = (line: ConfLine) =>
    LOAD_SETTING_NAMES.has(line.name) || ENCODING_SETTING_PATTERN.test(line.name) || isModuleSetting(line);
  return lines.filter(affectsLoading).map(({ name, args }) => ({ name, args }));
}

/**
 * Returns the load settings for verifying that every node can load a data set: those of the first node,
 * limited to the modules that all nodes load.
 */
export function selectSharedDataLoadingSettings(nodes: readonly Pick<RedisNode, "directives">[]): ConfLine[] {
  const [first = [], ...others] = nodes.map(({ directives }) => selectDataLoadingSettings(directives));
  const loadsModule = (settings: readonly ConfLine[], { args: [path] }: ConfLine) =>
    settings.some(({ name, args }) => name === "loadmodule" && args[0] === path);
  const shared = first.filter(
    (line) => line.name !== "loadmodule" || others.every((settings) => loadsModule(settings, line)),
  );
  const hasAllModules = shared.length === first.length;
  // If a module is omitted, omit the module settings too, since the server would not recognize them.
  return hasAllModules ? shared : shared.filter((line) => !isModuleSetting(line));
}

/**
 * Returns the `rename-command` lines needed to load an append-only file, which contains commands under the
 * names that clients sent.
 * @param loaderCommands the commands that the loader sends itself; they keep their names, since they never
 *   appear in an AOF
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

/** Returns the number of databases that a node is configured with. */
export function getDatabaseCount({ directives }: Pick<RedisNode, "directives">): number {
  const setting = selectDataLoadingSettings(directives).findLast(({ name }) => name === "databases");
  return setting === undefined ? DEFAULT_DATABASE_COUNT : Number(setting.args[0]);
}

/**
 * Returns the number of databases that a server needs for these key counts. For example,
 * `{ db0: 3, db20: 1 }` needs 21.
 */
export function getRequiredDatabaseCount(keys: Readonly<Record<string, number>>): number {
  const used = Object.keys(keys).filter((db) => (keys[db] ?? 0) > 0);
  return Math.max(0, ...used.map((db) => Number(db.slice(2)) + 1));
}

/** The `databases` setting of a scratch server that loads a file with unknown contents. */
export const SCRATCH_DATABASE_COUNT = 1024;
