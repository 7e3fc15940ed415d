import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { confirmedWrites } from "../../../src/client/confirmed-writes.ts";
import { createClientOptions } from "../../../src/client/connector/sentinel-connector.ts";
import type { SentinelSettings } from "../../../src/client/connector/connector-settings.ts";
import {
  LOW_MAXCLIENTS_YAML,
  LiveCluster,
  LONG_DOWN_AFTER_YAML,
  MEDIUM_DOWN_AFTER_YAML,
  THREE_REPLICAS_YAML,
} from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
const clients: { disconnect(): void }[] = [];
afterEach(() => {
  for (const client of clients.splice(0)) client.disconnect();
});

function createClient(overrides: Partial<SentinelSettings> = {}): Redis {
  const sentinels = cluster.topology.sentinel.nodes.map(({ host, port }) => ({ host, port }));
  const settings = { sentinels, name: cluster.topology.name, ...overrides };
  const redis = new Redis(createClientOptions(settings, cluster.ctx.getAccess("application")));
  redis.on("error", () => {}); // the tests check writes, not error events
  clients.push(redis);
  return redis;
}

/** Returns the port that the client is connected to, or 0 if it is not connected. */
const getConnectedPort = (redis: Redis) => (redis.status === "ready" ? (redis.stream.remotePort ?? 0) : 0);

/**
 * Returns the master's port, or -1 while the Sentinels disagree. Shortly after a failover, one of them may
 * still report the old master.
 */
async function getMasterPort(): Promise<number> {
  const id = (await cluster.observe()).master?.node;
  return cluster.topology.redis.nodes.find((node) => node.id === id)?.port ?? -1;
}

/**
 * Waits until the Sentinels report the node that the client is connected to. They can learn of a promotion
 * later than the client.
 */
async function expectConnectedToMaster(redis: Redis): Promise<void> {
  const isOnMaster = async () => getConnectedPort(redis) === (await getMasterPort());
  await waitFor("the client to connect to the master", isOnMaster, {
    timeoutMs: 10_000,
    describeState: () => `connected to port ${getConnectedPort(redis)}`,
  });
}

/**
 * Starts writing sequential numbers and records the acknowledged ones.
 *
 * The loop stops when the client is closed. A closed client rejects commands immediately, so continuing would
 * starve the event loop.
 */
function startWriter(redis: Redis) {
  const key = `n:${randomUUID()}:`; // unique, so another test's keys cannot hide a loss
  const acknowledged: number[] = [];
  const controller = new AbortController();
  const loop = (async () => {
    for (let n = 0; !controller.signal.aborted && redis.status !== "end"; n++) {
      const result = await redis.set(key + n, n).catch(() => null);
      if (result === "OK") acknowledged.push(n);
    }
  })();
  return {
    acknowledged,
    waitForWrites: async () => {
      const from = acknowledged.length;
      const hasProgressed = async () => acknowledged.length > from + 10;
      await waitFor("10 more acknowledged writes", hasProgressed, {
        timeoutMs: 30_000,
        intervalMs: 10,
        describeState: () => acknowledged.length - from,
      });
    },
    stop: async () => {
      controller.abort();
      await loop;
      const values = await redis.mget(acknowledged.map((n) => key + n));
      return acknowledged.filter((n, index) => values[index] !== String(n));
    },
  };
}

describe("Sentinel connector", () => {
  const getCluster = useSharedCluster(() => LiveCluster.createAndStart(MEDIUM_DOWN_AFTER_YAML));
  beforeEach(async () => {
    cluster = getCluster();
    // Restart the nodes that the previous test killed. They rejoin as replicas.
    await cluster.start(...cluster.listDataNodeIds(), ...cluster.listSentinelIds());
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
  });

  // `src/client/connector/failover-connector.test.ts` verifies with fakes that the connector does not wait for all
  // Sentinels to agree.
  it("reconnects to the new master when the master hangs", async () => {
    const redis = createClient();
    const writer = startWriter(redis);
    await writer.waitForWrites();
    const master = await cluster.getMaster();
    await cluster.runtime.control.injectFault(master, "hang");
    await cluster.waitForNewMaster(master);
    await writer.waitForWrites();
    await expectConnectedToMaster(redis);
    await writer.stop();
    await cluster.runtime.control.injectFault(master, "continue");
  });

  it("moves a subscriber and a blocked reader to the new master when the master hangs", async () => {
    const [subscriber, reader, key] = [createClient(), createClient(), randomUUID()];
    const messages: string[] = [];
    await subscriber.on("message", (_, message: string) => messages.push(message)).subscribe(key);
    await reader.ping();
    const item = reader.blpop(key, 0);
    const master = await cluster.getMaster();
    await cluster.runtime.control.injectFault(master, "hang");
    await cluster.waitForNewMaster(master);
    const sender = createClient();
    await sender.rpush(key, "job");
    const hasReceived = async () => (await sender.publish(key, "news")) > 0 && messages.length > 0;
    await waitFor("the subscriber to receive a message", hasReceived, {
      timeoutMs: 30_000,
      describeState: () => messages,
    });
    expect(await item).toEqual([key, "job"]);
    await cluster.runtime.control.injectFault(master, "continue");
  });

  it("leaves a healthy master after a forced failover, without losing earlier writes", async () => {
    const master = await cluster.getMaster();
    const redis = createClient();
    const writer = startWriter(redis);
    await writer.waitForWrites();
    const before = writer.acknowledged.at(-1) ?? 0;
    await cluster.call("redis-sentinel-1", "SENTINEL", "FAILOVER", cluster.topology.name);
    await cluster.waitForNewMaster(master);
    await writer.waitForWrites();
    await expectConnectedToMaster(redis);
    expect((await writer.stop()).filter((n) => n <= before)).toEqual([]);
  });

  it("follows a failover after all Sentinels were restarted", async () => {
    const redis = createClient();
    await redis.set("k", 1);
    await cluster.kill(...cluster.listSentinelIds());
    await redis.set("k", 2);
    await cluster.start(...cluster.listSentinelIds());
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
    await cluster.forceFailover();
    await redis.set("k", 3);
    await expectConnectedToMaster(redis);
    expect(redis.status).toBe("ready");
  });

  it("is not delayed by a hung Sentinel", async () => {
    await cluster.runtime.control.injectFault("redis-sentinel-1", "hang");
    const timeoutMs = 20_000;
    const startedAt = performance.now();
    const redis = createClient({ timeoutMs });
    await redis.set("k", 1);
    // Force the failover, because a split vote between the two remaining Sentinels would take as long as the
    // timeout.
    await cluster.forceFailover("redis-sentinel-2");
    await redis.set("k", 2);
    expect(performance.now() - startedAt).toBeLessThan(timeoutMs);
    await expectConnectedToMaster(redis);
    await cluster.runtime.control.injectFault("redis-sentinel-1", "continue");
  });
});

