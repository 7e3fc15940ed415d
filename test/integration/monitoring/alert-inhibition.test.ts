import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { parse, stringify } from "yaml";
import {
  WRITE_FAILURE_CAUSES,
  type WriteFailureCause,
} from "../../../src/cluster/availability/availability.ts";
import { requireMonitoring } from "../../../src/config/aux-services.ts";
import { parseTopology } from "../../../src/config/load-topology.ts";
import { ALERT_TEMPLATES } from "../../../src/render/monitoring/alert-rules.ts";
import { INHIBIT_RULES, type InhibitRule } from "../../../src/render/monitoring/inhibit-rules.ts";
import { renderPrometheusRules } from "../../../src/render/monitoring/prometheus-config.ts";

const NODES = ["r1", "r2", "r3"];
const SENTINELS = ["s1", "s2", "s3"];

/** The state of a cluster in which `r1` is master, unless `master` says otherwise. */
interface Fault {
  master?: string | null;
  /** Nodes and Sentinels whose exporters report `redis_up 0`. */
  down?: string[];
  /** Nodes and Sentinels that are frozen during a TLS handshake, so that their scrapes time out. */
  frozen?: string[];
  /** Nodes and Sentinels whose exporters refuse connections. */
  exportersDown?: string[];
  isSupervisorDown?: boolean;
  /** The supervisor reports a standby, and probes no writes. */
  isStandby?: boolean;
  writeFailure?: WriteFailureCause;
  /** Error findings, as `CODE` or `CODE node`. */
  findings?: string[];
  /** Additional samples, by selector. */
  samples?: Record<string, number>;
  /** The error with which `r1` keeps replying to clients. */
  errorReply?: string;
  /** Places `rN` and `sN` on the plain host `N`. Lists the hosts whose supervisor leads, or cannot be scraped. */
  hosts?: { leads: string[]; unscraped?: string[] };
}

const selectOn = (id: string, metric: string, labels = "") =>
  `${metric}{job="${SENTINELS.includes(id) ? "redis-sentinel" : "redis"}", instance="${id}"${labels}}`;
const selectOnSupervisor = (metric: string, labels = "") =>
  `${metric}{job="vedette", instance="supervisor"${labels}}`;

/** Returns the samples of one scrape of all targets, by selector. */
function scrapeCluster(fault: Fault): Record<string, number> {
  const { master = "r1", down = [], frozen = [], exportersDown = [], findings = [], writeFailure } = fault;
  const isUp = (id: string) => !down.includes(id) && !frozen.includes(id);
  const sentinelCount = SENTINELS.filter(isUp).length;
  const samples: Record<string, number> = { [selectOnSupervisor("up")]: Number(!fault.isSupervisorDown) };
  for (const id of [...NODES, ...SENTINELS]) {
    const set = (metric: string, value: number | boolean, labels = "") =>
      (samples[selectOn(id, metric, labels)] = Number(value));
    const isScraped = !frozen.includes(id) && !exportersDown.includes(id);
    set("up", isScraped);
    set("scrape_duration_seconds", frozen.includes(id) ? 5 : 0.01);
    if (isScraped) set("redis_up", isUp(id));
    if (!isScraped || !isUp(id)) continue;
    if (SENTINELS.includes(id)) {
      set("redis_sentinel_master_status", master !== null);
      set("redis_sentinel_master_ok_sentinels", sentinelCount);
      set("redis_sentinel_master_ckquorum_status", sentinelCount >= 2);
      continue;
    }
    set(
      "redis_instance_info",
      1,
      `, role="${id === master ? "master" : "slave"}", maxmemory_policy="noeviction"`,
    );
    set("redis_memory_max_bytes", 256 * 1024 * 1024);
    set("redis_mem_not_counted_for_eviction_bytes", 0);
    if (id === master) set("redis_connected_slaves", NODES.filter(isUp).length - 1);
    else set("redis_master_link_up", master !== null);
  }
  if (!fault.isSupervisorDown) {
    for (const id of [...NODES, ...SENTINELS])
      samples[selectOnSupervisor("vedette_node_up", `, node="${id}"`)] = Number(isUp(id));
    samples[selectOnSupervisor("vedette_standby")] = Number(fault.isStandby === true);
    if (!fault.isStandby)
      samples[selectOnSupervisor("vedette_available", ', check="writes"')] = Number(
        writeFailure === undefined,
      );
    if (writeFailure !== undefined)
      samples[selectOnSupervisor("vedette_write_failure", `, node="r1", cause="${writeFailure}"`)] = 1;
    for (const [code, node = ""] of findings.map((finding) => finding.split(" ")))
      samples[selectOnSupervisor("vedette_findings", `, severity="error", code="${code}", node="${node}"`)] =
        1;
  }
  return fault.hosts
    ? placeOnHosts({ ...samples, ...fault.samples }, fault.hosts)
    : { ...samples, ...fault.samples };
}

