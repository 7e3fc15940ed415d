import { expect, it } from "vitest";
import { createActivityReport } from "../../../../test/support/fixtures/activity-fixtures.ts";
import type { ActivityReport } from "../../../cluster/resources/node-activity-report.ts";
import { extendStreaks, listConditions, NO_STREAKS } from "./activity-policy.ts";

const OVERLOADED = createActivityReport();
const NORMAL = createActivityReport({ busyFraction: 0.05, latencyMs: 0.2 });
const repeat = (count: number, report: ActivityReport) => Array.from({ length: count }, () => report);
const decide = (samples: ActivityReport[], memory = { bufferBytes: 0, maxBytes: 0 }) =>
  listConditions(samples.reduce(extendStreaks, NO_STREAKS), samples.at(-1) ?? NORMAL, memory);

it("reports an overload that lasts, until two samples are normal", () => {
  expect(decide(repeat(5, OVERLOADED))).toEqual(["busy", "latency"]);
  expect(decide([...repeat(5, OVERLOADED), NORMAL])).toEqual(["busy", "latency"]);
  expect(decide([...repeat(5, OVERLOADED), NORMAL, NORMAL])).toEqual([]);
});

it("reports neither separate bursts nor one long command", () => {
  expect(decide([...repeat(4, OVERLOADED), NORMAL, NORMAL, ...repeat(4, OVERLOADED)])).toEqual([]);
  expect(decide([{ ...OVERLOADED, intervalMs: 60_000 }])).toEqual([]);
});

it("reports latency only if it was measured and the main thread explains it", () => {
  expect(decide(repeat(9, { ...OVERLOADED, busyFraction: 0.4 }))).toEqual(["latency"]);
  expect(decide(repeat(9, { ...NORMAL, latencyMs: 500 }))).toEqual([]);
  expect(decide(repeat(9, { ...OVERLOADED, latencyMs: null }))).toEqual(["busy"]);
});

it("reports many clients and large buffers at once", () => {
  expect(decide([{ ...NORMAL, clients: 8_001 }])).toEqual(["clients"]);
  expect(decide([NORMAL], { bufferBytes: 11e6, maxBytes: 100e6 })).toEqual(["buffers"]);
  expect(decide([NORMAL], { bufferBytes: 11e6, maxBytes: 0 })).toEqual([]);
});
