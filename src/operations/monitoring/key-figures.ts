import { explain } from "../../errors.ts";
import { promDuration, windowMs } from "../../render/rule-spans.ts";
import { measureRates, type Rates } from "./rates.ts";
import type { Context } from "../context.ts";
import { prometheusOf, type PrometheusApi, type Sample } from "./prometheus.ts";
import { companions } from "../../topology/companions.ts";

/** The figures that one looks at first. Null: not known. */
export interface KeyFigures {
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
  nodes: NodeFigures[];
}

export interface NodeFigures {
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
export async function keyFigures(ctx: Context): Promise<KeyFigures> {
  if (companions(ctx.topology).some(({ kind }) => kind === "prometheus")) {
    try {
      const figures = await fromPrometheus(ctx, await prometheusOf(ctx));
      // Between its first two scrapes it knows who is who, and no rate.
      if (figures.whole.commandsPerSecond !== null) return figures;
      ctx.report("Prometheus has no rates of this cluster yet: these figures are from the nodes");
    } catch (error) {
      ctx.report(`${explain(error)}; these figures are from the nodes`);
    }
  }
  return fromNodes(await measureRates(ctx));
}

async function fromPrometheus({ topology }: Context, api: PrometheusApi): Promise<KeyFigures> {
  // As the recording rules take it: with slow scrapes a minute would hold a single sample.
  const overMs = topology.monitoring === null ? 60_000 : windowMs(topology.monitoring, 60);
  const over = promDuration(overMs);
  const of = `cluster=${JSON.stringify(topology.name)}`;
  const data = `{job="redis", ${of}}`;
  const ask = (expr: string) => api.query(expr);
  const [role, commands, hit, input, output, memory, limit, lag, clients, all, hits, replicas, quorum] =
    await Promise.all([
      ask(`redis:is_master{${of}}`),
      ask(`redis:client_commands:rate1m{${of}}`),
      ask(`redis:keyspace_hits:ratio_rate5m{${of}}`),
      ask(`rate(redis_net_input_bytes_total${data}[${over}])`),
      ask(`rate(redis_net_output_bytes_total${data}[${over}])`),
      ask(`redis_memory_used_bytes${data}`),
      ask(`redis_memory_max_bytes${data}`),
      ask(`redis:replication_lag_bytes{${of}}`),
      ask(`redis_connected_clients${data}`),
      ask(`cluster:redis_client_commands:rate1m{${of}}`),
      ask(`cluster:redis_keyspace_hits:ratio_rate5m{${of}}`),
      ask(`redis_connected_slaves${data} and on (instance) redis:is_master{${of}} == 1`),
      ask(`max(redis_sentinel_master_ckquorum_status{job="redis-sentinel", ${of}})`),
    ]);
  const nodes = topology.redis.nodes.map(({ id }): NodeFigures => {
    const value = (samples: readonly Sample[]) => valueOf(samples, "instance", id);
    const isMaster = value(role);
    return {
      node: id,
      role: isMaster === null ? null : isMaster === 1 ? "master" : "replica",
      commandsPerSecond: value(commands),
      hitRatio: value(hit),
      inBytesPerSecond: value(input),
      outBytesPerSecond: value(output),
      memoryBytes: value(memory),
      maxMemoryBytes: value(limit),
      lagBytes: valueOf(lag, "replica", id),
      clients: value(clients),
    };
  });
  return {
    source: "prometheus",
    overSeconds: overMs / 1000,
    whole: {
      commandsPerSecond: all[0]?.value ?? null,
      hitRatio: hits[0]?.value ?? null,
      masters: nodes.filter((each) => each.role === "master").length,
      replicas: replicas[0]?.value ?? null,
      quorum: quorum[0]?.value === 1,
    },
    nodes,
  };
}

function valueOf(samples: readonly Sample[], label: string, id: string): number | null {
  const value = samples.find(({ labels }) => labels[label] === id)?.value;
  return value === undefined || Number.isNaN(value) ? null : value;
}

function fromNodes({ snapshot, seconds, rates }: Rates): KeyFigures {
  const nodes = snapshot.nodes.map((seen): NodeFigures => {
    const rate = rates.get(seen.node);
    return {
      node: seen.node,
      role: seen.role,
      commandsPerSecond: rate?.commands ?? null,
      hitRatio: ratio(rate?.hits, rate?.misses),
      inBytesPerSecond: rate?.input ?? null,
      outBytesPerSecond: rate?.output ?? null,
      memoryBytes: seen.memoryBytes,
      maxMemoryBytes: seen.maxMemoryBytes,
      lagBytes: seen.lagBytes,
      clients: seen.clients,
    };
  });
  const all = [...rates.values()];
  const sum = (of: "hits" | "misses") => all.reduce((total, rate) => total + rate[of], 0);
  const master = nodes.find((each) => each.role === "master");
  return {
    source: "nodes",
    overSeconds: seconds,
    whole: {
      // Of a replica one cannot tell what its clients sent from what its master did: the master's alone are certain.
      commandsPerSecond: master?.commandsPerSecond ?? null,
      hitRatio: ratio(sum("hits"), sum("misses")),
      masters: nodes.filter((each) => each.role === "master").length,
      replicas: snapshot.nodes.find((each) => each.node === master?.node)?.connectedReplicas ?? null,
      quorum: snapshot.quorum.ok,
    },
    nodes,
  };
}

function ratio(hits: number | undefined, misses: number | undefined): number | null {
  const all = (hits ?? 0) + (misses ?? 0);
  return all === 0 ? null : (hits ?? 0) / all;
}
