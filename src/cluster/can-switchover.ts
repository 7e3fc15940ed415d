import type { NodeId, Topology } from "../topology/model.ts";
import { selectFailoverCandidate, checkSwitchoverTarget } from "./candidates.ts";
import {
  checkFailoverCandidateExists,
  checkReportedMasterUp,
  checkNoForeignListeners,
  checkNoFailoverInProgress,
  checkNoOtherOperation,
  checkNoForeignCandidate,
  checkNotPaused,
  checkSingleMaster,
  checkQuorumAvailable,
  listLinkedReplicas,
  START_NODES_HINT,
  checkMasterWritable,
  type Precondition,
} from "./conditions.ts";
import { checkInterruptedAdoption, isExternalMaster } from "./guest.ts";
import { getForcedFailoverCommand } from "./judge/foreign.ts";
import type { OperationRefusal, ClusterView } from "./view.ts";

/** A planned move has time: it waits for a cluster that would take it without a doubt. */
export function listSwitchoverPreconditions(request: {
  to: NodeId | null;
  lastMoveAt: number | null;
}): Precondition[] {
  const { to, lastMoveAt } = request;
  return [
    checkNoForeignListeners,
    checkNoOtherOperation,
    checkNotPaused,
    checkQuorumAvailable,
    checkMasterDemotable,
    checkAdoptionComplete,
    checkSingleMaster,
    checkMasterWritable,
    checkNoFailoverInProgress,
    checkSentinelsAgree,
    checkNoForeignCandidate,
    (view) => checkCooldownElapsed(view, lastMoveAt),
    (view) => (to === null ? checkAnyReplicaEligible(view) : checkSwitchoverTarget(view, to)),
  ];
}

/**
 * A foreign master that was promoted can be left: it answers whoever moves on from it, or nothing happens. Not where it would have to
 * be told a password.
 */
function checkMasterDemotable(view: ClusterView): OperationRefusal | null {
  const { snapshot, topology } = view;
  const { master } = snapshot;
  if (master === null || master.node !== null) return checkReportedMasterUp(view);
  if (topology.security.auth === "off" || isExternalMaster(snapshot, master)) return null;
  const reason = `the master ${master.host}:${master.port} is not yours, and nobody tells it a password to stop its writes`;
  return { reason, next: getForcedFailoverCommand(view) };
}

/** Half way in, or out again, its own Sentinels may not know our users, and the note would tell of a way back that is none. */
function checkAdoptionComplete({ snapshot }: ClusterView): OperationRefusal | null {
  const { guest: externalMaster, master } = snapshot;
  return externalMaster && master !== null && isExternalMaster(snapshot, master)
    ? checkInterruptedAdoption(externalMaster)
    : null;
}

function checkSentinelsAgree({ snapshot, reachableSentinels }: ClusterView): OperationRefusal | null {
  const dissenting = reachableSentinels.find(
    ({ masterNode, epoch }) => masterNode !== snapshot.master?.node || epoch !== snapshot.epoch,
  );
  if (dissenting === undefined) return null;
  return { reason: `${dissenting.node} does not agree with the others yet`, next: "vedette sentinel-status" };
}

/**
 * How long the Sentinels are left alone after a move until the next one may be asked for: ms. Each waits for four hello periods before it
 * corrects a role that it did not expect (sentinelRefreshInstanceInfo): sooner than that, somebody may still act on the world before the
 * last move.
 */
export function getSwitchoverCooldownMs({ sentinel }: Topology): number {
  return 4 * sentinel.periods.publish;
}

/** The time that a node that has just come back or taken over needs until it is whole, beside that calm: ms. */
const NODE_RECOVERY_MS = 7_000;

/** How long it is worth waiting after a move, or the start of a node, for what the next one needs: ms. */
export function getSwitchoverReadyTimeoutMs(topology: Topology): number {
  return getSwitchoverCooldownMs(topology) + NODE_RECOVERY_MS;
}

function checkCooldownElapsed(
  { topology, snapshot }: ClusterView,
  lastMoveAt: number | null,
): OperationRefusal | null {
  const cooldownMs = getSwitchoverCooldownMs(topology);
  const elapsedMs = lastMoveAt === null ? Infinity : snapshot.observedAt - lastMoveAt;
  if (elapsedMs < 0 || elapsedMs >= cooldownMs) return null;
  const waitSeconds = Math.ceil((cooldownMs - elapsedMs) / 1000);
  return {
    reason: `the master was moved ${Math.round(elapsedMs / 100) / 10} s ago, and the Sentinels need ${cooldownMs / 1000} s to be sure`,
    next: `try again in ${waitSeconds} s`,
  };
}

function checkAnyReplicaEligible(view: ClusterView): OperationRefusal | null {
  return selectFailoverCandidate(view) === null
    ? (checkFailoverCandidateExists(view) ??
        checkFirstLinkedReplica(view) ?? { reason: "no replica could take over", next: START_NODES_HINT })
    : null;
}

function checkFirstLinkedReplica(view: ClusterView): OperationRefusal | null {
  const [replica] = listLinkedReplicas(view);
  return replica === undefined ? null : checkSwitchoverTarget(view, replica.node);
}
