import { resolve } from "node:path/posix";
import type { ConfChange } from "../render/merge-conf.ts";
import { parseRedisConf, type ConfLine } from "../topology/conf-lines.ts";

/** A changed setting with which a node would not find what it has written. */
export interface OrphanedData {
  /** As redis.conf has it. */
  setting: keyof DataSettings | "rename-command";
  was: string;
  is: string;
  /** Whether anything lies there now; a node that runs may write it at its end. */
  written: boolean;
  /**
   * Absolute paths, as the server sees them, when the data only has to be moved, and whether other data is in the way; null
   * when Redis knows it by more.
   */
  move: { from: string; to: string; taken: boolean } | null;
}

/** How the places in which data lies are looked at, by their absolute paths. */
export interface DataFileProbes {
  /** Bytes of a file, or entries of a directory: 0 when it is not there. */
  getSize: (path: string) => number;
  /** The same name for the same place, whatever links lead there. */
  resolvePath: (path: string) => string;
  /** The first bytes of a file, one a character: "" when it is not there. */
  readHead: (path: string) => string;
  /** Whether an append-only file in a directory has a command. */
  containsCommand: (dir: string, command: string) => boolean;
}

/** The directives that tell Redis where its data is, and what it must have room for. */
const DATA_SETTING_DEFAULTS = {
  dir: "/",
  appendonly: "no",
  appenddirname: "appendonlydir",
  appendfilename: "appendonly.aof",
  dbfilename: "dump.rdb",
  databases: "16",
};
type DataSettings = typeof DATA_SETTING_DEFAULTS;

/** Changes of these decide what a node finds at its start. Nobody makes them but on request. */
const DATA_DIRECTIVES = new Set([...Object.keys(DATA_SETTING_DEFAULTS), "rename-command"]);

export function affectsDataLoading(changes: readonly ConfChange[]): boolean {
  return changes.some(({ name }) => DATA_DIRECTIVES.has(name));
}

/**
 * The data that a node would leave behind if it started now; null when it finds all that it has written.
 *
 * @param last the configuration with which it last ran, as it has rewritten it
 * @param next the one with which it would start
 */
export function findOrphanedData(
  lastConf: string,
  nextConf: string,
  { getSize, resolvePath, containsCommand }: Omit<DataFileProbes, "readHead">,
): OrphanedData | null {
  const [before, after] = [parseRedisConf(lastConf), parseRedisConf(nextConf)];
  const [oldSettings, newSettings] = [parseDataSettings(before), parseDataSettings(after)];
  const [from, to] = [resolveDataPath(oldSettings), resolveDataPath(newSettings)];
  const buildResult = (setting: keyof DataSettings, move: OrphanedData["move"] = null): OrphanedData => ({
    setting,
    was: oldSettings[setting],
    is: newSettings[setting],
    move,
    written: getSize(from) > 0,
  });
  // Any data at the other place is older: Redis writes one of them while it runs.
  if (oldSettings.appendonly !== newSettings.appendonly) return buildResult("appendonly");
  const aof = oldSettings.appendonly === "yes";
  if (resolvePath(from) !== resolvePath(to)) {
    const targetHasData = getSize(to) > 0;
    const name = aof ? "appenddirname" : "dbfilename";
    if (oldSettings[name] !== newSettings[name]) return buildResult(name, { from, to, taken: targetHasData });
    // The whole directory: it also has the name of the data set.
    return buildResult("dir", { from: oldSettings.dir, to: newSettings.dir, taken: targetHasData });
  }
  if (
    aof &&
    oldSettings.appendfilename !== newSettings.appendfilename &&
    getSize(`${to}/${newSettings.appendfilename}.manifest`) === 0
  )
    return buildResult("appendfilename");
  // Keys of a database that is no more go into others (append-only file), or the server ends (RDB).
  if (Number(newSettings.databases) < Number(oldSettings.databases)) return buildResult("databases");
  const removedCommand = aof
    ? findRemovedCommandNames(before, after).find((name) => containsCommand(to, name))
    : undefined;
  if (removedCommand === undefined) return null;
  return { setting: "rename-command", was: removedCommand, is: "", written: true, move: null };
}

/** The files that a node that ends with this configuration has to write, so that its next start has all data. */
export interface PersistenceMode {
  /** Of its append-only file, which is then all that is read; null for a node that starts from its RDB. */
  aofName: string | null;
  /** It saves an RDB at its end by itself: it has save points. */
  hasSavePoints: boolean;
}

export function parsePersistenceMode(conf: string): PersistenceMode {
  const lines = parseRedisConf(conf);
  const { appendonly, appendfilename } = parseDataSettings(lines);
  // The last line counts: `save ""` takes back all save points before it.
  const hasSavePoints = lines.findLast(({ name }) => name === "save")?.args.join("") !== "";
  return { aofName: appendonly === "yes" ? appendfilename : null, hasSavePoints };
}

/** Names of commands that a server knew and will not know any more. */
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

/** Where a server with these settings has its data, and the name of its append-only file; null without one. */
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
  return settings;
}
