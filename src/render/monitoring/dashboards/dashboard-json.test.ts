import { parser } from "@prometheus-io/lezer-promql";
import { describe, expect, it } from "vitest";
import { loadTopology } from "../../../config/load-topology.ts";
import { buildAlertRules } from "../alert-rules.ts";
import { buildRecordingRules } from "../recording-rules.ts";
import { renderDashboards } from "./dashboard-json.ts";

interface DashboardJson {
  uid: string;
  title: string;
  panels: {
    id: number;
    type: string;
    title: string;
    gridPos: Record<"x" | "y" | "w" | "h", number>;
    targets?: { refId: string; instant: boolean }[];
  }[];
  templating: { list: Record<string, unknown>[] };
  annotations: { list: Record<string, unknown>[] };
  links: Record<string, unknown>[];
}

const RENDERED_DASHBOARDS = renderDashboards().map(
  ({ file, json }) => [file, JSON.parse(json) as DashboardJson] as const,
);

describe("generated dashboards", () => {
  it("keeps UIDs, titles and file names stable for links and bookmarks", () => {
    expect(RENDERED_DASHBOARDS.map(([file, { uid, title }]) => [uid, title, file])).toEqual([
      ["vedette-overview", "Redis Cluster Monitoring", "redis-cluster.json"],
      ["vedette-node", "Redis Node", "redis-node.json"],
      ["vedette-sentinels", "Redis Sentinels", "redis-sentinels.json"],
    ]);
  });

  it("renders deterministic, consistently formatted JSON", () => {
    expect(renderDashboards()).toEqual(renderDashboards());
    for (const { json } of renderDashboards())
      expect(json).toBe(`${JSON.stringify(JSON.parse(json), null, 2)}\n`);
  });
});

describe.each(RENDERED_DASHBOARDS)("dashboard %s", (_, dashboard) => {
  it("has panels with unique titles and IDs that do not overlap", () => {
    for (const key of ["title", "id"] as const)
      expect(new Set(dashboard.panels.map((panel) => panel[key])).size).toBe(dashboard.panels.length);
    const cells = dashboard.panels.flatMap(({ gridPos: { x, y, w, h } }) => {
      expect(x + w).toBeLessThanOrEqual(24);
      return Array.from({ length: w * h }, (_, i) => `${x + (i % w)},${y + Math.floor(i / w)}`);
    });
    expect(new Set(cells).size).toBe(cells.length);
  });

  it("gives each query a unique refId and uses instant queries for stats, gauges and tables", () => {
    for (const { type, targets = [] } of dashboard.panels) {
      expect(new Set(targets.map(({ refId }) => refId)).size).toBe(targets.length);
      const isInstantPanel = ["stat", "gauge", "table"].includes(type);
      for (const { instant } of targets) expect([type, instant]).toEqual([type, isInstantPanel]);
    }
  });

  it("annotates every master change", () => {
    expect(dashboard.annotations.list).toMatchObject([
      {
        enable: true,
        expr: 'vedette_last_master_change_timestamp_seconds{cluster="$cluster", namespace="$namespace"} * 1000',
        useValueForTime: true,
        titleFormat: "{{kind}}",
        textFormat: "{{from}} -> {{to}}",
        tagKeys: "kind,from,to",
      },
    ]);
  });

  it("shows links to the other dashboards and defaults to the last hour", () => {
    expect(dashboard.links).toMatchObject([
      { type: "dashboards", tags: ["vedette"], includeVars: true, keepTime: true },
    ]);
    expect(dashboard.links[0]).not.toHaveProperty("placement");
    expect(dashboard).toMatchObject({
      tags: ["redis", "vedette"],
      refresh: "15s",
      time: { from: "now-1h", to: "now" },
      graphTooltip: 1,
    });
  });
});

describe("dashboard variables", () => {
  it("have the same meaning in every dashboard, because the links pass them on", () => {
    const variables = RENDERED_DASHBOARDS.flatMap(([, { templating }]) => templating.list);
    for (const variable of variables)
      expect(variable).toEqual(variables.find(({ name }) => name === variable["name"]));
  });

  it("offers a data source, a cluster, its namespace, and one node or several Sentinels", () => {
    const [overview, node, sentinels] = RENDERED_DASHBOARDS.map(([, { templating }]) => templating.list);
    expect(overview?.map(({ name, query }) => [name, query])).toEqual([
      ["datasource", "prometheus"],
      ["cluster", "label_values(redis_up, cluster)"],
      ["namespace", 'label_values(redis_up{cluster="$cluster"}, namespace)'],
    ]);
    expect(node?.at(-1)).toMatchObject({
      name: "node",
      query: 'label_values(redis_up{job="redis",cluster="$cluster",namespace="$namespace"}, instance)',
      multi: false,
      includeAll: false,
    });
    expect(sentinels?.at(-1)).toMatchObject({
      name: "sentinel",
      query:
        'label_values(redis_up{job="redis-sentinel",cluster="$cluster",namespace="$namespace"}, instance)',
      multi: true,
      includeAll: true,
    });
  });
});

describe("alerting and recording rules", () => {
  const { topology } = loadTopology(null, "/srv/app");
  const { monitoring } = topology;
  if (monitoring === null) throw new Error("monitoring is on by default");
  const rules = [...buildAlertRules(topology, monitoring), ...buildRecordingRules(monitoring)];

  it("uses valid PromQL in every rule", () => {
    for (const { expr } of rules) {
      let broken = false;
      parser.parse(expr).iterate({ enter: ({ type }) => void (broken ||= type.isError) });
      expect([expr, broken]).toEqual([expr, false]);
    }
  });
});
