import * as z from "zod";
import { formatIdTime } from "../cluster/incident.ts";

/** The point at which the replication histories of an old master and its direct successor diverge. */
const Divergence = z.object({
  /** The old master's replication ID and run ID. */
  replId: z.string(),
  runId: z.string().nullable(),
  /** The last replication offset that both nodes have, and the database selected there (null if unknown). */
  offset: z.number(),
  db: z.number().nullable(),
  /** How many keys the old master's process had expired, at an observation before that offset. */
  expiredKeys: z.number().optional(),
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

/** Whether one failover lost writes. The answer is `unknown` until another one is proven. Times are in Unix ms. */
export const FailoverEntry = z.object({
  id: z.string().regex(/^[\w-]+$/),
  /** The config epoch. Null for a master's restart after a power cut, or after a crash without an AOF. */
  epoch: z.number().nullable(),
  /** The old and the new master, or null if unknown. */
  from: z.string().nullable(),
  to: z.string().nullable(),
  /** When the entry was created, and when it last gained evidence. */
  at: z.number(),
  updatedAt: z.number(),
  divergence: Divergence.nullable(),
  /** How far the old master's offset was seen beyond the divergence point, in bytes. */
  aheadBytes: z.number().optional(),
  /** How many keys the old master has expired since about that point. Absent unless its process was seen again after the failover. */
  expiredKeys: z.number().optional(),
  /** The start of the wait for the old master's safety copy, after its resync (Unix ms). */
  copyDueAt: z.number().optional(),
  /** Whether the failover lost writes. It is "unknown" until another answer is proven. */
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
  /** For a master's restart after a power cut, the IDs of the boot and of the replication history that the power cut ended. */
  bootId: z.string().optional(),
  replId: z.string().optional(),
});

export type FailoverEntry = z.infer<typeof FailoverEntry>;

/** A replication history whose master stopped cleanly, and kept or handed over all its writes. */
export const CleanStop = z.object({
  node: z.string(),
  replId: z.string(),
  /** When the node started as master from the end of that history (Unix ms). Each such start has its own entry. */
  restartedAt: z.number().optional(),
  /** Set if an adoption ended the history instead, after it had found no keys. This says nothing about a copy that has keys. */
  wasEmpty: z.literal(true).optional(),
});

export type CleanStop = z.infer<typeof CleanStop>;

/** The most entries for one gap. Sentinels without a promotable replica can use up thousands of epochs. */
const MAX_APPENDED_ENTRIES = 50;

/** Creates a pending entry. Its ID is the UTC time and `name`, such as `20250102-030405-epoch-3`. */
export function createFailoverEntry(name: string, at: number, fields: Partial<FailoverEntry>): FailoverEntry {
  return {
    id: `${formatIdTime(at)}-${name}`,
    epoch: null,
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
 * Appends an entry for each config epoch up to `epoch` that the log has not reached. Every failover takes a new epoch
 * (sentinel.c, sentinelStartFailover). So does an attempt that fails, which cannot be told apart afterward.
 */
export function appendEpochs(
  log: readonly FailoverEntry[],
  { epoch, master }: { epoch: number; master: string | null },
  now: number,
): FailoverEntry[] {
  const last = getLastEpoch(log);
  const length = Math.min(epoch - last.epoch, MAX_APPENDED_ENTRIES);
  const added = Array.from({ length }, (_, index) => {
    const each = epoch - length + 1 + index;
    const masters = {
      from: each === last.epoch + 1 ? last.master : null,
      to: each === epoch ? master : null,
    };
    return createFailoverEntry(`epoch-${each}`, now, { epoch: each, ...masters });
  });
  return [...log, ...added];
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
  const listEvidence = ({ answer, state, divergence, from, to, aheadBytes = 0 }: FailoverEntry) => [
    answer === "lost",
    state === "assigned",
    answer === "none",
    divergence !== null,
    divergence?.aof != null,
    state === "open",
    state === "closed",
    aheadBytes > 0,
    from !== null,
    to !== null,
  ];
  const otherEvidence = listEvidence(other);
  return listEvidence(entry).find((has, index) => has !== otherEvidence[index]) ?? false;
}
