import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, it, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import type { FindingCode } from "../../../src/cluster/finding-codes/finding-table.ts";
import type { Finding } from "../../../src/cluster/finding.ts";
import type { AlertName } from "../../../src/config/settings/alert-defaults.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import type { Diagnosis } from "../../../src/features/diagnostics/doctor/diagnosis.ts";
import { fetchClusterAlerts } from "../../../src/features/monitoring/prometheus-api.ts";
import { ActivitySampler } from "../../../src/features/resource-usage/activity/sample-activity.ts";
import { connect, type RedisCommand, type RedisConnection } from "../../../src/redis/connection.ts";
import { MASTER_ACTIVITY_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteAsync, runVedetteInProcess } from "../../support/cli.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster, MEDIUM_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { createMonitoredCluster } from "../../support/clusters/monitored-cluster.ts";
import { LoadClients } from "../../support/load/main-thread-loads.ts";
import { subscribeToPatterns } from "../../support/load/main-thread-scenarios.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const MASTER = "redis-master";
const SECRET = "9f8e7d6c5b4a";
/** A million rounds take about 5 ms. */
const SPIN_SCRIPT = "for i = 1, tonumber(ARGV[1]) do end";

async function openClient(
  cluster: LiveCluster,
  name: string | null,
  user: "application" | "operator" = "application",
) {
  const target = getConnectTarget(requireNode(cluster.topology, MASTER));
  const redis = await connect({ ...target, ...cluster.ctx.getAccess(user), timeoutMs: 60_000 });
  onTestFinished(() => redis.close());
  await (name === null ? redis.call("PING") : redis.call("CLIENT", "SETNAME", name));
  return redis;
}

/** Repeats the commands until the connection is closed. `getPauseMs` receives how long they took. */
function repeat(redis: RedisConnection, commands: RedisCommand[], getPauseMs = (_tookMs: number) => 0): void {
  const run = async () => {
    for (;;) {
      const startedAt = performance.now();
      await redis.callPipelined(commands);
      const pauseMs = getPauseMs(performance.now() - startedAt);
      // allow-sleep: the pause is part of the simulated load
      if (pauseMs > 0) await sleep(pauseMs);
    }
  };
  run().catch(() => {});
}

