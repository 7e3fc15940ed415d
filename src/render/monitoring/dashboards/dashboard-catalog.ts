import { NODE_DASHBOARD } from "./node-dashboard.ts";
import { OVERVIEW_DASHBOARD } from "./overview-dashboard.ts";
import type { DashboardDefinition, PanelDefinition } from "./dashboard-model.ts";
import { SENTINELS_DASHBOARD } from "./sentinels-dashboard.ts";

/** All dashboard definitions, each with a flat list of its panels. */
export const DASHBOARD_DEFINITIONS: readonly (DashboardDefinition & {
  panels: readonly PanelDefinition[];
})[] = [OVERVIEW_DASHBOARD, NODE_DASHBOARD, SENTINELS_DASHBOARD].map((dashboard) => ({
  ...dashboard,
  panels: dashboard.rows.flatMap(({ panels }) => panels),
}));

/**
 * Substitutes the dashboard variables in a PromQL expression, as Grafana would. `node` is a regular
 * expression, and `interval` is a duration such as `1m`. Other placeholders, such as `$1` in `label_replace`,
 * are kept.
 */
export function substituteDashboardVariables(
  expr: string,
  values: { cluster: string; node: string; interval: string },
): string {
  const valuesByName: Record<string, string> = {
    cluster: values.cluster,
    node: values.node,
    sentinel: values.node,
    __rate_interval: values.interval,
    __interval: values.interval,
    __range: values.interval,
  };
  return expr.replaceAll(
    /\$(?:\{(\w+)(?::\w+)?\}|(\w+))/g,
    (match, braced?: string, bare?: string) => valuesByName[braced ?? bare ?? ""] ?? match,
  );
}
