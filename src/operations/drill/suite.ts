import { explain, VedetteError } from "../../errors.ts";
import { neededReplicas } from "../../topology/durability.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { assertOurs } from "../preconditions.ts";
import type { Context } from "../context.ts";
import { votersOf } from "../events/sentinel-events.ts";
import type { Question, Verb } from "../verb.ts";
import { notApplicable, type Surroundings, type Scenario, type ScenarioId } from "./scenario.ts";
import { drill } from "./drill.ts";
import { durationsOf } from "./failover-marks.ts";
import type { DrillEvent, DrillRun, Through } from "./record.ts";
import { summarise, FIGURES, type Summary } from "./figures.ts";
import { proveHealth } from "./trial.ts";

/** One scenario with all its runs. */
export interface ScenarioResult {
  id: ScenarioId;
  title: string;
  shows: string;
  /** Null when it was skipped: then `skipped` says why. */
  ok: boolean | null;
  skipped: string | null;
  /** Why a run could not be brought to its end. */
  failed: string | null;
  runs: DrillRun[];
  summary: Summary;
}

export interface DrillSuite {
  cluster: string;
  sandbox: boolean;
  through: Through;
  ok: boolean;
  /** Wall clock ms. */
  startedAt: number;
  slo: Topology["slo"];
  scenarios: ScenarioResult[];
}

export interface SuiteRequest {
  scenarios: readonly Scenario[];
  runs: number;
  place: Surroundings;
  sandbox: boolean;
  confirmBy: number;
  /** Absent: sentinels. */
  through?: Through;
}

/** Told as it goes. */
export interface SuiteEvents {
  begins(scenario: Scenario, run: number): void;
  skips(scenario: Scenario, why: string): void;
  event(event: DrillEvent): void;
  ends(scenario: Scenario, run: DrillRun): void;
  fails(scenario: Scenario, why: string): void;
}

export interface DrillRequest extends Pick<SuiteRequest, "scenarios" | "runs"> {
  through: Through;
  /** The place, where it is a copy of which nothing is to be kept. */
  copy: Surroundings | null;
}

/** `eventsFor` gets the ids under which the Sentinels vote for each other. */
export function drillVerb(
  eventsFor: (voters: ReadonlyMap<string, NodeId>) => SuiteEvents,
): Verb<DrillRequest, object, DrillSuite> {
  return {
    propose: async ({ topology }, { scenarios, copy }) => ({
      plan: {},
      question: copy === null ? questionOf(topology, scenarios) : null,
    }),
    run: async (ctx, { copy, ...request }, _, signal) => {
      const steward = copy === null && (await ctx.runtime.steward()).running;
      const place = copy ?? { steward, smallDisk: false, throwAway: false };
      const wish = { ...request, place, sandbox: copy !== null, confirmBy: confirmBy(ctx.topology) };
      return runDrills(ctx, wish, eventsFor(await votersOf(ctx)), signal);
    },
    answer: drillSuiteJson,
  };
}

function questionOf({ name, production }: Topology, scenarios: readonly Scenario[]): Question {
  const what = scenarios.length === 1 ? `drill ${scenarios[0]?.id ?? ""}` : `${scenarios.length} drills`;
  return production
    ? {
        text: `${name} is marked as production, and ${what} makes it fail; --sandbox practises on a throw-away copy.`,
        answer: "name-by-hand",
      }
    : { text: `Run ${what} on ${name}? Its clients will notice.`, answer: "yes" };
}

/** With confirmed durability a write counts once a majority of the nodes has it: WAIT says so. */
function confirmBy({ durability, redis }: Topology): number {
  return durability === "confirmed" ? neededReplicas(durability, redis.nodes.length - 1) : 0;
}

