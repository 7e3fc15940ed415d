import {
  ALERT_NAMES,
  ALERT_DEFAULTS,
  type AlertName,
  type AlertSeverity,
} from "../../config/settings/alert-defaults.ts";
import {
  getSentinelMajority,
  getDirectiveValue,
  isCacheByDesign,
  type RedisNode,
  type Topology,
} from "../../config/topology.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import type { AlertTemplate } from "./alert-template.ts";
import { REDIS_ALERTS } from "./redis-alerts.ts";
import { getAlertPendingDurationMs, formatPromDuration, createPromqlRangeWindows } from "./rule-timing.ts";
import { VEDETTE_ALERTS } from "./supervisor-alerts.ts";

export interface AlertRule {
  alert: AlertName;
  expr: string;
  severity: AlertSeverity;
  /** How long the condition must hold, as a Prometheus duration. Null fires immediately. */
  for: string | null;
  /** A one-line summary that includes the labels of the affected instance. */
  summary: string;
  /** Explains the alert and the first step to take. */
  description: string;
  nodeLabel?: AlertTemplate["nodeLabel"];
}

export const ALERT_TEMPLATES: Record<AlertName, AlertTemplate> = { ...REDIS_ALERTS, ...VEDETTE_ALERTS };

/** Returns the rules for the alerts that are enabled and apply to the topology, most severe first. */
export function buildAlertRules(topology: Topology, monitoring: MonitoringSettings): AlertRule[] {
  const spans = createPromqlRangeWindows(monitoring);
  const replicas = topology.redis.nodes.length - 1;
  return ALERT_NAMES.flatMap((alert): AlertRule[] => {
    const settings = monitoring.alerts[alert];
    if (settings === null || (replicas === 0 && REPLICATION_ALERTS.has(alert))) return [];
    if (FULL_MEMORY_ALERTS.has(alert) && !settings.isExplicit && isCacheByDesign(topology)) return [];
    const { expr, ...template } = ALERT_TEMPLATES[alert];
    const threshold = settings.threshold ?? 0;
    const params = {
      ...spans,
      threshold,
      thresholdDuration: formatPromDuration(threshold * 1000),
      replicas: Math.max(1, replicas),
      majority: getSentinelMajority(topology),
      retainsKeys: topology.redis.nodes.some(hasKeyRetainingPolicy),
    };
    const pendingMs = getAlertPendingDurationMs(monitoring, settings.forMs);
    const forDuration = pendingMs < 1 ? null : formatPromDuration(pendingMs);
    return [
      {
        alert,
        expr: expr(params),
        severity: ALERT_DEFAULTS[alert].severity,
        for: forDuration,
        ...template,
      },
    ];
  });
}

/**
 * Returns true unless the node's eviction policy is `allkeys-*`. This is true for `profile: store` and for
 * the Redis default.
 */
function hasKeyRetainingPolicy(node: RedisNode): boolean {
  return getDirectiveValue(node, "maxmemory-policy")?.startsWith("allkeys-") !== true;
}

export const REPLICATION_ALERTS: ReadonlySet<AlertName> = new Set([
  "RedisReplicaLinkDown",
  "RedisReplicasMissing",
  "RedisReplicationLag",
  "RedisReplicaUnresponsive",
  "RedisFullResyncs",
  "RedisReplicaLinkFlapping",
]);

/** These alerts do not apply to a cache that is meant to be full, unless the file names them. */
export const FULL_MEMORY_ALERTS: ReadonlySet<AlertName> = new Set([
  "RedisMemoryHigh",
  "RedisMemoryFillingUp",
  "RedisEvicting",
]);
