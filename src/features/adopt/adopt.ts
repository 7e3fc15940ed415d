import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { getReportedMasterIdOrAddress, type OperationRefusal } from "../../cluster/cluster-view.ts";
import { describeError, VedetteError, createRefusalError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import type { Lease } from "../../state/cluster-store.ts";
import { EXTERNAL_MASTER_RECORD, type ExternalMaster } from "../../state/adoption-records.ts";
import { applyProxyOverrides } from "../../engine/actions/aux-service-steps.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { AdoptPlan } from "./plan-adopt.ts";
import { listPreflightWarnings, type PreflightReport } from "../upgrade/preflight/preflight-report.ts";
import { assertPreflightPassed } from "../upgrade/preflight/preflight-refusal.ts";
import { preflightAdoption } from "../upgrade/preflight/preflight.ts";
import {
  assertOperationAllowed,
  assertHostsAvailable,
  assertManagedCluster,
  withoutOwnOperation,
} from "../../engine/preconditions.ts";
import { assertDataSetFits } from "../restore/assert-capacity.ts";
import type { Step } from "../../engine/steps.ts";
import { runSteps } from "../../engine/step-runner.ts";
import { createImpactConfirmationPrompt, type Proposal, type Operation } from "../../engine/operation.ts";
import { appendAdoptionWarningsToError, type AdoptionWarningsAndProblems } from "./adoption-report.ts";
import { commitAdoption, proposeAdoptionCommit } from "./adoption-commit.ts";
import {
  rollBackAdoption,
  proposeAdoptionRollback,
  getRepointMasterSteps,
  type AdoptionStageResult,
} from "./adoption-rollback.ts";
import {
  awaitAdoptionInitialSync,
  countFullResyncs,
  restoreNodePriorities,
  suspendNodePriorities,
  AdoptionInitialSyncError,
} from "./initial-sync.ts";
import { confirmPeers, inspectAdoptionSource, type SourceInspection } from "./inspect-source.ts";
import {
  checkCommandsAvailable,
  findUnavailableCommands,
  listClusterCommands,
} from "./source-requirements.ts";
import { grantAccessOnOldReplicas } from "./old-replica-access.ts";
import { readOldReplicaStates } from "./old-replicas.ts";
import {
  planSentinelAccessGrants,
  grantAccessOnOldSentinels,
  restoreOldSentinelAuth,
} from "./old-sentinels.ts";
import { hasAddress, type AdoptedSentinelsAndReplicas } from "./adoption-peers.ts";
import {
  assertNoPasswordRotation,
  beginRevokingExternalAccess,
  finishRevokingExternalAccess,
  saveUnmanagedUsers,
} from "./revoke-access.ts";
import {
  grantAccessOnExternalMaster,
  connectToExternalServer,
  countAdoptionKeys,
  restoreExternalMasterSettings,
  connectWithClusterCredentials,
  deleteExternalMasterRecords,
  getExternalTls,
  recordExternalMaster,
  resolveServerAddress,
  saveGrantOnExternalMaster,
  updateHostStartFiles,
  type AdoptionKeyCounts,
  type ExternalLogin,
  type ExternalMasterCredentials,
} from "./external-master.ts";
import { planExternalAclGrant, listUsersToGrant } from "./access-grants.ts";
import { formatHostPort, checkAdoptionPreconditions } from "./adoption-preconditions.ts";
import { planOldCaTrust } from "./old-ca-trust.ts";
import { preflightTls } from "./tls-preflight.ts";
import { runTrialLoad } from "./trial-load.ts";
import type { TrialLoadResult } from "../upgrade/preflight/redis-to-valkey-decision.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";
import { promotionExecutors } from "../failover/promotion/promotion-executors.ts";
import { pluralize } from "../../base/units.ts";

export interface AdoptRequest {
  /**
   * `copy`: the nodes replicate from `server`, and the Sentinels report it as master. `rollback`: undoes the last
   * stage. `commit`: removes the old server permanently.
   */
  do: "copy" | "rollback" | "commit";
  /** The server to adopt, as `HOST:PORT`. Null unless the action is `copy`. */
  server: string | null;
  login: ExternalLogin;
  /** The content of `--ca`. */
  ca?: string | null;
  /** The old server's Sentinels and replicas, as named by the operator. No other address receives a password. */
  peers: AdoptedSentinelsAndReplicas;
  /** Returns a context with the current secrets: ending an adoption rotates the internal passwords. */
  reopen: () => Context;
  /** The names given to `--accept`. */
  accept?: readonly string[];
}

export interface AdoptResult extends AdoptionWarningsAndProblems {
  /** The current master: a node, or `HOST:PORT` of the old server. */
  master: string | null;
  /** The old server's address. */
  server: string;
  /** The key counts of the old server and the cluster. Null if they no longer replicate from each other. */
  keys: AdoptionKeyCounts | null;
  seconds: number;
  preflight: PreflightReport | null;
}

/**
 * Migrates an existing Redis server into the cluster without downtime.
 *
 * The nodes replicate from the server, and the Sentinels direct clients to it. A switchover then promotes a
 * node, and the old server stays a replica until it is no longer needed. After an interruption, the same
 * command resumes.
 */
export const adoptOperation: Operation<AdoptRequest, AdoptPlan, AdoptResult> = {
  propose: async (ctx, request) => {
    // Every stage reconfigures all Sentinels or rotates the internal passwords.
    await assertHostsAvailable(
      ctx,
      request.do === "copy" ? `adopting ${request.server}` : `adopt --${request.do}`,
      "all",
    );
    if (request.do === "copy") return proposeCopy(ctx, request);
    return request.do === "rollback"
      ? proposeAdoptionRollback(ctx)
      : proposeAdoptionCommit(ctx, request.accept ?? []);
  },
  run: async (ctx, request, plan) => {
    const { server, isDetach, preflight = null } = plan;
    const startedAt = ctx.clock.monotonic();
    const work = (lease: Lease) =>
      request.do === "copy"
        ? startAdoption(ctx, request, lease)
        : rollBackAdoption(ctx, lease, request.login, isDetach);
    const running =
      request.do === "commit" ? commitAdoption(ctx, request, plan) : withLease(ctx, "adopt", "change", work);
    const outcome = await running.catch(async (error: unknown) => {
      // A server that failed to join has received passwords, too.
      const report = await finishRevokingExternalAccess(request.reopen).catch((cause: unknown) => ({
        problems: [formatAdvice(advise`${describeError(cause)}; run ${vedette`rotate --commit`}`)],
        warnings: [],
      }));
      throw appendAdoptionWarningsToError(error, report);
    });
    const revoked = await applyProxyOverrides(ctx)
      .then(() => finishRevokingExternalAccess(request.reopen))
      .catch((error: unknown) => {
        // The old server's record may already be deleted, so no later command could report its problems.
        throw appendAdoptionWarningsToError(error, outcome);
      });
    const seconds = Math.round((ctx.clock.monotonic() - startedAt) / 100) / 10;
    return {
      master: getReportedMasterIdOrAddress(await observeCluster(request.reopen())),
      server,
      keys: outcome.keys,
      seconds,
      preflight,
      problems: [...outcome.problems, ...revoked.problems],
      warnings: [...outcome.warnings, ...revoked.warnings],
    };
  },
};

async function proposeCopy(ctx: Context, request: AdoptRequest): Promise<Proposal<AdoptPlan>> {
  const server = await resolveServerAddress(request.server ?? "");
  const snapshot = await observeCluster(ctx);
  const inspection = await assertAdoptable(ctx, snapshot, server, request, (login, bytes) =>
    runTrialLoad(ctx, server, login, bytes),
  );
  const keys = sumKeyCounts(inspection.keys);
  const { name, security } = ctx.topology;
  const credentialsNotice =
    security.auth === "off" ? "" : " The server will receive the users and passwords of this cluster.";
  const text = `Replicate ${formatHostPort(server)} (${pluralize(keys, "key")}) into ${name} and point the Sentinels at it as master?${credentialsNotice}`;
  const steps = await getCopySteps(ctx, snapshot, { ...server, ca: inspection.ca });
  const { preflight } = inspection;
  return {
    plan: {
      server: formatHostPort(server),
      keys,
      bytes: inspection.bytes,
      ...(preflight && { preflight }),
      steps,
    },
    question: createImpactConfirmationPrompt(
      preflight === null ? [] : listPreflightWarnings(preflight),
      text,
    ) ?? {
      text,
      answer: "yes",
    },
  };
}

/** Returns the steps that make the cluster trust the server, and follow it as its master. */
async function getCopySteps(
  ctx: Context,
  snapshot: Snapshot,
  server: Address & Pick<ExternalMaster, "ca">,
  knownEpoch = 0,
): Promise<Step[]> {
  return [
    ...planOldCaTrust(ctx, snapshot, server, { isTrusted: true, restartsSentinels: false }),
    ...(await getRepointMasterSteps(ctx, snapshot, server, knownEpoch)),
  ];
}

/** An inspected server that can be adopted, and how to connect to it. */
interface AdoptableSource extends SourceInspection {
  preflight: PreflightReport | null;
  ca: string | null;
  login: ExternalMasterCredentials;
}

/** Inspects a server and throws, without changing anything, if it cannot be adopted into this cluster now. */
async function assertAdoptable(
  ctx: Context,
  snapshot: Snapshot,
  server: Address,
  request: AdoptRequest,
  tryLoading: (login: ExternalMasterCredentials, memoryBytes: number) => Promise<TrialLoadResult>,
): Promise<AdoptableSource> {
  const activity = `adopting ${request.server}`;
  const recorded = await ctx.runtime.store.read(EXTERNAL_MASTER_RECORD);
  if (recorded !== null && (recorded.isSynced || formatHostPort(recorded) !== formatHostPort(server))) {
    const old = formatHostPort(recorded);
    const [state, next] =
      getReportedMasterIdOrAddress(snapshot) === old
        ? [
            "is already the master, and all nodes replicate from it",
            advise`run ${vedette`switchover`} to promote a cluster node to master`,
          ]
        : recorded.isSynced
          ? [
              "was adopted and is still kept for rollback",
              advise`stop that server, then run ${vedette`adopt --commit`}`,
            ]
          : ["is already being adopted", advise`run ${vedette`adopt --rollback`} to cancel that adoption`];
    throw createRefusalError(`${activity}: ${old} ${state}`, next);
  }
  // An interrupted adoption leaves the cluster degraded and with keys, so it cannot pass the usual
  // preconditions.
  if (recorded === null)
    assertOperationAllowed(ctx, snapshot, { operation: "switchover", to: null, lastMoveAt: null }, activity);
  else await assertManagedCluster(ctx, activity);
  await assertNoPasswordRotation(ctx, activity);
  const namedPeers = {
    sentinels: [...request.peers.sentinels, ...(recorded?.sentinels ?? [])],
    replicas: [...request.peers.replicas, ...(recorded?.replicas ?? [])],
  };
  // An interrupted adoption has passed this check. Each connection still verifies its server.
  const tls = recorded === null ? await preflightTls(ctx, server, request, activity) : null;
  const ca = (recorded ?? tls)?.ca ?? null;
  const login = { ...request.login, tls: getExternalTls(ctx, ca) };
  const inspection = await inspectAdoptionSource(ctx, server, login, namedPeers.sentinels, activity);
  const refusal = checkAdoptionPreconditions(ctx.topology, snapshot, server, inspection);
  if (refusal !== null) throw createRefusalError(`${activity}: ${refusal.reason}`, refusal.next);
  const replicas = await confirmPeers(ctx, server, inspection, namedPeers, { ...request, login });
  const { bytes } = inspection;
  if (bytes === null)
    throw createRefusalError(
      `${activity}: the server does not report its memory usage, so it is unknown whether its data fits`,
      advise`load its RDB file with ${vedette`restore`} instead`,
    );
  const highestDatabase = Math.max(
    0,
    ...Object.keys(inspection.keys).map((database) => Number(database.slice(2))),
  );
  await assertDataSetFits(
    ctx,
    snapshot,
    {
      memoryBytes: bytes,
      rdbBytes: bytes,
      databases: highestDatabase + 1,
      sourceDatabases: inspection.databaseCount,
    },
    activity,
  );
  // An interrupted adoption has passed this check, and a refusal now could leave the Sentinels stopped.
  if (recorded !== null) return { ...inspection, replicas, ca, login, preflight: null };
  using redis = await connectToExternalServer(server, login);
  const report = await preflightAdoption(ctx, snapshot, redis, request.accept ?? [], () =>
    tryLoading(login, bytes),
  );
  const preflight = { ...report, ...(tls && { tls: tls.report }) };
  // A user that has the name of one of the cluster's users can be neither declared nor accepted, so that refusal comes first.
  await planExternalAclGrant(redis, formatHostPort(server), listUsersToGrant(ctx, "redis"));
  assertPreflightPassed(activity, preflight);
  return { ...inspection, replicas, ca, login, preflight };
}

async function startAdoption(
  ctx: Context,
  request: AdoptRequest,
  lease: Lease,
): Promise<AdoptionStageResult> {
  const server = await resolveServerAddress(request.server ?? "");
  const snapshot = withoutOwnOperation(await observeCluster(ctx));
  // The plan has passed its trial load. If the data has changed since, the initial sync fails and is rolled back.
  const { sentinels, replicas, ca, login } = await assertAdoptable(
    ctx,
    snapshot,
    server,
    request,
    async () => ({
      isLoaded: true,
    }),
  );
  const { store } = ctx.runtime;
  const recorded = await store.read(EXTERNAL_MASTER_RECORD);
  const redis = await connectToExternalServer(server, login);
  let externalMaster = recorded;
  try {
    const peers = await readPeerStates(ctx, { sentinels, replicas }, recorded, login);
    if (externalMaster === null) {
      await saveUnmanagedUsers(ctx);
      externalMaster = await recordExternalMaster(ctx, redis, server, { ...peers, ca }, login);
    } else {
      externalMaster = { ...externalMaster, ...peers };
      await store.write(EXTERNAL_MASTER_RECORD, externalMaster);
    }
    try {
      await grantAccessOnExternalMaster(ctx, redis, externalMaster);
      await grantAccessOnOldSentinels(ctx, externalMaster.sentinels, login);
      await assertClusterHasAccess(ctx, externalMaster);
    } catch (error) {
      if (recorded !== null) throw error;
      // Remove the settings that the server has received so far. A server that refused them may refuse this too.
      const describeLeftovers = (cause: unknown) => [
        `the old deployment may still have the cluster's users, masterauth and replica-priority 0 (${describeError(cause)}): check them there`,
      ];
      const problems = [
        ...(await restoreOldSentinelAuth(ctx, externalMaster, login).catch(describeLeftovers)),
        ...(await restoreExternalMasterSettings(ctx, redis, externalMaster).catch(describeLeftovers)),
      ];
      const report = await beginRevokingExternalAccess(ctx).then(
        (warnings) => ({ problems, warnings }),
        (cause: unknown) => ({
          problems: [
            ...problems,
            formatAdvice(advise`${describeError(cause)}; run ${vedette`rotate password`}`),
          ],
          warnings: [],
        }),
      );
      await deleteExternalMasterRecords(ctx);
      throw appendAdoptionWarningsToError(error, report);
    }
    await saveGrantOnExternalMaster(ctx, redis);
  } finally {
    redis.close();
  }
  try {
    await updateHostStartFiles(ctx);
    await grantAccessOnOldReplicas(ctx, externalMaster, login);
    // When two groups of Sentinels disagree, the higher config epoch wins.
    const epoch = Math.max(0, ...sentinels.map((each) => each.epoch));
    const baseline = await countFullResyncs(ctx, externalMaster);
    const steps = await getCopySteps(ctx, snapshot, externalMaster, epoch);
    await runSteps(ctx, "adopt", lease, steps, {
      executors: promotionExecutors,
      beforeStep: async (step) => {
        if (step.do === "set-replicaof" && step.node === ctx.topology.redis.nodes[0].id)
          await suspendNodePriorities(ctx);
        if (step.do !== "await" || step.condition !== "settled") return;
        await lease.whileWaiting(() =>
          awaitAdoptionInitialSync(ctx, externalMaster, baseline, step.stallTimeoutMs),
        );
        await restoreNodePriorities(ctx, lease);
      },
    });
    await store.write(EXTERNAL_MASTER_RECORD, { ...externalMaster, isSynced: true, isRollingBack: false });
  } catch (error) {
    if (error instanceof AdoptionInitialSyncError) throw await rollBackFailedSync(ctx, lease, login, error);
    throw new VedetteError(describeError(error), {
      cause: error,
      next: advise`run the same command again to resume, or run ${vedette`adopt --rollback`} to restore the server's original state`,
    });
  }
  return { keys: await countAdoptionKeys(ctx, externalMaster), problems: [], warnings: [] };
}

/** Reads the state that a rollback restores. A peer that is already recorded keeps its record, because the adoption has changed it since. */
async function readPeerStates(
  ctx: Context,
  peers: AdoptedSentinelsAndReplicas,
  recorded: ExternalMaster | null,
  login: ExternalMasterCredentials,
): Promise<Pick<ExternalMaster, "sentinels" | "replicas">> {
  const [sentinels, replicas] = [recorded?.sentinels ?? [], recorded?.replicas ?? []];
  const newSentinels = peers.sentinels.filter((each) => !hasAddress(sentinels, each));
  const newReplicas = peers.replicas.filter((each) => !hasAddress(replicas, each));
  return {
    sentinels: [...sentinels, ...(await planSentinelAccessGrants(ctx, newSentinels, login))],
    replicas: [...replicas, ...(await readOldReplicaStates(newReplicas, login))],
  };
}

/** Detaches the nodes, which would otherwise request full resyncs forever. Returns the error to report. */
async function rollBackFailedSync(
  ctx: Context,
  lease: Lease,
  login: ExternalMasterCredentials,
  cause: AdoptionInitialSyncError,
): Promise<unknown> {
  try {
    const report = await rollBackAdoption(ctx, lease, login, true);
    const message = `${cause.message}; the adoption was rolled back`;
    return appendAdoptionWarningsToError(new VedetteError(message, { cause, next: cause.remedy }), report);
  } catch (error) {
    return new VedetteError(`${cause.message}; the rollback failed`, {
      cause: error,
      next: advise`run ${vedette`adopt --rollback`} or ${vedette`down`}, because the nodes may still request full resyncs`,
    });
  }
}

/** Throws unless the external master accepts the cluster's credentials, and allows the commands that are sent with them. */
async function assertClusterHasAccess(ctx: Context, externalMaster: ExternalMaster): Promise<void> {
  let refusal: OperationRefusal | null;
  try {
    const redis = await connectWithClusterCredentials(ctx, externalMaster);
    const unavailable = await findUnavailableCommands(redis, listClusterCommands(ctx.topology));
    refusal = checkCommandsAvailable(externalMaster, ctx.access.username, unavailable);
  } catch (cause) {
    const { name, security } = ctx.topology;
    throw new VedetteError(
      `adopting ${formatHostPort(externalMaster)}: the nodes of ${name} cannot authenticate to the server`,
      {
        cause,
        next:
          security.auth === "off"
            ? advise`set ${setting("security.auth", "acl")} in ${CONFIG_FILE}, because the server requires a password and the cluster has none`
            : advise`with ${setting("security.auth", "password")}, use the server's password for the cluster (passwordFile); with ${setting("security.auth", "acl")}, the server can keep its own`,
      },
    );
  }
  if (refusal !== null)
    throw new VedetteError(`adopting ${formatHostPort(externalMaster)}: ${refusal.reason}`, {
      next: refusal.next,
    });
}
