import { hash } from "node:crypto";
import { isCommandPart, type Remedy } from "../base/remedy.ts";
import { Incident } from "../cluster/incident.ts";
import { findNode, type Topology } from "../config/topology.ts";
import { parseDuration } from "../base/units.ts";
import type { ConsoleJobStatus } from "../runtimes/control-plane/job-files.ts";
import type { ConfirmationPrompt, Impact, OperationPreview } from "../engine/operation.ts";

/** The names of the fields that a job form can contain. */
const JOB_FIELDS = ["to", "node", "for", "incident", "reason"] as const;
type JobField = (typeof JOB_FIELDS)[number];

/** How much an action affects clients: not at all, or as much as its most severe impact. */
export type JobSeverity = "harmless" | Impact["severity"];

interface JobDefinition {
  title: string;
  description: string;
  /** The severity shown in menus. The preview replaces it with the severity of the actual plan. */
  severity: JobSeverity;
  fields: readonly JobField[];
  /**
   * True if the job's reason is passed to the command as `--reason`. The history records the reason either way.
   */
  takesReason?: true;
  /** True if the reason is the job's purpose: a note, which the form requires. */
  needsNote?: true;
  /** True if the steps contain times that change between two previews. Only the impacts must then be confirmed. */
  hasVaryingSteps?: true;
  /** The steps of a harmless command that has no `--dry-run`. */
  staticSteps?: readonly string[];
}

/**
 * The jobs that can be started from the console. Each is a `vedette` command, which determines its own impact
 * and checks its own preconditions.
 */
