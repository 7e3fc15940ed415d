import { substituteDashboardVariables } from "../../render/dashboards/catalog.ts";
import { OVERVIEW_DASHBOARD } from "../../render/dashboards/overview.ts";
import type { PanelDefinition } from "../../render/dashboards/panel.ts";
import { formatPromDuration, getRuleWindowMs } from "../../render/rule-spans.ts";
import type { Context } from "../context.ts";
import { requirePrometheus } from "./prometheus.ts";
import { HOUR_MS } from "../../topology/units.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, RedisNode } from "../../topology/model.ts";
import { fetchNodeCounters, computeNodeRates, type NodeCounters, type NodeRates } from "./rates.ts";

/** One line of a graph. */
export interface GraphSeries {
  name: string;
  /** Wall clock ms, and the value then; NaN where there was none. */
  points: [number, number][];
}

/** A panel of the dashboards with its figures. */
export interface MetricGraph extends Pick<PanelDefinition, "title" | "description" | "unit" | "max"> {
  series: GraphSeries[];
}

const PANELS = OVERVIEW_DASHBOARD.rows.flatMap(({ panels }) => panels);

function requirePanel(title: string): PanelDefinition {
  const panel = PANELS.find((each) => each.title === title);
  if (panel === undefined) throw new Error(`the dashboard has no panel ${title}`);
  return panel;
}

export function createMetricGraph(title: string, seriesList: GraphSeries[]): MetricGraph {
  const { description, unit, max } = requirePanel(title);
  return { title, description, unit, series: seriesList, ...(max !== undefined && { max }) };
}

const STEP_MS = 30_000;

/** The last hour as Prometheus knows it, asked as the dashboards do. Throws when it does not answer. */
export async function fetchPrometheusGraphs(ctx: Context): Promise<MetricGraph[]> {
  const api = await requirePrometheus(ctx);
  const { name: cluster, monitoring } = ctx.topology;
  const interval = formatPromDuration(monitoring === null ? 60_000 : getRuleWindowMs(monitoring, 60));
  const to = ctx.clock.now();
  const span = { fromMs: to - HOUR_MS, toMs: to, stepMs: STEP_MS };
  return Promise.all(
    GRAPH_TITLES.map(async (title) => {
      const seriesList = requirePanel(title).queries.map(async ({ expr, legend = "" }) => {
        const results = await api.queryRange(
          substituteDashboardVariables(expr, { cluster, node: ".+", interval }),
          span,
        );
        return results.map(({ labels, points }) => ({ name: renderLegend(legend, labels), points }));
      });
      return createMetricGraph(title, mergeSeriesByName((await Promise.all(seriesList)).flat()));
    }),
  );
}

/** The line of one node is several series where another label has changed, as when the master moves. */
function mergeSeriesByName(seriesList: readonly GraphSeries[]): GraphSeries[] {
  const byName = new Map<string, GraphSeries>();
  for (const series of seriesList) {
    const existing = byName.get(series.name)?.points;
    const points = series.points.map(([at, value], i): [number, number] => [
      at,
      Number.isNaN(value) ? (existing?.[i]?.[1] ?? NaN) : value,
    ]);
    byName.set(series.name, { name: series.name, points });
  }
  return [...byName.values()];
}

/** A legend as Grafana writes it: `{{instance}} evicted`. */
function renderLegend(legend: string, labels: Record<string, string>): string {
  return legend.replaceAll(/\{\{(\w+)\}\}/g, (_, label: string) => labels[label] ?? "");
}

const SAMPLE_INTERVAL_MS = 15_000;

interface ClusterSample {
  /** Wall clock ms. */
  at: number;
  nodes: { status: ReturnType<typeof pickGraphFields>; rates: NodeRates | null }[];
}

/** By the last part of a line's name; "": the node's name says it. */
type ValueExtractor = (
  node: ClusterSample["nodes"][number],
  isMaster: boolean,
) => Record<string, number | null>;

