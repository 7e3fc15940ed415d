import { expect, it } from "vitest";
import { buildDefaultCluster, createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { buildHostsSnapshot } from "../../../test/support/fixtures/hosts-snapshot.ts";
import { listStopBlockers, mapStopTargets } from "./stop-blockers.ts";

const [MASTER, REPLICA, OTHER] = ["redis-master", "redis-slave-1", "redis-slave-2"];
const SENTINEL = "redis-sentinel-1";
const withMaster = (status = {}) => createClusterBuilder().master(MASTER, status);
const FENCED = { minReplicas: { toWrite: 1, good: 1 } };

it.each([
  ["the master of a healthy cluster", buildDefaultCluster(), [MASTER, SENTINEL]],
  ["a replica that is already down", withMaster().replica(REPLICA).down(OTHER).sentinels(3), [OTHER]],
  ["a replica during a pause", buildDefaultCluster().paused(), [REPLICA]],
  [
    "one of two replicas of a fenced master",
    withMaster(FENCED).replica(REPLICA).replica(OTHER).sentinels(3),
    [OTHER],
  ],
])("lets %s stop", (_, { topology, snapshot }, ids) => {
  expect(listStopBlockers(topology, snapshot, ids)).toEqual([]);
});

it.each([
  [/redis-slave-2 is down/, withMaster().replica(REPLICA).down(OTHER).sentinels(3), [REPLICA]],
  [/not in sync/, withMaster().replica(REPLICA).replica(OTHER, { link: "sync" }).sentinels(3), [MASTER]],
  [/is in progress/, buildDefaultCluster().operation("restart"), [REPLICA]],
  [/paused/, buildDefaultCluster().paused(), [MASTER]],
  [/no running replica/, withMaster().sentinels(3), [MASTER]],
  [/only 1 of 3 Sentinels could vote/, buildDefaultCluster(), [SENTINEL, "redis-sentinel-2"]],
  [/min-replicas-to-write/, withMaster(FENCED).replica(REPLICA).sentinels(3), [REPLICA]],
  [/min-replicas-to-write/, withMaster(FENCED).replica(REPLICA).sentinels(3), [MASTER]],
])("refuses with %s", (reason, { topology, snapshot }, ids) => {
  expect(listStopBlockers(topology, snapshot, ids).join("\n")).toMatch(reason);
});

it("lets no other host stop while one is lost", () => {
  const { topology, snapshot } = buildHostsSnapshot({ c: "lost" });
  const targets = mapStopTargets(topology, snapshot);
  const mayStop = (host: string) =>
    listStopBlockers(topology, snapshot, targets.get(host) ?? []).length === 0;
  expect(targets.get("b")).toHaveLength(2);
  expect(["a", "b", "c"].map(mayStop)).toEqual([false, false, true]);
});
