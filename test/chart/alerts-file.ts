import { stringify } from "yaml";
import { ALERT_DEFAULTS, ALERT_NAMES } from "../../src/config/settings/alert-defaults.ts";
import type { MonitoringSettings } from "../../src/config/settings/monitoring-settings.ts";
import {
  ALERT_TEMPLATES,
  FULL_MEMORY_ALERTS,
  REPLICATION_ALERTS,
} from "../../src/render/monitoring/alert-rules.ts";
import { ALERT_RUNBOOKS } from "../../src/render/monitoring/alert-runbooks.ts";
import { INHIBIT_RULES, type InhibitRule } from "../../src/render/monitoring/inhibit-rules.ts";
import {
  buildTestAlertRule,
  getRunbookUrl,
  toPrometheusAlertRule,
} from "../../src/render/monitoring/prometheus-config.ts";
import { scopeRule } from "../../src/render/monitoring/promql-scope.ts";
import { buildRecordingRules } from "../../src/render/monitoring/recording-rules.ts";
import { createPromqlRangeWindows, formatPromDuration } from "../../src/render/monitoring/rule-timing.ts";

const SCOPE = { cluster: "${cluster}", namespace: "${namespace}" };

/**
 * Renders chart/files/alerts.yaml: the rules of all runtimes, with placeholders for the names and numbers that
 * chart/templates/prometheusrule.yaml fills in.
 */
export function renderAlertsFile(monitoring: MonitoringSettings): string {
  const alerts = ALERT_NAMES.map((alert) => {
    const { expr: buildExpr, ...template } = ALERT_TEMPLATES[alert];
    const { severity, forMs, threshold } = ALERT_DEFAULTS[alert];
    const [expr = "", cacheExpr = ""] = [true, false].map((retainsKeys) =>
      buildExpr({
        ...createPromqlRangeWindows(monitoring),
        threshold: placeholder("threshold"),
        thresholdDuration: `${String(placeholder("threshold"))}s`,
        replicas: placeholder("replicas"),
        majority: placeholder("majority"),
        retainsKeys,
      }),
    );
    const rule = { alert, expr, severity, for: formatPromDuration(forMs), ...template };
    const render = (text: string) =>
      scopeRule(toPrometheusAlertRule({ ...rule, expr: text }, getRunbookUrl(monitoring, alert)), SCOPE);
    return {
      rule: render(expr),
      ...(threshold != null && { threshold }),
      ...(cacheExpr !== expr && { cacheExpr: render(cacheExpr).expr }),
      ...(FULL_MEMORY_ALERTS.has(alert) && { omittedForCache: true }),
      ...(REPLICATION_ALERTS.has(alert) && { requiresReplicas: true }),
    };
  });
  const content = {
    recordingRules: buildRecordingRules(monitoring).map(({ record, expr }) =>
      scopeRule({ record, expr }, SCOPE),
    ),
    alerts,
    testAlert: scopeRule(buildTestAlertRule(monitoring), SCOPE),
    runbooks: ALERT_RUNBOOKS,
    inhibitRules: INHIBIT_RULES.map(({ source, target, equal }) => ({
      sourceMatch: toMatchers(source),
      targetMatch: toMatchers(target),
      equal,
    })),
  };
  const notice = "# Generated from src/render/monitoring. To regenerate: make generate";
  return `${notice}\n${stringify(content, { lineWidth: 0, aliasDuplicateObjects: false })}`;
}

/** The rules only interpolate these numbers, so a string can take their place. */
const placeholder = (name: string) => `\${${name}}` as never;

function toMatchers(patterns: InhibitRule["source"]) {
  return [
    ...Object.entries(patterns).map(([name, value]) => ({ name, matchType: "=~", value })),
    ...Object.entries(SCOPE).map(([name, value]) => ({ name, matchType: "=", value })),
  ];
}
