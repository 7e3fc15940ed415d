import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { VedetteError } from "../../src/errors.ts";
import { until } from "../../src/clock.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { LiveCluster, LONG_DOWN_AFTER, SHORT_DOWN_AFTER, THREE_REPLICAS } from "../kit/live-cluster.ts";
import { Prober } from "../kit/prober.ts";
import { returnInFailover } from "../kit/return-in-failover.ts";
import { seldom } from "../kit/seldom.ts";
import { sharedWhole } from "../kit/shared-cluster.ts";
import { Writer } from "../kit/writer.ts";
import { forcePromotion } from "../../src/operations/actions/promotion/force-promotion.ts";

/** With everysec a write may be in the memory of those that are killed, and nowhere else. */
const KEEPS_EACH_WRITE = "redis: { port: BASE, replicas: 2, config: { appendfsync: always } }\n";

let cluster: LiveCluster;

function others(master: string): string[] {
  return cluster.redis().filter((node) => node !== master);
}

function wipeData(node: string): void {
  const found = cluster.topology.redis.nodes.find((each) => each.id === node);
  if (found) rmSync(join(found.dataDir), { recursive: true, force: true });
}

/** While an fsync goes on, everysec keeps writes in memory for up to 2 s (flushAppendOnlyFile): a kill would lose them. */
async function inFile(node: string): Promise<void> {
  const dir = cluster.topology.redis.nodes.find(({ id }) => id === node)?.dataDir ?? "";
  const aof = `${dir}/appendonlydir`;
  // Those that a start reads: while the append-only file is made anew, writes go to another one.
  const written = async () => {
    try {
      const manifest = readFileSync(`${aof}/appendonly.aof.manifest`, "utf8");
      const files = [...manifest.matchAll(/^file (\S+) /gm)].map(([, file = ""]) => `${aof}/${file}`);
      return files.some((file) => readFileSync(file).includes("precious"));
    } catch {
      return null; // a file was replaced between the two looks
    }
  };
  expect(await until(written, { deadlineMs: 10_000 })).not.toBeNull();
}

