import { RootCommand, type Command } from "@bomb.sh/tab";
import { DRILL_SCENARIOS } from "../features/drills/drill-scenarios.ts";
import { CLIENT_SNIPPETS } from "../features/connect/snippets/client-snippets.ts";
import { loadUntrustedTopology } from "../config/load-topology.ts";
import { RUNTIME_KINDS } from "../config/settings/cluster-settings.ts";
import type { CliCommandSpec, Invocation } from "../terminal/command.ts";
import { COMMANDS } from "./commands.ts";
import { tryOrNull } from "../base/errors.ts";
import { tryReadDir } from "../base/file-reads.ts";

/** Completion values that depend on the topology or the working directory. */
export interface CompletionCandidates {
  redis: readonly string[];
  sentinels: readonly string[];
  /** The YAML files in the working directory, offered for `--file`. */
  files: readonly string[];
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
 * free-form values.
 */
function getOptionValues({ redis, files }: CompletionCandidates): Record<string, readonly string[]> {
  return {
    file: files,
    runtime: RUNTIME_KINDS,
    role: ["master", "replica"],
    section: INFO_SECTIONS.split(" "),
    tests: ["set", "get", "incr", "lpush", "rpush", "hset", "sadd", "ping"],
    "force-master": redis,
    security: ["on", "off"],
    through: ["sentinels", "proxy"],
    client: CLIENT_SNIPPETS.map(({ name }) => name),
  };
}

/**
 * Returns the completion values for a positional argument, given the command and the argument's placeholder
 * in its usage string.
 */
function getArgumentValues(
  command: string,
  placeholder: string,
  { redis, sentinels }: CompletionCandidates,
): readonly string[] {
  if (command === "completion") return ["bash", "zsh", "fish", "powershell"];
  if (command === "slowlog") return redis;
  if (command === "drill") return ["all", ...DRILL_SCENARIOS.map(({ id }) => id)];
  if (!placeholder.includes("node")) return [];
  const nodes = [...redis, ...sentinels];
  return command === "logs" ? [...nodes, "supervisor"] : nodes;
}

/** Builds the completion tree from the same command table as the argument parser. */
export function buildCompletionTree(candidates: CompletionCandidates): RootCommand {
  const root = new RootCommand();
  addOptions(root, GLOBAL_OPTIONS, candidates);
  for (const spec of COMMANDS) addCommand(root, spec, candidates);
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
  candidates: CompletionCandidates,
): void {
  const usageParts = usage.split(" ");
  const name = usageParts.filter((word) => !/^[<[]/.test(word)).join(" ");
  // A subcommand such as `config show` is only found if its parent is also registered as a command.
  const [first = name] = name.split(" ");
  if (first !== name && !root.commands.has(first)) root.command(first, summary);
  const command = root.command(name, summary);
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
    if (flags.includes("<"))
      command.option(long, description, createCompletionHandler(values[long] ?? []), short);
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
 * Returns the node and file names to offer for a partial command line. Never throws: if the configuration
 * file is invalid, no node names are offered.
 */
export function listCompletionCandidates(argv: readonly string[]): CompletionCandidates {
  const files = tryReadDir(".").filter((name) => /\.ya?ml$/.test(name));
  const topology = tryOrNull(() => loadUntrustedTopology(findFileOption(argv), process.cwd()).topology);
  if (topology === null) return { redis: [], sentinels: [], files };
  const { redis, sentinel } = topology;
  return { redis: redis.nodes.map(({ id }) => id), sentinels: sentinel.nodes.map(({ id }) => id), files };
}

/** Returns the configuration file that a partial command line names with `-f` or `--file`, or null. */
function findFileOption(argv: readonly string[]): string | null {
  const index = argv.findIndex((word) => word === "-f" || word === "--file");
  if (index >= 0 && index + 1 < argv.length - 1) return argv[index + 1] ?? null;
  return argv.find((word) => word.startsWith("--file="))?.slice("--file=".length) ?? null;
}

/**
 * Implements `vedette complete -- WORDS`, which the shell's completion script calls whenever the user presses
 * Tab.
 */
export async function runTabCompletionQuery({ passthroughArgs }: Invocation): Promise<number> {
  // Arguments after a second `--` belong to redis-cli.
  if (passthroughArgs.slice(0, -1).includes("--")) return 0;
  buildCompletionTree(listCompletionCandidates(passthroughArgs)).parse([...passthroughArgs]);
  return 0;
}
