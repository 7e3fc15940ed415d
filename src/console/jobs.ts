import { findNode, type Topology } from "../config/topology.ts";
import { parseDuration } from "../base/units.ts";
import type { ConsoleJobStatus } from "../runtimes/host/job-files.ts";
import type { ConfirmationPrompt } from "../engine/operation.ts";

/** The names of the fields that a job form can contain. */
export const JOB_FIELDS = ["to", "node", "for", "reason"] as const;
type JobField = (typeof JOB_FIELDS)[number];

interface JobDefinition {
  title: string;
  description: string;
  fields: readonly JobField[];
  /**
   * True if the job's reason is passed to the command as `--reason`. The history records the reason either way.
   */
  takesReason?: true;
  /** A fixed preview text, for a command that has no `--dry-run`. */
  staticPreview?: string;
}

/**
 * The jobs that can be started from the console. Each is a `vedette` command, which determines its own impact
 * and checks its own preconditions.
 */
export const JOB_DEFINITIONS = {
  switchover: {
    title: "Switchover",
    description: "Promote a replica to master without losing writes.",
    fields: ["to", "reason"],
    takesReason: true,
  },
  pause: {
    title: "Pause failover",
    description: "Suspend automatic failover for maintenance. The pause expires automatically.",
    fields: ["for", "reason"],
    takesReason: true,
  },
  resume: {
    title: "Resume failover",
    description: "End the pause and enable automatic failover again.",
    fields: ["reason"],
  },
  restart: {
    title: "Restart",
    description: "Restart one node, or all nodes one at a time while clients keep working.",
    fields: ["node", "reason"],
  },
  up: {
    title: "Start and apply configuration",
    description: "Start any stopped processes and apply the current vedette.yaml to all nodes.",
    fields: ["reason"],
  },
  backup: {
    title: "Back up",
    description: "Create a full backup and verify that it can be loaded.",
    fields: ["reason"],
    staticPreview:
      "back up all data from the most up-to-date replica, then verify the backup by loading it; clients are not interrupted",
  },
  start: {
    title: "Start a node",
    description: "Start a node. The supervisor then keeps it running.",
    fields: ["node", "reason"],
  },
  stop: {
    title: "Stop a node",
    description: "Stop a node. The supervisor does not restart it until you start it again.",
    fields: ["node", "reason"],
  },
} as const satisfies Record<string, JobDefinition>;

export type JobName = keyof typeof JOB_DEFINITIONS;

/** Returns the definition of the console job with the given name. */
export const getJobDefinition = (name: JobName): JobDefinition => JOB_DEFINITIONS[name];

/** Returns true if the string is the name of a console job. */
export function isJobName(name: string): name is JobName {
  return Object.hasOwn(JOB_DEFINITIONS, name);
}

/** The values of a job's fields, from a submitted form or a link's query string. */
export type JobFormValues = Partial<Record<JobField, string>>;

export interface ConsoleJobCliArgs {
  /** The command-line arguments after `vedette`. */
  args: string[];
  /** The user's reason for the job, or an empty string. It may also appear in the arguments as `--reason`. */
  reason: string;
}

/**
 * Validates a job form and converts it to command-line arguments.
 * @returns the job request, or one error message for each invalid field
 */
export function parseJobFormToCliArgs(
  topology: Topology,
  name: JobName,
  input: JobFormValues,
): ConsoleJobCliArgs | string[] {
  const { fields, takesReason } = getJobDefinition(name);
  const [node, to, duration] = [input.node ?? "", input.to ?? "", input.for ?? ""];
  const isNode = (id: string) => findNode(topology, id) !== null;
  const reason = sanitizeInputLine(input.reason ?? "", 200);
  const problems = [
    ...(fields.includes("node") && (node === "" ? name !== "restart" : !isNode(node))
      ? [node === "" ? "Select a node." : `Node ${node} does not exist.`]
      : []),
    ...(to !== "" && !topology.redis.nodes.some(({ id }) => id === to)
      ? [`Data node ${to} does not exist.`]
      : []),
    ...(fields.includes("for") && parseDuration(duration) === null
      ? ["Enter a duration with a unit, such as 30m or 2h."]
      : []),
  ];
  if (problems.length > 0) return problems;
  const args = [
    name,
    ...(fields.includes("node") && node !== "" ? [node] : []),
    ...(fields.includes("to") && to !== "" ? ["--to", to] : []),
    ...(fields.includes("for") ? ["--for", duration] : []),
    ...(takesReason === true && reason !== "" ? [`--reason=${reason}`] : []),
  ];
  return { args, reason };
}

/**
 * Normalizes user input for the history: collapses whitespace and control characters to single spaces, and
 * truncates to the given length.
 */
export function sanitizeInputLine(text: string, maxLength: number): string {
  const line = text.replaceAll(/[\s\p{Cc}]+/gu, " ").trim();
  return line.slice(0, maxLength);
}

/**
 * Returns the URL of the job form for a finding's suggested command, or null if the console cannot run that
 * command.
 */
export function getJobFormUrl(action: string): string | null {
  const match = /^vedette ([a-z]+)(?: (--to )?([a-z][\w-]*))?(?=$|[;,:.])/.exec(action);
  const [, name = "", to, node] = match ?? [];
  if (!isJobName(name)) return null;
  if (node === undefined) return `/job/${name}`;
  const field = to === undefined ? "node" : "to";
  return getJobDefinition(name).fields.includes(field) ? `/job/${name}?${field}=${node}` : null;
}

/** A preview of what a job would do if it ran now. */
export interface ConsoleJobPreview {
  /** The preview text, as printed in a terminal. */
  output: string;
  /** The confirmation prompt. Null if the job causes no loss and needs no confirmation. */
  question: ConfirmationPrompt | null;
}

/** Runs console jobs as separate processes, which keep running if the console exits. */
export interface ConsoleJobRunner {
  /**
   * Previews a job without changing anything. Throws with the command's own error message if the job is
   * currently not allowed.
   */
  preview(job: ConsoleJobCliArgs): Promise<ConsoleJobPreview>;
  /**
   * Starts a job's command and returns the job ID.
   * @param isConfirmed true if the user confirmed the command's prompt; if false, the command fails when it
   *   turns out to need a confirmation
   */
  start(job: ConsoleJobCliArgs, userName: string, isConfirmed: boolean): string;
  find(id: string): ConsoleJobStatus | null;
  /** Returns the recent jobs, newest first. */
  listRecent(): ConsoleJobStatus[];
}
