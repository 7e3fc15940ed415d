import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { VedetteError } from "../../src/errors.ts";
import { pollUntil } from "../../src/clock.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import {
  LiveCluster,
  LONG_DOWN_AFTER_YAML,
  SHORT_DOWN_AFTER_YAML,
  THREE_REPLICAS_YAML,
} from "../kit/live-cluster.ts";
import { WriteProber } from "../kit/prober.ts";
import { restartMasterDuringFailover } from "../kit/return-in-failover.ts";
import { itExtended } from "../kit/seldom.ts";
import { useHealthySharedCluster } from "../kit/shared-cluster.ts";
import { TrackingWriter } from "../kit/writer.ts";
import { forcePromotion } from "../../src/operations/actions/promotion/force-promotion.ts";

/** With everysec a write may be in the memory of those that are killed, and nowhere else. */
const FSYNC_ALWAYS_YAML = "redis: { port: BASE, replicas: 2, config: { appendfsync: always } }\n";

let cluster: LiveCluster;

function listOtherRedisNodes(master: string): string[] {
  return cluster.listDataNodeIds().filter((node) => node !== master);
}

function wipeData(node: string): void {
  const found = cluster.topology.redis.nodes.find((each) => each.id === node);
  if (found) rmSync(join(found.dataDir), { recursive: true, force: true });
}

/** While an fsync goes on, everysec keeps writes in memory for up to 2 s (flushAppendOnlyFile): a kill would lose them. */
async function waitForKeyInAof(node: string): Promise<void> {
  const dir = cluster.topology.redis.nodes.find(({ id }) => id === node)?.dataDir ?? "";
  const aofDir = `${dir}/appendonlydir`;
  // Those that a start reads: while the append-only file is made anew, writes go to another one.
  const isKeyWritten = async () => {
    try {
      const manifest = readFileSync(`${aofDir}/appendonly.aof.manifest`, "utf8");
      const files = [...manifest.matchAll(/^file (\S+) /gm)].map(([, file = ""]) => `${aofDir}/${file}`);
      return files.some((file) => readFileSync(file).includes("precious"));
    } catch {
      return null; // a file was replaced between the two looks
    }
  };
  expect(await pollUntil(isKeyWritten, { timeoutMs: 10_000 })).not.toBeNull();
}

