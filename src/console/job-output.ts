import * as z from "zod";
import { tryOrNull } from "../base/errors.ts";
import type { Remedy } from "../base/remedy.ts";
import { formatDateAndMinute } from "../base/time-format.ts";
import { formatBytes } from "../base/units.ts";
import type { JobName } from "./jobs.ts";
import { parseLocalErrorDocument } from "../base/reported-error.ts";

/** The error that ended a command. */
export interface JobFailure {
  message: string;
  /** What the user should do next. */
  next: Remedy | null;
}

/** Splits a command's stderr into its progress messages and its error, which is a line of JSON with `--progress`. */
export function parseJobLog(log: string): { progress: string[]; failure: JobFailure | null } {
  const lines = log.split("\n").flatMap((line) => line.trim() || []);
  const errorIndex = lines.findLastIndex((line) => parseLocalErrorDocument(line) !== null);
  const error = parseLocalErrorDocument(lines[errorIndex] ?? "");
  if (error === null) return { progress: lines, failure: null };
  return { progress: lines.slice(0, errorIndex), failure: { message: error.message, next: error.remedy } };
}

/** One labeled value of a job's result. */
export type JobFact = [label: string, value: string];

const defineFacts = <T>(schema: z.ZodType<T>, listFacts: (result: T) => JobFact[]) =>
  schema.transform(listFacts);

const nodeStateFacts = (state: string) =>
  defineFacts(z.object({ node: z.string() }), ({ node }) => [
    ["Node", node],
    ["State", state],
  ]);

/** Converts each command's `--json` output (docs/reference/json-output.md) to the facts that its page shows. */
const RESULT_FACTS: Record<JobName, z.ZodType<JobFact[]>> = {
  switchover: defineFacts(
    z.object({ from: z.string(), promoted: z.string(), pausedMs: z.number(), lost: z.number().nullable() }),
    ({ from, promoted, pausedMs, lost }) => [
      ["New master", promoted],
      ["Previous master", from],
      ["Writes paused for", `${Math.round(pausedMs)} ms`],
      ["Acknowledged writes lost", lost === 0 ? "None" : "Unknown: the switchover could not verify it"],
    ],
  ),
  pause: defineFacts(
    z.object({ pause: z.object({ until: z.iso.datetime() }), downSentinels: z.array(z.string()) }),
    ({ pause, downSentinels }) => [
      ["Failover is paused until", formatDateAndMinute(Date.parse(pause.until))],
      ...downSentinels.map((node): JobFact => [node, "Not running; the pause applies when it starts"]),
    ],
  ),
  resume: defineFacts(
    z.object({ paused: z.boolean(), problems: z.array(z.string()) }),
    ({ paused, problems }) => [
      ["Automatic failover", paused ? "No longer paused" : "Was not paused"],
      ...problems.map((problem): JobFact => ["Not restored yet", problem]),
    ],
  ),
  restart: defineFacts(
    z.object({ restarted: z.array(z.string()), master: z.string().nullable(), seconds: z.number() }),
    ({ restarted, master, seconds }) => [
      ["Restarted", restarted.join(", ")],
      ["Master", master ?? "None"],
      ["Duration", `${seconds.toFixed(1)} s`],
    ],
  ),
  up: defineFacts(
    z.object({ master: z.object({ node: z.string().nullable() }).nullable() }),
    ({ master }) => [
      ["Cluster", "Running with the current vedette.yaml"],
      ["Master", master === null ? "None" : (master.node ?? "An external server")],
    ],
  ),
  backup: defineFacts(
    z.object({
      id: z.string(),
      bytes: z.number(),
      source: z.object({ node: z.string() }),
      verified: z.object({ ok: z.boolean(), problems: z.array(z.string()) }).nullable(),
    }),
    ({ id, bytes, source, verified }) => [
      ["Backup", id],
      ["Size", formatBytes(bytes)],
      ["Source", source.node],
      [
        "Verification",
        verified === null
          ? "Not verified"
          : verified.ok
            ? "Passed"
            : `Failed: ${verified.problems.join("; ")}`,
      ],
    ],
  ),
  start: nodeStateFacts("Starting; the supervisor keeps it running"),
  stop: nodeStateFacts("Stopped until you start it again"),
  acknowledge: defineFacts(
    z.object({ acknowledged: z.array(z.string()), unpinnedBackups: z.array(z.string()) }),
    ({ acknowledged, unpinnedBackups }) => [
      ["Acknowledged", acknowledged.join(", ")],
      ...unpinnedBackups.map((id): JobFact => ["Unpinned backup", id]),
    ],
  ),
};

/** Lists the facts of a job's result, given its stdout. Returns none if the command has not printed a result. */
export function listJobResultFacts(name: JobName, stdout: string): JobFact[] {
  return RESULT_FACTS[name].safeParse(tryOrNull((): unknown => JSON.parse(stdout))).data ?? [];
}
