import { expect, it } from "vitest";
import { createActivityReport } from "../../../test/support/fixtures/activity-fixtures.ts";
import { buildDefaultCluster, FIXTURE_NOW } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Topology } from "../../config/topology.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { ActivityCondition, ActivityReport } from "../resources/node-activity-report.ts";

function evaluate(
  conditions: ActivityCondition[],
  report: Partial<ActivityReport> = {},
  overrides: Partial<Topology> = {},
) {
  const { topology, snapshot } = buildDefaultCluster();
  const masterActivity = { conditions, report: createActivityReport(report) };
  return evaluateFindings({ ...topology, ...overrides }, { ...snapshot, masterActivity }).filter(
    ({ code }) => code === "MAIN_THREAD_BUSY" || code === "LATENCY_HIGH",
  );
}

it("reports one finding that names the command and the client", () => {
  expect(evaluate(["busy", "latency"])).toMatchObject([
    {
      code: "MAIN_THREAD_BUSY",
      message:
        "the main thread of redis-master is 98% busy, and a request waits 47 ms; KEYS takes 95% (475 calls/s of 2 ms); " +
        "KEYS likely comes from report-* (user app, 30 connections from 10.0.0.5)",
      action: expect.stringContaining("ss -tnp src 10.0.0.5:50412"),
    },
  ]);
  expect(evaluate(["latency"])).toMatchObject([{ code: "LATENCY_HIGH" }]);
});

it("names no client and no cure if most of the time is unexplained", () => {
  const [keys] = createActivityReport().commands;
  const [finding] = evaluate(["busy"], { unexplainedFraction: 0.9, commands: [{ ...keys!, share: 0.08 }] });
  expect(finding?.message).toMatch(
    /47 ms; the cause is unknown: no command or counter of the server explains 90%$/,
  );
  expect(finding?.action).toMatch(/^no cure is known/);
});

it("finds the client's pod on Kubernetes", () => {
  expect(evaluate(["busy"], {}, { runtime: "kubernetes" })[0]?.action).toContain("status.podIP=10.0.0.5");
});

it("ignores an old report, that of a former master, and one about connections", () => {
  expect(evaluate(["busy"], { time: FIXTURE_NOW - 100_000 })).toEqual([]);
  expect(evaluate(["busy"], { node: "redis-slave-1" })).toEqual([]);
  expect(evaluate(["clients", "buffers"])).toEqual([]);
});
