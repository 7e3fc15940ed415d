import { resolve } from "node:path/posix";
import type { ConfChange } from "../../../render/redis/conf-merge.ts";
import { parseWorkingConf, type ConfLine } from "../../../config/conf-parser.ts";

/** A setting change after which a node would not load the data that it has written. */
export interface DataOrphaningSettingChange {
  /** The name of the directive in `redis.conf`. */
  setting: keyof DataSettings | "rename-command";
  oldValue: string;
  newValue: string;
  /** True if the old location currently holds data. A running node may still write data there on shutdown. */
  hasData: boolean;
  /**
   * Set if moving the data is enough: the absolute paths as the server sees them, and whether the target
   * already holds data. Null if Redis depends on more than the location.
   */
  move: { from: string; to: string; targetHasData: boolean } | null;
}

/** Functions that inspect data files by absolute path. */
export interface DataFileProbes {
  /**
   * Returns a file's size in bytes or a directory's number of entries. Returns 0 if the path does not exist.
   */
  getSize: (path: string) => number;
  /** Returns the canonical path, with symbolic links resolved. */
  resolvePath: (path: string) => string;
  /** Returns the first bytes of a file as one character per byte, or "" if the file does not exist. */
  readHead: (path: string) => string;
  /** Returns true if an AOF in the directory contains the command. */
  containsCommand: (dir: string, command: string) => boolean;
}

/** The defaults of the directives that set the location of the data and the number of databases. */
const DATA_SETTING_DEFAULTS = {
  dir: "/",
  appendonly: "no",
  appenddirname: "appendonlydir",
  appendfilename: "appendonly.aof",
  dbfilename: "dump.rdb",
  databases: "16",
};
type DataSettings = typeof DATA_SETTING_DEFAULTS;

/**
 * The directives that determine which data a node loads at startup. Changes to them are applied only on
 * explicit request.
 */
const DATA_DIRECTIVES = new Set([...Object.keys(DATA_SETTING_DEFAULTS), "rename-command"]);

/** Returns true if any of the changes affects which data a node loads at startup. */
export function affectsDataLoading(changes: readonly ConfChange[]): boolean {
  return changes.some(({ name }) => DATA_DIRECTIVES.has(name));
}

/**
 * Returns the data that a node would not load if it started now, or null if it would load everything that it
 * has written.
 *
 * @param lastConf the configuration that the node last ran with, including its own rewrites
 * @param nextConf the configuration that it would start with
 */
export function findDataOrphaningSettingChange(
  lastConf: string,
  nextConf: string,
  { getSize, resolvePath, containsCommand }: Omit<DataFileProbes, "readHead">,
): DataOrphaningSettingChange | null {
  const [before, after] = [parseWorkingConf(lastConf), parseWorkingConf(nextConf)];
  const [oldSettings, newSettings] = [parseDataSettings(before), parseDataSettings(after)];
  // A node starts with its old `appendonly` (deferAofChange), so the other settings must fit that format.
  const [from, to] = [
    resolveDataPath(oldSettings),
    resolveDataPath({ ...newSettings, appendonly: oldSettings.appendonly }),
  ];
  const buildResult = (
    setting: keyof DataSettings,
    move: DataOrphaningSettingChange["move"] = null,
  ): DataOrphaningSettingChange => ({
    setting,
    oldValue: oldSettings[setting],
    newValue: newSettings[setting],
    move,
    hasData: getSize(from) > 0,
  });
  const aof = oldSettings.appendonly === "yes";
  if (resolvePath(from) !== resolvePath(to)) {
    const targetHasData = getSize(to) > 0;
    const name = aof ? "appenddirname" : "dbfilename";
    if (oldSettings[name] !== newSettings[name]) return buildResult(name, { from, to, targetHasData });
    // Move the whole directory, because it also holds the data set ID.
    return buildResult("dir", { from: oldSettings.dir, to: newSettings.dir, targetHasData });
  }
  if (
    aof &&
    oldSettings.appendfilename !== newSettings.appendfilename &&
    getSize(`${to}/${newSettings.appendfilename}.manifest`) === 0
  )
    return buildResult("appendfilename");
  // With fewer databases, Redis loads the keys of a removed database into another one (AOF) or exits (RDB).
  if (Number(newSettings.databases) < Number(oldSettings.databases)) return buildResult("databases");
  const removedCommand = aof
    ? findRemovedCommandNames(before, after).find((name) => containsCommand(to, name))
    : undefined;
  if (removedCommand !== undefined)
    return { setting: "rename-command", oldValue: removedCommand, newValue: "", hasData: true, move: null };
  // Any data in the other format is older, because a running server keeps only one of the two up to date.
  return oldSettings.appendonly === newSettings.appendonly ? null : buildResult("appendonly");
}

/** How a node must persist its data on shutdown so that its next start loads all of it. */
export interface PersistenceMode {
  /**
   * The name of the AOF, which is then the only data that is loaded. Null if the node starts from its RDB
   * file.
   */
  aofName: string | null;
  /** True if the node has save points and therefore saves an RDB file on shutdown. */
  hasSavePoints: boolean;
}

/** Parses from a configuration how the node persists its data. */
export function parsePersistenceMode(conf: string): PersistenceMode {
  const lines = parseWorkingConf(conf);
  const { appendonly, appendfilename } = parseDataSettings(lines);
  // The last line decides, because `save ""` clears all earlier save points.
  const hasSavePoints = lines.findLast(({ name }) => name === "save")?.args.join("") !== "";
  return { aofName: appendonly === "yes" ? appendfilename : null, hasSavePoints };
}

/** Returns the command names that `rename-command` changes would make unknown to the server. */
function findRemovedCommandNames(before: readonly ConfLine[], after: readonly ConfLine[]): string[] {
  const listRenames = (lines: readonly ConfLine[]) =>
    lines
      .filter(({ name }) => name === "rename-command")
      .map(({ args: [from = "", to = ""] }) => ({ from: from.toLowerCase(), to: to.toLowerCase() }));
  const [oldRenames, newRenames] = [listRenames(before), listRenames(after)];
  const hidden = newRenames
    .filter(({ from }) => oldRenames.every((each) => each.from !== from))
    .map(({ from }) => from);
  const dropped = oldRenames
    .filter(({ to }) => to !== "" && newRenames.every((each) => each.to !== to))
    .map(({ to }) => to);
  return [...hidden, ...dropped];
}

/**
 * Returns the path of the RDB file or AOF directory that these directives select, and the AOF name (null if
 * AOF is off).
 */
export function getDataLocation(lines: readonly ConfLine[]): { path: string; aofName: string | null } {
  const settings = parseDataSettings(lines);
  return {
    path: resolveDataPath(settings),
    aofName: settings.appendonly === "yes" ? settings.appendfilename : null,
  };
}

function resolveDataPath(settings: DataSettings): string {
  return resolve(settings.dir, settings.appendonly === "yes" ? settings.appenddirname : settings.dbfilename);
}

function parseDataSettings(lines: readonly ConfLine[]): DataSettings {
  const settings: DataSettings = { ...DATA_SETTING_DEFAULTS };
  for (const { name, args } of lines)
    if (name in settings) settings[name as keyof DataSettings] = args[0] ?? "";
  return { ...settings, appendonly: settings.appendonly.toLowerCase() };
}
