import { pollUntil } from "../../base/clock.ts";
import { describeError, VedetteError, createRefusalError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, shell, vedette } from "../../base/remedy.ts";
import { checkNoOtherMaster, isPromotionPending } from "../../cluster/status/external-master.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import type { ClusterNode, NodeId } from "../../config/topology.ts";
import { rewriteConfigFile } from "../../engine/actions/config-rewrite.ts";
import { parseReplicationErrorCounters } from "../../engine/actions/replication-errors.ts";
import {
  requireNode,
  withNodeConnection,
  withPooledConnections,
  queryNode,
  type Context,
} from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { createImpactConfirmationPrompt, type Proposal } from "../../engine/operation.ts";
import {
  assertOperationAllowed,
  assertManagedCluster,
  withoutOwnOperation,
} from "../../engine/preconditions.ts";
import { runSteps } from "../../engine/step-runner.ts";
import type { Step } from "../../engine/steps.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import {
  getKeyspaceInfo,
  parseInfo,
  getReplicationInfo,
  type ParsedInfo,
  type ReplicationInfo,
} from "../../redis/info.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Lease } from "../../state/cluster-store.ts";
import {
  EXTERNAL_MASTER_RECORD,
  type ExternalMaster,
  type ReplicationErrorCounters,
} from "../../state/adoption-records.ts";
import { computeRestoreEpoch } from "../restore/plan-restore.ts";
import { formatHostPort } from "./adoption-preconditions.ts";
import type { AdoptionWarningsAndProblems } from "./adoption-report.ts";
import {
  connectToExternalServer,
  countAdoptionKeys,
  restoreExternalMasterSettings,
  connectWithClusterCredentials,
  deleteExternalMasterRecords,
  requireExternalMaster,
  resolveLogin,
  type AdoptionKeyCounts,
  type ExternalLogin,
  type ExternalMasterCredentials,
} from "./external-master.ts";
import { restoreNodePriorities } from "./initial-sync.ts";
import { findRemainingOldCa, planOldCaTrust } from "./old-ca-trust.ts";
import { restoreOldReplicas } from "./old-replicas.ts";
import { waitForOldSentinelsToFailBack, resetOldSentinels, restoreOldSentinelAuth } from "./old-sentinels.ts";
import { planMasterReassignment, type AdoptPlan } from "./plan-adopt.ts";
import {
  assertNoPasswordRotation,
  beginRevokingExternalAccess,
  previewPostAdoptionAclReset,
} from "./revoke-access.ts";
import { promotionExecutors } from "../failover/promotion/promotion-executors.ts";

/** The duration of the write pause during a rollback, after which Redis ends it by itself. */
const WRITE_PAUSE_MS = 30_000;
/** The part of the write pause that is reserved for demoting the paused master. */
const DEMOTION_MARGIN_MS = 5_000;
const CATCH_UP_TIMEOUT_MS = 5_000;

/** The result of one stage of an adoption. */
export interface AdoptionStageResult extends AdoptionWarningsAndProblems {
  keys: AdoptionKeyCounts | null;
}

/**
 * Plans the rollback of one adoption stage. If the old server is a replica of the cluster, it becomes master
 * again. If it is the master, the cluster detaches and the server's original state is restored.
 */
export async function proposeAdoptionRollback(ctx: Context): Promise<Proposal<AdoptPlan>> {
  const { externalMaster, snapshot, detaches } = await determineRollbackStage(ctx);
  const server = formatHostPort(externalMaster);
  const text = detaches
    ? `Detach ${server} and restore its original state? ${ctx.topology.name} continues independently with the data that it has replicated.`
    : `Make ${server} master again? Writes are paused for a few seconds.`;
  const steps = detaches
    ? await getDetachSteps(ctx, snapshot, externalMaster)
    : isPromotionPending(snapshot)
      ? []
      : await getRepointMasterSteps(ctx, snapshot, externalMaster);
  const question = createImpactConfirmationPrompt(
    detaches ? await previewPostAdoptionAclReset(ctx) : [],
    text,
  ) ?? {
    text,
    answer: "yes",
  };
  return { plan: { server, keys: null, bytes: null, isDetach: detaches, steps }, question };
}

