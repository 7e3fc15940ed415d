import { connect } from "../../../src/redis/connection.ts";
import { getConnectTarget } from "../../../src/config/topology.ts";
import { RecordingProxy } from "../faults/recording-proxy.ts";
import type { LiveCluster } from "../live-cluster.ts";

/**
 * Sends a `GET` to the first node through a recording TCP proxy, and returns the traffic that an eavesdropper
 * would see.
 */
export async function captureNodeTraffic({ topology, ctx }: LiveCluster): Promise<string> {
  const [node] = topology.redis.nodes;
  const proxy = await RecordingProxy.open(node.connectAddress);
  try {
    const redis = await connect({
      ...getConnectTarget(node),
      ...ctx.access,
      via: proxy.address,
      timeoutMs: 3_000,
    });
    await redis.call("GET", "confidential");
    redis.close();
    return proxy.traffic;
  } finally {
    proxy.close();
  }
}
