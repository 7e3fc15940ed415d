import { formatAdvice } from "../../base/program-name.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import { getAlertmanagerPassword } from "../../runtimes/control-plane/secrets/aux-service-secrets.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { TERMINAL_WIDTH, wrapText } from "../../terminal/table.ts";
import { formatAge } from "../../base/durations.ts";
import { toAlertDeliveriesJson, type AlertChannelDelivery } from "./alert-deliveries.ts";
import { toAlertsJson, fetchClusterAlerts, type ActiveAlert } from "./prometheus-api.ts";
import { sendTestAlert } from "./send-test-alert.ts";

/**
 * Implements `vedette alerts`: lists the current alerts and returns 1 if one above `info` severity is firing.
 * With `--test`, sends a test alert and returns 1 unless it reaches every receiver.
 */
export async function runAlertsCommand({ io, options }: Invocation): Promise<number> {
  const ctx = openPasswordOptionalContext(io, options);
  if (options.test) {
    const { name, stateDir } = ctx.topology;
    const signal = createInterruptAbortSignal(io, `sending a test alert for ${name}`);
    const deliveries = await sendTestAlert(ctx, () => getAlertmanagerPassword(stateDir), signal);
    if (options.json) printJson(io, toAlertDeliveriesJson(name, deliveries));
    else io.out(renderAlertDeliveries(deliveries, io.colors));
    return deliveries.every(({ state }) => state === "delivered") ? 0 : 1;
  }
  const alerts = await fetchClusterAlerts(ctx);
  const now = Date.now();
  if (options.json) printJson(io, toAlertsJson(ctx.topology.name, alerts, now));
  else io.out(renderAlerts(alerts, now, io.colors));
  const hasSeriousAlert = alerts.some(
    ({ state, labels }) => state === "firing" && labels["severity"] !== "info",
  );
  return hasSeriousAlert ? 1 : 0;
}

const INDENT = " ".repeat(10);

/** Renders `vedette alerts`: pending alerts, and firing alerts with their description and runbook link. */
export function renderAlerts(alerts: readonly ActiveAlert[], now: number, colors: Colors): string {
  if (alerts.length === 0) return colors.green("no alerts are firing");
  return alerts.flatMap((alert) => renderAlertLines(alert, now, colors)).join("\n");
}

function renderAlertLines(alert: ActiveAlert, now: number, colors: Colors): string[] {
  const { name, state, labels, annotations, activeAt } = alert;
  const duration = formatAge(now - activeAt);
  // Most pending alerts never fire: every cluster start and every master change leaves the cluster briefly
  // without a master.
  if (state === "pending") {
    // The supervisor's metrics name the node in `node`, and the exporters' metrics in `instance`.
    const node = labels["node"] ?? labels["instance"];
    const subject = node === undefined ? name : `${name} on ${node}`;
    return [
      colors.dim(`pending   ${subject}  will fire if the condition persists (pending for ${duration})`),
    ];
  }
  return [
    `${formatSeverity(alert, colors)}  ${colors.bold(name)}  ${annotations["summary"] ?? ""} (for ${duration})`,
    ...wrapText(annotations["description"] ?? "", TERMINAL_WIDTH - INDENT.length).map(
      (line) => `${INDENT}${line}`,
    ),
    `${INDENT}${colors.dim(annotations["runbook_url"] ?? "")}`,
  ];
}

function formatSeverity({ labels }: ActiveAlert, colors: Colors): string {
  const severity = (labels["severity"] ?? "unknown").padEnd(8);
  if (labels["severity"] === "critical") return colors.red(severity);
  return labels["severity"] === "warning" ? colors.yellow(severity) : colors.cyan(severity);
}

/**
 * Renders `vedette alerts --test`: whether each receiver got the test alert, with the reason for each
 * failure.
 */
export function renderAlertDeliveries(deliveries: readonly AlertChannelDelivery[], colors: Colors): string {
  const lines = deliveries.map(({ name, state, reason }) =>
    state === "delivered"
      ? `${colors.green("delivered")}      ${name}`
      : `${colors.red("not delivered")}  ${name}: ${reason ?? TIMEOUT_REASON}`,
  );
  const [firstFailure] = deliveries.filter(({ state }) => state !== "delivered");
  const next = advise`fix ${setting("monitoring.alertmanager")} in ${CONFIG_FILE}, run ${APPLY_CONFIG}, and try again`;
  return [...lines, ...(firstFailure === undefined ? [] : [formatAdvice(next)])].join("\n");
}

const TIMEOUT_REASON = `timed out; run ${formatAdvice(vedette`logs redis-alertmanager`)} for details`;
