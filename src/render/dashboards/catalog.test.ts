import { parser } from "@prometheus-io/lezer-promql";
import { describe, expect, it } from "vitest";
import { DASHBOARD_DEFINITIONS, substituteDashboardVariables } from "./catalog.ts";

const VALUES = { cluster: "shop", node: "redis-master", interval: "1m" };
const PANELS = DASHBOARD_DEFINITIONS.flatMap(({ title, panels }) =>
  panels.map((panel) => [title, panel.title, panel] as const),
);

/** Whether Prometheus' own grammar finds an error in it. */
function hasSyntaxError(expr: string): boolean {
  let broken = false;
  parser.parse(expr).iterate({
    enter: ({ type }) => {
      broken ||= type.isError;
    },
  });
  return broken;
}

describe.each(PANELS)("%s, %s", (_, __, panel) => {
  const exprs = panel.queries.map(({ expr }) => expr);

  it("asks what can be asked", () => {
    expect(exprs.length).toBeGreaterThan(0);
    for (const expr of exprs)
      expect([expr, hasSyntaxError(substituteDashboardVariables(expr, VALUES))]).toEqual([expr, false]);
  });

  it("asks of the chosen cluster alone", () => {
    for (const expr of exprs) {
      const selectors = expr.match(/\{[^{}]*\}/g) ?? [];
      expect(selectors.length).toBeGreaterThan(0);
      for (const selector of selectors) expect(selector).toContain('cluster="$cluster"');
    }
  });

  it("takes no node for a master because it once was", () => {
    for (const expr of exprs) {
      expect(expr.replaceAll(/redis_instance_info\{[^}]*\}/g, "")).not.toMatch(/\brole\s*=/);
      expect(expr).not.toMatch(/redis-(?:master|slave)/);
    }
  });

  it("tells what it means, and in what it counts", () => {
    expect(panel.description).toMatch(/^[A-Z0-9].{20,}\.$/);
    // docs/monitoring.md has the descriptions in a table.
    expect(panel.description).not.toContain("|");
    expect(panel.unit !== "" || panel.mapping !== undefined).toBe(true);
    if (panel.kind === "stateTimeline") expect(panel.mapping).toBeDefined();
    if (panel.kind === "table") expect(Object.keys(panel.columns ?? {})).not.toEqual([]);
  });
});

describe("a broken expression", () => {
  it.each(["sum by (cluster (up)", 'redis_up{job="redis"', "rate(redis_up[$__rate_interval])", "up or"])(
    "is found: %s",
    (expr) => expect(hasSyntaxError(expr)).toBe(true),
  );
});

describe("filledIn", () => {
  it("puts in every form of a variable, and leaves what is none", () => {
    const selector = '{a="$cluster", b="${cluster}", c=~"$node", d=~"${node:regex}"}';
    expect(substituteDashboardVariables(selector, VALUES)).toBe(
      '{a="shop", b="shop", c=~"redis-master", d=~"redis-master"}',
    );
    expect(substituteDashboardVariables("[$__rate_interval] [$__interval] [$__range] $1", VALUES)).toBe(
      "[1m] [1m] [1m] $1",
    );
  });

  it("leaves no variable of Grafana's in any panel", () => {
    for (const [, , { queries }] of PANELS)
      for (const { expr } of queries)
        expect(substituteDashboardVariables(expr, VALUES)).not.toMatch(/\$(?!1\b)/);
  });
});

describe("the catalog", () => {
  it("has every panel once, and says of which a healthy cluster may have nothing", () => {
    expect(new Set(PANELS.map(([dashboard, title]) => `${dashboard}/${title}`)).size).toBe(PANELS.length);
    expect(
      PANELS.filter(([, , { noDataText }]) => noDataText !== undefined).map(([, title]) => title),
    ).toEqual(["Duration of failovers", "Pause of switchovers"]);
  });
});
