import type { Delivery } from "../../operations/monitoring/deliveries.ts";
import type { FiringAlert } from "../../operations/monitoring/prometheus.ts";
import type { Colours } from "./colours.ts";
import { age } from "./text.ts";
import { WIDTH, wrap } from "./table.ts";

const INDENT = " ".repeat(10);

/** `vedette alerts`: what fires and what is about to, each with what it means and where to read on. */
export function printAlerts(alerts: readonly FiringAlert[], now: number, colours: Colours): string {
  if (alerts.length === 0) return colours.green("no alert fires");
  return alerts.flatMap((alert) => lines(alert, now, colours)).join("\n");
}

function lines(alert: FiringAlert, now: number, colours: Colours): string[] {
  const { name, state, annotations, activeAt } = alert;
  const since = age(now - activeAt);
  // Most of these never fire: each start of a cluster, and each move of its master, is a moment without one.
  if (state === "pending") return [colours.dim(`pending   ${name}  fires if this lasts (${since} so far)`)];
  return [
    `${mark(alert, colours)}  ${colours.bold(name)}  ${annotations["summary"] ?? ""} (for ${since})`,
    ...wrap(annotations["description"] ?? "", WIDTH - INDENT.length).map((line) => `${INDENT}${line}`),
    `${INDENT}${colours.dim(annotations["runbook_url"] ?? "")}`,
  ];
}

function mark({ labels }: FiringAlert, colours: Colours): string {
  const severity = (labels["severity"] ?? "unknown").padEnd(8);
  if (labels["severity"] === "critical") return colours.red(severity);
  return labels["severity"] === "warning" ? colours.yellow(severity) : colours.cyan(severity);
}

/** `vedette alerts --test`: whom it reached, and why not the others. */
export function printDeliveries(deliveries: readonly Delivery[], colours: Colours): string {
  const lines = deliveries.map(({ name, state, why }) =>
    state === "delivered"
      ? `${colours.green("delivered")}      ${name}`
      : `${colours.red("not delivered")}  ${name}: ${why ?? LATE}`,
  );
  const [first] = deliveries.filter(({ state }) => state !== "delivered");
  const next = "correct monitoring.alertmanager in vedette.yaml, type vedette up, and try again";
  return [...lines, ...(first === undefined ? [] : [next])].join("\n");
}

const LATE = "no answer in time; vedette logs redis-alertmanager may tell more";
