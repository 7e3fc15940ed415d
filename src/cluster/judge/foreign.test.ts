import { expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { staleOf } from "../../operations/plans/plan-reset.ts";
import { can } from "../can.ts";
import { findings } from "../findings.ts";
import { replaceable } from "../replaceable.ts";

type Built = ReturnType<typeof seedCluster>;

const codes = ({ topology, snapshot }: Pick<Built, "topology" | "snapshot">) =>
  findings(topology, snapshot).map(({ code, severity }) => `${severity} ${code}`);
const refusal = ({ topology, snapshot }: Built, operation: "testFailover" | "switchover") =>
  can(
    topology,
    snapshot,
    operation === "switchover" ? { operation, to: null, lastMoveAt: null } : { operation },
  )?.reason;

it.each([
  [1, "warning", "the next failover would promote it first", /not yours/],
  [100, "warning", "a failover may promote it", /not yours/],
  [0, "info", "it is never promoted", undefined],
] as const)("a server that copies the master with priority %i", (priority, severity, fate, reason) => {
  const built = seedCluster().stranger({ priority });
  const found = findings(built.topology, built.snapshot).filter(({ code }) => code === "FOREIGN_REPLICA");
  expect(found).toMatchObject([{ severity, message: expect.stringContaining(`10.0.0.9:6379 copies`) }]);
  expect(found[0]?.message).toContain(fate);
  for (const operation of ["testFailover", "switchover"] as const)
    if (reason === undefined) expect(refusal(built, operation)).toBeUndefined();
    else expect(refusal(built, operation)).toMatch(reason);
});

it("one that says that its link is down may be promoted all the same, so nobody asks for a failover", () => {
  const built = seedCluster().stranger({ linkUp: false });
  for (const operation of ["testFailover", "switchover"] as const)
    expect(refusal(built, operation)).toMatch(/10.0.0.9:6379 is not yours, and the Sentinels may promote it/);
  expect(replaceable(built.topology, built.snapshot, "redis-master")).toBe(false);
});

it("that has gone is an entry to be forgotten, which a Sentinel does not find again", () => {
  const built = seedCluster().stranger({ linkUp: false, flags: ["slave", "s_down", "disconnected"] });
  expect(codes(built)).toContain("warning SENTINEL_STALE_ENTRY");
  expect(codes(built).join()).not.toContain("FOREIGN_REPLICA");
});

it.each([
  ["copies the master", {}, "info ADOPTING"],
  ["was not asked since a failover", { linkUp: false, runId: null }, "info ADOPTING"],
  ["copies nobody", { linkUp: false }, "warning ADOPTING"],
  [
    "has ended",
    { linkUp: false, runId: null, flags: ["slave", "s_down", "disconnected"] },
    "warning ADOPTING",
  ],
])("one that is adopted and %s is nothing to be forgotten by a reset", (_, seen, told) => {
  const { topology, snapshot } = seedCluster().stranger(seen);
  const guest = { host: "10.0.0.9", port: 6379, copied: true };
  const found = codes({ topology, snapshot: { ...snapshot, guest } });
  expect(found.filter((code) => code !== "info ONE_HOST")).toEqual([told]);
});

it("a program without a port is harmless, as long as it copies and after it has gone", () => {
  const built = seedCluster().stranger({
    port: 0,
    linkUp: false,
    flags: ["slave", "s_down", "disconnected"],
  });
  expect(codes(built)).toContain("info FOREIGN_REPLICA");
  expect(codes(built).join()).not.toContain("SENTINEL_STALE_ENTRY");
  expect(refusal(built, "testFailover")).toBeUndefined();
  expect(staleOf(built.topology, built.snapshot)[0]?.entries).toEqual(["a copy without a port at 10.0.0.9"]);
});

it("a Sentinel that is none of ours and lives is told of once; a reset would find it again", () => {
  const ghost = { host: "10.0.0.9", port: 26379 };
  const watched = (up: boolean) => {
    const { topology, snapshot } = seedCluster();
    const sentinels = snapshot.sentinels.map((each) => ({
      ...each,
      otherSentinels: 3,
      peers: [...each.peers, { ...ghost, up, silentMs: 0 }],
    }));
    return findings(topology, { ...snapshot, sentinels }).filter(({ severity }) => severity === "warning");
  };
  expect(watched(true)).toMatchObject([{ code: "FOREIGN_SENTINEL", node: null }]);
  expect(watched(false).map(({ code }) => code)).toEqual(["SENTINEL_STALE_ENTRY"]);
});

it("one that has become master can be left for the best of ours", () => {
  const built = seedCluster().names({ host: "10.0.0.9", port: 6379, node: null });
  const { topology } = built;
  const nodes = built.snapshot.nodes.map((each) => ({
    ...each,
    role: "replica" as const,
    link: "up" as const,
    priority: 100,
    follows: { host: "10.0.0.9", port: 6379 },
  }));
  const replicas = nodes.map(({ host, port }) => ({
    host,
    port,
    flags: ["slave"],
    linkUp: true,
    priority: 100,
    offset: 0,
    runId: null,
  }));
  const sentinels = built.snapshot.sentinels.map((each) => ({ ...each, masterNode: null, replicas }));
  const snapshot = { ...built.snapshot, nodes, sentinels };
  expect(findings(topology, snapshot)[0]).toMatchObject({
    code: "MASTER_UNKNOWN",
    action: "vedette switchover --to redis-master",
  });
  expect(
    can(topology, snapshot, { operation: "switchover", to: "redis-slave-1", lastMoveAt: null }),
  ).toBeNull();
  expect(can(topology, snapshot, { operation: "testFailover" })?.reason).toContain("no node of this cluster");
});
