import { parser } from "@prometheus-io/lezer-promql";
import { describe, expect, it } from "vitest";
import { DASHBOARD_DEFINITIONS, substituteDashboardVariables } from "./dashboard-catalog.ts";

const VALUES = { cluster: "shop", node: "redis-master", interval: "1m" };
const PANELS = DASHBOARD_DEFINITIONS.flatMap(({ title, panels }) =>
  panels.map((panel) => [title, panel.title, panel] as const),
);

/** Returns true if Prometheus's grammar finds a syntax error in the expression. */
function hasSyntaxError(expr: string): boolean {
  let broken = false;
  parser.parse(expr).iterate({
    enter: ({ type }) => {
      broken ||= type.isError;
    },
  });
  return broken;
}

describe.each(PANELS)("dashboard %s, panel %s", (_, __, panel) => {
  const exprs = panel.queries.map(({ expr }) => expr);

  it("uses valid PromQL", () => {
    expect(exprs.length).toBeGreaterThan(0);
    for (const expr of exprs)
      expect([expr, hasSyntaxError(substituteDashboardVariables(expr, VALUES))]).toEqual([expr, false]);
  });

  it("restricts every selector to the selected cluster", () => {
    for (const expr of exprs) {
      const selectors = expr.match(/\{[^{}]*\}/g) ?? [];
      expect(selectors.length).toBeGreaterThan(0);
      for (const selector of selectors) expect(selector).toContain('cluster="$cluster"');
    }
  });

  it("does not infer a role from a node name or a static role label", () => {
    for (const expr of exprs) {
      expect(expr.replaceAll(/redis_instance_info\{[^}]*\}/g, "")).not.toMatch(/\brole\s*=/);
      expect(expr).not.toMatch(/redis-(?:master|slave)/);
    }
  });

  it("has a description and a unit or value mapping", () => {
    expect(panel.description).toMatch(/^[A-Z0-9].{20,}\.$/);
    // The descriptions appear in a Markdown table in docs/reference/metrics.md.
    expect(panel.description).not.toContain("|");
    expect(panel.unit !== "" || panel.mapping !== undefined).toBe(true);
    if (panel.kind === "stateTimeline") expect(panel.mapping).toBeDefined();
    if (panel.kind === "table") expect(Object.keys(panel.columns ?? {})).not.toEqual([]);
  });
});

describe("PromQL syntax check", () => {
  it.each(["sum by (cluster (up)", 'redis_up{job="redis"', "rate(redis_up[$__rate_interval])", "up or"])(
    "detects the syntax error in %s",
    (expr) => expect(hasSyntaxError(expr)).toBe(true),
  );
});

describe("dashboard variable substitution", () => {
  it("substitutes every variable syntax and keeps other placeholders", () => {
    const selector = '{a="$cluster", b="${cluster}", c=~"$node", d=~"${node:regex}"}';
    expect(substituteDashboardVariables(selector, VALUES)).toBe(
      '{a="shop", b="shop", c=~"redis-master", d=~"redis-master"}',
    );
    expect(substituteDashboardVariables("[$__rate_interval] [$__interval] [$__range] $1", VALUES)).toBe(
      "[1m] [1m] [1m] $1",
    );
  });

  it("leaves no Grafana variable in any panel query", () => {
    for (const [, , { queries }] of PANELS)
      for (const { expr } of queries)
        expect(substituteDashboardVariables(expr, VALUES)).not.toMatch(/\$(?!1\b)/);
  });
});

describe("dashboard catalog", () => {
  it("has unique panel titles and marks the panels that may be empty on a healthy cluster", () => {
    expect(new Set(PANELS.map(([dashboard, title]) => `${dashboard}/${title}`)).size).toBe(PANELS.length);
    expect(
      PANELS.filter(([, , { noDataText }]) => noDataText !== undefined).map(([, title]) => title),
    ).toEqual(["Largest groups of keys", "Failover duration", "Switchover write pause"]);
  });
});