/** Converts a scrape to three plain hosts, each with a supervisor that relays its exporters' metrics. */
function placeOnHosts(
  samples: Record<string, number>,
  { leads, unscraped = [] }: NonNullable<Fault["hosts"]>,
) {
  const entries = Object.entries(samples).flatMap(([selector, value]): [string, number][] => {
    const isHostMetric = /^(?:up|vedette_failovers_total)\{/.test(selector);
    const nodeHost = /instance="[rs](\d)"/.exec(selector)?.[1];
    const hosts = nodeHost === undefined ? (isHostMetric ? ["1", "2", "3"] : leads) : [nodeHost];
    return hosts.flatMap((host) => {
      const placed = selector
        .replace('"supervisor"', `"supervisor-${host}"`)
        .replace("{", `{host="${host}", `);
      if (!unscraped.includes(host) || selector.startsWith("scrape_")) return [[placed, value]];
      return selector.startsWith("up{") ? [[placed, 0]] : [];
    });
  });
  return Object.fromEntries(entries);
}

/** Returns promtool's input series for consecutive states, each of which lasts for a number of scrapes. */
function buildInputSeries(...phases: [Fault, scrapes: number][]) {
  const scrapes = phases.flatMap(([fault, count]) =>
    Array.from({ length: count }, (_, index) => ({
      ...scrapeCluster(fault),
      ...(fault.errorReply && {
        [selectOn("r1", "redis_errors_total", `, err="${fault.errorReply}"`)]: index,
      }),
    })),
  );
  return [...new Set(scrapes.flatMap((samples) => Object.keys(samples)))].map((selector) => ({
    series: selector.replace("{", '{cluster="shop", namespace="data", '),
    values: scrapes.map((samples) => samples[selector] ?? "stale").join(" "),
  }));
}

/**
 * Returns the PromQL for the alerts that Alertmanager would deliver. Like the Prometheus Operator, it applies
 * inhibition only to alerts that have the `namespace` label.
 */
function buildDeliveredExpr(): string {
  const selectFiring = (patterns: InhibitRule["source"]) => {
    const matchers = Object.entries(patterns).map(([label, pattern]) => `${label}=~"${pattern}"`);
    return `ALERTS{alertstate="firing", namespace="data", ${matchers.join(", ")}}`;
  };
  const inhibited = INHIBIT_RULES.map(
    ({ source, target, equal }) =>
      `(${selectFiring(target)} and on (${equal.join(", ")}) ${selectFiring(source)})`,
  );
  return ['ALERTS{alertstate="firing", severity!="info"}', ...inhibited].join(" unless ");
}

/** Runs one promtool test on the default rules, with a scrape and an evaluation every 5 s. */
function expectRuleTestToPass(test: object): void {
  const dir = mkdtempSync(join(tmpdir(), "vedette-rules-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const { topology } = parseTopology("name: shop", "/srv/vedette.yaml", "vedette.yaml");
  const { groups } = parse(renderPrometheusRules(topology, requireMonitoring(topology))) as {
    groups: [{ interval: string; rules: object[] }];
  };
  const [{ interval, rules }] = groups;
  rules.push({ record: "delivered", expr: buildDeliveredExpr() });
  writeFileSync(join(dir, "rules.yml"), stringify({ groups }));
  const content = {
    rule_files: ["rules.yml"],
    evaluation_interval: interval,
    tests: [{ interval, ...test }],
  };
  writeFileSync(join(dir, "test.yml"), stringify(content));
  const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", join(dir, "test.yml")], {
    encoding: "utf8",
  });
  expect(status, stdout + stderr).toBe(0);
}

/** Expects exactly these notifications, as `ALERT` or `ALERT node`, during all phases. */
function expectPages(pages: string[], ...phases: [Fault, scrapes: number][]): void {
  const scrapes = phases.reduce((sum, [, count]) => sum + count, 0);
  expectRuleTestToPass({
    input_series: buildInputSeries([phases[0]?.[0].hosts ? { hosts: { leads: ["1"] } } : {}, 1], ...phases),
    promql_expr_test: [
      {
        expr: "group by (alertname, node) (max_over_time(delivered[1h]))",
        eval_time: `${scrapes * 5}s`,
        exp_samples: pages
          .map((page) => page.split(" "))
          .map(([alert, node]) => ({
            labels: `{alertname="${alert}"${node ? `, node="${node}"` : ""}}`,
            value: 1,
          })),
      },
    ],
  });
}

/** Expects `RedisWritesFailing` with this cause by the fourth scrape of a fault. */
function expectWriteFailureSummary(fault: Fault, cause: string): void {
  const exp_annotations = {
    summary: `Writes to shop are failing: ${cause}`,
    description: ALERT_TEMPLATES.RedisWritesFailing.description,
    runbook_url: "http://127.0.0.1:9092/user/runbooks/master-down.md",
  };
  const exp_labels = { cluster: "shop", namespace: "data", severity: "critical" };
  expectRuleTestToPass({
    input_series: buildInputSeries([fault, 4]),
    alert_rule_test: [
      { alertname: "RedisWritesFailing", eval_time: "15s", exp_alerts: [{ exp_labels, exp_annotations }] },
    ],
  });
}

/** Long enough for the alerts with a `for` of 2 minutes, in scrapes. */
const LASTING = 27;
const FULL_MEMORY = { [selectOn("r1", "redis_memory_used_bytes")]: 257 * 1024 * 1024 };
const FULL_DISK = (id: string) => ({ [selectOn(id, "redis_aof_last_write_status")]: 0 });
const ALL = [...NODES, ...SENTINELS];

describe("one page for each fault (promtool)", () => {
  it("pages once for full memory", () => {
    const fault: Fault = { writeFailure: "maxmemory", findings: ["MEMORY_HIGH r1"], samples: FULL_MEMORY };
    expectPages(["RedisWritesFailing"], [fault, 63]);
    expectWriteFailureSummary(fault, "r1 has reached maxmemory (256MiB)");
  });

  it("pages for full memory while the master rejects writes, even if the probe's own write fits", () => {
    expectPages(["RedisWritesFailing"], [{ errorReply: "OOM" }, 6]);
  });

  it("does not page for a failover that interrupts writes for two scrapes", () => {
    const failover = {
      [selectOnSupervisor("vedette_last_master_change_timestamp_seconds", ', kind="failover"')]: 15,
    };
    expectPages(
      [],
      [{ master: null, down: ["r1"], writeFailure: "down" }, 2],
      [{ master: "r2", samples: failover }, 9],
    );
  });

  it("pages without interruption when the cause of a write outage changes", () => {
    const outage = { master: null, down: ["r1"] };
    expectPages(
      ["RedisWritesFailing"],
      [{ ...outage, writeFailure: "unresponsive" }, 2],
      [{ ...outage, writeFailure: "no-master" }, 1],
    );
  });

  it.each<[string, Fault, string[]]>([
    [
      "a frozen master",
      { master: "r2", frozen: ["r1"], findings: ["NODE_UNREACHABLE r1"] },
      ["RedisNodeDown r1"],
    ],
    [
      "two frozen Sentinels",
      { frozen: ["s1", "s2"], findings: ["NO_QUORUM", "NO_MASTER"] },
      ["RedisSentinelQuorumLost"],
    ],
    ["the master's exporter", { exportersDown: ["r1"] }, ["RedisExporterDown"]],
    [
      "the loss of all processes",
      { master: null, down: ALL, exportersDown: ALL, isSupervisorDown: true },
      ["RedisWritesFailing"],
    ],
  ])("pages once for %s", (_, fault, pages) => expectPages(pages, [fault, LASTING]));

  describe("on plain hosts", () => {
    const loseHost = (host: string, lead: string): Fault => ({
      frozen: [`r${host}`, `s${host}`],
      findings: ["HOST_UNREACHABLE"],
      hosts: { leads: [lead], unscraped: [host] },
    });

    it("pages once for the loss of a replica's host", () => {
      expectPages(["RedisHostDown"], [loseHost("3", "1"), LASTING]);
    });

    it("pages once for the loss of the master's host, whose supervisor led", () => {
      const lost = loseHost("1", "2");
      expectPages(
        ["RedisHostDown"],
        [{ ...lost, master: null, hosts: { leads: [], unscraped: ["1"] } }, 2],
        [{ ...lost, master: "r2" }, LASTING],
      );
    });

    it.each([
      ["the lead supervisor", { leads: [], unscraped: ["1"] }],
      ["another supervisor", { leads: ["1"], unscraped: ["2"] }],
    ])("pages only for the supervisor if %s is down", (_, hosts) => {
      expectPages(["VedetteSupervisorDown"], [{ hosts }, LASTING]);
    });

    it("pages for failing writes if two hosts are lost and no supervisor leads", () => {
      const frozen = ["r1", "s1", "r2", "s2"];
      expectPages(
        ["RedisWritesFailing"],
        [{ master: null, frozen, hosts: { leads: [], unscraped: ["1", "2"] } }, LASTING],
      );
    });

    it("counts a failover once, although every supervisor counts it", () => {
      const afterFailovers = (count: number): [Fault, number] => [
        { samples: { [selectOnSupervisor("vedette_failovers_total")]: count }, hosts: { leads: ["1"] } },
        5,
      ];
      expectPages([], afterFailovers(0), afterFailovers(1));
      expectPages(["RedisFailoverStorm"], afterFailovers(0), afterFailovers(3));
    });

    it("counts each replica once while two supervisors lead", () => {
      const samples = Object.fromEntries(
        NODES.map((id) => [selectOnSupervisor("vedette_node_desired_up", `, node="${id}", kind="redis"`), 1]),
      );
      expectPages([], [{ samples, hosts: { leads: ["1", "2"] } }, LASTING]);
    });
  });

  describe("less common faults", () => {
    const lag = { [selectOn("r1", "redis_connected_slave_lag_seconds", ', replica="r2"')]: 30 };
    it.each<[string, Fault, string[]]>([
      ["nothing in a healthy cluster", {}, []],
      ["a replica in a crash loop", { down: ["r2"], findings: ["NODE_CRASH_LOOP r2"] }, ["RedisNodeDown r2"]],
      [
        "a frozen replica",
        { frozen: ["r2"], findings: ["NODE_UNREACHABLE r2"], samples: lag },
        ["RedisNodeDown r2"],
      ],
      [
        "a master that cannot be replaced",
        { master: null, down: ["r1"], writeFailure: "down", findings: ["MASTER_DOWN r1"] },
        ["RedisWritesFailing"],
      ],
      [
        "a full disk on the master",
        { writeFailure: "persistence", findings: ["AOF_FAILING r1"], samples: FULL_DISK("r1") },
        ["RedisWritesFailing"],
      ],
      [
        "a full disk on a replica",
        {
          findings: ["AOF_FAILING r2"],
          samples: { ...FULL_DISK("r2"), [selectOn("r2", "redis_master_link_up")]: 0 },
        },
        ["RedisPersistenceFailing r2"],
      ],
      [
        "too few replicas",
        { down: ["r2", "r3"], writeFailure: "min-replicas", findings: ["TOO_FEW_REPLICAS r1"] },
        ["RedisWritesFailing"],
      ],
      ["one lost Sentinel", { down: ["s1"] }, ["RedisSentinelDown s1"]],
      ["the exporters of two Sentinels", { exportersDown: ["s1", "s2"] }, ["RedisExporterDown"]],
      ["a dead supervisor", { isSupervisorDown: true }, ["VedetteSupervisorDown"]],
      [
        "the loss of all nodes and Sentinels",
        { master: null, down: ALL, writeFailure: "no-master", findings: ["ALL_DOWN"] },
        ["RedisWritesFailing"],
      ],
    ])("pages for %s", (_, fault, pages) => expectPages(pages, [fault, LASTING]));

    it.each<[string, Fault, string[]]>([
      [
        "a frozen replica and a dead supervisor",
        { frozen: ["r2"], isSupervisorDown: true },
        ["RedisNodeDown r2", "VedetteSupervisorDown"],
      ],
      [
        "the master's exporter and a dead supervisor",
        { exportersDown: ["r1"], isSupervisorDown: true },
        ["RedisExporterDown", "VedetteSupervisorDown"],
      ],
      [
        "one node that is down and another that is unresponsive",
        { down: ["r3"], samples: lag },
        ["RedisNodeDown r3", "RedisReplicaUnresponsive r2"],
      ],
      [
        "a write outage and anonymous access",
        { writeFailure: "busy", findings: ["ANONYMOUS_ACCESS r1"] },
        ["RedisWritesFailing", "VedetteFindingError r1"],
      ],
    ])("pages twice for %s", (_, fault, pages) => expectPages(pages, [fault, LASTING]));

    const CAUSE_TEXTS: Record<WriteFailureCause, string> = {
      "no-master": "no node is master",
      replaced: "another cluster has replaced this one, so its clients must move there",
      down: "the master r1 is down",
      unresponsive: "the master r1 is not responding",
      maxmemory: "r1 has reached maxmemory (256MiB)",
      "min-replicas": "r1 has fewer replicas in sync than min-replicas-to-write requires",
      persistence: "r1 cannot write to disk",
      "read-only": "r1 has become a replica",
      loading: "r1 is still loading its data set",
      busy: "r1 is busy running a script",
    };

    it.each(WRITE_FAILURE_CAUSES)("explains the write probe's cause %s", (cause) =>
      expectWriteFailureSummary({ writeFailure: cause }, CAUSE_TEXTS[cause]),
    );

    it.each<[WriteFailureCause, Fault]>([
      ["no-master", { master: null, frozen: ["r1"] }],
      ["maxmemory", { samples: FULL_MEMORY }],
      ["maxmemory", { errorReply: "OOM" }],
      ["min-replicas", { errorReply: "NOREPLICAS" }],
      ["persistence", { errorReply: "MISCONF" }],
      ["persistence", { samples: FULL_DISK("r1") }],
    ])("detects the cause %s without the supervisor (%#)", (cause, fault) =>
      expectWriteFailureSummary({ ...fault, isSupervisorDown: true }, CAUSE_TEXTS[cause]),
    );
  });
});

describe("a standby (promtool)", () => {
  const STANDBY: Fault = { isStandby: true, master: null, down: SENTINELS };

  it.each<[string, Fault]>([
    ["stopped Sentinels", STANDBY],
    ["Sentinels that monitor nothing", { ...STANDBY, down: [] }],
    ["plain hosts", { ...STANDBY, hosts: { leads: ["1"] } }],
  ])("does not page with %s", (_, fault) => expectPages([], [fault, LASTING]));

  it("pages once if it has stopped", () => {
    expectPages(["VedetteStandbyBehind"], [{ ...STANDBY, findings: ["STANDBY_STOPPED"] }, LASTING]);
  });

  it("pages for a dead node and a full disk", () => {
    const fault = { ...STANDBY, down: [...SENTINELS, "r2"], samples: FULL_DISK("r3") };
    expectPages(["RedisNodeDown r2", "RedisPersistenceFailing r3"], [fault, LASTING]);
  });

  it("pages for a dead supervisor, but not for the missing master", () => {
    const pages = ["VedetteStandbyBehind", "VedetteSupervisorDown"];
    expectPages(pages, [STANDBY, 2], [{ ...STANDBY, isSupervisorDown: true }, LASTING]);
  });

  it("pages for a lost master after its promotion, even if no supervisor has reported the promotion", () => {
    const promoted = { isSupervisorDown: true };
    expectPages(["RedisWritesFailing"], [STANDBY, 2], [promoted, 2], [{ ...promoted, master: null }, 8]);
  });
});
