import { toAlertsJson, fetchClusterAlerts } from "./prometheus-api.ts";
import { sendTestAlert } from "./send-test-alert.ts";
import { getAlertmanagerPassword } from "../../runtimes/host/aux-service-secrets.ts";
import { toAlertDeliveriesJson } from "./alert-deliveries.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { renderAlerts, renderAlertDeliveries } from "./render-alerts.ts";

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
