import { CommanderError } from "commander";
import {
  describeErrorAsAdvice,
  getErrorCode,
  tryOrNull,
  UsageError,
  VedetteError,
  listErrorChain,
} from "../base/errors.ts";
import type { Remedy } from "../base/remedy.ts";
import { findUnsupportedTimeZone, TIME_ZONE_ADVICE } from "../base/time-zone.ts";
import { formatUtcOffset } from "../base/units.ts";
import { MustRunAsClusterOwnerError } from "../config/file-ownership.ts";
import { resolvePackageFile } from "../runtimes/control-plane/package-files.ts";
import { sanitizeOutput } from "../terminal/colors.ts";
import type { Invocation } from "../terminal/command.ts";
import type { Io } from "../terminal/io.ts";
import type { CliOptions } from "../terminal/options.ts";
import {
  type CommandRunner,
  buildArgumentParser,
  selectCommands,
  splitArguments,
} from "./argument-parser.ts";
import { formatErrorDocument, toErrorJson } from "../base/error-json.ts";
import { formatAdvice, PROGRAM_VARIABLE, setAdviceAdapter } from "../base/program-name.ts";

/**
 * Runs one command line and returns its exit code: 0 for success, 1 for an unhealthy cluster or a failure, 2
 * for invalid usage.
 */
export async function runCli(argv: readonly string[], terminal: Io): Promise<number> {
  const { args, passthroughArgs } = splitArguments(argv);
  let hasOutput = false;
  const io = withSanitizedOutput({
    ...terminal,
    out: (text) => {
      hasOutput = true;
      terminal.out(text);
    },
  });
  const programWords = process.env[PROGRAM_VARIABLE];
  let code = 0;
  let options: CliOptions | undefined; // stays undefined if no command runs, as with --help
  try {
    const dispatch = async (run: CommandRunner, invocation: Invocation) => {
      options = invocation.options;
      warnAboutTimeZone(invocation);
      code = await runAsOwner(run, invocation, argv);
    };
    const program = buildArgumentParser(
      io,
      passthroughArgs,
      dispatch,
      args.includes("--all"),
      selectCommands(args),
    );
    if (args.length === 0) {
      program.outputHelp();
      return 2;
    }
    await program.parseAsync(args, { from: "user" });
    return code;
  } catch (error) {
    // Commander also reports --help and --version as errors.
    if (error instanceof CommanderError && error.exitCode === 0) return 0;
    const { explainUsageError } = await import("./usage-errors.ts");
    const failure = await explainUsageError(error, args);
    const isJson = options === undefined ? args.includes("--json") : options.json === true;
    await reportError(io, failure, options, {
      asJson: isJson && !hasOutput,
      debug: argv.includes("--debug"),
    });
    return failure instanceof UsageError ? 2 : 1;
  } finally {
    // The router adds the options of this command line.
    if (programWords === undefined) delete process.env[PROGRAM_VARIABLE];
    else process.env[PROGRAM_VARIABLE] = programWords;
    setAdviceAdapter(null);
  }
}

/** Times are printed in the local zone, and the supervisor inherits `TZ` for its schedules. */
function warnAboutTimeZone({ io, options }: Invocation): void {
  // Root's process has already warned before it switched the user.
  const zone = options.json === true || io.switchedUser !== null ? null : findUnsupportedTimeZone();
  if (zone === null) return;
  const offset = formatUtcOffset(0 - new Date().getTimezoneOffset());
  io.log(
    `warning: Node.js cannot interpret TZ=${zone}, so local times and schedules use UTC${offset}; ${TIME_ZONE_ADVICE}`,
  );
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
    if (name !== null && listErrorChain(error).some((each) => getErrorCode(each) === "EACCES"))
      io.log(
        `permission was denied for user ${name}. To run as root instead, review the project directory and make root its owner: \`chown -R root DIRECTORY\``,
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
function withSanitizedOutput(io: Io): Io {
  return { ...io, out: (text) => io.out(sanitizeOutput(text)), log: (text) => io.log(sanitizeOutput(text)) };
}

/** Prints an error and its remedy on stderr, and with `asJson` also on stdout. `debug` adds the stack trace. */
async function reportError(
  io: Io,
  error: unknown,
  options: CliOptions | undefined,
  { asJson, debug }: { asJson: boolean; debug: boolean },
): Promise<void> {
  const remedy =
    error instanceof VedetteError && error.remedy !== null
      ? await adaptToSelectedCluster(error.remedy, options)
      : null;
  const json = toErrorJson(error, remedy);
  if (asJson) io.out(formatErrorDocument(json));
  // The console reads a job's error from the end of its progress, because a job can also fail after its result.
  if (options?.progress === true) return io.log(formatErrorDocument(json));
  io.log(`vedette: ${formatAdvice(describeErrorAsAdvice(error))}`);
  if (remedy !== null) io.log(`  ${formatAdvice(remedy)}`);
  if (debug && error instanceof Error) io.log(error.stack ?? "");
  if (json.code === "BUG")
    io.log("  this is a bug in vedette: run the command again with --debug and report the output");
}

/** Adapts a remedy to the cluster that the options select. Keeps it unchanged if that cluster cannot be loaded. */
async function adaptToSelectedCluster(remedy: Remedy, options: CliOptions | undefined): Promise<Remedy> {
  if (options === undefined || remedy.every((part) => typeof part === "string")) return remedy;
  const { loadTopologyFromOptions } = await import("../terminal/select-topology.ts");
  const { adaptRemedy } = await import("../cluster/advice/adapt-remedy.ts");
  const resolved = tryOrNull(() => loadTopologyFromOptions(options));
  return resolved === null ? remedy : adaptRemedy(resolved.topology, remedy);
}
