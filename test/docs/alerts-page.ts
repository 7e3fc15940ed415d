import { loadTopology } from "../../src/config/load-topology.ts";
import { ALERT_DEFAULTS, type AlertDefault } from "../../src/config/settings/alert-defaults.ts";
import { buildAlertRules, type AlertRule } from "../../src/render/monitoring/alert-rules.ts";
import { ALERT_RUNBOOKS } from "../../src/render/monitoring/alert-runbooks.ts";
import { formatText, joinBlocks, renderTable } from "./markdown-builders.ts";

const INTRODUCTION = `# Alerts

Vedette generates these Prometheus alerting rules. \`vedette alerts\` shows the alerts that are firing, and each alert
links to the [runbook](../runbooks/README.md) that says what to do. The expressions are those of the default configuration: three replicas and three Sentinels.
In the rule files, each expression also [selects its own cluster](../guides/monitoring.md#several-clusters-in-one-prometheus).

To disable an alert, or to change its delay (\`for\`) or its \`threshold\`, set \`monitoring.alerts\` in the
[configuration](configuration.md). To deliver alerts, see [Monitoring](../guides/monitoring.md).`;

/** Renders the alerts reference from the rules of the default configuration. */
export function renderAlertsPage(): string {
  const { topology } = loadTopology(null, "/srv/app");
  if (topology.monitoring === null) throw new Error("monitoring is on by default");
  const rules = buildAlertRules(topology, topology.monitoring);
  const overview = renderTable(
    ["Alert", "Severity", "Fires"],
    rules.map((rule) => [`[${rule.alert}](#${rule.alert.toLowerCase()})`, rule.severity, formatDelay(rule)]),
  );
  return joinBlocks(INTRODUCTION, overview, ...rules.map(renderAlert));
}

function formatDelay(rule: AlertRule): string {
  return rule.for === null ? "immediately" : `after ${rule.for}`;
}

function renderAlert(rule: AlertRule): string {
  const { threshold, thresholdUnit }: AlertDefault = ALERT_DEFAULTS[rule.alert];
  const thresholdText = threshold === null ? "" : ` Threshold: ${threshold} (${thresholdUnit}).`;
  return joinBlocks(
    `## ${rule.alert}`,
    `Severity: ${rule.severity}. Fires ${formatDelay(rule)}.${thresholdText}`,
    `${formatText(rule.description)} See the [runbook](../runbooks/${ALERT_RUNBOOKS[rule.alert]}).`,
    `\`\`\`promql\n${rule.expr}\n\`\`\``,
  );
}
