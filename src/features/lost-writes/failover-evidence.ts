import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import type { SentinelMajorityMaster } from "../failover/stale-master-decision.ts";
import { appendEpochs, getLastEpoch, type FailoverEntry } from "../../state/failover-entries.ts";
import { findProcessEnd, listFingerprints, type PreservedSet } from "./preserved-set-evidence.ts";

/**
 * How long evidence may still arrive after an entry's last update, in ms. Replicas must switch to the new master
 * before their backlog can be read, and a fenced master publishes its files after it has rejoined.
 */
export const EVIDENCE_WAIT_MS = 15_000;

/** The verdict for a switchover that verified that it lost nothing. */
export const LOSSLESS_SWITCHOVER = {
  answer: "none",
  reason: "the switchover waited until the new master had every write",
  state: "closed",
} as const;

/** A change of master between two observations. */
export interface MasterChange {
  before: SentinelMajorityMaster;
  after: SentinelMajorityMaster;
  /** The config epochs of all failovers in between. Null if the supervisor may have missed one. */
  announcedEpochs: ReadonlySet<number> | null;
}

/**
 * Adds a change of master to the log. `evidence` applies only if the change was a single failover.
 *
 * @param now Unix time in ms
 */
export function addMasterChange(
  log: readonly FailoverEntry[],
  { before, after, announcedEpochs }: MasterChange,
  evidence: Partial<FailoverEntry>,
  now: number,
): FailoverEntry[] {
  const isFailedAttempt = ({ epoch, state, to }: FailoverEntry) =>
    epoch !== null &&
    epoch > before.epoch &&
    epoch < after.epoch &&
    state === "pending" &&
    to === null &&
    announcedEpochs?.has(epoch) === false;
  const entries = appendEpochs(appendEpochs(log, before, now), after, now).filter(
    (each) => !isFailedAttempt(each),
  );
  const first = entries.find(({ epoch }) => epoch !== null && epoch > before.epoch);
  return entries.map((each) => {
    if (each !== first || each.answer !== "unknown" || each.state === "assigned") return each;
    if (each.epoch !== after.epoch) return { ...each, from: before.master };
    const masters = { from: before.master, to: after.master };
    return { ...each, ...masters, state: "pending", updatedAt: now, ...evidence };
  });
}

/**
 * Adds the failovers up to `current` after a gap in the supervisor's observations, and marks those without evidence.
 *
 * @param now Unix time in ms
 */
export function addUnobservedFailovers(
  log: readonly FailoverEntry[],
  current: SentinelMajorityMaster,
  now: number,
): FailoverEntry[] {
  return appendEpochs(log, current, now).map((each) =>
    each.state === "pending" && each.divergence === null && (each.epoch ?? Infinity) <= current.epoch
      ? { ...each, isUnobserved: true }
      : each,
  );
}

/**
 * Adds what a snapshot proves about how old masters rejoined. After a partial resync, a node keeps its old
 * replication ID as its secondary ID, and a full resync clears it (slaveTryPartialResynchronization and
 * readSyncBulkPayload in the Redis source).
 *
 * @param watchedSince since when the caller has observed the cluster without a gap (Unix ms). In a gap, a full resync
 *   can follow a partial one, which appends the new master's writes to the preserved files.
 */
export function addResyncEvidence(
  log: readonly FailoverEntry[],
  { nodes, observedAt }: Pick<Snapshot, "nodes" | "observedAt">,
  watchedSince: number,
): FailoverEntry[] {
  return log.map((entry): FailoverEntry => {
    const { divergence } = entry;
    const status = nodes.find(({ node }) => node === entry.from);
    if (entry.state !== "pending" || divergence === null || divergence.didFullResync) return entry;
    // A restarted process may have loaded an old RDB file, so its resync says nothing about its last writes.
    if (status?.link !== "up" || !status.replId2 || status.runId !== divergence.runId) return entry;
    if (status.replId2 === divergence.replId)
      return {
        ...entry,
        answer: "none",
        state: "closed",
        reason: "the old master needed only a partial resync",
        updatedAt: observedAt,
      };
    const isWatched = (divergence.aof?.observedAt ?? -Infinity) >= watchedSince;
    if (!isWatched || entry.epoch !== getLastEpoch(log).epoch) return entry;
    return { ...entry, updatedAt: observedAt, divergence: { ...divergence, didFullResync: true } };
  });
}

