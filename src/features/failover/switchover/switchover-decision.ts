import type { SentinelStatus, Snapshot } from "../../../cluster/snapshot.ts";
import { findNode, type NodeId, type Topology } from "../../../config/topology.ts";
import type { OriginalSettingValue, SwitchoverRecord } from "../../../state/switchover-record.ts";
import { isBeingFailedOver, getReportedMasterIdOrAddress } from "../../../cluster/cluster-view.ts";
import { canBeRunning } from "../../../cluster/status/host-status.ts";

/**
 * The decision on a running or interrupted switchover:
 *
 * - `undo`: the master has not changed and no failover is in progress, so everything is restored.
 * - `finish`: the Sentinels have promoted a new master, so the old one is demoted and the settings are
 *   restored.
 * - `request-failover`: the nodes have swapped roles, but the Sentinel that led the coordinated failover has
 *   died or given up. Another failover makes the Sentinels report the new master.
 * - `wait`: the Sentinels have not finished, or too few of them reply.
 */
export type SwitchoverFinishOrUndoDecision =
  | { do: "undo" }
  | { do: "finish"; master: string }
  | { do: "request-failover"; sentinel: NodeId }
  | { do: "wait"; reason: string };

/**
 * Decides whether to finish, roll back or keep waiting for a switchover. It relies on what the Sentinels and
 * nodes report rather than on recorded progress, because the process may have died between a request and its
 * reply. On plain hosts, the record may also be days old and concluded already, by a host that was lost since.
 */
export function evaluateSwitchover(
  record: SwitchoverRecord,
  snapshot: Snapshot,
): SwitchoverFinishOrUndoDecision {
  const reportedMaster = getReportedMasterIdOrAddress(snapshot);
  if (reportedMaster === null)
    return { do: "wait", reason: "no majority of the Sentinels agrees on a master" };
  const reachable = snapshot.sentinels.filter((each) => each.up);
  const busy = reachable.find((each) => each.flags.includes("failover_in_progress"));
  // Finishing disconnects the old master's clients, which can crash the leader of a coordinated failover
  // (valkey-io/valkey#4066).
  const isCoordinating = reachable.some((each) => each.flags.includes("coordinated_failover"));
  if (reportedMaster !== record.from && !isCoordinating && !isBeingFailedOver(snapshot, reportedMaster))
    return finishIfPromoted(reportedMaster, snapshot);
  if (busy !== undefined) return { do: "wait", reason: `${busy.node} reports a failover in progress` };
  const swapDecision = record.isCoordinated === true ? evaluateRoleSwap(record, snapshot) : null;
  if (swapDecision !== null) return swapDecision;
  // A hung Sentinel still executes a request that is buffered in its socket when it resumes.
  const requestedSentinel = snapshot.sentinels.find((each) => each.node === record.requestedSentinel);
  if (requestedSentinel !== undefined && canStillFailOver(requestedSentinel, record, snapshot)) {
    return {
      do: "wait",
      reason: `${requestedSentinel.node} may have been sent the failover request and is not responding`,
    };
  }
  const other = snapshot.nodes.find((each) => each.role === "master" && each.node !== record.from);
  if (other !== undefined) {
    return {
      do: "wait",
      reason: `${other.node} also has the master role, but the Sentinels still report ${record.from} as master`,
    };
  }
  return { do: "undo" };
}

/**
 * Returns true if a Sentinel that does not reply may still act on the failover request.
 *
 * A lost host must not keep the old master fenced forever. Its Sentinel no longer counts once the other Sentinels
 * have lost it too, provided that the candidate is a replica on this side and was therefore not promoted.
 */
function canStillFailOver(sentinel: SentinelStatus, { to }: SwitchoverRecord, snapshot: Snapshot): boolean {
  if (sentinel.up || !canBeRunning(sentinel)) return false;
  const isLostTo = ({ peers }: SentinelStatus) =>
    !peers.some(({ host, port, up }) => up && host === sentinel.host && port === sentinel.port);
  const isLost = sentinel.isProcessUnknown === true && snapshot.sentinels.every(isLostTo);
  return !isLost || snapshot.nodes.find(({ node }) => node === to)?.role !== "replica";
}

/**
 * Decides on a coordinated failover that no Sentinel is leading any longer, while the Sentinels still report
 * the old master. Returns null if nothing specific to that method prevents a rollback.
 */
