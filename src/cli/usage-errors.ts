import { CommanderError } from "commander";
import { getErrorCode, UsageError } from "../base/errors.ts";
import { advise, joinAdvice, vedette, type Remedy } from "../base/remedy.ts";
import { COMMANDS } from "./commands.ts";
import { USAGE_HINTS } from "./usage-hints.ts";

const GLOBAL_FLAGS_WITH_VALUE = ["-f", "--file", "--runtime", "--exclude-host"];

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
  if (error.message.includes("missing required argument 'node'")) return createMissingNodeError(args);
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
    next: hint ?? advise`run ${vedette`--help`} to list the commands`,
  });
}

function findHint(keys: readonly string[]): Remedy | null {
  const key = keys.find((each) => Object.hasOwn(USAGE_HINTS, each));
  return USAGE_HINTS[key ?? ""] ?? null;
}

/** Suggests `config show` for `config-show`, and for `config` if its subcommand is missing. */
function suggestSubcommands(command: string, isSubcommandMissing: boolean): Remedy | null {
  const matches = COMMANDS.map(({ usage }) => usage.replace(/ [<[].*/, "").split(" ")).filter(
    (name) => name.length === 2 && (isSubcommandMissing ? name[0] : name.join("-")) === command,
  );
  const commands = matches.map((name): Remedy => [{ type: "command", args: name }]);
  return commands.length === 0 ? null : advise`run ${joinAdvice(commands, " or ")}`;
}

async function createMissingNodeError(args: readonly string[]): Promise<UsageError> {
  const { listNodeNames } = await import("./node-names.ts");
  const { redis, sentinels } = listNodeNames([...args, ""]);
  return new UsageError(`specify a node: ${[...redis, ...sentinels].join(", ")}`.trim(), {
    next: advise`add the node name after the command, or run ${vedette`--help`}`,
  });
}
