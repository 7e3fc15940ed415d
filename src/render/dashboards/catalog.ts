import { NODE_DASHBOARD } from "./node.ts";
import { OVERVIEW_DASHBOARD } from "./overview.ts";
import type { DashboardDefinition, PanelDefinition } from "./panel.ts";
import { SENTINELS_DASHBOARD } from "./sentinels.ts";

/** Every dashboard, with its panels also in one list. */
export const DASHBOARD_DEFINITIONS: readonly (DashboardDefinition & {
  panels: readonly PanelDefinition[];
})[] = [OVERVIEW_DASHBOARD, NODE_DASHBOARD, SENTINELS_DASHBOARD].map((dashboard) => ({
  ...dashboard,
  panels: dashboard.rows.flatMap(({ panels }) => panels),
}));

/**
 * An expression as Grafana would send it, for a node (a regular expression) and a span such as `1m`. Whatever is no
 * variable of ours stays, such as the `$1` of label_replace.
 */
export function substituteDashboardVariables(
  expr: string,
  values: { cluster: string; node: string; interval: string },
): string {
  const valuesByName: Record<string, string> = {
    cluster: values.cluster,
    node: values.node,
    __rate_interval: values.interval,
    __interval: values.interval,
    __range: values.interval,
  };
  return expr.replaceAll(
    /\$(?:\{(\w+)(?::\w+)?\}|(\w+))/g,
    (match, braced?: string, bare?: string) => valuesByName[braced ?? bare ?? ""] ?? match,
  );
}
