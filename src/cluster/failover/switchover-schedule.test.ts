import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createScheduleFixture, SCHEDULED_TIME } from "../../../test/support/fixtures/switchover-schedule.ts";
import type { SwitchoverSchedule } from "../status/maintenance-status.ts";
import {
  describeActiveSchedule,
  SWITCHOVER_GRACE_MS,
  toSwitchoverScheduleJson,
} from "./switchover-schedule.ts";

const { snapshot } = buildDefaultCluster();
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

it("outputs the time in UTC", () => {
  const json = toSwitchoverScheduleJson(createScheduleFixture());
  expect(json.at).toBe("2026-01-02T04:00:00.000Z");
});
