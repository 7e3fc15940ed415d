import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { findings } from "../../src/cluster/findings.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { staleOf } from "../../src/operations/plans/plan-reset.ts";
import { pause } from "../../src/operations/pause.ts";
import { beforeReset, reset, resetVerb } from "../../src/operations/reset.ts";
import { vedette } from "../kit/cli.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { seldom } from "../kit/seldom.ts";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

const YAML =
  "redis: { port: BASE, replicas: 3 }\nsentinel: { port: SENTINELS, count: 4, downAfter: 1500ms, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms } }";

function codes(now: Snapshot) {
  return findings(cluster.topology, now).map((each) => each.code);
}

function remembered(now: Snapshot) {
  return staleOf(cluster.topology, now).flatMap(({ entries }) => entries);
}

describe("reset", () => {
  it("forgets a replica and a Sentinel that were taken out, one Sentinel at a time", async () => {
    cluster = await LiveCluster.started(YAML);
    expect((await beforeReset(cluster.ctx, { all: false })).steps).toEqual([]);

    // `up` would have the Sentinels forget them.
    await cluster.kill("redis-slave-3", "redis-sentinel-4");
    edit("replicas: 3", "replicas: 2");
    edit("count: 4", "count: 3");
    const before = await cluster.eventually("stale entries", (now) => remembered(now).length === 6);
    expect(codes(before)).toContain("SENTINEL_STALE_ENTRY");
    expect(vedette(cluster.dir, "reset", "--dry-run").out).toContain("wait 30s");

    // As if the others had had nothing to forget when a person was asked.
    const request = { all: false, spacingMs: 300 };
    const shown = {
      ...(await resetVerb.propose(cluster.ctx, request, true)).plan,
      reset: ["redis-sentinel-1"],
    };
    const first = await resetVerb.run(cluster.ctx, request, shown, new AbortController().signal);
    expect(first.left.map(({ node }) => node)).toEqual(
      expect.arrayContaining(["redis-sentinel-2", "redis-sentinel-3"]),
    );

    const left = await reset(cluster.ctx, request);
    expect(left).toEqual([]);
    const after = await cluster.settled();
    expect(codes(after)).not.toContain("SENTINEL_STALE_ENTRY");
    expect(after.sentinels.map((each) => [each.replicas.length, each.otherSentinels])).toEqual([
      [2, 2],
      [2, 2],
      [2, 2],
    ]);
    expect(after.epoch).toBe(before.epoch);
    expect(after.sentinels.map((each) => each.downAfterMs)).toEqual([1500, 1500, 1500]);
    await cluster.runtime.fault("redis-master", "kill");
    await cluster.eventually(
      "a failover still comes",
      (now) => now.master?.node?.startsWith("redis-slave") === true,
    );
  });

  seldom("has one that finds nobody forget for good: its next start would remember them all", async () => {
    cluster = await LiveCluster.started(
      "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1 }\n",
    );
    const file = join(cluster.runtime.paths.sentinel("redis-sentinel-1"), "sentinel.conf");
    await cluster.eventually("it knows the replica", () =>
      readFileSync(file, "utf8").includes("known-replica"),
    );
    edit("replicas: 1", "replicas: 0");
    await cluster.up();
    expect(readFileSync(file, "utf8")).not.toContain("known-replica");
  });

  seldom("is refused while a replica is down, and while the cluster is paused", async () => {
    cluster = await LiveCluster.started();
    await cluster.kill("redis-slave-1");
    await expect(beforeReset(cluster.ctx, { all: true })).rejects.toThrow(/redis-slave-1 is not well/);
    await cluster.start("redis-slave-1");
    await cluster.settled();
    await pause(cluster.ctx, { forMs: 60_000, reason: "", by: "ann" });
    await expect(beforeReset(cluster.ctx, { all: true })).rejects.toThrow(/paused by ann/);
  });
});

function edit(before: string, after: string) {
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(before, after));
  cluster = LiveCluster.open(cluster.dir);
}
