import { describe, expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import {
  planSentinelReset,
  SENTINEL_RESET_SPACING_MS,
  findStaleSentinelEntries,
} from "./plan-sentinel-reset.ts";

const ADDRESS = "127.0.0.1";
const peers = [26380, 26381].map((port) => ({ host: ADDRESS, port, up: true, lastPingReplyMs: 0 }));

describe("stale Sentinel entries", () => {
  it("finds none in a healthy cluster", () => {
    const { topology, snapshot } = buildDefaultCluster();
    expect(findStaleSentinelEntries(topology, snapshot).map((each) => each.entries)).toEqual([[], [], []]);
  });

  it("lists entries by address for each Sentinel, and counts unidentified ones", () => {
    const replica = {
      host: ADDRESS,
      port: 6390,
      flags: ["slave", "s_down"],
      linkUp: false,
      priority: 100,
      offset: 1,
      runId: null,
    };
    const fixture = createClusterBuilder()
      .master("redis-master")
      .sentinel("redis-sentinel-1", {
        replicas: [replica],
        peers: [...peers, { host: "10.0.0.9", port: 26379, up: false, lastPingReplyMs: null }],
        otherSentinels: 4,
      })
      .sentinel("redis-sentinel-2", { peers: [], otherSentinels: 1 })
      .sentinelDown("redis-sentinel-3");
    expect(findStaleSentinelEntries(fixture.topology, fixture.snapshot)).toEqual([
      {
        node: "redis-sentinel-1",
        entries: ["the replica 127.0.0.1:6390", "the Sentinel 10.0.0.9:26379", "1 extra Sentinel"],
      },
      { node: "redis-sentinel-2", entries: [] },
    ]);
  });
});

describe("Sentinel reset plan", () => {
  it("waits for rediscovery and another 30 s before resetting the next Sentinel", () => {
    const steps = planSentinelReset(["s1", "s2"], SENTINEL_RESET_SPACING_MS);
    expect(steps).toMatchObject([
      { do: "reset-sentinel", node: "s1" },
      { do: "await", condition: "rediscovered" },
      { do: "sleep", ms: 30_000 },
      { do: "reset-sentinel", node: "s2" },
      { do: "await", condition: "settled" },
    ]);
    expect(planSentinelReset([], 1)).toEqual([]);
  });
});
