import { describe, expect, it } from "vitest";
import {
  buildDefaultCluster,
  buildStandbyCluster,
  createUnreachableStatus,
  FIXTURE_NOW,
  PARKED_STATUS,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { createClusterDiagnostics } from "../../../test/support/fixtures/diagnostics-fixtures.ts";
import { summarizeDiagnoses } from "../../../test/support/fixtures/doctor-helpers.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import { toStatusJson } from "../../cluster/status/status-json.ts";
import { listStopBlockers } from "../../cluster/preconditions/stop-blockers.ts";
import { NO_COLORS } from "../../terminal/colors.ts";
import { evaluateProductionChecklist } from "./doctor/production-checklist.ts";
import { buildHealthChecks, buildWritesCheck } from "./status/health-checks.ts";
import { renderClusterStatus } from "./status/render-status.ts";

type Fixture = ReturnType<typeof buildStandbyCluster>;

const observe = ({ topology, snapshot, availability }: Fixture) =>
  [topology, snapshot, evaluateFindings(topology, snapshot), availability] as const;

describe("status", () => {
  it("shows a standby's lag instead of a master and Sentinels", () => {
    const text = renderClusterStatus(...observe(buildStandbyCluster({}, PARKED_STATUS)), NO_COLORS);
    expect(text).toMatch(
      /^mymaster {2}standby of shop, complete up to .* \(4s ago\)\nthe source is archiving\n/,
    );
    expect(text).toMatch(/redis-2 .* parked /);
    expect(text).toContain("no problems found");
    expect(text).not.toMatch(/no master|NO WRITES|quorum|sentinel/i);
  });

  it("has a standby field only on a standby", () => {
    expect(toStatusJson(...observe(buildDefaultCluster())).standby).toBeNull();
    expect(toStatusJson(...observe(buildStandbyCluster()))).toMatchObject({
      standby: { source: "shop", sourceArchiving: true },
      writes: { ok: false },
      discovery: { ok: false },
      failover: { ok: false },
    });
  });
});

describe("health", () => {
  const listFailed = (fixture: Fixture) =>
    buildHealthChecks(...observe(fixture)).flatMap(({ check, ok }) => (ok ? [] : check));

  it("passes on a healthy standby, without checks of a master or Sentinels", () => {
    expect(buildHealthChecks(...observe(buildStandbyCluster())).map(({ check }) => check)).toEqual([
      "standby",
      "redis-1",
      "redis-2",
      "persistence",
      "versions",
      "supervisor",
    ]);
    expect(listFailed(buildStandbyCluster())).toEqual([]);
  });

  it("fails for the lag, and for a node that is down", () => {
    expect(listFailed(buildStandbyCluster({ completeUntil: FIXTURE_NOW - 60_000 }))).toEqual([
      "standby",
      "cluster",
    ]);
    expect(listFailed(buildStandbyCluster({}, createUnreachableStatus("down")))).toEqual(["redis-2"]);
  });

  it("is not serving until a promotion has made a node master", () => {
    expect(buildWritesCheck(buildStandbyCluster().availability.writes)).toMatchObject({
      ok: false,
      detail: "unavailable: the cluster is a read-only standby of shop",
    });
    expect(buildDefaultCluster().standby({ phase: "starting" }).availability.writes.ok).toBe(true);
  });

  it("lets a node stop only while the others have a current copy", () => {
    const listBlockers = ({ topology, snapshot }: Fixture, ...ids: string[]) =>
      listStopBlockers(topology, snapshot, ids);
    const position = buildStandbyCluster().snapshot.standby!.progress!.positions["redis-1"]!;
    const behind = buildStandbyCluster({
      positions: { "redis-1": position, "redis-2": { ...position, completeUntil: FIXTURE_NOW - 60_000 } },
    });
    expect(listBlockers(buildStandbyCluster(), "redis-1", "redis-sentinel-1")).toEqual([]);
    expect(listBlockers(behind, "redis-2")).toEqual([]);
    for (const fixture of [
      behind,
      buildStandbyCluster({ positions: {} }),
      buildStandbyCluster({}, createUnreachableStatus("down")),
    ])
      expect(listBlockers(fixture, "redis-1")).toEqual(["redis-2 has no current copy of the standby's data"]);
    expect(listBlockers(buildStandbyCluster(), "redis-1", "redis-2")).toHaveLength(1);
    expect(listBlockers(buildStandbyCluster({ at: 0 }), "redis-1")).toHaveLength(1);
  });
});

describe("doctor", () => {
  const backups = { newest: null, newestVerified: null, futureDated: [], expectedIntervalMs: 86_400_000 };

  it("does not ask a standby for backups or a failover test", () => {
    const fixture = buildStandbyCluster({}, PARKED_STATUS);
    expect(summarizeDiagnoses({ fixture, overrides: { backups } })).toEqual([]);
    const { topology, snapshot } = fixture;
    const diagnostics = createClusterDiagnostics(fixture, {}, { backups });
    const items = evaluateProductionChecklist({ topology, snapshot, diagnostics, lastFailoverTest: null });
    expect(
      items.filter(({ observed }) => observed === "the cluster is a standby").map(({ item }) => item),
    ).toEqual(["backups", "failover-tested", "restore-tested"]);
  });
});
