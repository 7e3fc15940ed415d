import type { JsonHeader } from "../../base/json-header.ts";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { getMinReplicasToWrite } from "../../config/settings/durability.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { assertManagedCluster } from "../../engine/preconditions.ts";
import type { Context } from "../../engine/context.ts";
import { fetchSentinelVoterIds } from "../../engine/sentinel-subscription.ts";
import type { ConfirmationPrompt, Operation } from "../../engine/operation.ts";
import {
  findScenarioSkipReason,
  type DrillEnvironment,
  type DrillScenario,
  type DrillScenarioId,
} from "./drill-scenario.ts";
import { runDrill } from "./run-drill.ts";
import { toHistoryDurations } from "./failover-timings.ts";
import type { DrillEvent, DrillRunResult, DrillClientRouting } from "./drill-results.ts";
import { summarizeDrillRuns, DRILL_METRICS, type DrillMetricSummary } from "./drill-metrics.ts";
import { requireHealthyCluster } from "./drill-step-runner.ts";

/** The results of all runs of one drill scenario. */
export interface DrillScenarioResult {
  /** The [scenario](docs/guides/drills.md). */
  id: DrillScenarioId;
  title: string;
  description: string;
  /** Whether all runs passed. Null if the scenario was skipped. */
  ok: boolean | null;
  /** Why the scenario was skipped. */
  skipped: string | null;
  /** Why a run could not be completed. */
  failed: string | null;
  runs: DrillRunResult[];
  /** The statistics of each measurement across the runs. */
  summary: DrillMetricSummary;
}

export interface DrillSuiteResult {
  cluster: string;
  /** The drills ran on a temporary copy of the cluster. */
  sandbox: boolean;
  /** How the clients found the master. */
  through: DrillClientRouting;
  /** No scenario failed. Otherwise, the exit code is 1. */
  ok: boolean;
  /** The start of the suite (Unix time in ms). */
  startedAt: number;
  /** The configured limits. */
  slo: Topology["slo"];
  scenarios: DrillScenarioResult[];
}

export interface DrillSuiteRequest {
  scenarios: readonly DrillScenario[];
  runs: number;
  environment: DrillEnvironment;
  sandbox: boolean;
  requiredReplicas: number;
  /** How the clients find the master; defaults to `sentinels`. */
  through?: DrillClientRouting;
}

/** Callbacks that report the progress of a drill suite. */
export interface DrillSuiteListener {
  onRunStart(scenario: DrillScenario, run: number): void;
  onSkip(scenario: DrillScenario, reason: string): void;
  onEvent(event: DrillEvent): void;
  onRunFinish(scenario: DrillScenario, run: DrillRunResult): void;
  onError(scenario: DrillScenario, reason: string): void;
}

export interface DrillRequest extends Pick<DrillSuiteRequest, "scenarios" | "runs"> {
  through: DrillClientRouting;
  /** The environment of the sandbox if the drills run on a disposable copy; otherwise null. */
  sandboxEnvironment: DrillEnvironment | null;
}

/**
 * Creates the operation that implements `vedette drill`.
 *
 * @param createListener creates the listener from a map of Sentinel run IDs, which appear in votes, to node
 *   IDs
 */
export function createDrillOperation(
  createListener: (voters: ReadonlyMap<string, NodeId>) => DrillSuiteListener,
): Operation<DrillRequest, object, DrillSuiteResult, Context, DrillSuiteJson> {
  return {
    propose: async ({ topology }, { scenarios, sandboxEnvironment }) => ({
      plan: {},
      question: sandboxEnvironment === null ? buildConfirmation(topology, scenarios) : null,
    }),
    run: async (ctx, { sandboxEnvironment, ...request }, _, signal) => {
      const hasSupervisor = sandboxEnvironment === null && (await ctx.runtime.supervisor.getStatus()).running;
      const environment = sandboxEnvironment ?? { hasSupervisor, hasSmallDisk: false, isDisposable: false };
      const suiteRequest = {
        ...request,
        environment,
        sandbox: sandboxEnvironment !== null,
        requiredReplicas: getRequiredReplicas(ctx.topology),
      };
      return runDrillSuite(ctx, suiteRequest, createListener(await fetchSentinelVoterIds(ctx)), signal);
    },
    toJson: toDrillSuiteJson,
  };
}

function buildConfirmation(
  { name, production }: Topology,
  scenarios: readonly DrillScenario[],
): ConfirmationPrompt {
  const subject = scenarios.length === 1 ? `drill ${scenarios[0]?.id ?? ""}` : `${scenarios.length} drills`;
  return production
    ? {
        text: `${name} is marked as production, and running ${subject} will inject real failures. Use \`drill SCENARIO --sandbox\` to run on a temporary copy instead.`,
        answer: "name-interactive",
      }
    : { text: `Run ${subject} on ${name}? Clients will be affected.`, answer: "yes" };
}

/**
 * Returns the number of replicas that must confirm each write with `WAIT`. With `confirmed` durability, a
 * write counts once a majority of the nodes has it.
 */
function getRequiredReplicas({ durability, redis }: Topology): number {
  return durability === "confirmed" ? getMinReplicasToWrite(durability, redis.nodes.length - 1) : 0;
}

/** The output of `vedette drill --json`. */
export interface DrillSuiteJson extends JsonHeader, Omit<DrillSuiteResult, "startedAt" | "scenarios"> {
  startedAt: string;
  scenarios: (Omit<DrillScenarioResult, "runs"> & { runs: DrillRunJson[] })[];
}

export interface DrillRunJson extends Omit<DrillRunResult, "startedAt"> {
  startedAt: string;
}

