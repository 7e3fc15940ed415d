import { ALERT_NAMES, ALERTS, type AlertName, type Severity } from "../topology/alerts.ts";
import { majority, settingOf, type RedisNode, type Topology } from "../topology/model.ts";
import type { Monitoring } from "../topology/monitoring.ts";
import type { Recipe } from "./alert-recipe.ts";
import { REDIS_ALERTS } from "./redis-alerts.ts";
import { holdMs, promDuration, spansOf } from "./rule-spans.ts";
import { VEDETTE_ALERTS } from "./vedette-alerts.ts";

export interface AlertRule {
  alert: AlertName;
  expr: string;
  severity: Severity;
  /** As Prometheus writes it; null: at once. */
  for: string | null;
  /** One line, with the labels of what it is about. */
  summary: string;
  /** The alert's meaning, and what to do first. */
  description: string;
}

export const RECIPES: Record<AlertName, Recipe> = { ...REDIS_ALERTS, ...VEDETTE_ALERTS };

/** The alerts that a topology wants, the gravest first. */
export function alertRules(topology: Topology, monitoring: Monitoring): AlertRule[] {
  const spans = spansOf(monitoring);
  const replicas = topology.redis.nodes.length - 1;
  return ALERT_NAMES.flatMap((alert): AlertRule[] => {
    const settings = monitoring.alerts[alert];
    if (settings === null || (replicas === 0 && REPLICAS_ONLY.has(alert))) return [];
    const { expr, summary, description } = RECIPES[alert];
    const threshold = settings.threshold ?? 0;
    const facts = {
      ...spans,
      threshold,
      span: promDuration(threshold * 1000),
      replicas: Math.max(1, replicas),
      majority: majority(topology),
      keepsKeys: topology.redis.nodes.some(keepsKeys),
    };
    const hold = holdMs(monitoring, settings.forMs);
    const held = hold < 1 ? null : promDuration(hold);
    return [{ alert, expr: expr(facts), severity: ALERTS[alert].severity, for: held, summary, description }];
  });
}

/** As `profile: store` has it, and Redis itself where nothing is said. */
function keepsKeys(node: RedisNode): boolean {
  return settingOf(node, "maxmemory-policy")?.startsWith("allkeys-") !== true;
}

export const REPLICAS_ONLY: ReadonlySet<AlertName> = new Set([
  "RedisReplicaLinkDown",
  "RedisReplicasMissing",
  "RedisReplicationLag",
  "RedisReplicaSilent",
  "RedisFullResyncs",
  "RedisReplicaLinkFlapping",
]);
