import type { LogLine } from "./log-lines.ts";
import { isServerAbsence, parseScriptEvent } from "./script-events.ts";
import { parseExitError, parseSystemError } from "../../../cluster/advice/failure-cause.ts";
import type { LoggedError } from "../../../cluster/advice/node-causes.ts";

/** Maximum length of an extracted message, in characters. A server message can be a whole paragraph. */
const MAX_MESSAGE_LENGTH = 300;

const SHUTDOWN_PATTERN = /ready to exit, bye bye/;
const READY_PATTERN = /^(?:Ready to accept|Sentinel ID is)/;
/** Header of a configuration error, which Redis prints before it opens its log. */
const FATAL_CONFIG_HEADER = "*** FATAL CONFIG FILE ERROR";
/** Matches a fatal error of a Sentinel that has not logged its start yet. */
const PRE_START_ERROR = /^Sentinel (?:config file|needs config)/;
/** Matches common warnings that do not prevent a server from starting. */
const HARMLESS_WARNING =
  /^(?:WARNING|Redis version|Configuration loaded|Server initialized|You requested maxclients|Received SIG|User requested|!!! |AOF .*loaded anyway|Revert incomplete)/;
/** Matches messages that report a failure without giving its cause. */
const GENERIC_FAILURE =
  /^(?:Failed listening|Can't load module from|Fatal error loading|Critical error while loading|Error reading the RDB (?:preamble|base file)|Unrecoverable error reading the append only file|Terminating server|Background (?:saving|AOF rewrite) (?:error|terminated with error)|Connection with master lost)/;
/**
 * Matches messages after which a server exits. With `loglevel warning`, they are the only sign of a failed
 * start.
 */
const FATAL_MESSAGE =
  /abort|exiting|terminating|fatal|unrecoverable|bad file format|unexpected (?:end of file|EOF)|unable to obtain|invalid AOF|wrong signature|can't (?:open|load|handle)|unknown command/i;
/** Matches a replica's full or partial resync. */
const RESYNC_PATTERN =
  /^Full resync from master|^MASTER <-> REPLICA sync: (?:receiving|Fin|Succ|Master accepted)/;

/** The reason that a server logged for exiting. */
export interface LoggedExitReason {
  message: string;
  /** The configuration line that the server rejected, as it printed it; null for other errors. */
  configLine: string | null;
  /** Set if the start script failed before it executed the server. */
  isFromScript?: true;
}

/**
 * Returns the logged reason why a node's last process crashed or exited during startup.
 *
 * Returns null if the log gives no reason. A killed process logs nothing, and if the start is not among
 * `lines`, only a crash can be identified. If the server has served clients, use `describeLoggedCrash` instead.
 *
 * @param lines the last lines of the node's log
 */
export function findExitError(lines: readonly LogLine[]): LoggedError | null {
  const reason = findLoggedExitReason(lines);
  if (reason === null) return null;
  const { message, configLine, isFromScript } = reason;
  if (configLine === null) return isFromScript ? parseSystemError(message) : parseExitError(message);
  const cause = parseSystemError(message).cause ?? "wrong configuration";
  return { message: shortenMessage(`'${configLine}': ${message}`), cause };
}

/**
 * Finds the logged reason for an exit like `findExitError`, but returns the rejected configuration line
 * separately.
 */
export function findLoggedExitReason(log: readonly LogLine[]): LoggedExitReason | null {
  const lines = log.filter((line) => !isServerAbsence(parseScriptEvent(line)));
  const event = parseScriptEvent(lines.at(-1));
  if (event?.token === "fatal")
    return { message: shortenMessage(event.text), configLine: null, isFromScript: true };
  if (event?.token === "fatal:data") return { message: shortenMessage(event.text), configLine: null };
  const last = lines.at(-1)?.message ?? "";
  if (PRE_START_ERROR.test(last)) return { message: shortenMessage(last), configLine: null };
  const startIndex = lines.findLastIndex((line) => isStartLine(line) || SHUTDOWN_PATTERN.test(line.message));
  const fatalIndex = lines.findLastIndex(({ message }) => message.includes(FATAL_CONFIG_HEADER));
  const processLines = lines.slice(Math.max(startIndex, fatalIndex) + 1);
  if (fatalIndex > startIndex) return parseConfigError(processLines);
  const cause = findCrashMessage(processLines) ?? (startIndex === -1 ? null : findStartupError(processLines));
  return cause === null ? null : { message: shortenMessage(cause), configLine: null };
}

/**
 * Returns the kind of crash that the log of a data node reports for its last process, or null. A client may have
 * written any of the lines (`redis.log`), so the result is a fixed text with at most a signal number from the log.
 */
export function describeLoggedCrash(lines: readonly LogLine[]): string | null {
  const startIndex = lines.findLastIndex(isStartLine);
  const message = findCrashMessage(lines.slice(startIndex + 1));
  if (message === null) return null;
  const [, signal] = /crashed by signal: (\d{1,2})\b/.exec(message) ?? [];
  if (signal !== undefined) return `its log reports a crash by signal ${signal}`;
  return `its log reports ${message.includes("OUT OF MEMORY") ? "that it ran out of memory" : "an internal error"}`;
}

/** Returns true for a server's first log line, or the last one of the start script before it executes the server. */
function isStartLine(line: LogLine): boolean {
  return line.message.startsWith("oO0OoO0OoO0Oo") || parseScriptEvent(line)?.token === "starting";
}

/**
 * Returns the last error in an auxiliary service's log. Prometheus, Alertmanager, Grafana and the exporters
 * share a log format. The console logs the reason for its exit last.
 */
export function findAuxServiceError(lines: readonly LogLine[]): string | null {
  const lastLine = lines.at(-1);
  if (lastLine?.isFatal === true) return shortenMessage(lastLine.message);
  const errors = lines.filter(
    ({ message }) =>
      /\b(?:level=(?:error|fatal)|panic:|lvl=eror)/i.test(message) &&
      // A failed notification never makes Alertmanager exit, and its log line reveals the receiver's URL.
      !/\bcomponent=dispatcher\b/.test(message),
  );
  // The final Go panic is less informative than the error that caused it.
  const last = errors.findLast(({ message }) => /\berr(?:or)?=/.test(message)) ?? errors.at(-1);
  if (last === undefined) return null;
  const values = [...last.message.matchAll(/\b(?:msg|err(?:or)?)=(?:"((?:[^"\\]|\\.)*)"|(\S+))/g)];
  const summary = values.map(([, quoted, bare]) => quoted ?? bare ?? "").join(": ");
  return shortenMessage(summary === "" ? last.message : summary);
}

/**
 * Returns the corrupt files that made an auxiliary service exit, according to its last log line. Paths are
 * relative to its data directory.
 *
 * Prometheus names the block or file. Alertmanager does not say which of its two files is corrupt, so both
 * are returned.
 */
export function findCorruptFilesInAuxServiceLog(lines: readonly LogLine[]): string[] {
  const last = lines.findLast(({ message }) => message.trim() !== "")?.message ?? "";
  if (!/\b(?:caller|source)=main\.go/.test(last) || !/\blevel=error/i.test(last)) return [];
  const blocks = [...last.matchAll(/\bcorrupted block ([0-9A-Z]{26})\b/g)].map(([, block = ""]) => block);
  if (blocks.length > 0) return blocks;
  if (/opening storage failed: .*\bchunks_head\b/.test(last)) return ["chunks_head"];
  return /\berr="?(?:proto: |unexpected EOF)/.test(last) ? ["nflog", "silences"] : [];
}

/**
 * Returns why a replica's link to its master is down: the last replication warning since its last start or
 * resync.
 */
export function findReplicationError(lines: readonly LogLine[]): string | null {
  const resetIndex = lines.findLastIndex((line) => isStartLine(line) || RESYNC_PATTERN.test(line.message));
  return findLastWarning(lines.slice(resetIndex + 1), /master|sync|RDB|replica/i);
}

/** Returns the last logged reason for a failed RDB save, or null. */
export function findRdbSaveError(lines: readonly LogLine[]): string | null {
  return findLastWarning(lines, /\b(?:R?DB|sav\w+|fork)\b/);
}

/** Returns the last logged reason for a failed AOF write or rewrite, or null. */
export function findAofWriteError(lines: readonly LogLine[]): string | null {
  return findLastWarning(lines, /\b(?:AOF|append only|fork)\b/);
}

function findLastWarning(lines: readonly LogLine[], topic: RegExp): string | null {
  const isRelevant = (message: string) =>
    topic.test(message) && !GENERIC_FAILURE.test(message) && !HARMLESS_WARNING.test(message);
  const warning = lines.findLast(({ level, message }) => level === "warning" && isRelevant(message));
  return warning === undefined ? null : shortenMessage(warning.message);
}

/**
 * Parses the lines after `*** FATAL …`: the line number, the directive (`>>> 'maxmemory x'`) and the reason
 * (`argument must be a memory value`).
 */
function parseConfigError(lines: readonly LogLine[]): LoggedExitReason {
  const [, directive = "", reason = ""] = lines.map(({ message }) => message.trim());
  return {
    message: shortenMessage(reason.replace(/\.$/, "")),
    configLine: /^>>> '(.*)'$/.exec(directive)?.[1] ?? directive,
  };
}

/**
 * Returns the message of a crash caused by a signal, a panic (`_serverPanic`) or an assertion
 * (`_serverAssert`).
 */
function findCrashMessage(processLines: readonly LogLine[]): string | null {
  const CRASH = /crashed by signal|^Guru Meditation|OUT OF MEMORY|^==> .* is not true$/;
  return processLines.find(({ message }) => CRASH.test(message))?.message ?? null;
}

function findStartupError(processLines: readonly LogLine[]): string | null {
  if (processLines.some(({ message }) => READY_PATTERN.test(message))) return null;
  const serverLines = processLines.filter(({ pid }) => pid !== null);
  // The server never ran, so return the error from the shell or the dynamic linker.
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

/** Shortens a log message: drops the advice that Redis appends and limits the length. */
function shortenMessage(message: string): string {
  const [first = ""] = message
    .replace(/^Warning: /, "")
    .trim()
    .split(/[.:] +(?:You can:|make a backup|Commands that may modify)/);
  return first.length <= MAX_MESSAGE_LENGTH ? first : `${first.slice(0, MAX_MESSAGE_LENGTH)} …`;
}
