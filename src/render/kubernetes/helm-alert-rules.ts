import { ALERT_NAMES, ALERT_DEFAULTS, type AlertName } from "../../config/settings/alert-defaults.ts";
import type { MonitoringSettings } from "../../config/settings/monitoring-settings.ts";
import { ALERT_TEMPLATES, REPLICATION_ALERTS } from "../monitoring/alert-rules.ts";
import { toPrometheusAlertRule } from "../monitoring/prometheus-config.ts";
import { formatPromDuration, createPromqlRangeWindows } from "../monitoring/rule-timing.ts";

/**
 * Content that a Helm template renders only within a block. `condition` is the block's opening action without
 * braces, such as `if …` or `with …`.
 */
export class HelmConditionalBlock {
  constructor(
    readonly condition: string,
    readonly content: unknown,
  ) {}
}

/**
 * Wraps text as a Helm expression. Use backquotes for strings in it, because the expression ends up inside a
 * quoted YAML string.
 */
const toHelmExpression = (text: string) => `{{ ${text} }}` as never;

/**
 * Returns the Helm chart's alert rules, which read their settings from the chart's values instead of a
 * topology.
 */
export function buildHelmChartAlertRules(monitoring: MonitoringSettings): HelmConditionalBlock[] {
  return ALERT_NAMES.flatMap((alert) => {
    // This alert has a second variant for a cache, which does not need backups.
    const variants = alert === "VedetteBackupOld" ? [true, false] : [true];
    return variants.map((retainsKeys) => {
      const conditions = [
        `not (has "${alert}" $v.disabledAlerts)`,
        ...(REPLICATION_ALERTS.has(alert) ? ["gt (int $v.redis.count) 1"] : []),
        ...(variants.length === 1 ? [] : [retainsKeys ? "$v.keepsKeys" : "not $v.keepsKeys"]),
      ];
      const joined = conditions.map((each) => `(${each})`).join(" ");
      return new HelmConditionalBlock(
        `if ${conditions.length > 1 ? `and ${joined}` : joined}`,
        buildChartRule(monitoring, alert, retainsKeys),
      );
    });
  });
}

function buildChartRule(monitoring: MonitoringSettings, alert: AlertName, retainsKeys: boolean) {
  const { expr, summary, description } = ALERT_TEMPLATES[alert];
  const { severity, forMs, threshold } = ALERT_DEFAULTS[alert];
  const buildValueLookup = (key: string, fallback: string) =>
    `dig \`${alert}\` \`${key}\` ${fallback} $v.alerts`;
  const params = {
    ...createPromqlRangeWindows(monitoring),
    threshold: toHelmExpression(`toJson (${buildValueLookup("threshold", String(threshold ?? 0))})`),
    thresholdDuration: `{{ with ${buildValueLookup("threshold", "0")} }}{{ int64 . }}s{{ else }}${formatPromDuration((threshold ?? 0) * 1000)}{{ end }}`,
    replicas: toHelmExpression("max 1 (sub (int $v.redis.count) 1)"),
    majority: toHelmExpression("$v.majority"),
    retainsKeys,
  };
  const alertRule = { alert, expr: expr(params), severity, for: null, summary, description };
  const forLookup = buildValueLookup("for", forMs === 0 ? "``" : `\`${formatPromDuration(forMs)}\``);
  const { alert: name, expr: text, ...others } = toPrometheusAlertRule(alertRule, monitoring);
  return {
    alert: name,
    expr: text,
    for: new HelmConditionalBlock(`with ${forLookup}`, toHelmExpression(".")),
    ...others,
  };
}
