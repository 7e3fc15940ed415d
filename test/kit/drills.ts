import { existsSync, readFileSync } from "node:fs";
import { expect } from "vitest";
import { VedetteError } from "../../src/errors.ts";
import { runDrill } from "../../src/operations/drill/drill.ts";
import type { DrillEvent, DrillRun } from "../../src/operations/drill/record.ts";
import type { DrillScenario, ScenarioId } from "../../src/operations/drill/scenario.ts";
import { findDrillScenario } from "../../src/operations/drill/scenarios.ts";
import type { LiveCluster } from "./live-cluster.ts";

export function requireDrillScenario(id: ScenarioId): DrillScenario {
  const scenario = findDrillScenario(id);
  if (scenario === null) throw new Error(`no scenario ${id}`);
  return scenario;
}

/** One run of a scenario, which must at least have made its fault. */
export async function runDrillScenario(
  cluster: LiveCluster,
  id: ScenarioId,
  requiredReplicas = 0,
  onEvent: (event: DrillEvent) => void = () => {},
): Promise<DrillRun> {
  const events: DrillEvent[] = [];
  const request = { scenario: requireDrillScenario(id), run: 0, requiredReplicas };
  const recordEvent = (event: DrillEvent) => {
    events.push(event);
    onEvent(event);
  };
  const run = await runDrill(cluster.ctx, request, recordEvent, new AbortController().signal);
  expect(run.events.length).toBeGreaterThanOrEqual(events.length);
  expect(events.some((event) => event.kind === "fault")).toBe(true);
  return run;
}

/** Interrupts a drill at the first thing that it tells, which is its fault. */
export async function interruptDrillAtFault(cluster: LiveCluster, id: ScenarioId): Promise<void> {
  const controller = new AbortController();
  const request = { scenario: requireDrillScenario(id), run: 0, requiredReplicas: 0 };
  const abort = () => controller.abort(new VedetteError("enough"));
  await expect(runDrill(cluster.ctx, request, abort, controller.signal)).rejects.toThrow(/enough|not whole/);
  await cluster.speedUpSentinels();
}

/** Nothing of a drill is left: no keys, lease, hold or frozen process, and the user's one key is there. */
export async function expectDrillCleanedUp(cluster: LiveCluster): Promise<void> {
  const snapshot = await cluster.waitForConvergence();
  expect(snapshot.operation).toBeNull();
  for (const process of await cluster.runtime.inspect()) {
    expect(readFileSync(`/proc/${process.pid}/status`, "utf8")).not.toMatch(/^State:\s+T/m);
    expect(existsSync(cluster.runtime.paths.hold(process.node))).toBe(false);
  }
  await cluster.waitFor("all have the user's key only", ({ nodes }) =>
    nodes.every((status) => status.keys?.["db0"] === 1),
  );
  for (const node of cluster.listDataNodeIds())
    expect(await cluster.call(node, "GET", "user:1")).toBe("kept");
}
