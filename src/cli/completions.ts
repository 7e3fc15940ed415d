import { RootCommand, type Command } from "@bomb.sh/tab";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import type { CliCommandSpec } from "../terminal/command.ts";
import { COMMANDS } from "./commands.ts";
import { tryReadDir } from "../base/file-reads.ts";

/** Completion values that take time to load. A list may be empty if the command line cannot need it. */
export interface CompletionCandidates {
  redis: readonly string[];
  sentinels: readonly string[];
  /** The YAML files in the working directory, offered for `--file`. */
  files: readonly string[];
  drills: readonly string[];
  clients: readonly string[];
}

type CompletionHandler = (addValue: (value: string, description: string) => void) => void;

const GLOBAL_OPTIONS = [
  ["-f, --file <file>", "configuration file"],
  ["--runtime <name>", "runtime for the nodes"],
  ["-y, --yes", "skip confirmation prompts for destructive actions"],
  ["--debug", "show stack traces"],
  ["-h, --help", "show help"],
] as const;

const INFO_SECTIONS =
  "server clients memory persistence stats replication cpu commandstats latencystats errorstats keyspace sentinel everything";

/**
 * Returns the completion values of each option, keyed by its long name. Options without an entry take
 * a node name or a free-form value.
 */
function getOptionValues({ files, clients }: CompletionCandidates): Record<string, readonly string[]> {
  return {
    file: files,
    runtime: Object.keys(RUNTIME_TRAITS),
    role: ["master", "replica"],
    section: INFO_SECTIONS.split(" "),
    tests: ["set", "get", "incr", "lpush", "rpush", "hset", "sadd", "ping"],
    profile: ["cache", "store"],
    security: ["on", "off"],
    through: ["sentinels", "proxy"],
    client: clients,
  };
}

/**
 * Returns the completion values for a positional argument, given the command and the argument's placeholder
 * in its usage string.
 */
function getArgumentValues(
  command: string,
  placeholder: string,
  { redis, sentinels, drills }: CompletionCandidates,
): readonly string[] {
  if (command === "completion") return ["bash", "zsh", "fish", "powershell"];
  if (command === "slowlog") return redis;
  if (command === "drill") return ["all", ...drills];
  if (!placeholder.includes("node")) return [];
  const nodes = [...redis, ...sentinels];
  return command === "logs" ? [...nodes, "supervisor"] : nodes;
}

/**
 * Builds the completion tree from the same command table as the argument parser. Only the commands that are named in
 * the partial command line get their options and arguments.
 */
export function buildCompletionTree(words: readonly string[], candidates: CompletionCandidates): RootCommand {
  const root = new RootCommand();
  addOptions(root, GLOBAL_OPTIONS, candidates);
  for (const spec of COMMANDS) addCommand(root, spec, words, candidates);
  for (const node of [...candidates.redis, ...candidates.sentinels]) {
    const short = /^redis-((?:slave|sentinel)-\d+)$/.exec(node)?.[1];
    if (short !== undefined)
      addOptions(root.command(`connect-${short}`, `open redis-cli on ${node}`), GLOBAL_OPTIONS, candidates);
  }
  return root;
}

function addCommand(
  root: RootCommand,
  { usage, summary, options = [] }: CliCommandSpec,
  words: readonly string[],
  candidates: CompletionCandidates,
): void {
  const usageParts = usage.split(" ");
  const name = usageParts.filter((word) => !/^[<[]/.test(word)).join(" ");
  // A subcommand such as `config show` is only found if its parent is also registered as a command.
  const [first = name] = name.split(" ");
  if (first !== name && !root.commands.has(first)) root.command(first, summary);
  const command = root.command(name, summary);
  if (!words.includes(first)) return;
  addOptions(command, [...options, ...GLOBAL_OPTIONS], candidates);
  for (const word of usageParts.filter((each) => /^[<[]/.test(each))) {
    command.argument(
      word.replaceAll(/[<>[\].]/g, ""),
      createCompletionHandler(getArgumentValues(name, word, candidates)),
      word.includes("..."),
    );
  }
}

function addOptions(
  command: Command,
  options: readonly (readonly [string, string])[],
  candidates: CompletionCandidates,
): void {
  const values = getOptionValues(candidates);
  for (const [flags, description] of options) {
    const long = /--([\w-]+)/.exec(flags)?.[1];
    const short = /^-(\w)/.exec(flags)?.[1];
    if (long === undefined) continue;
    const choices = flags.endsWith("<node>") ? candidates.redis : (values[long] ?? []);
    if (flags.includes("<")) command.option(long, description, createCompletionHandler(choices), short);
    else if (short === undefined) command.option(long, description);
    else command.option(long, description, short);
  }
}

/**
 * Matches values that are safe to offer to a shell. Bash expands completions (`compgen -W`) and zsh inserts
 * them unquoted, so a file named `$(…).yaml` would run a command when a user presses Tab in its directory.
 */
const SHELL_SAFE_VALUE = /^[\p{L}\p{N}_][\p{L}\p{N}_.+@%,-]*$/u;

function createCompletionHandler(values: readonly string[]): CompletionHandler {
  return (addValue) => {
    for (const value of values) if (SHELL_SAFE_VALUE.test(value)) addValue(value, "");
  };
}

/**
 * Returns true if the last word of a partial command line may be a node name. Aliases such as `connect-slave-1` count
 * only after `connect-`, so that completing another command does not read the configuration.
 */
export function canBeNodeName(words: readonly string[]): boolean {
  const current = words.at(-1) ?? "";
  if (/^-[^=]*$/.test(current)) return false;
  const takesNode = ({ usage }: CliCommandSpec) =>
    usage.includes("node") && words.slice(0, -1).includes(usage.split(" ")[0] ?? "");
  const flag = (current.startsWith("-") ? current : (words.at(-2) ?? "")).split("=")[0];
  const hasNodeOption = ({ options = [] }: CliCommandSpec) =>
    options.some(([flags]) => flags === `${flag} <node>`);
  return current.startsWith("connect-") || COMMANDS.some((spec) => takesNode(spec) || hasNodeOption(spec));
}

/** Loads only the candidates that a partial command line may need, because the user is waiting for them. */
async function loadCandidates(words: readonly string[]): Promise<CompletionCandidates> {
  const nodes = canBeNodeName(words)
    ? (await import("./node-names.ts")).listNodeNames(words)
    : { redis: [], sentinels: [] };
  const drills = words.includes("drill")
    ? (await import("../features/drills/drill-scenarios.ts")).DRILL_SCENARIOS
    : [];
  const clients = words.some((word) => word.startsWith("--client"))
    ? (await import("../features/connect/snippets/client-snippets.ts")).CLIENT_SNIPPETS
    : [];
  return {
    ...nodes,
    files: tryReadDir(".").filter((name) => /\.ya?ml$/.test(name)),
    drills: drills.map(({ id }) => id),
    clients: clients.map(({ name }) => name),
  };
}

/**
 * Implements `vedette complete -- WORDS`, which the shell's completion script calls whenever the user presses
 * Tab.
 */
export async function runTabCompletionQuery(words: readonly string[]): Promise<number> {
  // Arguments after a second `--` belong to redis-cli.
  if (words.slice(0, -1).includes("--")) return 0;
  buildCompletionTree(words, await loadCandidates(words)).parse([...words]);
  return 0;
}
