import { resolve } from "node:path/posix";
import type { ConfChange } from "../render/merge-conf.ts";
import { parseConf, type ConfLine } from "../topology/conf-lines.ts";

/** A changed setting with which a node would not find what it has written. */
export interface UnreadData {
  /** As redis.conf has it. */
  setting: keyof Settings | "rename-command";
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
export interface Places {
  /** Bytes of a file, or entries of a directory: 0 when it is not there. */
  size: (path: string) => number;
  /** The same name for the same place, whatever links lead there. */
  real: (path: string) => string;
  /** The first bytes of a file, one a character: "" when it is not there. */
  head: (path: string) => string;
  /** Whether an append-only file in a directory has a command. */
  mentions: (dir: string, command: string) => boolean;
}

/** The directives that tell Redis where its data is, and what it must have room for. */
const DEFAULTS = {
  dir: "/",
  appendonly: "no",
  appenddirname: "appendonlydir",
  appendfilename: "appendonly.aof",
  dbfilename: "dump.rdb",
  databases: "16",
};
type Settings = typeof DEFAULTS;

/** Changes of these decide what a node finds at its start. Nobody makes them but on request. */
const OF_DATA = new Set([...Object.keys(DEFAULTS), "rename-command"]);

export function concernsData(changes: readonly ConfChange[]): boolean {
  return changes.some(({ name }) => OF_DATA.has(name));
}

/**
 * The data that a node would leave behind if it started now; null when it finds all that it has written.
 *
 * @param last the configuration with which it last ran, as it has rewritten it
 * @param next the one with which it would start
 */
export function unreadData(
  last: string,
  next: string,
  { size, real, mentions }: Omit<Places, "head">,
): UnreadData | null {
  const [before, after] = [parseConf(last), parseConf(next)];
  const [was, is] = [settingsIn(before), settingsIn(after)];
  const [from, to] = [placeOf(was), placeOf(is)];
  const changed = (setting: keyof Settings, move: UnreadData["move"] = null): UnreadData => ({
    setting,
    was: was[setting],
    is: is[setting],
    move,
    written: size(from) > 0,
  });
  // Any data at the other place is older: Redis writes one of them while it runs.
  if (was.appendonly !== is.appendonly) return changed("appendonly");
  const aof = was.appendonly === "yes";
  if (real(from) !== real(to)) {
    const taken = size(to) > 0;
    const name = aof ? "appenddirname" : "dbfilename";
    if (was[name] !== is[name]) return changed(name, { from, to, taken });
    // The whole directory: it also has the name of the data set.
    return changed("dir", { from: was.dir, to: is.dir, taken });
  }
  if (aof && was.appendfilename !== is.appendfilename && size(`${to}/${is.appendfilename}.manifest`) === 0)
    return changed("appendfilename");
  // Keys of a database that is no more go into others (append-only file), or the server ends (RDB).
  if (Number(is.databases) < Number(was.databases)) return changed("databases");
  const lost = aof ? lostNames(before, after).find((name) => mentions(to, name)) : undefined;
  if (lost === undefined) return null;
  return { setting: "rename-command", was: lost, is: "", written: true, move: null };
}

/** The files that a node that ends with this configuration has to write, so that its next start has all data. */
export interface Written {
  /** Of its append-only file, which is then all that is read; null for a node that starts from its RDB. */
  appends: string | null;
  /** It saves an RDB at its end by itself: it has save points. */
  saves: boolean;
}

export function writtenBy(conf: string): Written {
  const lines = parseConf(conf);
  const { appendonly, appendfilename } = settingsIn(lines);
  // The last line counts: `save ""` takes back all save points before it.
  const saves = lines.findLast(({ name }) => name === "save")?.args.join("") !== "";
  return { appends: appendonly === "yes" ? appendfilename : null, saves };
}

/** Names of commands that a server knew and will not know any more. */
function lostNames(before: readonly ConfLine[], after: readonly ConfLine[]): string[] {
  const renamed = (lines: readonly ConfLine[]) =>
    lines
      .filter(({ name }) => name === "rename-command")
      .map(({ args: [from = "", to = ""] }) => ({ from: from.toLowerCase(), to: to.toLowerCase() }));
  const [was, is] = [renamed(before), renamed(after)];
  const hidden = is.filter(({ from }) => was.every((each) => each.from !== from)).map(({ from }) => from);
  const dropped = was.filter(({ to }) => to !== "" && is.every((each) => each.to !== to)).map(({ to }) => to);
  return [...hidden, ...dropped];
}

/** Where a server with these settings has its data, and the name of its append-only file; null without one. */
export function dataPlace(lines: readonly ConfLine[]): { place: string; aofName: string | null } {
  const settings = settingsIn(lines);
  return {
    place: placeOf(settings),
    aofName: settings.appendonly === "yes" ? settings.appendfilename : null,
  };
}

function placeOf(settings: Settings): string {
  return resolve(settings.dir, settings.appendonly === "yes" ? settings.appenddirname : settings.dbfilename);
}

function settingsIn(lines: readonly ConfLine[]): Settings {
  const found: Settings = { ...DEFAULTS };
  for (const { name, args } of lines) if (name in found) found[name as keyof Settings] = args[0] ?? "";
  return found;
}
