import { evaluateFindings } from "../cluster/findings.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { toStatusJson } from "../cluster/status-json.ts";
import type { ConfChange } from "../render/merge-conf.ts";
import type { NodeId } from "../topology/model.ts";
import {
  assertLegacyAccessUnchanged,
  assertNoResourceConflicts,
  assertNewPortsFree,
  assertAccessSettingsMatch,
  assertNoInterruptedRestore,
  assertForceMasterAllowed,
} from "./preconditions.ts";
import { EXTERNAL_MASTER_RECORD, PAUSE_RECORD } from "../runtimes/notes.ts";
import { ACCESS_MIGRATION_RECORD, LEGACY_ACCESS_RECORD } from "../runtimes/old-way.ts";
import { ROTATION_RECORD } from "../runtimes/rotation-record.ts";
import type { RecoveryProcess } from "../runtimes/runtime.ts";
import { concludeSwitchover } from "./actions/switchover/conclude-switchover.ts";
import { withLease, type Context } from "./context.ts";
import { observeCluster } from "./look.ts";
import { PortForwarders } from "./doors.ts";
import { getEvictionWarning } from "./start-costs.ts";
import { shouldEndLegacyAccess, getAccessMigrationSteps, type AccessMigrationOptions } from "./new-way.ts";
import { planUp } from "./plans/plan-up.ts";
import { assertDataReadable } from "./readable-data.ts";
import { assertConfigDryRunPasses } from "./rehearsal/rehearse.ts";
import { runSteps } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import { createImpactPrompt, type ConfirmationPrompt, type Operation } from "./verb.ts";

export interface UpOptions extends AccessMigrationOptions {
  force: NodeId | null;
  /** Goes on for one that was cut short, and that nobody has typed again: a cluster that a person has stopped since stays down. */
  isRecovery?: boolean;
}

/** The steps that `up` would take now. Throws when something stands in the way; nothing was touched then. */
export async function getUpSteps(ctx: Context, options: UpOptions): Promise<Step[]> {
  await assertNoInterruptedRestore(ctx);
  await assertConfigDryRunPasses(ctx);
  const migrationSteps = await getAccessMigrationSteps(ctx, options);
  // The steps after the change to the new way are planned from what is there then.
  return migrationSteps.length > 0 ? migrationSteps : getStartupSteps(ctx, options);
}

/** As `stepsUp`, for whoever has made sure that nodes may start, and with what. */
export async function getStartupSteps(ctx: Context, options: UpOptions): Promise<Step[]> {
  const { topology, runtime } = ctx;
  if (options.force !== null) await assertForceMasterAllowed(ctx, options.force);
  const [processes, auxServices, auxServiceChanges, records, droppedNodes] = await Promise.all([
    runtime.inspect(),
    runtime.companions.inspect(),
    runtime.companions.getPendingChanges(),
    runtime.readRecords(),
    runtime.listOrphanedNodes(),
  ]);
  const pending = await listPendingChanges(ctx, processes);
  const running = processes.filter(({ state }) => state === "running").map(({ node }) => node);
  const pendingOnRunning = new Map(running.map((node) => [node, pending.get(node) ?? []]));
  // While passwords are rotated both are valid everywhere.
  if (running.length > 0 && (await runtime.store.read(ROTATION_RECORD)) === null)
    await assertAccessSettingsMatch(ctx, `bringing cluster ${topology.name} up`, pendingOnRunning);
  const stopped = processes.filter((each) => each.state === "stopped").map((each) => each.node);
  await assertNoResourceConflicts(ctx, stopped); // first: records that belong to somebody else say nothing of our master
  await assertDataReadable(ctx, { records, processes }, stopped);
  const endsLegacyAccess = await shouldEndLegacyAccess(ctx, options.finish === true);
  if (!endsLegacyAccess) await assertLegacyAccessUnchanged(ctx);
  return planUp(topology, {
    processes,
    auxServices,
    auxServiceChanges: auxServiceChanges.filter(({ id, blocked }) => {
      if (blocked !== undefined) ctx.report(`${id} goes on as it was: ${blocked}`);
      return blocked === undefined;
    }),
    records,
    changed: [...pending.keys()],
    droppedNodes,
    externalMaster: await runtime.store.read(EXTERNAL_MASTER_RECORD),
    paused: (await runtime.store.read(PAUSE_RECORD)) !== null,
    closesLegacyAccess: endsLegacyAccess,
    now: ctx.clock.now(),
    ...options,
  });
}

/** The topology's changes to each node; without the nodes that have none. */
async function listPendingChanges(
  { runtime }: Context,
  processes: readonly NodeProcess[],
): Promise<Map<NodeId, ConfChange[]>> {
  const pending = new Map<NodeId, ConfChange[]>();
  for (const { node } of processes) {
    const changes = await runtime.getPendingChanges(node);
    if (changes.length > 0) pending.set(node, changes);
  }
  return pending;
}

/**
 * Throws when a cluster that is about to be stopped would not come back with its data.
 *
 * @param rebuilt replicas that will not start with what they hold
 */
