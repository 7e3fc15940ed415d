import { findNode, type Topology } from "../topology/model.ts";
import { parseDuration } from "../topology/units.ts";
import type { JobStatus } from "../runtimes/order-files.ts";
import type { ConfirmationPrompt } from "../operations/verb.ts";

/** The fields that a page asks for an order. */
export const JOB_FIELDS = ["to", "node", "for", "reason"] as const;
type JobField = (typeof JOB_FIELDS)[number];

interface JobDefinition {
  title: string;
  about: string;
  asks: readonly JobField[];
  /** The command takes `--reason` itself; the history has it of the others, too. */
  takesReason?: true;
  /** A description of what the order does, where the command has no `--dry-run` that tells it. */
  words?: string;
}

/** All that can be ordered from a page. Each is a command of `vedette`, which decides what it costs and whether it may. */
export const JOB_DEFINITIONS = {
  switchover: {
    title: "Move the master",
    about: "Another node takes over, and no write is lost.",
    asks: ["to", "reason"],
    takesReason: true,
  },
  pause: {
    title: "Pause failover",
    about: "For maintenance: a master that is away is not replaced meanwhile. It ends by itself.",
    asks: ["for", "reason"],
    takesReason: true,
  },
  resume: { title: "Resume failover", about: "Ends a pause.", asks: ["reason"] },
  restart: {
    title: "Restart",
    about: "One node after the other, while clients go on, or one alone.",
    asks: ["node", "reason"],
  },
  up: {
    title: "Bring up",
    about: "Starts what is missing, and has all nodes run with what vedette.yaml says by now.",
    asks: ["reason"],
  },
  backup: {
    title: "Back up",
    about: "All data, with a proof that it can be read.",
    asks: ["reason"],
    words: "saves all data from the most caught-up replica, and proves it by loading it; clients go on",
  },
  start: { title: "Start a node", about: "It is meant to be up from then on.", asks: ["node", "reason"] },
  stop: {
    title: "Stop a node",
    about: "Nobody brings it back until it is started again.",
    asks: ["node", "reason"],
  },
} as const satisfies Record<string, JobDefinition>;

export type JobName = keyof typeof JOB_DEFINITIONS;

export const getJobDefinition = (name: JobName): JobDefinition => JOB_DEFINITIONS[name];

export function isJobName(name: string): name is JobName {
  return Object.hasOwn(JOB_DEFINITIONS, name);
}

/** The values in a form, or in the query of a link: by field. */
export type JobInput = Partial<Record<JobField, string>>;

export interface JobRequest {
  /** The arguments to type for it behind `vedette`. */
  args: string[];
  /** Empty where none was given. It may stand in the words, too. */
  reason: string;
}

/** The order that a form has, or all that is wrong with it, a sentence each. */
export function parseJobRequest(topology: Topology, name: JobName, input: JobInput): JobRequest | string[] {
  const { asks, takesReason } = getJobDefinition(name);
  const [node, to, duration] = [input.node ?? "", input.to ?? "", input.for ?? ""];
  const isNode = (id: string) => findNode(topology, id) !== null;
  const reason = sanitizeInputLine(input.reason ?? "", 200);
  const problems = [
    ...(asks.includes("node") && (node === "" ? name !== "restart" : !isNode(node))
      ? [node === "" ? "Choose a node." : `There is no node ${node}.`]
      : []),
    ...(to !== "" && !topology.redis.nodes.some(({ id }) => id === to)
      ? [`There is no data node ${to}.`]
      : []),
    ...(asks.includes("for") && parseDuration(duration) === null
      ? ["Say for how long, with the unit: 30m or 2h."]
      : []),
  ];
  if (problems.length > 0) return problems;
  const args = [
    name,
    ...(asks.includes("node") && node !== "" ? [node] : []),
    ...(asks.includes("to") && to !== "" ? ["--to", to] : []),
    ...(asks.includes("for") ? ["--for", duration] : []),
    ...(takesReason === true && reason !== "" ? [`--reason=${reason}`] : []),
  ];
  return { args, reason };
}

/** Typed text as the history takes it: one line of so many characters at most. */
export function sanitizeInputLine(text: string, maxLength: number): string {
  const line = text.replaceAll(/[\s\p{Cc}]+/gu, " ").trim();
  return line.slice(0, maxLength);
}

/** The page where the command of a finding can be ordered; null where it is none of these. */
export function getJobFormUrl(action: string): string | null {
  const match = /^vedette ([a-z]+)(?: (--to )?([a-z][\w-]*))?(?=$|[;,:.])/.exec(action);
  const [, name = "", to, node] = match ?? [];
  if (!isJobName(name)) return null;
  if (node === undefined) return `/order/${name}`;
  const field = to === undefined ? "node" : "to";
  return getJobDefinition(name).asks.includes(field) ? `/order/${name}?${field}=${node}` : null;
}

/** A preview of what an order would do now. */
export interface JobPreview {
  /** As a terminal has it. */
  words: string;
  /** Null where nobody loses anything by it. */
  question: ConfirmationPrompt | null;
}

/** Has orders carried out by commands of their own, which go on whatever becomes of the console. */
export interface JobRunner {
  /** Reads only. Throws with the command's own words where it is not allowed now. */
  preview(job: JobRequest): Promise<JobPreview>;
  /**
   * Returns the id of the order once its command runs.
   *
   * @param isSure what the command asks was answered; otherwise it refuses should it have to ask by now
   */
  start(job: JobRequest, userName: string, isConfirmed: boolean): string;
  find(id: string): JobStatus | null;
  /** The newest first. */
  listRecent(): JobStatus[];
}
