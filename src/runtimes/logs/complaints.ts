import type { LogLine } from "./log-lines.ts";

/** A server's message may go on for a paragraph: characters. */
const LONGEST = 300;

/** The first line of a server, and the last of the script that becomes one. */
const STARTS = /^oO0OoO0OoO0Oo|^starts as /;
const ENDED = /ready to exit, bye bye/;
const READY = /^(?:Ready to accept|Sentinel ID is)/;
/** Written before the log is open. */
const FATAL = "*** FATAL CONFIG FILE ERROR";
/** Last words of a start script, and of a Sentinel that has not said that it starts. */
const BEFORE_START = /^(?:cannot |Sentinel (?:config file|needs config))/;
/** Of what most servers warn, and start all the same. */
const HARMLESS =
  /^(?:WARNING|Redis version|Configuration loaded|Server initialized|You requested maxclients|Received SIG|User requested|!!! |AOF .*loaded anyway|Revert incomplete)/;
/** That it has failed, and not why. */
const THAT_NOT_WHY =
  /^(?:Failed listening|Can't load module from|Fatal error loading|Critical error while loading|Error reading the RDB (?:preamble|base file)|Unrecoverable error reading the append only file|Terminating server|Background (?:saving|AOF rewrite) (?:error|terminated with error)|Connection with master lost)/;
/** Words after which a server goes no further: with `loglevel warning` there are no others to tell it by. */
const FINAL =
  /abort|exiting|terminating|fatal|unrecoverable|bad file format|unexpected (?:end of file|EOF)|unable to obtain|invalid AOF|wrong signature|can't (?:open|load|handle)|unknown command/i;
/** From here on a replica gets its master's data, or goes on where it was. */
const LINKED =
  /^oO0OoO0OoO0Oo|^starts as |^Full resync from master|^MASTER <-> REPLICA sync: (?:receiving|Fin|Succ|Master accepted)/;

/** A server's own reason for its end. */
export interface LastWords {
  words: string;
  /** The line of a configuration file that it will not have, as the server shows it. */
  line: string | null;
}

/**
 * Why the last process of a node ended, in its own words: before it was ready, or in a crash. Null when they do not tell:
 * one that was killed leaves no word, and one whose start is not in sight may have ended for any reason.
 *
 * @param lines the last of its log
 */
export function lastWords(lines: readonly LogLine[]): string | null {
  const last = complaintOfEnd(lines);
  if (last === null) return null;
  return last.line === null ? last.words : brief(`'${last.line}': ${last.words}`);
}

/** The same, with the line of its configuration by itself. */
export function complaintOfEnd(lines: readonly LogLine[]): LastWords | null {
  const last = lines.at(-1)?.message ?? "";
  if (BEFORE_START.test(last)) return { words: brief(last), line: null };
  const begun = lines.findLastIndex(({ message }) => STARTS.test(message) || ENDED.test(message));
  const fatal = lines.findLastIndex(({ message }) => message.includes(FATAL));
  const own = lines.slice(Math.max(begun, fatal) + 1);
  if (fatal > begun) return configError(own);
  const words = crash(own) ?? (begun === -1 ? null : endOfStart(own));
  return words === null ? null : { words: brief(words), line: null };
}

/** A companion's last error message: Prometheus, Alertmanager, Grafana and exporters have a form in common. */
export function companionWords(lines: readonly LogLine[]): string | null {
  const errors = lines.filter(
    ({ message }) =>
      /\b(?:level=(?:error|fatal)|panic:|lvl=eror)/i.test(message) &&
      // That a message reached nobody has never ended an Alertmanager, and tells the link that it was sent to.
      !/\bcomponent=dispatcher\b/.test(message),
  );
  // Go's panic that ends it says less than what has led to it.
  const last = errors.findLast(({ message }) => /\berr(?:or)?=/.test(message)) ?? errors.at(-1);
  if (last === undefined) return null;
  const values = [...last.message.matchAll(/\b(?:msg|err(?:or)?)=(?:"((?:[^"\\]|\\.)*)"|(\S+))/g)];
  const told = values.map(([, quoted, bare]) => quoted ?? bare ?? "").join(": ");
  return brief(told === "" ? last.message : told);
}

/**
 * The parts of a companion's own data that have ended it, by its last line: names below its data directory. Prometheus says which block or
 * file it is; Alertmanager has two, and says of neither that it is the one.
 */
export function damagedParts(lines: readonly LogLine[]): string[] {
  const last = lines.findLast(({ message }) => message.trim() !== "")?.message ?? "";
  if (!/\b(?:caller|source)=main\.go/.test(last) || !/\blevel=error/i.test(last)) return [];
  const blocks = [...last.matchAll(/\bcorrupted block ([0-9A-Z]{26})\b/g)].map(([, block = ""]) => block);
  if (blocks.length > 0) return blocks;
  if (/opening storage failed: .*\bchunks_head\b/.test(last)) return ["chunks_head"];
  return /\berr="?(?:proto: |unexpected EOF)/.test(last) ? ["nflog", "silences"] : [];
}

/** Why a replica has no link to its master: its last warning since it had one. */
export function linkWords(lines: readonly LogLine[]): string | null {
  const linked = lines.findLastIndex(({ message }) => LINKED.test(message));
  return lastWarning(lines.slice(linked + 1), /master|sync|RDB|replica/i);
}

/** Why it could not save its data set. */
export function saveWords(lines: readonly LogLine[]): string | null {
  return lastWarning(lines, /\b(?:R?DB|sav\w+|fork)\b/);
}

/** Why it could not write its append-only file, or write it anew. */
export function appendWords(lines: readonly LogLine[]): string | null {
  return lastWarning(lines, /\b(?:AOF|append only|fork)\b/);
}

function lastWarning(lines: readonly LogLine[], about: RegExp): string | null {
  const tells = (message: string) =>
    about.test(message) && !THAT_NOT_WHY.test(message) && !HARMLESS.test(message);
  const told = lines.findLast(({ level, message }) => level === "warning" && tells(message));
  return told === undefined ? null : brief(told.message);
}

/** Below `*** FATAL …`: the number of the line, `>>> 'maxmemory x'`, and `argument must be a memory value`. */
function configError(below: readonly LogLine[]): LastWords {
  const [, directive = "", why = ""] = below.map(({ message }) => message.trim());
  return { words: brief(why.replace(/\.$/, "")), line: /^>>> '(.*)'$/.exec(directive)?.[1] ?? directive };
}

/** By a signal, by its own panic (_serverPanic), or by an assertion (_serverAssert). */
function crash(own: readonly LogLine[]): string | null {
  const CRASH = /crashed by signal|^Guru Meditation|OUT OF MEMORY|^==> .* is not true$/;
  return own.find(({ message }) => CRASH.test(message))?.message ?? null;
}

function endOfStart(own: readonly LogLine[]): string | null {
  if (own.some(({ message }) => READY.test(message))) return null;
  const served = own.filter(({ pid }) => pid !== null);
  // No server at all: what the shell or the linker says of it.
  if (served.length === 0) return own.findLast(({ message }) => message.trim() !== "")?.message ?? null;
  const last = served.at(-1);
  const quiet = served.every(({ level }) => level === "warning");
  if (last?.level !== "warning" || HARMLESS.test(last.message) || (quiet && !FINAL.test(last.message)))
    return null;
  const warnings = served.slice(served.findLastIndex(({ level }) => level !== "warning") + 1);
  const why = warnings.findLast(({ message }) => !THAT_NOT_WHY.test(message) && !HARMLESS.test(message));
  return (why ?? last).message;
}

/** Up to where Redis goes on with what one could do. */
function brief(words: string): string {
  const [first = ""] = words
    .replace(/^Warning: /, "")
    .trim()
    .split(/[.:] (?:You can:|make a backup|Commands that may modify)/);
  return first.length <= LONGEST ? first : `${first.slice(0, LONGEST)} …`;
}
