import { RootCommand, type Command } from "@bomb.sh/tab";
import { SCENARIOS } from "../operations/drill/scenarios.ts";
import { CLIENTS } from "../render/clients/catalog.ts";
import { loadUntrustedTopology } from "../topology/load.ts";
import { RUNTIMES } from "../topology/settings.ts";
import type { CommandSpec, Invocation } from "./command.ts";
import { COMMANDS } from "./commands.ts";
import { orNull } from "../errors.ts";
import { namesIn } from "../runtimes/file-reads.ts";

/** The names that can stand in place of a word that only the topology, or the directory, knows. */
export interface Known {
  redis: readonly string[];
  sentinels: readonly string[];
  /** YAML files near by, for `--file`. */
  files: readonly string[];
}

type Offer = (offer: (value: string, description: string) => void) => void;

const GLOBAL_OPTIONS = [
  ["-f, --file <file>", "the cluster's file"],
  ["--runtime <name>", "where nodes run"],
  ["-y, --yes", "do not ask before something is destroyed"],
  ["--debug", "show stack traces"],
  ["-h, --help", "show help"],
] as const;

const SECTIONS =
  "server clients memory persistence stats replication cpu commandstats latencystats errorstats keyspace sentinel everything";

/** Values of options, by the option's long name. Options without an entry take what cannot be foreseen. */
function optionValues({ redis, files }: Known): Record<string, readonly string[]> {
  return {
    file: files,
    runtime: RUNTIMES,
    role: ["master", "replica"],
    fault: ["kill", "stop", "hang"],
    section: SECTIONS.split(" "),
    tests: ["set", "get", "incr", "lpush", "rpush", "hset", "sadd", "ping"],
    "force-master": redis,
    security: ["on", "off"],
    through: ["sentinels", "proxy"],
    client: CLIENTS.map(({ name }) => name),
  };
}

/** Values of arguments, by command and by their word in its usage. */
function argumentValues(command: string, word: string, { redis, sentinels }: Known): readonly string[] {
  if (command === "completion") return ["bash", "zsh", "fish", "powershell"];
  if (command === "monitor") return redis;
  if (command === "drill") return ["all", ...SCENARIOS.map(({ id }) => id)];
  if (!word.includes("node")) return [];
  const nodes = [...redis, ...sentinels];
  return command === "logs" ? [...nodes, "steward"] : nodes;
}

/** Everything that can be completed, built from the same table as the command line itself. */
export function completions(known: Known): RootCommand {
  const root = new RootCommand();
  addOptions(root, GLOBAL_OPTIONS, known);
  for (const spec of COMMANDS) addCommand(root, spec, known);
  for (const node of [...known.redis, ...known.sentinels]) {
    const short = /^redis-((?:slave|sentinel)-\d+)$/.exec(node)?.[1];
    if (short !== undefined)
      addOptions(root.command(`connect-${short}`, `redis-cli on ${node}`), GLOBAL_OPTIONS, known);
  }
  return root;
}

function addCommand(root: RootCommand, { usage, summary, options = [] }: CommandSpec, known: Known): void {
  const words = usage.split(" ");
  const name = words.filter((word) => !/^[<[]/.test(word)).join(" ");
  // `config show` is found below `config` only if that is a command, too.
  const [first = name] = name.split(" ");
  if (first !== name && !root.commands.has(first)) root.command(first, summary);
  const command = root.command(name, summary);
  addOptions(command, [...options, ...GLOBAL_OPTIONS], known);
  for (const word of words.filter((each) => /^[<[]/.test(each))) {
    command.argument(
      word.replaceAll(/[<>[\].]/g, ""),
      offer(argumentValues(name, word, known)),
      word.includes("..."),
    );
  }
}

function addOptions(command: Command, options: readonly (readonly [string, string])[], known: Known): void {
  const values = optionValues(known);
  for (const [flags, description] of options) {
    const long = /--([\w-]+)/.exec(flags)?.[1];
    const short = /^-(\w)/.exec(flags)?.[1];
    if (long === undefined) continue;
    if (flags.includes("<")) command.option(long, description, offer(values[long] ?? []), short);
    else if (short === undefined) command.option(long, description);
    else command.option(long, description, short);
  }
}

/**
 * Bash expands what it is offered (`compgen -W`), and zsh types it unquoted: a file that somebody has called `$(…).yaml` would be
 * carried out by whoever presses Tab beside it.
 */
const TAKEN_AS_IT_IS = /^[\p{L}\p{N}_][\p{L}\p{N}_.+@%,-]*$/u;

function offer(values: readonly string[]): Offer {
  return (give) => {
    for (const value of values) if (TAKEN_AS_IT_IS.test(value)) give(value, "");
  };
}

/**
 * The names that may stand in a command line whose last word is not finished. Never fails: with a broken topology file there
 * is simply less to offer.
 */
export function whatIsKnown(words: readonly string[]): Known {
  const files = namesIn(".").filter((name) => /\.ya?ml$/.test(name));
  const topology = orNull(() => loadUntrustedTopology(fileIn(words), process.cwd()).topology);
  if (topology === null) return { redis: [], sentinels: [], files };
  const { redis, sentinel } = topology;
  return { redis: redis.nodes.map(({ id }) => id), sentinels: sentinel.nodes.map(({ id }) => id), files };
}

/** The topology file that the unfinished command line names. */
function fileIn(words: readonly string[]): string | null {
  const at = words.findIndex((word) => word === "-f" || word === "--file");
  if (at >= 0 && at + 1 < words.length - 1) return words[at + 1] ?? null;
  return words.find((word) => word.startsWith("--file="))?.slice("--file=".length) ?? null;
}

/** `vedette complete -- WORDS`: what the shell's completion script calls at every press of the Tab key. */
export async function complete({ rest }: Invocation): Promise<number> {
  // Behind a second `--` stands redis-cli's business.
  if (rest.slice(0, -1).includes("--")) return 0;
  completions(whatIsKnown(rest)).parse([...rest]);
  return 0;
}
