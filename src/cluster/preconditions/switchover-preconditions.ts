import { advise, vedette } from "../../base/remedy.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import {
  selectFailoverCandidate,
  checkPromotionKeepsKeys,
  checkSwitchoverTarget,
} from "../failover/failover-candidates.ts";
import {
  checkFailoverCandidateExists,
  checkReportedMasterUp,
  checkNoForeignListeners,
  checkNoFailoverInProgress,
  checkNoOtherOperation,
  checkNoPromotableForeignReplica,
  checkFailoverNotPaused,
  checkSingleMaster,
  checkQuorumAvailable,
  listConnectedReplicas,
  START_NODES_HINT,
  checkMasterWritable,
  type Precondition,
} from "./preconditions.ts";
import {
  checkAdoptedMasterUp,
  checkInterruptedAdoption,
  isExternalMaster,
} from "../status/external-master.ts";
import { getForcedFailoverCommand } from "../checks/foreign-server-checks.ts";
import type { OperationRefusal, SnapshotWithTopology } from "../cluster-view.ts";
import { checkNotDiverged } from "../failover/divergence.ts";

/**
 * Lists the preconditions for a switchover, in the order in which they are checked.
 *
 * A switchover is planned, so it can afford to require a fully stable cluster.
 */
export function listSwitchoverPreconditions(request: {
  to: NodeId | null;
  lastMoveAt: number | null;
}): Precondition[] {
  const { to, lastMoveAt } = request;
  return [
    checkNoForeignListeners,
    checkNoOtherOperation,
    checkFailoverNotPaused,
    checkAdoptedMasterUp,
    checkQuorumAvailable,
    checkMasterDemotable,
    checkAdoptionComplete,
    checkSingleMaster,
    checkMasterWritable,
    checkNoFailoverInProgress,
    checkSentinelsAgree,
    checkNoPromotableForeignReplica,
    (view) => checkCooldownElapsed(view, lastMoveAt),
    (view) => (to === null ? checkAnyReplicaEligible(view) : checkSwitchoverTarget(view, to)),
  ];
}

/**
 * Checks that the switchover can pause writes on the current master.
 *
 * An unmanaged server that was promoted is allowed: if it does not reply, the switchover changes nothing. It
 * is refused when authentication is enabled, because Vedette would have to send it a password. An adopted
 * master already has the cluster's users.
 */
function checkMasterDemotable(view: SnapshotWithTopology): OperationRefusal | null {
  const { snapshot, topology } = view;
  const { master } = snapshot;
  if (master === null || master.node !== null) return checkReportedMasterUp(view);
  if (topology.security.auth === "off" || isExternalMaster(snapshot, master)) return null;
  const reason = `the master ${master.host}:${master.port} is not a node of this cluster, and Vedette will not send it a password to pause its writes`;
  return { reason, next: getForcedFailoverCommand(view) };
}

/**
 * Refuses while an adoption, or its rollback, is incomplete. The adopted server's own Sentinels may not know
 * the cluster's users, and the adoption record would describe a rollback that no longer works.
 */
function checkAdoptionComplete({ snapshot }: SnapshotWithTopology): OperationRefusal | null {
  const { externalMaster, master } = snapshot;
  return externalMaster && master !== null && isExternalMaster(snapshot, master)
    ? checkInterruptedAdoption(externalMaster)
    : null;
}

function checkSentinelsAgree({
  snapshot,
  reachableSentinels,
}: SnapshotWithTopology): OperationRefusal | null {
  const dissenting = reachableSentinels.find(
    ({ masterNode, epoch }) => masterNode !== snapshot.master?.node || epoch !== snapshot.epoch,
  );
  if (dissenting === undefined) return null;
  return {
    reason: `${dissenting.node} does not agree with the other Sentinels yet`,
    next: advise`run ${vedette`sentinel-status`}`,
  };
}

/**
 * Returns the minimum time between a master change and the next switchover, in ms.
 *
 * A Sentinel waits four hello periods before it corrects an unexpected role (sentinelRefreshInstanceInfo).
 * Until then, it may still act on the configuration from before the last master change.
 */
export function getSwitchoverCooldownMs({ sentinel }: Topology): number {
  return 4 * sentinel.periods.publish;
}

/**
 * Time that a restarted or promoted node needs to become healthy, in addition to the switchover cooldown
 * (ms).
 */
const NODE_RECOVERY_MS = 7_000;

/**
 * Returns how long to wait for the switchover preconditions to hold again after a master change or a node
 * start, in ms.
 */
export function getSwitchoverReadyTimeoutMs(topology: Topology): number {
  return getSwitchoverCooldownMs(topology) + NODE_RECOVERY_MS;
}

function checkCooldownElapsed(
  { topology, snapshot }: SnapshotWithTopology,
  lastMoveAt: number | null,
): OperationRefusal | null {
  const cooldownMs = getSwitchoverCooldownMs(topology);
  const elapsedMs = lastMoveAt === null ? Infinity : snapshot.observedAt - lastMoveAt;
  if (elapsedMs < 0 || elapsedMs >= cooldownMs) return null;
  const waitSeconds = Math.ceil((cooldownMs - elapsedMs) / 1000);
  return {
    reason: `the master changed ${Math.round(elapsedMs / 100) / 10} s ago, and the Sentinels need ${cooldownMs / 1000} s to stabilize`,
    next: `try again in ${waitSeconds} s`,
  };
}

function checkAnyReplicaEligible(view: SnapshotWithTopology): OperationRefusal | null {
  return selectFailoverCandidate(view) === null
    ? (checkAnyReplicaKeepsKeys(view) ??
        checkFailoverCandidateExists(view) ??
        checkFirstLinkedReplica(view) ?? {
          reason: "no replica is eligible for promotion",
          next: START_NODES_HINT,
        })
    : null;
}

function checkAnyReplicaKeepsKeys(view: SnapshotWithTopology): OperationRefusal | null {
  const refusals = listConnectedReplicas(view).map(
    (replica) => checkNotDiverged(replica) ?? checkPromotionKeepsKeys(view, replica),
  );
  return refusals.includes(null) ? null : (refusals[0] ?? null);
}

function checkFirstLinkedReplica(view: SnapshotWithTopology): OperationRefusal | null {
  const [replica] = listConnectedReplicas(view);
  return replica === undefined ? null : checkSwitchoverTarget(view, replica.node);
}
