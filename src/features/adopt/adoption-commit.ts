import { pollLastValue } from "../../base/clock.ts";
import { createRefusalError, describeError, VedetteError } from "../../base/errors.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import { evaluateFailover } from "../../cluster/availability/availability.ts";
import { checkPreconditions } from "../../cluster/preconditions/check-preconditions.ts";
import { getForcedFailoverCommand } from "../../cluster/checks/foreign-server-checks.ts";
import { createSnapshotWithTopology, formatList, type OperationRefusal } from "../../cluster/cluster-view.ts";
import {
  isAdoptedMasterDown,
  isEmptiedByResync,
  isExternalMaster,
} from "../../cluster/status/external-master.ts";
import { checkFailoverNotPaused } from "../../cluster/preconditions/preconditions.ts";
import { hasDiverged } from "../../cluster/failover/divergence.ts";
import type { Address, RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { addLastWriteTimes, observeCluster } from "../../engine/observe-cluster.ts";
import { createImpactConfirmationPrompt, type Proposal } from "../../engine/operation.ts";
import { assertManagedCluster, assertOperationAllowed } from "../../engine/preconditions.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Lease } from "../../state/cluster-store.ts";
import type { ExternalMaster } from "../../state/adoption-records.ts";
import { computeRestoreEpoch } from "../restore/plan-restore.ts";
import { resetSentinels } from "../failover/reset-sentinels.ts";
import { formatHostPort } from "./adoption-preconditions.ts";
import type { AdoptionStageResult } from "./adoption-rollback.ts";
import {
  connectToExternalServer,
  deleteExternalMasterRecords,
  requireExternalMaster,
  resolveLogin,
  type ExternalLogin,
} from "./external-master.ts";
import { restoreNodePriorities } from "./initial-sync.ts";
import { findRemainingOldCa, planOldCaTrust, previewOldCaRemoval } from "./old-ca-trust.ts";
import { retireOldSentinels } from "./old-sentinels.ts";
import { planSentinelStops, type AdoptPlan } from "./plan-adopt.ts";
import { planTakeover, selectTakeover, type Takeover } from "./plan-takeover.ts";
import {
  assertNoPasswordRotation,
  beginRevokingExternalAccess,
  previewPostAdoptionAclReset,
} from "./revoke-access.ts";
import { promotionExecutors } from "../failover/promotion/promotion-executors.ts";
import { pluralize } from "../../base/units.ts";

/** How long the Sentinels get for a failover after `down-after`, before the commit promotes a node itself, in ms. */
const FAILOVER_GRACE_MS = 5_000;

/**
 * Plans `adopt --commit`. If the old server stopped while it was the master, the plan promotes a node.
 *
 * @param accepted the names given to `--accept`
 * @throws {VedetteError} unless the old server is known or declared to be stopped, and the Sentinels can be reset
 */
export async function proposeAdoptionCommit(
  ctx: Context,
  accepted: readonly string[],
): Promise<Proposal<AdoptPlan>> {
  const { externalMaster, snapshot, takeover } = await assertCommitAllowed(ctx, accepted);
  const impacts = [
    ...(takeover === null
      ? []
      : [`no node has replaced the old master, so this promotes ${describeTakeover(takeover)}`]),
    ...(await previewPostAdoptionAclReset(ctx)),
    ...previewOldCaRemoval(ctx, externalMaster),
  ];
  const steps = takeover === null ? [] : await getTakeoverSteps(ctx, snapshot, takeover);
  return {
    plan: { server: formatHostPort(externalMaster), keys: null, bytes: null, steps },
    question: createImpactConfirmationPrompt(impacts, "Finish the adoption?"),
  };
}

/**
 * Finishes an adoption: promotes a node if none is the master yet, resets the Sentinels one at a time so that they
 * forget the old server, stops trusting its CA, starts revoking the shared passwords, and deletes the server's record.
 *
 * @param plan the confirmed plan. Throws if a promotion is needed that it does not include.
 */
export async function commitAdoption(
  ctx: Context,
  { login, accept = [] }: { login: ExternalLogin; accept?: readonly string[] },
  plan: AdoptPlan,
): Promise<AdoptionStageResult> {
  const { externalMaster, takeover } = await assertCommitAllowed(ctx, accept);
  if (takeover !== null && plan.steps.length === 0)
    throw createCommitRefusal(externalMaster, {
      reason: "the master changed after the plan was confirmed",
      next: advise`run ${vedette`adopt --commit`} again to review the new plan`,
    });
  const warnings = await retireOldSentinels(
    ctx,
    externalMaster,
    await resolveLogin(ctx, externalMaster, login),
  );
  if (takeover !== null)
    warnings.push(await withLease(ctx, "adopt --commit", "change", (lease) => takeOver(ctx, lease)));
  // A reset may be refused, so the record is deleted only afterwards and the command can be repeated.
  // Reset each Sentinel as soon as the previous one has rediscovered its peers: until then, entries for
  // stopped old Sentinels may prevent a failover majority.
  // Reset all of them: a forged peer that still answers is not stale, and would receive the rotated password.
  await resetSentinels(ctx, { all: true, spacingMs: 0 });
  await withLease(ctx, "adopt --commit", "change", async (lease) => {
    const steps = planOldCaTrust(ctx, await observeCluster(ctx), externalMaster, {
      isTrusted: false,
      restartsSentinels: true,
    });
    if (steps.length > 0) await runSteps(ctx, "adopt --commit", lease, steps);
    warnings.push(...findRemainingOldCa(ctx, externalMaster), ...(await beginRevokingExternalAccess(ctx)));
    await deleteExternalMasterRecords(ctx);
  });
  return { keys: null, problems: [], warnings };
}

/** Checks all preconditions of a commit. `takeover` is null if a node is already the master. */
async function assertCommitAllowed(
  ctx: Context,
  accepted: readonly string[],
): Promise<{ externalMaster: ExternalMaster; snapshot: Snapshot; takeover: Takeover | null }> {
  const externalMaster = await requireExternalMaster(ctx);
  const activity = describeCommit(externalMaster);
  const assertNone = (refusal: OperationRefusal | null) => {
    if (refusal !== null) throw createCommitRefusal(externalMaster, refusal);
  };
  assertNone(await checkOldServerStopped(ctx, externalMaster, accepted));
  if (!externalMaster.isSynced && !accepted.includes("incomplete-sync"))
    assertNone({
      reason: "the initial sync did not complete, so the cluster may lack the old server's data",
      next: advise`start the old server and run ${vedette`adopt ${formatHostPort(externalMaster)}`}; to continue with the data that the nodes have, add --accept incomplete-sync`,
    });
  await assertNoPasswordRotation(ctx, activity);
  await assertManagedCluster(ctx, activity);
  assertNone(checkFailoverNotPaused(createSnapshotWithTopology(ctx.topology, await observeCluster(ctx))));
  const snapshot = await awaitSentinelOutcome(ctx);
  const { master } = snapshot;
  if (master === null || master.node !== null) {
    assertOperationAllowed(ctx, snapshot, { operation: "reset" }, activity);
    return { externalMaster, snapshot, takeover: null };
  }
  if (!isAdoptedMasterDown(snapshot))
    assertNone({
      reason: `the Sentinels still reach ${formatHostPort(master)} and report it as master`,
      next: getPromotionAdvice(ctx, snapshot, master),
    });
  // The Sentinels may have promoted an old replica before it stopped.
  if (!isExternalMaster(snapshot, master)) assertNone(await checkOldServerStopped(ctx, master, accepted));
  const takeover = selectTakeover(ctx.topology, await addFileEvidence(ctx, snapshot));
  if ("reason" in takeover) throw createCommitRefusal(externalMaster, takeover);
  const isEmptied = snapshot.nodes.some(
    (each) => each.node === takeover.node && isEmptiedByResync(snapshot, each),
  );
  if (isEmptied && !accepted.includes("incomplete-sync"))
    assertNone({
      reason: `${takeover.node} has no keys and is not in sync, so a full resync from the old server may have failed`,
      next: advise`start the old server again; to continue with an empty cluster, add --accept incomplete-sync`,
    });
  return { externalMaster, snapshot, takeover };
}

/**
 * Adds the last write times, and the rejected commands from before a restart. A restart resets their count, so only the marker file
 * of assets/lib/divergence.sh shows them.
 */
async function addFileEvidence(ctx: Context, snapshot: Snapshot): Promise<Snapshot> {
  const addMarker = async (status: RedisStatus): Promise<RedisStatus> => {
    if (status.state !== "up" || hasDiverged(status)) return status;
    const files = await ctx.runtime.data.listFileSizes(status.node, null);
    return "vedette-diverged" in files ? { ...status, rejectedCommands: 1 } : status;
  };
  return addLastWriteTimes(ctx, { ...snapshot, nodes: await Promise.all(snapshot.nodes.map(addMarker)) });
}

/**
 * Refuses unless an old server is stopped, because the Sentinels would rediscover it and clients may still use it. Only
 * a refused connection shows that. A host that does not reply may be off, or cut off with its clients.
 */
async function checkOldServerStopped(
  ctx: Context,
  { host, port }: Address,
  accepted: readonly string[],
): Promise<OperationRefusal | null> {
  const server = { host, port };
  try {
    // Connect without credentials, because another process may own the port now.
    (await connectToExternalServer(server, NO_CREDENTIALS)).close();
  } catch (error) {
    if (error instanceof RedisError && error.kind === "refused") return null;
    if (accepted.includes("unreachable")) return null;
    return {
      reason: `it is unknown whether the old server is stopped (${describeError(error)})`,
      next: "make sure that it is stopped and cannot start again, then add --accept unreachable",
    };
  }
  const snapshot = await observeCluster(ctx);
  const { master } = snapshot;
  if (isAdoptedMasterDown(snapshot))
    return {
      reason: `the Sentinels consider the old master down, but ${formatHostPort(server)} still accepts connections`,
      next: advise`if it hangs, kill it and retry; otherwise check that the Sentinels can reach it and authenticate (${vedette`logs SENTINEL`})`,
    };
  if (master !== null && isExternalMaster({ externalMaster: server }, master))
    return { reason: "the old server is still the master", next: getPromotionAdvice(ctx, snapshot, master) };
  return {
    reason: "the old server is still running",
    next: "stop the old server when no clients use it, then retry",
  };
}

function getPromotionAdvice({ topology }: Context, snapshot: Snapshot, master: Address): Advice {
  const canSwitchOver = isExternalMaster(snapshot, master) || topology.security.auth === "off";
  const command = canSwitchOver
    ? vedette`switchover`
    : getForcedFailoverCommand(createSnapshotWithTopology(topology, snapshot));
  return advise`run ${command} first to promote a cluster node`;
}

/**
 * Gives the Sentinels time to notice a master that has just stopped, and to replace it if they can. Returns the last
 * snapshot, also after a timeout.
 */
function awaitSentinelOutcome(ctx: Context): Promise<Snapshot> {
  const { topology, clock } = ctx;
  const isSettled = (snapshot: Snapshot) =>
    isAdoptedMasterDown(snapshot)
      ? evaluateFailover(topology, snapshot).ok === false
      : snapshot.master?.node != null &&
        checkPreconditions(topology, snapshot, { operation: "reset" }) === null;
  const timeoutMs = topology.sentinel.startDownAfterMs + FAILOVER_GRACE_MS;
  return pollLastValue(() => observeCluster(ctx), isSettled, { timeoutMs, intervalMs: 200, clock });
}

/** Promotes a node in place of the stopped master, and returns a warning that describes the result. */
async function takeOver(ctx: Context, lease: Lease): Promise<string> {
  // Select the node only after the Sentinels have stopped, because until then they may promote another one.
  await runSteps(ctx, "adopt --commit", lease, planSentinelStops(ctx.topology));
  const snapshot = await observeCluster(ctx);
  const takeover = selectTakeover(ctx.topology, await addFileEvidence(ctx, snapshot));
  if ("reason" in takeover)
    throw new VedetteError(`promoting a node: ${takeover.reason}; the Sentinels are stopped`, {
      next: advise`run ${vedette`up`}, and ${takeover.next}`,
    });
  await runSteps(ctx, "adopt --commit", lease, await getTakeoverSteps(ctx, snapshot, takeover), {
    executors: promotionExecutors,
    beforeStep: async (step) => {
      if (step.do === "await" && step.condition === "settled") await restoreNodePriorities(ctx, lease);
    },
  });
  return `promoted ${describeTakeover(takeover)}`;
}

async function getTakeoverSteps(ctx: Context, snapshot: Snapshot, takeover: Takeover): Promise<Step[]> {
  const epoch = computeRestoreEpoch(snapshot, await ctx.runtime.nodeRecords.read());
  return planTakeover(ctx.topology, snapshot, takeover, { epoch, stamp: ctx.clock.now() });
}

function describeTakeover({ node, keys, preserved }: Takeover): string {
  const copies =
    preserved.length === 0
      ? ""
      : `; ${formatList(preserved)} may have newer data, so a copy of those files is kept`;
  return `${node}, which has ${pluralize(keys, "key")} and lacks any writes that the old master did not replicate${copies}`;
}

function describeCommit(externalMaster: Address): string {
  return `committing the adoption of ${formatHostPort(externalMaster)}`;
}

function createCommitRefusal(externalMaster: Address, { reason, next }: OperationRefusal): VedetteError {
  return createRefusalError(`${describeCommit(externalMaster)}: ${reason}`, next);
}