/**
 * Returns the entry that a set of preserved files belongs to.
 *
 * @param set its epoch is one of the node's time as master, or a later one before the node rejoined
 * @returns `wait` if that failover may not be in the log yet, or null if the files need an entry of their own
 */
export function findOwningEntry(
  log: readonly FailoverEntry[],
  set: PreservedSet,
): FailoverEntry | "wait" | null {
  const { node, prefix, epoch } = set;
  const keeper = log.find(({ files }) => files.some((each) => each.node === node && each.prefix === prefix));
  if (keeper !== undefined || epoch === null) return keeper ?? null;
  const last = getLastEpoch(log);
  if (epoch > last.epoch || (epoch === last.epoch && (last.master ?? node) === node)) return "wait";
  const earlier = log.filter((each) => each.epoch !== null && each.epoch <= epoch);
  const next = log.find((each) => each.epoch !== null && each.epoch > epoch);
  const sincePromotion = earlier.slice(earlier.findLastIndex(({ to }) => to === node) + 1);
  // A checked failover is complete. Files from a later epoch come from another time as master.
  const recent = sincePromotion.filter((each) => each.epoch === epoch || each.state === "pending");
  const candidates = [...recent.toReversed(), ...(next === undefined ? [] : [next])].filter(
    ({ state, to }) => state !== "assigned" && to !== node,
  );
  const owner = candidates.find(({ from }) => from === node) ?? candidates.find(({ from }) => from === null);
  return owner !== undefined && (owner.answer === "unknown" || isCoveredByAnswer(owner, set)) ? owner : null;
}

/**
 * Returns true if an entry's answer accounts for the writes in a set, so that the set may be deleted. The set's epoch does not
 * prove that: an aborted failover makes a node master again without a new config epoch.
 */
export function isCoveredByAnswer(entry: FailoverEntry, set: PreservedSet): boolean {
  const { answer, reason, epoch, from, coveredFiles } = entry;
  if (answer === "unknown" || from !== set.node) return false;
  if (coveredFiles !== undefined) return listFingerprints(set).every((file) => coveredFiles.includes(file));
  // Files with an earlier epoch come from an isolation (`publish_preserved_aof`), which a switchover does not account for.
  if (reason === LOSSLESS_SWITCHOVER.reason && (set.epoch ?? 0) < (epoch ?? 0)) return false;
  // An answer that needed no AOF concerns a master that was demoted while it ran, not one that exited.
  return findProcessEnd([set]) === undefined;
}

/**
 * Stops an answer that needed no AOF from covering further sets, once the files of its failover have had time to arrive
 * and have been released.
 *
 * @param sets all preserved sets of `rejoinedNodes`
 * @param now Unix time in ms
 */
export function finalizeCoveredFiles(
  log: readonly FailoverEntry[],
  rejoinedNodes: readonly NodeId[],
  sets: readonly PreservedSet[],
  now: number,
): FailoverEntry[] {
  const owners = new Set(sets.map((set) => findOwningEntry(log, set)));
  return log.map((entry) => {
    const isFinal =
      entry.answer !== "unknown" &&
      rejoinedNodes.some((node) => node === entry.from) &&
      Math.abs(now - entry.updatedAt) >= EVIDENCE_WAIT_MS &&
      (entry.state === "open" || !owners.has(entry));
    return isFinal ? { ...entry, coveredFiles: entry.coveredFiles ?? [] } : entry;
  });
}
