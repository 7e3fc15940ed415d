import { existsSync, readFileSync } from "node:fs";
import { expect } from "vitest";
import { VedetteError } from "../../src/base/errors.ts";
import { runDrill } from "../../src/features/drills/run-drill.ts";
import type { DrillEvent, DrillRunResult } from "../../src/features/drills/drill-results.ts";
import type { DrillScenario, DrillScenarioId } from "../../src/features/drills/drill-scenario.ts";
import { findDrillScenario } from "../../src/features/drills/drill-scenarios.ts";
import type { LiveCluster } from "./live-cluster.ts";

/** Returns the drill scenario with this ID, or throws if there is none. */
export function requireDrillScenario(id: DrillScenarioId): DrillScenario {
  const scenario = findDrillScenario(id);
  if (scenario === null) throw new Error(`unknown scenario ${id}`);
  return scenario;
}

/** Runs a drill scenario once, asserts that it injected its fault, and returns the result. */
export async function runDrillScenario(
  cluster: LiveCluster,
  id: DrillScenarioId,
  requiredReplicas = 0,
  onEvent: (event: DrillEvent) => void = () => {},
): Promise<DrillRunResult> {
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

/** Starts a drill, aborts it at its first event (the fault injection), and asserts that it rejects. */
export async function interruptDrillAtFault(cluster: LiveCluster, id: DrillScenarioId): Promise<void> {
  const controller = new AbortController();
  const request = { scenario: requireDrillScenario(id), run: 0, requiredReplicas: 0 };
  const abort = () => controller.abort(new VedetteError("interrupted by the test"));
  await expect(runDrill(cluster.ctx, request, abort, controller.signal)).rejects.toThrow(
    /interrupted by the test|the cluster is not healthy/,
  );
  await cluster.speedUpSentinels();
}

/**
 * Asserts that a drill left no keys, lease, restart hold or frozen process behind, and that every node still
 * has the user's key `user:1`.
 */
export async function expectDrillCleanedUp(cluster: LiveCluster): Promise<void> {
  const snapshot = await cluster.waitForConvergence();
  expect(snapshot.operation).toBeNull();
  for (const process of await cluster.runtime.nodes.inspect()) {
    expect(readFileSync(`/proc/${process.pid}/status`, "utf8")).not.toMatch(/^State:\s+T/m);
    expect(existsSync(cluster.runtime.paths.hold(process.node))).toBe(false);
  }
  await cluster.waitFor("every node has only the user's key", ({ nodes }) =>
    nodes.every((status) => status.keys?.["db0"] === 1),
  );
  for (const node of cluster.listDataNodeIds())
    expect(await cluster.call(node, "GET", "user:1")).toBe("kept");
}
