import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import type { NodeProcess, Snapshot } from "../../cluster/snapshot.ts";
import { toStatusJson, type StatusJson } from "../../cluster/status/status-json.ts";
import { probeAvailability } from "../../engine/probe-availability.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import {
  assertNoResourceConflicts,
  assertNewPortsFree,
  assertAccessSettingsUnchanged,
  assertPasswordAccepted,
  assertNoInterruptedRestore,
  assertForceMasterAllowed,
  assertHostsAvailable,
} from "../../engine/preconditions.ts";
import { FAILOVER_PAUSE_RECORD } from "../../state/state-records.ts";
import { EXTERNAL_MASTER_RECORD } from "../../state/adoption-records.ts";
import { concludeSwitchover } from "../failover/switchover/conclude-switchover.ts";
import { restoreLeftoverSettings } from "../failover/switchover/restore-settings.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import {
  assertNoConfigRisks,
  createRiskRefusal,
  listConfigRisks,
  type ConfigRisk,
  type RiskConsent,
} from "./eviction-check.ts";
import { listStartupImpacts } from "./lifecycle-impacts.ts";
import { assertNameUnchanged, warnOfEarlierBackupStore } from "./left-behind-data.ts";
import { assertDataDirsPresent, assertDataWillBeLoaded } from "./start-preconditions.ts";
import { assertFilesMatchLastStop, findMasterWithReplacedFiles } from "./stopped-files.ts";
import { reportOutdatedScripts } from "./outdated-scripts.ts";
import { checkReplicasCanResync } from "./resync-check.ts";
import { planUp } from "./plan-up.ts";
import { assertRelaxedCheckKept, assertServerCanLoadData } from "./data-compatibility.ts";
import { assertReceiversUsable } from "../configuration/dry-run/check-receivers.ts";
import { assertConfigDryRunPasses } from "../configuration/dry-run/config-dry-run.ts";
import { warnOfRemovedProtections } from "../../engine/actions/removed-protections.ts";
import { runSteps } from "../../engine/step-runner.ts";
import { describeVisibleSteps, type Step } from "../../engine/steps.ts";
import {
  createDestructiveImpact,
  createImpactConfirmationPrompt,
  type ConfirmationPrompt,
  type Operation,
} from "../../engine/operation.ts";
import { hasAofChange } from "../../runtimes/shared/node-config/working-config.ts";
import { inspectAuxServices } from "../../runtimes/interface/aux-service-host.ts";
import {
  findSentinelsWithRemovedHosts,
  planRemovedHostCleanup,
  removeStaleSentinelEntries,
} from "./stale-entries.ts";
import { promotionExecutors } from "../failover/promotion/promotion-executors.ts";
import { assertFileSystemsSupported } from "../../engine/file-system-preconditions.ts";
import { assertStateDirPresent, recordStateLocation } from "../../state/state-location.ts";
import { assertDefaultsUnchanged } from "../../engine/actions/changed-defaults.ts";
import { BUILD, isLaterBuild } from "../../base/version.ts";

export interface UpOptions {
  supervisor: boolean;
  force: NodeId | null;
  /** Used only by `upOperation`. By default, it refuses every risk. */
  consent?: RiskConsent;
}

/** Returns the steps that `up` would run now. Throws without changing anything if a precondition fails. */
export async function getUpSteps(ctx: Context, options: UpOptions): Promise<Step[]> {
  await assertNoInterruptedRestore(ctx);
  await assertReceiversUsable(ctx);
  await assertConfigDryRunPasses(ctx);
  await assertFileSystemsSupported(ctx, `starting cluster ${ctx.topology.name}`);
  const cleanupSteps = planRemovedHostCleanup(await findSentinelsWithRemovedHosts(ctx));
  return [...(await getStartupSteps(ctx, options)), ...cleanupSteps];
}

/**
 * Plans `up` from the current state. The caller must have run the restore and
 * configuration checks of `getUpSteps`.
 */
