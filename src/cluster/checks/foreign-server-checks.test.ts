import { describe, expect, it } from "vitest";
import {
  createUnreachableStatus,
  buildDefaultCluster,
  createClusterBuilder,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { findStaleSentinelEntries } from "../../features/failover/plan-sentinel-reset.ts";
import { checkPreconditions } from "../preconditions/check-preconditions.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { canSentinelsReplaceMaster } from "../failover/failover-readiness.ts";
import type { RedisStatus } from "../snapshot.ts";
import type { Durability } from "../../config/settings/durability.ts";

type ClusterBuilder = ReturnType<typeof buildDefaultCluster>;

const listCodes = ({ topology, snapshot }: Pick<ClusterBuilder, "topology" | "snapshot">) =>
  evaluateFindings(topology, snapshot).map(({ code, severity }) => `${severity} ${code}`);
const getRefusalReason = ({ topology, snapshot }: ClusterBuilder, operation: "testFailover" | "switchover") =>
  checkPreconditions(
    topology,
    snapshot,
    operation === "switchover" ? { operation, to: null, lastMoveAt: null } : { operation },
  )?.reason;

it.each([
  [1, "warning", "the next failover would promote it first", /not a node of this cluster(:|, but)/],
  [100, "warning", "a failover may promote it", /not a node of this cluster(:|, but)/],
  [0, "info", "it is never promoted", undefined],
] as const)(
  "reports an unmanaged replica with priority %i and refuses a failover if it is promotable",
  (priority, severity, consequence, reason) => {
    const builder = buildDefaultCluster().foreignReplica({ priority });
    const found = evaluateFindings(builder.topology, builder.snapshot).filter(
      ({ code }) => code === "FOREIGN_REPLICA",
    );
    expect(found).toMatchObject([
      { severity, message: expect.stringContaining(`10.0.0.9:6379 replicates from`) },
    ]);
    expect(found[0]?.message).toContain(consequence);
    for (const operation of ["testFailover", "switchover"] as const)
      if (reason === undefined) expect(getRefusalReason(builder, operation)).toBeUndefined();
      else expect(getRefusalReason(builder, operation)).toMatch(reason);
  },
);

it("refuses a failover even if the unmanaged replica reports its link as down", () => {
  const builder = buildDefaultCluster().foreignReplica({ linkUp: false });
  for (const operation of ["testFailover", "switchover"] as const)
    expect(getRefusalReason(builder, operation)).toMatch(
      /10.0.0.9:6379 is not a node of this cluster, but the Sentinels may promote it/,
    );
  expect(canSentinelsReplaceMaster(builder.topology, builder.snapshot, "redis-master")).toBe(false);
});

it("reports an unmanaged replica that is down as a stale entry", () => {
  const builder = buildDefaultCluster().foreignReplica({
    linkUp: false,
    flags: ["slave", "s_down", "disconnected"],
  });
  expect(listCodes(builder)).toContain("warning SENTINEL_STALE_ENTRY");
  expect(listCodes(builder).join()).not.toContain("FOREIGN_REPLICA");
});

it.each([
  ["replicates from the master", {}, "info ADOPTING"],
  ["has not been polled since a failover", { linkUp: false, runId: null }, "info ADOPTING"],
  ["does not replicate", { linkUp: false }, "warning ADOPTING"],
  ["is down", { linkUp: false, runId: null, flags: ["slave", "s_down", "disconnected"] }, "warning ADOPTING"],
])("reports only ADOPTING, not a stale entry, for an adopted server that %s", (_, entry, expected) => {
  const { topology, snapshot } = buildDefaultCluster().foreignReplica(entry);
  const externalMaster = { host: "10.0.0.9", port: 6379, isSynced: true };
  const found = listCodes({ topology, snapshot: { ...snapshot, externalMaster } });
  expect(found.filter((code) => code !== "info ONE_HOST")).toEqual([expected]);
});

it("does not advise stopping an adopted server while the cluster's master is down", () => {
  const { topology, snapshot } = createClusterBuilder()
    .master("redis-master", createUnreachableStatus("down"))
    .replica("redis-slave-1")
    .sentinels(3);
  const externalMaster = { host: "10.0.0.9", port: 6379, isSynced: true };
  const findings = evaluateFindings(topology, { ...snapshot, externalMaster });
  expect(findings.find(({ code }) => code === "ADOPTING")?.action).toMatch(/^keep that server/);
});

it("advises neither a rotation nor a forced master while the adopted server is the master", () => {
  const { topology, snapshot } = buildDefaultCluster().foreignReplica();
  const externalMaster = { host: "10.0.0.8", port: 6379, isSynced: true };
  const findings = evaluateFindings(
    { ...topology, security: { ...topology.security, auth: "acl" } },
    {
      ...snapshot,
      externalMaster,
      master: { ...snapshot.master!, ...externalMaster, node: null },
      nodes: snapshot.nodes.map((node) => ({ ...node, ...createUnreachableStatus("waiting") })),
    },
  );
  const getAction = (code: string) => findings.find((each) => each.code === code)?.action;
  expect(getAction("FOREIGN_REPLICA")).toContain("replica-priority 0");
  expect(getAction("NODE_WAITING")).toContain("adopt --commit");
});

it("treats a replication client without a port as harmless", () => {
  const builder = buildDefaultCluster().foreignReplica({
    port: 0,
    linkUp: false,
    flags: ["slave", "s_down", "disconnected"],
  });
  expect(listCodes(builder)).toContain("info FOREIGN_REPLICA");
  expect(listCodes(builder).join()).not.toContain("SENTINEL_STALE_ENTRY");
  expect(getRefusalReason(builder, "testFailover")).toBeUndefined();
  expect(findStaleSentinelEntries(builder.topology, builder.snapshot)[0]?.entries).toEqual([
    "a replication client at 10.0.0.9 (no listening port)",
  ]);
});

it("reports a live unmanaged Sentinel once, and a dead one as a stale entry", () => {
  const unmanaged = { host: "10.0.0.9", port: 26379 };
  const listWarnings = (up: boolean) => {
    const { topology, snapshot } = buildDefaultCluster();
    const sentinels = snapshot.sentinels.map((sentinel) => ({
      ...sentinel,
      otherSentinels: 3,
      peers: [...sentinel.peers, { ...unmanaged, up, lastPingReplyMs: 0 }],
    }));
    return evaluateFindings(topology, { ...snapshot, sentinels }).filter(
      ({ severity }) => severity === "warning",
    );
  };
  expect(listWarnings(true)).toMatchObject([{ code: "FOREIGN_SENTINEL", node: null }]);
  expect(listWarnings(false).map(({ code }) => code)).toEqual(["SENTINEL_STALE_ENTRY"]);
});

it("allows a switchover from an unmanaged master to a managed replica", () => {
  const builder = buildDefaultCluster().reportedMaster({ host: "10.0.0.9", port: 6379, node: null });
  const { topology } = builder;
  const nodes = builder.snapshot.nodes.map((node) => ({
    ...node,
    role: "replica" as const,
    link: "up" as const,
    priority: 100,
    replicaOf: { host: "10.0.0.9", port: 6379 },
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
  const sentinels = builder.snapshot.sentinels.map((each) => ({ ...each, masterNode: null, replicas }));
  const snapshot = { ...builder.snapshot, nodes, sentinels };
  expect(evaluateFindings(topology, snapshot)[0]).toMatchObject({
    code: "MASTER_UNKNOWN",
    action: "vedette switchover --to redis-master",
  });
  expect(
    checkPreconditions(topology, snapshot, {
      operation: "switchover",
      to: "redis-slave-1",
      lastMoveAt: null,
    }),
  ).toBeNull();
  expect(checkPreconditions(topology, snapshot, { operation: "testFailover" })?.reason).toContain(
    "which is not a node of this cluster",
  );
});

describe("replicas that count toward the durability level", () => {
  const NODE_LINK = { host: "127.0.0.1", port: 6380, offset: 500, lagSeconds: 0 };
  const FOREIGN_LINK = { ...NODE_LINK, host: "10.0.0.9", port: 6379 };
  const buildCluster = (durability: Durability, link: object, replica: Partial<RedisStatus> = {}) => {
    const { topology, snapshot } = createClusterBuilder()
      .master("redis-master", { replicaLinks: [NODE_LINK, { ...FOREIGN_LINK, ...link }] })
      .replica("redis-slave-1")
      .replica("redis-slave-2", replica)
      .sentinels(3);
    return { topology: { ...topology, durability }, snapshot };
  };
  const listErrors = ({ topology, snapshot }: ReturnType<typeof buildCluster>) =>
    evaluateFindings(topology, snapshot).filter(({ severity }) => severity === "error");

  it.each([
    ["a server that no Sentinel lists", {}, "10.0.0.9:6379"],
    ["a tool without a port", { port: 0 }, "a tool on 10.0.0.9"],
    ["a server that announces a replica's address", NODE_LINK, "the address of redis-slave-1"],
    ["a server that announces the master's address", { host: "127.0.0.1" }, "the address of redis-master"],
  ])("reports %s as an error, except with durability: async", (_, link, name) => {
    for (const durability of ["fenced", "confirmed"] as const)
      expect(listErrors(buildCluster(durability, link))).toMatchObject([
        { code: "FOREIGN_REPLICA", message: expect.stringContaining(name) },
      ]);
    expect(listErrors(buildCluster("async", link))).toEqual([]);
  });

  it.each([
    ["Vedette's backlog reader", { ...NODE_LINK, offset: 0 }],
    ["redis-cli --replica, which stops acknowledging", { port: 0, offset: 0, lagSeconds: 11 }],
    ["the dead connection of a node that has reconnected", { ...NODE_LINK, lagSeconds: 11 }],
  ])("reports no error for %s", (_, link) => {
    expect(listErrors(buildCluster("confirmed", link))).toEqual([]);
  });

  it("advises committing for an adopted server, and still allows a switchover", () => {
    const { topology, snapshot } = buildCluster("confirmed", {});
    const adopting = { ...snapshot, externalMaster: { host: "10.0.0.9", port: 6379, isSynced: true } };
    expect(listErrors({ topology, snapshot: adopting })[0]?.action).toContain("vedette adopt --commit");
    const switchover = { operation: "switchover", to: null, lastMoveAt: null } as const;
    expect(checkPreconditions(topology, adopting, switchover)).toBeNull();
  });

  it("reports a node with priority 0 as an error with durability: confirmed, unless it is starting", () => {
    const link = { ...NODE_LINK, port: 6381 };
    expect(listErrors(buildCluster("confirmed", link, { priority: 0 }))).toMatchObject([
      { code: "REPLICA_NOT_PROMOTABLE", node: "redis-slave-2" },
    ]);
    expect(listErrors(buildCluster("fenced", link, { priority: 0 }))).toEqual([]);
    const persistence = { aofEnabled: false, lastSaveOk: true, lastAofWriteOk: true, lastAofRewriteOk: true };
    expect(listErrors(buildCluster("confirmed", link, { priority: 0, persistence }))).toEqual([]);
  });
});
