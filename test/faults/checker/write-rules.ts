import { getReceipt } from "../../workload/actions.ts";
import {
  isAcknowledged,
  listWrongKeys,
  type Baseline,
  type StoredData,
  type Write,
} from "../../workload/data-model.ts";

// The checker's verdict on the data. It restates docs/concepts/guarantees.md as a pure function.

export const RULES = [
  "lost-write",
  "unreported-loss",
  "unexpected-write",
  "wrong-value",
  "destroyed-copy",
  "false-incident",
  "duplicate-incident",
  "invented-value",
  "revived-key",
  "archive-gap",
  "final-state",
  "false-success",
  "recovery",
  "harness",
] as const;

/** A broken rule. A trial passes if it has none. */
export interface Violation {
  rule: (typeof RULES)[number];
  detail: string;
}

/** A period (Unix ms) whose writes a fault may lose, according to that page. */
export interface Exposure {
  from: number;
  to: number;
  /** A write must survive anyway if this many replicas have confirmed it. `Infinity` if no number is enough. */
  safeReplicas: number;
}

/** The final master's data, and what the checker has recorded. */
export interface WriteEvidence extends StoredData {
  writes: readonly Write[];
  /** The data at the start of the trial or round. */
  baseline: Baseline;
  exposures: readonly Exposure[];
  /** The label of the final master's data. */
  dataSet: string | null;
  /** The receipts that have been on a disk and that no fault has erased, and those that are on a disk at the end. */
  keysOnDiskBefore: ReadonlySet<string>;
  keysOnDiskAfter: ReadonlySet<string>;
  /** The keys of the writes that Vedette reports as lost, or "any" if it reports a loss that it cannot list. */
  reportedKeys: ReadonlySet<string> | "any";
}

/** Returns the acknowledged writes that belong to the final data set, and are missing from it. */
export function listLostWrites({ writes, values, dataSet }: WriteEvidence): Write[] {
  return writes.filter(
    (write) => isAcknowledged(write) && !values.has(getReceipt(write)) && isInDataSet(write, dataSet),
  );
}

/**
 * Returns true if a server has executed a write that the final data lacks. Only a disk can show that for a write without
 * a reply.
 */
export function hasMissingWrites(evidence: WriteEvidence): boolean {
  const { writes, baseline, values, keysOnDiskBefore, keysOnDiskAfter } = evidence;
  const isMissing = (key: string) =>
    !values.has(key) && (keysOnDiskBefore.has(key) || keysOnDiskAfter.has(key));
  const unanswered = writes.slice(baseline.firstWrite).filter(({ outcome }) => outcome === "unknown");
  return listLostWrites(evidence).length > 0 || unanswered.map(getReceipt).some(isMissing);
}

/**
 * Returns one violation for each rule that the final data breaks.
 * @param isModeled selects the keys to compare with the model
 */
export function checkWrites(
  evidence: WriteEvidence,
  isModeled: (key: string) => boolean = () => true,
): Violation[] {
  const { writes, values, dataSet, exposures, reportedKeys } = evidence;
  const lost = listLostWrites(evidence);
  const present = writes.filter((write) => values.has(getReceipt(write)));
  const isReported = (write: Write) => reportedKeys === "any" || reportedKeys.has(getReceipt(write));
  const groups: [Violation["rule"], string, Write[]][] = [
    ["lost-write", "must be kept, and are missing", lost.filter((write) => isPromised(write, exposures))],
    ["unreported-loss", "are lost, and not reported", lost.filter((write) => !isReported(write))],
    [
      "destroyed-copy",
      "were on a disk, and no longer exist",
      writes.filter((write) => isDestroyed(write, evidence)),
    ],
    [
      "unexpected-write",
      "were applied twice",
      present.filter((write) => values.get(getReceipt(write)) !== "1"),
    ],
    [
      "unexpected-write",
      "were rejected, and applied",
      present.filter(({ outcome }) => outcome === "rejected"),
    ],
    [
      "unexpected-write",
      "belong to a replaced data set",
      present.filter((write) => !isInDataSet(write, dataSet)),
    ],
  ];
  const violations = groups
    .filter(([, , group]) => group.length > 0)
    .map(([rule, problem, group]) => ({
      rule,
      detail: `${group.length} writes ${problem}: ${describeWrite(group[0]!)} to ${describeWrite(group.at(-1)!)}`,
    }));
  const wrongKeys = listWrongKeys(writes, evidence, evidence.baseline).filter(({ key }) => isModeled(key));
  if (wrongKeys.length > 0)
    violations.push({
      rule: "wrong-value",
      detail: `${wrongKeys.length} keys are wrong: ${wrongKeys[0]!.problem}`,
    });
  return violations;
}

function isInDataSet(write: Write, dataSet: string | null): boolean {
  return write.dataSet === null || write.dataSet === dataSet;
}

function isPromised({ sentAt, endedAt, replicas }: Write, exposures: readonly Exposure[]): boolean {
  return exposures
    .filter(({ from, to }) => endedAt >= from && sentAt <= to)
    .every(({ safeReplicas }) => replicas >= safeReplicas);
}

function isDestroyed(write: Write, evidence: WriteEvidence): boolean {
  const key = getReceipt(write);
  const exists = evidence.values.has(key) || evidence.keysOnDiskAfter.has(key);
  return isAcknowledged(write) && evidence.keysOnDiskBefore.has(key) && !exists;
}

function describeWrite(write: Write): string {
  const { outcome, server, replicas, endedAt } = write;
  const confirmation = replicas === 0 ? "" : `, WAIT ${replicas}`;
  return `${getReceipt(write)} (${outcome} by ${server} at ${new Date(endedAt).toISOString().slice(11, -1)}${confirmation})`;
}
