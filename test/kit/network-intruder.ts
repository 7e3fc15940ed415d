import { connect } from "../../src/redis/client.ts";
import { dial } from "../../src/topology/model.ts";
import { Detour } from "./detour.ts";
import type { LiveCluster } from "./live-cluster.ts";

/** The traffic that somebody between us and a node reads while we ask it for a value. */
export async function tapped({ topology, ctx }: LiveCluster): Promise<string> {
  const [node] = topology.redis.nodes;
  const detour = await Detour.open(node.reach);
  try {
    const redis = await connect({ ...dial(node), ...ctx.access, via: detour.address, deadlineMs: 3_000 });
    await redis.call("GET", "confidential");
    redis.close();
    return detour.heard;
  } finally {
    detour.close();
  }
}
