import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  FIXTURE_NOW,
  buildDefaultCluster,
} from "../../test/kit/cluster.ts";
import { isHealthy } from "./finding.ts";
import { evaluateFindings } from "./findings.ts";
import { getResumeDownAfterMs, getActivePause, describePause } from "./pause.ts";

type ClusterBuilder = ReturnType<typeof createClusterBuilder>;

const PAUSE = { by: "ann", reason: "new kernel", since: FIXTURE_NOW - 60_000, until: FIXTURE_NOW + 90_000 };
const getFindings = (builder: ClusterBuilder) => evaluateFindings(builder.topology, builder.snapshot);
const getDownAfterMs = (builder: ClusterBuilder) => getResumeDownAfterMs(builder.topology, builder.snapshot);

/** The master is gone, and its replicas have had no link for so many seconds. */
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

describe("a pause", () => {
  it("is in force until its time is over", () => {
    expect(getActivePause(PAUSE, FIXTURE_NOW)).toEqual(PAUSE);
    expect(getActivePause(PAUSE, PAUSE.until)).toBeNull();
    expect(getActivePause(null, FIXTURE_NOW)).toBeNull();
  });

  it("is one sentence", () => {
    expect(describePause(PAUSE, FIXTURE_NOW)).toBe(
      "paused by ann until 2026-01-02 03:05:35 UTC (1m 30s left): new kernel",
    );
    expect(describePause({ ...PAUSE, reason: "" }, FIXTURE_NOW)).toMatch(/left\)$/);
  });

  it("is advice and no failure, and a Sentinel that does not keep it is a warning", () => {
    const builder = buildDefaultCluster().paused();
    expect(getFindings(builder).map((each) => each.code)).toContain("PAUSED");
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

  it("that is over and was not put back is one warning, for all Sentinels", () => {
    const all = getFindings(
      createClusterBuilder().master("m").replica("r").sentinels(3, { downAfterMs: 60_000 }),
    );
    const timingFindings = all.filter((each) => each.code === "SENTINEL_TIMING");
    expect(timingFindings).toMatchObject([
      { node: null, message: expect.stringMatching(/the same with \S+ and \S+$/) },
    ]);
  });

  it("changes what is said of a dead master and of a dead node", () => {
    const builder = createClusterBuilder()
      .master("redis-master", createUnreachableStatus("down"))
      .down("redis-slave-1")
      .replica("redis-slave-2")
      .sentinels(3)
      .reportedMaster({ node: "redis-master", host: "127.0.0.1", port: 6379 })
      .paused();
    const getMessage = (code: string) => getFindings(builder).find((each) => each.code === code)?.message;
    expect(getMessage("MASTER_DOWN")).toContain("nobody is promoted: paused by ann");
    expect(getMessage("NODE_DOWN")).not.toContain("the steward restarts it");
  });
});

describe("the way back from a pause in which the master died", () => {
  it.each<[string, ClusterBuilder, number | null]>([
    ["the master is well", buildDefaultCluster(), null],
    ["it has just died", withMasterDownFor(30), null],
    ["ten down-afters are nearly over: INFO may be old", withMasterDownFor(45), 5500],
    ["it died minutes ago", withMasterDownFor(600), 61_000],
    ["nobody could fail over", withMasterDownFor(600, 1), null],
  ])("%s", (_, builder, ms) => {
    expect(getDownAfterMs(builder)).toBe(ms);
  });

  it("is what sentinelSelectSlave accepts, and short enough to call the master down at once", () => {
    for (const seconds of [60, 600, 86_400]) {
      const ms = getDownAfterMs(withMasterDownFor(seconds)) ?? 0;
      expect(10 * ms).toBeGreaterThanOrEqual(seconds * 1000);
      expect(ms).toBeLessThan(seconds * 1000);
    }
  });
});
