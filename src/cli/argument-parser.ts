import { Command, Help, Option } from "commander";
import { getProgramName } from "../base/program-name.ts";
import { COMMANDS } from "./commands.ts";
import { runRoutedCommand } from "./route-command.ts";
import type { CliCommandSpec, Invocation } from "../terminal/command.ts";
import { LIST_FLAGS, REPEATABLE_FLAGS } from "../terminal/flags.ts";
import type { Io } from "../terminal/io.ts";
import type { CliOptions } from "../terminal/options.ts";
import { BUILD } from "../base/version.ts";

/**
 * Matches aliases such as `connect-slave-2` (short for `connect redis-slave-2`) and `connect-sentinel-1`,
 * with any node number.
 */
const CONNECT_ALIAS = /^connect-((?:slave|sentinel)-\d+)$/;

/** Runs the parsed command, given its complete command line. */
export type CommandRunner = (invocation: Invocation, argv: readonly string[]) => Promise<number>;

type Dispatch = (run: CommandRunner, invocation: Invocation) => Promise<void>;

/** Returns the commands that the parser needs for a command line. Registering all of them would slow down every run. */
export function selectCommands([first = ""]: readonly string[]): readonly CliCommandSpec[] {
  if (["-h", "--help", "-V", "--version"].includes(first)) return [];
  const named = COMMANDS.filter(({ usage }) => usage.split(" ")[0] === first);
  return named.length > 0 ? named : COMMANDS;
}

/**
 * Builds the commander parser.
 *
 * @param showAllCommands list every command in the help, instead of only the common ones
 */
export function buildArgumentParser(
  io: Io,
  passthroughArgs: string[],
  dispatch: Dispatch,
  showAllCommands: boolean,
  commands = COMMANDS,
): Command {
  const program = new Command("vedette")
    .description("Deploy, operate and test highly available Redis with Sentinel.")
    .version(BUILD, "-V, --version", "print the version")
    .option("-f, --file <file>", "configuration file (default: ./vedette.yaml, or the built-in defaults)")
    .option("--runtime <name>", "runtime for the nodes: local (processes), docker, kubernetes or hosts")
    .option(
      "--exclude-host <name>",
      "continue without this unreachable host, if a majority remains (repeatable)",
    )
    .option("-y, --yes", "skip confirmation prompts for destructive actions")
    .option("--debug", "show stack traces")
    .helpOption("-h, --help", "show help")
    .helpCommand(false)
    .showSuggestionAfterError()
    .exitOverride()
    .configureOutput({ writeOut: (text) => io.out(text), writeErr: () => {} });
  handleRepeatedOptions(program);
  const defaultHelp = new Help();
  program.configureHelp({
    formatHelp: (command, helper) =>
      command === program ? renderHelp(program, showAllCommands) : defaultHelp.formatHelp(command, helper),
  });
  for (const spec of commands) addCommand(program, spec, io, passthroughArgs, dispatch);
  program.command("hold-lease", { hidden: true }).action(async () => {
    const { runHoldLeaseCommand } = await import("../features/hosts/hold-lease-command.ts");
    await dispatch(runHoldLeaseCommand, {
      io,
      args: [],
      options: program.opts<CliOptions>(),
      passthroughArgs,
    });
  });
  program.command("feed-standby <node>", { hidden: true }).action(async (node: string) => {
    const { runFeedCommand } = await import("../features/standby/feed-command.ts");
    await dispatch(runFeedCommand, {
      io,
      args: [node],
      options: program.opts<CliOptions>(),
      passthroughArgs,
    });
  });
  return program;
}

function renderHelp(program: Command, showAllCommands: boolean): string {
  const name = getProgramName();
  const formatRow = (term: string, description: string) => `  ${term.padEnd(24)}  ${description}`;
  const formatCommands = (isListed: (spec: CliCommandSpec) => boolean) =>
    COMMANDS.filter(isListed).map(({ usage, summary }) => formatRow(usage, summary));
  const sections = showAllCommands
    ? [
        ...[...new Set(COMMANDS.map(({ group }) => group))].map((group) => [
          `${group}:`,
          ...formatCommands((spec) => spec.group === group),
        ]),
        [
          "Global options:",
          ...program.options.map(({ flags, description }) => formatRow(flags, description)),
        ],
        ["Aliases: connect-slave-N, connect-sentinel-N. Arguments after `--` are passed to redis-cli."],
      ]
    : [
        formatCommands(({ common }) => common === true),
        [
          formatRow(`${name} COMMAND --help`, "show the options of a command"),
          formatRow(`${name} --help --all`, "list all commands"),
        ],
      ];
  const header = [[`Usage: ${name} COMMAND`], [program.description()]];
  return [...header, ...sections].map((lines) => `${lines.join("\n")}\n`).join("\n");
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
  handleRepeatedOptions(command, [...LIST_FLAGS, ...(spec.listFlags ?? [])]);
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
    return program.command(spec.usage).description(spec.summary);
  }
  const parent =
    program.commands.find((each) => each.name() === first) ??
    program.command(first).description(spec.summary).helpCommand(false);
  return parent.command([second, ...others].join(" ")).description(spec.summary);
}

/** Makes a command collect, join or refuse the repetitions of each option with a value. Commander would keep only the last. */
export function handleRepeatedOptions(command: Command, listFlags: readonly string[] = []): void {
  for (const option of command.options.filter(({ required, optional }) => required || optional)) {
    if (REPEATABLE_FLAGS.some((flag) => flag === option.flags))
      option.argParser((value, previous: string[] | undefined) => [...(previous ?? []), value]);
    else if (listFlags.includes(option.flags))
      option.argParser((value, previous: string | undefined) =>
        previous === undefined ? value : `${previous},${value}`,
      );
    else {
      // Unlike a parser, a listener also runs if an optional value is absent.
      const values: string[] = [];
      command.on(`option:${option.name()}`, (value: string | null) => {
        if (values.push(JSON.stringify(value ?? "")) > 1)
          command.error(`error: option '${option.flags}' takes one value, but got ${values.join(" and ")}`);
      });
    }
  }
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
