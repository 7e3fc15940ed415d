import { existsSync } from "node:fs";
import { CommanderError } from "commander";
import { getErrorCode, describeError, UsageError, VedetteError } from "../base/errors.ts";
import { describeMissingConfigFile, mentionsConfigFile } from "../config/config-file-note.ts";
import { MustRunAsClusterOwnerError } from "../config/file-ownership.ts";
import { resolvePackageFile } from "../runtimes/control-plane/package-files.ts";
import { sanitizeOutput } from "../terminal/colors.ts";
import type { Invocation } from "../terminal/command.ts";
import { type Io, getProgramName } from "../terminal/io.ts";
import type { CliOptions } from "../terminal/options.ts";
import { type CommandRunner, buildArgumentParser, splitArguments, toUsageError } from "./argument-parser.ts";
import { COMMANDS } from "./commands.ts";

/**
 * Runs one command line and returns its exit code: 0 for success, 1 for an unhealthy cluster or a failure, 2
 * for invalid usage.
 */
export async function runCli(argv: readonly string[], terminal: Io): Promise<number> {
  const { args, passthroughArgs } = splitArguments(argv);
  let wasConfigFileMentioned = false;
  const io = withSanitizedOutput(terminal, (text) => {
    if (!isHumanReadableOutput(args)) return text;
    wasConfigFileMentioned ||= mentionsConfigFile(text);
    return text.replace(SUGGESTED_COMMAND, getProgramName);
  });
  let code = 0;
  let options: CliOptions | undefined; // stays undefined if no command runs, as with --help
  try {
    const dispatch = async (run: CommandRunner, invocation: Invocation) => {
      options = invocation.options;
      code = await runAsOwner(run, invocation, argv);
    };
    const program = buildArgumentParser(io, passthroughArgs, dispatch, args.includes("--all"));
    if (args.length === 0) {
      program.outputHelp();
      return 2;
    }
    await program.parseAsync(args, { from: "user" });
    return code;
  } catch (error) {
    const failure = error instanceof CommanderError ? await toUsageError(error, args) : error;
    return reportError(io, failure, argv.includes("--debug"));
  } finally {
    if (wasConfigFileMentioned && options !== undefined) printConfigFileNote(io, options);
  }
}

/** Prints a note if the cluster has no `vedette.yaml`. Call it after the command, which may create the file. */
function printConfigFileNote(io: Io, options: CliOptions): void {
  const file = options.file ?? ["vedette.yaml", "vedette.yml"].find((name) => existsSync(name));
  const note = describeMissingConfigFile(file ?? null);
  if (note !== null) io.log(`note: ${note}`);
}

/** The variables that root passes to another user. Any other variable may hold one of root's secrets. */
const PRESERVED_VARIABLES =
  /^(?:PATH|LANG|LC_\w+|TZ|TERM|COLORTERM|NO_COLOR|FORCE_COLOR|VEDETTE_VIA|VEDETTE_PROGRAM)$/;

/** Runs a command. If root opens another user's cluster, runs it again as that user, in a process without root's terminal. */
async function runAsOwner(
  run: CommandRunner,
  invocation: Invocation,
  argv: readonly string[],
): Promise<number> {
  const { io, options } = invocation;
  const name = io.switchedUser;
  if (name !== null && options.json !== true) io.log(`running as user ${name}, the owner of this cluster`);
  try {
    return await run(invocation, argv);
  } catch (error) {
    if (name !== null && describeError(error).includes("EACCES"))
      io.log(
        `permission was denied for user ${name}. To run as root instead, review the project directory and make root its owner: chown -R root DIRECTORY`,
      );
    if (!(error instanceof MustRunAsClusterOwnerError)) throw error;
    const { runWithoutOwnTerminal } = await import("../terminal/terminal-relay.ts");
    const env = Object.entries(process.env).filter(([variable]) => PRESERVED_VARIABLES.test(variable));
    // The process starts as root, because the owner may be unable to read Vedette's files.
    const command = [process.execPath, resolvePackageFile("dist/vedette.js"), ...argv];
    return runWithoutOwnTerminal(command, Object.fromEntries(env), error.uid);
  }
}

/**
 * Wraps an `Io` so that all output is sanitized. Individual commands therefore do not need to escape
 * untrusted text in names, errors and logs.
 */
function withSanitizedOutput(io: Io, transform: (text: string) => string): Io {
  const sanitize = (text: string) => transform(sanitizeOutput(text));
  return { ...io, out: (text) => io.out(sanitize(text)), log: (text) => io.log(sanitize(text)) };
}

/**
 * Returns false if the output must not be rewritten for readability: JSON, and `history --events`, which
 * has a column for the actor.
 */
function isHumanReadableOutput(args: readonly string[]): boolean {
  const showsEvents = args.includes("history") && args.some((word) => /^(?:--events|--follow|-F)/.test(word));
  return !showsEvents && !args.some((word) => word.startsWith("--json"));
}

/**
 * Prints an error and its suggested next step, and returns the exit code. Prints the stack trace only with
 * `--debug`.
 */
function reportError(io: Io, error: unknown, debug: boolean): number {
  if (error === null) return 0;
  io.log(`vedette: ${describeError(error)}`);
  if (error instanceof VedetteError && error.next !== null) io.log(`  ${error.next}`);
  if (debug && error instanceof Error) io.log(error.stack ?? "");
  // System errors such as EACCES and ENOSPC are caused by the environment, so they are not reported as bugs.
  if (!(error instanceof VedetteError) && getErrorCode(error) === null) {
    io.log("  this is a bug in vedette: run the command again with --debug and report the output");
  }
  return error instanceof UsageError ? 2 : 1;
}

const COMMAND_NAMES = [...new Set(COMMANDS.map(({ usage }) => usage.split(" ")[0] ?? ""))].join("|");
/** Matches `vedette` in a suggested command, but not in an attribution such as `by vedette up`. */
const SUGGESTED_COMMAND = new RegExp(
  String.raw`(?<!by |[\w./-])vedette(?=\s+(?:${COMMAND_NAMES})(?![\w-]))`,
  "g",
);
