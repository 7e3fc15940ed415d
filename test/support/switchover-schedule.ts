import type { SwitchoverSchedule } from "../../src/cluster/maintenance-status.ts";
import { buildDefaultCluster } from "./cluster-builder.ts";

/** The time of the fixture schedule, about an hour after `FIXTURE_NOW`, in Unix ms. */
export const SCHEDULED_TIME = Date.parse("2026-01-02T05:00:00+01:00");

/** Creates a pending switchover from the master of `buildDefaultCluster` to `redis-slave-2`. */
export function createScheduleFixture(overrides: Partial<SwitchoverSchedule> = {}): SwitchoverSchedule {
  return {
    id: "first",
    at: { time: SCHEDULED_TIME, utcOffsetMinutes: 60 },
    from: "redis-master",
    epoch: buildDefaultCluster().snapshot.epoch,
    to: "redis-slave-2",
    reason: "new kernel",
    by: "ann",
    state: "pending",
    error: null,
    ...overrides,
  };
}
