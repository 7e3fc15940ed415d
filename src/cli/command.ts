import type { Topology } from "../topology/model.ts";
import type { Io } from "./io.ts";
import type { CliOptions } from "./options.ts";

/** The input of a command: its arguments, its options, and what stood behind `--`. */
export interface Invocation {
  io: Io;
  args: string[];
  options: CliOptions;
  /** Behind `--`: for programs that a command hands over to. */
  passthroughArgs: string[];
}

/** Returns the exit code. */
export type CommandHandler = (invocation: Invocation) => Promise<number>;

type CommandGroup =
  | "Lifecycle"
  | "Watching"
  | "Connecting"
  | "Testing"
  | "Data"
  | "Security"
  | "Configuration";

export interface CommandSpec {
  /** As typed, with its arguments: `start <node>`. Two words make a subcommand: `config show`. */
  usage: string;
  group: CommandGroup;
  summary: string;
  /** One of the few that `--help` shows without `--all`. */
  common?: true;
  /** `[flags, description]`. */
  options?: readonly (readonly [flags: string, description: string])[];
  /** Loaded only when the command is run: `--version` must not wait for what it does not need. */
  load: () => Promise<CommandHandler>;
}

/** Commands that stand under one heading of the help. */
export function defineCommandGroup(
  group: CommandGroup,
  commands: readonly Omit<CommandSpec, "group">[],
): CommandSpec[] {
  return commands.map((command) => ({ ...command, group }));
}

/** Options that many commands have, each in one wording. */
export const JSON_OPTION = ["--json", "print JSON (see docs/json-output.md)"] as const;
export const DRY_RUN_OPTION = ["--dry-run", "show the steps and touch nothing"] as const;

/** Thrown by whatever opens a cluster whose nodes cannot be reached from here: `main` has the command carried out there. */
export class RemoteExecutionRequired extends Error {
  constructor(readonly topology: Topology) {
    super(`cluster ${topology.name} is on Kubernetes`);
  }
}
