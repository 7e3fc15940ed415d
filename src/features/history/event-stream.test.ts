import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { afterEach, beforeEach, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { SentinelNode, Topology } from "../../config/topology.ts";
import { createContext } from "../../engine/context.ts";
import { ClusterEventStream } from "./event-stream.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";

let redis: FakeRedis;
beforeEach(async () => {
  redis = await FakeRedis.start(() => "OK");
});
afterEach(() => redis.stop());

it("closes all subscriptions when one log cannot be read, so that the command can exit", async () => {
  const { topology } = buildDefaultCluster();
  const pointAtFakeRedis = (node: SentinelNode): SentinelNode => ({
    ...node,
    ...redis.address,
    connectAddress: redis.address,
  });
  const [first, ...others] = topology.sentinel.nodes;
  const sentinel = {
    ...topology.sentinel,
    nodes: [pointAtFakeRedis(first), ...others.map(pointAtFakeRedis)],
  };
  const logFiles = async (id: string) => {
    if (id !== first.id) return [];
    await expect.poll(() => redis.subscriberCount).toBe(sentinel.nodes.length);
    throw new Error("the engine is away");
  };
  const runtime = createFakeRuntime({ logs: { listFiles: logFiles }, store: createMemoryStore() });
  const ctx = createContext({ ...topology, sentinel } as Topology, runtime, NO_SECRETS);
  await expect(new ClusterEventStream(ctx).follow(new AbortController().signal, () => {})).rejects.toThrow(
    "away",
  );
  await expect.poll(() => redis.subscriberCount).toBe(0);
});
