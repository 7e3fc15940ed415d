import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import type { AuxServiceStatus } from "../../../src/cluster/snapshot.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { requirePrometheus } from "../../../src/features/monitoring/prometheus-api.ts";
import { switchover } from "../../../src/features/failover/switchover/switchover.ts";
import { buildAlertRules } from "../../../src/render/monitoring/alert-rules.ts";
import {
  DASHBOARD_DEFINITIONS,
  substituteDashboardVariables,
} from "../../../src/render/monitoring/dashboards/dashboard-catalog.ts";
import { buildRecordingRules } from "../../../src/render/monitoring/recording-rules.ts";
import { WRITE_COMMANDS } from "../../../src/render/monitoring/write-commands.ts";
import { WRITE_FAILURE_SERIES } from "../../../src/render/monitoring/write-failure-rules.ts";
import { ALERT_NAMES } from "../../../src/config/settings/alert-defaults.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import {
  waitForAlertsToFire,
  listFiringAlerts,
  waitForAlertsToResolve,
  createMonitoredCluster,
} from "../../support/clusters/monitored-cluster.ts";
import { inspectAuxServices } from "../../../src/runtimes/interface/aux-service-host.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** A scrape times out after 500 ms, and the target's series are then absent until one succeeds. */
const SCRAPE_WAIT = { timeout: 20_000, interval: 250 };

