import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  buildDefaultCluster,
} from "../../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../../../cluster/evaluate-findings.ts";
import { buildHealthChecks } from "./health-checks.ts";
import { renderHealthChecks } from "./health-command.ts";
import { renderSentinelStatus, renderClusterStatus } from "./render-status.ts";
import { TERMINAL_WIDTH } from "../../../terminal/table.ts";
import { createColors, NO_COLORS } from "../../../terminal/colors.ts";

type ClusterFixture = ReturnType<typeof createClusterBuilder>;

/**
 * Builds a cluster after a failover: redis-slave-1 was promoted, and redis-master has rejoined as its
 * replica.
 */
const buildAfterFailover = () =>
  createClusterBuilder()
    .replica("redis-master", { offset: 1_234_500, lagBytes: 67, lagSeconds: 1 })
    .master("redis-slave-1", { opsPerSecond: 1204, clients: 42 })
    .replica("redis-slave-2")
    .replica("redis-slave-3")
    .sentinels(3, { epoch: 1 });

/**
 * Builds a degraded cluster: one hung, one waiting and one lagging replica, one Sentinel that is down, one
 * with a different view, and no supervisor.
 */
const buildDegraded = () =>
  createClusterBuilder()
    .master("redis-master", { evictedKeys: 12 }, { directives: { "maxmemory-policy": ["allkeys-lru"] } })
    .replica("redis-slave-1", {
      ...createUnreachableStatus("unreachable", "INFO 127.0.0.1:6380: timed out after 500 ms"),
      pid: 702,
    })
    .down("redis-slave-2", createUnreachableStatus("waiting", "only 1 of 3 Sentinels are responding"))
    .replica("redis-slave-3", { lagBytes: 25_300_000, lagSeconds: 14, offset: 1 })
    .sentinel("redis-sentinel-1", { replicas: [] })
    .sentinel("redis-sentinel-2")
    .sentinelDown("redis-sentinel-3")
    .supervisor({ running: false, pid: null, startedAt: null })
    .operation("benchmark");

const stoppedOnPurpose = { shouldRun: false, pid: null };
const buildStopped = () =>
  createClusterBuilder()
    .down("redis-master", stoppedOnPurpose)
    .down("redis-slave-1", stoppedOnPurpose)
    .sentinelDown("redis-sentinel-1", stoppedOnPurpose)
    .supervisor({ running: false, pid: null, startedAt: null });

const SCENARIOS: Record<string, () => ClusterFixture> = {
  healthy: buildDefaultCluster,
  "after-failover": buildAfterFailover,
  degraded: buildDegraded,
  "no-quorum": () =>
    createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinel("redis-sentinel-1")
      .sentinelDown("redis-sentinel-2", { pid: 801, reason: "timed out after 1300 ms" })
      .sentinelDown("redis-sentinel-3", { pid: 802, reason: "timed out after 1300 ms" }),
  nothing: buildStopped,
  paused: () => buildDefaultCluster().paused(),
};

const getGoldenPath = (name: string) =>
  new URL(`../../../../test/golden/${name}.txt`, import.meta.url).pathname;

const renderers = {
  status: (fixture: ClusterFixture, colors = NO_COLORS) =>
    renderClusterStatus(
      fixture.topology,
      fixture.snapshot,
      evaluateFindings(fixture.topology, fixture.snapshot),
      fixture.availability,
      colors,
    ),
  "sentinel-status": (fixture: ClusterFixture, colors = NO_COLORS) =>
    renderSentinelStatus(
      fixture.topology,
      fixture.snapshot,
      evaluateFindings(fixture.topology, fixture.snapshot),
      colors,
    ),
  health: (fixture: ClusterFixture, colors = NO_COLORS) => {
    const { topology, snapshot } = fixture;
    return renderHealthChecks(
      buildHealthChecks(topology, snapshot, evaluateFindings(topology, snapshot), fixture.availability),
      colors,
    );
  },
};

describe.each(Object.entries(SCENARIOS))("output for the %s cluster", (scenario, build) => {
  it.each(Object.entries(renderers))("matches the golden file for %s", async (command, render) => {
    await expect(render(build())).toMatchFileSnapshot(getGoldenPath(`${command}-${scenario}`));
  });

  it.each(Object.entries(renderers))("renders the same text with and without color for %s", (_, render) => {
    const colored = render(build(), createColors(true));
    expect(colored).not.toBe(render(build(), NO_COLORS));
    expect(stripVTControlCharacters(colored)).toBe(render(build(), NO_COLORS));
  });

  it("keeps every line within the terminal width", () => {
    const lines = [renderers.status(build()), renderers["sentinel-status"](build())].join("\n").split("\n");
    expect(lines.filter((line) => line.length > TERMINAL_WIDTH)).toEqual([]);
  });
});

describe("status table", () => {
  it("shows the progress of a node that is loading or syncing", () => {
    const progress = { done: 43, total: 100, unit: "bytes" } as const;
    const fixture = createClusterBuilder()
      .master("redis-master", { state: "loading", progress: { ...progress, work: "load" } })
      .replica("redis-slave-1", { link: "sync", progress: { ...progress, work: "sync" } })
      .replica("redis-slave-2", { link: "sync", progress: { ...progress, total: null, work: "sync" } })
      .sentinels(3);
    const text = renderers.status(fixture);
    expect(text).toMatch(/redis-master .* loading 43 % /);
    expect(text).toMatch(/redis-slave-1 .* sync 43 % /);
    expect(text).toMatch(/redis-slave-2 .* sync  /);
  });

  it("drops optional columns instead of wrapping when addresses are long", () => {
    const host = "192.168.100.100";
    const fixture = createClusterBuilder()
      .master("redis-master", {}, { host })
      .replica(
        "redis-slave-1",
        { ...createUnreachableStatus("unreachable"), lagBytes: 123_456_789, lagSeconds: 3600 },
        { host },
      )
      .replica(
        "redis-slave-2",
        { lagBytes: 123_456_789, lagSeconds: 3600, memoryBytes: 12_345_678_901 },
        { host },
      )
      .sentinels(3);
    const text = renderers.status(fixture);
    expect(text.split("\n").filter((line) => line.length > TERMINAL_WIDTH)).toEqual([]);
    expect(text).toContain("MEMORY");
    expect(text).not.toContain("OPS/S");
  });
});
