import type { Snapshot } from "../../cluster/snapshot.ts";
import type { SentinelMajorityMaster } from "../failover/stale-master-decision.ts";
import { appendEpochs, type FailoverEntry } from "../../state/failover-entries.ts";

/**
 * How long evidence may still arrive after an entry's last update, in ms. Replicas must switch to the new master
 * before their backlog can be read.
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
 * Adds what a snapshot proves about how far old masters were ahead, and how they rejoined. After a partial resync, a node keeps its old
 * replication ID as its secondary ID, and a full resync clears it (slaveTryPartialResynchronization and
 * readSyncBulkPayload in the Redis source).
 */
export function addResyncEvidence(
  log: readonly FailoverEntry[],
  { nodes, observedAt }: Pick<Snapshot, "nodes" | "observedAt">,
): FailoverEntry[] {
  return log.map((before): FailoverEntry => {
    const { divergence, from, state } = before;
    const status = nodes.find(({ node }) => node === from);
    if (state !== "pending" || divergence === null) return before;
    const aheadBytes = status?.replId === divergence.replId ? (status.offset ?? 0) - divergence.offset : 0;
    const isSameProcess = divergence.runId !== null && status?.runId === divergence.runId;
    const expiredKeys = Math.max(0, (status?.expiredKeys ?? 0) - (divergence.expiredKeys ?? Infinity));
    const entry = isSameProcess ? { ...before, expiredKeys } : before;
    if (aheadBytes > (entry.aheadBytes ?? 0)) return { ...entry, aheadBytes };
    // A restarted process may have loaded an old RDB file, so its resync says nothing about its last writes.
    if (status?.link !== "up" || !status.replId2 || !isSameProcess) return entry;
    if (status.replId2 !== divergence.replId) return entry;
    const reason = "the old master needed only a partial resync";
    return { ...entry, answer: "none", state: "closed", reason, updatedAt: observedAt };
  });
}
