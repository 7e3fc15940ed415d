import type { JsonHeader } from "../../base/json-header.ts";
import { UsageError } from "../../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import type { Context } from "../../engine/context.ts";
import type { DrillClientRouting } from "./drill-results.ts";
import type { DrillScenario } from "./drill-scenario.ts";
import { findDrillScenario, DRILL_SCENARIOS } from "./drill-scenarios.ts";
import {
  createDrillOperation,
  appendSandboxDrillHistory,
  type DrillRequest,
  type DrillSuiteResult,
  type DrillSuiteListener,
} from "./drill-suite.ts";
import type { Topology } from "../../config/topology.ts";
import { runOperationInCli, type OperationPresenter } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson, writeOutputFile, type Io } from "../../terminal/io.ts";
import { openContext } from "../../terminal/open-context.ts";
import type { CliOptions } from "../../terminal/options.ts";
import {
  describeDrillEvent,
  renderDrillEvent,
  renderDrillRun,
  renderDrillSuite,
  renderDrillTitle,
  renderScenarioList,
} from "./render-drill.ts";
import type { EventNodeNameLookup } from "../history/render-events.ts";
import { startDrillSandbox } from "./sandbox.ts";
import { VERSION } from "../../base/version.ts";

/**
 * Implements `vedette drill`: runs failure scenarios against the cluster or a sandbox copy, or lists them
 * with `--list`.
 */
export async function runDrillCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  if (options.list === true) return listDrills(io, options);
  const scenarios = parseScenarios(args[0]);
  const request = {
    scenarios,
    runs: parseRunCount(options.runs),
    through: parseThroughOption(options.through),
  };
  // Keep progress enabled: it goes to stderr and does not interfere with JSON on stdout.
  const ctx = openContext(io, { ...options, json: false });
  if (request.through === "proxy") requireProxy(ctx.topology);
  const createSignal = () => createInterruptAbortSignal(io, `running drills on ${ctx.topology.name}`);
  if (options.sandbox !== true)
    return runDrills(invocation, ctx, { ...request, sandboxEnvironment: null }, { createSignal });
  const signal = createSignal();
  const smallDisk = scenarios.some((scenario) => scenario.requirements.includes("small-disk"));
  io.log(`starting a temporary sandbox copy of ${ctx.topology.name}`);
  const sandbox = await startDrillSandbox(ctx.topology, { smallDisk }, ctx.report);
  try {
    signal.throwIfAborted();
    const copy = { hasSupervisor: true, hasSmallDisk: sandbox.smallDisk, isDisposable: true };
    const original = ctx.runtime.stateDirectory.wasStarted() ? ctx : null;
    return await runDrills(
      invocation,
      sandbox.ctx,
      { ...request, sandboxEnvironment: copy },
      { signal },
      original,
    );
  } finally {
    await sandbox.destroy();
  }
}

/** Implements `vedette test-failover`, which is an alias of `vedette drill kill`. */
export function runTestFailoverCommand(invocation: Invocation): Promise<number> {
  return runDrillCommand({ ...invocation, args: ["kill"] });
}

/**
 * Runs the requested drills, prints their results and writes the requested report.
 * @param original if `ctx` is a sandbox, the original cluster, in whose history the drills are recorded
 */
async function runDrills(
  invocation: Invocation,
  ctx: Context,
  request: DrillRequest,
  interruption: Pick<OperationPresenter<object, DrillSuiteResult>, "createSignal" | "signal">,
  original: Context | null = null,
): Promise<number> {
  const { io, options } = invocation;
  let names: EventNodeNameLookup = { topology: ctx.topology, voters: new Map() };
  const operation = createDrillOperation((voters) => {
    names = { ...names, voters };
    return createDrillListener(io, names, request.runs, options);
  });
  return runOperationInCli(invocation, ctx, operation, request, {
    ...interruption,
    result: renderDrillSuite,
    // The results have already been printed when this runs.
    afterResult: async (suite) => {
      if (original !== null) await appendSandboxDrillHistory(original, suite);
      await writeDrillReport(io, suite, names, options);
    },
    hasFailed: ({ ok }) => !ok,
  });
}

/** Creates the listener that prints the live timeline of each drill run, followed by its result table. */
function createDrillListener(
  io: Io,
  names: EventNodeNameLookup,
  runs: number,
  { json }: CliOptions,
): DrillSuiteListener {
  const printResult = (text: string) => (json === true ? io.log(text) : io.out(text));
  return {
    onRunStart: (scenario, run) => io.log(renderDrillTitle(scenario, run, runs, io.colors)),
    onSkip: ({ id }, reason) => io.log(`\ndrill ${id}: skipped: ${reason}`),
    onEvent: (event) => io.log(renderDrillEvent(names, event, io.colors)),
    onRunFinish: (_, run) => printResult(renderDrillRun(run, io.colors)),
    onError: ({ id }, reason) => io.log(`drill ${id}: ${reason}`),
  };
}

/** Writes the HTML report that `--report` requests. */
async function writeDrillReport(
  io: Io,
  suite: DrillSuiteResult,
  names: EventNodeNameLookup,
  { report }: CliOptions,
) {
  if (report === undefined) return;
  const { renderDrillReportPage } = await import("./report/drill-report-page.ts");
  writeOutputFile(
    io,
    report,
    await renderDrillReportPage(suite, (event) => describeDrillEvent(names, event), VERSION),
  );
}

/** The output of `vedette drill --list --json`. */
export interface DrillListJson extends Pick<JsonHeader, "schema"> {
  scenarios: Pick<DrillScenario, "id" | "title" | "description" | "alert">[];
}

function listDrills(io: Io, { json }: CliOptions): number {
  const scenarios = DRILL_SCENARIOS.map(({ id, title, description, alert }) => ({
    id,
    title,
    description,
    alert,
  }));
  if (json !== true) io.out(renderScenarioList(DRILL_SCENARIOS, io.colors));
  else printJson(io, { schema: 1, scenarios } satisfies DrillListJson);
  return 0;
}

function parseScenarios(name: string | undefined): readonly DrillScenario[] {
  if (name === "all") return DRILL_SCENARIOS;
  const scenario = name === undefined ? null : findDrillScenario(name);
  if (scenario !== null) return [scenario];
  const choices = `choose one of ${DRILL_SCENARIOS.map(({ id }) => id).join(", ")}, or all`;
  throw new UsageError(
    `${name === undefined ? "no drill was specified" : `unknown drill ${name}`}; ${choices}`,
    {
      next: advise`run ${vedette`drill --list`} for a description of each drill`,
    },
  );
}

function parseThroughOption(text: string | undefined): DrillClientRouting {
  if (text === undefined || text === "sentinels") return "sentinels";
  if (text === "proxy") return "proxy";
  throw new UsageError(`reading --through ${text}: the value must be sentinels or proxy`);
}

function requireProxy({ name, proxy }: Topology): void {
  if (proxy !== null) return;
  throw new UsageError(`running drills through the proxy: the proxy is not enabled for cluster ${name}`, {
    next: advise`set ${setting("proxy", "on")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
  });
}

function parseRunCount(text: string | undefined): number {
  const runs = Number(text ?? 1);
  if (Number.isInteger(runs) && runs >= 1 && runs <= 1_000) return runs;
  throw new UsageError(`reading --runs ${text ?? ""}: the value must be an integer from 1 to 1000`);
}