describe("a master with a supervisor and monitoring", () => {
  const getCluster = useSharedCluster(async () => {
    const yaml = `redis: { port: BASE, replicas: 1, config: { maxclients: 100 } }\n${FORCED_FAILOVERS_YAML}`;
    const cluster = await createMonitoredCluster(0.01, "", yaml);
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
    return cluster;
  });
  const getUser = () => getCluster().ctx.getAccess("application").username ?? "default";
  const readRecord = () => getCluster().runtime.store.read(MASTER_ACTIVITY_RECORD);
  /** Opens new connections, as a command does. */
  const listFindings = async () =>
    evaluateFindings(getCluster().topology, await observeCluster(getCluster().ctx));

  function waitForFinding(code: FindingCode, text: string): Promise<Finding> {
    const find = async () =>
      (await listFindings()).find((each) => each.code === code && each.message.includes(text)) ?? null;
    const describeState = async () => ({ findings: await listFindings(), record: await readRecord() });
    return waitFor(`${code} with "${text}"`, find, { timeoutMs: 75_000, intervalMs: 1_000, describeState });
  }

  async function waitForAlert(name: AlertName, text: string): Promise<void> {
    const list = () => fetchClusterAlerts(getCluster().ctx);
    const isFiring = async () =>
      (await list()).some(
        (each) =>
          each.name === name && each.state === "firing" && each.annotations["summary"]?.includes(text),
      );
    await waitFor(`${name} with "${text}"`, isFiring, {
      timeoutMs: 40_000,
      intervalMs: 500,
      describeState: list,
    });
  }

  /** Runs the printed command, checks that it finds this process, and stops the clients as the finding advises. */
  async function applyCure({ remedy }: Finding, clients: readonly { close(): void }[]): Promise<void> {
    const [line = ""] = remedy.flatMap((part) =>
      typeof part !== "string" && part.type === "shell" ? part.line : [],
    );
    expect(execFileSync("sh", ["-c", line], { encoding: "utf8" })).toContain(`pid=${process.pid},`);
    for (const client of clients) client.close();
    await waitFor("the record to be deleted", async () => (await readRecord()) === null, {
      timeoutMs: 60_000,
      describeState: readRecord,
    });
    expect((await listFindings()).filter(({ severity }) => severity !== "info")).toEqual([]);
  }

  it("names the command and the clients that keep the main thread busy", { timeout: 180_000 }, async () => {
    const cluster = getCluster();
    // An earlier visit to the console must not dilute the later measurement.
    const sampler = new ActivitySampler(cluster.ctx);
    await sampler.sample(MASTER);
    repeat(await openClient(cluster, "web"), [["GET", "key"]], () => 20);
    const clients = await Promise.all(
      Array.from({ length: 30 }, (_, index) => openClient(cluster, `report:${SECRET}${index}`)),
    );
    for (const client of clients) repeat(client, [["EVAL", SPIN_SCRIPT, 0, 500_000]]);
    const finding = await waitForFinding("MAIN_THREAD_BUSY", "EVAL takes");
    expect(finding.message).toContain(`from report:* (user ${getUser()}, 30 connections from 127.0.0.1)`);
    const culprit = `the top command is EVAL; the likely client is report:* (user ${getUser()}, from 127.0.0.1)`;
    await waitForAlert("RedisMainThreadBusy", culprit);
    await waitForAlert("RedisLatencyHigh", culprit);
    const askedAt = Date.now();
    const report = await sampler.sample(MASTER);
    expect(report.time - report.intervalMs).toBeGreaterThan(askedAt - 1_000);
    expect(report).toMatchObject({ source: "node", maxClients: 100 });
    expect(report.commands[0]).toMatchObject({ name: "EVAL", likelyClients: [{ name: "report:*" }] });
    const { out } = await runVedetteInProcess(cluster.dir, "status");
    expect(out).toContain("report:*");
    expect(JSON.stringify([out, report, await readRecord()])).not.toContain(SECRET);
    await applyCure(finding, clients);
  });

  it("names the client of a heavy script among many that run cheap ones", { timeout: 180_000 }, async () => {
    const cluster = getCluster();
    const bystanders = await Promise.all(Array.from({ length: 20 }, () => openClient(cluster, "web")));
    for (const client of bystanders) repeat(client, [["EVAL", "return 1", 0]], () => 100);
    const clients = await Promise.all([1, 2].map((index) => openClient(cluster, `report-${index}`)));
    for (const client of clients) repeat(client, [["EVAL", SPIN_SCRIPT, 0, 10_000_000]]);
    const finding = await waitForFinding("MAIN_THREAD_BUSY", "EVAL takes");
    expect(finding.message).toContain(`likely comes from report-* (user ${getUser()}, 2 connections`);
    await applyCure(finding, clients);
  });

  it(
    "reports the latency that an unnamed client causes without saturating the master",
    { timeout: 180_000 },
    async () => {
      const client = await openClient(getCluster(), null);
      repeat(client, [["EVAL", SPIN_SCRIPT, 0, 60_000_000]], (tookMs) => tookMs);
      const finding = await waitForFinding("LATENCY_HIGH", "EVAL takes");
      expect(finding.message).toContain(`an unnamed client (user ${getUser()}, 1 connection from 127.0.0.1)`);
      await applyCure(finding, [client]);
    },
  );

  it(
    "names the holder of many patterns, and not the clients that publish",
    { timeout: 180_000 },
    async () => {
      const { topology, ctx } = getCluster();
      const target = getConnectTarget(requireNode(topology, MASTER));
      const clients = new LoadClients({ ...target, ...ctx.getAccess("application") });
      onTestFinished(() => clients.stop());
      await subscribeToPatterns(clients);
      const batch = Array.from({ length: 20 }, () => ["PUBLISH", "news", "hello"]);
      // At this rate, the publishers saturate the master only while it has the patterns.
      for (const index of [1, 2, 3])
        await clients.repeat(`api-${index}`, [...batch, ...batch], { pauseMs: 10 });
      const finding = await waitForFinding("MAIN_THREAD_BUSY", "20000 pattern subscriptions");
      expect(finding.message).toContain(`for gateway (user ${getUser()}, 1 connection from 127.0.0.1)`);
      expect(finding.message).not.toContain("api-*");
      await waitForAlert(
        "RedisMainThreadBusy",
        "the top cause is pattern subscriptions; the likely client is gateway",
      );
      await applyCure(finding, [{ close: () => clients.stop("gateway") }]);
    },
  );

  it("names the client that leaks connections, also at maxclients", { timeout: 180_000 }, async () => {
    const cluster = getCluster();
    await openClient(cluster, "x".repeat(1_000_000));
    const clients: RedisConnection[] = [];
    const leak = async () => clients.push(await openClient(cluster, `mailer-${clients.length}`));
    while (clients.length < 80) await leak();
    await waitForFinding("CLIENT_LIMIT_NEAR", `the largest client is mailer-* (user ${getUser()}, `);
    await waitForAlert("RedisClientsHigh", "the largest client is mailer-*");
    // A leak takes every slot that becomes free.
    const timer = setInterval(() => void leak().catch(() => {}), 50);
    onTestFinished(() => clearInterval(timer));
    const finding = await waitForFinding("CLIENT_LIMIT_REACHED", "the largest client is mailer-*");
    expect(finding.message).toContain("connections from 127.0.0.1");
    await waitForAlert("RedisEndpointFailing", "has reached maxclients; the largest client is mailer-*");
    const report = await new ActivitySampler(cluster.ctx).sample(MASTER);
    expect(report.source).toBe("supervisor");
    expect(report.clientGroups?.[0]?.name).toBe("mailer-*");
    clearInterval(timer);
    await applyCure(finding, clients);
  });
});

