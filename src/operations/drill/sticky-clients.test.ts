import { expect, it, onTestFinished } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { FakeRedis } from "../../../test/kit/fake-redis.ts";
import { systemClock, WHENEVER_MS, type Clock } from "../../clock.ts";
import { OPEN } from "../../redis/access.ts";
import { mapNodes } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { StickyClients } from "./sticky-clients.ts";

/** How long each of three clients waits after its first write got this reply: ms, the shortest first. */
async function pausesAfter(reply: string | Error): Promise<number[]> {
  const server = await FakeRedis.start((command) => (command === "SET" ? reply : "OK"));
  onTestFinished(() => server.stop());
  const topology = mapNodes(seedCluster().topology, (node) => ({ ...node, reach: server.address }));
  const pauses: number[] = [];
  const end = new AbortController();
  const sleep: Clock["sleep"] = (ms, signal) => {
    if (pauses.push(ms) === 3) end.abort();
    return systemClock.sleep(WHENEVER_MS, signal);
  };
  const ctx = { topology, clock: { ...systemClock, sleep }, access: OPEN } as Context;
  await new StickyClients(ctx, topology.redis.nodes[0], "key", 3).run(end.signal);
  return pauses.toSorted((a, b) => a - b);
}

it("all write as fast as they may where their writes are taken", async () => {
  expect(await pausesAfter("OK")).toEqual([5, 5, 5]);
});

it("one keeps that pace where they are refused, so that no moment as a second master is missed", async () => {
  expect(await pausesAfter(new Error("READONLY it is a replica"))).toEqual([5, 50, 50]);
});
