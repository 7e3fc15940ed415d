// Interprets what Vedette says about lost writes. Only this module knows the outputs and findings that say it.

/** The output of `vedette lost-writes --json`. */
export interface LostWritesOutput {
  failovers: { answer: string; at: string; reason: string }[];
  lostWrites: { id: string; incompleteReason: string | null; writes: { keys: string[] }[] }[];
}

export interface LossEvidence extends LostWritesOutput {
  /** The findings of `vedette status`. */
  findings: readonly { code: string; severity: string }[];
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

/** Reports a safety copy with writes that the cluster lacks. If it is informational, it means "unknown". */
const COPY_FINDING = "NEWER_DATA_KEPT";

/** These findings report a loss. They stay after the recovery, and their remedies would delete the evidence. */
export const LOSS_FINDINGS = ["WRITES_DROPPED", COPY_FINDING];

/** Returns which losses Vedette has reported. */
export function getLossReport(evidence: LossEvidence): LossReport {
  const { failovers, lostWrites, findings, hasForcedMaster, since } = evidence;
  const open = failovers.filter(({ at, answer }) => Date.parse(at) >= since && answer === "unknown");
  // An unchecked failover is "unknown" too, but its final answer could be a false "none".
  const uncheckedCount = open.filter(({ reason }) => reason.includes("not been checked")).length;
  const unlisted = findings
    .filter(({ code }) => code === COPY_FINDING)
    .map(({ severity }): Answer => (severity === "info" ? "unknown" : "lost"));
  if (open.length > uncheckedCount) unlisted.push("unknown");
  if (hasForcedMaster || lostWrites.some(({ incompleteReason }) => incompleteReason !== null))
    unlisted.push("lost");
  if (unlisted.length > 0) return { answer: unlisted.includes("unknown") ? "unknown" : "lost", keys: "any" };
  const keys = new Set(lostWrites.flatMap(({ writes }) => writes.flatMap((write) => write.keys)));
  if (lostWrites.length > 0) return { answer: "lost", keys };
  return { answer: uncheckedCount > 0 ? "unchecked" : "none", keys };
}

/** Counts each answer, in one line for the checks that found a loss and one for the others. */
export function formatAnswerCounts(answers: readonly CheckedAnswer[]): string[] {
  return [true, false].map((hasLostWrites) => {
    const group = answers.filter((each) => each.hasLostWrites === hasLostWrites);
    const counts = ANSWERS.map((name) => `${group.filter(({ answer }) => answer === name).length} ${name}`);
    return `answers ${hasLostWrites ? "with" : "without"} a real loss: ${counts.join(", ")}`;
  });
}
