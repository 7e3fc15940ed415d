import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { Document, parse, stringify } from "yaml";
import { renderPrometheusRules } from "../../src/render/prometheus.ts";
import { findOnPath } from "../../src/runtimes/state/binaries.ts";
import type { AlertName } from "../../src/topology/alerts.ts";
import { parseTopology } from "../../src/topology/load.ts";

/** In CI a test that is skipped is one that nobody has run. */
const shouldSkip = findOnPath("promtool", process.env) === null && process.env["CI"] === undefined;

/** Of the cluster `c`: as Prometheus would have scraped it every 15 s. Values are in promtool's notation. */
type Series = Record<string, string>;

/** An assertion about an alert, as promtool reads it. */
interface AlertAssertion {
  alert: AlertName;
  spec: object;
}

interface Rule {
  alert?: string;
  record?: string;
  expr: string;
}

/** Of the rendered rules these alerts and what they read: promtool works each rule out for every 15 s of every case, half a minute for all. */
function renderSelectedRules(yaml: string, alerts: readonly string[]): string {
  const { topology } = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml");
  if (topology.monitoring === null) throw new Error("monitoring is on by default");
  const { groups } = parse(renderPrometheusRules(topology, topology.monitoring)) as {
    groups: { rules: Rule[] }[];
  };
  const all = groups.flatMap(({ rules }) => rules);
  const needed = new Set(all.filter(({ alert }) => alert !== undefined && alerts.includes(alert)));
  // A set's loop also meets what is added on the way.
  for (const { expr } of needed)
    for (const rule of all) if (rule.record !== undefined && expr.includes(rule.record)) needed.add(rule);
  return stringify({
    groups: groups.map((group) => ({ ...group, rules: group.rules.filter((rule) => needed.has(rule)) })),
  });
}

