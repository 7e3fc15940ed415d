import * as z from "zod";
import { formatIdTime } from "../cluster/incident.ts";

/** The point at which the replication histories of an old master and its direct successor diverge. */
const Divergence = z.object({
  /** The old master's replication ID and run ID. */
  replId: z.string(),
  runId: z.string().nullable(),
  /** The last replication offset that both nodes have. */
  offset: z.number(),
  /** The start of the last observation in which the Sentinels reported the old master. The replacement came later. */
  namedAt: z.number().optional(),
  /**
   * The same point in the old master's AOF: the AOF size at an earlier observation, and the number and digest of
   * the shared commands that follow. `lastBytes` is the size at the last observation. Null if unknown.
   */
  aof: z
    .object({
      bytes: z.number(),
      baseBytes: z.number(),
      observedAt: z.number(),
      commands: z.number(),
      digest: z.string(),
      lastBytes: z.number(),
    })
    .nullable(),
});

export type Divergence = z.infer<typeof Divergence>;

/** An event that can lose writes: a failover, or a start as master without a clean stop. Times are in Unix ms. */
export const FailoverEntry = z.object({
  id: z.string().regex(/^[\w-]+$/),
  /** The config epoch. Null if the master restarted without a failover, such as after a power cut. */
  epoch: z.number().nullable(),
  /** True if epochs are missing before this one, until evidence shows that no other failover has used them. */
  hasGap: z.boolean(),
  /** The old master, or null if unknown. */
  from: z.string().nullable(),
  /** The new master, or null if unknown. */
  to: z.string().nullable(),
  /** When the entry was created. */
  at: z.number(),
  /** When it last gained evidence. */
  updatedAt: z.number(),
  divergence: Divergence.nullable(),
  /** How far the old master's offset was seen beyond the divergence point, in bytes. */
  aheadBytes: z.number().optional(),
  /** True if the old master was seen again after the failover, and nothing shows that its process had ended. */
  hasKeptRunning: z.boolean().optional(),
  /** The start of the wait for the old master's safety copy, after its resync (Unix ms). */
  copyDueAt: z.number().optional(),
  /** Whether the failover lost writes. It is `unknown` until another answer is proven. */
  answer: z.enum(["none", "lost", "unknown"]),
  /** True if the answer is "none" for the application, but writes of a drill were lost. */
  hasLostDrillWrites: z.boolean().optional(),
  /** The evidence for the answer, or the evidence that is missing. */
  reason: z.string(),
  /**
   * - `pending`: the old master has not been checked yet.
   * - `open`: the answer is unknown or incomplete, and `lostWrites.keep` has not passed.
   * - `assigned`: not a failover. A restore or an adoption set this epoch.
   */
  state: z.enum(["pending", "open", "closed", "assigned"]),
  /** The ID of the safety copy that has the old master's files, as of the last check. */
  safetyCopy: z.string().nullable(),
  /** For a master's restart after a power cut, the ID of the boot that the power cut ended. */
  bootId: z.string().optional(),
  /** True if another node proves a later position than the files from which the master restarted. */
  hadOlderFiles: z.boolean().optional(),
  /** The ID of the replication history that the event ended, if there is no `divergence`. */
  replId: z.string().optional(),
});

export type FailoverEntry = z.infer<typeof FailoverEntry>;

/** The verdict for a switchover that verified that it lost nothing. */
export const LOSSLESS_SWITCHOVER = {
  answer: "none",
  reason: "the switchover waited until the new master had every write",
  state: "closed",
  hasGap: false,
} as const;

/** Creates a pending entry. Its ID is the UTC time and `name`, such as `20250102-030405-epoch-3`. */
export function createFailoverEntry(name: string, at: number, fields: Partial<FailoverEntry>): FailoverEntry {
  return {
    id: `${formatIdTime(at)}-${name}`,
    epoch: null,
    hasGap: false,
    from: null,
    to: null,
    at,
    updatedAt: at,
    divergence: null,
    answer: "unknown",
    reason: "it has not been checked yet; the old master must first rejoin as a replica",
    state: "pending",
    safetyCopy: null,
    ...fields,
  };
}

/** Returns the highest config epoch in the log, and its master. */
export function getLastEpoch(log: readonly FailoverEntry[]): { epoch: number; master: string | null } {
  const last = log.findLast(({ epoch }) => epoch !== null);
  return { epoch: last?.epoch ?? 0, master: last?.to ?? null };
}

/**
 * Appends one entry if the log has not reached a config epoch. A failed attempt also uses up an epoch (sentinel.c,
 * sentinelStartFailover), so the epochs in between are no events of their own.
 */
export function appendFailover(
  log: readonly FailoverEntry[],
  { epoch, master }: { epoch: number; master: string | null },
  now: number,
): FailoverEntry[] {
  const last = getLastEpoch(log);
  if (epoch <= last.epoch) return [...log];
  const fields = { epoch, hasGap: epoch > last.epoch + 1, from: last.master, to: master };
  return [...log, createFailoverEntry(`epoch-${epoch}`, now, fields)];
}

/**
 * Combines two logs that were changed independently. Each failover keeps the entry with the most evidence. Its ID may
 * differ between the logs, because it contains the time of the entry's creation.
 */
export function mergeFailoverLogs(
  preferred: readonly FailoverEntry[],
  other: readonly FailoverEntry[],
): FailoverEntry[] {
  const log = [...preferred];
  for (const entry of other) {
    const known = log.find((each) => isSameFailover(each, entry));
    const next = log.findIndex(({ epoch }) => (epoch ?? -Infinity) > (entry.epoch ?? Infinity));
    if (known === undefined) log.splice(next === -1 ? log.length : next, 0, entry);
    else if (hasMoreEvidence(entry, known)) log[log.indexOf(known)] = entry;
  }
  return log;
}

function isSameFailover(a: FailoverEntry, b: FailoverEntry): boolean {
  if (a.epoch !== null || b.epoch !== null) return a.epoch === b.epoch;
  return a.id === b.id || (a.bootId !== undefined && a.bootId === b.bootId && a.from === b.from);
}

function hasMoreEvidence(entry: FailoverEntry, other: FailoverEntry): boolean {
  // Most important first. An open entry outranks a closed one, because it may need a review.
  const listEvidence = ({ answer, state, divergence, hasGap, from, to, aheadBytes = 0 }: FailoverEntry) => [
    answer === "lost",
    state === "assigned",
    answer === "none",
    divergence !== null,
    divergence?.aof != null,
    state === "open",
    state === "closed",
    !hasGap,
    aheadBytes > 0,
    from !== null,
    to !== null,
  ];
  const otherEvidence = listEvidence(other);
  return listEvidence(entry).find((has, index) => has !== otherEvidence[index]) ?? false;
}
