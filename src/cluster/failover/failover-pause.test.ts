import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  FIXTURE_NOW,
  buildDefaultCluster,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { isHealthy } from "../finding.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import { getPostPauseDownAfterMs, getActiveFailoverPause, describeFailoverPause } from "./failover-pause.ts";

type ClusterBuilder = ReturnType<typeof createClusterBuilder>;

const PAUSE = { by: "ann", reason: "new kernel", since: FIXTURE_NOW - 60_000, until: FIXTURE_NOW + 90_000 };
const getFindings = (builder: ClusterBuilder) => evaluateFindings(builder.topology, builder.snapshot);
const getDownAfterMs = (builder: ClusterBuilder) =>
  getPostPauseDownAfterMs(builder.topology, builder.snapshot);

/**
 * Builds a cluster whose master is down and whose replicas lost their link the given number of seconds ago.
 */
const withMasterDownFor = (seconds: number, sentinels = 3) => {
  const disconnected = { link: "down", lagSeconds: seconds } as const;
  const builder = createClusterBuilder()
    .master("redis-master", createUnreachableStatus("down"))
    .replica("redis-slave-1", disconnected)
    .replica("redis-slave-2", { ...disconnected, lagSeconds: seconds - 1 });
  for (let index = 1; index <= 3; index += 1) {
    if (index <= sentinels) builder.sentinel(`redis-sentinel-${index}`);
    else builder.sentinelDown(`redis-sentinel-${index}`);
  }
  return builder.reportedMaster({ node: "redis-master", host: "127.0.0.1", port: 6379 });
};

describe("a failover pause", () => {
  it("stays active until it expires", () => {
    expect(getActiveFailoverPause(PAUSE, FIXTURE_NOW)).toEqual(PAUSE);
    expect(getActiveFailoverPause(PAUSE, PAUSE.until)).toBeNull();
    expect(getActiveFailoverPause(null, FIXTURE_NOW)).toBeNull();
  });

  it("formats as one sentence with the user, end time and reason", () => {
    expect(describeFailoverPause(PAUSE, FIXTURE_NOW)).toBe(
      "paused by ann until 2026-01-02 03:05:35 UTC (1m 30s left): new kernel",
    );
    expect(describeFailoverPause({ ...PAUSE, reason: "" }, FIXTURE_NOW)).toMatch(/left\)$/);
  });

  it("counts as healthy, but warns about a Sentinel that does not apply the pause", () => {
    const builder = buildDefaultCluster().paused();
    expect(getFindings(builder)).toContainEqual(
      expect.objectContaining({ code: "PAUSED", severity: "info" }),
    );
    expect(isHealthy(getFindings(builder))).toBe(true);
    const unpausedSentinel = createClusterBuilder()
      .master("redis-master")
      .replica("redis-slave-1")
      .sentinels(2)
      .sentinel("redis-sentinel-3", { downAfterMs: 5000 })
      .paused();
    expect(getFindings(unpausedSentinel).find((each) => each.code === "SENTINEL_TIMING")).toMatchObject({
      node: "redis-sentinel-3",
      severity: "warning",
      message: expect.stringContaining("down-after 5s (expected 30m)"),
    });
  });

  it("reports one warning for all Sentinels when their timing was not restored after it expired", () => {
    const all = getFindings(
      createClusterBuilder().master("m").replica("r").sentinels(3, { downAfterMs: 60_000 }),
    );
    const timingFindings = all.filter((each) => each.code === "SENTINEL_TIMING");
    expect(timingFindings).toMatchObject([
      { node: null, message: expect.stringMatching(/this also applies to \S+ and \S+$/) },
    ]);
  });

  it("changes the messages for a master and a replica that are down", () => {
    const builder = createClusterBuilder()
      .master("redis-master", createUnreachableStatus("down"))
      .down("redis-slave-1")
      .replica("redis-slave-2")
      .sentinels(3)
      .reportedMaster({ node: "redis-master", host: "127.0.0.1", port: 6379 })
      .paused();
    const getMessage = (code: string) => getFindings(builder).find((each) => each.code === code)?.message;
    expect(getMessage("MASTER_DOWN")).toContain("no replica will be promoted: paused by ann");
    expect(getMessage("NODE_DOWN")).not.toContain("the supervisor will restart it");
  });
});

describe("resuming after the master failed during a pause", () => {
  it.each<[string, ClusterBuilder, number | null]>([
    ["keeps down-after when the master is healthy", buildDefaultCluster(), null],
    ["keeps down-after when the master failed recently", withMasterDownFor(30), null],
    ["raises down-after near the limit because INFO may be outdated", withMasterDownFor(45), 5500],
    ["raises down-after when the master failed minutes ago", withMasterDownFor(600), 61_000],
    ["keeps down-after when there is no quorum", withMasterDownFor(600, 1), null],
  ])("%s", (_, builder, ms) => {
    expect(getDownAfterMs(builder)).toBe(ms);
  });

  it("picks a down-after that sentinelSelectSlave accepts and that has already elapsed", () => {
    for (const seconds of [60, 600, 86_400]) {
      const ms = getDownAfterMs(withMasterDownFor(seconds)) ?? 0;
      expect(10 * ms).toBeGreaterThanOrEqual(seconds * 1000);
      expect(ms).toBeLessThan(seconds * 1000);
    }
  });
});
