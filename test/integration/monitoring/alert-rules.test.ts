import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { Document, parse, stringify } from "yaml";
import { renderPrometheusRules } from "../../../src/render/monitoring/prometheus-config.ts";
import type { AlertName } from "../../../src/config/settings/alert-defaults.ts";
import { parseTopology } from "../../../src/config/load-topology.ts";

/**
 * The input time series of cluster `c`, sampled every 15 s. Maps a series selector to its values in
 * promtool's notation.
 */
type Series = Record<string, string>;

/** An assertion about one alert, in promtool's test format. */
interface AlertAssertion {
  alert: AlertName;
  spec: object;
}

interface Rule {
  alert?: string;
  record?: string;
  expr: string;
}

/**
 * Renders only the given alert rules and the recording rules that they depend on. promtool evaluates every
 * rule at every 15 s step of every case, which takes about 30 s with all rules.
 */
function renderSelectedRules(yaml: string, alerts: readonly string[]): string {
  const { topology } = parseTopology(`name: c\n${yaml}`, "/srv/vedette.yaml", "vedette.yaml");
  if (topology.monitoring === null) throw new Error("monitoring is on by default");
  const { groups } = parse(renderPrometheusRules(topology, topology.monitoring)) as {
    groups: { rules: Rule[] }[];
  };
  const all = groups.flatMap(({ rules }) => rules);
  const needed = new Set(all.filter(({ alert }) => alert !== undefined && alerts.includes(alert)));
  // Iterating over a Set also visits the items that are added during the loop.
  for (const { expr } of needed)
    for (const rule of all) if (rule.record !== undefined && expr.includes(rule.record)) needed.add(rule);
  return stringify({
    groups: groups.map((group) => ({ ...group, rules: group.rules.filter((rule) => needed.has(rule)) })),
  });
}