/**
 * Rolls back one stage of an adoption.
 * @param confirmedDetach whether the confirmed plan detaches the cluster from the old server. Throws if the
 *   other stage now applies, because that is the opposite of what the user confirmed.
 */
export async function rollBackAdoption(
  ctx: Context,
  lease: Lease,
  providedLogin: ExternalLogin,
  confirmedDetach?: boolean,
): Promise<AdoptionStageResult> {
  const { externalMaster, snapshot, detaches } = await determineRollbackStage(ctx);
  if (detaches !== (confirmedDetach ?? detaches))
    throw createRefusalError(
      `rolling back to ${formatHostPort(externalMaster)}: the server became ${detaches ? "the master" : "a replica"} after the plan was confirmed`,
      advise`run ${vedette`adopt --rollback`} again to review the new plan`,
    );
  const login = await resolveLogin(ctx, externalMaster, providedLogin);
  if (!detaches) {
    const problems = isPromotionPending(snapshot)
      ? await promoteOldServer(ctx, externalMaster)
      : await moveMasterToOldServer(ctx, lease, snapshot, externalMaster);
    // Wait for the Sentinels first: one that still reports a cluster node as master would attach the replicas
    // to it again.
    problems.push(
      ...(await waitForOldSentinelsToFailBack(ctx, externalMaster, login)),
      ...(await restoreOldReplicas(ctx, externalMaster, login, false)),
    );
    return { keys: await countAdoptionKeys(ctx, externalMaster), problems, warnings: [] };
  }
  const steps = await getDetachSteps(ctx, snapshot, externalMaster);
  const detachedIndex = steps.findIndex((step) => step.do === "set-initial-master");
  const problems = await waitForOldSentinelsToFailBack(ctx, externalMaster, login);
  // this is the first change, because it may be refused
  problems.push(...(await restoreOldSentinelAuth(ctx, externalMaster, login)));
  await ctx.runtime.store.write(EXTERNAL_MASTER_RECORD, { ...externalMaster, isRollingBack: true });
  // Restore the replicas before the nodes detach. Otherwise a replica of a node would stay with the cluster,
  // as would the Sentinels that monitor it.
  problems.push(...(await restoreOldReplicas(ctx, externalMaster, login, true)));
  await runSteps(ctx, "adopt --rollback", lease, steps.slice(0, detachedIndex), {
    executors: promotionExecutors,
  });
  const redis = await connectUnlessDetached(ctx, externalMaster);
  if (redis !== null)
    problems.push(
      ...(await restoreExternalMasterSettings(ctx, redis, externalMaster).finally(() => redis.close())),
    );
  problems.push(...(await saveOriginalConfig(externalMaster, login)));
  // Separate the old Sentinels before the cluster's Sentinels announce their own master. Those still
  // subscribed to the cluster's nodes would adopt it.
  problems.push(...(await resetOldSentinels(ctx, externalMaster, login)));
  await runSteps(ctx, "adopt --rollback", lease, steps.slice(detachedIndex), {
    executors: promotionExecutors,
    beforeStep: async (step) => {
      if (step.do === "await" && step.condition === "settled") await restoreNodePriorities(ctx, lease);
    },
  });
  const warnings = [...(await beginRevokingExternalAccess(ctx)), ...findRemainingOldCa(ctx, externalMaster)];
  if (externalMaster.sentinels.length > 0 && ctx.secrets.passwords !== null)
    warnings.push(
      `the old Sentinels now use the credentials that were passed to ${formatAdvice(vedette`adopt`)}, because Sentinel does not reveal its auth-pass; if they used a different password before, restore it with SENTINEL SET`,
    );
  await deleteExternalMasterRecords(ctx);
  return { keys: null, problems, warnings };
}

