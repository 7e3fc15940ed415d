import { expect, it, onTestFinished, vi } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
  FIXTURE_NOW,
} from "../../test/support/fixtures/cluster-builder.ts";
import { FakeRedis } from "../../test/support/fakes/fake-redis.ts";
import { explainWriteError } from "../cluster/availability/availability.ts";
import { classifyQueryFailure } from "../cluster/advice/failure-cause.ts";
import type { RedisStatus } from "../cluster/snapshot.ts";
import { mapNodes } from "../config/topology.ts";
import { RedisError } from "../redis/redis-error.ts";
import { NO_SECRETS } from "../runtimes/interface/credentials.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import { createContext, withIdleTimeout } from "./context.ts";
import { probeWriteAvailability } from "./probe-availability.ts";

/** Starts a master that gives this reply to every command. The supervisor has recorded an outage 700 ms ago. */
async function startMaster(reply: number | Error, status: Partial<RedisStatus> = {}) {
  const onCommand = vi.fn(() => reply);
  const server = await FakeRedis.start(onCommand);
  onTestFinished(() => server.stop());
  const { topology, snapshot } = createClusterBuilder().master("redis-master", status).sentinels(3);
  const store = { read: async () => ({ since: FIXTURE_NOW - 700 }) };
  const atServer = mapNodes(topology, (node) => ({ ...node, connectAddress: server.address }));
  return { ctx: createContext(atServer, { store } as unknown as Runtime, NO_SECRETS), snapshot, onCommand };
}

it("reports that the master accepts writes if the probe succeeds", async () => {
  const { ctx, snapshot } = await startMaster(0);
  expect(await probeWriteAvailability(ctx, snapshot)).toMatchObject({
    ok: true,
    node: "redis-master",
    since: null,
  });
});

it.each([
  ["OOM", "maxmemory"],
  ["NOREPLICAS", "min-replicas"],
  ["MISCONF", "persistence"],
  ["READONLY", "read-only"],
  ["LOADING", "loading"],
  ["BUSY", "busy"],
])("reports the reply %s as the cause %s, with the recorded start", async (code, cause) => {
  const { ctx, snapshot } = await startMaster(new Error(`${code} rejected`));
  expect(await probeWriteAvailability(ctx, snapshot)).toMatchObject({
    ok: false,
    cause,
    since: FIXTURE_NOW - 700,
  });
});

it.each(["NOPERM denied", "NOAUTH required", "ERR max number of clients reached"])(
  "reports writes as unknown after the reply %s",
  async (reply) => {
    const { ctx, snapshot } = await startMaster(new Error(reply));
    expect(await probeWriteAvailability(ctx, snapshot)).toMatchObject({
      ok: null,
      cause: null,
      reason: expect.stringContaining(reply),
    });
  },
);

it.each([
  ["closed", "connection closed", { ok: false, cause: "down" }],
  ["closed", "ERR max number of clients reached", { ok: null }],
  ["refused", "connection refused", { ok: false, cause: "down" }],
  ["timeout", "timed out", { ok: false, cause: "unresponsive" }],
] as const)("explains a probe that ends as %s (%s)", (kind, reason, answer) => {
  const { snapshot } = createClusterBuilder().master("redis-master").sentinels(3);
  const error = new RedisError(kind, "SETRANGE", reason);
  expect(explainWriteError(snapshot, "redis-master", error)).toMatchObject(answer);
});

it("names the fence as the reason if a fenced master rejects the probe", async () => {
  const { ctx, snapshot } = await startMaster(new Error("NOREPLICAS rejected"), { fenced: true });
  expect((await probeWriteAvailability(ctx, snapshot)).reason).toContain("is fenced");
});

it("does not wait for a hung master twice in a report, and counts the first wait as outage", async () => {
  const hung = { ...createUnreachableStatus("unreachable"), queryFailure: "timeout" } as const;
  const { ctx, snapshot, onCommand } = await startMaster(0, hung);
  expect(await probeWriteAvailability(withIdleTimeout(ctx), snapshot)).toMatchObject({
    cause: "unresponsive",
    since: FIXTURE_NOW - 1_300,
  });
  expect(onCommand).not.toHaveBeenCalled();
  expect(await probeWriteAvailability(ctx, snapshot)).toMatchObject({ ok: true });
});

it.each([
  ["EMFILE", "inconclusive"],
  ["EADDRNOTAVAIL", "inconclusive"],
  ["EHOSTUNREACH", "network"],
  ["ENOTFOUND", "network"],
])("classifies the system error %s as %s", (code, failure) => {
  const cause = Object.assign(new Error(code), { code });
  expect(classifyQueryFailure(new RedisError("other", "connecting", code, cause))).toBe(failure);
});
