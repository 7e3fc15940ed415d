import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import * as z from "zod";
import type { JsonHeader } from "../../base/json-header.ts";
import { VedetteError } from "../../base/errors.ts";
import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  setting,
  START_PROCESSES,
  vedette,
  type Advice,
} from "../../base/remedy.ts";
import { readBoundedText } from "../../base/bounded-text.ts";
import { ALERT_SEVERITIES } from "../../config/settings/alert-defaults.ts";
import { listLocalAuxServices, getMonitoringUrl } from "../../config/aux-services.ts";
import { formatLocalHostSuffix, type RuntimeKind } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { tryParseJson } from "../../base/file-reads.ts";
import { inspectAuxServices } from "../../runtimes/interface/aux-service-host.ts";

const REQUEST_TIMEOUT_MS = 5_000;
/** Limits the response size, because another program may be listening on the Prometheus port. */
const MAX_RESPONSE_BYTES = 32 * 1024 * 1024;

export interface PrometheusSample {
  labels: Record<string, string>;
  /** The sample value, which may be NaN or infinite. */
  value: number;
}

export interface ActiveAlert {
  name: string;
  state: "pending" | "firing";
  labels: Record<string, string>;
  annotations: Record<string, string>;
  /** When the alert's condition became true (Unix ms). */
  activeAt: number;
}

const labelsSchema = z.record(z.string(), z.string());
const pointSchema = z.tuple([z.number(), z.string()]);
const responseSchema = z.object({ status: z.string(), error: z.string().optional(), data: z.unknown() });
const vectorSchema = z.object({
  resultType: z.literal("vector"),
  result: z.array(z.object({ metric: labelsSchema, value: pointSchema })),
});
const matrixSchema = z.object({
  resultType: z.literal("matrix"),
  result: z.array(z.object({ metric: labelsSchema, values: z.array(pointSchema) })),
});
const alertsSchema = z.object({
  alerts: z.array(
    z.object({
      labels: labelsSchema,
      annotations: labelsSchema,
      state: z.enum(["pending", "firing"]),
      activeAt: z.string(),
    }),
  ),
});

/**
 * A client for the Prometheus HTTP API. Its methods throw `VedetteError` if Prometheus is unreachable or
 * returns an invalid response.
 */
export class PrometheusApi {
  constructor(readonly url: string) {}

  /**
   * Runs an instant query and returns the value of each series.
   * @param time the evaluation time in Unix seconds; defaults to the current time
   */
  async query(expr: string, time?: number): Promise<PrometheusSample[]> {
    const timeParam = time === undefined ? "" : `&time=${time}`;
    const { result } = await this.request(
      `/api/v1/query?query=${encodeURIComponent(expr)}${timeParam}`,
      vectorSchema,
    );
    return result.map(({ metric, value: [, text] }) => ({ labels: metric, value: parseSampleValue(text) }));
  }

  /**
   * Runs a range query. Each series has one point per step: a timestamp (Unix ms) and a value, which is NaN
   * where data is missing.
   */
  async queryRange(
    expr: string,
    { fromMs, toMs, stepMs }: { fromMs: number; toMs: number; stepMs: number },
  ): Promise<{ labels: Record<string, string>; points: [number, number][] }[]> {
    const rangeParams = `start=${fromMs / 1000}&end=${toMs / 1000}&step=${stepMs / 1000}`;
    const { result } = await this.request(
      `/api/v1/query_range?query=${encodeURIComponent(expr)}&${rangeParams}`,
      matrixSchema,
    );
    return result.map(({ metric, values }) => {
      const valueByTime = new Map(
        values.map(([seconds, text]) => [Math.round(seconds * 1000), parseSampleValue(text)]),
      );
      const count = Math.floor((toMs - fromMs) / stepMs) + 1;
      const times = Array.from({ length: count }, (_, i) => Math.round(fromMs + i * stepMs));
      return { labels: metric, points: times.map((time) => [time, valueByTime.get(time) ?? NaN]) };
    });
  }

  async fetchAlerts(): Promise<ActiveAlert[]> {
    const { alerts } = await this.request("/api/v1/alerts", alertsSchema);
    return alerts.map(({ labels: { alertname = "", ...labels }, annotations, state, activeAt }) => ({
      name: alertname,
      state,
      labels,
      annotations,
      activeAt: Date.parse(activeAt),
    }));
  }

  private async request<T>(path: string, schema: z.ZodType<T>): Promise<T> {
    const action = `querying Prometheus at ${this.url}`;
    let page: { status: number; body: string };
    try {
      // Avoid `fetch`: the console polls continuously, and `fetch` would add 6 MB to its memory use.
      const request = get(`${this.url}${path}`, { signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) });
      request.on("error", () => {}); // an error after the response has started also fails the body read
      const [response] = (await once(request, "response")) as [IncomingMessage];
      page = { status: response.statusCode ?? 0, body: await readBoundedText(response, MAX_RESPONSE_BYTES) };
    } catch (cause) {
      throw new VedetteError(action, {
        cause,
        next: advise`run ${vedette`status`} to check whether Prometheus is running, and ${vedette`up`} to start it`,
      });
    }
    if (page.status === 503)
      throw new VedetteError(`${action}: Prometheus is still starting`, { next: "try again in a moment" });
    const envelope = responseSchema.safeParse(tryParseJson(page.body));
    const createNotPrometheusError = () =>
      new VedetteError(`${action}: the server at this address is not Prometheus`, {
        next: advise`run ${vedette`logs redis-prometheus`} to check whether Prometheus could listen on this port`,
      });
    if (!envelope.success) throw createNotPrometheusError();
    if (envelope.data.status !== "success")
      throw new VedetteError(`${action}: ${envelope.data.error ?? "the request was rejected"}`);
    const data = schema.safeParse(envelope.data.data);
    if (!data.success) throw createNotPrometheusError();
    return data.data;
  }
}

