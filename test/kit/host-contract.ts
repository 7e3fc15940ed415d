import { afterAll, beforeAll, expect, it } from "vitest";
import type { Context } from "../../src/operations/context.ts";
import { down } from "../../src/operations/down.ts";
import { restartNode } from "../../src/operations/one-node.ts";
import { beforeSwitchover, switchover } from "../../src/operations/switchover.ts";
import { up } from "../../src/operations/up.ts";
import type { NodeHost } from "../../src/runtimes/node-host.ts";
import type { Runtime } from "../../src/runtimes/runtime.ts";
import type { LiveCluster } from "./live-cluster.ts";

/**
 * The guarantees that operations need from any `NodeHost`, as tests of one cluster's life. A new runtime has to pass them.
 *
 * @param create a cluster with two replicas, of which nothing runs yet
 * @param through what lies between operations and the runtime
 */
export function hostContract(
  create: () => Promise<LiveCluster>,
  through: (runtime: Runtime) => Runtime = (runtime) => runtime,
): void {
  let cluster: LiveCluster;
  let host: NodeHost;
  let ctx: Context;
  beforeAll(async () => {
    cluster = await create();
    ctx = { ...cluster.ctx, runtime: through(cluster.runtime) };
    host = ctx.runtime;
  });
  afterAll(() => cluster?.destroy());

  const processOf = async (id: string) => (await host.inspect()).find(({ node }) => node === id);
  const start = async () => {
    await up(ctx, { force: null, steward: false });
    await cluster.settled();
  };

  it("knows of no process, data or obstacle before the first start", async () => {
    const all = [...cluster.redis(), ...cluster.sentinels()];
    const seen = Object.fromEntries((await host.inspect()).map(({ node, state }) => [node, state]));
    expect(seen).toEqual(Object.fromEntries(all.map((node) => [node, "stopped"])));
    expect((await host.records()).redis.filter(({ known, hasData }) => known || hasData)).toEqual([]);
    expect(await host.obstacles(all)).toEqual([]);
    expect(await host.droppedNodes()).toEqual([]);
  });

  it("starts what does not run, and nothing twice", async () => {
    await start();
    await cluster.write("kept", "1");
    const { pid } = (await processOf("redis-master")) ?? {};
    expect(await host.start("redis-master")).toEqual({ pid, already: true });
    expect(await host.pending("redis-master")).toEqual([]);
    expect(await ctx.runtime.startsFromAppendOnly("redis-master")).toBe(true);
    expect((await host.usage("redis-master"))?.memoryBytes).toBeGreaterThan(2 ** 20);
    expect(await host.ranBy("redis-master")).toEqual(expect.any(String));
    expect(await host.leavesData("redis-master")).toBe(true);
  });

  it("tells no node that runs who is master", async () => {
    const first = { master: { host: "127.0.0.1", port: 1 }, epoch: 9 };
    await expect(host.overrule("redis-master", first)).rejects.toThrow("it runs");
  });

  it("tells how a node has ended, and that one had already", async () => {
    const node = "redis-sentinel-1";
    expect(await host.stop(node, "graceful", 30_000)).toMatchObject({ node, how: "graceful" });
    expect(await processOf(node)).toMatchObject({ state: "stopped", pid: null });
    expect(await host.stop(node, "kill", 30_000)).toMatchObject({ node, how: "already" });
    expect(await host.usage(node)).toBeNull();
    await expect(host.fault(node, "hang")).rejects.toThrow(node);
    expect(await host.start(node)).toMatchObject({ already: false });
    await cluster.hurry();
    await cluster.settled();
  });

  it("brings a former master back as a replica, with the data set that it had", async () => {
    const before = await host.dataSets();
    expect(before["redis-master"]).toEqual(expect.any(String));
    const { to } = await beforeSwitchover(ctx, null);
    await switchover(ctx, { to, reason: "", by: "a test" }, new AbortController().signal);
    await cluster.settled();
    await restartNode(ctx, "redis-master");
    expect((await cluster.settled()).master?.node).toBe(to);
    expect(await host.dataSets()).toEqual(before);
  });

  it("reads what nodes have written down while none runs, and starts them from that", async () => {
    const master = await cluster.master();
    await down(ctx, false);
    const { redis, sentinels } = await host.records();
    expect(redis.map(({ hasData }) => hasData)).toEqual([true, true, true]);
    expect(redis.filter(({ follows }) => follows === null).map(({ node }) => node)).toEqual([master]);
    expect(sentinels.map(({ epoch }) => epoch)).toEqual([1, 1, 1]);
    await start();
    expect(await cluster.master()).toBe(master);
    expect(await cluster.call(master, "GET", "kept")).toBe("1");
  });

  it("has a master that is held wait, with the reason, until it is released", async () => {
    const master = await cluster.master();
    const patience = ["SET", cluster.topology.name, "down-after-milliseconds", "120000"];
    for (const sentinel of cluster.sentinels()) await cluster.call(sentinel, "SENTINEL", ...patience);
    await host.hold(master, Date.now() + 120_000, "a test says so");
    await host.stop(master, "kill", 30_000);
    await host.start(master);
    const reason = async () => (await processOf(master))?.reason;
    await expect.poll(reason, { timeout: 60_000, interval: 200 }).toContain("a test says so");
    expect(await host.isHeld(master)).toBe(true);
    await host.releaseHold(master);
    expect(await host.isHeld(master)).toBe(false);
    await cluster.eventually("it is back", ({ nodes }) => nodes.every(({ state }) => state === "up"));
  });
}

/** The services of a machine to its nodes: a method that is missing here does not compile. */
const HOST: Record<keyof NodeHost, true> = {
  inspect: true,
  progress: true,
  usage: true,
  leavesData: true,
  records: true,
  dataSets: true,
  pending: true,
  prepare: true,
  markConfigApplied: true,
  overrule: true,
  portOwner: true,
  obstacles: true,
  start: true,
  stop: true,
  droppedNodes: true,
  fault: true,
  hold: true,
  releaseHold: true,
  isHeld: true,
  ranBy: true,
};

const sent = <T>(value: T): T => (value === undefined ? value : (JSON.parse(JSON.stringify(value)) as T));

/** A runtime whose nodes are behind a wire: what JSON does not carry is lost on the way there, and on the way back. */
export function behindJson<T extends Runtime>(runtime: T): T {
  return new Proxy(runtime, {
    get(target, name) {
      const value: unknown = Reflect.get(target, name, target);
      if (typeof value !== "function") return value;
      const call = value as (...args: unknown[]) => unknown;
      if (!(name in HOST)) return call.bind(target);
      return async (...args: unknown[]) => sent(await call.apply(target, args.map(sent)));
    },
  });
}