it.for([
  { calls: 1, seconds: "10.125", name: "DEBUG" },
  { calls: 10, seconds: "1.125", name: "10 calls of DEBUG" },
])(
  "names $name and its client as the cause of a failover",
  { timeout: 180_000 },
  async ({ calls, seconds, name }) => {
    const yaml = `redis: { port: BASE, replicas: 1, config: { enable-debug-command: "yes" } }\n${MEDIUM_DOWN_AFTER_YAML}`;
    const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
    onTestFinished(() => cluster.destroy());
    const client = await openClient(cluster, `cleanup:${SECRET}`, "operator");
    const commands = Array.from({ length: calls }, (): RedisCommand => ["DEBUG", "SLEEP", seconds]);
    await client.callPipelined(commands).catch(() => {}); // the demotion may close the connection first
    await cluster.waitForNewMaster(MASTER);
    const readCause = async () => {
      const { out } = await runVedetteInProcess(cluster.dir, "history", "--json");
      return (JSON.parse(out) as { failovers: { cause: string }[] }).failovers[0]?.cause ?? "";
    };
    await waitFor("the cause to name the command", async () => (await readCause()).includes("DEBUG"), {
      timeoutMs: 60_000,
      intervalMs: 1_000,
      describeState: () => cluster.runtime.store.readHistory(),
    });
    expect(await readCause()).toMatch(
      new RegExp(
        String.raw`; ${name} from cleanup:\* at 127\.0\.0\.1:\d+ blocked redis-master for [\d.]+ s$`,
      ),
    );
    expect(JSON.stringify(await cluster.runtime.store.readHistory())).not.toMatch(
      new RegExp(`${SECRET}|SLEEP`),
    );

    const { out } = await runVedetteInProcess(cluster.dir, "doctor", "--json");
    const finding = (JSON.parse(out) as { findings: Diagnosis[] }).findings.find(
      ({ code, node }) => code === "SLOW_COMMANDS" && node === MASTER,
    );
    expect(finding?.message).toContain("DEBUG from cleanup:* at 127.0.0.1:");
    const [args = []] = (finding?.remedy ?? []).flatMap((part) =>
      typeof part !== "string" && part.type === "command"
        ? [part.args.filter((word) => typeof word === "string")]
        : [],
    );
    expect((await runVedetteAsync(cluster.dir, ...args)).out).toContain(seconds);
  },
);
