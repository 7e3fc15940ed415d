import { alertsJson, clusterAlerts } from "../../operations/monitoring/prometheus.ts";
import { testAlert } from "../../operations/monitoring/test-alert.ts";
import { alertmanagerPassword } from "../../runtimes/state/companion-files.ts";
import { deliveriesJson } from "../../operations/monitoring/deliveries.ts";
import type { Invocation } from "../command.ts";
import { interruptible, json } from "../io.ts";
import { openAnyway } from "../open.ts";
import { printAlerts, printDeliveries } from "../print/alerts.ts";

/** Fails while an alert that is more than information fires; with `--test`, when one does not reach everybody. */
export async function run({ io, options }: Invocation): Promise<number> {
  const ctx = openAnyway(io, options);
  if (options.test) {
    const { name, stateDir } = ctx.topology;
    const signal = interruptible(io, `sending a test alert of ${name}`);
    const deliveries = await testAlert(ctx, () => alertmanagerPassword(stateDir), signal);
    if (options.json) json(io, deliveriesJson(name, deliveries));
    else io.out(printDeliveries(deliveries, io.colours));
    return deliveries.every(({ state }) => state === "delivered") ? 0 : 1;
  }
  const alerts = await clusterAlerts(ctx);
  const now = Date.now();
  if (options.json) json(io, alertsJson(ctx.topology.name, alerts, now));
  else io.out(printAlerts(alerts, now, io.colours));
  const grave = alerts.some(({ state, labels }) => state === "firing" && labels["severity"] !== "info");
  return grave ? 1 : 0;
}
