import { describe, expect, it } from "vitest";
import {
  buildStandbyCluster,
  PARKED_STATUS,
  createClusterBuilder,
  createUnreachableStatus,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { computeRoleLabels, moveMasterLabel } from "./role-labels.ts";
import type { RedisStatus, Snapshot } from "../snapshot.ts";

type Labels = (string | null)[];

const toMap = (labels: Labels) => new Map(labels.map((label, index) => [`redis-${index}`, label]));
const compute = (snapshot: Snapshot, labels: Labels) => [
  ...computeRoleLabels(snapshot, toMap(labels)).values(),
];

const UNREACHABLE = createUnreachableStatus("unreachable");
const REJECTS_PASSWORD = { ...UNREACHABLE, authError: true };
const LABELED: Labels = ["master", "replica", "replica"];

/** Observes a cluster whose master is redis-0. Without `hasSentinels`, no Sentinel replies. */
function observe([first, second, third]: Partial<RedisStatus>[], hasSentinels = true): Snapshot {
  const cluster = createClusterBuilder()
    .master("redis-0", first)
    .replica("redis-1", second)
    .replica("redis-2", third);
  if (hasSentinels) return cluster.sentinels(3).snapshot;
  for (const id of ["sentinel-0", "sentinel-1", "sentinel-2"]) cluster.sentinelDown(id);
  return cluster.reportedMaster(null).snapshot;
}

/** Makes the first `count` Sentinels report all replicas as down, and the others as up. */
function reportReplicasDown(snapshot: Snapshot, count: number): Snapshot {
  const sentinels = snapshot.sentinels.map((sentinel, index) => ({
    ...sentinel,
    replicas: sentinel.replicas.map((replica) => ({ ...replica, flags: index < count ? ["s_down"] : [] })),
  }));
  return { ...snapshot, sentinels };
}

describe("computeRoleLabels", () => {
  it("labels a standby's node whose link is down, which leaves the choice to its readiness", () => {
    const { snapshot } = buildStandbyCluster({}, PARKED_STATUS);
    expect(computeRoleLabels(snapshot, new Map([["redis-2", null]])).get("redis-2")).toBe("replica");
  });

  it.each([
    ["the cluster is healthy", observe([])],
    ["the master is still fenced", observe([{ fenced: true }])],
    ["no Sentinel replies but the replicas follow the master", observe([], false)],
  ])("labels new pods if %s", (_, snapshot) => {
    expect(compute(snapshot, [null, null, null])).toEqual(LABELED);
  });

  it.each([
    [
      "all servers reject the password",
      observe([REJECTS_PASSWORD, REJECTS_PASSWORD, REJECTS_PASSWORD], false),
    ],
    ["only the master replies", observe([{}, UNREACHABLE, UNREACHABLE], false)],
    ["only the Sentinels reply", reportReplicasDown(observe([UNREACHABLE, UNREACHABLE, UNREACHABLE]), 0)],
  ])("neither removes nor adds a label if %s", (_, snapshot) => {
    expect(compute(snapshot, LABELED)).toEqual(LABELED);
    expect(compute(snapshot, [null, null, null])).toEqual([null, null, null]);
  });

  it.each([
    ["is down", createUnreachableStatus("down")],
    ["reports the replica role", { role: "replica", link: "down" } as const],
  ])("removes the master label from a node that %s", (_, status) => {
    expect(compute(observe([status], false), LABELED)).toEqual([null, "replica", "replica"]);
  });

  it.each([
    ["is unreachable", UNREACHABLE],
    ["still reports the master role", { role: "master", link: null } as const],
  ])("moves the label to the confirmed master if its predecessor %s", (_, status) => {
    expect(compute(observe([{}, status]), ["replica", "master", "replica"])).toEqual([
      "master",
      null,
      "replica",
    ]);
  });

  it("leaves the master label on one pod at most if no master is confirmed", () => {
    const twoMasters = ["master", "master", null];
    const unreachable = [UNREACHABLE, UNREACHABLE, UNREACHABLE];
    expect(compute(observe(unreachable), twoMasters)).toEqual(["master", null, null]);
    expect(compute(observe(unreachable, false), twoMasters)).toEqual([null, null, null]);
  });

  it.each([
    [1, "replica"],
    [2, null],
  ])("if %i of 3 Sentinels report an unreachable replica as down, its label is %s", (count, label) => {
    expect(compute(reportReplicasDown(observe([{}, UNREACHABLE]), count), LABELED)).toEqual([
      "master",
      label,
      "replica",
    ]);
  });
});

it("moves only the master label after a failover", () => {
  expect([...moveMasterLabel("redis-1", toMap(LABELED)).values()]).toEqual([null, "master", "replica"]);
});