describe("a cluster that goes on, whoever is its master,", () => {
  sharedWhole({ steward: false, yaml: KEEPS_EACH_WRITE }, (it) => (cluster = it));

  // `make soak` does it 20 times.
  it("an old master that returns in the middle of a failover is never a second writable master, and no confirmed write is lost, twice", async () => {
    const confirmed = await returnInFailover(cluster, 2);
    expect(confirmed).toBeGreaterThan(20);
  });

  it("down and up keep the promoted node as master, and every write", async () => {
    const writer = new Writer(cluster, "down:").start();
    await writer.wroteAgain();
    const promoted = await cluster.failOver();
    await writer.wroteAgain();
    await writer.stop();
    const { down } = await import("../../src/operations/down.ts");
    await down(cluster.ctx, false);
    expect((await cluster.runtime.inspect()).every((each) => each.state === "stopped")).toBe(true);
    await cluster.up();
    expect(await cluster.master()).toBe(promoted);
    expect(await writer.lost(true)).toEqual([]);
  });

  it("the old master returns unwritable and becomes a replica", async () => {
    const old = await cluster.master();
    await cluster.failOver();
    const prober = new Prober(cluster).start([old]);
    await cluster.start(old);
    await cluster.hurry();
    await cluster.settled();
    await prober.stop();
    expect(prober.refused.get(old) ?? 0).toBeGreaterThan(10);
    expect(prober.taken).toEqual([]);
  });

  it("a start in any order after everything was killed at once ends with the master that the Sentinels name", async () => {
    const old = await cluster.master();
    const promoted = await cluster.failOver();
    await cluster.start(old);
    await cluster.hurry();
    await cluster.settled();
    const writer = new Writer(cluster, "order:");
    writer.start();
    for (const order of [
      [...cluster.redis(), ...cluster.sentinels()],
      [...cluster.sentinels(), ...others(promoted), promoted],
      ["redis-sentinel-3", promoted, "redis-sentinel-1", ...others(promoted), "redis-sentinel-2"],
    ]) {
      await writer.wroteAgain();
      await cluster.killAll();
      await cluster.start(...order);
      await cluster.hurry();
      await cluster.settled();
      expect(await cluster.master()).toBe(promoted);
      expect(await writer.lost()).toEqual([]);
    }
    await writer.stop();
    expect(await writer.lost()).toEqual([]);
  });

  it("a wiped master does not empty its replicas: one that has the data is promoted", async () => {
    const master = await cluster.master();
    await cluster.write("precious", "1");
    await cluster.kill(master);
    wipeData(master);
    await cluster.start(master); // at once: without a guard it would be back before down-after
    const after = await cluster.movedFrom(master);
    expect(await cluster.call(after.master?.node ?? "", "GET", "precious")).toBe("1");
    await cluster.hurry();
    await cluster.settled();
    for (const node of cluster.redis()) expect(await cluster.call(node, "GET", "precious"), node).toBe("1");
  });

  it("a replica whose forced promotion is cut short does not stay the first choice", async () => {
    const [replica = ""] = others(await cluster.master());
    const report = () => {
      throw new Error("cut short");
    };
    await expect(forcePromotion({ ...cluster.ctx, report }, replica)).rejects.toThrow("cut short");
    // A promotion ends every connection.
    const priority = () => cluster.call(replica, "CONFIG", "GET", "replica-priority");
    await expect.poll(priority).toEqual(["replica-priority", "100"]);
  });

  it("a forced promotion that cannot give the priority back fails, and says what to type", async () => {
    const master = await cluster.master();
    const rule = (word: string) =>
      cluster.call(master, "ACL", "SETUSER", cluster.ctx.access.username ?? "default", word);
    await rule("-config");
    try {
      await expect(forcePromotion(cluster.ctx, master)).rejects.toMatchObject({
        message: expect.stringContaining("may keep replica-priority 1"),
        cause: { reply: "NOPERM" },
        next: `type \`vedette restart ${master}\``,
      });
    } finally {
      await rule("+config");
    }
  });

  it("one that fails before that fails for its own reason, and tells of the priority beside it", async () => {
    const [replica = ""] = others((await cluster.settled()).master?.node ?? "");
    const rule = (word: string) =>
      cluster.call(replica, "ACL", "SETUSER", cluster.ctx.access.username ?? "default", word);
    await rule("-config");
    try {
      await expect(forcePromotion(cluster.ctx, replica)).rejects.toMatchObject({ reply: "NOPERM" });
      expect(cluster.notes.at(-1)).toContain(`${replica} may keep replica-priority 1`);
    } finally {
      await rule("+config");
    }
  });
});

describe("a master that is back before anybody has missed it", () => {
  sharedWhole({ steward: false, yaml: LONG_DOWN_AFTER }, (it) => (cluster = it));

  it("a master that returns refuses writes from its first accepted connection until the Sentinels confirm it", async () => {
    const master = await cluster.master();
    await cluster.kill(master);
    const prober = new Prober(cluster).start([master]);
    const begun = performance.now();
    await cluster.start(master); // well before down-after: it comes back as master
    await cluster.settled();
    expect(await until(async () => prober.taken.length > 0, { deadlineMs: 30_000 })).toBe(true);
    await prober.stop();
    const first = prober.taken[0]?.at ?? 0;
    expect(prober.refused.get(master) ?? 0).toBeGreaterThan(10);
    expect(first - begun).toBeGreaterThan(1000);
    expect(await cluster.master()).toBe(master);
  });

  it("a restart hold keeps a named master down until it is released", async () => {
    const master = await cluster.master();
    const held = (now: Snapshot) => now.nodes.find(({ node }) => node === master);
    await cluster.runtime.hold(master, Date.now() + 60_000, "a failover is about to be asked for");
    await cluster.kill(master);
    await cluster.start(master);
    const now = await cluster.eventually("it waits", (seen) => held(seen)?.state === "waiting");
    expect(held(now)?.reason).toContain("a failover is about to be asked for");
    await cluster.runtime.releaseHold(master);
    await cluster.eventually("it is back", (seen) => held(seen)?.state === "up");
  });
});

