import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { Document, parse, stringify } from "yaml";
import { renderRules } from "../../src/render/prometheus.ts";
import { lookUp } from "../../src/runtimes/state/binaries.ts";
import type { AlertName } from "../../src/topology/alerts.ts";
import { parseTopology } from "../../src/topology/load.ts";

/** In CI a test that is skipped is one that nobody has run. */
const skipped = lookUp("promtool", process.env) === null && process.env["CI"] === undefined;

/** Of the cluster `c`: as Prometheus would have scraped it every 15 s. Values are in promtool's notation. */
type Series = Record<string, string>;

/** An assertion about an alert, as promtool reads it. */
interface Case {
  alert: AlertName;
  said: object;
}

interface Rule {
  alert?: string;
  record?: string;
  expr: string;
}

/** Of the rendered rules these alerts and what they read: promtool works each rule out for every 15 s of every case, half a minute for all. */
function rulesOf(yaml: string, alerts: readonly string[]): string {
  const { topology } = parseTopology(yaml, "/srv/vedette.yaml", "vedette.yaml");
  if (topology.monitoring === null) throw new Error("monitoring is on by default");
  const { groups } = parse(renderRules(topology, topology.monitoring)) as { groups: { rules: Rule[] }[] };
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
describe.skipIf(skipped)("by promtool, the rules of the defaults", () => {
  let dir: string;
  beforeAll(() => void (dir = mkdtempSync(join(tmpdir(), "vedette-rules-"))));
  afterAll(() => rmSync(dir, { recursive: true }));

  /** A test's assertions about the rules; all of them are proved at its end, for each run of promtool takes a quarter of a second. */
  const cases: Case[] = [];
  afterEach(() => prove(cases.splice(0)));

  function test(series: Series, at: string, alert: AlertName, firing: Record<string, string>[]): void {
    const labels = (own: string) => own.replace("{", '{cluster="c", ').replace(", }", "}");
    const said = {
      interval: "15s",
      input_series: Object.entries(series).map(([name, values]) => ({ series: labels(name), values })),
      // Labels of what fires, without its annotations: those are words.
      promql_expr_test: [
        {
          expr: `count without (severity, alertname, alertstate, job) (ALERTS{alertname="${alert}", alertstate="firing"})`,
          eval_time: at,
          exp_samples: firing.map((each) => ({
            labels: `{${Object.entries({ cluster: "c", ...each })
              .map(([name, value]) => `${name}="${value}"`)
              .join(", ")}}`,
            value: 1,
          })),
        },
      ],
    };
    cases.push({ alert, said });
  }

  /** @param yaml the topology whose rules they are */
  function prove(proved: readonly Case[], yaml = ""): void {
    expect(proved.length).toBeGreaterThan(0);
    writeFileSync(
      join(dir, "rules.yml"),
      rulesOf(
        yaml,
        proved.map(({ alert }) => alert),
      ),
    );
    const file = join(dir, "test.yml");
    const content = {
      rule_files: ["rules.yml"],
      evaluation_interval: "15s",
      tests: proved.map(({ said }) => said),
    };
    writeFileSync(file, new Document(content).toString({ lineWidth: 0 }));
    try {
      execFileSync("promtool", ["test", "rules", file], { encoding: "utf8", stdio: "pipe" });
    } catch (error) {
      const said = error as { stdout?: string; stderr?: string };
      expect.unreachable(`${said.stdout ?? ""}${said.stderr ?? ""}`);
    }
  }

  const targets = (job: string, ...instances: string[]): Series =>
    Object.fromEntries(instances.map((each) => [`up{job="${job}", instance="${each}"}`, "1x80"]));

  it("page nobody for a node that was stopped by name, and do for the next one that is lost", () => {
    const wanted = (node: string, kind: string) =>
      `vedette_node_wanted{job="vedette", instance="steward", node="${node}", kind="${kind}"}`;
    const cluster = {
      ...targets("redis", "a", "b", "c"),
      ...targets("redis-sentinel", "s", "t", "u"),
      'redis_instance_info{job="redis", instance="a", role="master"}': "1x80",
      'redis_up{job="redis", instance="b"}': "0x80",
      'redis_up{job="redis-sentinel", instance="t"}': "0x80",
    };
    const wishes = (b: string, t: string) => ({
      [wanted("a", "redis")]: "1x80",
      [wanted("b", "redis")]: b,
      [wanted("c", "redis")]: "1x80",
      [wanted("s", "sentinel")]: "1x80",
      [wanted("t", "sentinel")]: t,
      [wanted("u", "sentinel")]: "1x80",
    });
    const has = (replicas: number, sentinels: number) => ({
      'redis_connected_slaves{job="redis", instance="a"}': `${replicas}x80`,
      'redis_sentinel_master_ok_sentinels{job="redis-sentinel", instance="s"}': `${sentinels}x80`,
    });
    const asked = { ...cluster, ...wishes("0x80", "0x80") };
    const pages = [
      "RedisNodeDown",
      "RedisSentinelDown",
      "RedisReplicasMissing",
      "RedisSentinelPeersLost",
    ] as const;
    for (const alert of pages) test({ ...asked, ...has(1, 2) }, "5m", alert, []);
    test(asked, "5m", "VedetteNodeStopped", [{ node: "b" }, { node: "t" }]);
    test({ ...asked, ...has(0, 1) }, "5m", "RedisReplicasMissing", [{ instance: "a" }]);
    test({ ...asked, ...has(0, 1) }, "5m", "RedisSentinelPeersLost", [{ instance: "s" }]);
    // Started again, it is missed like any other; and without a steward nobody knows of a wish.
    for (const wish of [wishes("0x4 1x80", "0x4 1x80"), {}]) {
      const down = { ...cluster, ...wish, ...has(1, 2) };
      test(down, "8m", "RedisNodeDown", [{ instance: "b" }]);
      test(down, "8m", "RedisSentinelDown", [{ instance: "t" }]);
      test(down, "8m", "RedisReplicasMissing", [{ instance: "a" }]);
      test(down, "8m", "RedisSentinelPeersLost", [{ instance: "s" }]);
      test(down, "8m", "VedetteNodeStopped", []);
    }
  });

  it("tell of a failover before the first scrape, whose counter never grows", () => {
    const series = {
      'up{job="vedette", instance="steward"}': "1x80",
      'vedette_failovers_total{job="vedette", instance="steward"}': "1x80",
      'vedette_last_move_timestamp_seconds{job="vedette", instance="steward", from="a", to="b", kind="failover"}':
        "1x80",
    };
    test(series, "15s", "RedisFailoverHappened", []);
    test(series, "2m", "RedisFailoverHappened", [{}]);
    test(series, "11m", "RedisFailoverHappened", []);
  });

  it("say nothing of a switchover, unless there is no steward to know it from a failover", () => {
    const status = (from: string) =>
      `redis_sentinel_master_status{job="redis-sentinel", instance="s", master_name="m", master_address="${from}", master_status="ok"}`;
    const moved = { [status("1.1.1.1:1")]: "1x4 stale", [status("1.1.1.1:2")]: "_x5 1x80" };
    const steward = {
      'up{job="vedette", instance="steward"}': "1x80",
      'vedette_switchovers_total{job="vedette", instance="steward"}': "0x4 1x80",
      'vedette_last_move_timestamp_seconds{job="vedette", instance="steward", from="a", to="b", kind="switchover"}':
        "_x4 60x80",
    };
    test({ ...moved, ...steward }, "4m", "RedisFailoverHappened", []);
    test({ ...moved, ...steward }, "4m", "VedetteMasterMoved", [{ from: "a", to: "b" }]);
    test({ ...moved, ...steward }, "12m", "VedetteMasterMoved", []);
    test(moved, "4m", "RedisFailoverHappened", [{}]);
    // A steward that was away for a moment knows from the history what it was.
    const back = { ...steward, 'up{job="vedette", instance="steward"}': "1x6 0 1x80" };
    test({ ...moved, ...back }, "4m", "RedisFailoverHappened", []);
  });

  it("tell that no node is master, but not while one is", () => {
    const series = {
      'redis_instance_info{job="redis", instance="a", role="master"}': "1x3 stale _x40",
      'redis_instance_info{job="redis", instance="b", role="slave"}': "1x40",
      'up{job="redis", instance="a"}': "1x40",
      'redis_up{job="redis", instance="a"}': "1x3 0x40",
    };
    test(series, "45s", "RedisNoMaster", []);
    test(series, "4m", "RedisNoMaster", [{}]);
    test(series, "4m", "RedisNodeDown", [{ instance: "a" }]);
  });

  it("compare memory with a limit only where there is one", () => {
    const used = 'redis_memory_used_bytes{job="redis", instance="a"}';
    const most = 'redis_memory_max_bytes{job="redis", instance="a"}';
    test({ [used]: "95x40", [most]: "0x40" }, "8m", "RedisMemoryHigh", []);
    test({ [used]: "89x40", [most]: "100x40" }, "8m", "RedisMemoryHigh", []);
    test({ [used]: "95x40", [most]: "100x40" }, "8m", "RedisMemoryHigh", [{ instance: "a" }]);
  });

  it("measure lag within one scrape of the master, for each replica", () => {
    const series = {
      'redis_master_repl_offset{job="redis", instance="a"}': "50000000x40",
      'redis_connected_slave_offset_bytes{job="redis", instance="a", replica="b"}': "1000x40",
      'redis_connected_slave_offset_bytes{job="redis", instance="a", replica="c"}': "49000000x40",
    };
    test(series, "3m", "RedisReplicationLag", [{ instance: "a", replica: "b" }]);
  });

  it("tell of a lost quorum though the reason changes, and of one without any Sentinel", () => {
    const status = (message: string) =>
      `redis_sentinel_master_ckquorum_status{job="redis-sentinel", instance="s", master_name="m", message="${message}"}`;
    const changing = {
      [status("OK")]: "1x2 stale",
      [status("NOQUORUM 1")]: "_x3 0x3 stale",
      [status("NOQUORUM 2")]: "_x7 0x40",
    };
    test(changing, "4m", "RedisSentinelQuorumLost", [{}]);
    const up = (of: string) => `redis_up{job="redis-sentinel", instance="${of}"}`;
    test({ [up("1")]: "0x40", [up("2")]: "0x40", [up("3")]: "0x40" }, "4m", "RedisSentinelQuorumLost", [{}]);
    test({ [up("1")]: "0x40", [up("2")]: "1x40", [up("3")]: "1x40" }, "4m", "RedisSentinelQuorumLost", []);
  });

  it("call a hit rate low only where something is looked up", () => {
    const hits = 'redis_keyspace_hits_total{job="redis", instance="a"}';
    const misses = 'redis_keyspace_misses_total{job="redis", instance="a"}';
    test({ [hits]: "0+150x100", [misses]: "0+150x100" }, "22m", "RedisLowHitRate", [{ instance: "a" }]);
    test({ [hits]: "0+15x100", [misses]: "0+15x100" }, "22m", "RedisLowHitRate", []);
    test({ [hits]: "0+270x100", [misses]: "0+30x100" }, "22m", "RedisLowHitRate", []);
  });

  it("count masters, and whom the Sentinels name", () => {
    const role = (of: string, role: string) =>
      `redis_instance_info{job="redis", instance="${of}", role="${role}"}`;
    const one = { [role("a", "master")]: "1x40", [role("b", "slave")]: "1x40" };
    test(one, "4m", "RedisMultipleMasters", []);
    test(
      { ...one, [role("b", "slave")]: "1 stale _x40", [role("b", "master")]: "_ 1x40" },
      "4m",
      "RedisMultipleMasters",
      [{}],
    );
    const names = (sentinel: string, address: string) =>
      `redis_sentinel_master_status{job="redis-sentinel", instance="${sentinel}", master_name="m", master_address="${address}", master_status="ok"}`;
    test({ [names("1", "a:1")]: "1x40", [names("2", "a:1")]: "1x40" }, "4m", "RedisSentinelsDisagree", []);
    test({ [names("1", "a:1")]: "1x40", [names("2", "b:1")]: "1x40" }, "4m", "RedisSentinelsDisagree", [{}]);
  });

  it("tell of a disk that cannot be written, whichever way it shows", () => {
    const well = {
      rdb_last_bgsave: "1x40",
      aof_last_write: "1x40",
      aof_last_bgrewrite: "1x40",
    };
    const series = (state: Record<string, string>) =>
      Object.fromEntries(
        Object.entries(state).map(([what, values]) => [
          `redis_${what}_status{job="redis", instance="a"}`,
          values,
        ]),
      );
    test(series(well), "4m", "RedisPersistenceFailing", []);
    for (const what of Object.keys(well))
      test(series({ ...well, [what]: "0x40" }), "4m", "RedisPersistenceFailing", [{ instance: "a" }]);
  });

  it("tell of a Sentinel, an exporter and a steward that do not answer, once that has lasted", () => {
    const up = (job: string) => `up{job="${job}", instance="x"}`;
    const asked = 'redis_up{job="redis-sentinel", instance="x"}';
    test({ [asked]: "1x2 0 1x40" }, "2m", "RedisSentinelDown", []);
    test({ [asked]: "0x40" }, "3m", "RedisSentinelDown", [{ instance: "x" }]);
    test({ [up("redis")]: "0x40" }, "45s", "RedisExporterDown", []);
    test({ [up("redis")]: "0x40" }, "3m", "RedisExporterDown", [{ instance: "x" }]);
    test({ [up("redis-sentinel")]: "0x40" }, "3m", "RedisExporterDown", [{ instance: "x" }]);
    test({ [up("vedette")]: "0x40" }, "3m", "RedisExporterDown", []);
    test({ [up("vedette")]: "0x40" }, "3m", "VedetteStewardDown", [{ instance: "x" }]);
    const peers = 'redis_sentinel_master_ok_sentinels{job="redis-sentinel", instance="x", master_name="m"}';
    const three = targets("redis-sentinel", "x", "y", "z");
    test({ ...three, [peers]: "3x40" }, "3m", "RedisSentinelPeersLost", []);
    test({ ...three, [peers]: "2x40" }, "3m", "RedisSentinelPeersLost", [
      { instance: "x", master_name: "m" },
    ]);
  });

  it("tell of replicas that are gone, unlinked, silent, or copy everything again and again", () => {
    const a = '{job="redis", instance="a"}';
    const link = `redis_master_link_up${a}`;
    test({ [link]: "1x40" }, "3m", "RedisReplicaLinkDown", []);
    test({ [link]: "0x40" }, "3m", "RedisReplicaLinkDown", [{ instance: "a" }]);
    const master = {
      ...targets("redis", "a", "b", "c", "d"),
      'redis_instance_info{job="redis", instance="a", role="master"}': "1x80",
    };
    const replicas = `redis_connected_slaves${a}`;
    test({ ...master, [replicas]: "3x80" }, "5m", "RedisReplicasMissing", []);
    test({ ...master, [replicas]: "2x80" }, "5m", "RedisReplicasMissing", [{ instance: "a" }]);
    // A replica has none of its own, as it should.
    const replica = { 'redis_instance_info{job="redis", instance="a", role="slave"}': "1x80" };
    test({ ...replica, [replicas]: "0x80" }, "5m", "RedisReplicasMissing", []);
    const lag = 'redis_connected_slave_lag_seconds{job="redis", instance="a", replica="b"}';
    test({ [lag]: "1x40" }, "3m", "RedisReplicaSilent", []);
    test({ [lag]: "11+15x40" }, "3m", "RedisReplicaSilent", [{ instance: "a", replica: "b" }]);
    const full = `redis_replica_resyncs_full${a}`;
    // Three replicas that come for the first time are no trouble.
    test({ [full]: "0x8 3x80" }, "10m", "RedisFullResyncs", []);
    test({ [full]: "0+1x80" }, "10m", "RedisFullResyncs", [{ instance: "a" }]);
  });

  it("tell of links that break and are mended again and again, and of no switchover", () => {
    const partial = 'redis_replica_partial_resync_accepted{job="redis", instance="a"}';
    test({ [partial]: "0x8 3x80" }, "10m", "RedisReplicaLinkFlapping", []);
    test({ [partial]: "0+1x80" }, "10m", "RedisReplicaLinkFlapping", [{ instance: "a" }]);
  });

  it("tell of a machine whose memory runs out", () => {
    const memory = (available: number) => ({
      'vedette_machine_memory_available_bytes{job="vedette", instance="steward"}': `${available}x40`,
      'vedette_machine_memory_total_bytes{job="vedette", instance="steward"}': "100x40",
    });
    test(memory(11), "8m", "VedetteMemoryLow", []);
    test(memory(9), "8m", "VedetteMemoryLow", [{}]);
  });

  it("tell of backups that a schedule misses, and of data to be kept that has none", () => {
    const steward = { 'up{job="vedette", instance="steward"}': "1x1000" };
    const last = 'vedette_backup_last_success_timestamp_seconds{job="vedette", instance="steward"}';
    const hourly = { 'vedette_backup_period_seconds{job="vedette", instance="steward"}': "3600x1000" };
    test({ ...steward, ...hourly, [last]: "0x1000" }, "2h", "VedetteBackupOld", []);
    test({ ...steward, ...hourly, [last]: "0x1000" }, "130m", "VedetteBackupOld", [{}]);
    test({ ...steward, ...hourly, [last]: "0x240 3600x700" }, "130m", "VedetteBackupOld", []);
    test(steward, "200m", "VedetteBackupOld", []); // of a cache
    prove(cases.splice(0));
    test(steward, "110m", "VedetteBackupOld", []);
    test(steward, "130m", "VedetteBackupOld", [{}]);
    test({ ...steward, [last]: "0x1000" }, "130m", "VedetteBackupOld", [{}]);
    test({ ...steward, [last]: "3600x1000" }, "130m", "VedetteBackupOld", []);
    prove(
      cases.splice(0),
      "profile: store\nmonitoring: { alerts: { VedetteBackupOld: { threshold: 7200 } } }\n",
    );
    test({}, "1m", "VedetteBackupOld", []);
  });

  it("tell of evictions and of clients near and beyond their limit", () => {
    const a = '{job="redis", instance="a"}';
    test({ [`redis_evicted_keys_total${a}`]: "9x80" }, "12m", "RedisEvicting", []);
    test({ [`redis_evicted_keys_total${a}`]: "0+5x80" }, "12m", "RedisEvicting", [{ instance: "a" }]);
    const clients = (count: number) => ({
      [`redis_connected_clients${a}`]: `${count}x80`,
      [`redis_config_maxclients${a}`]: "1000x80",
    });
    // Of an exporter that may not ask for it.
    const told = (count: number) => ({
      [`redis_connected_clients${a}`]: `${count}x80`,
      'vedette_max_clients{job="vedette", instance="steward", node="a"}': "1000x80",
    });
    test(told(790), "8m", "RedisClientsHigh", []);
    test(told(810), "8m", "RedisClientsHigh", [{ instance: "a" }]);
    test(clients(790), "8m", "RedisClientsHigh", []);
    test(clients(810), "8m", "RedisClientsHigh", [{ instance: "a" }]);
    const rejected = `redis_rejected_connections_total${a}`;
    test({ [rejected]: "7x80" }, "5m", "RedisClientsRejected", []);
    test({ [rejected]: "7x16 9x80" }, "5m", "RedisClientsRejected", [{ instance: "a" }]);
    test({ [rejected]: "7x16 9x80" }, "10m", "RedisClientsRejected", []);
  });

  it("tell of three failovers within an hour, not of two, and of no switchover", () => {
    const moves = (failovers: string, switchovers: string) => ({
      'vedette_failovers_total{job="vedette", instance="steward"}': failovers,
      'vedette_switchovers_total{job="vedette", instance="steward"}': switchovers,
    });
    test(moves("0x40 1x200", "0x80 1x160"), "50m", "RedisFailoverStorm", []);
    test(moves("0x40 1x40 2x160", "0x120 3x120"), "50m", "RedisFailoverStorm", []);
    test(moves("0x40 1x40 2x40 3x120", "0x240"), "50m", "RedisFailoverStorm", [{}]);
    test(moves("0x40 3x200", "0x240"), "50m", "RedisFailoverStorm", [{}]);
  });

  it("tell of a node that started again, also after a long absence, and of none that started first", () => {
    const uptime = 'redis_uptime_in_seconds{job="redis", instance="a"}';
    test({ [uptime]: "0+15x80" }, "2m", "RedisNodeRestarted", []);
    test({ [uptime]: "1000+15x8 3+15x80" }, "3m", "RedisNodeRestarted", [{ instance: "a" }]);
    test({ [uptime]: "1000+15x8 3+15x80" }, "10m", "RedisNodeRestarted", []);
    test({ [uptime]: "1000+15x8 stale _x80 3+15x80" }, "23m", "RedisNodeRestarted", [{ instance: "a" }]);
  });

  it("tell of a certificate that runs out, until there is a new one", () => {
    const finding = (code: string) =>
      `vedette_findings{job="vedette", instance="steward", severity="warning", code="${code}", node="a"}`;
    const expires = finding("CERTIFICATE_EXPIRES");
    test({ [expires]: "1x8 0x40" }, "90s", "VedetteCertificateExpires", [{ node: "a" }]);
    test({ [expires]: "1x8 0x40" }, "5m", "VedetteCertificateExpires", []);
    test({ [finding("NODE_DOWN")]: "1x40" }, "5m", "VedetteCertificateExpires", []);
  });

  it("tell of writes that a failover dropped until they are seen to", () => {
    const dropped =
      'vedette_findings{job="vedette", instance="steward", severity="warning", code="WRITES_DROPPED", node="a"}';
    test({ [dropped]: "1x4 0x40" }, "30s", "VedetteWritesDropped", [{ node: "a" }]);
    test({ [dropped]: "1x4 0x40" }, "3m", "VedetteWritesDropped", []);
  });

  it("tell of what the steward judges an error, by its code and node", () => {
    const backup =
      'vedette_findings{job="vedette", instance="steward", severity="warning", code="BACKUP_FAILED"}';
    test({ [backup]: "1x40" }, "4m", "VedetteBackupFailed", [{}]);
    test({ [backup]: "0x40" }, "4m", "VedetteBackupFailed", []);
    test({ [backup.replace("BACKUP_FAILED", "KEYS_FELL")]: "0x3 1x40" }, "1m", "VedetteKeysFell", [{}]);
    test({ [backup]: "1x40" }, "4m", "VedetteKeysFell", []);
    test({ [backup]: "1x40" }, "4m", "VedetteAlertsUndelivered", []);
    const away = backup.replace("BACKUP_FAILED", "ALERTS_UNDELIVERED");
    test({ [away]: "0x3 1x40" }, "1m", "VedetteAlertsUndelivered", [{}]);
    const finding = (severity: string) =>
      `vedette_findings{job="vedette", instance="steward", severity="${severity}", code="NODE_DOWN", node="a"}`;
    test({ [finding("warning")]: "1x40" }, "4m", "VedetteFindingError", []);
    test({ [finding("error")]: "1x3 0x40" }, "4m", "VedetteFindingError", []);
    test({ [finding("error")]: "1x40" }, "4m", "VedetteFindingError", [{ code: "NODE_DOWN", node: "a" }]);
  });
});
