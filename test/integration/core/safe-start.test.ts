import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { VedetteError } from "../../../src/base/errors.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import {
  LiveCluster,
  LONG_DOWN_AFTER_YAML,
  MEDIUM_DOWN_AFTER_YAML,
  SHORT_DOWN_AFTER_YAML,
  THREE_REPLICAS_YAML,
} from "../../support/live-cluster.ts";
import { waitForKeyInAof, waitForRecordedPositions } from "../../support/clusters/persisted-state.ts";
import { WriteProber } from "../../support/load/write-prober.ts";
import { restartMasterDuringFailover } from "../../support/faults/restart-during-failover.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { useHealthySharedCluster } from "../../support/shared-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { forcePromotion } from "../../../src/features/failover/promotion/force-promotion.ts";
import { waitFor } from "../../support/wait-timeout.ts";

/** With `appendfsync everysec`, a write may exist only in the memory of the processes that a test kills. */
const FSYNC_ALWAYS_YAML = "redis: { port: BASE, replicas: 2, config: { appendfsync: always } }\n";

let cluster: LiveCluster;

function listOtherRedisNodes(master: string): string[] {
  return cluster.listDataNodeIds().filter((node) => node !== master);
}

function wipeData(node: string): void {
  const found = cluster.topology.redis.nodes.find((each) => each.id === node);
  if (found) rmSync(join(found.dataDir), { recursive: true, force: true });
}

