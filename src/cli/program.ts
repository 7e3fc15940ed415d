import { Command, Help, type CommanderError } from "commander";
import { UsageError } from "../errors.ts";
import { COMMANDS } from "./commands.ts";
import type { CommandSpec, Invocation, Run } from "./command.ts";
import type { Io } from "./io.ts";
import type { Options } from "./options.ts";
import { VERSION } from "./version.ts";

/** `connect-slave-2` and `connect-sentinel-1` are `connect redis-slave-2` …: any number, as the topology has them. */
const CONNECT_NODE = /^connect-((?:slave|sentinel)-\d+)$/;

/** Runs the command that was typed. */
type Perform = (run: Run, invocation: Invocation) => Promise<void>;

/**
 * The command line as commander understands it.
 *
 * @param all has the help list every command, and not only those of a day
 */
export function buildProgram(io: Io, rest: string[], perform: Perform, all: boolean): Command {
  const program = new Command("vedette")
    .description("Highly available Redis with Sentinel: stand it up, run it, prove it.")
    .version(VERSION, "-V, --version", "print the version")
    .option("-f, --file <file>", "the cluster's file (default ./vedette.yaml, else the built-in defaults)")
    .option("--runtime <name>", "where nodes run: local (processes), docker or kubernetes")
    .option("-y, --yes", "do not ask before something is destroyed")
    .option("--debug", "show stack traces")
    .helpOption("-h, --help", "show help")
    .helpCommand(false)
    .showSuggestionAfterError()
    .exitOverride()
    .configureOutput({ writeOut: (text) => io.out(text), writeErr: () => {} });
  if (!all) {
    const helpOf = new Help();
    program.configureHelp({
      formatHelp: (command, helper) =>
        command === program ? helpOfADay() : helpOf.formatHelp(command, helper),
    });
  }
  for (const spec of COMMANDS) addCommand(program, spec, io, rest, perform);
  program.command("complete", { hidden: true }).action(async () => {
    const { complete } = await import("./completions.ts");
    await perform(complete, { io, args: [], options: {}, rest });
  });
  if (all)
    program.addHelpText(
      "after",
      `\nAlso: connect-slave-N, connect-sentinel-N. Everything behind \`--\` goes to redis-cli.`,
    );
  return program;
}

function helpOfADay(): string {
  const line = (typed: string, what: string) => `  ${typed.padEnd(24)}${what}`;
  return [
    "Usage: vedette COMMAND",
    "",
    "Highly available Redis with Sentinel: stand it up, run it, prove it.",
    "",
    ...COMMANDS.filter(({ daily }) => daily).map(({ usage, summary }) => line(usage, summary)),
    "",
    line("vedette COMMAND --help", "its options"),
    line("vedette --help --all", "every command"),
    "",
  ].join("\n");
}

function addCommand(program: Command, spec: CommandSpec, io: Io, rest: string[], perform: Perform): void {
  const command = place(program, spec).exitOverride().helpOption("-h, --help", "show help");
  for (const [flags, description] of spec.options ?? []) command.option(flags, description);
  command.action(async () => {
    const run = await spec.load();
    const args = command.processedArgs.flat().filter(isText);
    await perform(run, { io, args, options: command.optsWithGlobals<Options>(), rest });
  });
}

/** The command itself, below its parent when its name has two words. */
function place(program: Command, spec: CommandSpec): Command {
  const [first = "", second, ...others] = spec.usage.split(" ");
  if (second === undefined || /^[<[]/.test(second)) {
    return program.command(spec.usage).description(spec.summary).helpGroup(`${spec.group}:`);
  }
  const parent =
    program.commands.find((each) => each.name() === first) ??
    program.command(first).description(spec.summary).helpGroup(`${spec.group}:`).helpCommand(false);
  return parent.command([second, ...others].join(" ")).description(spec.summary);
}

function isText(value: unknown): value is string {
  return typeof value === "string";
}

/** Splits at `--` and gives `connect-slave-2` its long form. */
export function splitArguments(argv: readonly string[]): { args: string[]; rest: string[] } {
  const cut = argv.indexOf("--");
  const own = cut === -1 ? [...argv] : argv.slice(0, cut);
  const at = own.findIndex((word) => CONNECT_NODE.test(word));
  const node = CONNECT_NODE.exec(own[at] ?? "")?.[1];
  if (node !== undefined) own.splice(at, 1, "connect", `redis-${node}`);
  return { args: own, rest: cut === -1 ? [] : argv.slice(cut + 1) };
}

/** Commander's own complaints about `args` as ours; null for help and version, which are no errors. */
export async function usageError(error: CommanderError, args: readonly string[]): Promise<UsageError | null> {
  if (error.exitCode === 0) return null;
  if (error.message.includes("missing required argument 'node'")) return whichNode(args);
  const said = error.code === "commander.help" ? "a subcommand is missing" : error.message;
  const message = said.replace(/^error: /, "").replace(/\n\(Did/, " (did");
  return new UsageError(message, {
    next: "type `vedette --help` for the list of commands",
  });
}

async function whichNode(args: readonly string[]): Promise<UsageError> {
  const { whatIsKnown } = await import("./completions.ts");
  const { redis, sentinels } = whatIsKnown([...args, ""]);
  return new UsageError(`Which node? ${[...redis, ...sentinels].join(", ")}`.trim(), {
    next: `type its name behind the command, or \`vedette --help\``,
  });
}