/** The values that are looked at first, by the titles of the dashboard's own panels; who is master is drawn by the history. */
const EXTRACTORS_BY_TITLE: Record<string, ValueExtractor> = {
  "Connected clients": ({ status }) => ({ "": status.clients }),
  "Commands of clients, per node": ({ rates }) => ({ "": rates?.commands ?? null }),
  Memory: ({ status }) => ({ "": status.memoryBytes }),
  "Memory of maxmemory": ({ status: { memoryBytes, maxMemoryBytes } }) =>
    maxMemoryBytes ? { "": (memoryBytes ?? NaN) / maxMemoryBytes } : {},
  "Keys per database": ({ status }, isMaster) => (isMaster ? (status.keys ?? {}) : {}),
  "Network in": ({ rates }) => ({ "": rates?.input ?? null }),
  "Network out": ({ rates }) => ({ "": rates?.output ?? null }),
  "Replication lag in bytes": ({ status }) => (status.role === "replica" ? { "": status.lagBytes } : {}),
  "Evicted and expired keys": ({ rates }) => ({
    evicted: rates?.evicted ?? null,
    expired: rates?.expired ?? null,
  }),
};

export const GRAPH_TITLES = Object.keys(EXTRACTORS_BY_TITLE);

/** The figures of the last hour where no Prometheus keeps them: some numbers a node, each time somebody adds a look. */
export class InMemoryMetrics {
  private samples: ClusterSample[] = [];
  private previousCounters = new Map<NodeId, { at: number; counters: NodeCounters | null }>();

  /** @param look one of a few seconds ago does as well */
  constructor(
    private readonly ctx: Context,
    private readonly getSnapshot: () => Promise<Snapshot>,
  ) {}

  /** Looks now and then until `signal` aborts, whether somebody watches or not: who comes wants to see what was. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.getSnapshot().then(
        (snapshot) => this.add(snapshot),
        () => {}, // a hole in the lines says it, and the next look may succeed
      );
      await this.ctx.clock.sleep(SAMPLE_INTERVAL_MS, signal);
    }
  }

  async add({ nodes, observedAt }: Snapshot): Promise<void> {
    const measureNode = async (node: RedisNode) => [node.id, await this.measureNodeRates(node)] as const;
    const rates = new Map(await Promise.all(this.ctx.topology.redis.nodes.map(measureNode)));
    // A clock that was set back leaves moments behind that seem to be yet to come.
    const retained = this.samples.filter(({ at }) => at > observedAt - HOUR_MS && at < observedAt);
    this.samples = [
      ...retained,
      {
        at: observedAt,
        nodes: nodes.map((status) => ({
          status: pickGraphFields(status),
          rates: rates.get(status.node) ?? null,
        })),
      },
    ];
  }

  getGraphs(): MetricGraph[] {
    return Object.entries(EXTRACTORS_BY_TITLE).map(([title, values]) =>
      createMetricGraph(title, this.buildSeries(title, values)),
    );
  }

  /** Since the look before; null unless it has answered both times. */
  private async measureNodeRates(node: RedisNode): Promise<NodeRates | null> {
    const counters = await fetchNodeCounters(this.ctx, node);
    const at = this.ctx.clock.monotonic();
    const before = this.previousCounters.get(node.id);
    this.previousCounters.set(node.id, { at, counters });
    if (before?.counters == null || counters === null) return null;
    return computeNodeRates(before.counters, counters, Math.max(0.001, (at - before.at) / 1000));
  }

  private buildSeries(title: string, extractValues: ValueExtractor): GraphSeries[] {
    const seriesByName = new Map<string, GraphSeries>();
    for (const { at, nodes } of this.samples) {
      for (const node of nodes) {
        const { role, node: id } = node.status;
        for (const [suffix, value] of Object.entries(extractValues(node, role === "master"))) {
          const name = title === "Keys per database" ? suffix : suffix === "" ? id : `${id} ${suffix}`;
          const series = seriesByName.get(name) ?? { name, points: [] };
          seriesByName.set(name, series);
          series.points.push([at, value ?? NaN]);
        }
      }
    }
    return [...seriesByName.values()];
  }
}

/** Of a look, what is drawn: all of it would take megabytes by the end of the hour. */
function pickGraphFields({ node, role, clients, memoryBytes, maxMemoryBytes, keys, lagBytes }: RedisStatus) {
  return { node, role, clients, memoryBytes, maxMemoryBytes, keys, lagBytes };
}
