import { expect, it } from "vitest";
import { requireDrillScenario } from "../../../test/support/fixtures/drill-helpers.ts";
import type { Context } from "../../engine/context.ts";
import type { DrillObserver } from "./drill-observer.ts";
import { DrillStepRunner, type DrillStepPlan } from "./drill-step-runner.ts";
import type { FaultInjector } from "./fault-injector.ts";

const DOWN_AFTER_MS = 1_000;

/**
 * Simulates the `hang-short` drill, with signals that take `latencyMs` to reach the master. Returns how long
 * the master was frozen, in ms.
 */
async function measureShortHang(latencyMs: number): Promise<number> {
  let time = 0;
  const clock = { monotonic: () => time, sleep: async (ms: number) => void (time += ms) };
  const ctx = { clock, topology: { sentinel: { downAfterMs: DOWN_AFTER_MS } } } as unknown as Context;
  const plan = { steps: requireDrillScenario("hang-short").steps, before: { nodes: [], sentinels: [] } };
  const observer = { workload: { warmUp: async () => {} } } as unknown as DrillObserver;
  const signalTimes: number[] = [];
  const faults = {
    prepare: async () => {},
    apply: async () => void signalTimes.push((time += latencyMs)),
    // End the run here, because the recovery that follows needs a cluster.
    heal: () => Promise.reject(new Error("end of the steps")),
  } as unknown as FaultInjector;
  const { signal } = new AbortController();
  const runner = new DrillStepRunner(ctx, plan as unknown as DrillStepPlan, observer, faults, null, signal);
  await expect(runner.run()).rejects.toThrow("end of the steps");
  const [frozenAt = NaN, resumedAt = NaN] = signalTimes;
  return resumedAt - frozenAt;
}

it("does not lengthen the freeze of hang-short when signals are slow to arrive", async () => {
  expect(await measureShortHang(400)).toBe(await measureShortHang(0));
});
