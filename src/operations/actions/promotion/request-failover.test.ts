import { expect, it, onTestFinished } from "vitest";
import { seedCluster } from "../../../../test/kit/cluster.ts";
import { FakeRedis } from "../../../../test/kit/fake-redis.ts";
import { systemClock } from "../../../clock.ts";
import { OPEN } from "../../../redis/access.ts";
import { mapNodes } from "../../../topology/model.ts";
import type { Context } from "../../context.ts";
import { requestFailover } from "./request-failover.ts";

const { topology: seed, snapshot: looked } = seedCluster();

/** A Sentinel that names the master of the look, with these flags by now. */
async function sentinel(flags: string | Error) {
  const { host, port } = looked.master!;
  const asked: string[] = [];
  const server = await FakeRedis.start((_, [question = ""]) => {
    asked.push(question);
    if (question === "MASTER") return flags instanceof Error ? flags : ["flags", flags];
    return question === "GET-MASTER-ADDR-BY-NAME" ? [host, String(port)] : "OK";
  });
  onTestFinished(() => server.stop());
  const topology = mapNodes(seed, (node) => ({ ...node, reach: server.address }));
  return { ctx: { topology, clock: systemClock, access: OPEN } as Context, asked };
}

it("asks no Sentinel that has come to take the master for down: another one may be replacing it", async () => {
  const { ctx, asked } = await sentinel("s_down,master");
  await expect(requestFailover(ctx, "redis-sentinel-1", looked)).rejects.toThrow("takes the master for down");
  expect(asked).not.toContain("FAILOVER");
});

it("asks no Sentinel that does not tell what it takes the master for, and says why", async () => {
  const { ctx, asked } = await sentinel(new Error("NOPERM not for you"));
  await expect(requestFailover(ctx, "redis-sentinel-1", looked)).rejects.toThrow("NOPERM not for you");
  expect(asked).not.toContain("FAILOVER");
});

it("lets a switchover say in the last moment that it is too late", async () => {
  const { ctx, asked } = await sentinel("master");
  const assertInTime = () => expect.unreachable("too late");
  const request = requestFailover(ctx, "redis-sentinel-1", looked, {
    assertInTime,
    alongside: async () => {},
  });
  await expect(request).rejects.toThrow("too late");
  expect(asked).toContain("MYID");
  expect(asked).not.toContain("FAILOVER");
});