/** Returns the JSON output for a drill suite. */
function toDrillSuiteJson(suite: DrillSuiteResult): DrillSuiteJson {
  return {
    schema: 1,
    ...suite,
    startedAt: new Date(suite.startedAt).toISOString(),
    scenarios: suite.scenarios.map((scenario) => ({
      ...scenario,
      runs: scenario.runs.map((run) => ({ ...run, startedAt: new Date(run.startedAt).toISOString() })),
    })),
  };
}

/**
 * How long the cluster may take to become healthy after a failed scenario before the next one starts, in ms.
 */
const RECOVERY_TIMEOUT_MS = 60_000;

/**
 * Runs drill scenarios in order. A failed scenario does not stop the others as long as the cluster becomes
 * healthy again.
 *
 * @throws if `signal` aborts (after all faults are reverted), if the nodes belong to another cluster, or if the
 *   only scenario cannot run
 */
export async function runDrillSuite(
  ctx: Context,
  suiteRequest: DrillSuiteRequest,
  listener: DrillSuiteListener,
  signal: AbortSignal,
): Promise<DrillSuiteResult> {
  await assertManagedCluster(ctx, `running drills on ${ctx.topology.name}`);
  const startedAt = ctx.clock.now();
  const scenarios: DrillScenarioResult[] = [];
  let unhealthyReason: string | null = null;
  for (const scenario of suiteRequest.scenarios) {
    const skipped: string | null =
      unhealthyReason ?? findScenarioSkipReason(scenario, ctx.topology, suiteRequest.environment);
    if (skipped !== null) {
      // A suite that has tested nothing must not pass.
      if (suiteRequest.scenarios.length === 1)
        throw new VedetteError(`drill ${scenario.id} on ${ctx.topology.name}: ${skipped}`);
      listener.onSkip(scenario, skipped);
      scenarios.push(
        createScenarioResult(scenario, [], {
          skipped,
          failed: null,
          ok: unhealthyReason === null ? null : false,
        }),
      );
      continue;
    }
    const { runs, failed } = await runScenario(ctx, scenario, suiteRequest, listener, signal);
    const ok = failed === null && runs.every((run) => run.ok);
    scenarios.push(createScenarioResult(scenario, runs, { skipped: null, failed, ok }));
    if (!ok) unhealthyReason = await findUnhealthyReason(ctx, scenario);
  }
  const ok = scenarios.every((scenario) => scenario.ok !== false);
  const { name: cluster, slo } = ctx.topology;
  const { sandbox, through = "sentinels" } = suiteRequest;
  return { cluster, sandbox, through, ok, startedAt, slo, scenarios };
}

async function runScenario(
  ctx: Context,
  scenario: DrillScenario,
  { scenarios, runs: count, requiredReplicas, through = "sentinels" }: DrillSuiteRequest,
  listener: DrillSuiteListener,
  signal: AbortSignal,
): Promise<{ runs: DrillRunResult[]; failed: string | null }> {
  const runs: DrillRunResult[] = [];
  for (let run = 0; run < count; run++) {
    listener.onRunStart(scenario, run);
    try {
      const request = { scenario, run, requiredReplicas, through };
      const finishedRun = await runDrill(ctx, request, (event) => listener.onEvent(event), signal);
      runs.push(finishedRun);
      await ctx.runtime.store.appendEvent(toHistoryEntry(finishedRun, ctx.clock.now()));
      listener.onRunFinish(scenario, finishedRun);
    } catch (error) {
      const hasOtherResults = scenarios.length > 1 || run > 0;
      if (signal.aborted || !hasOtherResults || !(error instanceof VedetteError)) throw error;
      const failed = describeError(error);
      listener.onError(scenario, failed);
      return { runs, failed };
    }
  }
  return { runs, failed: null };
}

async function findUnhealthyReason(ctx: Context, { id }: DrillScenario): Promise<string | null> {
  try {
    await requireHealthyCluster(
      ctx,
      `waiting for recovery after drill ${id}`,
      stretchTimeout(RECOVERY_TIMEOUT_MS),
    );
    return null;
  } catch (error) {
    return `not run: ${describeError(error)}`;
  }
}

function createScenarioResult(
  { id, title, description }: DrillScenario,
  runs: DrillRunResult[],
  outcome: Pick<DrillScenarioResult, "ok" | "skipped" | "failed">,
): DrillScenarioResult {
  return { id, title, description, ...outcome, runs, summary: summarizeDrillRuns(runs) };
}

/**
 * Appends the results of sandbox drills to the real cluster's history, because the sandbox's history is
 * deleted with it.
 */
export async function appendSandboxDrillHistory(
  ctx: Context,
  { scenarios }: DrillSuiteResult,
): Promise<void> {
  for (const run of scenarios.flatMap(({ runs }) => runs)) {
    const { time, kind, scenario, ok, cause, durationsMs, by } = toHistoryEntry(run, ctx.clock.now());
    await ctx.runtime.store.appendEvent({
      time,
      kind,
      scenario,
      ok,
      cause,
      durationsMs,
      by: `${by} --sandbox`,
    });
  }
}

/** Converts a drill run to a history entry. */
function toHistoryEntry(run: DrillRunResult, time: number) {
  const { lost, acknowledged } = run.writes;
  const verdict = run.ok ? "passed" : "FAILED";
  return {
    time,
    kind: "drill" as const,
    scenario: run.scenario,
    ok: run.ok,
    from: run.before.master,
    to: run.after.master,
    epoch: run.after.epoch,
    cause: `${run.scenario}: ${verdict}, ${lost ?? "unknown"} of ${acknowledged} acknowledged writes lost`,
    durationsMs: toHistoryDurations(
      Object.fromEntries(DRILL_METRICS.map(({ id, getValue }) => [id, getValue(run)])),
    ),
    by: `vedette drill ${run.scenario}`,
  };
}
