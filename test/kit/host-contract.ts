import { afterAll, beforeAll, expect, it } from "vitest";
import type { Context } from "../../src/operations/context.ts";
import { bringClusterDown } from "../../src/operations/down.ts";
import { restartNode } from "../../src/operations/one-node.ts";
import { prepareSwitchover, switchover } from "../../src/operations/switchover.ts";
import { bringClusterUp } from "../../src/operations/up.ts";
import type { NodeHost } from "../../src/runtimes/node-host.ts";
import type { Runtime } from "../../src/runtimes/runtime.ts";
import type { LiveCluster } from "./live-cluster.ts";

/**
 * The guarantees that operations need from any `NodeHost`, as tests of one cluster's life. A new runtime has to pass them.
 *
 * @param create a cluster with two replicas, of which nothing runs yet
 * @param through what lies between operations and the runtime
 */
export function defineNodeHostContract(
  createCluster: () => Promise<LiveCluster>,
  wrapRuntime: (runtime: Runtime) => Runtime = (runtime) => runtime,
): void {
  let cluster: LiveCluster;
  let host: NodeHost;
  let ctx: Context;
  beforeAll(async () => {
    cluster = await createCluster();
    ctx = { ...cluster.ctx, runtime: wrapRuntime(cluster.runtime) };
    host = ctx.runtime;
  });
  afterAll(() => cluster?.destroy());

  const findProcess = async (id: string) => (await host.inspect()).find(({ node }) => node === id);
  const start = async () => {
    await bringClusterUp(ctx, { force: null, steward: false });
    await cluster.waitForConvergence();
  };

  it("knows of no process, data or obstacle before the first start", async () => {
    const all = [...cluster.listDataNodeIds(), ...cluster.listSentinelIds()];
    const states = Object.fromEntries((await host.inspect()).map(({ node, state }) => [node, state]));
    expect(states).toEqual(Object.fromEntries(all.map((node) => [node, "stopped"])));
    expect((await host.readRecords()).redis.filter(({ known, hasData }) => known || hasData)).toEqual([]);
    expect(await host.findStartBlockers(all)).toEqual([]);
    expect(await host.listOrphanedNodes()).toEqual([]);
  });

  it("starts what does not run, and nothing twice", async () => {
    await start();
    await cluster.writeReplicated("kept", "1");
    const { pid } = (await findProcess("redis-master")) ?? {};
    expect(await host.start("redis-master")).toEqual({ pid, already: true });
    expect(await host.getPendingChanges("redis-master")).toEqual([]);
    expect(await ctx.runtime.startsFromAof("redis-master")).toBe(true);
    expect((await host.getUsage("redis-master"))?.memoryBytes).toBeGreaterThan(2 ** 20);
    expect(await host.getBinarySource("redis-master")).toEqual(expect.any(String));
    expect(await host.persistsOnShutdown("redis-master")).toBe(true);
  });

  it("tells no node that runs who is master", async () => {
    const initialMaster = { master: { host: "127.0.0.1", port: 1 }, epoch: 9 };
    await expect(host.resetRole("redis-master", initialMaster)).rejects.toThrow("it runs");
  });

  it("tells how a node has ended, and that one had already", async () => {
    const node = "redis-sentinel-1";
    expect(await host.stop(node, "graceful", 30_000)).toMatchObject({ node, outcome: "graceful" });
    expect(await findProcess(node)).toMatchObject({ state: "stopped", pid: null });
    expect(await host.stop(node, "kill", 30_000)).toMatchObject({ node, outcome: "already" });
    expect(await host.getUsage(node)).toBeNull();
    await expect(host.injectFault(node, "hang")).rejects.toThrow(node);
    expect(await host.start(node)).toMatchObject({ already: false });
    await cluster.speedUpSentinels();
    await cluster.waitForConvergence();
  });

  it("brings a former master back as a replica, with the data set that it had", async () => {
    const before = await host.readDataIds();
    expect(before["redis-master"]).toEqual(expect.any(String));
    const { to } = await prepareSwitchover(ctx, null);
    await switchover(ctx, { to, reason: "", by: "a test" }, new AbortController().signal);
    await cluster.waitForConvergence();
    await restartNode(ctx, "redis-master");
    expect((await cluster.waitForConvergence()).master?.node).toBe(to);
    expect(await host.readDataIds()).toEqual(before);
  });

  it("reads what nodes have written down while none runs, and starts them from that", async () => {
    const master = await cluster.getMaster();
    await bringClusterDown(ctx, false);
    const { redis, sentinels } = await host.readRecords();
    expect(redis.map(({ hasData }) => hasData)).toEqual([true, true, true]);
    expect(redis.filter(({ follows }) => follows === null).map(({ node }) => node)).toEqual([master]);
    expect(sentinels.map(({ epoch }) => epoch)).toEqual([1, 1, 1]);
    await start();
    expect(await cluster.getMaster()).toBe(master);
    expect(await cluster.call(master, "GET", "kept")).toBe("1");
  });

  it("has a master that is held wait, with the reason, until it is released", async () => {
    const master = await cluster.getMaster();
    const setDownAfter = ["SET", cluster.topology.name, "down-after-milliseconds", "120000"];
    for (const sentinel of cluster.listSentinelIds())
      await cluster.call(sentinel, "SENTINEL", ...setDownAfter);
    await host.hold(master, Date.now() + 120_000, "a test says so");
    await host.stop(master, "kill", 30_000);
    await host.start(master);
    const getReason = async () => (await findProcess(master))?.reason;
    await expect.poll(getReason, { timeout: 60_000, interval: 200 }).toContain("a test says so");
    expect(await host.isHeld(master)).toBe(true);
    await host.releaseHold(master);
    expect(await host.isHeld(master)).toBe(false);
    await cluster.waitFor("it is back", ({ nodes }) => nodes.every(({ state }) => state === "up"));
  });
}

/** The services of a machine to its nodes: a method that is missing here does not compile. */
const NODE_HOST_METHODS: Record<keyof NodeHost, true> = {
  inspect: true,
  getProgress: true,
  getUsage: true,
  persistsOnShutdown: true,
  readRecords: true,
  readDataIds: true,
  getPendingChanges: true,
  prepare: true,
  markConfigApplied: true,
  resetRole: true,
  describePortOwner: true,
  findStartBlockers: true,
  start: true,
  stop: true,
  listOrphanedNodes: true,
  injectFault: true,
  hold: true,
  releaseHold: true,
  isHeld: true,
  getBinarySource: true,
};

const roundTripJson = <T>(value: T): T =>
  value === undefined ? value : (JSON.parse(JSON.stringify(value)) as T);

/** A runtime whose nodes are behind a wire: what JSON does not carry is lost on the way there, and on the way back. */
export function withJsonSerialization<T extends Runtime>(runtime: T): T {
  return new Proxy(runtime, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== "function") return value;
      const call = value as (...args: unknown[]) => unknown;
      if (!(name in NODE_HOST_METHODS)) return call.bind(target);
      return async (...args: unknown[]) => roundTripJson(await call.apply(target, args.map(roundTripJson)));
    },
  });
}