describe("a cluster that goes on, whoever is its master,", () => {
  useHealthySharedCluster({ supervisor: false, yaml: FSYNC_ALWAYS_YAML }, (started) => (cluster = started));

  // `make soak` does it 20 times.
  it("an old master that returns in the middle of a failover is never a second writable master, and no confirmed write is lost, twice", async () => {
    const confirmed = await restartMasterDuringFailover(cluster, 2);
    expect(confirmed).toBeGreaterThan(20);
  });

  it("down and up keep the promoted node as master, and every write", async () => {
    const writer = new TrackingWriter(cluster, "down:").start();
    await writer.waitForWrite();
    const promoted = await cluster.forceFailover();
    await writer.waitForWrite();
    await writer.stop();
    const { bringClusterDown } = await import("../../src/operations/down.ts");
    await bringClusterDown(cluster.ctx, false);
    expect((await cluster.runtime.inspect()).every((each) => each.state === "stopped")).toBe(true);
    await cluster.up();
    expect(await cluster.getMaster()).toBe(promoted);
    expect(await writer.findLostWrites(true)).toEqual([]);
  });

  it("the old master returns unwritable and becomes a replica", async () => {
    const oldMaster = await cluster.getMaster();
    await cluster.forceFailover();
    const prober = new WriteProber(cluster).start([oldMaster]);
    await cluster.start(oldMaster);
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
    await prober.stop();
    expect(prober.refused.get(oldMaster) ?? 0).toBeGreaterThan(10);
    expect(prober.accepted).toEqual([]);
  });

  it("a start in any order after everything was killed at once ends with the master that the Sentinels name", async () => {
    const oldMaster = await cluster.getMaster();
    const promoted = await cluster.forceFailover();
    await cluster.start(oldMaster);
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
    const writer = new TrackingWriter(cluster, "order:");
    writer.start();
    for (const order of [
      [...cluster.listDataNodeIds(), ...cluster.listSentinelIds()],
      [...cluster.listSentinelIds(), ...listOtherRedisNodes(promoted), promoted],
      [
        "redis-sentinel-3",
        promoted,
        "redis-sentinel-1",
        ...listOtherRedisNodes(promoted),
        "redis-sentinel-2",
      ],
    ]) {
      await writer.waitForWrite();
      await cluster.killAll();
      await cluster.start(...order);
      await cluster.speedUpSentinels();
      await cluster.waitForConvergence();
      expect(await cluster.getMaster()).toBe(promoted);
      expect(await writer.findLostWrites()).toEqual([]);
    }
    await writer.stop();
    expect(await writer.findLostWrites()).toEqual([]);
  });

  it("a wiped master does not empty its replicas: one that has the data is promoted", async () => {
    const master = await cluster.getMaster();
    await cluster.writeReplicated("precious", "1");
    await cluster.kill(master);
    wipeData(master);
    await cluster.start(master); // at once: without a guard it would be back before down-after
    const after = await cluster.waitForNewMaster(master);
    expect(await cluster.call(after.master?.node ?? "", "GET", "precious")).toBe("1");
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
    for (const node of cluster.listDataNodeIds())
      expect(await cluster.call(node, "GET", "precious"), node).toBe("1");
  });

  it("a replica whose forced promotion is cut short does not stay the first choice", async () => {
    const [replica = ""] = listOtherRedisNodes(await cluster.getMaster());
    const report = () => {
      throw new Error("cut short");
    };
    await expect(forcePromotion({ ...cluster.ctx, report }, replica)).rejects.toThrow("cut short");
    // A promotion ends every connection.
    const readPriority = () => cluster.call(replica, "CONFIG", "GET", "replica-priority");
    await expect.poll(readPriority).toEqual(["replica-priority", "100"]);
  });

  it("a forced promotion that cannot give the priority back fails, and says what to type", async () => {
    const master = await cluster.getMaster();
    const applyAclRule = (aclRule: string) =>
      cluster.call(master, "ACL", "SETUSER", cluster.ctx.access.username ?? "default", aclRule);
    await applyAclRule("-config");
    try {
      await expect(forcePromotion(cluster.ctx, master)).rejects.toMatchObject({
        message: expect.stringContaining("may keep replica-priority 1"),
        cause: { reply: "NOPERM" },
        next: `type \`vedette restart ${master}\``,
      });
    } finally {
      await applyAclRule("+config");
    }
  });

  it("one that fails before that fails for its own reason, and tells of the priority beside it", async () => {
    const [replica = ""] = listOtherRedisNodes((await cluster.waitForConvergence()).master?.node ?? "");
    const applyAclRule = (aclRule: string) =>
      cluster.call(replica, "ACL", "SETUSER", cluster.ctx.access.username ?? "default", aclRule);
    await applyAclRule("-config");
    try {
      await expect(forcePromotion(cluster.ctx, replica)).rejects.toMatchObject({ reply: "NOPERM" });
      expect(cluster.messages.at(-1)).toContain(`${replica} may keep replica-priority 1`);
    } finally {
      await applyAclRule("+config");
    }
  });
});

describe("a master that is back before anybody has missed it", () => {
  useHealthySharedCluster(
    { supervisor: false, yaml: LONG_DOWN_AFTER_YAML },
    (started) => (cluster = started),
  );

  it("a master that returns refuses writes from its first accepted connection until the Sentinels confirm it", async () => {
    const master = await cluster.getMaster();
    await cluster.kill(master);
    const prober = new WriteProber(cluster).start([master]);
    const startedAt = performance.now();
    await cluster.start(master); // well before down-after: it comes back as master
    await cluster.waitForConvergence();
    expect(await pollUntil(async () => prober.accepted.length > 0, { timeoutMs: 30_000 })).toBe(true);
    await prober.stop();
    const firstWriteAt = prober.accepted[0]?.at ?? 0;
    expect(prober.refused.get(master) ?? 0).toBeGreaterThan(10);
    expect(firstWriteAt - startedAt).toBeGreaterThan(1000);
    expect(await cluster.getMaster()).toBe(master);
  });

  it("a restart hold keeps a named master down until it is released", async () => {
    const master = await cluster.getMaster();
    const findMasterStatus = (snapshot: Snapshot) => snapshot.nodes.find(({ node }) => node === master);
    await cluster.runtime.hold(master, Date.now() + 60_000, "a failover is about to be asked for");
    await cluster.kill(master);
    await cluster.start(master);
    const snapshot = await cluster.waitFor(
      "it waits",
      (observed) => findMasterStatus(observed)?.state === "waiting",
    );
    expect(findMasterStatus(snapshot)?.reason).toContain("a failover is about to be asked for");
    await cluster.runtime.releaseHold(master);
    await cluster.waitFor("it is back", (observed) => findMasterStatus(observed)?.state === "up");
  });
});

