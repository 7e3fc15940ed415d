import { substituteDashboardVariables } from "../../render/monitoring/dashboards/dashboard-catalog.ts";
import { OVERVIEW_DASHBOARD } from "../../render/monitoring/dashboards/overview-dashboard.ts";
import {
  createPanelQuery,
  createTimeSeriesPanel,
  type PanelDefinition,
} from "../../render/monitoring/dashboards/dashboard-model.ts";
import {
  buildCommandRateExpr,
  CLUSTER_PROMQL_MATCHER,
} from "../../render/monitoring/dashboards/dashboard-queries.ts";
import { formatPromDuration, getPromqlRangeWindowMs } from "../../render/monitoring/rule-timing.ts";
import type { Context } from "../../engine/context.ts";
import { requirePrometheus } from "./prometheus-api.ts";
import { HOUR_MS } from "../../base/units.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, RedisNode } from "../../config/topology.ts";
import {
  fetchNodeCounters,
  computeNodeCounterRates,
  type NodeCounters,
  type NodeCounterRates,
} from "./node-rates.ts";

/** One time series of a graph. */
export interface GraphSeries {
  name: string;
  /** Pairs of timestamp (Unix ms) and value. The value is NaN where data is missing. */
  points: [number, number][];
}

/** A dashboard panel with its data. */
export interface MetricGraph extends Pick<PanelDefinition, "title" | "description" | "unit" | "max"> {
  series: GraphSeries[];
}

const sumRatesByNode = (metric: string) =>
  `sum by (instance) (${buildCommandRateExpr(metric, CLUSTER_PROMQL_MATCHER)})`;

/** Grafana shows the latency by command on its node dashboard. This panel compares the nodes instead. */
const LATENCY_PANEL = createTimeSeriesPanel({
  title: "Command latency",
  description: "The average time that Redis takes to run a command, without network and queueing time.",
  unit: "s",
  queries: [
    createPanelQuery(
      `${sumRatesByNode("redis_commands_duration_seconds_total")} / (${sumRatesByNode("redis_commands_total")} > 0)`,
      "{{instance}}",
    ),
  ],
});

const PANELS = [...OVERVIEW_DASHBOARD.rows.flatMap(({ panels }) => panels), LATENCY_PANEL];

function requirePanel(title: string): PanelDefinition {
  const panel = PANELS.find((each) => each.title === title);
  if (panel === undefined) throw new Error(`the dashboard has no panel titled "${title}"`);
  return panel;
}

/**
 * Creates a graph from its series, with the description, unit and maximum of the dashboard panel that has
 * this title.
 */
export function createMetricGraph(title: string, seriesList: GraphSeries[]): MetricGraph {
  const { description, unit, max } = requirePanel(title);
  return { title, description, unit, series: seriesList, ...(max !== undefined && { max }) };
}

const STEPS_PER_GRAPH = 120;

/**
 * Fetches the graphs of the last `rangeMs` from Prometheus, using the dashboard's queries. Throws if Prometheus
 * is unreachable.
 */