export async function assertClusterCanRestart(ctx: Context, rebuilt: readonly NodeId[] = []): Promise<void> {
  await assertNoInterruptedRestore(ctx);
  await assertConfigDryRunPasses(ctx);
  await assertLegacyAccessUnchanged(ctx);
  await assertNewPortsFree(ctx);
  const [processes, records] = await Promise.all([ctx.runtime.inspect(), ctx.runtime.readRecords()]);
  const nodesToCheck = ctx.topology.redis.nodes.map(({ id }) => id).filter((id) => !rebuilt.includes(id));
  await assertDataReadable(ctx, { records, processes }, nodesToCheck);
}

/** Brings the cluster up, or what is missing of it. Returns what that took. */
export async function bringClusterUp(ctx: Context, options: UpOptions): Promise<Step[]> {
  await assertConfigDryRunPasses(ctx); // beside the steward, which may have something to repair meanwhile
  // Old addresses lead on from here while no steward runs.
  let forwarders: PortForwarders | undefined;
  let recovery: RecoveryProcess | undefined;
  try {
    const needsMigration = await needsAccessMigration(ctx, options);
    return await runUpSteps(ctx, options, needsMigration, async (step) => {
      // From here until that wait steward and Sentinels rest: an end would leave a cluster whose master no client finds, and nobody replaces.
      if (step.do === "stop-steward" && !options.isRecovery)
        recovery = ctx.runtime.newWay?.startRecoveryProcess(options);
      if (step.do === "await") recovery?.dismiss();
      if (step.do === "start-steward" || step.do === "start-again") forwarders?.close();
      if (step.do !== "start-again") return;
      forwarders = new PortForwarders(ctx);
      await forwarders.reconcile((await ctx.runtime.store.read(LEGACY_ACCESS_RECORD))?.doors ?? []);
    });
  } catch (error) {
    const log = recovery?.trigger() ?? null;
    if (log !== null)
      ctx.report(`another \`vedette up\` goes on from here by itself, and writes into ${log}`);
    throw error;
  } finally {
    recovery?.trigger();
    forwarders?.close();
  }
}

/**
 * Whether running nodes may have other addresses, users or TLS to take. It waits for them to be at rest, which the steward sees to as long as
 * we have no lease. The steps are planned under that: a person and a stand-in may both be on their way, and the second has nothing left to do.
 */
async function needsAccessMigration(ctx: Context, options: UpOptions): Promise<boolean> {
  if (options.isRecovery === true || (await ctx.runtime.store.read(ACCESS_MIGRATION_RECORD)) !== null)
    return true;
  return (await getAccessMigrationSteps(ctx, options)).length > 0;
}

/** @param before told of each step */
async function runUpSteps(
  ctx: Context,
  options: UpOptions,
  needsMigration: boolean,
  beforeStep: (step: Step) => Promise<void>,
): Promise<Step[]> {
  return withLease(ctx, "up", needsMigration ? "new-way" : "change", async (lease) => {
    if (options.isRecovery === true && !(await ctx.runtime.inspect()).some(({ wanted }) => wanted)) return [];
    await assertNoInterruptedRestore(ctx);
    const migrationSteps = needsMigration ? await getAccessMigrationSteps(ctx, options) : [];
    if (migrationSteps.length > 0) await runSteps(ctx, "up", lease, migrationSteps, beforeStep);
    const steps = await getStartupSteps(ctx, options);
    await runSteps(ctx, "up", lease, steps, beforeStep);
    // Where all was stopped and started since, as after a reboot.
    if (migrationSteps.length === 0) await ctx.runtime.store.write(ACCESS_MIGRATION_RECORD, null);
    await concludeSwitchover(ctx); // one that was cut short, on a cluster that is whole now
    return [...migrationSteps, ...steps];
  });
}

/** The steps that `up` has taken, and how the cluster is. */
interface UpResult {
  steps: Step[];
  snapshot: Snapshot;
  ms: number;
  status: ReturnType<typeof toStatusJson>;
}

export const upOperation: Operation<UpOptions, { steps: Step[] }, UpResult> = {
  propose: async (ctx, request, isShown) => ({
    plan: { steps: isShown ? await getUpSteps(ctx, request) : [] },
    question: createUpPrompt(request.force, await getEvictionWarning(ctx)),
  }),
  run: async (ctx, request) => {
    const startedAt = ctx.clock.monotonic();
    const steps = await bringClusterUp(ctx, request);
    const snapshot = await observeCluster(ctx);
    const status = toStatusJson(ctx.topology, snapshot, evaluateFindings(ctx.topology, snapshot));
    return { steps, snapshot, ms: ctx.clock.monotonic() - startedAt, status };
  },
  toJson: ({ status }) => status,
};

function createUpPrompt(force: NodeId | null, evictionWarning: string | null): ConfirmationPrompt | null {
  const costs = evictionWarning === null ? [] : [evictionWarning];
  if (force === null) return createImpactPrompt(costs, "Go on?");
  const text = `Start with ${force} as master? The other nodes will copy its data; what they hold now is kept aside, and nobody reads it any more.`;
  return createImpactPrompt(costs, text) ?? { text, answer: "yes" };
}