function parseSampleValue(text: string): number {
  if (text === "+Inf") return Infinity;
  return text === "-Inf" ? -Infinity : Number(text);
}

/**
 * Returns a client for the cluster's Prometheus.
 * @throws {VedetteError} if Prometheus is disabled or not running; the error explains how to start it
 */
export async function requirePrometheus(ctx: Context): Promise<PrometheusApi> {
  return new PrometheusApi(await requireMonitoringServiceUrl(ctx, "prometheus"));
}

/**
 * Returns the URL of the cluster's Prometheus or Alertmanager. On plain hosts, this is the one on this host.
 *
 * @throws {VedetteError} if the service is disabled or not running. Any server on its port is then a foreign
 *   one, with no data on this cluster or with data on another cluster of the same name.
 */
export async function requireMonitoringServiceUrl(
  { topology, runtime }: Context,
  kind: "prometheus" | "alertmanager",
): Promise<string> {
  const name = kind === "prometheus" ? "Prometheus" : "Alertmanager";
  const action = `querying ${name} for cluster ${topology.name}${formatLocalHostSuffix(topology)}`;
  const service = listLocalAuxServices(topology).find((each) => each.kind === kind);
  if (service === undefined) {
    const component =
      kind === "prometheus" ? setting("monitoring.prometheus") : setting("monitoring.alertmanager");
    const enableAdvice = advise`enable ${topology.monitoring === null ? setting("monitoring") : component} in ${CONFIG_FILE}, then run ${APPLY_CONFIG}`;
    const advice: Record<RuntimeKind, Advice> = {
      local: enableAdvice,
      docker: enableAdvice,
      hosts: advise`use your own ${name}, for which ${vedette`render`} writes the configuration; or ${enableAdvice}`,
      kubernetes: advise`use your own ${name}, because Vedette does not deploy one on Kubernetes; ${setting("monitoring", "on")} creates the objects that your monitoring stack needs`,
    };
    throw new VedetteError(`${action}: ${name} is not enabled`, { next: advice[topology.runtime] });
  }
  const status = (await inspectAuxServices(runtime.auxServices)).find(({ node }) => node === service.id);
  if (status?.pid != null) return getMonitoringUrl(service);
  const reason = status?.unavailableReason ?? status?.portConflict ?? status?.reason ?? null;
  throw new VedetteError(`${action}: ${name} is not running${reason === null ? "" : `: ${reason}`}`, {
    next:
      status?.portConflict == null
        ? advise`run ${START_PROCESSES}`
        : advise`run ${vedette`status`} to see which configuration keys change the port`,
  });
}

/** Fetches the active alerts of this cluster, sorted by severity and then oldest first. */
export async function fetchClusterAlerts(ctx: Context): Promise<ActiveAlert[]> {
  const alerts = await (await requirePrometheus(ctx)).fetchAlerts();
  return alerts
    .filter(({ labels }) => labels["cluster"] === ctx.topology.name)
    .toSorted((a, b) => getSeverityRank(a) - getSeverityRank(b) || a.activeAt - b.activeAt);
}

function getSeverityRank({ labels }: ActiveAlert): number {
  const index = ALERT_SEVERITIES.findIndex((each) => each === labels["severity"]);
  return index === -1 ? ALERT_SEVERITIES.length : index;
}

/** The output of `vedette alerts --json`. */
export interface AlertsJson extends JsonHeader {
  observedAt: string;
  /** The active [alerts](docs/reference/alerts.md). The most severe ones come first. */
  alerts: {
    name: string;
    state: ActiveAlert["state"];
    /** `critical`, `warning` or `info`. */
    severity: string | null;
    /** The Prometheus labels. */
    labels: Record<string, string>;
    summary: string;
    /** The path or URL of the runbook. */
    runbook: string | null;
    /** When the alert's condition became true. */
    activeAt: string;
  }[];
}

/** Returns the active alerts in the form for `--json`. */
export function toAlertsJson(cluster: string, alerts: readonly ActiveAlert[], now: number): AlertsJson {
  return {
    schema: 1,
    cluster,
    observedAt: new Date(now).toISOString(),
    alerts: alerts.map(({ name, state, labels, annotations, activeAt }) => ({
      name,
      state,
      severity: labels["severity"] ?? null,
      labels,
      summary: annotations["summary"] ?? "",
      runbook: annotations["runbook_url"] ?? null,
      activeAt: new Date(activeAt).toISOString(),
    })),
  };
}