export async function getStartupSteps(ctx: Context, options: UpOptions): Promise<Step[]> {
  const { topology, runtime } = ctx;
  await assertHostsAvailableForUp(ctx, options);
  await assertAccessUnchangedForUp(ctx);
  if (options.force !== null) await assertForceMasterAllowed(ctx, options.force);
  const [processes, auxServices, auxServiceChanges, records, droppedNodes] = await Promise.all([
    runtime.nodes.inspect(),
    inspectAuxServices(runtime.auxServices),
    runtime.auxServices?.getPendingChanges() ?? [],
    runtime.nodeRecords.read(),
    runtime.control.listOrphanedNodes(),
  ]);
  if (processes.some(({ state }) => state === "running"))
    await assertPasswordAccepted(ctx, `starting cluster ${topology.name}`);
  const stopped = processes.filter((each) => each.state === "stopped").map((each) => each.node);
  // check first, because another cluster's records say nothing about this cluster's master
  await assertNoResourceConflicts(ctx, stopped);
  await assertRelaxedCheckKept(ctx, records);
  await assertServerCanLoadData(ctx, { records, processes }, stopped);
  // No restart could apply such a setting, and the supervisor would look for the files in the wrong place.
  const orphaning = records.redis.filter(({ orphanedData }) => orphanedData?.setting !== "appendonly");
  assertDataWillBeLoaded(
    topology,
    { records, processes },
    orphaning.map(({ node }) => node),
  );
  const notServing = processes.filter(({ state }) => state !== "running").map(({ node }) => node);
  if (options.force === null) assertDataDirsPresent(topology, { records, processes }, notServing);
  if (options.force === null) await assertFilesMatchLastStop(ctx, { records, processes }, stopped);
  return planUp(topology, {
    masterWithReplacedFiles:
      options.force === null ? null : await findMasterWithReplacedFiles(ctx, { records, processes }),
    processes,
    auxServices,
    auxServiceChanges: auxServiceChanges.filter(({ id, blockedReason }) => {
      if (blockedReason !== undefined) ctx.report(`${id} keeps its previous configuration: ${blockedReason}`);
      return blockedReason === undefined;
    }),
    records,
    ...(await listChangedNodes(ctx, processes)),
    droppedNodes,
    externalMaster: await runtime.store.read(EXTERNAL_MASTER_RECORD),
    paused: (await runtime.store.read(FAILOVER_PAUSE_RECORD)) !== null,
    hasStaleEntries: (await findSentinelsWithRemovedHosts(ctx)).length > 0,
    now: ctx.clock.now(),
    ...options,
  });
}

function assertHostsAvailableForUp(ctx: Context, { force }: UpOptions): Promise<void> {
  return assertHostsAvailable(ctx, `starting cluster ${ctx.topology.name}`, force === null ? [] : [force]);
}

async function assertAccessUnchangedForUp(ctx: Context): Promise<void> {
  await assertAccessSettingsUnchanged(
    ctx,
    `starting cluster ${ctx.topology.name}`,
    await listRunningNodes(ctx),
  );
}

/** Returns the data nodes and Sentinels whose server is running. */
export async function listRunningNodes({ runtime }: Context): Promise<NodeId[]> {
  return (await runtime.nodes.inspect()).filter(({ state }) => state === "running").map(({ node }) => node);
}

/** Returns the nodes that have not applied all of their configuration. */
async function listChangedNodes(
  { runtime }: Context,
  processes: readonly NodeProcess[],
): Promise<{ changed: NodeId[]; aofChanged: NodeId[] }> {
  const changed: NodeId[] = [];
  const aofChanged: NodeId[] = [];
  for (const { node } of processes.filter(({ state }) => state !== "unknown")) {
    const changes = await runtime.config.getPendingChanges(node);
    if (changes.length > 0) changed.push(node);
    if (hasAofChange(changes)) aofChanged.push(node);
  }
  return { changed, aofChanged };
}

/**
 * Throws if a cluster that is about to be stopped could not start again with its data.
 * @param rebuilt replicas to exclude from the data check, because they will be rebuilt
 */
export async function assertClusterCanRestart(ctx: Context, rebuilt: readonly NodeId[] = []): Promise<void> {
  await assertHostsAvailable(ctx, `restarting ${ctx.topology.name}`, "all");
  await assertNoInterruptedRestore(ctx);
  await assertConfigDryRunPasses(ctx);
  await assertNoConfigRisks(ctx, `restarting ${ctx.topology.name}`);
  await assertNewPortsFree(ctx);
  await assertFileSystemsSupported(ctx, `restarting ${ctx.topology.name}`);
  const [processes, records] = await Promise.all([
    ctx.runtime.nodes.inspect(),
    ctx.runtime.nodeRecords.read(),
  ]);
  const nodesToCheck = ctx.topology.redis.nodes.map(({ id }) => id).filter((id) => !rebuilt.includes(id));
  await assertServerCanLoadData(ctx, { records, processes }, nodesToCheck);
  assertDataDirsPresent(ctx.topology, { records, processes }, nodesToCheck);
}

/** Starts the cluster or its missing parts, applies configuration changes, and returns the executed steps. */
export async function bringClusterUp(ctx: Context, options: UpOptions): Promise<Step[]> {
  await assertReceiversUsable(ctx);
  await assertConfigDryRunPasses(ctx); // before taking the lease, so that the supervisor can still run repairs
  await assertFileSystemsSupported(ctx, `starting cluster ${ctx.topology.name}`);
  // A hung supervisor may hold the lease, so kill it before taking the lease.
  const hungPid = options.supervisor ? await ctx.runtime.supervisor.killIfHung() : null;
  if (hungPid !== null) ctx.report(`killed the supervisor (pid ${hungPid}) because it was not responding`);
  return withLease(ctx, "up", "change", async (lease) => {
    await assertNoInterruptedRestore(ctx);
    const steps = await getStartupSteps(ctx, options);
    await runSteps(ctx, "up", lease, steps, { executors: promotionExecutors });
    await concludeSwitchover(ctx); // an interrupted switchover can be concluded now that the cluster is healthy
    await restoreLeftoverSettings(ctx);
    return [...steps, ...(await removeStaleSentinelEntries(ctx, lease))];
  });
}