/** Returns the steps that promote a node. The trust in the old CA ends just before the Sentinels start again. */
async function getDetachSteps(ctx: Context, snapshot: Snapshot, server: ExternalMaster): Promise<Step[]> {
  const steps = await getRepointMasterSteps(ctx, snapshot, selectMasterAfterDetach(ctx, snapshot));
  const distrust = planOldCaTrust(ctx, snapshot, server, { isTrusted: false, restartsSentinels: false });
  return steps.toSpliced(
    steps.findIndex((step) => step.do === "start"),
    0,
    ...distrust,
  );
}

/**
 * Rewrites the old server's configuration file, and returns a message if that fails. Uses the operator's
 * login, because deleting the cluster's users closes their connections.
 */
async function saveOriginalConfig(
  externalMaster: ExternalMaster,
  login: ExternalMasterCredentials,
): Promise<string[]> {
  try {
    const redis = await connectToExternalServer(externalMaster, login);
    await rewriteConfigFile(redis).finally(() => redis.close());
    return [];
  } catch (error) {
    return [describeUnsavedConfig(externalMaster, error)];
  }
}

function describeUnsavedConfig(externalMaster: ExternalMaster, error: unknown): string {
  return `the configuration file of ${formatHostPort(externalMaster)} was not rewritten (${describeError(error)}): before that server restarts, run CONFIG REWRITE there or check that the file has no replicaof, or it will discard its data`;
}

/**
 * Returns the steps that make `to` the master of all nodes and Sentinels, at a config epoch above any that
 * they have recorded.
 * @param knownEpoch the highest epoch known from elsewhere, such as the old server's Sentinels
 */
export async function getRepointMasterSteps(
  ctx: Context,
  snapshot: Snapshot,
  to: Address | NodeId,
  knownEpoch = 0,
): Promise<Step[]> {
  const epoch = Math.max(computeRestoreEpoch(snapshot, await ctx.runtime.nodeRecords.read()), knownEpoch + 1);
  return planMasterReassignment(ctx.topology, to, epoch);
}

/**
 * Determines which rollback stage applies and checks its preconditions. It uses the old server's own role,
 * because the Sentinels are unreliable after an interrupted command.
 */
async function determineRollbackStage(
  ctx: Context,
): Promise<{ externalMaster: ExternalMaster; snapshot: Snapshot; detaches: boolean }> {
  const externalMaster = await requireExternalMaster(ctx);
  const activity = `rolling back to ${formatHostPort(externalMaster)}`;
  const redis = await connectUnlessDetached(ctx, externalMaster);
  const role = await redis?.call("ROLE").finally(() => redis.close());
  const leaves = redis === null || (Array.isArray(role) && String(role[0]) === "master");
  const snapshot = withoutOwnOperation(await observeCluster(ctx));
  const masterNode = snapshot.master?.node ?? null;
  if (leaves && externalMaster.isSynced && masterNode !== null && externalMaster.isRollingBack !== true)
    throw createRefusalError(
      `${activity}: ${masterNode} is the cluster's master, but the old server has become an independent master, so each may have writes that the other lacks`,
      advise`stop the old server, then run ${vedette`adopt --commit`}; to recover its writes, load its dump.rdb into another cluster with ${vedette`restore`}`,
    );
  if (leaves) {
    await assertManagedCluster(ctx, activity);
    await assertNoPasswordRotation(ctx, activity);
  } else {
    await assertNoRejectedWrites(ctx, externalMaster);
    if (isPromotionPending(snapshot)) {
      const refusal = checkNoOtherMaster(snapshot);
      if (refusal !== null) throw createRefusalError(`${activity}: ${refusal.reason}`, refusal.next);
    } else
      assertOperationAllowed(
        ctx,
        snapshot,
        { operation: "switchover", to: null, lastMoveAt: null },
        activity,
      );
  }
  return { externalMaster, snapshot, detaches: leaves };
}

/**
 * Throws if the old server has rejected replicated writes. The check is repeated while writes are paused;
 * this early one refuses without pausing them, and also serves `--dry-run`.
 */
