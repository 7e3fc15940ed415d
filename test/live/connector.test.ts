import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { confirmedWrites } from "../../src/redis/confirmed.ts";
import { clientOptions } from "../../src/redis/connector/sentinel-connector.ts";
import type { SentinelSettings } from "../../src/redis/connector/settings.ts";
import { FEW_CLIENTS, LiveCluster, LONG_DOWN_AFTER, THREE_REPLICAS } from "../kit/live-cluster.ts";
import { seldom } from "../kit/seldom.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

let cluster: LiveCluster;
const clients: { disconnect(): void }[] = [];
afterEach(() => {
  for (const client of clients.splice(0)) client.disconnect();
});

function client(more: Partial<SentinelSettings> = {}): Redis {
  const sentinels = cluster.topology.sentinel.nodes.map(({ host, port }) => ({ host, port }));
  const settings = { sentinels, name: cluster.topology.name, ...more };
  const redis = new Redis(clientOptions(settings, cluster.ctx.accessOf("application")));
  redis.on("error", () => {}); // what counts is what it writes
  clients.push(redis);
  return redis;
}

/** The port that the client is connected to; 0 for none. */
const portOf = (redis: Redis) => (redis.status === "ready" ? (redis.stream.remotePort ?? 0) : 0);

/** -1 while the Sentinels disagree: shortly after a failover one of them may still name the old master. */
async function masterPort(): Promise<number> {
  const id = (await cluster.look()).master?.node;
  return cluster.topology.redis.nodes.find((node) => node.id === id)?.port ?? -1;
}

/** The Sentinels hear of the promotion later than the client, and name the same node then. */
async function agreed(redis: Redis): Promise<void> {
  const same = async () => portOf(redis) === (await masterPort());
  expect(await until(same, { deadlineMs: 10_000 })).toBe(true);
}

/**
 * Writes numbers one after the other and remembers what was acknowledged. It ends with its client: a client that was
 * ended refuses at once, and a loop over that lets nothing else in the process have its turn.
 */
function writing(redis: Redis) {
  const key = `n:${randomUUID()}:`; // what another test has written must not hide a loss
  const acknowledged: number[] = [];
  const ending = new AbortController();
  const loop = (async () => {
    for (let n = 0; !ending.signal.aborted && redis.status !== "end"; n++) {
      const done = await redis.set(key + n, n).catch(() => null);
      if (done === "OK") acknowledged.push(n);
    }
  })();
  return {
    acknowledged,
    again: async () => {
      const from = acknowledged.length;
      const more = async () => acknowledged.length > from + 10;
      expect(await until(more, { deadlineMs: 30_000, everyMs: 10 })).toBe(true);
    },
    stop: async () => {
      ending.abort();
      await loop;
      const values = await redis.mget(acknowledged.map((n) => key + n));
      return acknowledged.filter((n, at) => values[at] !== String(n));
    },
  };
}

describe("a client with the connector", () => {
  const shared = sharedCluster(() => LiveCluster.started());
  beforeEach(async () => {
    cluster = shared();
    // A node that a test has killed is a replica in the next one.
    await cluster.start(...cluster.redis(), ...cluster.sentinels());
    await cluster.hurry();
    await cluster.settled();
  });

  // That it does not wait until the Sentinels have agreed is proved with fakes: src/redis/connector/connector.test.ts.
  it("leaves a master that hangs", async () => {
    const redis = client();
    const load = writing(redis);
    await load.again();
    const master = await cluster.master();
    await cluster.runtime.fault(master, "hang");
    await cluster.movedFrom(master);
    await load.again();
    await agreed(redis);
    await load.stop();
    await cluster.runtime.fault(master, "continue");
  });

  it("leaves a master that is well and was replaced, and loses nothing from before", async () => {
    const master = await cluster.master();
    const redis = client();
    const load = writing(redis);
    await load.again();
    const before = load.acknowledged.at(-1) ?? 0;
    await cluster.call("redis-sentinel-1", "SENTINEL", "FAILOVER", cluster.topology.name);
    await cluster.movedFrom(master);
    await load.again();
    await agreed(redis);
    expect((await load.stop()).filter((n) => n <= before)).toEqual([]);
  });

  it("follows after all Sentinels were restarted", async () => {
    const redis = client();
    await redis.set("k", 1);
    await cluster.kill(...cluster.sentinels());
    await redis.set("k", 2);
    await cluster.start(...cluster.sentinels());
    await cluster.hurry();
    await cluster.settled();
    await cluster.failOver();
    await redis.set("k", 3);
    await agreed(redis);
    expect(redis.status).toBe("ready");
  });

  it("is not delayed by a Sentinel that hangs", async () => {
    await cluster.runtime.fault("redis-sentinel-1", "hang");
    const patience = 20_000;
    const begun = performance.now();
    const redis = client({ timeoutMs: patience });
    await redis.set("k", 1);
    // Asked, and not left to two who must vote for the same: a split vote would take as long as the patience.
    await cluster.failOver("redis-sentinel-2");
    await redis.set("k", 2);
    expect(performance.now() - begun).toBeLessThan(patience);
    await agreed(redis);
    await cluster.runtime.fault("redis-sentinel-1", "continue");
  });
});

