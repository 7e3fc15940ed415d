import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { runDrill } from "../../../src/features/drills/run-drill.ts";
import { PartitionFault } from "../../../src/features/drills/fault-injector.ts";
import { DRILL_SCENARIOS } from "../../../src/features/drills/drill-scenarios.ts";
import type { DrillScenarioId } from "../../../src/features/drills/drill-scenario.ts";
import { runDrillSuite } from "../../../src/features/drills/drill-suite.ts";
import { parseClientList } from "../../../src/engine/parse-diagnostics.ts";
import { connect } from "../../../src/redis/connection.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import { getConnectTarget, type RedisNode } from "../../../src/config/topology.ts";
import {
  interruptDrillAtFault,
  expectDrillCleanedUp,
  requireDrillScenario,
  runDrillScenario,
} from "../../support/fixtures/drill-helpers.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";

/**
 * The test cluster has a password and no supervisor, so the results depend only on safe start and Sentinel.
 */
const secrets = mkdtempSync(join(tmpdir(), "vedette-secret-"));
const getCluster = useSharedCluster(() => {
  const file = join(secrets, "password");
  writeFileSync(file, "a-password-of-its-own", { mode: 0o600 });
  const yaml = [
    `security: { auth: password, passwordFile: "${file}" }`,
    "redis: { port: BASE, replicas: 2 }",
    // Long enough that a master frozen for 75% of `downAfter` is not marked as down on a busy host.
    "sentinel: { port: SENTINELS, downAfter: 2500ms, failoverTimeout: 4s, periods: { info: 500ms, publish: 300ms } }",
    // A split vote costs twice the failover timeout.
    "slo: { writeGap: 30s }",
  ];
  return LiveCluster.createAndStart(`${yaml.join("\n")}\n`);
});
let cluster: LiveCluster;

beforeEach(async () => {
  cluster = getCluster();
  await cluster.waitForConvergence();
  await cluster.call(await cluster.getMaster(), "SET", "user:1", "kept");
});
afterAll(() => rmSync(secrets, { recursive: true, force: true }));

const neverAborted = new AbortController().signal;

describe("running a drill", () => {
  // The `replica-loss` scenario is tested below.
  const runnable = DRILL_SCENARIOS.filter(
    ({ id, requirements }) =>
      id !== "replica-loss" &&
      !requirements.some((need) => ["supervisor", "small-disk", "network", "disposable"].includes(need)),
  );

  it.for(runnable.map(({ id }) => id))("produces the expected outcome for the %s scenario", async (id) => {
    const { expects } = requireDrillScenario(id);
    const run = await runDrillScenario(cluster, id);
    expect(run.checks.filter((check) => check.ok === false)).toEqual([]);
    expect(run.ok).toBe(true);
    if (typeof expects.promotions === "number") expect(run.promoted).toHaveLength(expects.promotions);
    expect(run.after.master).toBe(run.promoted.at(-1) ?? run.before.master);
    expect(run.writes.acknowledged).toBeGreaterThan(240);
    expect(run.reads.reads).toBeGreaterThan(20);
    const charted = run.throughput.acknowledged.reduce((sum, count) => sum + count, 0);
    expect(charted).toBeLessThanOrEqual(run.writes.acknowledged);
    expect(charted).toBeGreaterThan(run.writes.acknowledged * 0.8);
    expect(run.roleTimelines.map((series) => series.node)).toEqual([
      ...cluster.listDataNodeIds(),
      ...cluster.listSentinelIds(),
    ]);
    // Lost writes confirm that the partition worked, because an isolated master cannot replicate the writes
    // that it acknowledges.
    if (id === "partition") expect(run.writes.lost).toBeGreaterThan(0);
    if (id === "partition") expect(run.caveat).toMatch(/simulated/);
    await expectDrillCleanedUp(cluster);
  });

  it("loses no confirmed writes in a partition", async () => {
    const confirmed = await runDrillScenario(cluster, "partition", 1);
    expect(confirmed.writes).toMatchObject({ confirmedBy: 1, lost: 0 });
    expect(confirmed.writes.failed["unconfirmed"]).toBeGreaterThan(0);
    expect(confirmed.ok).toBe(true);
    await expectDrillCleanedUp(cluster);
  });
});