describe("lost data", () => {
  afterEach(() => cluster.destroy());

  it("an empty restarted replica is never promoted while the data is elsewhere", async () => {
    cluster = await LiveCluster.createAndStart(
      `${THREE_REPLICAS_YAML}sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 2s, periods: { info: 500ms } }\n`,
    );
    await cluster.writeReplicated("precious", "1");
    await waitForKeyInAof("redis-slave-2");
    await cluster.kill("redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3");
    wipeData("redis-slave-1");
    wipeData("redis-slave-3");
    await cluster.start("redis-slave-1", "redis-slave-2", "redis-slave-3");
    await cluster.waitFor("the Sentinels give the master up", (snapshot) =>
      snapshot.sentinels.every((sentinel) => sentinel.flags.includes("o_down")),
    );
    // An attempt and the next one, which comes after 2 x failover-timeout, find nobody fit to be promoted.
    const countAbortedFailovers = async () =>
      (await cluster.countInSentinelLogs("-failover-abort-no-good-slave")).reduce(
        (sum, count) => sum + count,
        0,
      );
    expect(
      await pollUntil(async () => (await countAbortedFailovers()) >= 2, { timeoutMs: 60_000 }),
      cluster.collectLogs(),
    ).toBe(true);
    const snapshot = await cluster.observe();
    expect(snapshot.nodes.filter((each) => each.role === "master")).toEqual([]);
    expect(snapshot.master?.node).toBe("redis-master");
    expect(await cluster.call("redis-slave-2", "GET", "precious")).toBe("1");
  });

  it(
    "the steward lets the replica be promoted whose recorded position proves it the freshest",
    { timeout: 180_000 },
    async () => {
      cluster = await LiveCluster.createAndStart(`${THREE_REPLICAS_YAML}${SHORT_DOWN_AFTER_YAML}`, {
        supervisor: true,
      });
      await cluster.writeReplicated("precious", "1");
      const areAllPositionsRecorded = async () => {
        const { positions } = await cluster.runtime.readRecords();
        return Object.values(positions?.nodes ?? {}).filter((each) => each.keys === 1).length === 4;
      };
      expect(
        await pollUntil(areAllPositionsRecorded, { timeoutMs: 30_000 }),
        "all positions, with the key",
      ).toBe(true);
      await waitForKeyInAof("redis-slave-2");
      await cluster.runtime.setDesiredState({
        "redis-master": false,
        "redis-slave-1": false,
        "redis-slave-2": false,
        "redis-slave-3": false,
      });
      await cluster.kill(...cluster.listDataNodeIds());
      wipeData("redis-slave-1");
      wipeData("redis-slave-3");
      await cluster.runtime.setDesiredState({
        "redis-slave-1": true,
        "redis-slave-2": true,
        "redis-slave-3": true,
      });
      const after = await cluster.waitForNewMaster("redis-master");
      expect(after.master?.node).toBe("redis-slave-2");
      expect(await cluster.call("redis-slave-2", "GET", "precious")).toBe("1");
    },
  );
});

