import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import type { NodeProcess, Snapshot } from "../../cluster/snapshot.ts";
import { toStatusJson } from "../../cluster/status-json.ts";
import { probeAvailability } from "../../engine/probe-availability.ts";
import type { ConfChange } from "../../render/redis/conf-merge.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import {
  assertLegacyAccessUnchanged,
  assertNoResourceConflicts,
  assertNewPortsFree,
  assertAccessSettingsMatch,
  assertNoInterruptedRestore,
  assertForceMasterAllowed,
  assertHostsAvailable,
} from "../../engine/preconditions.ts";
import { EXTERNAL_MASTER_RECORD, FAILOVER_PAUSE_RECORD } from "../../state/state-records.ts";
import { ACCESS_MIGRATION_RECORD, LEGACY_ACCESS_RECORD } from "../../state/legacy-access-record.ts";
import { PASSWORD_ROTATION_RECORD } from "../../state/rotation-record.ts";
import type { RecoveryProcess } from "../../runtimes/runtime.ts";
import { concludeSwitchover } from "../failover/switchover/conclude-switchover.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { PortForwarders } from "../security/access-migration/port-forwarders.ts";
import {
  assertNoEviction,
  createEvictionRefusal,
  getEvictionWarning,
  type EvictionConsent,
} from "./eviction-check.ts";
import {
  shouldEndLegacyAccess,
  getAccessMigrationSteps,
  type AccessMigrationOptions,
} from "../security/access-migration/access-migration.ts";
import { listStartupImpacts } from "./lifecycle-impacts.ts";
import { planUp } from "./plan-up.ts";
import { assertServerCanLoadData } from "./data-compatibility.ts";
import { assertConfigDryRunPasses } from "../configuration/dry-run/config-dry-run.ts";
import { runSteps } from "../../engine/step-runner.ts";
import { describeVisibleSteps, type Step } from "../../engine/steps.ts";
import {
  createDestructiveImpact,
  createImpactConfirmationPrompt,
  type ConfirmationPrompt,
  type Operation,
} from "../../engine/operation.ts";
import { securityExecutors } from "../security/security-executors.ts";
import { inspectAuxServices } from "../../runtimes/interface/aux-service-host.ts";
import {
  findSentinelsWithRemovedHosts,
  planRemovedHostCleanup,
  removeStaleSentinelEntries,
} from "./stale-entries.ts";

export interface UpOptions extends AccessMigrationOptions {
  force: NodeId | null;
  /**
   * True if this is the recovery process that resumes an interrupted `up`. It does not start a cluster that a
   * user has stopped in the meantime.
   */
  isRecovery?: boolean;
  /** Used only by `upOperation`. The default is `refuse`. */
  eviction?: EvictionConsent;
}

/** Returns the steps that `up` would run now. Throws without changing anything if a precondition fails. */
export async function getUpSteps(ctx: Context, options: UpOptions): Promise<Step[]> {
  await assertNoInterruptedRestore(ctx);
  await assertConfigDryRunPasses(ctx);
  const migrationSteps = await getAccessMigrationSteps(ctx, options);
  // The steps that follow an access migration can be planned only after it has run.
  if (migrationSteps.length > 0) return migrationSteps;
  const cleanupSteps = planRemovedHostCleanup(await findSentinelsWithRemovedHosts(ctx));
  return [...(await getStartupSteps(ctx, options)), ...cleanupSteps];
}

/**
 * Plans `up` from the current state, without an access migration. The caller must have run the restore and
 * configuration checks of `getUpSteps`.
 */
export async function getStartupSteps(ctx: Context, options: UpOptions): Promise<Step[]> {
  const { topology, runtime } = ctx;
  await assertHostsAvailableForUp(ctx, options);
  if (options.force !== null) await assertForceMasterAllowed(ctx, options.force);
  const [processes, auxServices, auxServiceChanges, records, droppedNodes] = await Promise.all([
    runtime.nodes.inspect(),
    inspectAuxServices(runtime.auxServices),
    runtime.auxServices?.getPendingChanges() ?? [],
    runtime.nodeRecords.read(),
    runtime.control.listOrphanedNodes(),
  ]);
  const pending = await listPendingChanges(ctx, processes);
  const running = processes.filter(({ state }) => state === "running").map(({ node }) => node);
  const pendingOnRunning = new Map(running.map((node) => [node, pending.get(node) ?? []]));
  // During a password rotation, every node accepts both passwords.
  if (running.length > 0 && (await runtime.store.read(PASSWORD_ROTATION_RECORD)) === null)
    await assertAccessSettingsMatch(ctx, `starting cluster ${topology.name}`, pendingOnRunning);
  const stopped = processes.filter((each) => each.state === "stopped").map((each) => each.node);
  // check first, because another cluster's records say nothing about this cluster's master
  await assertNoResourceConflicts(ctx, stopped);
  await assertServerCanLoadData(ctx, { records, processes }, stopped);
  const endsLegacyAccess = await shouldEndLegacyAccess(ctx, options.commit === true);
  if (!endsLegacyAccess) await assertLegacyAccessUnchanged(ctx);
  return planUp(topology, {
    processes,
    auxServices,
    auxServiceChanges: auxServiceChanges.filter(({ id, blockedReason }) => {
      if (blockedReason !== undefined) ctx.report(`${id} keeps its previous configuration: ${blockedReason}`);
      return blockedReason === undefined;
    }),
    records,
    changed: [...pending.keys()],
    droppedNodes,
    externalMaster: await runtime.store.read(EXTERNAL_MASTER_RECORD),
    paused: (await runtime.store.read(FAILOVER_PAUSE_RECORD)) !== null,
    closesLegacyAccess: endsLegacyAccess,
    hasStaleEntries: (await findSentinelsWithRemovedHosts(ctx)).length > 0,
    now: ctx.clock.now(),
    ...options,
  });
}