export async function fetchPrometheusGraphs(ctx: Context, rangeMs: number): Promise<MetricGraph[]> {
  const api = await requirePrometheus(ctx);
  const { name: cluster, monitoring } = ctx.topology;
  const stepMs = rangeMs / STEPS_PER_GRAPH;
  // A rate window shorter than the step would skip the samples between two points.
  const windowMs = Math.max(stepMs, monitoring === null ? 60_000 : getPromqlRangeWindowMs(monitoring, 60));
  const interval = formatPromDuration(windowMs);
  const to = ctx.clock.now();
  const span = { fromMs: to - rangeMs, toMs: to, stepMs };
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

/**
 * Merges series with the same name. Prometheus splits a node's data into several series when another label
 * changes, for example after a failover.
 */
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

/** Substitutes label values for the placeholders in a Grafana legend template. */
function renderLegend(legend: string, labels: Record<string, string>): string {
  return legend.replaceAll(/\{\{(\w+)\}\}/g, (_, label: string) => labels[label] ?? "");
}

const SAMPLE_INTERVAL_MS = 15_000;

interface ClusterSample {
  /** Time of the sample (Unix ms). */
  at: number;
  nodes: { status: ReturnType<typeof pickGraphFields>; rates: NodeCounterRates | null }[];
}

/**
 * Extracts a node's values for one graph. Each key is the suffix of a series name; an empty key means that
 * the series is named after the node alone.
 */
type ValueExtractor = (
  node: ClusterSample["nodes"][number],
  isMaster: boolean,
) => Record<string, number | null>;

const KEY_COUNT_TITLE = "Keys per database";

/**
 * The most important graphs, keyed by the title of their dashboard panel. The master timeline is drawn
 * separately, from the history.
 */
const EXTRACTORS_BY_TITLE: Record<string, ValueExtractor> = {
  "Client commands per node": ({ rates }) => ({ "": rates?.commands ?? null }),
  "Command latency": ({ rates }) => ({ "": rates && rates.commandMicros / 1e6 / rates.commands }),
  "Hit rate": ({ rates }) => ({ "": rates && rates.hits / (rates.hits + rates.misses) }),
  "Connected clients": ({ status }) => ({ "": status.clients }),
  Memory: ({ status }) => ({ "": status.memoryBytes }),
  "Memory usage (% of maxmemory)": ({ status: { memoryBytes, maxMemoryBytes } }) =>
    maxMemoryBytes ? { "": (memoryBytes ?? NaN) / maxMemoryBytes } : {},
  [KEY_COUNT_TITLE]: ({ status }, isMaster) => (isMaster ? (status.keys ?? {}) : {}),
  "Network in": ({ rates }) => ({ "": rates?.input ?? null }),
  "Network out": ({ rates }) => ({ "": rates?.output ?? null }),
  "Replication lag in bytes": ({ status }) => (status.role === "replica" ? { "": status.lagBytes } : {}),
  "Evicted and expired keys": ({ rates }) => ({
    evicted: rates?.evicted ?? null,
    expired: rates?.expired ?? null,
  }),
};

export const GRAPH_TITLES = Object.keys(EXTRACTORS_BY_TITLE);

/**
 * Keeps the last hour of metrics in memory, for clusters without Prometheus. Stores a few numbers per node
 * for each snapshot.
 */
export class InMemoryMetrics {
  private samples: ClusterSample[] = [];
  private previousCounters = new Map<NodeId, { at: number; counters: NodeCounters | null }>();

  /** @param getSnapshot returns a snapshot, which may be a few seconds old */
  constructor(
    private readonly ctx: Context,
    private readonly getSnapshot: () => Promise<Snapshot>,
  ) {}

  /**
   * Samples the cluster periodically until `signal` aborts. It runs even without viewers, so that a user who
   * opens the graphs sees past data.
   */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await this.getSnapshot().then(
        (snapshot) => this.add(snapshot),
        () => {}, // a failure shows as a gap in the graphs, and the next sample may succeed
      );
      await this.ctx.clock.sleep(SAMPLE_INTERVAL_MS, signal);
    }
  }

  async add({ nodes, observedAt }: Snapshot): Promise<void> {
    const measureNode = async (node: RedisNode) => [node.id, await this.measureNodeRates(node)] as const;
    const rates = new Map(await Promise.all(this.ctx.topology.redis.nodes.map(measureNode)));
    // Also drop samples with future timestamps, which remain after the clock is set back.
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

  /** Returns a node's rates since the previous sample, or null unless the node replied both times. */
  private async measureNodeRates(node: RedisNode): Promise<NodeCounterRates | null> {
    const counters = await fetchNodeCounters(this.ctx, node);
    const at = this.ctx.clock.monotonic();
    const before = this.previousCounters.get(node.id);
    this.previousCounters.set(node.id, { at, counters });
    if (before?.counters == null || counters === null) return null;
    return computeNodeCounterRates(before.counters, counters, Math.max(0.001, (at - before.at) / 1000));
  }

  private buildSeries(title: string, extractValues: ValueExtractor): GraphSeries[] {
    const seriesByName = new Map<string, GraphSeries>();
    for (const { at, nodes } of this.samples) {
      for (const node of nodes) {
        const { role, node: id } = node.status;
        for (const [suffix, value] of Object.entries(extractValues(node, role === "master"))) {
          const name = title === KEY_COUNT_TITLE ? suffix : suffix === "" ? id : `${id} ${suffix}`;
          seriesByName.getOrInsert(name, { name, points: [] }).points.push([at, value ?? NaN]);
        }
      }
    }
    return [...seriesByName.values()];
  }
}

/**
 * Picks the fields of a node's status that are graphed. Keeping complete statuses for an hour would take
 * megabytes.
 */
function pickGraphFields({ node, role, clients, memoryBytes, maxMemoryBytes, keys, lagBytes }: RedisStatus) {
  return { node, role, clients, memoryBytes, maxMemoryBytes, keys, lagBytes };
}