async function assertNoRejectedWrites(ctx: Context, externalMaster: ExternalMaster): Promise<void> {
  const redis = await connectWithClusterCredentials(ctx, externalMaster);
  const info = await queryInfo(redis, "everything").finally(() => redis.close());
  const reason = findRejectedReplicatedWrites(
    externalMaster.errorBaseline ?? null,
    parseReplicationErrorCounters(info),
  );
  if (reason !== null) throw createDivergedError(externalMaster, reason);
}

function createDivergedError(externalMaster: ExternalMaster, reason: string): VedetteError {
  return createRefusalError(
    `rolling back to ${formatHostPort(externalMaster)}: ${reason}`,
    advise`the cluster has all writes. To keep it, stop the old server and run ${vedette`adopt --commit`}; to return to the old server, load a backup there: see "Roll back an adoption" in docs/guides/migration.md`,
  );
}

/**
 * Connects to the old server with the cluster's credentials. Returns null if an interrupted rollback has
 * already removed the cluster's users from it.
 */
async function connectUnlessDetached(
  ctx: Context,
  externalMaster: ExternalMaster,
): Promise<RedisConnection | null> {
  try {
    return await connectWithClusterCredentials(ctx, externalMaster);
  } catch (error) {
    if (externalMaster.isRollingBack === true && error instanceof RedisError && error.kind === "auth")
      return null;
    throw new VedetteError(`rolling back to ${formatHostPort(externalMaster)}: ${describeError(error)}`, {
      cause: error,
      next: advise`a rollback needs the old server; if it is permanently stopped, run ${vedette`adopt --commit`} instead`,
    });
  }
}

/**
 * Returns the node that becomes master when the cluster detaches. All nodes have the same data, so any
 * connected replica will do, unless an interrupted rollback has already promoted one.
 */
function selectMasterAfterDetach({ topology }: Context, { master, nodes }: Snapshot): string {
  const up = nodes.filter(({ state }) => state === "up");
  const best = up.find(({ role }) => role === "master") ?? up.find(({ link }) => link === "up");
  return master?.node ?? best?.node ?? topology.redis.nodes[0].id;
}

/**
 * Makes the old server the master again, once it has every write that the cluster has accepted. The write
 * pause ends when the nodes become its replicas.
 * @returns a message if its configuration file could not be rewritten
 */
async function moveMasterToOldServer(
  ctx: Context,
  lease: Lease,
  snapshot: Snapshot,
  externalMaster: ExternalMaster,
): Promise<string[]> {
  const master = requireNode(ctx.topology, snapshot.master?.node ?? "");
  const steps = await getRepointMasterSteps(ctx, snapshot, externalMaster);
  const firstSentinel = steps.find((step) => step.do === "start")?.node;
  const demoteBy = ctx.clock.monotonic() + WRITE_PAUSE_MS - DEMOTION_MARGIN_MS;
  const problems: string[] = [];
  const redis = await connectWithClusterCredentials(ctx, externalMaster);
  await pauseUntilSameData(ctx, redis, externalMaster, master).finally(() => redis.close());
  const setReplicaof = promotionExecutors["set-replicaof"];
  await runSteps(ctx, "adopt --rollback", lease, steps, {
    executors: {
      ...promotionExecutors,
      // Connect before the check, because that can take longer than the margin.
      "set-replicaof": (_, step) =>
        withPooledConnections(ctx, [], async (connected) => {
          await queryNode(connected, step.node, "PING");
          if (step.node === master.id && ctx.clock.monotonic() > demoteBy)
            throw new VedetteError(
              `rolling back to ${formatHostPort(externalMaster)}: the write pause on ${master.id} may have ended, so it stays the master and keeps its newer writes`,
              { next: advise`run ${vedette`up`}, and retry` },
            );
          await setReplicaof(connected, step);
        }),
    },
    // Promote last. Until their files name the old server, restarted Sentinels would demote it and discard its writes.
    beforeStep: async (step) => {
      if (step.do === "set-initial-master" && step.node === firstSentinel)
        await ctx.runtime.store.write(EXTERNAL_MASTER_RECORD, {
          ...externalMaster,
          isRollingBack: false,
          isPromoting: true,
        });
      if (step.do === "start" && step.node === firstSentinel)
        problems.push(...(await promoteOldServer(ctx, externalMaster)));
    },
  });
  return problems;
}

