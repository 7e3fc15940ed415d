import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import { FakeRedis } from "../../../../test/support/fake-redis.ts";
import type { ObservingContext } from "../../../engine/context.ts";
import { NO_CREDENTIALS } from "../../../redis/access.ts";
import { parseSentinelEvent } from "../../../redis/sentinel-events.ts";
import { ShutdownSwitchovers } from "./shutdown-switchovers.ts";

const MASTER = "master mymaster 127.0.0.1 6379";
const REQUESTED = [
  "+new-epoch 7",
  `+try-failover ${MASTER}`,
  `+elected-leader ${MASTER}`,
  "+selected-slave slave 127.0.0.1:6381 127.0.0.1 6381 @ mymaster 127.0.0.1 6379",
];
const DETECTED = [`+sdown ${MASTER}`, `+odown ${MASTER} #quorum 2/2`, ...REQUESTED];

it.each([
  ["a running master requests it", true, "hosts", REQUESTED, "before"],
  ["the master has crashed and restarted", false, "hosts", REQUESTED, "after"],
  ["the Sentinels start it", false, "hosts", DETECTED, "before"],
  ["the runtime has no shutdown hook", false, "local", REQUESTED, "before"],
] as const)("if %s, a failover is planned: %s", async (_, expected, runtime, lines, runId) => {
  const server = await FakeRedis.start(() => `# Server\r\nrun_id:${runId}\r\n`);
  onTestFinished(() => server.stop());
  const { topology, snapshot } = buildDefaultCluster();
  for (const status of snapshot.nodes) status.runId = "before";
  const nodes = topology.redis.nodes.map((node) => ({ ...node, connectAddress: server.address }));
  const ctx = {
    topology: { ...topology, runtime, redis: { ...topology.redis, nodes } },
    access: NO_CREDENTIALS,
  };
  const shutdowns = new ShutdownSwitchovers(ctx as unknown as ObservingContext, () => snapshot);
  for (const [channel = "", ...rest] of lines.map((line) => line.split(" ")))
    await shutdowns.onEvent({
      sentinel: "redis-sentinel-1",
      at: 0,
      event: parseSentinelEvent(channel, rest.join(" ")),
    });
  expect([7, 8].map((epoch) => shutdowns.isPlanned(epoch))).toEqual([expected, false]);
});