function assertHostsAvailableForUp(ctx: Context, { force }: UpOptions): Promise<void> {
  return assertHostsAvailable(ctx, `starting cluster ${ctx.topology.name}`, force === null ? [] : [force]);
}

/**
 * Returns the configuration changes that each node has not applied yet. Nodes without changes are omitted.
 */
async function listPendingChanges(
  { runtime }: Context,
  processes: readonly NodeProcess[],
): Promise<Map<NodeId, ConfChange[]>> {
  const pending = new Map<NodeId, ConfChange[]>();
  for (const { node } of processes.filter(({ state }) => state !== "unknown")) {
    const changes = await runtime.config.getPendingChanges(node);
    if (changes.length > 0) pending.set(node, changes);
  }
  return pending;
}

/**
 * Throws if a cluster that is about to be stopped could not start again with its data.
 * @param rebuilt replicas to exclude from the data check, because they will be rebuilt
 */
export async function assertClusterCanRestart(ctx: Context, rebuilt: readonly NodeId[] = []): Promise<void> {
  await assertHostsAvailable(ctx, `restarting ${ctx.topology.name}`, "all");
  await assertNoInterruptedRestore(ctx);
  await assertConfigDryRunPasses(ctx);
  await assertNoEviction(ctx, `restarting ${ctx.topology.name}`);
  await assertLegacyAccessUnchanged(ctx);
  await assertNewPortsFree(ctx);
  const [processes, records] = await Promise.all([
    ctx.runtime.nodes.inspect(),
    ctx.runtime.nodeRecords.read(),
  ]);
  const nodesToCheck = ctx.topology.redis.nodes.map(({ id }) => id).filter((id) => !rebuilt.includes(id));
  await assertServerCanLoadData(ctx, { records, processes }, nodesToCheck);
}

/** Starts the cluster or its missing parts, applies configuration changes, and returns the executed steps. */
export async function bringClusterUp(ctx: Context, options: UpOptions): Promise<Step[]> {
  await assertConfigDryRunPasses(ctx); // before taking the lease, so that the supervisor can still run repairs
  // A hung supervisor may hold the lease, so kill it before taking the lease.
  const hungPid = options.supervisor ? await ctx.runtime.supervisor.killIfHung() : null;
  if (hungPid !== null) ctx.report(`killed the supervisor (pid ${hungPid}) because it was not responding`);
  // This process forwards the legacy addresses while the supervisor is stopped.
  let forwarders: PortForwarders | undefined;
  let recovery: RecoveryProcess | undefined;
  try {
    const needsMigration = await needsAccessMigration(ctx, options);
    return await runUpSteps(ctx, options, needsMigration, async (step) => {
      // The supervisor and the Sentinels are stopped until the `await` step. A crash here would leave no
      // discovery and no failover, so start the recovery process first.
      if (step.do === "stop-supervisor" && !options.isRecovery)
        recovery = ctx.runtime.accessMigration?.startRecoveryProcess(options);
      if (step.do === "await") recovery?.dismiss();
      if (step.do === "start-supervisor" || step.do === "start-nodes") forwarders?.close();
      if (step.do !== "start-nodes") return;
      forwarders = new PortForwarders(ctx);
      await forwarders.reconcile((await ctx.runtime.store.read(LEGACY_ACCESS_RECORD))?.forwarders ?? []);
    });
  } catch (error) {
    const log = recovery?.trigger() ?? null;
    if (log !== null)
      ctx.report(
        `a background ${formatAdvice(vedette`up`)} will resume from here automatically and log to ${log}`,
      );
    throw error;
  } finally {
    recovery?.trigger();
    forwarders?.close();
  }
}