/** The suite as JSON, for programs: see docs/json-output.md. */
export function drillSuiteJson(suite: DrillSuite) {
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

/** After a run that failed: how long the cluster may take to be whole before the next one begins: ms. */
const HEALED_WITHIN_MS = 60_000;

/**
 * Runs scenarios one after the other. One that fails does not keep the others from running, as long as the cluster is
 * whole again. Throws when `signal` aborts; every fault is taken back by then. Throws at once when another cluster answers.
 */
export async function runDrills(
  ctx: Context,
  wish: SuiteRequest,
  events: SuiteEvents,
  signal: AbortSignal,
): Promise<DrillSuite> {
  await assertOurs(ctx, `practising on ${ctx.topology.name}`);
  const startedAt = ctx.clock.now();
  const scenarios: ScenarioResult[] = [];
  let unwell: string | null = null;
  for (const scenario of wish.scenarios) {
    const skipped: string | null = unwell ?? notApplicable(scenario, ctx.topology, wish.place);
    if (skipped !== null) {
      events.skips(scenario, skipped);
      scenarios.push(result(scenario, [], { skipped, failed: null, ok: unwell === null ? null : false }));
      continue;
    }
    const { runs, failed } = await runAll(ctx, scenario, wish, events, signal);
    const ok = failed === null && runs.every((run) => run.ok);
    scenarios.push(result(scenario, runs, { skipped: null, failed, ok }));
    if (!ok) unwell = await stillUnwell(ctx, scenario);
  }
  const ok = scenarios.every((each) => each.ok !== false);
  const { name: cluster, slo } = ctx.topology;
  const { sandbox, through = "sentinels" } = wish;
  return { cluster, sandbox, through, ok, startedAt, slo, scenarios };
}

async function runAll(
  ctx: Context,
  scenario: Scenario,
  { runs: count, confirmBy, through = "sentinels" }: SuiteRequest,
  events: SuiteEvents,
  signal: AbortSignal,
): Promise<{ runs: DrillRun[]; failed: string | null }> {
  const runs: DrillRun[] = [];
  for (let run = 0; run < count; run++) {
    events.begins(scenario, run);
    try {
      const request = { scenario, run, confirmBy, through };
      const done = await drill(ctx, request, (event) => events.event(event), signal);
      runs.push(done);
      await ctx.runtime.store.tell(eventOf(done, ctx.clock.now()));
      events.ends(scenario, done);
    } catch (error) {
      if (signal.aborted || !(error instanceof VedetteError)) throw error;
      const failed = explain(error);
      events.fails(scenario, failed);
      return { runs, failed };
    }
  }
  return { runs, failed: null };
}

async function stillUnwell(ctx: Context, { id }: Scenario): Promise<string | null> {
  try {
    await proveHealth(ctx, `after ${id}`, HEALED_WITHIN_MS);
    return null;
  } catch (error) {
    return `not run, for the cluster is not whole ${explain(error)}`;
  }
}

function result(
  { id, title, shows }: Scenario,
  runs: DrillRun[],
  end: Pick<ScenarioResult, "ok" | "skipped" | "failed">,
): ScenarioResult {
  return { id, title, shows, ...end, runs, summary: summarise(runs) };
}

/** Writes what was practised on a throw-away copy of a cluster into the cluster's own history: the copy's goes with it. */
export async function rememberPractice(ctx: Context, { scenarios }: DrillSuite): Promise<void> {
  for (const run of scenarios.flatMap(({ runs }) => runs)) {
    const { time, kind, cause, durationsMs, by } = eventOf(run, ctx.clock.now());
    await ctx.runtime.store.tell({ time, kind, cause, durationsMs, by: `${by} --sandbox` });
  }
}

/** A run as the history has it. */
function eventOf(run: DrillRun, time: number) {
  const { lost, acknowledged } = run.writes;
  const verdict = run.ok ? "passed" : "FAILED";
  return {
    time,
    kind: "drill" as const,
    from: run.before.master,
    to: run.after.master,
    epoch: run.after.epoch,
    cause: `${run.scenario}: ${verdict}, ${lost ?? "unknown"} of ${acknowledged} acknowledged writes lost`,
    durationsMs: durationsOf(Object.fromEntries(FIGURES.map(({ id, of }) => [id, of(run)]))),
    by: `vedette drill ${run.scenario}`,
  };
}