/** The steps that `up` executed and the resulting cluster status. */
interface UpResult {
  steps: Step[];
  snapshot: Snapshot;
  ms: number;
  status: StatusJson;
}

interface UpPlan {
  steps: Step[];
  /** Only if a new `standby.of` replaces the cluster's data: a description of that. */
  warning?: string;
}

export const upOperation: Operation<UpOptions, UpPlan, UpResult, Context, StatusJson> = {
  propose: async (ctx, request, isShown) => {
    assertStateDirPresent(ctx.topology, `starting cluster ${ctx.topology.name}`);
    assertDefaultsUnchanged(ctx);
    assertNameUnchanged(ctx.topology);
    warnOfDowngrade(ctx);
    await assertNoInterruptedRestore(ctx); // before the lease, which would migrate the state
    await assertHostsAvailableForUp(ctx, request);
    await assertAccessUnchangedForUp(ctx); // before secrets are generated for the new settings
    const risks = await listConfigRisks(ctx);
    const question = createUpPrompt(ctx.topology, request, risks);
    for (const { name, text } of risks)
      if (isShown || request.consent?.accepted.includes(name) === true) ctx.report(`warning: ${text}`);
    if (isShown) warnOfRemovedProtections(ctx);
    await warnOfResyncOfNewReplicas(ctx);
    await warnOfEarlierBackupStore(ctx);
    return {
      plan: { steps: isShown ? await getUpSteps(ctx, request) : [] },
      question,
    };
  },
  preview: async (ctx, request, plan) => {
    const steps = plan.steps.length > 0 ? plan.steps : await getUpSteps(ctx, request);
    const risks = await listConfigRisks(ctx);
    return {
      steps: describeVisibleSteps(steps),
      impacts: [
        ...listStartupImpacts(steps, request.force),
        ...risks.map(({ text }) => createDestructiveImpact("data", text)),
      ],
    };
  },
  run: async (ctx, request) => {
    const startedAt = ctx.clock.monotonic();
    return summarizeUp(ctx, await bringClusterUp(ctx, request), startedAt);
  },
  toJson: ({ status }) => status,
};

/**
 * Records where a started cluster is, and observes it for the result of `up`.
 * @param startedAt monotonic ms
 */
export async function summarizeUp(ctx: Context, steps: Step[], startedAt: number): Promise<UpResult> {
  recordStateLocation(ctx.topology);
  const snapshot = await observeCluster(ctx);
  const started = steps.flatMap((step) => (step.do === "start" ? step.node : []));
  const running = snapshot.nodes.filter(({ state }) => state === "up").map(({ node }) => node);
  await reportOutdatedScripts(
    ctx,
    running.filter((node) => !started.includes(node)),
  );
  const findings = evaluateFindings(ctx.topology, snapshot);
  const status = toStatusJson(ctx.topology, snapshot, findings, await probeAvailability(ctx, snapshot));
  return { steps, snapshot, ms: ctx.clock.monotonic() - startedAt, status };
}

function warnOfDowngrade({ runtime, report }: Context): void {
  const build = runtime.stateDirectory.getAppliedBuild();
  if (build !== null && isLaterBuild(build, BUILD))
    report(`warning: this downgrades Vedette from ${build} to ${BUILD}`);
}

/** Warns if the replicas that `up` adds to a running cluster may be unable to sync at the present write rate. */
async function warnOfResyncOfNewReplicas(ctx: Context): Promise<void> {
  const running = await listRunningNodes(ctx);
  const { nodes } = ctx.topology.redis;
  const stopped = nodes.map(({ id }) => id).filter((id) => !running.includes(id));
  if (stopped.length === 0 || stopped.length === nodes.length) return;
  const { redis: records } = await ctx.runtime.nodeRecords.read();
  const rebuilt = stopped.filter((id) => !records.some(({ node, hasData }) => node === id && hasData));
  if (rebuilt.length === 0) return;
  await checkReplicasCanResync(ctx, await observeCluster(ctx), "adding replicas", {
    rebuilt,
    isAdvisory: true,
  });
}

/**
 * Returns the question that `up` asks, or null if it needs none.
 * @throws {UsageError} if the user has not accepted a risk, and cannot be asked
 */
export function createUpPrompt(
  { name }: Topology,
  { force, consent }: Pick<UpOptions, "force" | "consent">,
  risks: readonly ConfigRisk[],
): ConfirmationPrompt | null {
  const costs = risks
    .filter((risk) => consent?.accepted.includes(risk.name) !== true)
    .map(({ text }) => text);
  if (costs.length > 0 && consent?.canAsk !== true)
    throw createRiskRefusal(`applying vedette.yaml to ${name}`, risks);
  if (force === null) return createImpactConfirmationPrompt(costs, "Continue?");
  const text = `Start the cluster with ${force} as master? The other nodes will resync from it. A copy of their current data is kept, but is no longer served.`;
  return createImpactConfirmationPrompt(costs, text) ?? { text, answer: "yes" };
}
