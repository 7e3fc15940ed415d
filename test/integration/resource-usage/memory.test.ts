import { readFileSync } from "node:fs";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { describe, expect, it, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import type { Finding } from "../../../src/cluster/finding.ts";
import { getMasterMemory } from "../../../src/cluster/resources/memory-usage.ts";
import type { AlertName } from "../../../src/config/settings/alert-defaults.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { InMemoryMetrics } from "../../../src/features/monitoring/metric-graphs.ts";
import { fetchClusterAlerts, requirePrometheus } from "../../../src/features/monitoring/prometheus-api.ts";
import { takeCensus } from "../../../src/features/resource-usage/memory/take-census.ts";
import { connect, type RedisCommand } from "../../../src/redis/connection.ts";
import { KEY_CENSUS_RECORD } from "../../../src/state/memory-records.ts";
import { runVedetteAsync, runVedetteInProcess } from "../../support/cli.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster } from "../../support/live-cluster.ts";
import { MASTER, readTop, runFirstCommand, runShell, write } from "../../support/load/memory-trials.ts";
import { createMonitoredCluster } from "../../support/clusters/monitored-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const REPLICA = "redis-slave-1";
const SECRET = "9f8e7d6c5b4a";
const MIB = 2 ** 20;
const LONG = { timeout: 240_000 };

describe("a store with a supervisor and monitoring", () => {
  const getCluster = useSharedCluster(async () => {
    const redis = "redis: { port: BASE, replicas: 1, config: { maxmemory: 48mb, repl-backlog-size: 4mb } }";
    const cluster = await createMonitoredCluster(
      0.01,
      "",
      `profile: store\n${redis}\n${FORCED_FAILOVERS_YAML}`,
    );
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
    return cluster;
  });
  const listFindings = async () => evaluateFindings(getCluster().topology, await getCluster().observe());

  function waitForFinding(code: string, pattern: RegExp): Promise<Finding> {
    const find = async () =>
      (await listFindings()).find((each) => each.code === code && pattern.test(each.message)) ?? null;
    return waitFor(`${code} with ${pattern}`, find, {
      timeoutMs: 150_000,
      intervalMs: 1_000,
      describeState: listFindings,
    });
  }

  async function waitForAlert(name: AlertName, pattern: RegExp): Promise<void> {
    const list = () => fetchClusterAlerts(getCluster().ctx);
    const isFiring = async () =>
      (await list()).some(
        (each) =>
          each.name === name && each.state === "firing" && pattern.test(each.annotations["summary"] ?? ""),
      );
    await waitFor(`${name} with ${pattern}`, isFiring, {
      timeoutMs: 60_000,
      intervalMs: 500,
      describeState: list,
    });
  }

  /** Replaces the data, and records a census of it as the baseline. */
  async function startWith(fill: () => Promise<unknown>): Promise<void> {
    const cluster = getCluster();
    await cluster.call(MASTER, "FLUSHALL", "SYNC");
    await fill();
    await cluster.writeReplicated("ready", "1");
    await readTop(cluster, "--census");
  }

  it("names one list among many small keys, with a cure that works at maxmemory", LONG, async () => {
    const cluster = getCluster();
    const value = "v".repeat(200);
    await startWith(() =>
      write(cluster, 70_000, (index) => ["SET", `session:${SECRET}${index}`, value, "EX", 3_600]),
    );
    expect(await write(cluster, 1e6, () => ["RPUSH", "queue:mailers", "j".repeat(1_000)], 2)).toBe(false);
    const finding = await waitForFinding(
      "MEMORY_HIGH",
      /; `queue:mailers` \(1 list in db 2, no TTL\) grew by [^`]*$/,
    );
    await waitForAlert("RedisMemoryHigh", /of maxmemory; queue:mailers \(list, db 2, no TTL\) grew by \d/);
    const { master, largeKeys } = await readTop(cluster);
    expect(largeKeys).toMatchObject([{ name: "queue:mailers", database: 2, type: "list", hasTtl: false }]);
    expect(Math.abs(master!.parts.unexplained)).toBeLessThan(master!.usedBytes / 5);
    expect((await runVedetteInProcess(cluster.dir, "doctor")).out).toContain("`queue:mailers`");
    expect((await runVedetteInProcess(cluster.dir, "status")).out).toMatch(
      /^largest keys: \S+ in db \d, \d/m,
    );
    runFirstCommand(cluster, finding);
    await cluster.waitFor("the memory to be freed", ({ nodes }) => nodes[0]!.memoryBytes! < 40 * MIB);
    expect(Number(await cluster.call(MASTER, "DBSIZE"))).toBe(70_001);
  });

  it("names a prefix next to a harmless large key, and the runbook deletes only its keys", LONG, async () => {
    const cluster = getCluster();
    await startWith(() => cluster.call(MASTER, "SETRANGE", "geo:index", String(22 * MIB), "x"));
    await write(cluster, 1, () => ["SET", Buffer.from('cart:\xff "\n:items', "latin1"), "binary"]);
    await write(cluster, 1e6, (index) => ["HSET", `cart:${index}:items`, "sku", "s".repeat(400)]);
    const finding = await waitForFinding(
      "MEMORY_HIGH",
      /; `cart:\*:items` \([\d,]+ hash keys in db 0, no TTL\) grew by [^`]*$/,
    );
    expect(runFirstCommand(cluster, finding)).toContain('"cart:17:items"\n');
    const runbook = readFileSync("docs/runbooks/memory-full.md", "utf8");
    runShell(cluster, /```sh\n([^`]*keys\.txt[^`]*)```/.exec(runbook)![1]!);
    expect(((await cluster.call(MASTER, "KEYS", "*")) as string[]).toSorted()).toEqual([
      "geo:index",
      "ready",
    ]);
  });

  it("names the key that displaces others on an evicting master", LONG, async () => {
    const cluster = getCluster();
    await cluster.call(MASTER, "CONFIG", "SET", "maxmemory-policy", "volatile-lru");
    onTestFinished(
      async () => void (await cluster.call(MASTER, "CONFIG", "SET", "maxmemory-policy", "noeviction")),
    );
    await startWith(() =>
      write(cluster, 40_000, (index) => ["SET", `page:${index}`, "p".repeat(1_000), "EX", 3_600]),
    );
    await write(cluster, 25_000, () => ["RPUSH", "queue:mailers", "j".repeat(1_000)]);
    await waitForFinding("MEMORY_HIGH", /; `queue:mailers` [^`]*$/);
  });

  it("alerts before steady growth has filled the memory", LONG, async () => {
    const cluster = getCluster();
    // An import just before the growth must not get the blame.
    await startWith(async () => {});
    await cluster.call(MASTER, "SETRANGE", "geo:index", String(20 * MIB), "x");
    const timer = setInterval(
      () => void write(cluster, 50, () => ["XADD", "events", "*", "body", "e".repeat(1_000)]),
      500,
    );
    onTestFinished(() => clearInterval(timer));
    await waitForFinding("MEMORY_GROWING", /will be full in \d+ (minute|second)[^`]*`events` \(1 stream/);
    await waitForAlert(
      "RedisMemoryFillingUp",
      /will be full in \d[^;]*; events \(stream, db 0, no TTL\) grew by/,
    );
  });

  it("names a client whose buffers fill the memory", LONG, async () => {
    const cluster = getCluster();
    await startWith(() => cluster.call(MASTER, "SETRANGE", "geo:index", String(MIB), "x"));
    await cluster.call(MASTER, "CONFIG", "SET", "maxmemory-clients", "0");
    const target = getConnectTarget(requireNode(cluster.topology, MASTER));
    const client = await connect({ ...target, ...cluster.ctx.access, timeoutMs: 200_000 });
    onTestFinished(() => client.close());
    await client.call("CLIENT", "SETNAME", "exporter-7");
    // A transaction's queued commands stay in the client's buffers, as unread replies do.
    await client.callPipelined([
      ["MULTI"],
      ...Array.from({ length: 44 }, (): RedisCommand => ["ECHO", "x".repeat(MIB - 100)]),
    ]);
    await waitForFinding("MEMORY_HIGH", /the buffers of client exporter-\* \(user \w+, from 127\.0\.0\.1\)/);
  });

  it("keeps a census out of the hit rate and the command rate", LONG, async () => {
    const cluster = getCluster();
    await startWith(() => write(cluster, 30_000, (index) => ["HSET", `user:${index}`, "name", "x"]));
    const inMemory = new InMemoryMetrics(cluster.ctx, () => cluster.observe());
    const api = await requirePrometheus(cluster.ctx);
    const query = async (expr: string) => (await api.query(expr))[0]?.value ?? NaN;
    const onReplica = `{instance="${REPLICA}"}`;
    const readHits = async () =>
      Number(/keyspace_hits:(\d+)/.exec(String(await cluster.call(REPLICA, "INFO", "stats")))![1]);
    const waitForScrape = async () => {
      const hits = await readHits();
      const isScraped = async () => (await query(`redis_keyspace_hits_total${onReplica} offset 2s`)) >= hits;
      await waitFor("the hits to be scraped and recorded", isScraped, { timeoutMs: 30_000 });
      return query(`redis:client_keyspace_hits:total${onReplica}`);
    };
    const hitsBefore = await waitForScrape();
    await inMemory.add(await cluster.observe());
    for (let index = 0; index < 100; index++)
      await cluster.call(REPLICA, "EXISTS", index % 2 ? "ready" : "none");
    await readTop(cluster, "--census");
    await inMemory.add(await cluster.observe());
    const readChart = (title: string) =>
      inMemory
        .getGraphs()
        .find((graph) => graph.title === title)!
        .series.find(({ name }) => name === REPLICA)!
        .points.at(-1)![1];
    expect(readChart("Hit rate")).toBeCloseTo(0.5);
    expect(readChart("Client commands per node")).toBeLessThan(1_000);
    expect((await waitForScrape()) - hitsBefore).toBe(50);
    expect(await query(`max_over_time(redis:client_commands:rate1m${onReplica}[20s])`)).toBeLessThan(1_000);
  });

  it("shows a secret name only in top, and escapes it", LONG, async () => {
    const cluster = getCluster();
    const name = `export:${SECRET}\u001b[2J${"x".repeat(100_000)}`;
    await startWith(() => cluster.call(MASTER, "SETRANGE", name, String(39 * MIB), "x"));
    const { out } = await runVedetteInProcess(cluster.dir, "top");
    expect(out).toMatch(new RegExp(String.raw`^export:${SECRET}\\x1b\[2Jx{1,250}\.\.\.x{250}$`, "m"));
    const metricsUrl = `http://127.0.0.1:${cluster.topology.monitoring!.supervisorPort}/metrics`;
    const metrics = await waitFor(
      "the group's metric",
      async () => {
        const text = await (await fetch(metricsUrl)).text();
        return text.includes('pattern="export:*"') ? text : null;
      },
      { timeoutMs: 30_000 },
    );
    const file = join(cluster.dir, "bundle.tar.gz");
    await runVedetteAsync(cluster.dir, "support-bundle", "--out", file);
    const bundle = gunzipSync(readFileSync(file)).toString();
    expect(bundle).toContain("export:*");
    const status = await runVedetteInProcess(cluster.dir, "status", "--json");
    for (const text of [metrics, bundle, status.out, cluster.collectLogs()])
      expect(text).not.toContain(SECRET);
  });
});

describe("a census", () => {
  async function createCluster(replicas: number, supervisor: boolean): Promise<LiveCluster> {
    const cluster = await LiveCluster.create(
      `redis: { port: BASE, replicas: ${replicas} }\n${FORCED_FAILOVERS_YAML}`,
    );
    onTestFinished(() => cluster.destroy());
    await cluster.up({ supervisor });
    await cluster.waitForConvergence();
    await write(cluster, 5_000, (index) => ["SET", `user:${index}`, "x"]);
    return cluster;
  }

  it("stops when its replica is promoted, and says that it is incomplete", async () => {
    const cluster = await createCluster(1, false);
    await cluster.writeReplicated("ready", "1");
    let steps = 0;
    await takeCensus(
      cluster.ctx,
      REPLICA,
      { memory: getMasterMemory(await cluster.observe())!, isGrowing: false },
      {
        mayRunOnMaster: false,
        onStep: async () => {
          // A Sentinel would also close the connection, which is not what this test is about.
          if (++steps === 3) await cluster.call(REPLICA, "REPLICAOF", "NO", "ONE");
          return null;
        },
      },
    );
    expect(steps).toBe(3);
    const { census, censusAdvice } = await readTop(cluster);
    expect(census).toMatchObject({ stopReason: "the node was promoted" });
    expect(censusAdvice?.action).toContain("--census");
  });

  it("is outdated after a full restore of as much data, but not after a switchover", async () => {
    const cluster = await createCluster(1, false);
    await cluster.writeReplicated("ready", "1");
    expect((await runVedetteInProcess(cluster.dir, "backup")).code).toBe(0);
    await write(cluster, 5_000, (index) => ["RENAME", `user:${index}`, `cart:${index}`]);
    await cluster.writeReplicated("ready", "2");
    await readTop(cluster, "--census");
    expect((await runVedetteInProcess(cluster.dir, "switchover", "--yes")).code).toBe(0);
    expect((await readTop(cluster)).census).toMatchObject({ isOutdated: false });
    const restore = await runVedetteAsync(cluster.dir, "restore", "latest", "--yes");
    expect(restore.code, restore.err).toBe(0);
    const { census, censusAdvice, master } = await readTop(cluster);
    expect(census).toMatchObject({ isOutdated: true });
    expect(censusAdvice?.action).toContain("--census");
    expect(Math.min(...Object.values(master!.parts))).toBeGreaterThanOrEqual(0);
    expect((await runVedetteInProcess(cluster.dir, "status")).out).toContain("outdated key census");
  });

  it("runs on the master only if the user names it", async () => {
    const cluster = await createCluster(0, true);
    const refusal = await runVedetteInProcess(cluster.dir, "top", "--census");
    expect(refusal).toMatchObject({ code: 1, err: expect.stringContaining(`top ${MASTER} --census`) });
    expect(await cluster.runtime.store.read(KEY_CENSUS_RECORD)).toBeNull();
    expect(await cluster.call(MASTER, "INFO", "commandstats")).not.toContain("eval_ro");
    expect((await readTop(cluster, MASTER, "--census")).groups).toMatchObject([
      { pattern: "user:*", keys: 5_000 },
    ]);
  });
});