describe("a monitored cluster", () => {
  let cluster: LiveCluster;

  beforeAll(async () => {
    cluster = await createMonitoredCluster(0.03);
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
    // Rates have values only for traffic between two scrapes.
    await waitForSamples("count(sum_over_time(up[1m]) >= 6) == 8");
    await generateTraffic();
    for (const record of listHealthySeries()) await expectSamples(record);
  });

  afterAll(async () => cluster?.destroy());

  /** Returns the recorded series that exist in a healthy cluster. */
  const listHealthySeries = () =>
    buildRecordingRules(cluster.topology.monitoring!)
      .map(({ record }) => record)
      .filter((record) => record !== WRITE_FAILURE_SERIES);

  async function generateTraffic(): Promise<void> {
    await withNodeConnection(
      cluster.ctx,
      await cluster.getMaster(),
      async (redis) => {
        for (let i = 0; i < 200; i++) {
          await redis.call("SET", `key:${i}`, "value");
          await redis.call("GET", `key:${i % 2 === 0 ? i : -i}`);
        }
      },
      10_000,
    );
  }

  async function waitForSamples(query: string): Promise<void> {
    const api = await requirePrometheus(cluster.ctx);
    const hasSamples = async () => (await api.query(query)).length > 0;
    await waitFor(query, hasSamples, { timeoutMs: 60_000, intervalMs: 200 });
  }

  /** Expects a query to return data. Repeats the traffic if needed, because hit ratios cover only seconds. */
  async function expectSamples(query: string, message = query): Promise<void> {
    const hasSamples = async () => {
      if ((await (await requirePrometheus(cluster.ctx)).query(query)).length > 0) return true;
      await generateTraffic();
      return false;
    };
    await waitFor(`samples of ${message}`, hasSamples, { timeoutMs: 60_000, intervalMs: 250 });
  }

  async function ensureSwitchedOver(): Promise<void> {
    const api = await requirePrometheus(cluster.ctx);
    if ((await api.query("vedette_switchovers_total > 0")).length > 0) return;
    await switchover(cluster.ctx, { to: null, reason: "a test", by: "test" }, AbortSignal.timeout(30_000));
    await cluster.waitForConvergence();
  }

  async function ensureFailedOver(): Promise<void> {
    const api = await requirePrometheus(cluster.ctx);
    if ((await api.query("vedette_failovers_total > 0")).length > 0) return;
    const oldMaster = await cluster.getMaster();
    await cluster.kill(oldMaster);
    await cluster.waitForNewMaster(oldMaster);
    await cluster.waitForConvergence();
  }

  const waitForNoAlerts = () =>
    waitForAlertsToResolve(
      cluster,
      ALERT_NAMES.filter((name) => name !== "RedisNodeRestarted"),
    );

  it("runs all exporters and Prometheus, and scrapes every target", async () => {
    const auxServices = await inspectAuxServices(cluster.runtime.auxServices);
    expect(auxServices.map(({ kind, state }) => `${kind} ${state}`)).toEqual([
      ...Array.from({ length: 6 }, () => "exporter running"),
      "prometheus running",
    ]);
    const api = await requirePrometheus(cluster.ctx);
    await waitFor(
      "eight Prometheus targets that are up",
      async () => {
        const targets = await api.query("up == 1");
        return targets.length === 8 ? targets : null;
      },
      { timeoutMs: 20_000, intervalMs: 200, describeState: () => api.query("up") },
    );
  });

  it("lists every write command of the server in WRITE_COMMANDS", async () => {
    const reply = await cluster.call(await cluster.getMaster(), "COMMAND");
    const writes: string[] = [];
    const walk = (command: unknown[]): void => {
      const [name, , flags, , , , , , , subcommands = []] = command as [
        string,
        number,
        string[],
        ...unknown[],
      ] &
        unknown[];
      const children = subcommands as unknown[][];
      if (flags.includes("write") && children.length === 0) writes.push(name.toLowerCase());
      children.forEach(walk);
    };
    (reply as unknown[][]).forEach(walk);
    expect(writes.length).toBeGreaterThan(100);
    expect(writes.filter((name) => !WRITE_COMMANDS.includes(name))).toEqual([]);
  });

  it("fires no paging alert during a switchover", async () => {
    await waitForNoAlerts();
    await switchover(cluster.ctx, { to: null, reason: "a test", by: "test" }, AbortSignal.timeout(30_000));
    const api = await requirePrometheus(cluster.ctx);
    await waitFor(
      "the switchover to be counted",
      async () => ((await api.query("vedette_switchovers_total"))[0]?.value ?? 0) >= 1,
      { timeoutMs: 20_000, intervalMs: 200, describeState: () => api.query("vedette_switchovers_total") },
    );
    const firedAlerts = new Set<string>();
    // allow-poll: collects the alerts for the whole time window
    await pollUntil(
      async () => {
        for (const name of await listFiringAlerts(cluster)) firedAlerts.add(name);
        return false;
      },
      { timeoutMs: 5_000, intervalMs: 250 },
    );
    // These fire after 1.8 s of slow scrapes, regardless of the switchover.
    for (const name of ["RedisExporterDown", "VedetteSupervisorDown"]) firedAlerts.delete(name);
    // `VedetteMasterMoved` is informational.
    expect([...firedAlerts]).toEqual(["VedetteMasterMoved"]);
  });

  it("alerts on a failover and on the restarted node", async () => {
    await cluster.kill(await cluster.getMaster());
    await waitForAlertsToFire(cluster, ["RedisFailoverHappened", "RedisNodeRestarted"]);
    await cluster.waitForConvergence();
    const api = await requirePrometheus(cluster.ctx);
    await expect.poll(() => api.query("vedette_failovers_total"), SCRAPE_WAIT).toMatchObject([{ value: 1 }]);
  });

  it("returns data for every dashboard panel, and identifies the current master", async () => {
    // Some panels show the durations of switchovers and failovers.
    await ensureSwitchedOver();
    await ensureFailedOver();
    await generateTraffic();
    expect((await runVedetteInProcess(cluster.dir, "top", "--census")).code).toBe(0);
    const api = await requirePrometheus(cluster.ctx);
    const values = { cluster: cluster.topology.name, node: ".+", interval: "10s" };
    const panels = DASHBOARD_DEFINITIONS.flatMap((board) =>
      board.panels.map((panel) => ({ board: board.title, panel })),
    );
    for (const { board, panel } of panels) {
      for (const { expr } of panel.queries)
        await expectSamples(substituteDashboardVariables(expr, values), `${board}, ${panel.title}: ${expr}`);
    }
    const listMasters = async () =>
      (await api.query("redis:is_master == 1")).map(({ labels }) => labels["instance"]);
    const master = await cluster.getMaster();
    await expect.poll(listMasters, SCRAPE_WAIT).toEqual([master]);
  });

  it("evaluates all recording and alert rules in Prometheus", async () => {
    const { monitoring } = cluster.topology;
    if (monitoring === null) throw new Error("monitoring is not enabled");
    const api = await requirePrometheus(cluster.ctx);
    for (const record of listHealthySeries()) await expectSamples(record);
    for (const { alert, expr } of buildAlertRules(cluster.topology, monitoring))
      await expect(api.query(expr), alert).resolves.toBeInstanceOf(Array);
  });

  it("supports the queries of third-party dashboards and rules, and Prometheus federation", async () => {
    const queries = [
      'redis_up{instance=~"redis-master|redis-slave-.+"}',
      'max(max_over_time(redis_uptime_in_seconds{instance=~".+"}[1m]))',
      "redis_connected_clients",
      "100 * redis_memory_used_bytes / redis_memory_max_bytes",
      "rate(redis_commands_processed_total[1m])",
      "irate(redis_keyspace_hits_total[5m]) + irate(redis_keyspace_misses_total[5m])",
      "rate(redis_net_input_bytes_total[5m]) + rate(redis_net_output_bytes_total[5m])",
      "sum(redis_db_keys) by (db, instance) - sum(redis_db_keys_expiring) by (db, instance)",
      "sum(rate(redis_expired_keys_total[5m]) + rate(redis_evicted_keys_total[5m])) by (instance)",
      "topk(5, irate(redis_commands_total[1m]))",
      'count(redis_instance_info{role="master", job="redis"}) by (cluster) == 1',
      "increase(redis_rejected_connections_total[1m])",
      "redis_rdb_last_bgsave_duration_sec",
      "redis_master_link_up",
    ];
    for (const expr of queries) await expectSamples(expr);
    const port = cluster.topology.monitoring?.prometheus?.port ?? 0;
    const match = encodeURIComponent('{job=~"redis|redis-sentinel|vedette"}');
    const federate = async () => (await fetch(`http://127.0.0.1:${port}/federate?match[]=${match}`)).text();
    const { name } = cluster.topology;
    for (const instance of ["redis-slave-1", "redis-sentinel-1", "supervisor"])
      await expect
        .poll(federate, SCRAPE_WAIT)
        .toMatch(new RegExp(`\\{[^}]*cluster="${name}"[^}]*instance="${instance}"`));
  });

  it("shows the same values on the overview dashboard as vedette status", async () => {
    // The lag to tolerate (bytes): Sentinel hello messages advance the master's offset between two
    // acknowledgments from a replica.
    const LAG_TOLERANCE_BYTES = 10_000;
    const api = await requirePrometheus(cluster.ctx);
    const values = { cluster: cluster.topology.name, node: ".+", interval: "10s" };
    const queryPanel = async (title: string, query = 0) => {
      const panel = DASHBOARD_DEFINITIONS[0]?.panels.find((each) => each.title === title);
      return api.query(substituteDashboardVariables(panel?.queries[query]?.expr ?? "", values));
    };
    const readPanelValues = async (title: string, query = 0) =>
      (await queryPanel(title, query)).map(({ value }) => value);
    const readPanelByNode = async (title: string) =>
      Object.fromEntries((await queryPanel(title)).map(({ labels, value }) => [labels["instance"], value]));
    const readStatusValues = async () => {
      const snapshot = await cluster.observe();
      const master = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
      const replicas = snapshot.nodes.filter(({ role }) => role === "replica");
      return {
        master: [master?.node],
        up: [snapshot.nodes.filter(({ state }) => state === "up").length],
        of: [snapshot.nodes.length],
        linked: [master?.connectedReplicas],
        quorum: [1],
        availability: [[1], [1], [1]],
        keys: [master?.keys?.["db0"]],
        lagging: replicas
          .filter(({ lagBytes }) => (lagBytes ?? Infinity) > LAG_TOLERANCE_BYTES)
          .map(({ node }) => node),
      };
    };
    const readDashboardValues = async () => ({
      master: (await queryPanel("Master")).map(({ labels }) => labels["instance"]),
      up: await readPanelValues("Nodes up"),
      of: await readPanelValues("Nodes up", 1),
      linked: await readPanelValues("Connected replicas"),
      quorum: await readPanelValues("Sentinel quorum"),
      availability: await Promise.all(
        ["Writes", "Discovery", "Failover"].map((title) => readPanelValues(title)),
      ),
      keys: await readPanelValues("Keys per database"),
      lagging: (await queryPanel("Replication lag in bytes"))
        .filter(({ value }) => value > LAG_TOLERANCE_BYTES)
        .map(({ labels }) => labels["replica"]),
    });
    let pair: unknown[] = [];
    // Retry, because the scrape and the observation happen at different times.
    await waitFor(
      "the dashboard to agree with the status",
      async () => {
        pair = [await readDashboardValues(), await readStatusValues()];
        return isDeepStrictEqual(pair[0], pair[1]);
      },
      { timeoutMs: 30_000, intervalMs: 100, describeState: () => pair },
    );
    // Client buffers change memory usage between the scrape and the observation.
    const measureMemoryDeviations = async () => {
      const memory = await readPanelByNode("Memory");
      const { nodes } = await cluster.observe();
      return nodes.map(({ node, memoryBytes }) => Math.abs((memory[node] ?? 0) / (memoryBytes ?? 0) - 1));
    };
    let maxDeviation = Infinity;
    await waitFor(
      "the memory values to differ by less than 5%",
      async () => (maxDeviation = Math.max(...(await measureMemoryDeviations()))) < 0.05,
      { timeoutMs: 30_000, intervalMs: 100, describeState: () => ({ maxDeviation }) },
    );
    const measureClientDeviation = async () => {
      const counted = await readPanelByNode("Connected clients");
      const { nodes } = await cluster.observe();
      return Math.max(...nodes.map(({ node, clients }) => Math.abs((counted[node] ?? 0) - (clients ?? 0))));
    };
    // The querying connection counts as a client too.
    await expect.poll(measureClientDeviation, SCRAPE_WAIT).toBeLessThanOrEqual(3);
  });

  it("exposes supervisor metrics that pass promtool check metrics", async () => {
    const { monitoring } = cluster.topology;
    const text = await (await fetch(`http://127.0.0.1:${monitoring?.supervisorPort}/metrics`)).text();
    expect(text).toContain("vedette_build_info");
    const { status, stdout, stderr } = spawnSync("promtool", ["check", "metrics"], {
      input: text,
      encoding: "utf8",
    });
    expect([status, stdout, stderr]).toEqual([0, "", ""]);
  });

  it("reloads changed rules without restarting Prometheus or losing its data", async () => {
    const api = await requirePrometheus(cluster.ctx);
    const findPrometheusPid = (all: readonly AuxServiceStatus[]) =>
      all.find(({ kind }) => kind === "prometheus")?.pid;
    const pid = findPrometheusPid(await inspectAuxServices(cluster.runtime.auxServices));
    const earlier = Date.now() / 1000 - 2;
    const earlierSamples = await api.query("count(up)", earlier);
    expect(earlierSamples).toHaveLength(1);
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    writeFileSync(
      file,
      text.replace("timeScale: 0.03 }", "timeScale: 0.03, alerts: { RedisEvicting: off } }"),
    );
    cluster = LiveCluster.open(cluster.dir);
    expect(await cluster.runtime.auxServices!.getPendingChanges()).toEqual([
      { id: "redis-prometheus", action: "reload" },
    ]);
    await cluster.up({ supervisor: true });
    const fetchRules = async () => (await fetch(`${api.url}/api/v1/rules`)).text();
    await waitFor(
      "Prometheus to drop the rule RedisEvicting",
      async () => !(await fetchRules()).includes('"RedisEvicting"'),
      { timeoutMs: 20_000, intervalMs: 100 },
    );
    expect(await fetchRules()).toContain('"RedisMemoryHigh"');
    const after = await inspectAuxServices(cluster.runtime.auxServices);
    expect(findPrometheusPid(after)).toBe(pid);
    expect(await api.query("count(up)", earlier)).toEqual(earlierSamples);
    expect(await cluster.runtime.auxServices!.getPendingChanges()).toEqual([]);
  });

  it("restarts Prometheus after it is killed", async () => {
    const getPrometheusPid = async () =>
      (await inspectAuxServices(cluster.runtime.auxServices)).find(({ kind }) => kind === "prometheus")
        ?.pid ?? null;
    const before = await getPrometheusPid();
    if (before === null) throw new Error("Prometheus is not running");
    execFileSync("kill", ["-9", String(before)]);
    await waitFor(
      "Prometheus to be restarted",
      async () => {
        const pid = await getPrometheusPid();
        return pid !== null && pid !== before ? pid : null;
      },
      { timeoutMs: 20_000, intervalMs: 50, describeState: getPrometheusPid },
    );
    const isResponding = async () => {
      try {
        return (await (await requirePrometheus(cluster.ctx)).query("up")).length > 0;
      } catch {
        return false;
      }
    };
    await waitFor("Prometheus to answer a query", isResponding, { timeoutMs: 20_000, intervalMs: 100 });
  });

  it("fires only informational alerts when the master is stopped intentionally", async () => {
    // Wait until the failover of an earlier test no longer matches the rule. A restarted Prometheus has no
    // alerts at first, but would then fire this one again.
    const api = await requirePrometheus(cluster.ctx);
    const { expr } = buildAlertRules(cluster.topology, cluster.topology.monitoring!).find(
      ({ alert }) => alert === "RedisFailoverHappened",
    )!;
    await expect.poll(() => api.query(expr), { timeout: 60_000, interval: 250 }).toEqual([]);
    await waitForNoAlerts();
    const oldMaster = await cluster.getMaster();
    expect(await runVedetteInProcess(cluster.dir, "stop", oldMaster, "--yes")).toMatchObject({ code: 0 });
    await waitForAlertsToFire(cluster, ["VedetteNodeStopped", "VedetteMasterMoved"]);
    // Check only the alerts that must ignore an intentional stop. Others may fire briefly in any failover,
    // because the scaled-down `for` durations are too short for a busy host.
    const SUPPRESSED_ALERTS = [
      "RedisNodeDown",
      "RedisReplicasMissing",
      "RedisFailoverHappened",
      "RedisFailoverStorm",
    ];
    const pages = new Set<string>();
    // Watch for the longest `for` duration of these alerts, plus a few scrapes.
    // allow-poll: collects the alerts for the whole time window
    await pollUntil(
      async () => {
        for (const name of await listFiringAlerts(cluster))
          if (SUPPRESSED_ALERTS.includes(name)) pages.add(name);
        return false;
      },
      { timeoutMs: 6_000, intervalMs: 250 },
    );
    await cluster.start(oldMaster); // before the assertion, because later tests need it
    await cluster.waitForConvergence();
    expect([...pages]).toEqual([]);
  });

  it("reports a single master soon after Prometheus missed a switchover", async () => {
    const reportsCurrentMaster = async () => {
      try {
        const masters = await (await requirePrometheus(cluster.ctx)).query("redis:is_master == 1");
        return masters.length === 1 && masters[0]?.labels["instance"] === (await cluster.getMaster());
      } catch {
        return false; // Prometheus is still starting
      }
    };
    const pollOptions = { timeoutMs: 15_000, intervalMs: 100 };
    await waitFor("Prometheus to report the current master", reportsCurrentMaster, pollOptions);
    await cluster.runtime.supervisor.stop(10_000);
    await cluster.kill("redis-prometheus");
    await switchover(cluster.ctx, { to: null, reason: "a test", by: "test" }, AbortSignal.timeout(30_000));
    await cluster.up({ supervisor: true });
    await waitFor("the restarted Prometheus to report the current master", reportsCurrentMaster, pollOptions);
  });

  it("moves an unreadable Prometheus block aside, records that in the history, and starts Prometheus", async () => {
    const dir = join(cluster.topology.stateDir, "prometheus");
    const block = "01ARZ3NDEKTSV4RRFFQ69G5FAV";
    const meta = {
      ulid: block,
      minTime: 1,
      maxTime: 2,
      version: 1,
      compaction: { level: 1, sources: [block] },
    };
    await cluster.runtime.supervisor.stop(10_000);
    await cluster.kill("redis-prometheus");
    mkdirSync(join(dir, "data", block, "chunks"), { recursive: true });
    writeFileSync(join(dir, "data", block, "meta.json"), JSON.stringify(meta));
    writeFileSync(join(dir, "data", block, "index"), ""); // as left by a full disk or a power loss
    await cluster.runtime.supervisor.start();
    const isServing = async () => {
      const api = await requirePrometheus(cluster.ctx).catch(() => null);
      return api !== null && (await api.query("up").catch(() => [])).length > 0;
    };
    await waitFor("Prometheus to serve again", isServing, {
      timeoutMs: 30_000,
      describeState: () => cluster.collectLogs(),
    });
    expect(readdirSync(join(dir, "aside"))).toEqual([expect.stringContaining(block)]);
    const events = readHistoryFile(cluster.runtime.paths.history).filter(
      ({ node }) => node === "redis-prometheus",
    );
    expect(events.map(({ cause }) => cause)).toContainEqual(
      expect.stringContaining(`could not read ${block}`),
    );
  });

  it("alerts on a lost quorum, on nodes that are down and on a stopped supervisor", async () => {
    await cluster.runtime.supervisor.stop(5_000);
    await cluster.kill("redis-sentinel-1", "redis-sentinel-2");
    await waitForAlertsToFire(cluster, [
      "RedisSentinelQuorumLost",
      "RedisSentinelDown",
      "RedisSentinelPeersLost",
      "VedetteSupervisorDown",
    ]);
    await cluster.start("redis-sentinel-1", "redis-sentinel-2");
    const replica = (await cluster.observe()).nodes.find(({ role }) => role === "replica")?.node;
    if (replica === undefined) throw new Error("the cluster has no replica");
    await cluster.kill(replica);
    await waitForAlertsToFire(cluster, ["RedisNodeDown", "RedisReplicasMissing"]);
    await cluster.start(replica);
    await cluster.waitForConvergence();
  });
});
