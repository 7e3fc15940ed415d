import { buildRateWithoutCensusExpr } from "../census-exclusion.ts";
import type { PanelValueMapping } from "./dashboard-model.ts";

/** PromQL label matchers for the selected cluster, and for the selected node in it. */
export const CLUSTER_PROMQL_MATCHER = 'cluster="$cluster"';
export const NODE_PROMQL_MATCHERS = 'cluster="$cluster", instance=~"$node"';

export const REDIS_PROMQL_SELECTOR = `{job="redis", ${CLUSTER_PROMQL_MATCHER}}`;
export const REDIS_NODE_PROMQL_SELECTOR = `{job="redis", ${NODE_PROMQL_MATCHERS}}`;
export const SENTINEL_PROMQL_SELECTOR = `{job="redis-sentinel", ${CLUSTER_PROMQL_MATCHER}}`;
export const SUPERVISOR_PROMQL_SELECTOR = `{job="vedette", ${CLUSTER_PROMQL_MATCHER}}`;

/** Restricts a PromQL expression to the node that is master at the time of each sample. */
export function restrictPromqlToMaster(expr: string): string {
  return `${expr} and on (cluster, instance) redis:is_master{${CLUSTER_PROMQL_MATCHER}} == 1`;
}

/** Returns the PromQL for a counter's per-second rate over Grafana's `$__rate_interval`. */
export function buildRateExpr(metric: string, selector: string): string {
  return `rate(${metric}${selector}[$__rate_interval])`;
}

/** Returns the PromQL for the rate of a counter with a `cmd` label, without a key census. */
export function buildCommandRateExpr(metric: string, matchers: string): string {
  return buildRateWithoutCensusExpr(metric, matchers, "$__rate_interval");
}

/**
 * Adds a "none" row to a table query when it has no results but the source metric exists. An empty table
 * could otherwise also mean that no data was scraped.
 */
export function withPlaceholderRowIfEmpty(expr: string, label: string, sourceExpr: string): string {
  const none = `label_replace(max by (cluster) (${sourceExpr}) * 0, "${label}", "none", "", "")`;
  return `${expr} or (${none} unless on (cluster) ${expr})`;
}

/**
 * Returns the PromQL for a node's role: 1 for master, 0 for replica, -1 if the node is down, and -2 if its
 * exporter is down. All parts are reduced to the same labels, so that each node is a single series.
 */
export function buildRoleExpr(matchers: string): string {
  return (
    `max by (cluster, instance) (redis:is_master{${matchers}})` +
    ` or max by (cluster, instance) (redis_up{job="redis", ${matchers}} == 0) - 1` +
    ` or max by (cluster, instance) (up{job="redis", ${matchers}} == 0) - 2`
  );
}

/** Returns the PromQL for the AOF status: 1 for healthy, 0 for failing, and -1 for disabled. */
export function buildAofStatusExpr(selector: string): string {
  return (
    `redis_aof_last_write_status${selector} * redis_aof_last_bgrewrite_status${selector} * redis_aof_enabled${selector}` +
    ` - (1 - redis_aof_enabled${selector})`
  );
}

/**
 * Returns the PromQL for a per-database key count, limited to db0 and non-empty databases. The exporter
 * reports all 16.
 */
export function buildKeyCountExpr(metric: string, matchers: string): string {
  return `(${metric}{job="redis", ${matchers}} > 0 or ${metric}{job="redis", ${matchers}, db="db0"})`;
}

export const ROLE_PANEL_MAPPING: PanelValueMapping = {
  "1": { text: "master", color: "green" },
  "0": { text: "replica", color: "blue" },
  "-1": { text: "down", color: "red" },
  "-2": { text: "unknown", color: "text" },
};

export const UP_DOWN_PANEL_MAPPING: PanelValueMapping = {
  "1": { text: "up", color: "green" },
  "0": { text: "down", color: "red" },
};

export const SAVE_STATUS_PANEL_MAPPING: PanelValueMapping = {
  "1": { text: "ok", color: "green" },
  "0": { text: "failing", color: "red" },
  "-1": { text: "off", color: "text" },
};

export const QUORUM_STATUS_PANEL_MAPPING: PanelValueMapping = {
  "1": { text: "quorum ok", color: "green" },
  "0": { text: "no quorum", color: "red" },
};
