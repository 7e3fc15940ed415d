import { pollUntil } from "../../../base/clock.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { OldPortsAndUsersKeptOpen } from "../../../cluster/maintenance-status.ts";
import { UsageError } from "../../../base/errors.ts";
import type { ConfChange } from "../../../render/redis/conf-merge.ts";
import {
  ACCESS_MIGRATION_RECORD,
  toClosingLegacyAccess,
  LEGACY_ACCESS_RECORD,
  readOldPortsAndUsersKeptOpen,
  describeAccessSettings,
} from "../../../state/legacy-access-record.ts";
import { PASSWORD_ROTATION_RECORD } from "../../../state/rotation-record.ts";
import {
  needsAccessMigration,
  type EffectiveAccess,
} from "../../../runtimes/shared/node-config/access-settings.ts";
import { APPLY_BY_RESTART_ADVICE, RESTART_REQUIRED_MESSAGE } from "../../../config/drift-advice.ts";
import type { ClusterNode, ServerEndpoint, Topology } from "../../../config/topology.ts";
import { listDesiredAclUsers } from "./legacy-access-steps.ts";
import { toContextForRunningNodes, queryNode, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import {
  planLegacyAccess,
  planAccessMigration,
  findClusterUnsettledReason,
  findOnlineMigrationBlocker,
  type LegacyAccessConflict,
  type AccessMigrationInputs,
} from "./plan-access-migration.ts";
import { assertLegacyAccessUnchanged, assertNewPortsFree } from "../../../engine/preconditions.ts";
import type { Step } from "../../../engine/steps.ts";
import { listUnavailableNodes } from "../../../cluster/cluster-view.ts";

/** Legacy access counts as unused after no client has used it for this long. */
const LEGACY_ACCESS_IDLE_MS = 600_000;
const STABILIZE_TIMEOUT_MS = 15_000;

export interface AccessMigrationOptions {
  supervisor: boolean;
  /** Disables the previous ports, passwords and TLS mode, even if clients still use them. */
  commit?: boolean;
}

/**
 * Returns the steps that migrate a running cluster to the configured addresses, users and TLS settings
 * without interrupting clients. Returns no steps if nothing has changed or the cluster is not running.
 * @throws {UsageError} if the nodes cannot apply the change while running, or if it would lock out existing
 *   clients and `commit` is not set
 */
export async function getAccessMigrationSteps(
  ctx: Context,
  { supervisor, commit = false }: AccessMigrationOptions,
): Promise<Step[]> {
  const { topology, runtime, clock, report } = ctx;
  const change = runtime.accessMigration === null ? null : await describeAccessChange(ctx);
  if (change === null) return [];
  const activity = `starting cluster ${topology.name}: ${change}`;
  const effective = await runtime.effectiveConfig.getAccess();
  const runningCtx = toContextForRunningNodes(ctx, effective);
  const interrupted = await runtime.store.read(ACCESS_MIGRATION_RECORD);
  if (interrupted !== null && interrupted.to !== describeAccessSettings(topology))
    throw new UsageError(
      `${activity}, and vedette.yaml was edited after an access migration was interrupted; nothing was changed`,
      {
        next: `restore these settings in vedette.yaml and run \`vedette up\` before you make other changes: ${interrupted.to}`,
      },
    );
  if (change.includes(RESTART_REQUIRED_MESSAGE)) {
    await assertLegacyAccessUnchanged(ctx); // the suggested restart would fail this check too
    throw createAddressChangeError(topology, effective, activity);
  }
  const snapshot =
    interrupted === null ? await waitUntilStable(runningCtx) : await observeCluster(runningCtx);
  const previousLegacyAccess = await runtime.store.read(LEGACY_ACCESS_RECORD);
  if (interrupted !== null) {
    report("resuming an interrupted change of addresses or `security` settings");
    return planAccessMigration(
      topology,
      { running: runningCtx.topology, snapshot },
      commit ? toClosingLegacyAccess(previousLegacyAccess) : previousLegacyAccess,
    );
  }
  // All nodes of a kind have the same users, so query the first one that was not stopped on request.
  const unreachable = listUnavailableNodes(snapshot);
  const listRunningUsers = async (nodes: readonly ClusterNode[]) => {
    const node = nodes.find(({ id }) => !unreachable.includes(id));
    return node === undefined ? [] : listAclUsers(runningCtx, node);
  };
  const facts: AccessMigrationInputs = {
    running: runningCtx.topology,
    snapshot,
    tls: effective === null ? topology.security.tls : effective.tls,
    users: {
      redis: await listRunningUsers(runningCtx.topology.redis.nodes),
      sentinel: await listRunningUsers(runningCtx.topology.sentinel.nodes),
    },
    desiredUsers: {
      redis: await listDesiredAclUsers(ctx, "redis"),
      sentinel: await listDesiredAclUsers(ctx, "sentinel"),
    },
    hasSupervisor: supervisor,
    previousLegacyAccess,
    now: clock.now(),
  };
  const reason =
    findOnlineMigrationBlocker(topology, facts) ?? (await runtime.accessMigration?.findBlocker()) ?? null;
  if (reason !== null)
    throw createRestartRequiredError(
      activity,
      `this change cannot be applied while the nodes are running: ${reason}`,
    );
  await assertNewPortsFree(ctx);
  const legacyAccess = commit
    ? toClosingLegacyAccess(previousLegacyAccess)
    : planLegacyAccess(topology, facts);
  if (legacyAccess !== null && "reason" in legacyAccess)
    throw createLockoutError(ctx, activity, legacyAccess);
  return planAccessMigration(topology, facts, legacyAccess);
}

/** Creates the error for a change that requires a full restart. */
function createRestartRequiredError(activity: string, reason: string): UsageError {
  return new UsageError(`${activity}; ${reason}; nothing was changed`, { next: APPLY_BY_RESTART_ADVICE });
}

/**
 * Creates the error for an address change that cannot be applied live. If the same edit enables
 * authentication, that part can be applied live first.
 */
function createAddressChangeError(
  { security }: Topology,
  effective: EffectiveAccess | null,
  activity: string,
): UsageError {
  const enablesAuth = security.auth !== "off" && effective?.access.password === null;
  const twoSteps =
    "use two steps: change only `security` (run `vedette up`, then `vedette up --commit`), then change the addresses and run `vedette restart --all-at-once`. To apply both now, run `vedette restart --all-at-once` (reads and writes stop for a few seconds)";
  return new UsageError(`${activity}; nothing was changed`, {
    next: enablesAuth ? twoSteps : APPLY_BY_RESTART_ADVICE,
  });
}

/** Creates the error for a change that would lock out clients that use the previous access settings. */
function createLockoutError(
  { runtime }: Context,
  activity: string,
  { reason, hintPrefix }: LegacyAccessConflict,
): UsageError {
  return new UsageError(`${activity}; ${reason}; nothing was changed`, {
    next: `${hintPrefix}run \`vedette up --commit\`: ${runtime.autoRestarts ? "all clients" : "existing connections stay open, but new connections"} must then use the new access settings, which \`vedette connect-info\` prints`,
  });
}

/**
 * Waits up to `STABILIZE_TIMEOUT_MS` for the cluster to stabilize and returns the latest snapshot. This takes
 * a few seconds after a start or a failover.
 */
async function waitUntilStable(ctx: Context): Promise<Snapshot> {
  let snapshot = await observeCluster(ctx);
  const isStable = async () =>
    findClusterUnsettledReason(ctx.topology, (snapshot = await observeCluster(ctx))) === null;
  if (findClusterUnsettledReason(ctx.topology, snapshot) !== null)
    await pollUntil(isStable, { timeoutMs: STABILIZE_TIMEOUT_MS, intervalMs: 500, clock: ctx.clock });
  return snapshot;
}

/**
 * Describes how the running nodes' access settings differ from the configuration, as a clause for an error
 * message. Returns null if they match or no node is running.
 */
async function describeAccessChange({ runtime }: Context): Promise<string | null> {
  const drift = await runtime.stateDirectory.describeAddressDrift();
  if (drift?.includes(RESTART_REQUIRED_MESSAGE)) return drift;
  const changes: ConfChange[] = [];
  for (const { node, state } of await runtime.nodes.inspect())
    if (state === "running") changes.push(...(await runtime.config.getPendingChanges(node)));
  // The state marker of an older version does not record `bind`.
  if (changes.some(({ name }) => name === "bind"))
    return `\`bind\` has changed in vedette.yaml; ${RESTART_REQUIRED_MESSAGE}`;
  if (drift !== null || (await runtime.store.read(PASSWORD_ROTATION_RECORD)) !== null) return drift;
  return needsAccessMigration(changes) ? "`security` has changed in vedette.yaml" : null;
}

async function listAclUsers(ctx: Context, node: ServerEndpoint): Promise<string[][]> {
  const list = await queryNode(ctx, node, "ACL", "LIST");
  return Array.isArray(list) ? list.map((line) => String(line).split(" ").slice(1)) : [];
}

/**
 * Returns true if legacy access should be disabled now. If it has to stay enabled, reports how to disable it.
 */
export async function shouldEndLegacyAccess(
  { runtime, clock, report }: Context,
  commit: boolean,
): Promise<boolean> {
  const legacyAccess = await readOldPortsAndUsersKeptOpen(runtime.store);
  if (legacyAccess === null) return false;
  const shouldEnd = commit || legacyAccess.isClosing || isUnused(legacyAccess, clock.now());
  if (!shouldEnd)
    report(
      "clients can still connect with the previous access settings; run `vedette up --commit` to disable them",
    );
  return shouldEnd;
}

function isUnused({ clients, lastUsedAt }: OldPortsAndUsersKeptOpen, now: number): boolean {
  return clients.length === 0 && now - lastUsedAt >= LEGACY_ACCESS_IDLE_MS;
}