describe("lost data", () => {
  afterEach(() => cluster.destroy());

  it("an empty restarted replica is never promoted while the data is elsewhere", async () => {
    cluster = await LiveCluster.started(
      `${THREE_REPLICAS}sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 2s, periods: { info: 500ms } }\n`,
    );
    await cluster.write("precious", "1");
    await inFile("redis-slave-2");
    await cluster.kill("redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3");
    wipeData("redis-slave-1");
    wipeData("redis-slave-3");
    await cluster.start("redis-slave-1", "redis-slave-2", "redis-slave-3");
    await cluster.eventually("the Sentinels give the master up", (now) =>
      now.sentinels.every((each) => each.flags.includes("o_down")),
    );
    // An attempt and the next one, which comes after 2 x failover-timeout, find nobody fit to be promoted.
    const attempts = async () =>
      (await cluster.logged("-failover-abort-no-good-slave")).reduce((sum, each) => sum + each, 0);
    expect(await until(async () => (await attempts()) >= 2, { deadlineMs: 60_000 }), cluster.logs()).toBe(
      true,
    );
    const now = await cluster.look();
    expect(now.nodes.filter((each) => each.role === "master")).toEqual([]);
    expect(now.master?.node).toBe("redis-master");
    expect(await cluster.call("redis-slave-2", "GET", "precious")).toBe("1");
  });

  it(
    "the steward lets the replica be promoted whose recorded position proves it the freshest",
    { timeout: 180_000 },
    async () => {
      cluster = await LiveCluster.started(`${THREE_REPLICAS}${SHORT_DOWN_AFTER}`, { steward: true });
      await cluster.write("precious", "1");
      const recorded = async () => {
        const { positions } = await cluster.runtime.records();
        return Object.values(positions?.nodes ?? {}).filter((each) => each.keys === 1).length === 4;
      };
      expect(await until(recorded, { deadlineMs: 30_000 }), "all positions, with the key").toBe(true);
      await inFile("redis-slave-2");
      await cluster.runtime.want({
        "redis-master": false,
        "redis-slave-1": false,
        "redis-slave-2": false,
        "redis-slave-3": false,
      });
      await cluster.kill(...cluster.redis());
      wipeData("redis-slave-1");
      wipeData("redis-slave-3");
      await cluster.runtime.want({ "redis-slave-1": true, "redis-slave-2": true, "redis-slave-3": true });
      const after = await cluster.movedFrom("redis-master");
      expect(after.master?.node).toBe("redis-slave-2");
      expect(await cluster.call("redis-slave-2", "GET", "precious")).toBe("1");
    },
  );
});

