import { connect } from "../src/redis/connection.ts";
import type { ManagedCluster } from "./managed-cluster.ts";

/**
 * Alternates SET and GET on one connection until `activity` settles. Returns the latency of each command in
 * ms.
 */
export async function measureLatencies(
  cluster: ManagedCluster,
  activity: Promise<unknown>,
): Promise<number[]> {
  const [node] = cluster.topology.redis.nodes;
  const redis = await connect({ host: node.host, port: node.port, timeoutMs: 10_000 });
  const samples: number[] = [];
  const finished = new AbortController();
  const done = activity.finally(() => finished.abort());
  try {
    for (let i = 0; !finished.signal.aborted; i++) {
      const startedAt = performance.now();
      await (i % 2 === 0
        ? redis.call("SET", `bench:latency:${i % 1000}`, String(i))
        : redis.call("GET", `bench:latency:${(i - 1) % 1000}`));
      samples.push(performance.now() - startedAt);
    }
    await done;
    return samples;
  } finally {
    redis.close();
  }
}

export function computeP99(values: readonly number[]): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.floor(sorted.length * 0.99)] ?? NaN;
}
