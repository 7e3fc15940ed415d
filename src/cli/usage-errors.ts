import { CommanderError } from "commander";
import { getErrorCode, UsageError } from "../base/errors.ts";
import { advise, joinAdvice, vedette, type Remedy } from "../base/remedy.ts";
import { COMMANDS } from "./commands.ts";
import { USAGE_HINTS } from "./usage-hints.ts";

const GLOBAL_FLAGS_WITH_VALUE = ["-f", "--file", "--runtime", "--exclude-host"];

const WHOLE_CLUSTER_HINTS: Readonly<Record<string, Remedy>> = {
  start: advise`; to start the whole cluster, run ${vedette`up`}`,
  stop: advise`; to stop the whole cluster, run ${vedette`down`}`,
};

/**
 * Converts an error of the argument parser into a `UsageError` with a hint of the right form. Returns other errors
 * unchanged, unless a mistaken `-f` has caused them.
 */
export async function explainUsageError(error: unknown, args: readonly string[]): Promise<unknown> {
  const words = args.filter(
    (word, index) => !word.startsWith("-") && !GLOBAL_FLAGS_WITH_VALUE.includes(args[index - 1] ?? ""),
  );
  const [command = "", second] = words;
  if (!(error instanceof CommanderError)) {
    // `logs -f NODE` is valid, and fails only when NODE is read as the configuration file.
    const file = args.includes("-f") ? args[args.indexOf("-f") + 1] : undefined;
    const next = file === undefined || /\.ya?ml$/.test(file) ? null : findHint([`${command} -f`]);
    const isMissingFile = error instanceof UsageError && getErrorCode(error.cause) === "ENOENT";
    return isMissingFile && next !== null
      ? new UsageError(error.message, { cause: error.cause, next })
      : error;
  }
  // allow-text-match: a message of Commander
  if (error.message.includes("missing required argument 'node'"))
    return createMissingNodeError(command, args);
  const isSubcommandMissing = error.code === "commander.help";
  const [message = "", typoSuggestion] = error.message.replace(/^error: /, "").split("\n(Did");
  // allow-text-match: a message of Commander
  const rejectedFlag = /'(--?[\w-]+)/.exec(message)?.[1];
  const hint =
    findHint([
      `${command} ${rejectedFlag ?? second}`,
      ...(error.code === "commander.excessArguments" ? [`${command} *`] : []),
      command,
    ]) ?? suggestSubcommands(command, isSubcommandMissing);
  const suffix = hint === null && typoSuggestion !== undefined ? ` (did${typoSuggestion}` : "";
  return new UsageError(isSubcommandMissing ? "a subcommand is missing" : message + suffix, {
    next: hint ?? suggestHelp(command, second),
  });
}

function findHint(keys: readonly string[]): Remedy | null {
  const key = keys.find((each) => Object.hasOwn(USAGE_HINTS, each));
  return USAGE_HINTS[key ?? ""] ?? null;
}

/** Suggests the help of the command or subcommand, or the list of commands if there is no such command. */
function suggestHelp(command: string, second: string | undefined): Remedy {
  const names = listCommandNames().filter(([first]) => first === command);
  if (names.length === 0) return advise`run ${vedette`--help --all`} to list the commands`;
  const name = names.find((words) => words[1] === second) ?? [command];
  return advise`run ${[{ type: "command", args: [...name, "--help"] }]} for its usage`;
}

function listCommandNames(): string[][] {
  return COMMANDS.map(({ usage }) => usage.replace(/ [<[].*/, "").split(" "));
}

/** Suggests `config show` for `config-show`, and for `config` if its subcommand is missing. */
function suggestSubcommands(command: string, isSubcommandMissing: boolean): Remedy | null {
  const matches = listCommandNames().filter(
    (name) => name.length === 2 && (isSubcommandMissing ? name[0] : name.join("-")) === command,
  );
  const commands = matches.map((name): Remedy => [{ type: "command", args: name }]);
  return commands.length === 0 ? null : advise`run ${joinAdvice(commands, " or ")}`;
}

async function createMissingNodeError(command: string, args: readonly string[]): Promise<UsageError> {
  const { listNodeNames } = await import("./node-names.ts");
  const { redis, sentinels } = listNodeNames([...args, ""]);
  return new UsageError(`specify a node: ${[...redis, ...sentinels].join(", ")}`.trim(), {
    next: advise`add the node name after the command${WHOLE_CLUSTER_HINTS[command] ?? ""}`,
  });
}
