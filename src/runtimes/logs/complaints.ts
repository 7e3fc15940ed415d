import type { LogLine } from "./log-lines.ts";

/** A server's message may go on for a paragraph: characters. */
const MAX_MESSAGE_LENGTH = 300;

/** The first line of a server, and the last of the script that becomes one. */
const START_PATTERN = /^oO0OoO0OoO0Oo|^starts as /;
const SHUTDOWN_PATTERN = /ready to exit, bye bye/;
const READY_PATTERN = /^(?:Ready to accept|Sentinel ID is)/;
/** Written before the log is open. */
const FATAL_CONFIG_HEADER = "*** FATAL CONFIG FILE ERROR";
/** Last words of a start script, and of a Sentinel that has not said that it starts. */
const PRE_START_ERROR = /^(?:cannot |Sentinel (?:config file|needs config))/;
/** Of what most servers warn, and start all the same. */
const HARMLESS_WARNING =
  /^(?:WARNING|Redis version|Configuration loaded|Server initialized|You requested maxclients|Received SIG|User requested|!!! |AOF .*loaded anyway|Revert incomplete)/;
/** That it has failed, and not why. */
const GENERIC_FAILURE =
  /^(?:Failed listening|Can't load module from|Fatal error loading|Critical error while loading|Error reading the RDB (?:preamble|base file)|Unrecoverable error reading the append only file|Terminating server|Background (?:saving|AOF rewrite) (?:error|terminated with error)|Connection with master lost)/;
/** Words after which a server goes no further: with `loglevel warning` there are no others to tell it by. */
const FATAL_MESSAGE =
  /abort|exiting|terminating|fatal|unrecoverable|bad file format|unexpected (?:end of file|EOF)|unable to obtain|invalid AOF|wrong signature|can't (?:open|load|handle)|unknown command/i;
/** From here on a replica gets its master's data, or goes on where it was. */
const LINK_RESET_PATTERN =
  /^oO0OoO0OoO0Oo|^starts as |^Full resync from master|^MASTER <-> REPLICA sync: (?:receiving|Fin|Succ|Master accepted)/;

/** A server's own reason for its end. */
export interface ExitReason {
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
export function describeExitReason(lines: readonly LogLine[]): string | null {
  const reason = findExitReason(lines);
  if (reason === null) return null;
  return reason.line === null ? reason.words : shortenMessage(`'${reason.line}': ${reason.words}`);
}

/** The same, with the line of its configuration by itself. */
export function findExitReason(lines: readonly LogLine[]): ExitReason | null {
  const last = lines.at(-1)?.message ?? "";
  if (PRE_START_ERROR.test(last)) return { words: shortenMessage(last), line: null };
  const startIndex = lines.findLastIndex(
    ({ message }) => START_PATTERN.test(message) || SHUTDOWN_PATTERN.test(message),
  );
  const fatalIndex = lines.findLastIndex(({ message }) => message.includes(FATAL_CONFIG_HEADER));
  const processLines = lines.slice(Math.max(startIndex, fatalIndex) + 1);
  if (fatalIndex > startIndex) return parseConfigError(processLines);
  const cause = findCrashMessage(processLines) ?? (startIndex === -1 ? null : findStartupError(processLines));
  return cause === null ? null : { words: shortenMessage(cause), line: null };
}

/** A companion's last error message: Prometheus, Alertmanager, Grafana and exporters have a form in common. */
export function findAuxServiceError(lines: readonly LogLine[]): string | null {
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
  const summary = values.map(([, quoted, bare]) => quoted ?? bare ?? "").join(": ");
  return shortenMessage(summary === "" ? last.message : summary);
}

/**
 * The parts of a companion's own data that have ended it, by its last line: names below its data directory. Prometheus says which block or
 * file it is; Alertmanager has two, and says of neither that it is the one.
 */
export function findCorruptDataFiles(lines: readonly LogLine[]): string[] {
  const last = lines.findLast(({ message }) => message.trim() !== "")?.message ?? "";
  if (!/\b(?:caller|source)=main\.go/.test(last) || !/\blevel=error/i.test(last)) return [];
  const blocks = [...last.matchAll(/\bcorrupted block ([0-9A-Z]{26})\b/g)].map(([, block = ""]) => block);
  if (blocks.length > 0) return blocks;
  if (/opening storage failed: .*\bchunks_head\b/.test(last)) return ["chunks_head"];
  return /\berr="?(?:proto: |unexpected EOF)/.test(last) ? ["nflog", "silences"] : [];
}

/** Why a replica has no link to its master: its last warning since it had one. */
export function findReplicationError(lines: readonly LogLine[]): string | null {
  const resetIndex = lines.findLastIndex(({ message }) => LINK_RESET_PATTERN.test(message));
  return findLastWarning(lines.slice(resetIndex + 1), /master|sync|RDB|replica/i);
}

/** Why it could not save its data set. */
export function findRdbSaveError(lines: readonly LogLine[]): string | null {
  return findLastWarning(lines, /\b(?:R?DB|sav\w+|fork)\b/);
}

/** Why it could not write its append-only file, or write it anew. */
export function findAofWriteError(lines: readonly LogLine[]): string | null {
  return findLastWarning(lines, /\b(?:AOF|append only|fork)\b/);
}

function findLastWarning(lines: readonly LogLine[], topic: RegExp): string | null {
  const isRelevant = (message: string) =>
    topic.test(message) && !GENERIC_FAILURE.test(message) && !HARMLESS_WARNING.test(message);
  const warning = lines.findLast(({ level, message }) => level === "warning" && isRelevant(message));
  return warning === undefined ? null : shortenMessage(warning.message);
}

/** Below `*** FATAL …`: the number of the line, `>>> 'maxmemory x'`, and `argument must be a memory value`. */
function parseConfigError(lines: readonly LogLine[]): ExitReason {
  const [, directive = "", reason = ""] = lines.map(({ message }) => message.trim());
  return {
    words: shortenMessage(reason.replace(/\.$/, "")),
    line: /^>>> '(.*)'$/.exec(directive)?.[1] ?? directive,
  };
}

/** By a signal, by its own panic (_serverPanic), or by an assertion (_serverAssert). */
function findCrashMessage(processLines: readonly LogLine[]): string | null {
  const CRASH = /crashed by signal|^Guru Meditation|OUT OF MEMORY|^==> .* is not true$/;
  return processLines.find(({ message }) => CRASH.test(message))?.message ?? null;
}

function findStartupError(processLines: readonly LogLine[]): string | null {
  if (processLines.some(({ message }) => READY_PATTERN.test(message))) return null;
  const serverLines = processLines.filter(({ pid }) => pid !== null);
  // No server at all: what the shell or the linker says of it.
  if (serverLines.length === 0)
    return processLines.findLast(({ message }) => message.trim() !== "")?.message ?? null;
  const last = serverLines.at(-1);
  const hasOnlyWarnings = serverLines.every(({ level }) => level === "warning");
  if (
    last?.level !== "warning" ||
    HARMLESS_WARNING.test(last.message) ||
    (hasOnlyWarnings && !FATAL_MESSAGE.test(last.message))
  )
    return null;
  const warnings = serverLines.slice(serverLines.findLastIndex(({ level }) => level !== "warning") + 1);
  const cause = warnings.findLast(
    ({ message }) => !GENERIC_FAILURE.test(message) && !HARMLESS_WARNING.test(message),
  );
  return (cause ?? last).message;
}

/** Up to where Redis goes on with what one could do. */
function shortenMessage(message: string): string {
  const [first = ""] = message
    .replace(/^Warning: /, "")
    .trim()
    .split(/[.:] (?:You can:|make a backup|Commands that may modify)/);
  return first.length <= MAX_MESSAGE_LENGTH ? first : `${first.slice(0, MAX_MESSAGE_LENGTH)} …`;
}
