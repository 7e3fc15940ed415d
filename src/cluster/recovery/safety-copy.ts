import * as z from "zod";
import { DAY_MS } from "../../base/units.ts";
import { listIncidentCopyIds, type Incident } from "../incident.ts";

/** What a node last observed about its files. The figures can be up to 3 s older than the files. */
const SafetyCopyLabel = z.object({
  /** The replication history of the files, or null if it is unknown, and their position in it. */
  replId: z.string().nullable(),
  offset: z.number(),
  /** The number of keys without a TTL. */
  keys: z.number(),
  /** The role in which the node last wrote to the files. */
  role: z.enum(["master", "replica"]),
  /** How the process that wrote them ended. After `outdated` or `power-cut`, they may lack its last writes. */
  end: z.enum(["running", "exited", "outdated", "power-cut"]),
  /** True if the offsets showed that the node had received more than the master that replaced its data. */
  isAhead: z.boolean(),
  /** By how many bytes, at least. It is 0 if only the need for a full resync showed it. */
  aheadBytes: z.number(),
  /** How many fewer keys without a TTL that master had. Not counted for a node whose offset was behind. */
  missingKeys: z.number(),
  /** Set if an operator has replaced the data on purpose, with a restore or with its rollback. Only the role is then known. */
  replacedBy: z.enum(["restore", "rollback"]).optional(),
});

export type SafetyCopyLabel = z.infer<typeof SafetyCopyLabel>;

/** The files that a node had before Redis replaced them with another replication history, or a restore or rollback did. */
export const SafetyCopy = z.object({
  /** For example `20250102-030405-copy-redis-master`. */
  id: z.string(),
  node: z.string(),
  /** When the files were replaced (Unix ms, in whole seconds). */
  createdAt: z.number(),
  format: z.enum(["aof", "rdb"]),
  bytes: z.number(),
  /** Null if it is damaged. */
  label: SafetyCopyLabel.nullable(),
});

export type SafetyCopy = z.infer<typeof SafetyCopy>;

/** A safety copy as the supervisor last assessed it. */
export const AssessedSafetyCopy = SafetyCopy.extend({
  /** Unix ms. */
  expiresAt: z.number(),
  /** True if it has no data. */
  isEmpty: z.boolean().default(false),
  /** Its sign of a loss, unless its failover has saved writes or lost nothing. */
  evidence: z.enum(["offset", "key-count", "unexplained-master"]).nullable(),
});

export type AssessedSafetyCopy = z.infer<typeof AssessedSafetyCopy>;

/** The part of an entry in the failover log that concerns safety copies. */
export interface FailoverOutcome {
  from: string | null;
  to: string | null;
  divergence: { replId: string } | null;
  replId?: string | undefined;
  answer: "none" | "lost" | "unknown";
}

/** How long a safety copy stays if nothing suggests that it has writes that the cluster lacks, in ms. */
export const SAFETY_COPY_KEEP_MS = 3 * DAY_MS;

/**
 * Returns the event that ended the replication history of a copy. The label of a master that failed within seconds of its
 * own promotion still has the previous history, so its copy belongs to the next event.
 */
export function findEventOfCopy<T extends FailoverOutcome>(
  { node, label }: SafetyCopy,
  failovers: readonly T[],
): T | undefined {
  if (label?.replId == null) return undefined;
  const index = failovers.findLastIndex(
    ({ divergence, replId }) => (divergence?.replId ?? replId) === label.replId,
  );
  if (label.role !== "master" || failovers[index]?.to !== node) return failovers[index];
  return failovers[index + 1]?.from === node ? failovers[index + 1] : undefined;
}

/**
 * Applies the retention rule. A copy expires after three days. Any sign that it has writes that the cluster lacks extends
 * that to `extendedKeepMs`, and nothing shortens it.
 */
export function assessSafetyCopy(
  copy: Omit<AssessedSafetyCopy, "expiresAt" | "evidence">,
  failovers: readonly FailoverOutcome[],
  incidents: readonly Incident[],
  extendedKeepMs: number,
): AssessedSafetyCopy {
  const { id, node, createdAt, format, bytes, label, isEmpty } = copy;
  const event = findEventOfCopy(copy, failovers);
  const incident = incidents.find((each) => listIncidentCopyIds(each).includes(id));
  const isChecked = event?.from === node && label?.role === "master";
  const hasSign = isChecked ? event.answer !== "none" : label === null || findCopyEvidence(copy) !== null;
  const keepMs = Math.max(SAFETY_COPY_KEEP_MS, hasSign || incident !== undefined ? extendedKeepMs : 0);
  const isExplained = incident?.hasSavedWrites === true || (event?.answer === "none" && event.to !== null);
  const evidence = isExplained || isEmpty ? null : findCopyEvidence(copy);
  return { id, node, createdAt, format, bytes, label, isEmpty, expiresAt: createdAt + keepMs, evidence };
}

/** Returns the strongest sign in a copy's label that it has writes that the cluster lacks, or null. None of them is proof. */
export function findCopyEvidence({ label, format }: SafetyCopy): AssessedSafetyCopy["evidence"] {
  if (label === null || label.replacedBy !== undefined) return null;
  if (label.isAhead) return "offset";
  if (label.missingKeys > 0) return "key-count";
  return format === "aof" && label.role === "master" ? "unexplained-master" : null;
}