export const JOB_DEFINITIONS = {
  switchover: {
    title: "Switchover",
    description: "Promote a replica to master without losing writes.",
    severity: "disruptive",
    fields: ["to", "reason"],
    takesReason: true,
  },
  pause: {
    title: "Pause failover",
    description: "Suspend automatic failover for maintenance. The pause expires automatically.",
    severity: "disruptive",
    fields: ["for", "reason"],
    hasVaryingSteps: true,
    takesReason: true,
  },
  resume: {
    title: "Resume failover",
    description: "End the pause and enable automatic failover again.",
    severity: "harmless",
    fields: ["reason"],
  },
  restart: {
    title: "Restart",
    description: "Restart one node, or all nodes one at a time while clients keep working.",
    severity: "disruptive",
    fields: ["node", "reason"],
  },
  up: {
    title: "Start and apply configuration",
    description: "Start any stopped processes and apply the current vedette.yaml to all nodes.",
    severity: "disruptive",
    fields: ["reason"],
  },
  backup: {
    title: "Back up",
    description: "Create a full backup and verify that it can be loaded.",
    severity: "harmless",
    fields: ["reason"],
    staticSteps: [
      "save an RDB snapshot on the replica with the least lag, or on the master if no replica is connected",
      "copy the snapshot to the backup store",
      "verify the backup by loading it into a temporary server",
    ],
  },
  start: {
    title: "Start a node",
    description: "Start a node. The supervisor then keeps it running.",
    severity: "harmless",
    fields: ["node", "reason"],
  },
  stop: {
    title: "Stop a node",
    description: "Stop a node. The supervisor does not restart it until you start it again.",
    severity: "destructive",
    fields: ["node", "reason"],
  },
  acknowledge: {
    title: "Acknowledge an incident",
    description: "Mark an incident as reviewed, which ends its alert. This does not recover any data.",
    severity: "disruptive",
    fields: ["incident", "reason"],
    takesReason: true,
    needsNote: true,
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

/** Returns the job's fields among the values of a form or a query string. */
export function readJobInput(form: Record<string, unknown>): JobFormValues {
  const input: JobFormValues = {};
  for (const field of JOB_FIELDS) if (typeof form[field] === "string") input[field] = form[field];
  return input;
}

/** Returns the URL of the job form at `path`, filled in with the job's fields among these values. */
export function addJobInput(path: string, form: Record<string, unknown>): string {
  const query = new URLSearchParams(Object.entries(readJobInput(form)).filter(([, value]) => value !== ""));
  return query.size === 0 ? path : `${path}?${query.toString()}`;
}

export interface ConsoleJobCliArgs {
  name: JobName;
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
  const { fields, takesReason, needsNote } = getJobDefinition(name);
  const [node, to, duration] = [input.node ?? "", input.to ?? "", input.for ?? ""];
  const { incident = "" } = input;
  const reason = sanitizeInputLine(input.reason ?? "", 200);
  const problems = [
    ...listUnknownNodeProblems(topology, input),
    ...(fields.includes("node") && node === "" && name !== "restart" ? ["Select a node."] : []),
    ...(fields.includes("for") && parseDuration(duration) === null
      ? ["Enter a duration with a unit, such as 30m or 2h."]
      : []),
    ...(fields.includes("incident") && !Incident.shape.id.safeParse(incident).success
      ? ["Enter the ID of an incident, as the Incidents page shows it."]
      : []),
    ...(needsNote === true && reason === ""
      ? ["Enter a note, so that other operators know the outcome."]
      : []),
  ];
  if (problems.length > 0) return problems;
  const args = [
    name,
    ...(fields.includes("node") && node !== "" ? [node] : []),
    ...(fields.includes("incident") ? [incident] : []),
    ...(fields.includes("to") && to !== "" ? ["--to", to] : []),
    ...(fields.includes("for") ? ["--for", duration] : []),
    ...(takesReason === true && reason !== "" ? [`--reason=${reason}`] : []),
  ];
  return { name, args, reason };
}

/** Returns an error message for each field that names a node that does not exist. */
export function listUnknownNodeProblems(topology: Topology, { node = "", to = "" }: JobFormValues): string[] {
  const advice = "does not exist; select a node from the list.";
  return [
    ...(node !== "" && findNode(topology, node) === null ? [`Node ${node} ${advice}`] : []),
    ...(to !== "" && !topology.redis.nodes.some(({ id }) => id === to) ? [`Data node ${to} ${advice}`] : []),
  ];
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
 * Returns the URL of the job form for the command that a remedy suggests first, or null if the console cannot run
 * that command. The form still previews the job and asks for a confirmation.
 */
export function getJobFormUrl(remedy: Remedy): string | null {
  const first = remedy.find((part) => typeof part !== "string");
  if (first === undefined || !isCommandPart(first)) return null;
  const [name, ...args] = first.args;
  if (typeof name !== "string" || !isJobName(name)) return null;
  if (args.length === 0) return `/job/${name}`;
  const [field, [node, ...others]] =
    args[0] === "--to" ? (["to", args.slice(1)] as const) : (["node", args] as const);
  if (typeof node !== "string" || node.startsWith("-") || others.length > 0) return null;
  return getJobDefinition(name).fields.includes(field)
    ? `/job/${name}?${field}=${encodeURIComponent(node)}`
    : null;
}

/** A preview of what a job would do if it ran now. */
export interface ConsoleJobPreview extends OperationPreview {
  /** The replica that a switchover would promote. */
  to?: string;
  /** The text of vedette.yaml. A step that applies it does not name the values. */
  config?: string;
  /** The confirmation prompt. Null if the job causes no loss and needs no confirmation. */
  question: ConfirmationPrompt | null;
}

/**
 * Returns a digest of a plan's steps and configuration, so that a confirmation applies only to the plan that was shown.
 * It is empty if the steps are fixed or there are none.
 */
export function digestPlan(name: JobName, { steps, config }: ConsoleJobPreview): string {
  const { staticSteps, hasVaryingSteps } = getJobDefinition(name);
  if (staticSteps !== undefined || steps.length === 0) return "";
  const compared = hasVaryingSteps ? [] : steps.toSorted();
  return hash("sha256", JSON.stringify([compared, config]));
}

/** Returns the severity of a plan with these impacts. */
export function getJobSeverity(impacts: readonly Impact[]): JobSeverity {
  if (impacts.length === 0) return "harmless";
  return impacts.some(({ severity }) => severity === "destructive") ? "destructive" : "disruptive";
}

/** Runs console jobs as separate processes, which keep running if the console exits. */
export interface ConsoleJobRunner {
  /**
   * Previews a job without changing anything. Throws with the command's own error message if the job is
   * currently not allowed.
   */
  preview(job: ConsoleJobCliArgs, userName?: string): Promise<ConsoleJobPreview>;
  /**
   * Starts a job's command and returns the job ID.
   * @param preview the plan that the user confirmed; the command refuses to run if it has any other impact.
   *   That check compares only the descriptions of the impacts, not their severities or the steps.
   */
  start(job: ConsoleJobCliArgs, userName: string, preview: ConsoleJobPreview): string;
  find(id: string): ConsoleJobStatus | null;
  /** Returns the recent jobs, newest first. */
  listRecent(): ConsoleJobStatus[];
}
