import { describeError } from "../../base/errors.ts";
import { formatPromDuration, getPromqlRangeWindowMs } from "../../render/monitoring/rule-timing.ts";
import { measureCounterRates, type CounterRateMeasurement } from "./node-rates.ts";
import type { Context } from "../../engine/context.ts";
import { requirePrometheus, type PrometheusApi, type PrometheusSample } from "./prometheus-api.ts";
import { listAuxServices } from "../../config/aux-services.ts";

/** The most important metrics of a cluster. A null value is unknown. */
export interface ClusterMetricsSummary {
  source: "prometheus" | "nodes";
  /** The time window over which rates are computed. */
  windowSeconds: number;
  totals: {
    commandsPerSecond: number | null;
    /** The keyspace hit ratio, from 0 to 1. Also null if there were no lookups. */
    hitRatio: number | null;
    masters: number;
    /** Number of replicas connected to the master. */
    replicas: number | null;
    /** Whether enough Sentinels are reachable to authorize a failover. */
    quorum: boolean;
  };
  nodes: NodeMetricsSummary[];
}

export interface NodeMetricsSummary {
  node: string;
  role: "master" | "replica" | null;
  /**
   * Commands per second. Replicated commands are excluded if the source is Prometheus; direct measurements on
   * the nodes cannot separate them.
   */
  commandsPerSecond: number | null;
  hitRatio: number | null;
  inBytesPerSecond: number | null;
  outBytesPerSecond: number | null;
  memoryBytes: number | null;
  /** The `maxmemory` setting; 0 means no limit. */
  maxMemoryBytes: number | null;
  lagBytes: number | null;
  clients: number | null;
}

/**
 * Collects the key metrics from Prometheus if it is reachable and has data for this cluster, and otherwise
 * directly from the nodes.
 */
export async function collectMetricsSummary(ctx: Context): Promise<ClusterMetricsSummary> {
  if (listAuxServices(ctx.topology).some(({ kind }) => kind === "prometheus")) {
    try {
      const metrics = await queryPrometheusMetrics(ctx, await requirePrometheus(ctx));
      // Before its second scrape, Prometheus knows the roles but has no rates.
      if (metrics.totals.commandsPerSecond !== null) return metrics;
      ctx.report(
        "Prometheus has no rate data for this cluster yet; reading the metrics directly from the nodes",
      );
    } catch (error) {
      ctx.report(`${describeError(error)}; reading the metrics directly from the nodes`);
    }
  }
  return buildMetricsFromNodes(await measureCounterRates(ctx));
}

async function queryPrometheusMetrics(
  { topology }: Context,
  api: PrometheusApi,
): Promise<ClusterMetricsSummary> {
  // Use the same window as the recording rules. With a long scrape interval, one minute would contain a
  // single sample.
  const rateWindowMs =
    topology.monitoring === null ? 60_000 : getPromqlRangeWindowMs(topology.monitoring, 60);
  const rateWindow = formatPromDuration(rateWindowMs);
  const clusterMatcher = `cluster=${JSON.stringify(topology.name)}`;
  const redisSelector = `{job="redis", ${clusterMatcher}}`;
  const query = (expr: string) => api.query(expr);
  const [
    role,
    commands,
    hitRatios,
    input,
    output,
    memory,
    limit,
    lag,
    clients,
    clusterCommands,
    clusterHitRatio,
    replicas,
    quorum,
  ] = await Promise.all([
    query(`redis:is_master{${clusterMatcher}}`),
    query(`redis:client_commands:rate1m{${clusterMatcher}}`),
    query(`redis:keyspace_hits:ratio_rate5m{${clusterMatcher}}`),
    query(`rate(redis_net_input_bytes_total${redisSelector}[${rateWindow}])`),
    query(`rate(redis_net_output_bytes_total${redisSelector}[${rateWindow}])`),
    query(`redis_memory_used_bytes${redisSelector}`),
    query(`redis_memory_max_bytes${redisSelector}`),
    query(`redis:replication_lag_bytes{${clusterMatcher}}`),
    query(`redis_connected_clients${redisSelector}`),
    query(`cluster:redis_client_commands:rate1m{${clusterMatcher}}`),
    query(`cluster:redis_keyspace_hits:ratio_rate5m{${clusterMatcher}}`),
    query(`redis_connected_slaves${redisSelector} and on (instance) redis:is_master{${clusterMatcher}} == 1`),
    query(`max(redis_sentinel_master_ckquorum_status{job="redis-sentinel", ${clusterMatcher}})`),
  ]);
  const nodes = topology.redis.nodes.map(({ id }): NodeMetricsSummary => {
    const getValue = (samples: readonly PrometheusSample[]) => findSampleValue(samples, "instance", id);
    const isMaster = getValue(role);
    return {
      node: id,
      role: isMaster === null ? null : isMaster === 1 ? "master" : "replica",
      commandsPerSecond: getValue(commands),
      hitRatio: getValue(hitRatios),
      inBytesPerSecond: getValue(input),
      outBytesPerSecond: getValue(output),
      memoryBytes: getValue(memory),
      maxMemoryBytes: getValue(limit),
      lagBytes: findSampleValue(lag, "replica", id),
      clients: getValue(clients),
    };
  });
  return {
    source: "prometheus",
    windowSeconds: rateWindowMs / 1000,
    totals: {
      commandsPerSecond: clusterCommands[0]?.value ?? null,
      hitRatio: clusterHitRatio[0]?.value ?? null,
      masters: nodes.filter((each) => each.role === "master").length,
      replicas: replicas[0]?.value ?? null,
      quorum: quorum[0]?.value === 1,
    },
    nodes,
  };
}

function findSampleValue(samples: readonly PrometheusSample[], label: string, id: string): number | null {
  const value = samples.find(({ labels }) => labels[label] === id)?.value;
  return value === undefined || Number.isNaN(value) ? null : value;
}

function buildMetricsFromNodes({ snapshot, seconds, rates }: CounterRateMeasurement): ClusterMetricsSummary {
  const nodes = snapshot.nodes.map((status): NodeMetricsSummary => {
    const rate = rates.get(status.node);
    return {
      node: status.node,
      role: status.role,
      commandsPerSecond: rate?.commands ?? null,
      hitRatio: computeHitRatio(rate?.hits, rate?.misses),
      inBytesPerSecond: rate?.input ?? null,
      outBytesPerSecond: rate?.output ?? null,
      memoryBytes: status.memoryBytes,
      maxMemoryBytes: status.maxMemoryBytes,
      lagBytes: status.lagBytes,
      clients: status.clients,
    };
  });
  const allRates = [...rates.values()];
  const sum = (field: "hits" | "misses") => allRates.reduce((total, rate) => total + rate[field], 0);
  const master = nodes.find((each) => each.role === "master");
  return {
    source: "nodes",
    windowSeconds: seconds,
    totals: {
      // Count only the master's commands: on a replica, client commands cannot be separated from replicated
      // ones.
      commandsPerSecond: master?.commandsPerSecond ?? null,
      hitRatio: computeHitRatio(sum("hits"), sum("misses")),
      masters: nodes.filter((each) => each.role === "master").length,
      replicas: snapshot.nodes.find((each) => each.node === master?.node)?.connectedReplicas ?? null,
      quorum: snapshot.quorum.ok,
    },
    nodes,
  };
}

function computeHitRatio(hits: number | undefined, misses: number | undefined): number | null {
  const lookups = (hits ?? 0) + (misses ?? 0);
  return lookups === 0 ? null : (hits ?? 0) / lookups;
}
