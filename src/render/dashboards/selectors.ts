import type { PanelValueMapping } from "./panel.ts";

/** Label matchers: of the chosen cluster, and of the chosen node in it. */
export const CLUSTER_MATCHER = 'cluster="$cluster"';
export const NODE_MATCHERS = 'cluster="$cluster", instance=~"$node"';

export const REDIS_SELECTOR = `{job="redis", ${CLUSTER_MATCHER}}`;
export const REDIS_NODE_SELECTOR = `{job="redis", ${NODE_MATCHERS}}`;
export const SENTINEL_SELECTOR = `{job="redis-sentinel", ${CLUSTER_MATCHER}}`;
export const SUPERVISOR_SELECTOR = `{job="vedette", ${CLUSTER_MATCHER}}`;

/** Only of the node that is master at that moment. */
export function restrictToMaster(expr: string): string {
  return `${expr} and on (cluster, instance) redis:is_master{${CLUSTER_MATCHER}} == 1`;
}

export function buildRateExpr(metric: string, selector: string): string {
  return `rate(${metric}${selector}[$__rate_interval])`;
}

/** An empty table could also mean that nobody answered: when there is nothing to tell, one row says so. */
export function withNoneRow(expr: string, label: string, sourceExpr: string): string {
  const none = `label_replace(max by (cluster) (${sourceExpr}) * 0, "${label}", "none", "", "")`;
  return `${expr} or (${none} unless on (cluster) ${expr})`;
}

/**
 * 1 master, 0 replica, -1 no answer from the node, -2 none from its exporter. Each part is brought to the same labels:
 * otherwise a node would have a line of its own for each state.
 */
export function buildRoleExpr(matchers: string): string {
  return (
    `max by (cluster, instance) (redis:is_master{${matchers}})` +
    ` or max by (cluster, instance) (redis_up{job="redis", ${matchers}} == 0) - 1` +
    ` or max by (cluster, instance) (up{job="redis", ${matchers}} == 0) - 2`
  );
}

/** 1 well, 0 failing, -1 switched off. */
export function buildAofStatusExpr(selector: string): string {
  return (
    `redis_aof_last_write_status${selector} * redis_aof_last_bgrewrite_status${selector} * redis_aof_enabled${selector}` +
    ` - (1 - redis_aof_enabled${selector})`
  );
}

/** db0 also while it is empty, every other database only with keys in it: the exporter tells of all 16. */
export function buildKeyCountExpr(metric: string, matchers: string): string {
  return `(${metric}{job="redis", ${matchers}} > 0 or ${metric}{job="redis", ${matchers}, db="db0"})`;
}

export const ROLE_MAPPING: PanelValueMapping = {
  "1": { text: "master", color: "green" },
  "0": { text: "replica", color: "blue" },
  "-1": { text: "down", color: "red" },
  "-2": { text: "unknown", color: "text" },
};

export const UP_DOWN_MAPPING: PanelValueMapping = {
  "1": { text: "up", color: "green" },
  "0": { text: "down", color: "red" },
};

export const SAVE_STATUS_MAPPING: PanelValueMapping = {
  "1": { text: "well", color: "green" },
  "0": { text: "failing", color: "red" },
  "-1": { text: "off", color: "text" },
};

export const QUORUM_STATUS_MAPPING: PanelValueMapping = {
  "1": { text: "can agree", color: "green" },
  "0": { text: "cannot agree", color: "red" },
};
