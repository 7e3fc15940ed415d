import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  createAuxServiceStatus,
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../../test/support/fixtures/cluster-builder.ts";
import { FINDING_CODES } from "../../../cluster/finding-codes/finding-table.ts";
import { isHealthy, type Finding } from "../../../cluster/finding.ts";
import { evaluateFindings } from "../../../cluster/evaluate-findings.ts";
import { buildHealthChecks } from "./health-checks.ts";

type ClusterBuilder = ReturnType<typeof createClusterBuilder>;

function getChecks(builder: ClusterBuilder) {
  const { topology, snapshot } = builder;
  return buildHealthChecks(topology, snapshot, evaluateFindings(topology, snapshot), builder.availability);
}

const listFailedChecks = (builder: ClusterBuilder) =>
  getChecks(builder)
    .filter(({ ok }) => !ok)
    .map(({ check }) => check);

describe("health checks", () => {
  it("fails a check for every finding code, even for components that are not configured", () => {
    const { topology, snapshot, availability } = buildDefaultCluster();
    const unreported = FINDING_CODES.filter((code) => {
      const warning: Finding = {
        code,
        severity: "warning",
        node: "redis-master",
        message: "",
        action: "",
        remedy: [],
      };
      return !buildHealthChecks(topology, snapshot, [warning], availability).some(
        ({ ok, detail }) => !ok && detail.includes(code),
      );
    });
    expect(unreported).toEqual([]);
  });

  it("passes one check per component on a healthy cluster", () => {
    expect(listFailedChecks(buildDefaultCluster())).toEqual([]);
    expect(getChecks(buildDefaultCluster()).map(({ check }) => check)).toEqual([
      "writes",
      "discovery",
      "failover",
      "master",
      "redis-master",
      "redis-slave-1",
      "redis-slave-2",
      "redis-slave-3",
      "redis-sentinel-1",
      "redis-sentinel-2",
      "redis-sentinel-3",
      "sentinels",
      "quorum",
      "persistence",
      "memory",
      "versions",
      "supervisor",
    ]);
  });

  it("passes the checks of writes and the master when no Sentinel is up", () => {
    const builder = createClusterBuilder()
      .master("redis-master")
      .sentinelDown("redis-sentinel-1")
      .reportedMaster(null);
    expect(listFailedChecks(builder)).toEqual([
      "discovery",
      "failover",
      "redis-sentinel-1",
      "sentinels",
      "quorum",
    ]);
  });

  it("returns only the three answers and one cause for a cluster that was not started", () => {
    const builder = createClusterBuilder()
      .down("redis-master", { shouldRun: false })
      .sentinelDown("redis-sentinel-1", { shouldRun: false });
    expect(getChecks(builder)).toEqual([
      ...["writes", "discovery", "failover"].map((check) => ({
        check,
        ok: false,
        detail: expect.any(String),
      })),
      { check: "cluster", ok: false, detail: expect.stringContaining("NOT_STARTED") },
    ]);
  });

  it.each([false, null])("fails without any finding if the answer for writes is %s", (ok) => {
    const { topology, snapshot, availability } = buildDefaultCluster();
    const writes = { ...availability.writes, ok, reason: "paused" };
    const checks = buildHealthChecks(topology, snapshot, [], { ...availability, writes });
    expect(checks.filter((check) => !check.ok).map(({ check }) => check)).toEqual(["writes"]);
  });

  it("passes if failover is unavailable because of a pause or a topology without replicas", () => {
    expect(listFailedChecks(buildDefaultCluster().paused())).toEqual([]);
    expect(listFailedChecks(createClusterBuilder().master("redis-master").sentinels(3))).toEqual([]);
  });

  it("does not count the console as a monitoring service", () => {
    const { topology, snapshot, availability } = buildDefaultCluster();
    const auxServices = [createAuxServiceStatus({ node: "redis-console", kind: "console" })];
    const checks = buildHealthChecks(topology, { ...snapshot, auxServices }, [], availability);
    expect(checks.map(({ check }) => check)).not.toContain("monitoring");
  });

  it("counts the services that are not installed separately", () => {
    const { topology, snapshot, availability } = buildDefaultCluster();
    const grafana = { kind: "grafana", state: "stopped", unavailableReason: "not found" } as const;
    const auxServices = [createAuxServiceStatus(), createAuxServiceStatus(grafana)];
    const checks = buildHealthChecks(topology, { ...snapshot, auxServices }, [], availability);
    expect(Object.values(checks.find(({ check }) => check === "monitoring") ?? {})).toContain(
      "1 of 1 services running, 1 not installed",
    );
  });

  it("fails for a replica that rejects the password, is loading, lags or cannot save", () => {
    const listFailuresForReplica = (status: Parameters<ClusterBuilder["replica"]>[1]) =>
      listFailedChecks(
        createClusterBuilder().master("redis-master").replica("redis-slave-1", status).sentinels(3),
      );
    expect(
      listFailuresForReplica({
        ...createUnreachableStatus("unreachable", "NOAUTH Authentication required."),
        authError: true,
      }),
    ).toEqual(["failover", "redis-slave-1"]);
    expect(listFailuresForReplica({ state: "loading" })).toEqual(["failover", "redis-slave-1"]);
    expect(listFailuresForReplica({ lagBytes: 20e6 })).toEqual(["redis-slave-1"]);
    const persistence = { aofEnabled: true, lastSaveOk: false, lastAofWriteOk: true, lastAofRewriteOk: true };
    expect(listFailuresForReplica({ persistence })).toEqual(["persistence"]);
  });

  it("fails a check if and only if there is a warning or an error, for any cluster state", async () => {
    const state = fc.constantFrom("up", "waiting", "loading", "unreachable", "down");
    const node = fc.record({
      state,
      role: fc.constantFrom("master", "replica"),
      link: fc.constantFrom("up", "sync", "down"),
      fenced: fc.boolean(),
      isInBackoff: fc.boolean(),
      shouldRun: fc.boolean(),
      authError: fc.boolean(),
      priority: fc.constantFrom(0, 100),
      lagBytes: fc.constantFrom(null, 0, 20e6),
      replicaOf: fc.constantFrom(null, { host: "127.0.0.1", port: 6379 }, { host: "127.0.0.1", port: 6380 }),
      version: fc.constantFrom("7.0.15", "7.2.4"),
    });
    const sentinel = fc.record({
      up: fc.boolean(),
      at: fc.constantFrom(null, 6379, 6380, 9999),
      epoch: fc.constantFrom(null, 0, 1),
      tilt: fc.boolean(),
      flags: fc.subarray(["s_down", "o_down", "failover_in_progress"]),
      quorumOk: fc.constantFrom(null, true, false),
      pid: fc.constantFrom(null, 800),
    });
    const clusterState = fc.record({
      nodes: fc.array(node, { minLength: 1, maxLength: 3 }),
      sentinels: fc.array(sentinel, { minLength: 1, maxLength: 3 }),
      supervisor: fc.boolean(),
    });
    let unhealthy = 0;
    await fc.assert(
      fc.property(clusterState, ({ nodes, sentinels, supervisor }) => {
        const builder = createClusterBuilder().supervisor({ running: supervisor });
        for (const [index, { role, link, ...status }] of nodes.entries()) {
          const isResponding = status.state === "up" || status.state === "loading";
          const emptyStatus = createUnreachableStatus(status.state);
          const name = `redis-${index}`;
          if (!isResponding) builder.down(name, { ...status, ...emptyStatus, fenced: false });
          else if (role === "master") builder.master(name, status);
          else builder.replica(name, { ...status, link, fenced: false });
        }
        for (const [index, { at: port, ...status }] of sentinels.entries()) {
          const master = port === null ? null : { host: "127.0.0.1", port };
          if (status.up) builder.sentinel(`sentinel-${index}`, { ...status, master });
          else builder.sentinelDown(`sentinel-${index}`, { pid: status.pid });
        }
        const { topology, snapshot } = builder;
        const reported = evaluateFindings(topology, snapshot);
        const failed = buildHealthChecks(topology, snapshot, reported, builder.availability).some(
          ({ ok }) => !ok,
        );
        expect(failed).toBe(!isHealthy(reported));
        if (failed) unhealthy += 1;
      }),
      { numRuns: 500 },
    );
    expect(unhealthy).toBeGreaterThan(100);
  });

  it("includes every warning and error in the details of a check", () => {
    const builder = createClusterBuilder()
      .master("redis-master", { minReplicas: { toWrite: 1, good: 0 } })
      .replica("redis-slave-1", { priority: 0, version: "7.2.4" })
      .sentinels(2)
      .sentinel("redis-sentinel-3", { tilt: true, otherSentinels: 9 })
      .supervisor({ running: false });
    const { topology, snapshot } = builder;
    const details = getChecks(builder)
      .map(({ detail }) => detail)
      .join("\n");
    const codes = evaluateFindings(topology, snapshot).filter(({ severity }) => severity !== "info");
    expect(codes.length).toBeGreaterThan(4);
    for (const { code } of codes) expect(details).toContain(code);
  });
});
