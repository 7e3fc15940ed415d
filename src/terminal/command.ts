import type { Advice } from "../base/remedy.ts";
import type { Topology } from "../config/topology.ts";
import type { Flag } from "./flags.ts";
import type { Io } from "./io.ts";
import type { CliOptions } from "./options.ts";

/** The input of a command: its positional arguments, its options, and the arguments after `--`. */
export interface Invocation {
  io: Io;
  args: string[];
  options: CliOptions;
  /** The arguments after `--`, which the command passes on to another program such as redis-cli. */
  passthroughArgs: string[];
}

/** The function that implements a command. Returns the exit code. */
export type CommandHandler = (invocation: Invocation) => Promise<number>;

/** A command for a cluster on hosts or Kubernetes that was started outside the cluster. */
export interface WorkstationInvocation extends Invocation {
  topology: Topology;
}

/**
 * Runs a command from a workstation, through SSH or kubectl. Returns the exit code.
 *
 * @param argv the command line for a host or pod, without the options that select the cluster
 */
export type WorkstationHandler = (
  invocation: WorkstationInvocation,
  argv: readonly string[],
) => Promise<number>;

/** Why a command does not run, and what to do instead. */
export interface CommandRefusal {
  /** Continues a sentence whose subject is the command: `cannot run inside a pod`. */
  reason: string;
  next: Advice;
}

/**
 * What happens to a command that is started on a workstation:
 *
 * - `workstation`: its ordinary handler runs there.
 * - `cluster`: the loaded function runs it on a host or in a pod.
 * - `remote-control`: the loaded function implements it on the workstation, through SSH or kubectl.
 * - `refused`: it fails.
 */
export type CommandRoute = (
  | { kind: "workstation" }
  | { kind: "cluster" | "remote-control"; load: () => Promise<WorkstationHandler> }
  | { kind: "refused"; refusal: CommandRefusal }
) & {
  /** Refuses the command if it is started on a host or in a pod, where its ordinary handler otherwise runs. */
  refusalInCluster?: CommandRefusal;
  /**
   * For a command that needs only the backup store. Loads a function that throws if the cluster cannot run commands; the
   * ordinary handler then runs on the workstation, if the store is accessible there.
   */
  loadClusterProbe?: () => Promise<(invocation: WorkstationInvocation) => Promise<unknown>>;
};

/** The runtimes whose state and passwords are not on the workstation. */
export type RemoteRuntimeKind = "hosts" | "kubernetes";

/** Where a command runs for a remote cluster. For any other cluster, its ordinary handler runs. */
export interface CommandRouting extends Record<RemoteRuntimeKind, CommandRoute> {
  /** The routes that apply instead if an option is given. The first match wins. */
  withOption?: { [Option in keyof CliOptions]?: Partial<Record<RemoteRuntimeKind, CommandRoute>> };
  /**
   * Root does not switch to the cluster's owner (see `loadTopologyKeepingRoot`). The topology is then untrusted, so no
   * route may reach the cluster.
   */
  keepsRoot?: true;
  /** The command says whether the cluster is healthy, so it fails if it finds none (see `reportMissingConfig`). */
  reportsHealth?: true;
}

type CommandGroup =
  | "Lifecycle"
  | "Monitoring"
  | "Connecting"
  | "Testing"
  | "Data"
  | "Security"
  | "Configuration";

export interface CliCommandSpec {
  /**
   * The command name and its arguments, such as `start <node>`. A two-word name declares a subcommand, such
   * as `config show`.
   */
  usage: string;
  group: CommandGroup;
  summary: string;
  /** Describes the argument in `usage`. A command has at most one. */
  argument?: string;
  /** True for the few common commands that `--help` lists without `--all`. */
  common?: true;
  /** The command's options, as `[flag, description]` pairs. */
  options?: readonly (readonly [flag: Flag, description: string])[];
  /** Flags that only Vedette's own processes pass. They are omitted from the help and from shell completion. */
  hiddenFlags?: readonly Flag[];
  /** Flags that take a list with commas in this command, in addition to `LIST_FLAGS`. */
  listFlags?: readonly Flag[];
  runs: CommandRouting;
  /**
   * Imports the handler. Handlers load lazily, so that `--version` and other commands do not load modules
   * they do not need.
   */
  load: () => Promise<CommandHandler>;
}

/** Assigns commands to one heading of the help output. */
export function defineCommandGroup(
  group: CommandGroup,
  commands: readonly Omit<CliCommandSpec, "group">[],
): CliCommandSpec[] {
  return commands.map((command) => ({ ...command, group }));
}

/** Options shared by many commands, defined once to keep their help text consistent. */
export const JSON_OPTION = ["--json", "print JSON (see docs/reference/json-output.md)"] as const;
export const DRY_RUN_OPTION = [
  "--dry-run",
  "show the steps, without changing anything or taking a lock",
] as const;

/** The hidden flags that the console passes to an operation. See `FLAGS`. */
export const CONSOLE_JOB_FLAGS = ["--confirmed <impacts>", "--progress"] as const;
