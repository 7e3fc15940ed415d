// Interprets what Vedette says about lost writes. Only this module knows the outputs that say it.

/** The output of `vedette lost-writes --json`. */
export interface LostWritesOutput {
  failovers: { id: string; answer: string; at: string; reason: string }[];
  lostWrites: {
    id: string;
    incompleteReason: string | null;
    writes: { command: string; keys: string[] }[];
  }[];
}

export interface LossEvidence extends LostWritesOutput {
  /** The output of `vedette history --incidents --json`. */
  incidents: readonly { id: string; kind: string }[];
  /** The confirmation of a forced master names the loss. */
  hasForcedMaster: boolean;
  /** The start of the trial or round (Unix ms). Earlier failovers do not count. */
  since: number;
}

/** What Vedette can say about a trial. If several apply, the first one counts. */
const ANSWERS = ["unknown", "lost", "unchecked", "none"] as const;
type Answer = (typeof ANSWERS)[number];

export interface LossReport {
  answer: Answer;
  /** The keys of the listed writes, or "any" if Vedette admits a loss that it cannot list. */
  keys: ReadonlySet<string> | "any";
}

/** One answer, and the truth. */
export interface CheckedAnswer {
  answer: Answer;
  hasLostWrites: boolean;
}

const INCIDENT_ANSWERS: Record<string, Answer> = {
  "lost-writes": "lost",
  "possible-loss": "unknown",
  "power-cut": "unknown",
};

/** Returns which losses Vedette has reported. */
export function getLossReport(evidence: LossEvidence): LossReport {
  const { failovers, lostWrites, incidents, hasForcedMaster, since } = evidence;
  const isEarlier = ({ at }: { at: string }) => Date.parse(at) < since;
  // An unchecked failover has no incident yet, and its final answer could be a false "none".
  const uncheckedCount = failovers.filter(
    (each) => !isEarlier(each) && each.reason.includes("not been checked"),
  ).length;
  const unlisted = incidents
    .filter(({ id }) => ![...lostWrites, ...failovers.filter(isEarlier)].some((each) => each.id === id))
    .flatMap(({ kind }) => INCIDENT_ANSWERS[kind] ?? []);
  if (hasForcedMaster || lostWrites.some(({ incompleteReason }) => incompleteReason !== null))
    unlisted.push("lost");
  if (unlisted.length > 0) return { answer: unlisted.includes("unknown") ? "unknown" : "lost", keys: "any" };
  const keys = new Set(lostWrites.flatMap(({ writes }) => writes.flatMap((write) => write.keys)));
  if (lostWrites.length > 0) return { answer: "lost", keys };
  return { answer: uncheckedCount > 0 ? "unchecked" : "none", keys };
}

/** Returns the distinct commands of each entry's listed writes, with the prefixes of their keys, such as `DEL session`. */
export function summarizeListedCommands({ lostWrites }: LostWritesOutput): Map<string, string[]> {
  const summarize = ({ command, keys }: { command: string; keys: string[] }) =>
    [command.toUpperCase(), ...new Set(keys.map((key) => key.split(":")[0]))].join(" ");
  return new Map(lostWrites.map(({ id, writes }) => [id, [...new Set(writes.map(summarize))]]));
}

/** Counts each answer, in one line for the checks that found a loss and one for the others. */
export function formatAnswerCounts(answers: readonly CheckedAnswer[]): string[] {
  return [true, false].map((hasLostWrites) => {
    const group = answers.filter((each) => each.hasLostWrites === hasLostWrites);
    const counts = ANSWERS.map((name) => `${group.filter(({ answer }) => answer === name).length} ${name}`);
    return `answers ${hasLostWrites ? "with" : "without"} a real loss: ${counts.join(", ")}`;
  });
}
