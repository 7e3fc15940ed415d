import { UsageError } from "../../errors.ts";
import type { Context } from "../../operations/context.ts";
import type { Through } from "../../operations/drill/record.ts";
import type { Scenario } from "../../operations/drill/scenario.ts";
import { findScenario, SCENARIOS } from "../../operations/drill/scenarios.ts";
import {
  drillSuiteJson,
  drillVerb,
  rememberPractice,
  type DrillRequest,
  type DrillSuite,
  type SuiteEvents,
} from "../../operations/drill/suite.ts";
import type { Topology } from "../../topology/model.ts";
import { carryOut, type Screens } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { interruptible, json, writeNamed, type Io } from "../io.ts";
import { open } from "../open.ts";
import type { Options } from "../options.ts";
import {
  drillEventText,
  printDrillEvent,
  printDrillRun,
  printDrillSuite,
  printDrillTitle,
  printScenarios,
} from "../print/drill.ts";
import type { EventNames } from "../print/events.ts";
import { startSandbox } from "../sandbox.ts";
import { VERSION } from "../version.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  if (options.list === true) return list(io, options);
  const scenarios = readScenarios(args[0]);
  const request = { scenarios, runs: readRuns(options.runs), through: readThrough(options.through) };
  // Progress goes to stderr: it does not disturb JSON on stdout.
  const ctx = open(io, { ...options, json: false });
  if (request.through === "proxy") requireProxy(ctx.topology);
  const interrupt = () => interruptible(io, `practising on ${ctx.topology.name}`);
  if (options.sandbox !== true) return practise(invocation, ctx, { ...request, copy: null }, { interrupt });
  const signal = interrupt();
  const smallDisk = scenarios.some((each) => each.needs.includes("small-disk"));
  io.note(`starting a throw-away copy of ${ctx.topology.name}`);
  const sandbox = await startSandbox(ctx.topology, { smallDisk }, ctx.report);
  try {
    signal.throwIfAborted();
    const copy = { steward: true, smallDisk: sandbox.smallDisk, throwAway: true };
    const home = ctx.runtime.wasStarted() ? ctx : null;
    return await practise(invocation, sandbox.ctx, { ...request, copy }, { signal }, home);
  } finally {
    await sandbox.end();
  }
}

/** @param home the cluster of which `ctx` is a copy, where it is to remember what was practised */
async function practise(
  invocation: Invocation,
  ctx: Context,
  request: DrillRequest,
  end: Pick<Screens<object, DrillSuite>, "interrupt" | "signal">,
  home: Context | null = null,
): Promise<number> {
  const { io, options } = invocation;
  let names: EventNames = { topology: ctx.topology, voters: new Map() };
  const verb = drillVerb((voters) => {
    names = { ...names, voters };
    return screen(io, names, request.runs, options);
  });
  // The option may also name a file, which `save` writes.
  const toTerminal = { ...invocation, options: { ...options, json: options.json === "-" } };
  return carryOut(toTerminal, ctx, verb, request, {
    ...end,
    result: printDrillSuite,
    // The measurements have been printed by then.
    afterwards: async (suite) => {
      if (home !== null) await rememberPractice(home, suite);
      await save(io, suite, names, options);
    },
    failed: ({ ok }) => !ok,
  });
}

/** The live timeline, and after each run its table. */
function screen(io: Io, names: EventNames, runs: number, { json: target }: Options): SuiteEvents {
  const result = (text: string) => (target === "-" ? io.note(text) : io.out(text));
  return {
    begins: (scenario, run) => io.note(printDrillTitle(scenario, run, runs, io.colours)),
    skips: ({ id }, why) => io.note(`\ndrill ${id}: skipped: ${why}`),
    event: (event) => io.note(printDrillEvent(names, event, io.colours)),
    ends: (_, run) => result(printDrillRun(run, io.colours)),
    fails: ({ id }, why) => io.note(`drill ${id}: ${why}`),
  };
}

/** Writes the files that were asked for. */
async function save(io: Io, suite: DrillSuite, names: EventNames, { json: target, report }: Options) {
  if (typeof target === "string" && target !== "-")
    writeNamed(io, target, `${JSON.stringify(drillSuiteJson(suite), null, 2)}\n`);
  if (report === undefined) return;
  const { drillReport } = await import("../../console/drill/report.ts");
  writeNamed(io, report, await drillReport(suite, (event) => drillEventText(names, event), VERSION));
}

function list(io: Io, { json: target }: Options): number {
  const scenarios = SCENARIOS.map(({ id, title, shows, alert }) => ({ id, title, shows, alert }));
  if (target === undefined) io.out(printScenarios(SCENARIOS, io.colours));
  else json(io, { schema: 1, scenarios });
  return 0;
}

function readScenarios(name: string | undefined): readonly Scenario[] {
  if (name === "all") return SCENARIOS;
  const found = name === undefined ? null : findScenario(name);
  if (found !== null) return [found];
  const known = `One of ${SCENARIOS.map(({ id }) => id).join(", ")}, or all`;
  throw new UsageError(`${name === undefined ? "Which drill?" : `There is no drill ${name}.`} ${known}`, {
    next: "vedette drill --list tells what each does",
  });
}

function readThrough(text: string | undefined): Through {
  if (text === undefined || text === "sentinels") return "sentinels";
  if (text === "proxy") return "proxy";
  throw new UsageError(`reading --through ${text}: it is sentinels or proxy`);
}

function requireProxy({ name, proxy }: Topology): void {
  if (proxy !== null) return;
  throw new UsageError(`practising through the proxy: cluster ${name} has none`, {
    next: "set proxy: on in vedette.yaml, and type vedette up",
  });
}

function readRuns(text: string | undefined): number {
  const runs = Number(text ?? 1);
  if (Number.isInteger(runs) && runs >= 1 && runs <= 1_000) return runs;
  throw new UsageError(`reading --runs ${text ?? ""}: it is a whole number from 1 to 1000`);
}