function evaluateRoleSwap(
  { from, to, epoch }: SwitchoverRecord,
  { nodes, sentinels, epoch: currentEpoch }: Snapshot,
): SwitchoverFinishOrUndoDecision | null {
  const [oldMaster, candidate] = [from, to].map((id) => nodes.find(({ node }) => node === id));
  // A hung master still executes a `FAILOVER` that is buffered in its socket when it resumes.
  if (oldMaster?.state === "unreachable" && canBeRunning(oldMaster))
    return { do: "wait", reason: `${from} may have been sent FAILOVER and is not responding` };
  if (oldMaster?.role !== "replica") return null;
  const { replicaOf } = oldMaster;
  // The leader sends the candidate's announced address to the old master, so the two are equal as text.
  if (currentEpoch !== epoch || replicaOf?.host !== candidate?.host || replicaOf?.port !== candidate?.port)
    return { do: "wait", reason: `${from} is a replica, but not because of this switchover` };
  // The candidate may have accepted writes as master. If it stays unreachable, the Sentinels fail over, because
  // they mark a master that reports the replica role as down (`sentinelCheckSubjectivelyDown`).
  if (candidate?.state === "unreachable" && canBeRunning(candidate))
    return { do: "wait", reason: `${to} may have become master and is not responding` };
  if (candidate?.role !== "master") {
    // Safe start gives priority 0 to a replica that may lack data.
    return oldMaster.priority === 0 ? { do: "wait", reason: `${from} has restarted as a replica` } : null;
  }
  // Some clients may already write to the candidate, so it must remain master. A Sentinel that has restarted
  // does not know its priority, because a master does not report one.
  const sentinel = sentinels.findLast(
    ({ up, tilt, replicas }) =>
      up && !tilt && replicas.some(({ runId, priority }) => runId === candidate.runId && priority === 1),
  );
  if (sentinel !== undefined) return { do: "request-failover", sentinel: sentinel.node };
  return { do: "wait", reason: `${from} and ${to} have swapped roles, but no Sentinel would select ${to}` };
}

function finishIfPromoted(reportedMaster: string, snapshot: Snapshot): SwitchoverFinishOrUndoDecision {
  const status = snapshot.nodes.find((each) => each.node === reportedMaster);
  if (status?.state === "up" && status.role === "master") return { do: "finish", master: reportedMaster };
  return {
    do: "wait",
    reason: `the Sentinels report ${reportedMaster} as master, but it is not running as master yet`,
  };
}

/**
 * Selects the Sentinel that receives the failover request, or returns null if none replies.
 *
 * Clients query the Sentinels in order, so the one that is busy with the failover should be last. It should not share
 * the candidate's host: if that host were lost, the outcome of the request would stay unknown.
 */
export function selectFailoverSentinel({ sentinels, hostByNode }: Snapshot, to: NodeId): NodeId | null {
  const reachable = sentinels.filter(({ up }) => up).map(({ node }) => node);
  const elsewhere = reachable.findLast((node) => hostByNode?.get(node) !== hostByNode?.get(to));
  return elsewhere ?? reachable.at(-1) ?? null;
}

/** Exceeds the time from the start of a switchover until its own write pause and restart hold have expired, in ms. */
const RECENT_SWITCHOVER_MS = 5 * 60_000;

/**
 * Returns true if a write pause or a restart hold on the old master may stem from this switchover. Both expire, so a
 * wrong "false" only causes a delay. `now` is Unix time in ms.
 */
export function isSwitchoverRecent(
  { sentinel }: Topology,
  { startedAt }: SwitchoverRecord,
  now: number,
): boolean {
  // A coordinated failover pauses writes for `failover-timeout`.
  return Math.abs(now - startedAt) < RECENT_SWITCHOVER_MS + sentinel.failoverTimeoutMs;
}

/**
 * Returns true if a setting still has a value that the switchover gave it. Any other value is newer, such as the fence
 * or the priority 0 of a safe start.
 *
 * @param isRecent if false, or for a leftover, the configuration may have changed since, and a configured value is kept as well
 */
export function shouldRestoreSetting(
  topology: Topology,
  { node: id, name, temporary, isLeftover = false }: OriginalSettingValue,
  current: string,
  isRecent: boolean,
): boolean {
  if (!temporary.includes(current)) return false;
  const node = findNode(topology, id);
  if ((isRecent && !isLeftover) || node?.kind !== "redis") return true;
  const configured: Record<string, number> = {
    "replica-priority": node.priority,
    "min-replicas-to-write": node.minReplicas.toWrite,
    "min-replicas-max-lag": node.minReplicas.maxLag,
  };
  return String(configured[name]) !== current;
}

/**
 * Returns the settings that a concluded switchover has left on nodes that respond again. A replaced master must first
 * become a replica, because one of its settings may be its fence.
 */
export function listRestorableLeftovers(
  { state, changed }: SwitchoverRecord,
  { nodes, master }: Snapshot,
): OriginalSettingValue[] {
  if (state === "running") return [];
  const ready = nodes.filter(
    (each) => each.state === "up" && (each.role === "replica" || each.node === master?.node),
  );
  return changed.filter((setting) => ready.some(({ node }) => node === setting.node));
}