/**
 * Promotes the old server, unless it has restarted or rejected a write.
 * @returns a message if its configuration file could not be rewritten
 */
async function promoteOldServer(ctx: Context, externalMaster: ExternalMaster): Promise<string[]> {
  using redis = await connectWithClusterCredentials(ctx, externalMaster);
  await assertNoRejectedWrites(ctx, externalMaster);
  await redis.call("REPLICAOF", "NO", "ONE");
  // The Sentinels have written `replicaof` into its file. With that line a restart would discard all later writes.
  const problems = await rewriteConfigFile(redis).then(
    () => [],
    (error: unknown) => [describeUnsavedConfig(externalMaster, error)],
  );
  await ctx.runtime.store.write(EXTERNAL_MASTER_RECORD, {
    ...externalMaster,
    isRollingBack: false,
    isPromoting: false,
  });
  return problems;
}

/** Pauses writes on the master `node`. Resumes them and throws unless the old server reaches the same data. */
async function pauseUntilSameData(
  ctx: Context,
  redis: RedisConnection,
  externalMaster: ExternalMaster,
  node: ClusterNode,
): Promise<void> {
  const [paused, info] = await withNodeConnection(ctx, node, (connection) =>
    connection.callPipelined([["CLIENT", "PAUSE", WRITE_PAUSE_MS, "WRITE"], ["INFO"]]),
  );
  if (paused !== "OK") throw paused;
  try {
    await assertSameData(ctx, redis, externalMaster, node, parseInfo(String(info)));
  } catch (error) {
    await queryNode(ctx, node, "CLIENT", "UNPAUSE");
    throw error;
  }
}

/**
 * Waits for the old server to reach the paused master's offset, and throws if it lags or its data differs.
 * @param pausedInfo the `INFO` of the master `node` after its writes were paused
 */
async function assertSameData(
  ctx: Context,
  redis: RedisConnection,
  externalMaster: ExternalMaster,
  node: Address & { id: NodeId },
  pausedInfo: ParsedInfo,
): Promise<void> {
  const paused = getReplicationInfo(pausedInfo);
  if (
    !(await pollUntil(
      async () => hasCaughtUp(getReplicationInfo(await queryInfo(redis, "replication")), paused),
      {
        timeoutMs: CATCH_UP_TIMEOUT_MS,
        intervalMs: 2,
        clock: ctx.clock,
      },
    ))
  )
    throw new VedetteError(
      `${formatHostPort(externalMaster)} has not replicated all writes from ${node.id}; nothing was changed`,
      {
        code: "REFUSED",
        next: advise`check its replication from ${node.host}:${node.port}: ${shell`redis-cli -h ${externalMaster.host} -p ${externalMaster.port} INFO replication`}`,
      },
    );
  const info = await queryInfo(redis, "everything");
  const reason =
    findRejectedReplicatedWrites(externalMaster.errorBaseline ?? null, parseReplicationErrorCounters(info)) ??
    findKeyCountMismatch(getKeyspaceInfo(pausedInfo), getKeyspaceInfo(info));
  if (reason !== null) throw createDivergedError(externalMaster, reason);
}

/** Returns true if a replica has all of a master's writes. The offset of another master's replica proves nothing. */
export function hasCaughtUp(
  replica: Pick<ReplicationInfo, "linkUp" | "replId" | "replicaOffset">,
  master: Pick<ReplicationInfo, "replId" | "masterOffset">,
): boolean {
  const isSameHistory =
    replica.linkUp === true && replica.replId !== null && replica.replId === master.replId;
  return isSameHistory && (replica.replicaOffset ?? 0) >= (master.masterOffset ?? Infinity);
}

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