describe("drill cleanup and preconditions", () => {
  // `make soak` tests the interruption of every scenario.
  it("disconnects a replica that is partway through its handshake when a partition ends", async () => {
    const master = requireNode(cluster.topology, await cluster.getMaster()) as RedisNode;
    const partition = new PartitionFault(cluster.ctx, master);
    await partition.inject();
    const replica = await connect({ ...getConnectTarget(master), timeoutMs: 3_000 });
    await expect(replica.call("PSYNC", "?", -1)).rejects.toThrow(/NOAUTH/);
    await partition.revert();
    await expect(replica.call("PING").finally(() => replica.close())).rejects.toThrow(/closed/);
    await expectDrillCleanedUp(cluster);
  });

  it("closes the Sentinel connections that were opened during a partition", async () => {
    const master = requireNode(cluster.topology, await cluster.getMaster()) as RedisNode;
    const adminConnection = await connect({
      ...getConnectTarget(master),
      ...cluster.ctx.access,
      timeoutMs: 3_000,
    });
    onTestFinished(() => adminConnection.close());
    const lastClientId = Number(await adminConnection.call("CLIENT", "ID"));
    const listBlockedClients = async () =>
      parseClientList(await adminConnection.call("CLIENT", "LIST")).filter(
        ({ id, name, cmd = "" }) =>
          Number(id) > lastClientId && name === "" && /^(?:ping|info|publish)$/.test(cmd),
      );
    const partition = new PartitionFault(cluster.ctx, master);
    await partition.inject();
    // allow-poll: the test must end the partition before it asserts the result
    const hasReconnected = await pollUntil(async () => (await listBlockedClients()).length > 0, {
      timeoutMs: 10_000,
      intervalMs: 20,
    });
    await partition.revert();
    expect(hasReconnected).toBe(true);
    expect(await listBlockedClients()).toEqual([]);
    await expectDrillCleanedUp(cluster);
  });

  it.each<DrillScenarioId>(["hang", "partition", "full-restart"])(
    "reverts its faults when interrupted (%s)",
    async (id) => {
      await interruptDrillAtFault(cluster, id);
      await expectDrillCleanedUp(cluster);
    },
  );

  it("changes nothing if the cluster is unhealthy", async () => {
    const master = await cluster.getMaster();
    const [replica = ""] = cluster.listDataNodeIds().filter((node) => node !== master);
    await cluster.call(replica, "CONFIG", "SET", "replica-priority", "0");
    try {
      const pids = JSON.stringify((await cluster.runtime.nodes.inspect()).map((each) => each.pid));
      await expect(
        runDrill(
          cluster.ctx,
          { scenario: requireDrillScenario("kill"), run: 0, requiredReplicas: 0 },
          () => {},
          neverAborted,
        ),
      ).rejects.toThrow(new RegExp(`nothing was changed\n.*${replica} is not eligible for promotion`));
      expect(JSON.stringify((await cluster.runtime.nodes.inspect()).map((each) => each.pid))).toBe(pids);
    } finally {
      await cluster.call(replica, "CONFIG", "SET", "replica-priority", "100");
    }
  });

  it("writes nothing if it could evict application keys", async () => {
    const master = await cluster.getMaster();
    await cluster.call(master, "CONFIG", "SET", "maxmemory", "3mb", "maxmemory-policy", "allkeys-lru");
    try {
      await expect(
        runDrill(
          cluster.ctx,
          { scenario: requireDrillScenario("kill"), run: 0, requiredReplicas: 0 },
          () => {},
          neverAborted,
        ),
      ).rejects.toThrow(/would evict the application's keys; nothing was written/);
    } finally {
      await cluster.call(master, "CONFIG", "SET", "maxmemory", "256mb", "maxmemory-policy", "noeviction");
    }
  });
});

describe("running a drill suite", () => {
  it("continues after a missed threshold, skips scenarios that cannot run, and records the runs in the history", async () => {
    const skipped: string[] = [];
    // Clients write every 10 ms, so a 1 ms write gap cannot be met.
    const slo = { writeGapMs: 1, lostWrites: 0 };
    const ctx = { ...cluster.ctx, topology: { ...cluster.ctx.topology, slo } };
    const suite = await runDrillSuite(
      ctx,
      {
        scenarios: [requireDrillScenario("replica-loss"), requireDrillScenario("supervisor-loss")],
        runs: 2,
        environment: { hasSupervisor: false, hasSmallDisk: false, isDisposable: false },
        sandbox: false,
        requiredReplicas: 0,
      },
      {
        onRunStart: () => {},
        onSkip: ({ id }, reason) => skipped.push(`${id}: ${reason}`),
        onEvent: () => {},
        onRunFinish: () => {},
        onError: (_, reason) => {
          throw new Error(reason);
        },
      },
      neverAborted,
    );
    expect(suite.ok).toBe(false);
    expect(suite.scenarios.map(({ id, ok, runs }) => [id, ok, runs.length])).toEqual([
      ["replica-loss", false, 2],
      ["supervisor-loss", null, 0],
    ]);
    for (const { checks } of suite.scenarios[0]?.runs ?? [])
      expect(checks.filter((check) => check.ok === false).map((check) => check.id)).toEqual(["writeGap"]);
    expect(skipped).toEqual(["supervisor-loss: the supervisor is not running"]);
    expect(suite.scenarios[0]?.summary.writeGapMs).toMatchObject({ runs: 2 });
    const drillEvents = readHistoryFile(cluster.runtime.paths.history).filter(
      (event) => event.kind === "drill",
    );
    expect(drillEvents.map((event) => event.by).slice(-2)).toEqual([
      "vedette drill replica-loss",
      "vedette drill replica-loss",
    ]);
    expect(drillEvents.at(-1)?.cause).toMatch(/^replica-loss: FAILED, 0 of \d+ acknowledged writes lost$/);
    expect(drillEvents.at(-1)?.durationsMs?.["writeGap"]).toBeGreaterThan(1);
  });
});
