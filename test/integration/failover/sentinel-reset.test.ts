import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { findStaleSentinelEntries } from "../../../src/features/failover/plan-sentinel-reset.ts";
import { pauseFailover } from "../../../src/features/failover/pause/pause.ts";
import {
  previewSentinelReset,
  resetSentinels,
  sentinelResetOperation,
} from "../../../src/features/failover/reset-sentinels.ts";
import { runVedetteSync } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

const YAML =
  "redis: { port: BASE, replicas: 3 }\nsentinel: { port: SENTINELS, count: 4, downAfter: 1500ms, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms } }";

function listFindingCodes(snapshot: Snapshot) {
  return evaluateFindings(cluster.topology, snapshot).map((finding) => finding.code);
}

function listStaleEntries(snapshot: Snapshot) {
  return findStaleSentinelEntries(cluster.topology, snapshot).flatMap(({ entries }) => entries);
}

describe("sentinel reset", () => {
  it("removes the stale entries of a removed replica and Sentinel, one Sentinel at a time", async () => {
    cluster = await LiveCluster.createAndStart(YAML);
    expect((await previewSentinelReset(cluster.ctx, { all: false })).steps).toEqual([]);

    // Kill the nodes directly, because `up` would also remove their entries from the Sentinels.
    await cluster.kill("redis-slave-3", "redis-sentinel-4");
    editConfigFile("replicas: 3", "replicas: 2");
    editConfigFile("count: 4", "count: 3");
    const before = await cluster.waitFor(
      "stale entries",
      (snapshot) => listStaleEntries(snapshot).length === 6,
    );
    expect(listFindingCodes(before)).toContain("SENTINEL_STALE_ENTRY");
    expect(runVedetteSync(cluster.dir, "sentinel", "reset", "--dry-run").out).toContain("wait 30s");

    // Simulates a plan that the user confirmed when only the first Sentinel had stale entries.
    const request = { all: false, spacingMs: 300 };
    const confirmedPlan = {
      ...(await sentinelResetOperation.propose(cluster.ctx, request, true)).plan,
      reset: ["redis-sentinel-1"],
    };
    const first = await sentinelResetOperation.run(
      cluster.ctx,
      request,
      confirmedPlan,
      new AbortController().signal,
    );
    expect(first.remaining.map(({ node }) => node)).toEqual(
      expect.arrayContaining(["redis-sentinel-2", "redis-sentinel-3"]),
    );

    const remaining = await resetSentinels(cluster.ctx, request);
    expect(remaining).toEqual([]);
    const after = await cluster.waitForConvergence();
    expect(listFindingCodes(after)).not.toContain("SENTINEL_STALE_ENTRY");
    expect(after.sentinels.map((sentinel) => [sentinel.replicas.length, sentinel.otherSentinels])).toEqual([
      [2, 2],
      [2, 2],
      [2, 2],
    ]);
    expect(after.epoch).toBe(before.epoch);
    expect(after.sentinels.map((sentinel) => sentinel.downAfterMs)).toEqual([1500, 1500, 1500]);
    await cluster.runtime.control.injectFault("redis-master", "kill");
    await cluster.waitFor(
      "a failover still works after the reset",
      (snapshot) => snapshot.master?.node?.startsWith("redis-slave") === true,
    );
  });

  it("removes the last replica from sentinel.conf too, so that a Sentinel restart does not restore the entry", async () => {
    cluster = await LiveCluster.createAndStart(
      "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1 }\n",
    );
    const file = join(cluster.runtime.paths.sentinel("redis-sentinel-1"), "sentinel.conf");
    await cluster.waitFor("sentinel.conf lists the replica", () =>
      readFileSync(file, "utf8").includes("known-replica"),
    );
    editConfigFile("replicas: 1", "replicas: 0");
    await cluster.up();
    expect(readFileSync(file, "utf8")).not.toContain("known-replica");
  });

  it("refuses to reset while a replica is down or the cluster is paused", async () => {
    cluster = await LiveCluster.createAndStart();
    await cluster.kill("redis-slave-1");
    await expect(previewSentinelReset(cluster.ctx, { all: true })).rejects.toThrow(
      /redis-slave-1 is unhealthy/,
    );
    await cluster.start("redis-slave-1");
    await cluster.waitForConvergence();
    await pauseFailover(cluster.ctx, { durationMs: 60_000, reason: "", by: "ann" });
    await expect(previewSentinelReset(cluster.ctx, { all: true })).rejects.toThrow(/paused by ann/);
  });
});

function editConfigFile(before: string, after: string) {
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace(before, after));
  cluster = LiveCluster.open(cluster.dir);
}
