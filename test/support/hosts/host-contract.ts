import { afterAll, beforeAll, expect, it } from "vitest";
import type { Context } from "../../../src/engine/context.ts";
import { bringClusterDown } from "../../../src/features/lifecycle/down.ts";
import { restartNode } from "../../../src/features/lifecycle/node-operations.ts";
import { prepareSwitchover, switchover } from "../../../src/features/failover/switchover/switchover.ts";
import { bringClusterUp } from "../../../src/features/lifecycle/up.ts";
import type { Runtime } from "../../../src/runtimes/runtime.ts";
import type { LiveCluster } from "../live-cluster.ts";

/**
 * Defines the contract tests that the local and Docker runtimes must pass. The tests run in order and cover
 * the lifecycle of one cluster.
 *
 * @param createCluster creates a cluster with two replicas that has not been started
 * @param wrapRuntime wraps the runtime before operations use it
 */
export function defineNodeHostContract(
  createCluster: () => Promise<LiveCluster>,
  wrapRuntime: (runtime: Runtime) => Runtime = (runtime) => runtime,
): void {
  let cluster: LiveCluster;
  let host: Runtime;
  let ctx: Context;
  beforeAll(async () => {
    cluster = await createCluster();
    ctx = { ...cluster.ctx, runtime: wrapRuntime(cluster.runtime) };
    host = ctx.runtime;
  });
  afterAll(() => cluster?.destroy());

  const findProcess = async (id: string) => (await host.nodes.inspect()).find(({ node }) => node === id);
  const start = async () => {
    await bringClusterUp(ctx, { force: null, supervisor: false });
    await cluster.waitForConvergence();
  };
  const ensureStarted = async () => {
    if ((await findProcess("redis-master"))?.state === "stopped") await start();
  };
  /** Moves the master role away from `redis-master` unless it has already moved, and returns the master. */
  const ensureSwitchedOver = async () => {
    await ensureStarted();
    const master = await cluster.getMaster();
    if (master !== "redis-master") return master;
    const { to } = await prepareSwitchover(ctx, null);
    await switchover(ctx, { to, reason: "", by: "a test" }, new AbortController().signal);
    await cluster.waitForConvergence();
    return to;
  };

  it("reports no processes, data or start blockers before the first start", async () => {
    const all = [...cluster.listDataNodeIds(), ...cluster.listSentinelIds()];
    const states = Object.fromEntries((await host.nodes.inspect()).map(({ node, state }) => [node, state]));
    expect(states).toEqual(Object.fromEntries(all.map((node) => [node, "stopped"])));
    expect(
      (await host.nodeRecords.read()).redis.filter(({ hasConfig, hasData }) => hasConfig || hasData),
    ).toEqual([]);
    expect(await host.conflicts?.findStartBlockers(all)).toEqual([]);
    expect(await host.control.listOrphanedNodes()).toEqual([]);
  });

  it("starts stopped nodes and does not start a running node again", async () => {
    await start();
    await cluster.writeReplicated("kept", "1");
    const { pid } = (await findProcess("redis-master")) ?? {};
    expect(await host.control.start("redis-master")).toEqual({ pid, alreadyRunning: true });
    expect(await host.config.getPendingChanges("redis-master")).toEqual([]);
    expect(await ctx.runtime.effectiveConfig.startsFromAof("redis-master")).toBe(true);
    expect((await host.processMonitor?.getUsage("redis-master"))?.memoryBytes).toBeGreaterThan(2 ** 20);
    expect((await host.processMonitor?.getUsage("redis-master"))?.cpuMs).toBeGreaterThan(0);
    expect(await host.binaries.getSource("redis-master")).toEqual(expect.any(String));
    expect(await host.effectiveConfig.persistsOnShutdown("redis-master")).toBe(true);
  });

  it("refuses to reset the role of a running node", async () => {
    await ensureStarted();
    const initialMaster = { master: { host: "127.0.0.1", port: 1 }, epoch: 9 };
    await expect(host.config.resetRole("redis-master", initialMaster)).rejects.toThrow(
      "the node is still running",
    );
  });

  it("reports how a node was stopped, or that it was already stopped", async () => {
    await ensureStarted();
    const node = "redis-sentinel-1";
    expect(await host.control.stop(node, "graceful", 30_000)).toMatchObject({ node, outcome: "graceful" });
    expect(await findProcess(node)).toMatchObject({ state: "stopped", pid: null });
    expect(await host.control.stop(node, "kill", 30_000)).toMatchObject({ node, outcome: "already-stopped" });
    expect(await host.processMonitor?.getUsage(node)).toBeNull();
    await expect(host.control.injectFault(node, "hang")).rejects.toThrow(node);
    expect(await host.control.start(node)).toMatchObject({ alreadyRunning: false });
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
  });

  it("freezes and resumes a node, and stops a frozen node gracefully", async () => {
    await ensureStarted();
    const master = await cluster.getMaster();
    const node = cluster.listDataNodeIds().find((id) => id !== master) ?? "";
    await host.control.injectFault(node, "hang");
    await expect(cluster.call(node, "PING")).rejects.toThrow("timed out");
    await host.control.injectFault(node, "continue");
    expect(await cluster.call(node, "PING")).toBe("PONG");

    await host.control.injectFault(node, "hang");
    expect(await host.control.stop(node, "graceful", 30_000)).toMatchObject({ node, outcome: "graceful" });
    await host.control.start(node);
    await cluster.waitForConvergence();
  });

  it("restarts a former master as a replica with the same data set", async () => {
    await ensureStarted();
    const before = await host.nodeRecords.readDataIds?.();
    expect(before?.["redis-master"]).toEqual(expect.any(String));
    const to = await ensureSwitchedOver();
    await restartNode(ctx, "redis-master");
    expect((await cluster.waitForConvergence()).master?.node).toBe(to);
    expect(await host.nodeRecords.readDataIds?.()).toEqual(before);
  });

  it("reads the persisted state of stopped nodes and restarts them from it", async () => {
    const master = await ensureSwitchedOver();
    await cluster.writeReplicated("kept", "1");
    await bringClusterDown(ctx, false);
    const { redis, sentinels } = await host.nodeRecords.read();
    expect(redis.map(({ hasData }) => hasData)).toEqual([true, true, true]);
    expect(redis.filter(({ replicaOf }) => replicaOf === null).map(({ node }) => node)).toEqual([master]);
    expect(sentinels.map(({ epoch }) => epoch)).toEqual([1, 1, 1]);
    await start();
    expect(await cluster.getMaster()).toBe(master);
    expect(await cluster.call(master, "GET", "kept")).toBe("1");
  });

  it("delays the start of a master under a restart hold, with the reason, until the hold is released", async () => {
    await ensureStarted();
    const master = await cluster.getMaster();
    const setDownAfter = ["SET", cluster.topology.name, "down-after-milliseconds", "120000"];
    for (const sentinel of cluster.listSentinelIds())
      await cluster.call(sentinel, "SENTINEL", ...setDownAfter);
    await host.holds.set(master, Date.now() + 120_000, "held by a test");
    await host.control.stop(master, "kill", 30_000);
    await host.control.start(master);
    const getReason = async () => (await findProcess(master))?.reason;
    await expect.poll(getReason, { timeout: 60_000, interval: 200 }).toContain("held by a test");
    expect(await host.holds.isHeld(master)).toBe(true);
    await host.holds.release(master);
    expect(await host.holds.isHeld(master)).toBe(false);
    await cluster.waitFor("all nodes are up", ({ nodes }) => nodes.every(({ state }) => state === "up"));
  });
}