/** Prometheus' own test of its rules: what fires at a time, of which node, given these series. */
describe.skipIf(shouldSkip)("by promtool, the rules of the defaults", () => {
  let dir: string;
  beforeAll(() => void (dir = mkdtempSync(join(tmpdir(), "vedette-rules-"))));
  afterAll(() => rmSync(dir, { recursive: true }));

  /** A test's assertions about the rules; all of them are proved at its end, for each run of promtool takes a quarter of a second. */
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
      // Labels of what fires, without its annotations: those are words.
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

  /** @param yaml the topology whose rules they are */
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

  it("page nobody for a node that was stopped by name, and do for the next one that is lost", () => {
    const desiredStateMetric = (node: string, kind: string) =>
      `vedette_node_wanted{job="vedette", instance="steward", node="${node}", kind="${kind}"}`;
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
    // Started again, it is missed like any other; and without a steward nobody knows of a wish.
    for (const desiredStates of [createDesiredStates("0x4 1x80", "0x4 1x80"), {}]) {
      const down = { ...cluster, ...desiredStates, ...createPeerCounts(1, 2) };
      expectFiring(down, "8m", "RedisNodeDown", [{ instance: "b" }]);
      expectFiring(down, "8m", "RedisSentinelDown", [{ instance: "t" }]);
      expectFiring(down, "8m", "RedisReplicasMissing", [{ instance: "a" }]);
      expectFiring(down, "8m", "RedisSentinelPeersLost", [{ instance: "s" }]);
      expectFiring(down, "8m", "VedetteNodeStopped", []);
    }
  });

  it("tell of a failover before the first scrape, whose counter never grows", () => {
    const series = {
      'up{job="vedette", instance="steward"}': "1x80",
      'vedette_failovers_total{job="vedette", instance="steward"}': "1x80",
      'vedette_last_move_timestamp_seconds{job="vedette", instance="steward", from="a", to="b", kind="failover"}':
        "1x80",
    };
    expectFiring(series, "15s", "RedisFailoverHappened", []);
    expectFiring(series, "2m", "RedisFailoverHappened", [{}]);
    expectFiring(series, "11m", "RedisFailoverHappened", []);
  });

  it("say nothing of a switchover, unless there is no steward to know it from a failover", () => {
    const status = (from: string) =>
      `redis_sentinel_master_status{job="redis-sentinel", instance="s", master_name="m", master_address="${from}", master_status="ok"}`;
    const moved = { [status("1.1.1.1:1")]: "1x4 stale", [status("1.1.1.1:2")]: "_x5 1x80" };
    const supervisor = {
      'up{job="vedette", instance="steward"}': "1x80",
      'vedette_switchovers_total{job="vedette", instance="steward"}': "0x4 1x80",
      'vedette_last_move_timestamp_seconds{job="vedette", instance="steward", from="a", to="b", kind="switchover"}':
        "_x4 60x80",
    };
    expectFiring({ ...moved, ...supervisor }, "4m", "RedisFailoverHappened", []);
    expectFiring({ ...moved, ...supervisor }, "4m", "VedetteMasterMoved", [{ from: "a", to: "b" }]);
    expectFiring({ ...moved, ...supervisor }, "12m", "VedetteMasterMoved", []);
    expectFiring(moved, "4m", "RedisFailoverHappened", [{}]);
    // A steward that was away for a moment knows from the history what it was.
    const restartedSupervisor = { ...supervisor, 'up{job="vedette", instance="steward"}': "1x6 0 1x80" };
    expectFiring({ ...moved, ...restartedSupervisor }, "4m", "RedisFailoverHappened", []);
  });

  it("tell that no node is master, but not while one is", () => {
    const series = {
      'redis_instance_info{job="redis", instance="a", role="master"}': "1x3 stale _x40",
      'redis_instance_info{job="redis", instance="b", role="slave"}': "1x40",
      'up{job="redis", instance="a"}': "1x40",
      'redis_up{job="redis", instance="a"}': "1x3 0x40",
    };
    expectFiring(series, "45s", "RedisNoMaster", []);
    expectFiring(series, "4m", "RedisNoMaster", [{}]);
    expectFiring(series, "4m", "RedisNodeDown", [{ instance: "a" }]);
  });

  it("compare memory with a limit only where there is one", () => {
    const used = 'redis_memory_used_bytes{job="redis", instance="a"}';
    const max = 'redis_memory_max_bytes{job="redis", instance="a"}';
    expectFiring({ [used]: "95x40", [max]: "0x40" }, "8m", "RedisMemoryHigh", []);
    expectFiring({ [used]: "89x40", [max]: "100x40" }, "8m", "RedisMemoryHigh", []);
    expectFiring({ [used]: "95x40", [max]: "100x40" }, "8m", "RedisMemoryHigh", [{ instance: "a" }]);
  });

  it("measure lag within one scrape of the master, for each replica", () => {
    const series = {
      'redis_master_repl_offset{job="redis", instance="a"}': "50000000x40",
      'redis_connected_slave_offset_bytes{job="redis", instance="a", replica="b"}': "1000x40",
      'redis_connected_slave_offset_bytes{job="redis", instance="a", replica="c"}': "49000000x40",
    };
    expectFiring(series, "3m", "RedisReplicationLag", [{ instance: "a", replica: "b" }]);
  });

  it("tell of a lost quorum though the reason changes, and of one without any Sentinel", () => {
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

  it("call a hit rate low only where something is looked up", () => {
    const hits = 'redis_keyspace_hits_total{job="redis", instance="a"}';
    const misses = 'redis_keyspace_misses_total{job="redis", instance="a"}';
    expectFiring({ [hits]: "0+150x100", [misses]: "0+150x100" }, "22m", "RedisLowHitRate", [
      { instance: "a" },
    ]);
    expectFiring({ [hits]: "0+15x100", [misses]: "0+15x100" }, "22m", "RedisLowHitRate", []);
    expectFiring({ [hits]: "0+270x100", [misses]: "0+30x100" }, "22m", "RedisLowHitRate", []);
  });

  it("count masters, and whom the Sentinels name", () => {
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

  it("tell of a disk that cannot be written, whichever way it shows", () => {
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
        { instance: "a" },
      ]);
  });

  it("tell of a Sentinel, an exporter and a steward that do not answer, once that has lasted", () => {
    const up = (job: string) => `up{job="${job}", instance="x"}`;
    const sentinelUp = 'redis_up{job="redis-sentinel", instance="x"}';
    expectFiring({ [sentinelUp]: "1x2 0 1x40" }, "2m", "RedisSentinelDown", []);
    expectFiring({ [sentinelUp]: "0x40" }, "3m", "RedisSentinelDown", [{ instance: "x" }]);
    expectFiring({ [up("redis")]: "0x40" }, "45s", "RedisExporterDown", []);
    expectFiring({ [up("redis")]: "0x40" }, "3m", "RedisExporterDown", [{ instance: "x" }]);
    expectFiring({ [up("redis-sentinel")]: "0x40" }, "3m", "RedisExporterDown", [{ instance: "x" }]);
    expectFiring({ [up("vedette")]: "0x40" }, "3m", "RedisExporterDown", []);
    expectFiring({ [up("vedette")]: "0x40" }, "3m", "VedetteStewardDown", [{ instance: "x" }]);
    const peers = 'redis_sentinel_master_ok_sentinels{job="redis-sentinel", instance="x", master_name="m"}';
    const threeSentinels = createTargets("redis-sentinel", "x", "y", "z");
    expectFiring({ ...threeSentinels, [peers]: "3x40" }, "3m", "RedisSentinelPeersLost", []);
    expectFiring({ ...threeSentinels, [peers]: "2x40" }, "3m", "RedisSentinelPeersLost", [
      { instance: "x", master_name: "m" },
    ]);
  });

  it("tell of replicas that are gone, unlinked, silent, or copy everything again and again", () => {
    const a = '{job="redis", instance="a"}';
    const link = `redis_master_link_up${a}`;
    expectFiring({ [link]: "1x40" }, "3m", "RedisReplicaLinkDown", []);
    expectFiring({ [link]: "0x40" }, "3m", "RedisReplicaLinkDown", [{ instance: "a" }]);
    const master = {
      ...createTargets("redis", "a", "b", "c", "d"),
      'redis_instance_info{job="redis", instance="a", role="master"}': "1x80",
    };
    const replicas = `redis_connected_slaves${a}`;
    expectFiring({ ...master, [replicas]: "3x80" }, "5m", "RedisReplicasMissing", []);
    expectFiring({ ...master, [replicas]: "2x80" }, "5m", "RedisReplicasMissing", [{ instance: "a" }]);
    // A replica has none of its own, as it should.
    const replica = { 'redis_instance_info{job="redis", instance="a", role="slave"}': "1x80" };
    expectFiring({ ...replica, [replicas]: "0x80" }, "5m", "RedisReplicasMissing", []);
    const lag = 'redis_connected_slave_lag_seconds{job="redis", instance="a", replica="b"}';
    expectFiring({ [lag]: "1x40" }, "3m", "RedisReplicaSilent", []);
    expectFiring({ [lag]: "11+15x40" }, "3m", "RedisReplicaSilent", [{ instance: "a", replica: "b" }]);
    const full = `redis_replica_resyncs_full${a}`;
    // Three replicas that come for the first time are no trouble.
    expectFiring({ [full]: "0x8 3x80" }, "10m", "RedisFullResyncs", []);
    expectFiring({ [full]: "0+1x80" }, "10m", "RedisFullResyncs", [{ instance: "a" }]);
  });

  it("tell of links that break and are mended again and again, and of no switchover", () => {
    const partial = 'redis_replica_partial_resync_accepted{job="redis", instance="a"}';
    expectFiring({ [partial]: "0x8 3x80" }, "10m", "RedisReplicaLinkFlapping", []);
    expectFiring({ [partial]: "0+1x80" }, "10m", "RedisReplicaLinkFlapping", [{ instance: "a" }]);
  });

  it("tell of a machine whose memory runs out", () => {
    const memory = (available: number) => ({
      'vedette_machine_memory_available_bytes{job="vedette", instance="steward"}': `${available}x40`,
      'vedette_machine_memory_total_bytes{job="vedette", instance="steward"}': "100x40",
    });
    expectFiring(memory(11), "8m", "VedetteMemoryLow", []);
    expectFiring(memory(9), "8m", "VedetteMemoryLow", [{}]);
  });

  it("tell of backups that a schedule misses, and of data to be kept that has none", () => {
    const supervisor = { 'up{job="vedette", instance="steward"}': "1x1000" };
    const lastSuccess = 'vedette_backup_last_success_timestamp_seconds{job="vedette", instance="steward"}';
    const hourly = { 'vedette_backup_period_seconds{job="vedette", instance="steward"}': "3600x1000" };
    expectFiring({ ...supervisor, ...hourly, [lastSuccess]: "0x1000" }, "2h", "VedetteBackupOld", []);
    expectFiring({ ...supervisor, ...hourly, [lastSuccess]: "0x1000" }, "130m", "VedetteBackupOld", [{}]);
    expectFiring(
      { ...supervisor, ...hourly, [lastSuccess]: "0x240 3600x700" },
      "130m",
      "VedetteBackupOld",
      [],
    );
    expectFiring(supervisor, "200m", "VedetteBackupOld", []); // of a cache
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

  it("tell of evictions and of clients near and beyond their limit", () => {
    const a = '{job="redis", instance="a"}';
    expectFiring({ [`redis_evicted_keys_total${a}`]: "9x80" }, "12m", "RedisEvicting", []);
    expectFiring({ [`redis_evicted_keys_total${a}`]: "0+5x80" }, "12m", "RedisEvicting", [{ instance: "a" }]);
    const clients = (count: number) => ({
      [`redis_connected_clients${a}`]: `${count}x80`,
      [`redis_config_maxclients${a}`]: "1000x80",
    });
    // Of an exporter that may not ask for it.
    const withSupervisorLimit = (count: number) => ({
      [`redis_connected_clients${a}`]: `${count}x80`,
      'vedette_max_clients{job="vedette", instance="steward", node="a"}': "1000x80",
    });
    expectFiring(withSupervisorLimit(790), "8m", "RedisClientsHigh", []);
    expectFiring(withSupervisorLimit(810), "8m", "RedisClientsHigh", [{ instance: "a" }]);
    expectFiring(clients(790), "8m", "RedisClientsHigh", []);
    expectFiring(clients(810), "8m", "RedisClientsHigh", [{ instance: "a" }]);
    const rejected = `redis_rejected_connections_total${a}`;
    expectFiring({ [rejected]: "7x80" }, "5m", "RedisClientsRejected", []);
    expectFiring({ [rejected]: "7x16 9x80" }, "5m", "RedisClientsRejected", [{ instance: "a" }]);
    expectFiring({ [rejected]: "7x16 9x80" }, "10m", "RedisClientsRejected", []);
  });

  it("tell of three failovers within an hour, not of two, and of no switchover", () => {
    const moves = (failovers: string, switchovers: string) => ({
      'vedette_failovers_total{job="vedette", instance="steward"}': failovers,
      'vedette_switchovers_total{job="vedette", instance="steward"}': switchovers,
    });
    expectFiring(moves("0x40 1x200", "0x80 1x160"), "50m", "RedisFailoverStorm", []);
    expectFiring(moves("0x40 1x40 2x160", "0x120 3x120"), "50m", "RedisFailoverStorm", []);
    expectFiring(moves("0x40 1x40 2x40 3x120", "0x240"), "50m", "RedisFailoverStorm", [{}]);
    expectFiring(moves("0x40 3x200", "0x240"), "50m", "RedisFailoverStorm", [{}]);
  });

  it("tell of a node that started again, also after a long absence, and of none that started first", () => {
    const uptime = 'redis_uptime_in_seconds{job="redis", instance="a"}';
    expectFiring({ [uptime]: "0+15x80" }, "2m", "RedisNodeRestarted", []);
    expectFiring({ [uptime]: "1000+15x8 3+15x80" }, "3m", "RedisNodeRestarted", [{ instance: "a" }]);
    expectFiring({ [uptime]: "1000+15x8 3+15x80" }, "10m", "RedisNodeRestarted", []);
    expectFiring({ [uptime]: "1000+15x8 stale _x80 3+15x80" }, "23m", "RedisNodeRestarted", [
      { instance: "a" },
    ]);
  });

  it("tell of a certificate that runs out, until there is a new one", () => {
    const finding = (code: string) =>
      `vedette_findings{job="vedette", instance="steward", severity="warning", code="${code}", node="a"}`;
    const expires = finding("CERTIFICATE_EXPIRES");
    expectFiring({ [expires]: "1x8 0x40" }, "90s", "VedetteCertificateExpires", [{ node: "a" }]);
    expectFiring({ [expires]: "1x8 0x40" }, "5m", "VedetteCertificateExpires", []);
    expectFiring({ [finding("NODE_DOWN")]: "1x40" }, "5m", "VedetteCertificateExpires", []);
  });

  it("tell of writes that a failover dropped until they are seen to", () => {
    const dropped =
      'vedette_findings{job="vedette", instance="steward", severity="warning", code="WRITES_DROPPED", node="a"}';
    expectFiring({ [dropped]: "1x4 0x40" }, "30s", "VedetteWritesDropped", [{ node: "a" }]);
    expectFiring({ [dropped]: "1x4 0x40" }, "3m", "VedetteWritesDropped", []);
  });

  it("tell of what the steward judges an error, by its code and node", () => {
    const backup =
      'vedette_findings{job="vedette", instance="steward", severity="warning", code="BACKUP_FAILED"}';
    expectFiring({ [backup]: "1x40" }, "4m", "VedetteBackupFailed", [{}]);
    expectFiring({ [backup]: "0x40" }, "4m", "VedetteBackupFailed", []);
    expectFiring({ [backup.replace("BACKUP_FAILED", "KEYS_FELL")]: "0x3 1x40" }, "1m", "VedetteKeysFell", [
      {},
    ]);
    expectFiring({ [backup]: "1x40" }, "4m", "VedetteKeysFell", []);
    expectFiring({ [backup]: "1x40" }, "4m", "VedetteAlertsUndelivered", []);
    const undelivered = backup.replace("BACKUP_FAILED", "ALERTS_UNDELIVERED");
    expectFiring({ [undelivered]: "0x3 1x40" }, "1m", "VedetteAlertsUndelivered", [{}]);
    const finding = (severity: string) =>
      `vedette_findings{job="vedette", instance="steward", severity="${severity}", code="NODE_DOWN", node="a"}`;
    expectFiring({ [finding("warning")]: "1x40" }, "4m", "VedetteFindingError", []);
    expectFiring({ [finding("error")]: "1x3 0x40" }, "4m", "VedetteFindingError", []);
    expectFiring({ [finding("error")]: "1x40" }, "4m", "VedetteFindingError", [
      { code: "NODE_DOWN", node: "a" },
    ]);
  });
});
