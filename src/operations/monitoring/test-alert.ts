import { randomUUID } from "node:crypto";
import { until } from "../../clock.ts";
import { VedetteError } from "../../errors.ts";
import { TEST_ALERT_NAME, TEST_RECEIVER } from "../../render/alertmanager.ts";
import { scrapeEveryMs } from "../../render/rule-spans.ts";
import { undelivered, type Failure } from "../../runtimes/logs/deliveries.ts";
import { LogReader } from "../../runtimes/logs/log-reader.ts";
import { TEST_ALERT } from "../../runtimes/notes.ts";
import { monitoringOf } from "../../topology/companions.ts";
import { waysOf } from "../../topology/monitoring.ts";
import type { Context } from "../context.ts";
import { AlertmanagerApi } from "./alertmanager.ts";
import { prometheusOf, urlOfRunning, type PrometheusApi } from "./prometheus.ts";
import { deliveriesOf, type Delivery } from "./deliveries.ts";

/** Beside what Prometheus needs to ask the steward and to work its rules out: ms. Alertmanager gives up after 10 s. */
const SLACK_MS = 20_000;
const LOG = "redis-alertmanager";

/**
 * Has an alert fire as all others do, from the steward's figures to each person who gets alerts, and tells what became of it on
 * each way. Throws, naming the place, when it does not get as far as Alertmanager.
 *
 * @param passwordOf gives Alertmanager's, once it is known to run
 */
export async function testAlert(
  ctx: Context,
  passwordOf: () => string,
  signal: AbortSignal,
): Promise<Delivery[]> {
  const { topology, runtime, clock, report } = ctx;
  const doing = `sending a test alert of ${topology.name}`;
  const settings = topology.monitoring?.alertmanager ?? null;
  const alertmanager = new AlertmanagerApi(await urlOfRunning(ctx, "alertmanager"), passwordOf());
  const ways = settings === null ? [] : waysOf(settings);
  if (ways.length === 0)
    throw new VedetteError(`${doing}: nobody is to get alerts`, {
      next: "name somebody under monitoring.alertmanager in vedette.yaml, then vedette up",
    });
  if ((await runtime.companions.pending()).some(({ id }) => id === LOG))
    throw new VedetteError(`${doing}: Alertmanager does not know yet what vedette.yaml says of it`, {
      next: "vedette up",
    });
  const prometheus = await prometheusOf(ctx);
  if (!(await runtime.steward()).running)
    throw new VedetteError(`${doing}: there is no steward, whose figures alerts are made of`, {
      next: "vedette up",
    });
  const log = new LogReader(LOG, () => runtime.logFiles(LOG));
  await log.tail(0);
  const id = randomUUID();
  const deadlineMs = 2 * scrapeEveryMs(monitoringOf(topology)) + SLACK_MS;
  report(`sends a test alert to ${ways.map(({ name }) => name).join(", ")}: ${deadlineMs / 1000} s at most`);
  let before = await alertmanager.attempts();
  let arrived = false;
  const failures = new Map<string, Failure>();
  let deliveries: Delivery[] = [];
  const decided = async () => {
    const now = await alertmanager.attempts();
    arrived ||= await alertmanager.knows("id", id);
    if (!arrived) before = now; // what was handed over until now was something else
    for (const [way, failure] of undelivered(await log.fresh(), TEST_RECEIVER)) failures.set(way, failure);
    deliveries = deliveriesOf(ways, before, now, failures);
    return arrived && deliveries.every(({ state }) => state !== "open");
  };
  try {
    await runtime.store.write(TEST_ALERT, { id, until: clock.now() + deadlineMs });
    await until(decided, { deadlineMs, everyMs: 250, clock, signal });
    signal.throwIfAborted();
  } finally {
    await runtime.store.write(TEST_ALERT, null);
  }
  if (!arrived) throw await lostOnTheWay(doing, prometheus, id);
  return deliveries;
}

async function lostOnTheWay(doing: string, prometheus: PrometheusApi, id: string): Promise<VedetteError> {
  const fired = (await prometheus.alerts()).some(
    ({ name, labels }) => name === TEST_ALERT_NAME && labels["id"] === id,
  );
  return fired
    ? new VedetteError(`${doing}: it fires, and Prometheus could not tell Alertmanager`, {
        next: "vedette logs redis-prometheus says why",
      })
    : new VedetteError(`${doing}: Prometheus did not have it fire in time`, {
        next: "vedette status tells whether it can ask the steward; vedette up renews its rules",
      });
}