/**
 * Returns true if the running nodes may need an access migration.
 *
 * This waits for a stable cluster before the lease is taken, while the supervisor can still repair it. The
 * steps are planned again under the lease, because a user's `up` and the recovery process may run at the same
 * time, and the second has nothing left to do.
 */
async function needsAccessMigration(ctx: Context, options: UpOptions): Promise<boolean> {
  if (options.isRecovery === true || (await ctx.runtime.store.read(ACCESS_MIGRATION_RECORD)) !== null)
    return true;
  return (await getAccessMigrationSteps(ctx, options)).length > 0;
}

/**
 * Runs the access migration, if any, and the startup steps while holding the lease.
 * @param beforeStep called before each step
 */
async function runUpSteps(
  ctx: Context,
  options: UpOptions,
  needsMigration: boolean,
  beforeStep: (step: Step) => Promise<void>,
): Promise<Step[]> {
  return withLease(ctx, "up", needsMigration ? "access-migration" : "change", async (lease) => {
    if (
      options.isRecovery === true &&
      !(await ctx.runtime.nodes.inspect()).some(({ shouldRun }) => shouldRun)
    )
      return [];
    await assertNoInterruptedRestore(ctx);
    const runOptions = { beforeStep, executors: securityExecutors };
    const migrationSteps = needsMigration ? await getAccessMigrationSteps(ctx, options) : [];
    if (migrationSteps.length > 0) await runSteps(ctx, "up", lease, migrationSteps, runOptions);
    const steps = await getStartupSteps(ctx, options);
    await runSteps(ctx, "up", lease, steps, runOptions);
    // Clear an interrupted migration's record if all nodes have been restarted since, for example by a
    // reboot.
    if (migrationSteps.length === 0) await ctx.runtime.store.write(ACCESS_MIGRATION_RECORD, null);
    await concludeSwitchover(ctx); // an interrupted switchover can be concluded now that the cluster is healthy
    return [...migrationSteps, ...steps, ...(await removeStaleSentinelEntries(ctx, lease))];
  });
}

/** The steps that `up` executed and the resulting cluster status. */
interface UpResult {
  steps: Step[];
  snapshot: Snapshot;
  ms: number;
  status: ReturnType<typeof toStatusJson>;
}

export const upOperation: Operation<UpOptions, { steps: Step[] }, UpResult> = {
  propose: async (ctx, request, isShown) => {
    await assertHostsAvailableForUp(ctx, request);
    const eviction = await getEvictionWarning(ctx);
    const question = createUpPrompt(ctx.topology, request, eviction);
    if (eviction !== null && (isShown || request.eviction === "accepted")) ctx.report(`warning: ${eviction}`);
    return {
      plan: { steps: isShown ? await getUpSteps(ctx, request) : [] },
      question,
    };
  },
  preview: async (ctx, request, plan) => {
    const steps = plan.steps.length > 0 ? plan.steps : await getUpSteps(ctx, request);
    const eviction = await getEvictionWarning(ctx);
    return {
      steps: describeVisibleSteps(steps),
      impacts: [
        ...listStartupImpacts(steps, request.force),
        ...(eviction === null ? [] : [createDestructiveImpact("data", eviction)]),
      ],
    };
  },
  run: async (ctx, request) => {
    const startedAt = ctx.clock.monotonic();
    const steps = await bringClusterUp(ctx, request);
    const snapshot = await observeCluster(ctx);
    const findings = evaluateFindings(ctx.topology, snapshot);
    const status = toStatusJson(ctx.topology, snapshot, findings, await probeAvailability(ctx, snapshot));
    return { steps, snapshot, ms: ctx.clock.monotonic() - startedAt, status };
  },
  toJson: ({ status }) => status,
};

/**
 * Returns the question that `up` asks, or null if it needs none.
 * @param eviction the result of `describeEviction`
 * @throws {UsageError} if keys would be evicted, and the user has not accepted that and cannot be asked
 */
export function createUpPrompt(
  { name }: Topology,
  { force, eviction: consent = "refuse" }: Pick<UpOptions, "force" | "eviction">,
  eviction: string | null,
): ConfirmationPrompt | null {
  if (eviction !== null && consent === "refuse")
    throw createEvictionRefusal(`applying vedette.yaml to ${name}`, eviction);
  const costs = eviction !== null && consent === "ask" ? [eviction] : [];
  if (force === null) return createImpactConfirmationPrompt(costs, "Continue?");
  const text = `Start the cluster with ${force} as master? The other nodes will resync from it. A copy of their current data is kept, but is no longer served.`;
  return createImpactConfirmationPrompt(costs, text) ?? { text, answer: "yes" };
}