describe("safe start around a failover", () => {
  useHealthySharedCluster(
    { supervisor: false, yaml: FSYNC_ALWAYS_YAML + MEDIUM_DOWN_AFTER_YAML },
    (started) => (cluster = started),
  );

  // `make soak` runs this scenario 20 times.
  it("never has two writable masters or loses a confirmed write when the old master restarts during a failover (two rounds)", async () => {
    const confirmed = await restartMasterDuringFailover(cluster, 2);
    expect(confirmed).toBeGreaterThan(20);
  });

  it("keeps the promoted node as master and preserves every write across down and up", async () => {
    const writer = new TrackingWriter(cluster, "down:").start();
    await writer.waitForWrite();
    const promoted = await cluster.forceFailover();
    await writer.waitForWrite();
    await writer.stop();
    const { bringClusterDown } = await import("../../../src/features/lifecycle/down.ts");
    await bringClusterDown(cluster.ctx, false);
    expect((await cluster.runtime.nodes.inspect()).every((each) => each.state === "stopped")).toBe(true);
    await cluster.up();
    expect(await cluster.getMaster()).toBe(promoted);
    expect(await writer.findLostWrites(true)).toEqual([]);
  });

  it("keeps the restarted old master from accepting writes until it becomes a replica", async () => {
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

  it("restores the master that the Sentinels report, in any start order, after all processes were killed", async () => {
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

  it("promotes a replica with data instead of emptying the replicas when the master's data is wiped", async () => {
    const master = await cluster.getMaster();
    await cluster.writeReplicated("precious", "1");
    await cluster.kill(master);
    wipeData(master);
    // Restart immediately: without safe start, the empty master would be back before
    // `down-after-milliseconds` elapses.
    await cluster.start(master);
    const after = await cluster.waitForNewMaster(master);
    expect(await cluster.call(after.master?.node ?? "", "GET", "precious")).toBe("1");
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
    for (const node of cluster.listDataNodeIds())
      expect(await cluster.call(node, "GET", "precious"), node).toBe("1");
  });

  it("resets replica-priority when a forced promotion is interrupted", async () => {
    const [replica = ""] = listOtherRedisNodes(await cluster.getMaster());
    const report = () => {
      throw new Error("interrupted by the test");
    };
    await expect(forcePromotion({ ...cluster.ctx, report }, replica)).rejects.toThrow(
      "interrupted by the test",
    );
    // A promotion closes all client connections, so poll until the query succeeds.
    const readPriority = () => cluster.call(replica, "CONFIG", "GET", "replica-priority");
    await expect.poll(readPriority).toEqual(["replica-priority", "100"]);
  });

  it("fails a forced promotion and suggests a command when replica-priority cannot be reset", async () => {
    const master = await cluster.getMaster();
    const applyAclRule = (aclRule: string) =>
      cluster.call(master, "ACL", "SETUSER", cluster.ctx.access.username ?? "default", aclRule);
    await applyAclRule("-config");
    try {
      await expect(forcePromotion(cluster.ctx, master)).rejects.toMatchObject({
        message: expect.stringContaining("may still have replica-priority 1"),
        cause: { reply: "NOPERM" },
        next: `run \`vedette restart ${master}\``,
      });
    } finally {
      await applyAclRule("+config");
    }
  });

  it("throws the original error of a failed forced promotion, and warns that replica-priority was not reset", async () => {
    const [replica = ""] = listOtherRedisNodes((await cluster.waitForConvergence()).master?.node ?? "");
    const applyAclRule = (aclRule: string) =>
      cluster.call(replica, "ACL", "SETUSER", cluster.ctx.access.username ?? "default", aclRule);
    await applyAclRule("-config");
    try {
      await expect(forcePromotion(cluster.ctx, replica)).rejects.toMatchObject({ reply: "NOPERM" });
      expect(cluster.messages.at(-1)).toContain(`${replica} may still have replica-priority 1`);
    } finally {
      await applyAclRule("+config");
    }
  });
});

describe("master that restarts before the Sentinels mark it as down", () => {
  useHealthySharedCluster(
    { supervisor: false, yaml: LONG_DOWN_AFTER_YAML },
    (started) => (cluster = started),
  );

  it("rejects writes from the first accepted connection until the Sentinels confirm the restarted master", async () => {
    const master = await cluster.getMaster();
    await cluster.kill(master);
    const prober = new WriteProber(cluster).start([master]);
    const startedAt = performance.now();
    // The restart is well within `down-after-milliseconds`, so the node remains the master.
    await cluster.start(master);
    await cluster.waitForConvergence();
    await waitFor("the restarted master to accept a write", async () => prober.accepted.length > 0, {
      timeoutMs: 30_000,
      describeState: () => prober.refused,
    });
    await prober.stop();
    const firstWriteAt = prober.accepted[0]?.at ?? 0;
    expect(prober.refused.get(master) ?? 0).toBeGreaterThan(10);
    expect(firstWriteAt - startedAt).toBeGreaterThan(1000);
    expect(await cluster.getMaster()).toBe(master);
  });

  it("keeps the master down until its restart hold is released", async () => {
    const master = await cluster.getMaster();
    const findMasterStatus = (snapshot: Snapshot) => snapshot.nodes.find(({ node }) => node === master);
    await cluster.runtime.holds.set(master, Date.now() + 60_000, "a failover is about to be requested");
    await cluster.kill(master);
    await cluster.start(master);
    const snapshot = await cluster.waitFor(
      "the master waits to start",
      (observed) => findMasterStatus(observed)?.state === "waiting",
    );
    expect(findMasterStatus(snapshot)?.reason).toContain("a failover is about to be requested");
    await cluster.runtime.holds.release(master);
    await cluster.waitFor("the master is up again", (observed) => findMasterStatus(observed)?.state === "up");
  });
});

describe("safe start after data loss", () => {
  afterEach(() => cluster.destroy());

  it("never promotes an empty restarted replica while another node has the data", async () => {
    cluster = await LiveCluster.createAndStart(
      `${THREE_REPLICAS_YAML}sentinel: { port: SENTINELS, downAfter: 1500ms, failoverTimeout: 2s, periods: { info: 500ms } }\n`,
    );
    await cluster.writeReplicated("precious", "1");
    await waitForKeyInAof(cluster, "redis-slave-2", "precious");
    await cluster.kill("redis-master", "redis-slave-1", "redis-slave-2", "redis-slave-3");
    wipeData("redis-slave-1");
    wipeData("redis-slave-3");
    await cluster.start("redis-slave-1", "redis-slave-2", "redis-slave-3");
    await cluster.waitFor("all Sentinels mark the master as objectively down", (snapshot) =>
      snapshot.sentinels.every((sentinel) => sentinel.flags.includes("o_down")),
    );
    // Wait for two failover attempts, 2 x `failover-timeout` apart. Neither may find an eligible replica.
    const countAbortedFailovers = async () =>
      (await cluster.countInSentinelLogs("-failover-abort-no-good-slave")).reduce(
        (sum, count) => sum + count,
        0,
      );
    await waitFor("two aborted failovers", async () => (await countAbortedFailovers()) >= 2, {
      timeoutMs: 60_000,
      describeState: () => cluster.collectLogs(),
    });
    const snapshot = await cluster.observe();
    expect(snapshot.nodes.filter((each) => each.role === "master")).toEqual([]);
    expect(snapshot.master?.node).toBe("redis-master");
    expect(await cluster.call("redis-slave-2", "GET", "precious")).toBe("1");
  });

  it(
    "promotes the replica with the newest recorded replication offset when the supervisor is running",
    { timeout: 180_000 },
    async () => {
      cluster = await LiveCluster.createAndStart(`${THREE_REPLICAS_YAML}${SHORT_DOWN_AFTER_YAML}`, {
        supervisor: true,
      });
      await cluster.writeReplicated("precious", "1");
      await waitForRecordedPositions(cluster, 1);
      await waitForKeyInAof(cluster, "redis-slave-2", "precious");
      await cluster.runtime.supervisor.setDesiredState({
        "redis-master": false,
        "redis-slave-1": false,
        "redis-slave-2": false,
        "redis-slave-3": false,
      });
      await cluster.kill(...cluster.listDataNodeIds());
      wipeData("redis-slave-1");
      wipeData("redis-slave-3");
      await cluster.runtime.supervisor.setDesiredState({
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

describe("safe start after the Sentinel state is lost", () => {
  afterEach(() => cluster.destroy());

  it("selects the master from the nodes' start records instead of reverting to the initial master", async () => {
    cluster = await LiveCluster.createAndStart(FSYNC_ALWAYS_YAML);
    const promoted = await cluster.forceFailover();
    await cluster.waitFor("the other replica replicates from the new master", (snapshot) =>
      snapshot.nodes.some((each) => each.link === "up"),
    );
    await cluster.call(promoted, "SET", "after", "failover");
    await cluster.killAll();
    rmSync(join(cluster.topology.stateDir, "sentinel"), { recursive: true });
    await cluster.up();
    expect(await cluster.getMaster()).toBe(promoted);
    expect(await cluster.call(promoted, "GET", "after")).toBe("failover");
  });

  it("refuses to start and suggests --force-master when the nodes' records disagree on the master", async () => {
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
    expect((await cluster.runtime.nodes.inspect()).every((each) => each.state === "stopped")).toBe(true);
    await cluster.up({ force: promoted });
    expect(await cluster.getMaster()).toBe(promoted);
    expect(await cluster.call(promoted, "GET", "after")).toBe("failover");
  });

  it("keeps the nodes waiting when the Sentinels' config epoch is older than the nodes' records", async () => {
    cluster = await LiveCluster.createAndStart();
    await cluster.forceFailover();
    await cluster.waitFor("the other replica replicates from the new master", (snapshot) =>
      snapshot.nodes.some((each) => each.link === "up"),
    );
    await cluster.killAll();
    rmSync(join(cluster.topology.stateDir, "sentinel"), { recursive: true });
    // Configure the Sentinels as a static template would: with the initial master at config epoch 0.
    const master = cluster.topology.redis.nodes[0];
    for (const sentinel of cluster.listSentinelIds())
      await cluster.runtime.config.prepare(sentinel, { master, epoch: 0 });
    await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
    const snapshot = await cluster.waitFor("every node waits", (observed) =>
      observed.nodes.every((each) => each.state === "waiting"),
    );
    expect(snapshot.nodes.map((each) => each.reason).join("\n")).toContain("lost their state");
  });
});

describe("safe start with unreachable Sentinels", () => {
  afterEach(() => cluster.destroy());

  it("keeps the master waiting and reports the reason until the start is forced", async () => {
    cluster = await LiveCluster.createAndStart(FSYNC_ALWAYS_YAML);
    await cluster.call("redis-master", "SET", "precious", "1");
    await cluster.killAll();
    await cluster.start("redis-master");
    const snapshot = await cluster.waitFor(
      "the master waits to start",
      (observed) => observed.nodes[0]?.state === "waiting",
    );
    expect(snapshot.nodes[0]?.reason).toMatch(/only 0 of 3 Sentinels are responding/);
    await cluster.runtime.control.start("redis-master", { force: true });
    await cluster.waitFor(
      "the master is up and not fenced",
      (observed) => observed.nodes[0]?.role === "master" && !observed.nodes[0].fenced,
    );
    expect(await cluster.call("redis-master", "GET", "precious")).toBe("1");
    expect(await cluster.call("redis-master", "SET", "forced", "1")).toBe("OK");
  });
});

describe("safe start after a second fault", () => {
  afterEach(() => cluster.destroy());

  it("the supervisor lifts the fence later than the start script if a Sentinel is frozen", async () => {
    cluster = await LiveCluster.createAndStart("", { supervisor: true });
    await cluster.runtime.control.injectFault("redis-sentinel-3", "hang");
    await cluster.waitFor("the frozen Sentinel is unreachable", ({ sentinels }) =>
      sentinels.some(({ up }) => !up),
    );
    const fencedAt = performance.now();
    // The state that remains if the start script dies before it lifts the fence.
    await cluster.call("redis-master", "CONFIG", "SET", "min-replicas-to-write", "1000");
    const acceptsWrites = () => cluster.call("redis-master", "SET", "key", "1").catch(() => null);
    expect(
      await waitFor("the supervisor to lift the fence", acceptsWrites, {
        timeoutMs: 60_000,
        intervalMs: 200,
        describeState: () => cluster.collectLogs(),
      }),
    ).toBe("OK");
    // The script takes about 12 s in this case, including its query timeouts.
    expect(performance.now() - fencedAt).toBeGreaterThan(12_000);
  });

  it("promotes a running replica with `start NODE --as-master` if no replica is eligible", async () => {
    cluster = await LiveCluster.createAndStart(FSYNC_ALWAYS_YAML);
    const forced = "redis-slave-2";
    await cluster.call("redis-master", "SET", "precious", "1");
    await expect.poll(() => cluster.call(forced, "GET", "precious"), { timeout: 20_000 }).toBe("1");
    await cluster.killAll();
    wipeData("redis-master");
    // Without a master to sync from, the replicas keep priority 0, so the Sentinels promote neither.
    await cluster.start(...cluster.listSentinelIds(), ...listOtherRedisNodes("redis-master"));
    await cluster.waitFor(
      "the replicas are up",
      ({ nodes }) => nodes.filter(({ state }) => state === "up").length === 2,
    );
    const { code, out, err } = await runVedetteInProcess(
      cluster.dir,
      "start",
      forced,
      "--as-master",
      "--yes",
    );
    expect(code, out + err).toBe(0);
    expect((await cluster.observe()).master?.node).toBe(forced);
    expect(await cluster.call(forced, "SET", "forced", "1")).toBe("OK");
    expect(await cluster.call(forced, "GET", "precious")).toBe("1");
  });

  it("keeps a master with an empty start record waiting until the start is forced", async () => {
    cluster = await LiveCluster.createAndStart(FSYNC_ALWAYS_YAML);
    await cluster.call("redis-master", "SET", "precious", "1");
    await cluster.killAll();
    for (const node of cluster.listDataNodeIds())
      writeFileSync(join(cluster.topology.stateDir, "redis", node, "started"), "");
    await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
    await cluster.waitFor("the master waits because of its start record", ({ nodes }) =>
      /empty or corrupt/.test(nodes[0]?.reason ?? ""),
    );
    await cluster.up({ force: "redis-master" });
    await cluster.waitForConvergence();
    expect(await cluster.call("redis-master", "GET", "precious")).toBe("1");
  });
});
