import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parser } from "@prometheus-io/lezer-promql";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { substituteDashboardVariables } from "../../src/render/monitoring/dashboards/dashboard-catalog.ts";
import { OFFLINE_VALUES, renderTemplates, type RenderedObject } from "../support/kubernetes/helm.ts";

interface Rule {
  alert?: string;
  expr: string;
  annotations?: Record<string, string>;
}

interface Dashboard {
  uid: string;
  title: string;
  tags: string[];
  links: { tags: string[] }[];
  templating: { list: { name: string; type: string; query: string }[] };
}

type Matcher = Record<"name" | "matchType" | "value", string>;

/** Three releases share one Prometheus. The neighbor has a lower threshold, and no backup alert. */
const RELEASES = {
  shop: { cluster: "cache", namespace: "shop", alerts: {} },
  blog: { cluster: "cache", namespace: "2027", alerts: {} },
  neighbor: {
    cluster: "queue",
    namespace: "shop",
    alerts: { RedisMemoryHigh: { threshold: 0.5 }, VedetteBackupFailed: "off" },
  },
};
type ReleaseName = keyof typeof RELEASES;
const NAMES = Object.keys(RELEASES) as ReleaseName[];

const objects = {} as Record<ReleaseName, RenderedObject[]>;
beforeAll(async () => {
  for (const name of NAMES) {
    const { cluster, namespace, alerts } = RELEASES[name];
    objects[name] = await renderTemplates(
      { ...OFFLINE_VALUES, fullnameOverride: cluster, metrics: { enabled: true, alerts } },
      { existing: null, args: [`--namespace=${namespace}`] },
    );
  }
});

const getSpec = (name: ReleaseName, kind: string) =>
  objects[name].find((each) => each.kind === kind)!.spec as unknown;

const getRuleFile = (name: ReleaseName) => getSpec(name, "PrometheusRule") as { groups: { rules: Rule[] }[] };

const listDashboardFiles = (name: ReleaseName) =>
  objects[name]
    .filter(({ metadata }) => metadata.labels?.["grafana_dashboard"] === "1")
    .flatMap(({ data }) => Object.entries(data!));

const formatScope = (name: ReleaseName) =>
  `cluster="${RELEASES[name].cluster}", namespace="${RELEASES[name].namespace}"`;

/** Returns one scrape of a healthy release that uses 60% of its memory. Each release has its own addresses. */
function scrape(name: ReleaseName): Record<string, number> {
  const master = 'job="redis", instance="redis-0"';
  const address = (pod: number) => `10.${NAMES.indexOf(name)}.0.${pod}:6379`;
  const samples: Record<string, number> = {
    'up{job="vedette", instance="supervisor"}': 1,
    [`redis_connected_slaves{${master}}`]: 2,
    [`redis_master_repl_offset{${master}}`]: 1000,
    [`redis_memory_used_bytes{${master}}`]: 600,
    [`redis_memory_max_bytes{${master}}`]: 1000,
  };
  for (const pod of [0, 1, 2]) {
    const node = `job="redis", instance="redis-${pod}"`;
    const sentinel = `job="redis-sentinel", instance="sentinel-${pod}"`;
    Object.assign(samples, {
      [`up{${node}}`]: 1,
      [`redis_up{${node}}`]: 1,
      [`redis_instance_info{${node}, role="${pod === 0 ? "master" : "slave"}"}`]: 1,
      [`up{${sentinel}}`]: 1,
      [`redis_up{${sentinel}}`]: 1,
      [`redis_sentinel_master_status{${sentinel}, master_address="${address(0)}"}`]: 1,
      ...(pod > 0 && { [`redis_connected_slave_offset_bytes{${master}, replica="${address(pod)}"}`]: 900 }),
    });
  }
  return samples;
}

