import { expect, test } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { needsIntervention } from "./restart.ts";

test("needs no intervention for a slow Sentinel or a node that the supervisor will restart", () => {
  const createCluster = () =>
    createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(2);
  expect(needsIntervention(createCluster().sentinelDown("late", { pid: 812 }).snapshot)).toBe(false);
  const { snapshot } = createCluster().sentinelDown("gone", { pid: null, shouldRun: true });
  expect(needsIntervention({ ...snapshot, supervisor: { ...snapshot.supervisor, running: true } })).toBe(
    false,
  );
  expect(needsIntervention({ ...snapshot, supervisor: { ...snapshot.supervisor, running: false } })).toBe(
    true,
  );
  const stopped = createCluster().sentinelDown("gone", { pid: null, shouldRun: false });
  expect(needsIntervention(stopped.snapshot)).toBe(true);
});
