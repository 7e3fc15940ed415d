import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../../../test/support/fakes/fake-redis.ts";
import { systemClock } from "../../../base/clock.ts";
import { NO_CREDENTIALS } from "../../../redis/access.ts";
import { mapNodes } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import { requestFailover, startSentinelFailover } from "./request-failover.ts";

const { topology: defaultTopology, snapshot: observed } = buildDefaultCluster();

/** Starts a fake Sentinel that reports the observed master with the given flags. */
async function startFakeSentinel(flags: string | Error) {
  const { host, port } = observed.master!;
  const received: string[] = [];
  const server = await FakeRedis.start((_, [subcommand = ""]) => {
    received.push(subcommand);
    if (subcommand === "MASTER") return flags instanceof Error ? flags : ["flags", flags];
    return subcommand === "GET-MASTER-ADDR-BY-NAME" ? [host, String(port)] : "OK";
  });
  onTestFinished(() => server.stop());
  const topology = mapNodes(defaultTopology, (node) => ({ ...node, connectAddress: server.address }));
  return { ctx: { topology, clock: systemClock, access: NO_CREDENTIALS } as Context, asked: received };
}

it("does not request a failover if the Sentinel has since flagged the master as down", async () => {
  const { ctx, asked: received } = await startFakeSentinel("s_down,master");
  await expect(requestFailover(ctx, "redis-sentinel-1", observed)).rejects.toThrow(
    "has already marked the master as down",
  );
  expect(received).not.toContain("FAILOVER");
});

it("does not request a failover if SENTINEL MASTER fails, and reports the error", async () => {
  const { ctx, asked: received } = await startFakeSentinel(new Error("NOPERM permission denied"));
  await expect(requestFailover(ctx, "redis-sentinel-1", observed)).rejects.toThrow(
    "NOPERM permission denied",
  );
  expect(received).not.toContain("FAILOVER");
});

it("lets a switchover abort immediately before the failover request", async () => {
  const { ctx, asked: received } = await startFakeSentinel("master");
  const assertInTime = () => expect.unreachable("too late");
  const request = startSentinelFailover(ctx, "redis-sentinel-1", observed, { assertInTime });
  await expect(request).rejects.toThrow("too late");
  expect(received).toContain("MYID");
  expect(received).not.toContain("FAILOVER");
});