describe("Sentinel connector on a dedicated cluster", () => {
  afterEach(() => cluster.destroy());

  it("fails over 100 clients without exhausting the Sentinels' connection slots", async () => {
    cluster = await LiveCluster.createAndStart(LOW_MAXCLIENTS_YAML);
    // Clients in one process share their Sentinel connections. A different timeout gives each client its own.
    const all = Array.from({ length: 100 }, (_, i) => createClient({ timeoutMs: 2_000 + i }));
    expect(await Promise.all(all.map((redis, i) => redis.set(`k:${i}`, i)))).toEqual(all.map(() => "OK"));
    await cluster.waitForConvergence();
    await cluster.forceFailover();
    expect(await Promise.all(all.map((redis, i) => redis.get(`k:${i}`)))).toEqual(all.map((_, i) => `${i}`));
    const areAllOnMaster = async () => {
      const port = await getMasterPort();
      return all.every((redis) => getConnectedPort(redis) === port);
    };
    await waitFor("all clients to connect to the new master", areAllOnMaster, {
      timeoutMs: 30_000,
      intervalMs: 200,
      describeState: () => all.map((redis) => getConnectedPort(redis)),
    });
  });

  it("waits for a restarting master and then continues", async () => {
    // Without `appendfsync always`, a killed master waits for a failover instead of restarting.
    cluster = await LiveCluster.createAndStart(
      `redis: { port: BASE, replicas: 2, config: { appendfsync: always } }\n${LONG_DOWN_AFTER_YAML}`,
    );
    const redis = createClient();
    await redis.set("k", 1);
    await cluster.kill("redis-master");
    await cluster.start("redis-master");
    // A restarted master replies `NOREPLICAS` until the Sentinels have confirmed it.
    const tryWrite = async () => redis.set("k", 2).catch(() => null);
    expect(await waitFor("a write to succeed", tryWrite, { timeoutMs: 20_000 })).toBe("OK");
    expect(await redis.get("k")).toBe("2");
  });
});

describe("confirmed writes", () => {
  afterEach(() => cluster.destroy());

  it("never loses a confirmed write, and confirms none without enough replicas", async () => {
    cluster = await LiveCluster.createAndStart(`${THREE_REPLICAS_YAML}durability: confirmed\n`);
    const redis = createClient();
    const confirm = confirmedWrites(redis, { replicas: 3, timeoutMs: 500 });
    const ok: number[] = [];
    const unknown: string[] = [];
    const controller = new AbortController();
    const loop = (async () => {
      for (let n = 0; !controller.signal.aborted; n++) {
        const result = await confirm((commands) => commands.set(`c:${n}`, n));
        if (result.outcome === "ok") ok.push(n);
        else unknown.push(result.reason);
      }
    })();
    const waitForWrites = async (count = ok.length) => {
      await waitFor("20 more confirmed writes", async () => ok.length > count + 20, {
        timeoutMs: 30_000,
        intervalMs: 10,
        describeState: () => ok.length - count,
      });
    };
    await waitForWrites();
    const master = await cluster.forceFailover();
    await waitForWrites();
    // Both remaining replicas are required. Without one of them, the master rejects writes that it could
    // lose.
    const [victim = ""] = cluster.listDataNodeIds().filter((id) => id !== master && id !== "redis-master");
    await cluster.kill(victim);
    await waitFor(
      "a NOREPLICAS error",
      async () => unknown.some((reason) => reason.startsWith("NOREPLICAS")),
      { timeoutMs: 10_000, describeState: () => unknown.slice(-5) },
    );
    const before = ok.length;
    const unknownBefore = unknown.length;
    await waitFor("10 more writes that are not confirmed", async () => unknown.length >= unknownBefore + 10, {
      timeoutMs: 30_000,
      describeState: () => unknown.length,
    });
    expect(ok.length - before).toBeLessThanOrEqual(1);
    controller.abort();
    await loop;
    const values = await redis.mget(ok.map((n) => `c:${n}`));
    expect(ok.filter((n, index) => values[index] !== String(n))).toEqual([]);
  });
});
