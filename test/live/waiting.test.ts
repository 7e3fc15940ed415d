import { appendFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { reinit } from "../../src/operations/reinit.ts";
import { vedetteInline } from "../kit/cli.ts";
import { LiveCluster, ONE_SENTINEL } from "../kit/live-cluster.ts";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

describe("an operation that only waits", () => {
  it("lets a replica take the place of a master that cannot read its data", async () => {
    cluster = await LiveCluster.started("", { steward: true });
    await cluster.write("a", "1");
    await cluster.runtime.stopSteward(5_000);
    await cluster.killAll();
    const dir = join(cluster.topology.stateDir, "redis/redis-master/data/appendonlydir");
    const last = readdirSync(dir).find((file) => file.endsWith(".incr.aof")) ?? "";
    appendFileSync(join(dir, last), Buffer.alloc(4096));

    // It ends when the steward has given up the only node that is missing.
    const why =
      /after \d+ s\n {2}redis-master is down: Bad file format reading .*(\n {2}.*\bredis-master\b.*)*$/;
    await expect(cluster.up({ steward: true })).rejects.toThrow(why);
    const master = await cluster.master();
    expect(master).not.toBe("redis-master");
    expect(await cluster.call(master, "GET", "a")).toBe("1");
    expect(await cluster.call(master, "SET", "b", "2")).toBe("OK");
  });

  it("has others that die meanwhile restarted at once", async () => {
    const slow =
      "redis: { port: BASE, replicas: 2, nodes: { redis-slave-1: { config: { key-load-delay: 2000 } } } }\n";
    cluster = await LiveCluster.started(ONE_SENTINEL + slow, { steward: true });
    await cluster.call("redis-master", "EVAL", "for i = 1, 2000 do redis.call('SET', i, i) end", "0");
    let over = false;
    const rebuilt = reinit(cluster.ctx, { node: "redis-slave-1", keep: true }).finally(() => (over = true));
    await cluster.eventually("the copy is being read", ({ nodes }) =>
      nodes.some(({ node, progress }) => node === "redis-slave-1" && progress !== null),
    );
    const killed = ["redis-master", "redis-slave-2"];
    await cluster.kill(...killed);
    const back = async () => {
      const processes = await cluster.runtime.inspect();
      return killed.every((id) => processes.some(({ node, state }) => node === id && state === "running"));
    };
    expect(await until(back, { deadlineMs: 30_000 }), cluster.logs()).toBe(true);
    expect(over).toBe(false);
    await rebuilt;
    await cluster.settled();
    expect(await cluster.call("redis-slave-1", "DBSIZE")).toBe(2000);
  });
});

it("a master is not restarted without a word when it takes long to read its data", async () => {
  cluster = await LiveCluster.started(`${ONE_SENTINEL}redis: { port: BASE, replicas: 0 }\n`);
  const [log = ""] = await cluster.runtime.logFiles("redis-master");
  appendFileSync(log, "1:M 01 Dec 2026 10:00:00.000 * DB loaded from append only file: 102.345 seconds\n");
  const pid = async () => (await cluster.runtime.inspect()).find(({ node }) => node === "redis-master")?.pid;
  const before = await pid();

  const asked = await vedetteInline(cluster.dir, "restart", "redis-master");
  expect(asked.code).toBe(2);
  expect(asked.err).toMatch(
    /nobody can write until it is back, and redis-master took 1m 42s to read its data/i,
  );
  expect(await pid()).toBe(before);

  expect(await vedetteInline(cluster.dir, "restart", "redis-master", "--yes")).toMatchObject({ code: 0 });
  expect(await pid()).not.toBe(before);
  // Its last start was a short one.
  const again = await vedetteInline(cluster.dir, "restart", "redis-master");
  expect(again).toMatchObject({ code: 2, err: expect.not.stringContaining("to read its data") });
});
