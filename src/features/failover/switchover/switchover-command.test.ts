import { stripVTControlCharacters } from "node:util";
import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { planSwitchover } from "./plan-switchover.ts";
import type { SwitchoverResult } from "./switchover.ts";
import { renderSwitchoverResult, renderSwitchoverPlan, runSwitchoverCommand } from "./switchover-command.ts";
import { createColors, NO_COLORS } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";

const getGoldenPath = (name: string) =>
  new URL(`../../../../test/golden/${name}.txt`, import.meta.url).pathname;

const result: SwitchoverResult = {
  cluster: "mymaster",
  from: "redis-master",
  to: "redis-slave-2",
  promoted: "redis-slave-2",
  epoch: 1,
  epochBefore: 0,
  requestedAt: 0,
  coordinated: false,
  candidates: [],
  reason: null,
  pausedMs: 205.3,
  offset: 2047,
  demotionOffset: 2047,
  lost: 0,
  durationsMs: { caughtUp: 1.2, requested: 2, promoted: 199, propagated: 204 },
  totalMs: 1049,
};

it("shows the plan with the roles before and after", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const plan = planSwitchover(topology, snapshot, "redis-slave-2");
  if (plan === null) throw new Error("no plan");
  await expect(renderSwitchoverPlan("mymaster", plan, NO_COLORS)).toMatchFileSnapshot(
    getGoldenPath("switchover-plan"),
  );
});

it("shows how long writes were paused and that none was lost", async () => {
  await expect(renderSwitchoverResult(result, NO_COLORS)).toMatchFileSnapshot(getGoldenPath("switchover"));
  expect(stripVTControlCharacters(renderSwitchoverResult(result, createColors(true)))).toBe(
    renderSwitchoverResult(result, NO_COLORS),
  );
});

it("shows the phases of a coordinated failover", async () => {
  const durationsMs = { caughtUp: 2.1, requested: 0, promoted: 3.4, propagated: 18.2 };
  const text = renderSwitchoverResult(
    { ...result, coordinated: true, pausedMs: 20.3, durationsMs },
    NO_COLORS,
  );
  await expect(text).toMatchFileSnapshot(getGoldenPath("switchover-coordinated"));
});

it("does not claim zero lost writes if that could not be verified", () => {
  const text = renderSwitchoverResult({ ...result, lost: null, demotionOffset: 2061 }, NO_COLORS);
  expect(text).toContain("offset went from 2047 to 2061");
  expect(text).not.toContain("0 acknowledged writes lost");
});

it("refuses --dry-run with --if-due, which would run a real switchover", async () => {
  const invocation = { options: { ifDue: true, dryRun: true } } as Invocation;
  await expect(runSwitchoverCommand(invocation)).rejects.toThrow("cannot be combined with --dry-run");
});
