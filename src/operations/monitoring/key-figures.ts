import { describeError } from "../../errors.ts";
import { formatPromDuration, getRuleWindowMs } from "../../render/rule-spans.ts";
import { measureRates, type RateMeasurement } from "./rates.ts";
import type { Context } from "../context.ts";
import { requirePrometheus, type PrometheusApi, type PrometheusSample } from "./prometheus.ts";
import { listAuxServices } from "../../topology/companions.ts";

/** The figures that one looks at first. Null: not known. */
export interface KeyMetrics {
  source: "prometheus" | "nodes";
  /** The span over which rates are taken: seconds. */
  overSeconds: number;
  whole: {
    commandsPerSecond: number | null;
    /** 0 to 1; null also while nothing is looked up. */
    hitRatio: number | null;
    masters: number;
    /** Replicas that the master lists. */
    replicas: number | null;
    /** Whether a failover could be agreed on. */
    quorum: boolean;
  };
  nodes: NodeKeyMetrics[];
}

export interface NodeKeyMetrics {
  node: string;
  role: "master" | "replica" | null;
  /** Without what came over the replication link; of the nodes alone that cannot be told, and it is left in. */
  commandsPerSecond: number | null;
  hitRatio: number | null;
  inBytesPerSecond: number | null;
  outBytesPerSecond: number | null;
  memoryBytes: number | null;
  /** 0: no limit. */
  maxMemoryBytes: number | null;
  lagBytes: number | null;
  clients: number | null;
}

/** From Prometheus when it answers and has figures of this cluster, else straight from the nodes. */
export async function collectKeyMetrics(ctx: Context): Promise<KeyMetrics> {
  if (listAuxServices(ctx.topology).some(({ kind }) => kind === "prometheus")) {
    try {
      const metrics = await queryPrometheusMetrics(ctx, await requirePrometheus(ctx));
      // Between its first two scrapes it knows who is who, and no rate.
      if (metrics.whole.commandsPerSecond !== null) return metrics;
      ctx.report("Prometheus has no rates of this cluster yet: these figures are from the nodes");
    } catch (error) {
      ctx.report(`${describeError(error)}; these figures are from the nodes`);
    }
  }
  return buildMetricsFromNodes(await measureRates(ctx));
}

async function queryPrometheusMetrics({ topology }: Context, api: PrometheusApi): Promise<KeyMetrics> {
  // As the recording rules take it: with slow scrapes a minute would hold a single sample.
  const rateWindowMs = topology.monitoring === null ? 60_000 : getRuleWindowMs(topology.monitoring, 60);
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
  const nodes = topology.redis.nodes.map(({ id }): NodeKeyMetrics => {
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
    overSeconds: rateWindowMs / 1000,
    whole: {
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

function buildMetricsFromNodes({ snapshot, seconds, rates }: RateMeasurement): KeyMetrics {
  const nodes = snapshot.nodes.map((status): NodeKeyMetrics => {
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
    overSeconds: seconds,
    whole: {
      // Of a replica one cannot tell what its clients sent from what its master did: the master's alone are certain.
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
