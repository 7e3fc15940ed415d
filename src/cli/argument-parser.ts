import { Command, Help, Option, type CommanderError } from "commander";
import { UsageError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import { COMMANDS } from "./commands.ts";
import { runRoutedCommand } from "./route-command.ts";
import type { CliCommandSpec, Invocation } from "../terminal/command.ts";
import type { Io } from "../terminal/io.ts";
import type { CliOptions } from "../terminal/options.ts";
import { VERSION } from "../base/version.ts";

/**
 * Matches aliases such as `connect-slave-2` (short for `connect redis-slave-2`) and `connect-sentinel-1`,
 * with any node number.
 */
const CONNECT_ALIAS = /^connect-((?:slave|sentinel)-\d+)$/;

/** Runs the parsed command, given its complete command line. */
export type CommandRunner = (invocation: Invocation, argv: readonly string[]) => Promise<number>;

type Dispatch = (run: CommandRunner, invocation: Invocation) => Promise<void>;

/**
 * Builds the commander parser for all commands.
 *
 * @param showAllCommands list every command in the help, instead of only the common ones
 */
export function buildArgumentParser(
  io: Io,
  passthroughArgs: string[],
  dispatch: Dispatch,
  showAllCommands: boolean,
): Command {
  const program = new Command("vedette")
    .description("Deploy, operate and test highly available Redis with Sentinel.")
    .version(VERSION, "-V, --version", "print the version")
    .option("-f, --file <file>", "configuration file (default: ./vedette.yaml, or the built-in defaults)")
    .option("--runtime <name>", "runtime for the nodes: local (processes), docker, kubernetes or hosts")
    .option(
      "--exclude-host <name>",
      "continue without this unreachable host, if a majority remains (repeatable)",
      (name: string, names: string[] | undefined) => [...(names ?? []), name],
    )
    .option("-y, --yes", "skip confirmation prompts for destructive actions")
    .option("--debug", "show stack traces")
    .helpOption("-h, --help", "show help")
    .helpCommand(false)
    .showSuggestionAfterError()
    .exitOverride()
    .configureOutput({ writeOut: (text) => io.out(text), writeErr: () => {} });
  if (!showAllCommands) {
    const defaultHelp = new Help();
    program.configureHelp({
      formatHelp: (command, helper) =>
        command === program ? renderShortHelp() : defaultHelp.formatHelp(command, helper),
    });
  }
  for (const spec of COMMANDS) addCommand(program, spec, io, passthroughArgs, dispatch);
  program.command("complete", { hidden: true }).action(async () => {
    const { runTabCompletionQuery } = await import("./completions.ts");
    await dispatch(runTabCompletionQuery, { io, args: [], options: {}, passthroughArgs });
  });
  program.command("hold-lease", { hidden: true }).action(async () => {
    const { runHoldLeaseCommand } = await import("../features/hosts/hold-lease-command.ts");
    await dispatch(runHoldLeaseCommand, {
      io,
      args: [],
      options: program.opts<CliOptions>(),
      passthroughArgs,
    });
  });
  if (showAllCommands)
    program.addHelpText(
      "after",
      `\nAliases: connect-slave-N, connect-sentinel-N. Arguments after \`--\` are passed to redis-cli.`,
    );
  return program;
}

function renderShortHelp(): string {
  const formatRow = (usage: string, description: string) => `  ${usage.padEnd(24)}${description}`;
  return [
    "Usage: vedette COMMAND",
    "",
    "Deploy, operate and test highly available Redis with Sentinel.",
    "",
    ...COMMANDS.filter(({ common }) => common).map(({ usage, summary }) => formatRow(usage, summary)),
    "",
    formatRow("vedette COMMAND --help", "show the options of a command"),
    formatRow("vedette --help --all", "list all commands"),
    "",
  ].join("\n");
}

function addCommand(
  program: Command,
  spec: CliCommandSpec,
  io: Io,
  passthroughArgs: string[],
  dispatch: Dispatch,
): void {
  const command = registerCommand(program, spec).exitOverride().helpOption("-h, --help", "show help");
  for (const argument of command.registeredArguments) argument.description = spec.argument ?? "";
  for (const [flags, description] of spec.options ?? []) command.option(flags, description);
  for (const flag of spec.hiddenFlags ?? []) command.addOption(new Option(flag).hideHelp());
  command.action(async () => {
    const options = command.optsWithGlobals<CliOptions>();
    const run: CommandRunner = (invocation, argv) => runRoutedCommand(spec, invocation, argv);
    const args = command.processedArgs.flat().filter(isString);
    await dispatch(run, { io, args, options, passthroughArgs });
  });
}

/** Registers a command with commander. A two-word name is registered as a subcommand of its first word. */
function registerCommand(program: Command, spec: CliCommandSpec): Command {
  const [first = "", second, ...others] = spec.usage.split(" ");
  if (second === undefined || /^[<[]/.test(second)) {
    return program.command(spec.usage).description(spec.summary).helpGroup(`${spec.group}:`);
  }
  const parent =
    program.commands.find((each) => each.name() === first) ??
    program.command(first).description(spec.summary).helpGroup(`${spec.group}:`).helpCommand(false);
  return parent.command([second, ...others].join(" ")).description(spec.summary);
}

function isString(value: unknown): value is string {
  return typeof value === "string";
}

/** Splits the arguments at `--` and expands aliases such as `connect-slave-2`. */
export function splitArguments(argv: readonly string[]): { args: string[]; passthroughArgs: string[] } {
  const separatorIndex = argv.indexOf("--");
  const ownArgs = separatorIndex === -1 ? [...argv] : argv.slice(0, separatorIndex);
  const aliasIndex = ownArgs.findIndex((word) => CONNECT_ALIAS.test(word));
  const node = CONNECT_ALIAS.exec(ownArgs[aliasIndex] ?? "")?.[1];
  if (node !== undefined) ownArgs.splice(aliasIndex, 1, "connect", `redis-${node}`);
  return { args: ownArgs, passthroughArgs: separatorIndex === -1 ? [] : argv.slice(separatorIndex + 1) };
}

/**
 * Converts a commander error into a `UsageError`. Returns null for `--help` and `--version`, which commander
 * also reports as errors.
 */
export async function toUsageError(
  error: CommanderError,
  args: readonly string[],
): Promise<UsageError | null> {
  if (error.exitCode === 0) return null;
  if (error.message.includes("missing required argument 'node'")) return createMissingNodeError(args);
  const rawMessage = error.code === "commander.help" ? "a subcommand is missing" : error.message;
  const message = rawMessage.replace(/^error: /, "").replace(/\n\(Did/, " (did");
  return new UsageError(message, {
    next: advise`run ${vedette`--help`} to list the commands`,
  });
}

async function createMissingNodeError(args: readonly string[]): Promise<UsageError> {
  const { listCompletionCandidates } = await import("./completions.ts");
  const { redis, sentinels } = listCompletionCandidates([...args, ""]);
  return new UsageError(`specify a node: ${[...redis, ...sentinels].join(", ")}`.trim(), {
    next: advise`add the node name after the command, or run ${vedette`--help`}`,
  });
}
