import { createRefusalError } from "../../base/errors.ts";
import { isExternalMaster } from "../../cluster/external-master.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { createImpactConfirmationPrompt, type Proposal } from "../../engine/operation.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import type { ExternalMaster } from "../../state/state-records.ts";
import { resetSentinels } from "../failover/reset-sentinels.ts";
import { formatHostPort } from "./adoption-preconditions.ts";
import type { AdoptionStageResult } from "./adoption-rollback.ts";
import {
  connectToExternalServer,
  deleteExternalMasterRecords,
  requireExternalMaster,
  resolveLogin,
  type ExternalMasterCredentials,
} from "./external-master.ts";
import { retireOldSentinels } from "./old-sentinels.ts";
import type { AdoptPlan } from "./plan-adopt.ts";
import {
  assertNoPasswordRotation,
  beginRevokingExternalAccess,
  previewPostAdoptionAclReset,
} from "./revoke-access.ts";

/**
 * Plans `adopt --commit`. Throws if the old server is still running or a password rotation is in progress.
 */
export async function proposeAdoptionCommit(ctx: Context): Promise<Proposal<AdoptPlan>> {
  const externalMaster = await requireExternalMaster(ctx);
  await assertOldServerStopped(ctx, externalMaster);
  await assertNoPasswordRotation(ctx, `committing the adoption of ${formatHostPort(externalMaster)}`);
  const question = createImpactConfirmationPrompt(
    await previewPostAdoptionAclReset(ctx),
    "Finish the adoption?",
  );
  return { plan: { server: formatHostPort(externalMaster), keys: null, bytes: null, steps: [] }, question };
}

/**
 * Finishes an adoption: resets the Sentinels one at a time so that they forget the old server, starts
 * revoking the shared passwords, and deletes the server's record.
 */
export async function commitAdoption(
  ctx: Context,
  providedLogin: ExternalMasterCredentials,
): Promise<AdoptionStageResult> {
  const externalMaster = await requireExternalMaster(ctx);
  await assertOldServerStopped(ctx, externalMaster);
  await assertNoPasswordRotation(ctx, `committing the adoption of ${formatHostPort(externalMaster)}`);
  await retireOldSentinels(ctx, externalMaster, await resolveLogin(ctx, providedLogin));
  // A reset may be refused, so the record is deleted only afterwards and the command can be repeated.
  // Reset each Sentinel as soon as the previous one has rediscovered its peers: until then, entries for
  // stopped old Sentinels may prevent a failover majority.
  // Reset all of them: a forged peer that still answers is not stale, and would receive the rotated password.
  await resetSentinels(ctx, { all: true, spacingMs: 0 });
  const warnings = await withLease(ctx, "adopt --commit", "change", () => beginRevokingExternalAccess(ctx));
  await deleteExternalMasterRecords(ctx);
  return { keys: null, problems: [], warnings };
}

/**
 * Throws if the old server is still running, because the Sentinels would rediscover it and clients may still
 * read from it.
 */
async function assertOldServerStopped(ctx: Context, externalMaster: ExternalMaster): Promise<void> {
  // Connect without credentials, because another process may own the port now.
  const redis = await connectToExternalServer(externalMaster, NO_CREDENTIALS).catch(() => null);
  if (redis === null) return;
  redis.close();
  const { master } = await observeCluster(ctx);
  if (master !== null && isExternalMaster({ externalMaster }, master))
    throw createRefusalError(
      `committing the adoption of ${formatHostPort(externalMaster)}: the old server is still the master`,
      "run `vedette switchover` first to promote a cluster node",
    );
  throw createRefusalError(
    `committing the adoption of ${formatHostPort(externalMaster)}: the old server is still running`,
    "stop the old server when no clients use it, then retry",
  );
}
