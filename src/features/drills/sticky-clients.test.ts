import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fakes/fake-redis.ts";
import { systemClock, MAX_TIMER_MS, type Clock } from "../../base/clock.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { mapNodes } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { FixedAddressWriters } from "./sticky-clients.ts";

/**
 * Returns how long each of three clients waits after its first write gets this reply, in ms, shortest first.
 */
async function measurePausesAfter(reply: string | Error): Promise<number[]> {
  const server = await FakeRedis.start((command) => (command === "SET" ? reply : "OK"));
  onTestFinished(() => server.stop());
  const topology = mapNodes(buildDefaultCluster().topology, (node) => ({
    ...node,
    connectAddress: server.address,
  }));
  const pauses: number[] = [];
  const controller = new AbortController();
  const sleep: Clock["sleep"] = (ms, signal) => {
    if (pauses.push(ms) === 3) controller.abort();
    return systemClock.sleep(MAX_TIMER_MS, signal);
  };
  const ctx = { topology, clock: { ...systemClock, sleep }, access: NO_CREDENTIALS } as Context;
  await new FixedAddressWriters(ctx, topology.redis.nodes[0], "key", 3).run(controller.signal);
  return pauses.toSorted((a, b) => a - b);
}

it("keeps all clients at the normal interval while writes are accepted", async () => {
  expect(await measurePausesAfter("OK")).toEqual([5, 5, 5]);
});

it("keeps one client at the normal interval while writes are rejected, so that split brain is not missed", async () => {
  expect(
    await measurePausesAfter(new Error("READONLY You can't write against a read only replica.")),
  ).toEqual([5, 50, 50]);
});
