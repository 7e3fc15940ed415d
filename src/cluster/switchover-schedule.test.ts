import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../test/support/cluster-builder.ts";
import { readDocumentedFields } from "../../test/support/documented-fields.ts";
import { createScheduleFixture, SCHEDULED_TIME } from "../../test/support/switchover-schedule.ts";
import { evaluateFindings } from "./evaluate-findings.ts";
import type { SwitchoverSchedule } from "./maintenance-status.ts";
import type { Snapshot } from "./snapshot.ts";
import {
  describeActiveSchedule,
  SWITCHOVER_GRACE_MS,
  toSwitchoverScheduleJson,
} from "./switchover-schedule.ts";

const { topology, snapshot } = buildDefaultCluster();
const NAME = "switchover from redis-master to redis-slave-2 at 2026-01-02T05:00:00+01:00";

it.each<[Partial<SwitchoverSchedule>, number, string]>([
  [{}, -1, ""],
  [{}, 0, "; it is due"],
  [{ error: "no quorum" }, 0, "; it is due, but was refused: no quorum"],
  [{}, SWITCHOVER_GRACE_MS + 1, "; it was missed and will not run"],
  [{ state: "running" }, 0, "; it has started"],
])("describes the schedule %j at %i ms after its time", (overrides, lateMs, suffix) => {
  const switchoverSchedule = createScheduleFixture(overrides);
  expect(
    describeActiveSchedule({ ...snapshot, switchoverSchedule, observedAt: SCHEDULED_TIME + lateMs }),
  ).toBe(`${NAME}, scheduled by ann (new kernel)${suffix}`);
});

function findScheduleFinding(state: SwitchoverSchedule["state"], overrides: Partial<Snapshot> = {}) {
  const switchoverSchedule = createScheduleFixture({ state, error: "no quorum" });
  return evaluateFindings(topology, { ...snapshot, switchoverSchedule, ...overrides }).find(
    ({ code }) => code === "SCHEDULED_SWITCHOVER_FAILED",
  );
}

it("warns about a dropped or failed schedule, but not about an active one", () => {
  expect([findScheduleFinding("pending"), findScheduleFinding("running")]).toEqual([undefined, undefined]);
  expect([findScheduleFinding("dropped"), findScheduleFinding("failed")]).toMatchObject([
    { severity: "warning", message: `the ${NAME} was dropped: no quorum; redis-master is the master` },
    { severity: "warning", message: `the ${NAME} failed: no quorum; redis-master is the master` },
  ]);
});

it("lowers the warning to info once the master has changed, but not while the master is unknown", () => {
  expect(findScheduleFinding("dropped", { epoch: 99 })?.severity).toBe("info");
  expect(findScheduleFinding("dropped", { master: null, epoch: null })?.severity).toBe("warning");
});

it("says that the old master is the master only if it has that role now", () => {
  const master = { node: "redis-slave-1", host: "h", port: 1 };
  expect(findScheduleFinding("dropped", { epoch: 2 })?.message).toContain("redis-master is the master");
  expect(findScheduleFinding("dropped", { epoch: 1, master })?.message).toMatch(/no quorum$/);
});

it("outputs the documented fields, with the time in UTC", () => {
  const json = toSwitchoverScheduleJson(createScheduleFixture());
  expect(json.at).toBe("2026-01-02T04:00:00.000Z");
  expect(readDocumentedFields("switchover --at")).toEqual(
    Object.keys(json).map((key) => `scheduledSwitchover.${key}`),
  );
});
