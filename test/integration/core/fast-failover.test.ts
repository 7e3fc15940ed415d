import { rmSync } from "node:fs";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import { requestFailover } from "../../../src/features/failover/promotion/request-failover.ts";
import { restartNode, stopNodeOperation } from "../../../src/features/lifecycle/node-operations.ts";
import {
  LiveCluster,
  LONG_DOWN_AFTER_YAML,
  SHORT_DOWN_AFTER_YAML,
  THREE_REPLICAS_YAML,
} from "../../support/live-cluster.ts";
import { WriteProber } from "../../support/load/write-prober.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitForSupervisorObservation } from "../../support/clusters/supervisor-observation.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;

// These tests use a long `downAfter`, so any failover that completes before it elapses was started by the
// supervisor.

function readFailovers() {
  return readHistoryFile(cluster.runtime.paths.history).filter((each) => each.kind === "failover");
}

describe("fast failover when the master exits", () => {
  const getCluster = useSharedCluster(() =>
    LiveCluster.createAndStart(LONG_DOWN_AFTER_YAML, { supervisor: true }),
  );
  beforeEach(async () => {
    cluster = getCluster();
    await cluster.waitForConvergence();
  });

  it("does not fail over a master that is restarted on request", async () => {
    const { master, epoch } = await cluster.observe();
    await restartNode(cluster.ctx, master?.node ?? "");
    await cluster.waitForConvergence();
    expect(await cluster.observe()).toMatchObject({ master: { node: master?.node }, epoch });
  });

  it("fails over through Sentinel long before down-after, without a second master or lost writes", async () => {
    await waitForSupervisorObservation(cluster);
    const master = await cluster.getMaster();
    const [moves, earlierFailoverCount] = [await cluster.countMasterChanges(), readFailovers().length];
    const before = await cluster.waitForConvergence();
    const writer = new TrackingWriter(cluster).start();
    await writer.waitForWrite();
    const prober = new WriteProber(cluster).start();
    const startedAt = performance.now();
    await cluster.runtime.control.injectFault(master, "kill");
    const moved = await cluster.waitForNewMaster(master);
    expect(performance.now() - startedAt).toBeLessThan(cluster.topology.sentinel.downAfterMs);
    await writer.waitForWrite();
    await cluster.waitForConvergence();
    await prober.stop();
    await writer.stop();
    // Simulates a supervisor that was delayed and acts on a stale observation.
    await expect(requestFailover(cluster.ctx, "redis-sentinel-1", before)).rejects.toThrow(
      "the Sentinel now reports a different master",
    );
    expect(await cluster.countMasterChanges(), "exactly one failover per crash").toBe(moves + 1);
    expect(prober.findStaleMasters()).toEqual([]);
    expect(await writer.findLostWrites()).toEqual([]);
    const [failover, ...others] = readFailovers().slice(earlierFailoverCount);
    expect(others).toEqual([]);
    expect(failover).toMatchObject({ from: master, to: moved.master?.node, epoch: moved.epoch });
    expect(failover?.durationsMs?.["promoted"]).toBeGreaterThan(0);
  });

  it("is equally fast when the last Sentinel has not polled any replica, as right after a failover", async () => {
    const master = await cluster.getMaster();
    const callSentinel = (...args: string[]) => cluster.call("redis-sentinel-3", "SENTINEL", ...args);
    const renameInfoCommand = (command: string) =>
      callSentinel("SET", cluster.topology.name, "rename-command", "INFO", command);
    await renameInfoCommand("UNKNOWN");
    onTestFinished(async () => void (await renameInfoCommand("INFO")));
    await callSentinel("RESET", cluster.topology.name);
    const startedAt = performance.now();
    await cluster.runtime.control.injectFault(master, "kill");
    await cluster.waitForNewMaster(master);
    expect(performance.now() - startedAt, cluster.collectLogs()).toBeLessThan(
      cluster.topology.sentinel.downAfterMs,
    );
  });

  it("refuses to stop the new master with a plan that was created while it was a replica", async () => {
    const master = await cluster.getMaster();
    const propose = (node: string) => stopNodeOperation.propose(cluster.ctx, { node, force: true }, true);
    const plans = new Map(
      await Promise.all(cluster.listDataNodeIds().map(async (node) => [node, await propose(node)] as const)),
    );
    await cluster.runtime.control.injectFault(master, "kill");
    const node = (await cluster.waitForNewMaster(master)).master?.node ?? "";
    const { plan, question } = plans.get(node)!;
    expect(question).toBeNull();
    await expect(
      stopNodeOperation.run(cluster.ctx, { node, force: true }, plan, new AbortController().signal),
    ).rejects.toThrow(`stopping ${node}: the node has become the master since the command started`);
    expect(await cluster.call(node, "PING")).toBe("PONG");
  });

  it("is equally fast with a supervisor that has just started", async () => {
    await cluster.runtime.supervisor.stop(10_000);
    const master = await cluster.getMaster();
    rmSync(cluster.runtime.paths.positions);
    await cluster.up({ supervisor: true });
    const isWatchingMaster = async () =>
      (await cluster.runtime.nodeRecords.read()).positions?.master === master;
    await waitFor(`the supervisor to record ${master} as the master`, isWatchingMaster, {
      timeoutMs: 20_000,
      describeState: () => cluster.runtime.nodeRecords.read(),
    });
    const startedAt = performance.now();
    await cluster.runtime.control.injectFault(master, "kill");
    await cluster.waitForNewMaster(master);
    expect(performance.now() - startedAt).toBeLessThan(cluster.topology.sentinel.downAfterMs);
  });
});

