import type { Incident } from "../../cluster/incident.ts";
import { createFailoverEntry, type FailoverEntry } from "../../state/failover-entries.ts";
import { describeFailover } from "./describe-losses.ts";

/** What `vedette lost-writes` shows about one event. `reason` is the incident's message, if there is an incident. */
export interface LossAnswer extends Pick<
  FailoverEntry,
  "id" | "at" | "epoch" | "from" | "to" | "answer" | "reason" | "safetyCopy" | "hasLostDrillWrites"
> {
  /** The event and `reason`, in one line. */
  summary: string;
  /** True if writes were or may have been lost, and none of them could be saved. */
  isUnlisted: boolean;
  review: "pending" | "open" | "closed";
}

const LOSS_KINDS: readonly Incident["kind"][] = ["lost-writes", "possible-loss", "power-cut"];

/** Returns the answer for each event, oldest first. The incidents have the verdicts, and can outlive their entries. */
export function listAnswers(log: readonly FailoverEntry[], incidents: readonly Incident[]): LossAnswer[] {
  const failovers = log.filter(({ state }) => state !== "assigned");
  const losses = incidents.filter(({ kind }) => LOSS_KINDS.includes(kind));
  const others = losses
    .filter(({ id }) => !failovers.some((entry) => entry.id === id))
    .map((each) => toAnswer(createFailoverEntry("", each.time, { id: each.id, from: each.node }), each));
  const answers = failovers.map((entry) =>
    toAnswer(
      entry,
      losses.find(({ id }) => id === entry.id),
    ),
  );
  for (const other of others) answers.splice(answers.findLastIndex(({ at }) => at <= other.at) + 1, 0, other);
  return answers;
}

function toAnswer(entry: FailoverEntry, incident: Incident | undefined): LossAnswer {
  const { id, at, epoch, from, to, answer, reason, safetyCopy, state } = entry;
  const common = {
    id,
    at,
    epoch,
    from,
    to,
    isUnlisted:
      (answer === "unknown" || (answer === "lost" && epoch === null)) && incident?.hasSavedWrites !== true,
  };
  if (incident === undefined || answer === "none") {
    const review = state === "pending" ? state : "closed";
    return {
      ...common,
      answer,
      reason,
      ...(entry.hasLostDrillWrites === true && { hasLostDrillWrites: true }),
      safetyCopy,
      review,
      summary: `${describeFailover(entry)}: ${reason}`,
    };
  }
  return {
    ...common,
    answer: incident.kind === "lost-writes" ? "lost" : answer,
    reason: incident.message,
    summary: incident.message,
    safetyCopy: incident.safetyCopy ?? safetyCopy,
    review: incident.acknowledgment === undefined ? "open" : "closed",
  };
}