describe("lost Sentinel state", () => {
  afterEach(() => cluster.destroy());

  it("does not bring back the initial master: the nodes' own records decide", async () => {
    cluster = await LiveCluster.started(KEEPS_EACH_WRITE);
    const promoted = await cluster.failOver();
    await cluster.eventually("the other replica follows it", (now) =>
      now.nodes.some((each) => each.link === "up"),
    );
    await cluster.call(promoted, "SET", "after", "failover");
    await cluster.killAll();
    rmSync(join(cluster.topology.stateDir, "sentinel"), { recursive: true });
    await cluster.up();
    expect(await cluster.master()).toBe(promoted);
    expect(await cluster.call(promoted, "GET", "after")).toBe("failover");
  });

  it("refuses to start, with the command to type, when the records leave more than one answer", async () => {
    cluster = await LiveCluster.started(KEEPS_EACH_WRITE);
    const promoted = await cluster.failOver();
    await cluster.call(promoted, "SET", "after", "failover");
    await cluster.killAll();
    rmSync(join(cluster.topology.stateDir, "sentinel"), { recursive: true });
    for (const node of others(promoted)) {
      if (node !== "redis-master")
        rmSync(join(cluster.topology.stateDir, "redis", node), { recursive: true });
    }
    const refusal = await cluster.up().then(
      () => null,
      (error: unknown) => error,
    );
    expect(refusal).toBeInstanceOf(VedetteError);
    expect(String(refusal)).toContain("the nodes' records do not agree on a master");
    expect((refusal as VedetteError).next).toContain("--force-master");
    expect((await cluster.runtime.inspect()).every((each) => each.state === "stopped")).toBe(true);
    await cluster.up({ force: promoted });
    expect(await cluster.master()).toBe(promoted);
    expect(await cluster.call(promoted, "GET", "after")).toBe("failover");
  });

  it("nodes refuse Sentinels that know less than they have lived through", async () => {
    cluster = await LiveCluster.started();
    await cluster.failOver();
    await cluster.eventually("the other replica follows it", (now) =>
      now.nodes.some((each) => each.link === "up"),
    );
    await cluster.killAll();
    rmSync(join(cluster.topology.stateDir, "sentinel"), { recursive: true });
    // Blind seeds, as a plain template would make them: the initial master at epoch 0.
    const master = cluster.topology.redis.nodes[0];
    for (const sentinel of cluster.sentinels()) await cluster.runtime.prepare(sentinel, { master, epoch: 0 });
    await cluster.start(...cluster.sentinels(), ...cluster.redis());
    const now = await cluster.eventually("every node waits", (seen) =>
      seen.nodes.every((each) => each.state === "waiting"),
    );
    expect(now.nodes.map((each) => each.reason).join("\n")).toContain("lost their state");
  });
});

describe("unreachable Sentinels", () => {
  afterEach(() => cluster.destroy());

  it("a node waits unwritable and says why; --force-master is the only override", async () => {
    cluster = await LiveCluster.started(KEEPS_EACH_WRITE);
    await cluster.call("redis-master", "SET", "precious", "1");
    await cluster.killAll();
    await cluster.start("redis-master");
    const now = await cluster.eventually("it waits", (seen) => seen.nodes[0]?.state === "waiting");
    expect(now.nodes[0]?.reason).toMatch(/only 0 of 3 Sentinels answer/);
    await cluster.runtime.start("redis-master", { force: true });
    await cluster.eventually(
      "it serves",
      (seen) => seen.nodes[0]?.role === "master" && !seen.nodes[0].fenced,
    );
    expect(await cluster.call("redis-master", "GET", "precious")).toBe("1");
    expect(await cluster.call("redis-master", "SET", "forced", "1")).toBe("OK");
  });
});

describe("safe start after a second fault", () => {
  afterEach(() => cluster.destroy());

  seldom("the supervisor lifts the fence later than the start script if a Sentinel is frozen", async () => {
    cluster = await LiveCluster.started("", { steward: true });
    await cluster.runtime.fault("redis-sentinel-3", "hang");
    await cluster.eventually("it is unreachable", ({ sentinels }) => sentinels.some(({ up }) => !up));
    const fencedAt = performance.now();
    // The state that remains if the start script dies before it lifts the fence.
    await cluster.call("redis-master", "CONFIG", "SET", "min-replicas-to-write", "1000");
    const acceptsWrites = () => cluster.call("redis-master", "SET", "key", "1").catch(() => null);
    expect(await until(acceptsWrites, { deadlineMs: 60_000, everyMs: 200 })).toBe("OK");
    // The script takes about 12 s in this case, including its query timeouts.
    expect(performance.now() - fencedAt).toBeGreaterThan(12_000);
  });

  seldom("a master with an empty start record waits until it is forced", async () => {
    cluster = await LiveCluster.started(KEEPS_EACH_WRITE);
    await cluster.call("redis-master", "SET", "precious", "1");
    await cluster.killAll();
    for (const node of cluster.redis())
      writeFileSync(join(cluster.topology.stateDir, "redis", node, "started"), "");
    await cluster.start(...cluster.sentinels(), ...cluster.redis());
    await cluster.eventually("it waits", ({ nodes }) => /empty or damaged/.test(nodes[0]?.reason ?? ""));
    await cluster.up({ force: "redis-master" });
    await cluster.settled();
    expect(await cluster.call("redis-master", "GET", "precious")).toBe("1");
  });
});
