import { findLoggedExitReason, type LoggedExitReason } from "../../../runtimes/shared/logs/log-errors.ts";
import { parseLogLine } from "../../../runtimes/shared/logs/log-lines.ts";
import { listImpairedFeatures } from "./required-commands.ts";
import { CONFIG_PARSE_END_MARKER } from "./config-test-conf.ts";

/**
 * The output of one config test by phase, as captured by `assets/config-test.sh`: server logs and command
 * replies. A phase is absent if the test did not reach it.
 */
export type ConfigTestOutput = Partial<Record<(typeof TEST_PHASES)[number], string>>;

const TEST_PHASES = [
  "checked",
  "started",
  "unauthenticated",
  "replies",
  "restarted",
  "kept",
  "replicated",
] as const;

/**
 * The ways in which a configuration can fail, most severe first:
 * - `refused`: the server does not start;
 * - `open`: unauthenticated clients are accepted although a password is set;
 * - `locked`: Vedette, a replica or a Sentinel cannot run a required command;
 * - `unwritable`: the server cannot start from its own rewritten configuration;
 * - `loses-data`: a key is lost in a graceful restart;
 * - `impaired`: the cluster runs, but some Vedette commands do not work.
 */
export const CONFIG_FAILURE_KINDS = [
  "refused",
  "open",
  "locked",
  "unwritable",
  "loses-data",
  "impaired",
] as const;
export type ConfigFailureKind = (typeof CONFIG_FAILURE_KINDS)[number];

export interface ConfigFailure extends LoggedExitReason {
  kind: ConfigFailureKind;
}

/** Splits the output of the dry run script into the output of each config test, by test name. */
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

/**
 * Returns the failures shown by the output of a config test. An empty array means that the configuration is
 * usable.
 */
export function findConfigFailures(output: ConfigTestOutput, hasPassword: boolean): ConfigFailure[] {
  const checkError = output.checked === undefined ? null : findFatalLogLine(output.checked);
  if (checkError !== null && !(checkError.configLine ?? "").includes(CONFIG_PARSE_END_MARKER))
    return [{ kind: "refused", ...checkError }];
  if (output.replies === undefined) return [{ kind: "refused", ...findFatalLogLine(output.started ?? "") }];
  const failures: ConfigFailure[] = [];
  if (hasPassword && !/^NOAUTH\b/.test(output.unauthenticated ?? ""))
    failures.push({ kind: "open", message: "clients are accepted without a password", configLine: null });
  const errors = extractErrors(output.replies);
  const impairments = errors.filter(
    (message) => listImpairedFeatures(parseDeniedCommands(message)).length > 0,
  );
  const blockingErrors = errors.filter((message) => !impairments.includes(message));
  failures.push(
    ...blockingErrors.map((message): ConfigFailure => ({ kind: "locked", message, configLine: null })),
  );
  if (output.kept === undefined)
    failures.push({ kind: "unwritable", ...findFatalLogLine(output.restarted ?? "") });
  else if (!/^(?:"kept"|PONG)$/m.test(output.kept))
    failures.push({
      kind: "loses-data",
      message: "a written key was lost after a restart",
      configLine: null,
    });
  // Any failure above would also break replication, and describes the cause better.
  if (failures.length === 0 && output.replicated !== undefined && output.replicated !== "synced")
    failures.push({
      kind: "locked",
      message: `a replica cannot sync: ${findSyncError(output.replicated)}`,
      configLine: null,
    });
  // Report all impairments as one failure. The setting behind the first one is removed afterward, which would
  // hide the others.
  if (impairments.length > 0)
    failures.push({
      kind: "impaired",
      message: listImpairedFeatures(impairments.flatMap(parseDeniedCommands)).join(", "),
      configLine: null,
    });
  return failures;
}

/**
 * Extracts the command name from an `ACL DRYRUN` error, such as `Command 'EVAL' not found` or
 * `… run the 'memory|usage' command`.
 */
function parseDeniedCommands(message: string): string[] {
  const name = /Command '([^']+)' not found|permissions to run the '([^'|]+)/.exec(message);
  return name === null ? [] : [(name[1] ?? name[2] ?? "").toUpperCase()];
}

/**
 * Matches errors that are unrelated to the configuration: there is no script to kill, and old servers lack
 * `ACL DRYRUN`.
 */
const IGNORED_ERROR_PATTERN = /^(?:NOTBUSY|EXECABORT)\b|\bunknown subcommand\b.*'DRYRUN'/i;

function extractErrors(replies: string): string[] {
  // `ACL DRYRUN` reports a denial as a string reply, not as an error.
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

/** Extracts the reason why a server exited from its output. */
function findFatalLogLine(log: string): LoggedExitReason {
  const lines = log.split("\n").map((line) => parseLogLine("", line, null));
  const last = lines.findLast(({ message }) => message.trim() !== "")?.message;
  return (
    findLoggedExitReason(lines) ?? { message: last ?? "the server exited without output", configLine: null }
  );
}
