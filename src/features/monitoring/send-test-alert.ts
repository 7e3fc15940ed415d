import { randomUUID } from "node:crypto";
import { pollUntil } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import { TEST_ALERT_NAME, TEST_ALERT_RECEIVER } from "../../render/monitoring/alertmanager-config.ts";
import { getScrapeIntervalMs } from "../../render/monitoring/rule-timing.ts";
import {
  findAlertNotificationFailures,
  type AlertNotificationFailure,
} from "../../runtimes/shared/logs/notification-failures.ts";
import { LogReader } from "../../runtimes/shared/logs/log-reader.ts";
import { TEST_ALERT_RECORD } from "../../state/state-records.ts";
import { listLocalAuxServices, requireMonitoring } from "../../config/aux-services.ts";
import { listAlertChannels } from "../../config/settings/monitoring-settings.ts";
import type { Context } from "../../engine/context.ts";
import { AlertmanagerApi } from "./alertmanager-api.ts";
import { requirePrometheus, requireMonitoringServiceUrl, type PrometheusApi } from "./prometheus-api.ts";
import { computeAlertChannelDeliveries, type AlertChannelDelivery } from "./alert-deliveries.ts";

/**
 * Time allowed for delivery, in addition to the time Prometheus needs to scrape the supervisor and evaluate
 * its rules. Alertmanager abandons a notification after 10 s.
 */
const DELIVERY_ALLOWANCE_MS = 20_000;

/**
 * Fires a test alert along the path of a real alert, from the supervisor's metrics to every recipient, and
 * returns the result for each channel.
 *
 * @param getPassword returns Alertmanager's password; called only after Alertmanager is known to be running
 * @throws {VedetteError} if the alert does not reach Alertmanager; the error names the step that failed
 */
export async function sendTestAlert(
  ctx: Context,
  getPassword: () => string,
  signal: AbortSignal,
): Promise<AlertChannelDelivery[]> {
  const { topology, runtime, clock, report } = ctx;
  const action = `sending a test alert for ${topology.name}`;
  const settings = topology.monitoring?.alertmanager ?? null;
  const alertmanager = new AlertmanagerApi(
    await requireMonitoringServiceUrl(ctx, "alertmanager"),
    getPassword(),
  );
  const channels = settings === null ? [] : listAlertChannels(settings);
  if (channels.length === 0)
    throw new VedetteError(`${action}: no alert receivers are configured`, {
      next: advise`add a receiver under ${setting("monitoring.alertmanager")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`,
    });
  const service = listLocalAuxServices(topology).find(({ kind }) => kind === "alertmanager");
  const { id: serviceId = "", hostName } = service ?? {};
  const pending = (await runtime.auxServices?.getPendingChanges()) ?? [];
  if (pending.some(({ id }) => id === serviceId))
    throw new VedetteError(`${action}: the Alertmanager changes in vedette.yaml have not been applied yet`, {
      next: advise`run ${APPLY_CONFIG} to apply them`,
    });
  const prometheus = await requirePrometheus(ctx);
  if (!(await runtime.supervisor.getStatus()).running)
    throw new VedetteError(
      `${action}: the supervisor is not running, and the test alert depends on its metrics`,
      {
        next: advise`run ${vedette`up`} to start the supervisor`,
      },
    );
  const log = new LogReader(serviceId, () => runtime.logs.listFiles(serviceId));
  await log.tail(0);
  const id = randomUUID();
  const timeoutMs = 2 * getScrapeIntervalMs(requireMonitoring(topology)) + DELIVERY_ALLOWANCE_MS;
  report(
    `sending a test alert to ${channels.map(({ name }) => name).join(", ")} (timeout: ${timeoutMs / 1000} s)`,
  );
  if (hostName !== undefined) report(`every host sends the alert; the result is that of host ${hostName}`);
  let before = await alertmanager.fetchCounters();
  let hasArrived = false;
  const failures = new Map<string, AlertNotificationFailure>();
  let deliveries: AlertChannelDelivery[] = [];
  const checkDeliveries = async () => {
    const current = await alertmanager.fetchCounters();
    hasArrived ||= await alertmanager.hasAlert("id", id);
    if (!hasArrived) before = current; // deliveries before the test alert arrived belong to other alerts
    for (const [channelId, failure] of findAlertNotificationFailures(
      await log.readNewLines(),
      TEST_ALERT_RECEIVER,
    ))
      failures.set(channelId, failure);
    deliveries = computeAlertChannelDeliveries(channels, before, current, failures);
    return hasArrived && deliveries.every(({ state }) => state !== "open");
  };
  try {
    await runtime.store.write(TEST_ALERT_RECORD, { id, until: clock.now() + timeoutMs });
    await pollUntil(checkDeliveries, { timeoutMs, intervalMs: 250, clock, signal });
    signal.throwIfAborted();
  } finally {
    await runtime.store.write(TEST_ALERT_RECORD, null);
  }
  if (!hasArrived) throw await createUndeliveredError(action, prometheus, id);
  return deliveries;
}

async function createUndeliveredError(
  action: string,
  prometheus: PrometheusApi,
  id: string,
): Promise<VedetteError> {
  const isFiring = (await prometheus.fetchAlerts()).some(
    ({ name, labels }) => name === TEST_ALERT_NAME && labels["id"] === id,
  );
  return isFiring
    ? new VedetteError(`${action}: the alert is firing, but Prometheus could not send it to Alertmanager`, {
        next: advise`run ${vedette`logs redis-prometheus`} to find the cause`,
      })
    : new VedetteError(`${action}: the alert did not fire in Prometheus before the timeout`, {
        next: advise`run ${vedette`status`} to check that Prometheus can scrape the supervisor, and ${APPLY_CONFIG} to update the alert rules`,
      });
}