/** Evaluates the rules of all releases together, on healthy scrapes with the given changes. */
function expectRuleTestToPass(changes: Partial<Record<ReleaseName, object>>, test: object): void {
  const dir = mkdtempSync(join(tmpdir(), "vedette-rules-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const name of NAMES) {
    // promtool orders groups by their names, which must differ.
    const groups = getRuleFile(name).groups.map(({ rules }, index) => ({ name: `${name}-${index}`, rules }));
    writeFileSync(join(dir, `${name}.json`), JSON.stringify({ groups }));
  }
  const input_series = NAMES.flatMap((name) =>
    Object.entries({ ...scrape(name), ...changes[name] }).map(([selector, value]) => ({
      series: selector.replace("{", `{${formatScope(name)}, `),
      values: `${value} `.repeat(21).trim(),
    })),
  );
  const rule_files = NAMES.map((name) => `${name}.json`);
  const file = join(dir, "test.json");
  writeFileSync(file, JSON.stringify({ rule_files, tests: [{ interval: "1m", input_series, ...test }] }));
  const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", file], { encoding: "utf8" });
  expect(status, stdout + stderr).toBe(0);
}

const expectSamples = (expr: string, samples: [labels: string, value: number][]) => ({
  expr,
  eval_time: "20m",
  exp_samples: samples.map(([labels, value]) => ({ labels: `{${labels}}`, value })),
});

/** The neighbor's own memory alert always fires. */
const expectFiring = (...alerts: [ReleaseName, alert: string][]) =>
  expectSamples(
    'count by (cluster, namespace, alertname) (ALERTS{alertstate="firing"})',
    [["neighbor", "RedisMemoryHigh"] as const, ...alerts].map(([name, alert]) => [
      `${formatScope(name)}, alertname="${alert}"`,
      1,
    ]),
  );

describe("the rules of three releases in one Prometheus", () => {
  it("apply each release's own thresholds, and record its own series", () => {
    const expectPerRelease = (expr: string, value: number) =>
      expectSamples(
        `sum by (cluster, namespace) (${expr})`,
        NAMES.map((name) => [formatScope(name), value]),
      );
    expectRuleTestToPass(
      {},
      {
        promql_expr_test: [
          expectFiring(),
          expectPerRelease("cluster:redis_masters:count", 1),
          expectPerRelease("cluster:redis_replicas:desired", 2),
          expectPerRelease("redis:replication_lag_bytes", 200),
        ],
      },
    );
  });

  it("keep the namespace in the alerts about backups and lost writes", () => {
    const failure = { 'vedette_findings{job="vedette", code="BACKUP_FAILED"}': 1 };
    const loss = { 'vedette_incident{job="vedette", kind="lost-writes", id="1"}': 1 };
    expectRuleTestToPass(
      { shop: failure, blog: loss, neighbor: failure },
      { promql_expr_test: [expectFiring(["shop", "VedetteBackupFailed"], ["blog", "VedetteWritesDropped"])] },
    );
  });

  it("notice a missing master although a release of the same name has one", () => {
    const changes = {
      'redis_instance_info{job="redis", instance="redis-0", role="master"}': "_",
    };
    expectRuleTestToPass(
      { blog: changes },
      { promql_expr_test: [expectFiring(["blog", "RedisNoMaster"], ["blog", "RedisWritesFailing"])] },
    );
  });

  it("name each release's own cause in a summary", () => {
    const failWith = (cause: string) => ({
      [`vedette_write_failure{job="vedette", node="redis-0", cause="${cause}"}`]: 1,
    });
    const alertname = "RedisWritesFailing";
    const { annotations } = getRuleFile("shop").groups[0]!.rules.find(({ alert }) => alert === alertname)!;
    const expectAlert = (name: ReleaseName, cause: string) => ({
      exp_labels: { cluster: "cache", namespace: RELEASES[name].namespace, severity: "critical" },
      exp_annotations: {
        ...annotations,
        runbook_url: `/alerts?search=${alertname}`,
        summary: `Writes to cache are failing: redis-0 ${cause}`,
      },
    });
    const exp_alerts = [
      expectAlert("shop", "cannot write to disk"),
      expectAlert("blog", "has become a replica"),
    ];
    expectRuleTestToPass(
      { shop: failWith("persistence"), blog: failWith("read-only") },
      { alert_rule_test: [{ alertname, eval_time: "5m", exp_alerts }] },
    );
  });
});

/** Returns the parts of an expression that read another release's series, or that drop the release's labels. */
function listUnscopedParts(expr: string, name: ReleaseName) {
  const found: { type: string; text: string }[] = [];
  parser.parse(expr).iterate({
    enter({ node, type, from, to }) {
      const text = expr.slice(from, to);
      const modifier = node.getChild("AggregateModifier");
      const grouping = modifier === null ? "" : expr.slice(modifier.from, modifier.to);
      const groupedLabels = [/\bcluster\b/, /\bnamespace\b/].filter((label) => label.test(grouping)).length;
      const matchers = formatScope(name).split(", ");
      if (
        type.isError ||
        type.name === "Vector" ||
        (type.name === "VectorSelector" && !matchers.every((matcher) => text.includes(matcher))) ||
        (type.name === "AggregateExpr" && groupedLabels !== (grouping.startsWith("without") ? 0 : 2))
      )
        found.push({ type: type.name, text });
    },
  });
  return found;
}

describe.each(["blog", "neighbor"] as const)("the release %s", (name) => {
  it("selects its own series in every rule, and keeps their labels", () => {
    for (const { expr } of getRuleFile(name).groups.flatMap(({ rules }) => rules))
      expect(listUnscopedParts(expr, name), expr).toEqual([]);
  });

  it("selects its own series in every query of an annotation", () => {
    const texts = getRuleFile(name)
      .groups.flatMap(({ rules }) => rules)
      .flatMap(({ annotations = {} }) => Object.values(annotations));
    const queries = texts.flatMap((text) => text.match(/\{\{(?:(?!\{\{).)*?\bquery\b/g) ?? []);
    expect(queries).not.toEqual([]);
    for (const query of queries)
      expect(query).toMatch(/\{cluster=%q, namespace=%q.*" \$labels\.cluster \$labels\.namespace /);
  });

  it("inhibits only its own alerts", () => {
    const { inhibitRules } = getSpec(name, "AlertmanagerConfig") as {
      inhibitRules: Record<"sourceMatch" | "targetMatch", Matcher[]>[];
    };
    const own = (["cluster", "namespace"] as const).map((label) => ({
      name: label,
      matchType: "=",
      value: RELEASES[name][label],
    }));
    expect(inhibitRules).not.toEqual([]);
    for (const matchers of inhibitRules.flatMap(({ sourceMatch, targetMatch }) => [sourceMatch, targetMatch]))
      expect(matchers).toEqual(expect.arrayContaining(own));
  });

  it("selects its own series in every dashboard query", () => {
    expect(listDashboardFiles(name)).toHaveLength(3);
    for (const [, json] of listDashboardFiles(name)) {
      const exprs: string[] = [];
      const { templating } = JSON.parse(json, (key, value: unknown) => {
        if (key === "expr") exprs.push(String(value));
        return value;
      }) as Dashboard;
      const getConstant = (label: string) =>
        templating.list.find((each) => each.name === label && each.type === "constant")?.query ?? "";
      const values = { cluster: getConstant("cluster"), node: ".+", interval: "1m" };
      for (const expr of exprs) {
        const query = substituteDashboardVariables(expr, values).replaceAll(
          "$namespace",
          getConstant("namespace"),
        );
        const unscoped = listUnscopedParts(query, name);
        // A panel may aggregate without labels, because nothing routes its result.
        expect(unscoped.filter(({ type }) => type !== "AggregateExpr")).toEqual([]);
      }
    }
  });
});

it("gives each release its own dashboards, which link only to each other", () => {
  const dashboards = NAMES.flatMap((name) =>
    listDashboardFiles(name).map(([file, json]) => ({ name, file, ...(JSON.parse(json) as Dashboard) })),
  );
  // Grafana's sidecar writes the files of all namespaces into one directory.
  for (const key of ["file", "uid", "title"] as const)
    expect(new Set(dashboards.map((each) => each[key])).size).toBe(9);
  for (const { name, uid, links } of dashboards) {
    expect(uid).toMatch(/^[\w-]{1,40}$/);
    const linked = dashboards.filter(({ tags }) => links[0]!.tags.some((tag) => tags.includes(tag)));
    expect(linked.map((each) => each.name)).toEqual([name, name, name]);
  }
});
