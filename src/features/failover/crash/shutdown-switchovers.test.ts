import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../../test/support/fakes/fake-redis.ts";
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

const isPlanned = async (shutdowns: ShutdownSwitchovers, epoch: number) =>
  "onRequest" in (await shutdowns.explain({ from: "redis-master", to: "redis-slave-1", epoch }));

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
    runtime: { control: null },
  };
  const shutdowns = new ShutdownSwitchovers(ctx as unknown as ObservingContext, () => snapshot);
  for (const [channel = "", ...rest] of lines.map((line) => line.split(" ")))
    shutdowns.onEvent({
      sentinel: "redis-sentinel-1",
      at: 0,
      event: parseSentinelEvent(channel, rest.join(" ")),
    });
  expect([await isPlanned(shutdowns, 7), await isPlanned(shutdowns, 8)]).toEqual([expected, false]);
});

it.each<[string, boolean, (string[] | null)[]]>([
  ["has marked it", true, [["7"]]],
  ["has begun to switch over", true, [["began.aa"], ["began.aa"]]],
  ["is rebooting", true, [null, null, ["7"]]],
  [
    "has marked another one",
    false,
    [
      ["6", "began.bb"],
      ["6", "began.bb"],
    ],
  ],
  ["never returns", false, []],
])("if the old master %s, a failover that nobody saw is planned: %s", async (_, expected, listings) => {
  const { topology, snapshot } = buildDefaultCluster();
  const list = async () =>
    listings.shift()?.map((name) => ({ name })) ?? Promise.reject(new Error("no route"));
  for (const status of snapshot.nodes) status.replId = "aa";
  let now = 0;
  const ctx = {
    topology: { ...topology, runtime: "hosts" },
    runtime: { control: {}, data: { list } },
    clock: { monotonic: () => now, sleep: async (ms: number) => void (now += ms) },
  };
  const shutdowns = new ShutdownSwitchovers(ctx as unknown as ObservingContext, () => snapshot);
  expect(await isPlanned(shutdowns, 7)).toBe(expected);
});
