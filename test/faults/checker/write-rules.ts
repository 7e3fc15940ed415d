// The checker's verdict on the data. It restates docs/concepts/durability.md as a pure function.

export const RULES = [
  "lost-write",
  "unreported-loss",
  "unexpected-write",
  "destroyed-copy",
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

/** One `INCR` of a key that no other write uses. Clients never retry it, so its value is the number of executions. */
export interface Write {
  key: string;
  /** `unknown` means that no reply arrived, and `confirmed` that `WAIT` reported enough replicas. */
  outcome: "rejected" | "unknown" | "acknowledged" | "confirmed";
  /** The server that received the write. */
  server: string;
  /** When the client sent the write, and when it learned the outcome (Unix ms). */
  sentAt: number;
  endedAt: number;
  /** The label of the data set that received the write. Without a label, the write belongs to every data set. */
  dataSet: string | null;
}

/** A period (Unix ms) whose writes a fault may lose, according to the durability page. */
export interface Exposure {
  from: number;
  to: number;
  keepsConfirmed: boolean;
}

export interface WriteEvidence {
  writes: readonly Write[];
  exposures: readonly Exposure[];
  /** The label and the values of the final master's data. */
  dataSet: string | null;
  values: ReadonlyMap<string, number>;
  /** The keys that were on a surviving disk after a fault, and those that are on a disk at the end. */
  keysOnDiskBefore: ReadonlySet<string>;
  keysOnDiskAfter: ReadonlySet<string>;
  /** The data sets whose deletion the operator has confirmed. */
  discardedDataSets: ReadonlySet<string>;
  /** The number of writes that Vedette reports as lost. `Infinity` if it reports an unknown number. */
  reportedCount: number;
}

/** Returns true if the client received `OK` for the write. */
export function isAcknowledged({ outcome }: Write): boolean {
  return outcome === "acknowledged" || outcome === "confirmed";
}

/** Returns one violation for each rule that the final data breaks. */
export function checkWrites(evidence: WriteEvidence): Violation[] {
  const { writes, values, exposures, reportedCount } = evidence;
  const isInFinalDataSet = ({ dataSet }: Write) => dataSet === null || dataSet === evidence.dataSet;
  const missing = writes.filter((write) => isAcknowledged(write) && !values.has(write.key));
  const lost = missing.filter(isInFinalDataSet);
  const destroyed = missing.filter(
    ({ key, dataSet }) =>
      evidence.keysOnDiskBefore.has(key) &&
      !evidence.keysOnDiskAfter.has(key) &&
      !(dataSet !== null && dataSet !== evidence.dataSet && evidence.discardedDataSets.has(dataSet)),
  );
  const present = writes.filter(({ key }) => values.has(key));
  const groups: [Violation["rule"], string, Write[]][] = [
    ["lost-write", "must be kept, and are missing", lost.filter((write) => isPromised(write, exposures))],
    ["unreported-loss", `are lost, and ${reportedCount} reported`, lost.length > reportedCount ? lost : []],
    ["destroyed-copy", "were on a disk, and no longer exist", destroyed],
    ["unexpected-write", "were applied twice", present.filter(({ key }) => values.get(key) !== 1)],
    [
      "unexpected-write",
      "were rejected, and applied",
      present.filter(({ outcome }) => outcome === "rejected"),
    ],
    [
      "unexpected-write",
      "belong to a replaced data set",
      present.filter((write) => !isInFinalDataSet(write)),
    ],
  ];
  return groups
    .filter(([, , group]) => group.length > 0)
    .map(([rule, problem, group]) => ({
      rule,
      detail: `${group.length} writes ${problem}: ${describeWrite(group[0]!)} to ${describeWrite(group.at(-1)!)}`,
    }));
}

function isPromised({ sentAt, endedAt, outcome }: Write, exposures: readonly Exposure[]): boolean {
  return exposures
    .filter(({ from, to }) => endedAt >= from && sentAt <= to)
    .every(({ keepsConfirmed }) => keepsConfirmed && outcome === "confirmed");
}

function describeWrite({ key, outcome, server, endedAt }: Write): string {
  return `${key} (${outcome} by ${server} at ${new Date(endedAt).toISOString().slice(11, -1)})`;
}