const roundTripJson = <T>(value: T): T =>
  value === undefined ? value : (JSON.parse(JSON.stringify(value)) as T);

/** Wraps the given asynchronous methods (default: all) so that arguments and results pass through JSON. */
function serializeCalls<T extends object>(part: T, names = Object.keys(part) as (keyof T)[]): T {
  const wrapped = names
    .filter((name) => part[name] !== null)
    .map((name) => {
      const method = part[name] as (...args: unknown[]) => Promise<unknown>;
      return [name, async (...args: unknown[]) => roundTripJson(await method(...args.map(roundTripJson)))];
    });
  return { ...part, ...Object.fromEntries(wrapped) };
}

/**
 * Wraps a runtime so that the arguments and results of the methods that act on nodes pass through JSON, as
 * they would over a network. Values that JSON cannot represent are lost in both directions.
 */
export function withJsonSerialization(runtime: Runtime): Runtime {
  const { processMonitor, conflicts } = runtime;
  return {
    ...runtime,
    nodes: serializeCalls(runtime.nodes, ["inspect"]),
    control: serializeCalls(runtime.control),
    holds: serializeCalls(runtime.holds),
    nodeRecords: serializeCalls(runtime.nodeRecords),
    config: serializeCalls(runtime.config),
    logs: serializeCalls(runtime.logs),
    effectiveConfig: serializeCalls(runtime.effectiveConfig, ["persistsOnShutdown", "startsFromAof"]),
    binaries: serializeCalls(runtime.binaries, ["getSource"]),
    processMonitor: processMonitor && serializeCalls(processMonitor, ["getProgress", "getUsage"]),
    conflicts: conflicts && serializeCalls(conflicts),
  };
}
