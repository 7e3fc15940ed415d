import type { ReplicationErrorCounters } from "../../state/state-records.ts";

/**
 * Returns the reason why the old server may lack writes although its replication offset equals the master's,
 * or null if it has applied all of them.
 * @param baseline its counters when it was last the master
 * @param current its current counters
 */
export function findRejectedReplicatedWrites(
  baseline: ReplicationErrorCounters | null,
  current: ReplicationErrorCounters | null,
): string | null {
  const describeUnknown = (reason: string) =>
    `${reason}, so it is unknown whether the old server has applied every replicated write`;
  if (baseline === null || current === null || baseline.markerCalls === 0)
    return describeUnknown("the replication error counters are not available");
  if (current.runId !== baseline.runId)
    return describeUnknown("a restart has reset the replication error counters");
  if (current.markerCalls < baseline.markerCalls || current.rejected < baseline.rejected)
    return describeUnknown("CONFIG RESETSTAT has reset the replication error counters");
  const count = current.rejected - baseline.rejected;
  if (count === 0) return null;
  return `the old server has rejected ${count} replicated ${count === 1 ? "command" : "commands"} (see its log), so a rollback would lose writes`;
}

/**
 * Compares the key counts per database, taken at the same replication offset. Returns a description of the
 * first mismatch, or null if they are equal.
 */
export function findKeyCountMismatch(
  master: Readonly<Record<string, number>>,
  old: Readonly<Record<string, number>>,
): string | null {
  const database = Object.keys({ ...master, ...old }).find((name) => master[name] !== old[name]);
  if (database === undefined) return null;
  return `the key count in ${database} is ${old[database] ?? 0} on the old server but ${master[database] ?? 0} on the master, at the same replication offset`;
}
