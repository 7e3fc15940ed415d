import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import * as z from "zod";
import { VedetteError } from "../../errors.ts";
import { textWithin } from "../../runtimes/text-within.ts";
import { SEVERITIES } from "../../topology/alerts.ts";
import { companions, companionUrl } from "../../topology/companions.ts";
import type { Context } from "../context.ts";
import { jsonOrNull } from "../../runtimes/file-reads.ts";

/** How long Prometheus may take to answer: ms. */
const ASK_MS = 5_000;
/** At its port somebody else may listen: bytes. */
const MOST_ANSWERED = 32 * 1024 * 1024;

export interface Sample {
  labels: Record<string, string>;
  /** NaN and infinities come as they are. */
  value: number;
}

export interface FiringAlert {
  name: string;
  state: "pending" | "firing";
  labels: Record<string, string>;
  annotations: Record<string, string>;
  /** Wall clock ms since when its condition holds. */
  activeAt: number;
}

const Labels = z.record(z.string(), z.string());
const Point = z.tuple([z.number(), z.string()]);
const Answer = z.object({ status: z.string(), error: z.string().optional(), data: z.unknown() });
const Vector = z.object({
  resultType: z.literal("vector"),
  result: z.array(z.object({ metric: Labels, value: Point })),
});
const Matrix = z.object({
  resultType: z.literal("matrix"),
  result: z.array(z.object({ metric: Labels, values: z.array(Point) })),
});
const Alerts = z.object({
  alerts: z.array(
    z.object({
      labels: Labels,
      annotations: Labels,
      state: z.enum(["pending", "firing"]),
      activeAt: z.string(),
    }),
  ),
});

/** Questions to a Prometheus. Throws VedetteError when it does not answer, or not as it should. */
export class PrometheusApi {
  constructor(readonly url: string) {}

  /** The value of each series of an expression, at a moment (s) or now. */
  async query(expr: string, time?: number): Promise<Sample[]> {
    const at = time === undefined ? "" : `&time=${time}`;
    const { result } = await this.ask(`/api/v1/query?query=${encodeURIComponent(expr)}${at}`, Vector);
    return result.map(({ metric, value: [, text] }) => ({ labels: metric, value: numberOf(text) }));
  }

  /** The values of each series of an expression over a span: wall clock ms and value, NaN where it has none for a while. */
  async range(
    expr: string,
    { fromMs, toMs, stepMs }: { fromMs: number; toMs: number; stepMs: number },
  ): Promise<{ labels: Record<string, string>; points: [number, number][] }[]> {
    const span = `start=${fromMs / 1000}&end=${toMs / 1000}&step=${stepMs / 1000}`;
    const { result } = await this.ask(
      `/api/v1/query_range?query=${encodeURIComponent(expr)}&${span}`,
      Matrix,
    );
    return result.map(({ metric, values }) => {
      const known = new Map(values.map(([seconds, text]) => [Math.round(seconds * 1000), numberOf(text)]));
      const count = Math.floor((toMs - fromMs) / stepMs) + 1;
      const times = Array.from({ length: count }, (_, i) => Math.round(fromMs + i * stepMs));
      return { labels: metric, points: times.map((time) => [time, known.get(time) ?? NaN]) };
    });
  }

  async alerts(): Promise<FiringAlert[]> {
    const { alerts } = await this.ask("/api/v1/alerts", Alerts);
    return alerts.map(({ labels: { alertname = "", ...labels }, annotations, state, activeAt }) => ({
      name: alertname,
      state,
      labels,
      annotations,
      activeAt: Date.parse(activeAt),
    }));
  }

  private async ask<T>(path: string, shape: z.ZodType<T>): Promise<T> {
    const doing = `asking Prometheus at ${this.url}`;
    let page: { status: number; body: string };
    try {
      // Not by fetch: the console asks all the time, and that would take it 6 MB.
      const request = get(`${this.url}${path}`, { signal: AbortSignal.timeout(ASK_MS) });
      request.on("error", () => {}); // one that comes after the answer has begun ends the reading
      const [answer] = (await once(request, "response")) as [IncomingMessage];
      page = { status: answer.statusCode ?? 0, body: await textWithin(answer, MOST_ANSWERED) };
    } catch (cause) {
      throw new VedetteError(doing, {
        cause,
        next: "vedette ps tells whether it runs, vedette up starts it",
      });
    }
    if (page.status === 503)
      throw new VedetteError(`${doing}: it is still starting`, { next: "try again in a moment" });
    const answer = Answer.safeParse(jsonOrNull(page.body));
    const stranger = () =>
      new VedetteError(`${doing}: the server that answers there is not Prometheus`, {
        next: "vedette logs redis-prometheus tells whether it could listen there",
      });
    if (!answer.success) throw stranger();
    if (answer.data.status !== "success")
      throw new VedetteError(`${doing}: ${answer.data.error ?? "it refused"}`);
    const data = shape.safeParse(answer.data.data);
    if (!data.success) throw stranger();
    return data.data;
  }
}

function numberOf(text: string): number {
  if (text === "+Inf") return Infinity;
  return text === "-Inf" ? -Infinity : Number(text);
}

/** The Prometheus of this cluster, or a refusal that says how to have one. */
export async function prometheusOf(ctx: Context): Promise<PrometheusApi> {
  return new PrometheusApi(await urlOfRunning(ctx, "prometheus"));
}

/**
 * Where a companion answers. What does so while ours does not run is somebody else's, and knows nothing of this cluster, or of
 * another one of the same name.
 */
export async function urlOfRunning(
  { topology, runtime }: Context,
  kind: "prometheus" | "alertmanager",
): Promise<string> {
  const name = kind === "prometheus" ? "Prometheus" : "Alertmanager";
  const doing = `asking the ${name} of ${topology.name}`;
  const found = companions(topology).find((each) => each.kind === kind);
  if (found === undefined) {
    const off = topology.monitoring === null ? "monitoring" : `monitoring.${kind}`;
    throw new VedetteError(`${doing}: it has none`, {
      next: `${off} is off in vedette.yaml: switch it on and type vedette up`,
    });
  }
  const seen = (await runtime.companions.inspect()).find(({ node }) => node === found.id);
  if (seen?.pid != null) return companionUrl(found);
  const why = seen?.missing ?? seen?.blocked ?? seen?.reason ?? null;
  throw new VedetteError(`${doing}: it does not run${why === null ? "" : `: ${why}`}`, {
    next: seen?.blocked == null ? "vedette up" : "vedette status has the keys that give it another port",
  });
}

/** The alerts of this cluster, the gravest first and then the oldest. */
export async function clusterAlerts(ctx: Context): Promise<FiringAlert[]> {
  const all = await (await prometheusOf(ctx)).alerts();
  return all
    .filter(({ labels }) => labels["cluster"] === ctx.topology.name)
    .toSorted((a, b) => weight(a) - weight(b) || a.activeAt - b.activeAt);
}

function weight({ labels }: FiringAlert): number {
  const at = SEVERITIES.findIndex((each) => each === labels["severity"]);
  return at === -1 ? SEVERITIES.length : at;
}

export function alertsJson(cluster: string, alerts: readonly FiringAlert[], now: number) {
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