describe("lost Sentinel state", () => {
  afterEach(() => cluster.destroy());

  it("does not bring back the initial master: the nodes' own records decide", async () => {
    cluster = await LiveCluster.createAndStart(FSYNC_ALWAYS_YAML);
    const promoted = await cluster.forceFailover();
    await cluster.waitFor("the other replica follows it", (snapshot) =>
      snapshot.nodes.some((each) => each.link === "up"),
    );
    await cluster.call(promoted, "SET", "after", "failover");
    await cluster.killAll();
    rmSync(join(cluster.topology.stateDir, "sentinel"), { recursive: true });
    await cluster.up();
    expect(await cluster.getMaster()).toBe(promoted);
    expect(await cluster.call(promoted, "GET", "after")).toBe("failover");
  });

  it("refuses to start, with the command to type, when the records leave more than one answer", async () => {
    cluster = await LiveCluster.createAndStart(FSYNC_ALWAYS_YAML);
    const promoted = await cluster.forceFailover();
    await cluster.call(promoted, "SET", "after", "failover");
    await cluster.killAll();
    rmSync(join(cluster.topology.stateDir, "sentinel"), { recursive: true });
    for (const node of listOtherRedisNodes(promoted)) {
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
    expect(await cluster.getMaster()).toBe(promoted);
    expect(await cluster.call(promoted, "GET", "after")).toBe("failover");
  });

  it("nodes refuse Sentinels that know less than they have lived through", async () => {
    cluster = await LiveCluster.createAndStart();
    await cluster.forceFailover();
    await cluster.waitFor("the other replica follows it", (snapshot) =>
      snapshot.nodes.some((each) => each.link === "up"),
    );
    await cluster.killAll();
    rmSync(join(cluster.topology.stateDir, "sentinel"), { recursive: true });
    // Blind seeds, as a plain template would make them: the initial master at epoch 0.
    const master = cluster.topology.redis.nodes[0];
    for (const sentinel of cluster.listSentinelIds())
      await cluster.runtime.prepare(sentinel, { master, epoch: 0 });
    await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
    const snapshot = await cluster.waitFor("every node waits", (observed) =>
      observed.nodes.every((each) => each.state === "waiting"),
    );
    expect(snapshot.nodes.map((each) => each.reason).join("\n")).toContain("lost their state");
  });
});

describe("unreachable Sentinels", () => {
  afterEach(() => cluster.destroy());

  it("a node waits unwritable and says why; --force-master is the only override", async () => {
    cluster = await LiveCluster.createAndStart(FSYNC_ALWAYS_YAML);
    await cluster.call("redis-master", "SET", "precious", "1");
    await cluster.killAll();
    await cluster.start("redis-master");
    const snapshot = await cluster.waitFor("it waits", (observed) => observed.nodes[0]?.state === "waiting");
    expect(snapshot.nodes[0]?.reason).toMatch(/only 0 of 3 Sentinels answer/);
    await cluster.runtime.start("redis-master", { force: true });
    await cluster.waitFor(
      "it serves",
      (observed) => observed.nodes[0]?.role === "master" && !observed.nodes[0].fenced,
    );
    expect(await cluster.call("redis-master", "GET", "precious")).toBe("1");
    expect(await cluster.call("redis-master", "SET", "forced", "1")).toBe("OK");
  });
});

describe("safe start after a second fault", () => {
  afterEach(() => cluster.destroy());

  itExtended(
    "the supervisor lifts the fence later than the start script if a Sentinel is frozen",
    async () => {
      cluster = await LiveCluster.createAndStart("", { supervisor: true });
      await cluster.runtime.injectFault("redis-sentinel-3", "hang");
      await cluster.waitFor("it is unreachable", ({ sentinels }) => sentinels.some(({ up }) => !up));
      const fencedAt = performance.now();
      // The state that remains if the start script dies before it lifts the fence.
      await cluster.call("redis-master", "CONFIG", "SET", "min-replicas-to-write", "1000");
      const acceptsWrites = () => cluster.call("redis-master", "SET", "key", "1").catch(() => null);
      expect(await pollUntil(acceptsWrites, { timeoutMs: 60_000, intervalMs: 200 })).toBe("OK");
      // The script takes about 12 s in this case, including its query timeouts.
      expect(performance.now() - fencedAt).toBeGreaterThan(12_000);
    },
  );

  itExtended("a master with an empty start record waits until it is forced", async () => {
    cluster = await LiveCluster.createAndStart(FSYNC_ALWAYS_YAML);
    await cluster.call("redis-master", "SET", "precious", "1");
    await cluster.killAll();
    for (const node of cluster.listDataNodeIds())
      writeFileSync(join(cluster.topology.stateDir, "redis", node, "started"), "");
    await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
    await cluster.waitFor("it waits", ({ nodes }) => /empty or damaged/.test(nodes[0]?.reason ?? ""));
    await cluster.up({ force: "redis-master" });
    await cluster.waitForConvergence();
    expect(await cluster.call("redis-master", "GET", "precious")).toBe("1");
  });
});
