import type { Topology } from "../config/topology.ts";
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
  /** The command's options, as `[flags, description]` pairs. */
  options?: readonly (readonly [flags: string, description: string])[];
  /** Flags that only Vedette's own processes pass. They are omitted from the help and from shell completion. */
  hiddenFlags?: readonly string[];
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
export const DRY_RUN_OPTION = ["--dry-run", "show the steps without changing anything"] as const;

/** The hidden flags that the console passes to an operation. See `CliOptions`. */
export const CONSOLE_JOB_FLAGS = ["--confirmed <impacts>", "--progress"] as const;

/**
 * Thrown when a command opens a cluster from a workstation, which has neither its state nor its passwords. The
 * CLI catches it and runs the command through kubectl or SSH.
 */
export class RemoteExecutionRequired extends Error {
  constructor(readonly topology: Topology) {
    super(`cluster ${topology.name} does not run on this host`);
  }
}
