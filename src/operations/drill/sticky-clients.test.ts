import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/kit/cluster.ts";
import { FakeRedis } from "../../../test/kit/fake-redis.ts";
import { systemClock, MAX_TIMER_MS, type Clock } from "../../clock.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { mapNodes } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { StickyClients } from "./sticky-clients.ts";

/** How long each of three clients waits after its first write got this reply: ms, the shortest first. */
async function measurePausesAfter(reply: string | Error): Promise<number[]> {
  const server = await FakeRedis.start((command) => (command === "SET" ? reply : "OK"));
  onTestFinished(() => server.stop());
  const topology = mapNodes(buildDefaultCluster().topology, (node) => ({ ...node, reach: server.address }));
  const pauses: number[] = [];
  const controller = new AbortController();
  const sleep: Clock["sleep"] = (ms, signal) => {
    if (pauses.push(ms) === 3) controller.abort();
    return systemClock.sleep(MAX_TIMER_MS, signal);
  };
  const ctx = { topology, clock: { ...systemClock, sleep }, access: NO_CREDENTIALS } as Context;
  await new StickyClients(ctx, topology.redis.nodes[0], "key", 3).run(controller.signal);
  return pauses.toSorted((a, b) => a - b);
}

it("all write as fast as they may where their writes are taken", async () => {
  expect(await measurePausesAfter("OK")).toEqual([5, 5, 5]);
});

it("one keeps that pace where they are refused, so that no moment as a second master is missed", async () => {
  expect(await measurePausesAfter(new Error("READONLY it is a replica"))).toEqual([5, 50, 50]);
});