describe("fast failover on a dedicated cluster", () => {
  afterEach(() => cluster.destroy());

  it("is equally fast when the crashed master had just been promoted", async () => {
    // The leader of the first failover cannot complete it after the second crash, and does not start another
    // failover until it does.
    cluster = await LiveCluster.createAndStart(`${THREE_REPLICAS_YAML}${LONG_DOWN_AFTER_YAML}`, {
      supervisor: true,
    });
    await waitForSupervisorObservation(cluster);
    const writer = new TrackingWriter(cluster).start();
    await writer.waitForWrite();
    const prober = new WriteProber(cluster).start();
    await cluster.runtime.control.injectFault("redis-master", "kill");
    const secondMaster = (await cluster.waitForNewMaster("redis-master")).master?.node ?? "";
    const startedAt = performance.now();
    await cluster.runtime.control.injectFault(secondMaster, "kill");
    await cluster.waitForNewMaster(secondMaster);
    expect(performance.now() - startedAt, cluster.collectLogs()).toBeLessThan(
      cluster.topology.sentinel.downAfterMs,
    );
    await writer.waitForWrite();
    await cluster.waitForConvergence();
    await prober.stop();
    await writer.stop();
    expect(prober.findStaleMasters()).toEqual([]);
    expect(await writer.findLostWrites()).toEqual([]);
    expect(readFailovers().map(({ cause }) => cause)).toEqual(
      Array(2).fill(expect.stringContaining("failover started immediately")),
    );
  });

  it("promotes the most up-to-date replica, even if Sentinel's last poll says otherwise", async () => {
    cluster = await LiveCluster.create(
      "redis: { port: BASE }\nsentinel: { port: SENTINELS, downAfter: 10s, failoverTimeout: 10s }",
    );
    await cluster.up({ supervisor: true });
    await waitForSupervisorObservation(cluster);
    const { nodes } = await cluster.waitForConvergence();
    const replicas = nodes
      .filter((node) => node.role === "replica")
      .toSorted((a, b) => ((a.runId ?? "") < (b.runId ?? "") ? -1 : 1));
    // Sentinel breaks ties by the smallest run ID. Use the replica with the largest one, so that only its
    // offset can get it promoted.
    const best = replicas.at(-1)?.node ?? "";
    const others = replicas.slice(0, -1).map(({ node }) => node);
    const hasLinkState = (up: boolean) => (snapshot: Snapshot) =>
      snapshot.nodes.filter(({ node }) => others.includes(node)).every((node) => (node.link === "up") === up);
    for (const node of others) await cluster.call(node, "REPLICAOF", "127.0.0.1", "1");
    await cluster.waitFor("the other replicas are disconnected", hasLinkState(false));
    await cluster.call("redis-master", "SET", "last", "word");
    const offset = (await cluster.observe()).nodes.find(({ node }) => node === "redis-master")?.offset ?? 0;
    await cluster.waitFor("the remaining replica has the last write", (snapshot) =>
      snapshot.nodes.some(({ node, offset: reached }) => node === best && (reached ?? 0) >= offset),
    );
    await cluster.runtime.control.injectFault("redis-master", "kill");
    const moved = await cluster.waitForNewMaster("redis-master");
    expect(moved.master?.node).toBe(best);
    expect(await cluster.call(best, "GET", "last")).toBe("word");
    await cluster.waitForConvergence();
  });

  it("waits for Sentinel's down-after with failover.onCrash: off", async () => {
    cluster = await LiveCluster.createAndStart(`failover: { onCrash: off }\n${SHORT_DOWN_AFTER_YAML}`, {
      supervisor: true,
    });
    const startedAt = performance.now();
    await cluster.runtime.control.injectFault("redis-master", "kill");
    await cluster.waitForNewMaster("redis-master");
    expect(performance.now() - startedAt).toBeGreaterThan(1_000);
    await cluster.waitForConvergence();
  });

  it("still fails over before down-after with failover.propagate: off", async () => {
    cluster = await LiveCluster.createAndStart(`failover: { propagate: off }\n${LONG_DOWN_AFTER_YAML}`, {
      supervisor: true,
    });
    const startedAt = performance.now();
    await cluster.runtime.control.injectFault("redis-master", "kill");
    await cluster.waitForNewMaster("redis-master");
    expect(performance.now() - startedAt).toBeLessThan(cluster.topology.sentinel.downAfterMs);
    await cluster.waitForConvergence();
    expect(readFailovers()).toHaveLength(1);
  });
});

describe("fast failover when the master hangs", () => {
  afterEach(() => cluster.destroy());

  it("waits for Sentinel's down-after, because the process has not exited", async () => {
    cluster = await LiveCluster.createAndStart(SHORT_DOWN_AFTER_YAML, { supervisor: true });
    const startedAt = performance.now();
    await cluster.runtime.control.injectFault("redis-master", "hang");
    await cluster.waitForNewMaster("redis-master");
    expect(performance.now() - startedAt).toBeGreaterThan(1_000);
    await cluster.runtime.control.injectFault("redis-master", "continue");
    await cluster.waitForConvergence();
  });
});
