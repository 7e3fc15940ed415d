import { ALERT_NAMES, ALERTS, type AlertName } from "../../topology/alerts.ts";
import type { Monitoring } from "../../topology/monitoring.ts";
import { RECIPES, REPLICAS_ONLY } from "../alert-rules.ts";
import { asPrometheusHas } from "../prometheus.ts";
import { promDuration, spansOf } from "../rule-spans.ts";

/** Content that is in a template of Helm under a condition alone: `if`, `with` and so on, without braces. */
export class Under {
  constructor(
    readonly condition: string,
    readonly inside: unknown,
  ) {}
}

/** Expressions of Helm have texts in backquotes: they stand within quotes. */
const expression = (text: string) => `{{ ${text} }}` as never;

/** The alerts as the chart's values have them, where a topology's would be. */
export function chartAlerts(monitoring: Monitoring): Under[] {
  return ALERT_NAMES.flatMap((alert) => {
    // A cache has no backup that anybody would miss.
    const kinds = alert === "VedetteBackupOld" ? [true, false] : [true];
    return kinds.map((keepsKeys) => {
      const conditions = [
        `not (has "${alert}" $v.silent)`,
        ...(REPLICAS_ONLY.has(alert) ? ["gt (int $v.redis.count) 1"] : []),
        ...(kinds.length === 1 ? [] : [keepsKeys ? "$v.keepsKeys" : "not $v.keepsKeys"]),
      ];
      const all = conditions.map((each) => `(${each})`).join(" ");
      return new Under(
        `if ${conditions.length > 1 ? `and ${all}` : all}`,
        rule(monitoring, alert, keepsKeys),
      );
    });
  });
}

function rule(monitoring: Monitoring, alert: AlertName, keepsKeys: boolean) {
  const { expr, summary, description } = RECIPES[alert];
  const { severity, forMs, threshold } = ALERTS[alert];
  const said = (key: string, usual: string) => `dig \`${alert}\` \`${key}\` ${usual} $v.alerts`;
  const facts = {
    ...spansOf(monitoring),
    threshold: expression(`toJson (${said("threshold", String(threshold ?? 0))})`),
    span: `{{ with ${said("threshold", "0")} }}{{ int64 . }}s{{ else }}${promDuration((threshold ?? 0) * 1000)}{{ end }}`,
    replicas: expression("max 1 (sub (int $v.redis.count) 1)"),
    majority: expression("$v.majority"),
    keepsKeys,
  };
  const made = { alert, expr: expr(facts), severity, for: null, summary, description };
  const hold = said("for", forMs === 0 ? "``" : `\`${promDuration(forMs)}\``);
  const { alert: name, expr: text, ...others } = asPrometheusHas(made, monitoring);
  return { alert: name, expr: text, for: new Under(`with ${hold}`, expression(".")), ...others };
}