/** Uses `promtool test rules` to check which alerts fire, and with which labels, for given input series. */
describe("default alert rules (promtool)", () => {
  let dir: string;
  beforeAll(() => void (dir = mkdtempSync(join(tmpdir(), "vedette-rules-"))));
  afterAll(() => rmSync(dir, { recursive: true }));

  /**
   * The assertions queued by the current test. They are verified together after the test, because each
   * promtool run takes about 250 ms.
   */
  const pendingAssertions: AlertAssertion[] = [];
  afterEach(() => verifyAssertions(pendingAssertions.splice(0)));

  function expectFiring(
    series: Series,
    evalTime: string,
    alert: AlertName,
    firing: Record<string, string>[],
  ): void {
    const addClusterLabel = (selector: string) => selector.replace("{", '{cluster="c", ').replace(", }", "}");
    const spec = {
      interval: "15s",
      input_series: Object.entries(series).map(([name, values]) => ({
        series: addClusterLabel(name),
        values,
      })),
      // Compares only the labels of firing alerts, because the annotations are free text.
      promql_expr_test: [
        {
          expr: `count without (severity, alertname, alertstate, job) (ALERTS{alertname="${alert}", alertstate="firing"})`,
          eval_time: evalTime,
          exp_samples: firing.map((labelSet) => ({
            labels: `{${Object.entries({ cluster: "c", ...labelSet })
              .map(([name, value]) => `${name}="${value}"`)
              .join(", ")}}`,
            value: 1,
          })),
        },
      ],
    };
    pendingAssertions.push({ alert, spec });
  }

  /**
   * Runs promtool on the assertions, and fails the test if one does not hold.
   * @param yaml the configuration from which the rules are rendered
   */
  function verifyAssertions(assertions: readonly AlertAssertion[], yaml = ""): void {
    expect(assertions.length).toBeGreaterThan(0);
    writeFileSync(
      join(dir, "rules.yml"),
      renderSelectedRules(
        yaml,
        assertions.map(({ alert }) => alert),
      ),
    );
    const file = join(dir, "test.yml");
    const content = {
      rule_files: ["rules.yml"],
      evaluation_interval: "15s",
      tests: assertions.map(({ spec }) => spec),
    };
    writeFileSync(file, new Document(content).toString({ lineWidth: 0 }));
    try {
      execFileSync("promtool", ["test", "rules", file], { encoding: "utf8", stdio: "pipe" });
    } catch (error) {
      const output = error as { stdout?: string; stderr?: string };
      expect.unreachable(`${output.stdout ?? ""}${output.stderr ?? ""}`);
    }
  }

  const createTargets = (job: string, ...instances: string[]): Series =>
    Object.fromEntries(instances.map((instance) => [`up{job="${job}", instance="${instance}"}`, "1x80"]));

  it("does not page for an intentionally stopped node, but pages for an additional failure", () => {
    const desiredStateMetric = (node: string, kind: string) =>
      `vedette_node_desired_up{job="vedette", instance="supervisor", node="${node}", kind="${kind}"}`;
    const cluster = {
      ...createTargets("redis", "a", "b", "c"),
      ...createTargets("redis-sentinel", "s", "t", "u"),
      'redis_instance_info{job="redis", instance="a", role="master"}': "1x80",
      'redis_up{job="redis", instance="b"}': "0x80",
      'redis_up{job="redis-sentinel", instance="t"}': "0x80",
    };
    const createDesiredStates = (b: string, t: string) => ({
      [desiredStateMetric("a", "redis")]: "1x80",
      [desiredStateMetric("b", "redis")]: b,
      [desiredStateMetric("c", "redis")]: "1x80",
      [desiredStateMetric("s", "sentinel")]: "1x80",
      [desiredStateMetric("t", "sentinel")]: t,
      [desiredStateMetric("u", "sentinel")]: "1x80",
    });
    const createPeerCounts = (replicas: number, sentinels: number) => ({
      'redis_connected_slaves{job="redis", instance="a"}': `${replicas}x80`,
      'redis_sentinel_master_ok_sentinels{job="redis-sentinel", instance="s"}': `${sentinels}x80`,
    });
    const stoppedByUser = { ...cluster, ...createDesiredStates("0x80", "0x80") };
    const pagingAlerts = [
      "RedisNodeDown",
      "RedisSentinelDown",
      "RedisReplicasMissing",
      "RedisSentinelPeersLost",
    ] as const;
    for (const alert of pagingAlerts)
      expectFiring({ ...stoppedByUser, ...createPeerCounts(1, 2) }, "5m", alert, []);
    expectFiring(stoppedByUser, "5m", "VedetteNodeStopped", [{ node: "b" }, { node: "t" }]);
    expectFiring({ ...stoppedByUser, ...createPeerCounts(0, 1) }, "5m", "RedisReplicasMissing", [
      { instance: "a" },
    ]);
    expectFiring({ ...stoppedByUser, ...createPeerCounts(0, 1) }, "5m", "RedisSentinelPeersLost", [
      { instance: "s" },
    ]);
    // The alerts fire again once the node is meant to run, and also when no supervisor reports the desired
    // state.
    for (const desiredStates of [createDesiredStates("0x4 1x80", "0x4 1x80"), {}]) {
      const down = { ...cluster, ...desiredStates, ...createPeerCounts(1, 2) };
      expectFiring(down, "8m", "RedisNodeDown", [{ instance: "b", node: "b" }]);
      expectFiring(down, "8m", "RedisSentinelDown", [{ instance: "t", node: "t" }]);
      expectFiring(down, "8m", "RedisReplicasMissing", [{ instance: "a" }]);
      expectFiring(down, "8m", "RedisSentinelPeersLost", [{ instance: "s" }]);
      expectFiring(down, "8m", "VedetteNodeStopped", []);
    }
  });

  it("reports a failover that happened before the first scrape, although its counter never increases", () => {
    const series = {
      'up{job="vedette", instance="supervisor"}': "1x80",
      'vedette_failovers_total{job="vedette", instance="supervisor"}': "1x80",
      'vedette_last_master_change_timestamp_seconds{job="vedette", instance="supervisor", from="a", to="b", kind="failover"}':
        "1x80",
    };
    expectFiring(series, "15s", "RedisFailoverHappened", []);
    expectFiring(series, "2m", "RedisFailoverHappened", [{}]);
    expectFiring(series, "11m", "RedisFailoverHappened", []);
  });

  it("does not report a switchover as a failover, unless no supervisor can distinguish them", () => {
    const status = (from: string) =>
      `redis_sentinel_master_status{job="redis-sentinel", instance="s", master_name="m", master_address="${from}", master_status="ok"}`;
    const moved = { [status("1.1.1.1:1")]: "1x4 stale", [status("1.1.1.1:2")]: "_x5 1x80" };
    const supervisor = {
      'up{job="vedette", instance="supervisor"}': "1x80",
      'vedette_switchovers_total{job="vedette", instance="supervisor"}': "0x4 1x80",
      'vedette_last_master_change_timestamp_seconds{job="vedette", instance="supervisor", from="a", to="b", kind="switchover"}':
        "_x4 60x80",
    };
    expectFiring({ ...moved, ...supervisor }, "4m", "RedisFailoverHappened", []);
    expectFiring({ ...moved, ...supervisor }, "4m", "VedetteMasterMoved", [{ from: "a", to: "b" }]);
    expectFiring({ ...moved, ...supervisor }, "12m", "VedetteMasterMoved", []);
    expectFiring(moved, "4m", "RedisFailoverHappened", [{}]);
    // After a brief outage, the supervisor still identifies the switchover from the history.
    const restartedSupervisor = { ...supervisor, 'up{job="vedette", instance="supervisor"}': "1x6 0 1x80" };
    expectFiring({ ...moved, ...restartedSupervisor }, "4m", "RedisFailoverHappened", []);
  });

  it("fires RedisNoMaster only when no node is master", () => {
    const series = {
      'redis_instance_info{job="redis", instance="a", role="master"}': "1x3 stale _x40",
      'redis_instance_info{job="redis", instance="b", role="slave"}': "1x40",
      'up{job="redis", instance="a"}': "1x40",
      'redis_up{job="redis", instance="a"}': "1x3 0x40",
    };
    expectFiring(series, "45s", "RedisNoMaster", []);
    expectFiring(series, "4m", "RedisNoMaster", [{}]);
    expectFiring(series, "4m", "RedisNodeDown", [{ instance: "a", node: "a" }]);
  });

  it("fires RedisMemoryHigh only if maxmemory is set", () => {
    const used = 'redis_memory_used_bytes{job="redis", instance="a"}';
    const max = 'redis_memory_max_bytes{job="redis", instance="a"}';
    expectFiring({ [used]: "95x40", [max]: "0x40" }, "8m", "RedisMemoryHigh", []);
    expectFiring({ [used]: "89x40", [max]: "100x40" }, "8m", "RedisMemoryHigh", []);
    expectFiring({ [used]: "95x40", [max]: "100x40" }, "8m", "RedisMemoryHigh", [{ instance: "a" }]);
  });

  it("measures each replica's lag within a single scrape of the master", () => {
    const series = {
      'redis_master_repl_offset{job="redis", instance="a"}': "50000000x40",
      'redis_connected_slave_offset_bytes{job="redis", instance="a", replica="b"}': "1000x40",
      'redis_connected_slave_offset_bytes{job="redis", instance="a", replica="c"}': "49000000x40",
    };
    expectFiring(series, "3m", "RedisReplicationLag", [{ instance: "a", replica: "b", node: "b" }]);
  });

  it("reports a lost quorum when the error message changes, and when all Sentinels are down", () => {
    const status = (message: string) =>
      `redis_sentinel_master_ckquorum_status{job="redis-sentinel", instance="s", master_name="m", message="${message}"}`;
    const changing = {
      [status("OK")]: "1x2 stale",
      [status("NOQUORUM 1")]: "_x3 0x3 stale",
      [status("NOQUORUM 2")]: "_x7 0x40",
    };
    expectFiring(changing, "4m", "RedisSentinelQuorumLost", [{}]);
    const up = (instance: string) => `redis_up{job="redis-sentinel", instance="${instance}"}`;
    expectFiring(
      { [up("1")]: "0x40", [up("2")]: "0x40", [up("3")]: "0x40" },
      "4m",
      "RedisSentinelQuorumLost",
      [{}],
    );
    expectFiring(
      { [up("1")]: "0x40", [up("2")]: "1x40", [up("3")]: "1x40" },
      "4m",
      "RedisSentinelQuorumLost",
      [],
    );
  });

  it("reports a low hit rate only for a cache with enough lookups", () => {
    const hits = 'redis_keyspace_hits_total{job="redis", instance="a"}';
    const misses = 'redis_keyspace_misses_total{job="redis", instance="a"}';
    expectFiring({ [hits]: "0+150x100", [misses]: "0+150x100" }, "22m", "RedisLowHitRate", [
      { instance: "a" },
    ]);
    const store = {
      'redis_instance_info{job="redis", instance="a", maxmemory_policy="noeviction"}': "1x100",
    };
    expectFiring({ [hits]: "0+150x100", [misses]: "0+150x100", ...store }, "22m", "RedisLowHitRate", []);
    const census = {
      'redis_commands_total{job="redis", instance="a", cmd="memory|usage"}': "_ 50000+50000x99",
    };
    expectFiring({ [hits]: "0+100150x100", [misses]: "0+150x100", ...census }, "22m", "RedisLowHitRate", [
      { instance: "a" },
    ]);
    // Another tool's MEMORY USAGE makes the hits unknown.
    expectFiring({ [hits]: "0+50270x100", [misses]: "0+300x100", ...census }, "22m", "RedisLowHitRate", []);
    expectFiring({ [hits]: "0+15x100", [misses]: "0+15x100" }, "22m", "RedisLowHitRate", []);
    expectFiring({ [hits]: "0+270x100", [misses]: "0+30x100" }, "22m", "RedisLowHitRate", []);
  });

  it("reports multiple masters, and Sentinels that disagree about the master", () => {
    const role = (instance: string, role: string) =>
      `redis_instance_info{job="redis", instance="${instance}", role="${role}"}`;
    const singleMaster = { [role("a", "master")]: "1x40", [role("b", "slave")]: "1x40" };
    expectFiring(singleMaster, "4m", "RedisMultipleMasters", []);
    expectFiring(
      { ...singleMaster, [role("b", "slave")]: "1 stale _x40", [role("b", "master")]: "_ 1x40" },
      "4m",
      "RedisMultipleMasters",
      [{}],
    );
    const masterStatusMetric = (sentinel: string, address: string) =>
      `redis_sentinel_master_status{job="redis-sentinel", instance="${sentinel}", master_name="m", master_address="${address}", master_status="ok"}`;
    expectFiring(
      { [masterStatusMetric("1", "a:1")]: "1x40", [masterStatusMetric("2", "a:1")]: "1x40" },
      "4m",
      "RedisSentinelsDisagree",
      [],
    );
    expectFiring(
      { [masterStatusMetric("1", "a:1")]: "1x40", [masterStatusMetric("2", "b:1")]: "1x40" },
      "4m",
      "RedisSentinelsDisagree",
      [{}],
    );
  });

  it("reports a failed RDB save, AOF write or AOF rewrite", () => {
    const healthy = {
      rdb_last_bgsave: "1x40",
      aof_last_write: "1x40",
      aof_last_bgrewrite: "1x40",
    };
    const series = (state: Record<string, string>) =>
      Object.fromEntries(
        Object.entries(state).map(([operation, values]) => [
          `redis_${operation}_status{job="redis", instance="a"}`,
          values,
        ]),
      );
    expectFiring(series(healthy), "4m", "RedisPersistenceFailing", []);
    for (const operation of Object.keys(healthy))
      expectFiring(series({ ...healthy, [operation]: "0x40" }), "4m", "RedisPersistenceFailing", [
        { instance: "a", node: "a" },
      ]);
  });

  it("reports an unreachable Sentinel, exporter or supervisor only if the outage persists", () => {
    const up = (job: string) => `up{job="${job}", instance="x"}`;
    const sentinelUp = 'redis_up{job="redis-sentinel", instance="x"}';
    expectFiring({ [sentinelUp]: "1x2 0 1x40" }, "2m", "RedisSentinelDown", []);
    expectFiring({ [sentinelUp]: "0x40" }, "3m", "RedisSentinelDown", [{ instance: "x", node: "x" }]);
    expectFiring({ [up("redis")]: "0x40" }, "45s", "RedisExporterDown", []);
    expectFiring({ [up("redis")]: "0x40" }, "3m", "RedisExporterDown", [{ instance: "x" }]);
    expectFiring({ [up("redis-sentinel")]: "0x40" }, "3m", "RedisExporterDown", [{ instance: "x" }]);
    expectFiring({ [up("vedette")]: "0x40" }, "3m", "RedisExporterDown", []);
    expectFiring({ [up("vedette")]: "0x40" }, "3m", "VedetteSupervisorDown", [{ instance: "x" }]);
    const peers = 'redis_sentinel_master_ok_sentinels{job="redis-sentinel", instance="x", master_name="m"}';
    const threeSentinels = createTargets("redis-sentinel", "x", "y", "z");
    expectFiring({ ...threeSentinels, [peers]: "3x40" }, "3m", "RedisSentinelPeersLost", []);
    expectFiring({ ...threeSentinels, [peers]: "2x40" }, "3m", "RedisSentinelPeersLost", [
      { instance: "x", master_name: "m" },
    ]);
  });

  it("reports missing, disconnected and unresponsive replicas, and repeated full resyncs", () => {
    const a = '{job="redis", instance="a"}';
    const link = `redis_master_link_up${a}`;
    expectFiring({ [link]: "1x40" }, "3m", "RedisReplicaLinkDown", []);
    expectFiring({ [link]: "0x40" }, "3m", "RedisReplicaLinkDown", [{ instance: "a", node: "a" }]);
    const master = {
      ...createTargets("redis", "a", "b", "c", "d"),
      'redis_instance_info{job="redis", instance="a", role="master"}': "1x80",
    };
    const replicas = `redis_connected_slaves${a}`;
    expectFiring({ ...master, [replicas]: "3x80" }, "5m", "RedisReplicasMissing", []);
    expectFiring({ ...master, [replicas]: "2x80" }, "5m", "RedisReplicasMissing", [{ instance: "a" }]);
    // A replica is expected to have no replicas of its own.
    const replica = { 'redis_instance_info{job="redis", instance="a", role="slave"}': "1x80" };
    expectFiring({ ...replica, [replicas]: "0x80" }, "5m", "RedisReplicasMissing", []);
    const lag = 'redis_connected_slave_lag_seconds{job="redis", instance="a", replica="b"}';
    expectFiring({ [lag]: "1x40" }, "3m", "RedisReplicaUnresponsive", []);
    expectFiring({ [lag]: "11+15x40" }, "3m", "RedisReplicaUnresponsive", [
      { instance: "a", replica: "b", node: "b" },
    ]);
    const full = `redis_replica_resyncs_full${a}`;
    // The initial syncs of three replicas must not fire the alert, also after a restore and its rollback.
    expectFiring({ [full]: "0 3x8 0 3x8 0 3x80" }, "10m", "RedisFullResyncs", []);
    expectFiring({ [full]: "0x8 3x80" }, "10m", "RedisFullResyncs", []);
    expectFiring({ [full]: "0+1x80" }, "10m", "RedisFullResyncs", [{ instance: "a" }]);
  });

  it("reports a flapping replication link, but not the partial resyncs of a switchover", () => {
    const partial = 'redis_replica_partial_resync_accepted{job="redis", instance="a"}';
    expectFiring({ [partial]: "0x8 3x80" }, "10m", "RedisReplicaLinkFlapping", []);
    expectFiring({ [partial]: "0+1x80" }, "10m", "RedisReplicaLinkFlapping", [{ instance: "a" }]);
    const restart = { 'redis_uptime_in_seconds{job="redis", instance="b"}': "900+15x8 0+15x80" };
    expectFiring({ [partial]: "0+1x80", ...restart }, "10m", "RedisReplicaLinkFlapping", []);
  });

  it("reports low available memory on the host", () => {
    const memory = (available: number) => ({
      'vedette_host_memory_available_bytes{job="vedette", instance="supervisor"}': `${available}x40`,
      'vedette_host_memory_total_bytes{job="vedette", instance="supervisor"}': "100x40",
    });
    expectFiring(memory(11), "8m", "VedetteMemoryLow", []);
    expectFiring(memory(9), "8m", "VedetteMemoryLow", [{}]);
  });

  it("reports missed scheduled backups, and a missing or old backup in the store profile", () => {
    const supervisor = { 'up{job="vedette", instance="supervisor"}': "1x1000" };
    const lastSuccess = 'vedette_backup_last_success_timestamp_seconds{job="vedette", instance="supervisor"}';
    const hourly = { 'vedette_backup_period_seconds{job="vedette", instance="supervisor"}': "3600x1000" };
    expectFiring({ ...supervisor, ...hourly, [lastSuccess]: "0x1000" }, "2h", "VedetteBackupOld", []);
    expectFiring({ ...supervisor, ...hourly, [lastSuccess]: "0x1000" }, "130m", "VedetteBackupOld", [{}]);
    expectFiring(
      { ...supervisor, ...hourly, [lastSuccess]: "0x240 3600x700" },
      "130m",
      "VedetteBackupOld",
      [],
    );
    expectFiring(supervisor, "200m", "VedetteBackupOld", []); // the default cache profile needs no backups
    verifyAssertions(pendingAssertions.splice(0));
    expectFiring(supervisor, "110m", "VedetteBackupOld", []);
    expectFiring(supervisor, "130m", "VedetteBackupOld", [{}]);
    expectFiring({ ...supervisor, [lastSuccess]: "0x1000" }, "130m", "VedetteBackupOld", [{}]);
    expectFiring({ ...supervisor, [lastSuccess]: "3600x1000" }, "130m", "VedetteBackupOld", []);
    verifyAssertions(
      pendingAssertions.splice(0),
      "profile: store\nmonitoring: { alerts: { VedetteBackupOld: { threshold: 7200 } } }\n",
    );
    expectFiring({}, "1m", "VedetteBackupOld", []);
  });

  it("reports evictions, client counts near maxclients, and rejected connections", () => {
    const a = '{job="redis", instance="a"}';
    expectFiring({ [`redis_evicted_keys_total${a}`]: "9x80" }, "12m", "RedisEvicting", []);
    expectFiring({ [`redis_evicted_keys_total${a}`]: "0+5x80" }, "12m", "RedisEvicting", [{ instance: "a" }]);
    const clients = (count: number) => ({
      [`redis_connected_clients${a}`]: `${count}x80`,
      [`redis_config_maxclients${a}`]: "1000x80",
    });
    // If the exporter is not allowed to read `maxclients`, the rule uses the supervisor's metric.
    const withSupervisorLimit = (count: number) => ({
      [`redis_connected_clients${a}`]: `${count}x80`,
      'vedette_max_clients{job="vedette", instance="supervisor", node="a"}': "1000x80",
    });
    expectFiring(withSupervisorLimit(790), "8m", "RedisClientsHigh", []);
    expectFiring(withSupervisorLimit(810), "8m", "RedisClientsHigh", [{ instance: "a", node: "a" }]);
    expectFiring(clients(790), "8m", "RedisClientsHigh", []);
    expectFiring(clients(810), "8m", "RedisClientsHigh", [{ instance: "a", node: "a" }]);
    const rejected = `redis_rejected_connections_total${a}`;
    expectFiring({ [rejected]: "7x80" }, "5m", "RedisClientsRejected", []);
    expectFiring({ [rejected]: "7x16 9x80" }, "5m", "RedisClientsRejected", [{ instance: "a", node: "a" }]);
    expectFiring({ [rejected]: "7x16 9x80" }, "10m", "RedisClientsRejected", []);
  });

  it("reports three failovers within an hour, but not two, and ignores switchovers", () => {
    const moves = (failovers: string, switchovers: string) => ({
      'vedette_failovers_total{job="vedette", instance="supervisor"}': failovers,
      'vedette_switchovers_total{job="vedette", instance="supervisor"}': switchovers,
    });
    expectFiring(moves("0x40 1x200", "0x80 1x160"), "50m", "RedisFailoverStorm", []);
    expectFiring(moves("0x40 1x40 2x160", "0x120 3x120"), "50m", "RedisFailoverStorm", []);
    expectFiring(moves("0x40 1x40 2x40 3x120", "0x240"), "50m", "RedisFailoverStorm", [{}]);
    expectFiring(moves("0x40 3x200", "0x240"), "50m", "RedisFailoverStorm", [{}]);
  });

  it("reports a node restart, also after a long outage, but not a first start", () => {
    const uptime = 'redis_uptime_in_seconds{job="redis", instance="a"}';
    expectFiring({ [uptime]: "0+15x80" }, "2m", "RedisNodeRestarted", []);
    expectFiring({ [uptime]: "1000+15x8 3+15x80" }, "3m", "RedisNodeRestarted", [{ instance: "a" }]);
    expectFiring({ [uptime]: "1000+15x8 3+15x80" }, "10m", "RedisNodeRestarted", []);
    expectFiring({ [uptime]: "1000+15x8 stale _x80 3+15x80" }, "23m", "RedisNodeRestarted", [
      { instance: "a" },
    ]);
  });

  it("keeps an alert firing while the supervisor is down, and resolves it on new data", () => {
    const series = {
      'up{job="vedette"}': "1x7 0x39 1x10",
      'vedette_node_desired_up{job="vedette", node="a"}': "1x7 stale _x39 1x10",
      'vedette_incident{job="vedette", kind="lost-writes", node="a"}': "1x7 stale",
    };
    expectFiring(series, "11m", "VedetteWritesDropped", [{ kind: "lost-writes", node: "a" }]);
    expectFiring(series, "13m", "VedetteWritesDropped", []);
  });

  it("keeps a node's alert firing while its exporter is down, but not after the node was removed", () => {
    const series = {
      'up{job="redis", instance="a"}': "1x7 0x39 stale",
      'redis_up{job="redis", instance="a"}': "1x7 stale",
      'redis_aof_last_write_status{job="redis", instance="a"}': "0x7 stale",
    };
    for (const time of ["2m", "11m"])
      expectFiring(series, time, "RedisPersistenceFailing", [{ instance: "a", node: "a" }]);
    expectFiring(series, "13m", "RedisPersistenceFailing", []);
  });

  it("reports a standby that is behind, or whose source has stopped archiving", () => {
    for (const code of ["STANDBY_BEHIND", "SOURCE_NOT_ARCHIVING", "STANDBY_CREDENTIALS_DIFFER"]) {
      const series = {
        'vedette_standby{job="vedette"}': "1x40",
        [`vedette_findings{job="vedette", severity="warning", code="${code}"}`]: "1x8 stale",
      };
      expectFiring(series, "90s", "VedetteStandbyBehind", [{}]);
      expectFiring(series, "3m", "VedetteStandbyBehind", []);
    }
    const ownCredentials = {
      'vedette_standby{job="vedette"}': "1x40",
      'vedette_findings{job="vedette", severity="info", code="STANDBY_CREDENTIALS_DIFFER"}': "1x40",
    };
    expectFiring(ownCredentials, "90s", "VedetteStandbyBehind", []);
  });

  it("ignores a standby's old backup and stopped Sentinels until its promotion, and its resyncs afterward too", () => {
    const series = {
      'vedette_standby{job="vedette"}': "1x40 0x80",
      'vedette_node_desired_up{job="vedette", node="s"}': "0x120",
      'vedette_backup_last_success_timestamp_seconds{job="vedette"}': "-1000000x120",
      'redis_replica_partial_resync_accepted{job="redis", instance="a"}': "0+1x40 40x66 41+5x13",
    };
    for (const alert of ["VedetteBackupOld", "VedetteNodeStopped", "RedisReplicaLinkFlapping"] as const)
      expectFiring(series, "9m", alert, []);
    expectFiring(series, "16m", "VedetteBackupOld", [{}]);
    expectFiring(series, "16m", "VedetteNodeStopped", [{ node: "s" }]);
    expectFiring(series, "16m", "RedisReplicaLinkFlapping", []);
    expectFiring(series, "29m", "RedisReplicaLinkFlapping", [{ instance: "a" }]);
  });

  it("reports an expiring certificate until it is renewed", () => {
    const finding = (code: string) =>
      `vedette_findings{job="vedette", instance="supervisor", severity="warning", code="${code}", node="a"}`;
    const expires = finding("CERTIFICATE_EXPIRES");
    expectFiring({ [expires]: "1x8 0x40" }, "90s", "VedetteCertificateExpires", [{ node: "a" }]);
    expectFiring({ [expires]: "1x8 0x40" }, "5m", "VedetteCertificateExpires", []);
    const failed = finding("CERTIFICATE_RENEWAL_FAILED").replace(', node="a"', "");
    expectFiring({ [failed]: "1x40" }, "90s", "VedetteCertificateExpires", [{}]);
    expectFiring({ [finding("NODE_DOWN")]: "1x40" }, "5m", "VedetteCertificateExpires", []);
  });

  it("reports an unknown loss as one alert while its text changes, and until its notice ends", () => {
    const notice = (text: string) => `vedette_incident_notice{job="vedette", id="1", text="${text}"}`;
    const series = { [notice("first")]: "1x4 stale", [notice("second")]: "_x5 1x4 stale" };
    for (const time of ["1m", "90s"]) expectFiring(series, time, "VedetteLossUnknown", [{ id: "1" }]);
    expectFiring(series, "4m", "VedetteLossUnknown", []);
  });

  it("reports an incident with data loss until it is acknowledged, and no other incident", () => {
    const incident = (kind: string) =>
      `vedette_incident{job="vedette", id="1", kind="${kind}", node="a", amount="2 kB"}`;
    const [lost, labels] = [{ [incident("lost-writes")]: "1x4 stale" }, { id: "1", amount: "2 kB" }];
    expectFiring(lost, "30s", "VedetteWritesDropped", [{ ...labels, kind: "lost-writes", node: "a" }]);
    expectFiring(lost, "3m", "VedetteWritesDropped", []);
    for (const kind of ["possible-loss", "power-cut"])
      expectFiring({ [incident(kind)]: "1x40" }, "30s", "VedetteWritesDropped", []);
    expectFiring({ [incident("mass-deletion")]: "1x40" }, "30s", "VedetteKeyCountDrop", [labels]);
    expectFiring(lost, "30s", "VedetteKeyCountDrop", []);
  });

  it("reports the supervisor's error findings by code and node, and selected warnings", () => {
    const backup =
      'vedette_findings{job="vedette", instance="supervisor", severity="warning", code="BACKUP_FAILED"}';
    expectFiring({ [backup]: "1x40" }, "4m", "VedetteBackupFailed", [{}]);
    expectFiring({ [backup]: "0x40" }, "4m", "VedetteBackupFailed", []);
    const damage = 'vedette_incident{job="vedette", instance="supervisor", kind="archive-damage", id="a"}';
    expectFiring({ [backup]: "0x40", [damage]: "1x40" }, "4m", "VedetteBackupFailed", [{}]);
    expectFiring({ [backup]: "1x40" }, "4m", "VedetteAlertsUndelivered", []);
    const undelivered = backup.replace("BACKUP_FAILED", "ALERTS_UNDELIVERED");
    expectFiring({ [undelivered]: "0x3 1x40" }, "1m", "VedetteAlertsUndelivered", [{}]);
    const finding = (severity: string) =>
      `vedette_findings{job="vedette", instance="supervisor", severity="${severity}", code="NODE_DOWN", node="a"}`;
    expectFiring({ [finding("warning")]: "1x40" }, "4m", "VedetteFindingError", []);
    expectFiring({ [finding("error")]: "1x3 0x40" }, "4m", "VedetteFindingError", []);
    expectFiring({ [finding("error")]: "1x40" }, "4m", "VedetteFindingError", [
      { code: "NODE_DOWN", node: "a" },
    ]);
  });
});
