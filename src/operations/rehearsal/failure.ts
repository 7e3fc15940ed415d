import { findExitReason, type ExitReason } from "../../runtimes/logs/complaints.ts";
import { parseLogLine } from "../../runtimes/logs/log-lines.ts";
import { listImpairedFeatures } from "./needs.ts";
import { PARSE_CHECK_MARKER } from "./trial-conf.ts";

/** The output that assets/rehearse.sh kept of a trial: what the server said, what its clients were told; absent = not reached. */
export type ConfigTestOutput = Partial<Record<(typeof TEST_PHASES)[number], string>>;

const TEST_PHASES = ["checked", "started", "stranger", "replies", "restarted", "kept", "replicated"] as const;

/**
 * The ways in which a configuration can fail, worst first:
 * - `refused`: the server does not start with it;
 * - `open`: everybody is let in though there is a password;
 * - `locked`: Vedette, a replica or a Sentinel cannot send what it must;
 * - `unwritable`: the server cannot start from what it writes back itself;
 * - `forgets`: a key is gone after an orderly restart;
 * - `impaired`: the cluster runs, and some commands of Vedette do not work.
 */
export const CONFIG_FAILURE_KINDS = [
  "refused",
  "open",
  "locked",
  "unwritable",
  "forgets",
  "impaired",
] as const;
export type ConfigFailureKind = (typeof CONFIG_FAILURE_KINDS)[number];

export interface ConfigFailure extends ExitReason {
  kind: ConfigFailureKind;
}

/** The trials' stories by name, from what the script printed. */
export function parseConfigTestOutput(stdout: string): Map<string, ConfigTestOutput> {
  const outputs = new Map<string, ConfigTestOutput>();
  let lines: string[] = [];
  const joinLines = () => lines.join("\n").trim();
  let flushPhase = () => {};
  for (const line of stdout.split("\n")) {
    const [, testName, phaseName] = /^(\S+) (\w+)$/.exec(line) ?? [];
    const phase = TEST_PHASES.find((each) => each === phaseName);
    if (testName === undefined || phase === undefined) {
      lines.push(line.slice(2));
      continue;
    }
    flushPhase();
    lines = [];
    flushPhase = () => outputs.set(testName, { ...outputs.get(testName), [phase]: joinLines() });
  }
  flushPhase();
  return outputs;
}

/** The failures in a trial; none when the configuration can be used. */
export function findConfigFailures(output: ConfigTestOutput, hasPassword: boolean): ConfigFailure[] {
  const checkError = output.checked === undefined ? null : findFatalLogLine(output.checked);
  if (checkError !== null && !(checkError.line ?? "").includes(PARSE_CHECK_MARKER))
    return [{ kind: "refused", ...checkError }];
  if (output.replies === undefined) return [{ kind: "refused", ...findFatalLogLine(output.started ?? "") }];
  const failures: ConfigFailure[] = [];
  if (hasPassword && !/^NOAUTH\b/.test(output.stranger ?? ""))
    failures.push({ kind: "open", words: "clients without a password are let in", line: null });
  const errors = extractErrors(output.replies);
  const impairments = errors.filter(
    (message) => listImpairedFeatures(parseDeniedCommands(message)).length > 0,
  );
  const blockingErrors = errors.filter((message) => !impairments.includes(message));
  failures.push(
    ...blockingErrors.map((message): ConfigFailure => ({ kind: "locked", words: message, line: null })),
  );
  if (output.kept === undefined)
    failures.push({ kind: "unwritable", ...findFatalLogLine(output.restarted ?? "") });
  else if (!/^(?:"kept"|PONG)$/m.test(output.kept))
    failures.push({ kind: "forgets", words: "a key that was written is gone after a restart", line: null });
  // Any failure above would also break replication, and describes the cause better.
  if (failures.length === 0 && output.replicated !== undefined && output.replicated !== "synced")
    failures.push({
      kind: "locked",
      words: `a replica cannot sync: ${findSyncError(output.replicated)}`,
      line: null,
    });
  // One for all: whoever is to blame for the first is left out then, and would hide the others.
  if (impairments.length > 0)
    failures.push({
      kind: "impaired",
      words: listImpairedFeatures(impairments.flatMap(parseDeniedCommands)).join(", "),
      line: null,
    });
  return failures;
}

/** The command that ACL DRYRUN does not know or does not allow: `Command 'EVAL' not found`, `… run the 'memory|usage' command`. */
function parseDeniedCommands(message: string): string[] {
  const name = /Command '([^']+)' not found|permissions to run the '([^'|]+)/.exec(message);
  return name === null ? [] : [(name[1] ?? name[2] ?? "").toUpperCase()];
}

/** Errors that say nothing of the configuration: there is no script to end, and old servers have no ACL DRYRUN. */
const IGNORED_ERROR_PATTERN = /^(?:NOTBUSY|EXECABORT)\b|\bunknown subcommand\b.*'DRYRUN'/i;

function extractErrors(replies: string): string[] {
  // ACL DRYRUN says no in a text and not in an error.
  const errorPattern = /^(?:\d+\) )?(?:\(error\) |AUTH failed: |"(?=[^"]* has no permissions ))(.*?)"?$/gm;
  const errors = [...replies.matchAll(errorPattern)].map(([, message = ""]) => message.trim());
  return [...new Set(errors)].filter((message) => !IGNORED_ERROR_PATTERN.test(message));
}

/** Picks the line of a replica's log that best explains why it did not sync. */
function findSyncError(log: string): string {
  const messages = log.split("\n").map((line) => parseLogLine("", line, null).message);
  return (
    messages.find((message) => /\b(?:NOPERM|NOAUTH|WRONGPASS|ERR)\b/.test(message)) ?? messages.at(-1) ?? ""
  );
}

/** Why a server ended. */
function findFatalLogLine(log: string): ExitReason {
  const lines = log.split("\n").map((line) => parseLogLine("", line, null));
  const last = lines.findLast(({ message }) => message.trim() !== "")?.message;
  return findExitReason(lines) ?? { words: last ?? "it ended without a word", line: null };
}