describe("a client with the connector, on a cluster of its own,", () => {
  afterEach(() => cluster.destroy());

  seldom("is one of a hundred, and leaves room in the Sentinels", async () => {
    cluster = await LiveCluster.started(FEW_CLIENTS);
    // Clients of one process share their lines to the Sentinels; another patience makes each one's its own.
    const all = Array.from({ length: 100 }, (_, i) => client({ timeoutMs: 2_000 + i }));
    expect(await Promise.all(all.map((redis, i) => redis.set(`k:${i}`, i)))).toEqual(all.map(() => "OK"));
    await cluster.settled();
    await cluster.failOver();
    expect(await Promise.all(all.map((redis, i) => redis.get(`k:${i}`)))).toEqual(all.map((_, i) => `${i}`));
    const together = async () => {
      const port = await masterPort();
      return all.every((redis) => portOf(redis) === port);
    };
    expect(await until(together, { deadlineMs: 30_000, everyMs: 200 })).toBe(true);
  });

  it("waits for a master that restarts, and goes on", async () => {
    cluster = await LiveCluster.started(LONG_DOWN_AFTER);
    const redis = client();
    await redis.set("k", 1);
    await cluster.kill("redis-master");
    await cluster.start("redis-master");
    // Until the Sentinels have confirmed it a started master answers NOREPLICAS.
    const written = async () => redis.set("k", 2).catch(() => null);
    expect(await until(written, { deadlineMs: 20_000 })).toBe("OK");
    expect(await redis.get("k")).toBe("2");
  });
});

describe("confirmed writes", () => {
  afterEach(() => cluster.destroy());

  it("are refused or unknown without enough replicas, and never lost once they are ok", async () => {
    cluster = await LiveCluster.started(`${THREE_REPLICAS}durability: confirmed\n`);
    const redis = client();
    const confirm = confirmedWrites(redis, { replicas: 3, timeoutMs: 500 });
    const ok: number[] = [];
    const unknown: string[] = [];
    const ending = new AbortController();
    const loop = (async () => {
      for (let n = 0; !ending.signal.aborted; n++) {
        const done = await confirm((commands) => commands.set(`c:${n}`, n));
        if (done.outcome === "ok") ok.push(n);
        else unknown.push(done.why);
      }
    })();
    const more = async (count = ok.length) => {
      expect(await until(async () => ok.length > count + 20, { deadlineMs: 30_000, everyMs: 10 })).toBe(true);
    };
    await more();
    const master = await cluster.failOver();
    await more();
    // Two replicas are left, both are needed: without one of them the master takes no write that it could lose.
    const [victim = ""] = cluster.redis().filter((id) => id !== master && id !== "redis-master");
    await cluster.kill(victim);
    expect(
      await until(async () => unknown.some((why) => why.startsWith("NOREPLICAS")), { deadlineMs: 10_000 }),
    ).toBe(true);
    const before = ok.length;
    await until(async () => unknown.length > 50, { deadlineMs: 5_000 });
    expect(ok.length - before).toBeLessThanOrEqual(1);
    ending.abort();
    await loop;
    const values = await redis.mget(ok.map((n) => `c:${n}`));
    expect(ok.filter((n, at) => values[at] !== String(n))).toEqual([]);
  });
});
