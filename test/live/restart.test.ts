import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import { handOver, oneByOne } from "../../src/operations/one-by-one.ts";
import { stopNode } from "../../src/operations/one-node.ts";
import type { RestartPlan } from "../../src/operations/plans/plan-restart.ts";
import { restartVerb } from "../../src/operations/restart.ts";
import { vedetteInline } from "../kit/cli.ts";
import { freePorts, LiveCluster } from "../kit/live-cluster.ts";
import { Writer } from "../kit/writer.ts";

let cluster: LiveCluster;

beforeAll(async () => {
  cluster = await LiveCluster.started("", { steward: true });
}, 60_000);

afterAll(async () => cluster?.destroy());

const pids = async () => (await cluster.runtime.inspect()).map(({ pid }) => pid);

it("hands the master over though what one look has allowed the next one refuses", async () => {
  await cluster.settled();
  const { runtime } = cluster;
  const from = await cluster.master();
  const prioritise = (priority: string) =>
    Promise.all(cluster.redis().map((id) => cluster.call(id, "CONFIG", "SET", "replica-priority", priority)));
  let leases = 0;
  const lease: typeof runtime.lease = async (...asked) => {
    const held = await runtime.lease(...asked);
    if (++leases > 1) return held;
    await prioritise("0");
    return { ...held, release: () => prioritise("100").then(() => held.release()) };
  };
  const ctx = { ...cluster.ctx, runtime: Object.create(runtime, { lease: { value: lease } }) };
  await handOver(ctx, from, new AbortController().signal);
  expect(leases).toBeGreaterThan(1);
  expect(await cluster.master()).not.toBe(from);
});

it("restarts every node while clients write, the master last and after another one took over, and loses nothing", async () => {
  await cluster.settled();
  const [before, old] = [await pids(), await cluster.master()];
  const planned = await vedetteInline(cluster.dir, "restart", "--dry-run", "--json");
  expect(JSON.parse(planned.out).order).toHaveLength(before.length);
  expect(JSON.parse(planned.out)).toMatchObject({ way: "one-by-one", handsOver: old });
  expect(JSON.parse(planned.out).order.at(-1)).toBe(old);
  expect(await pids()).toEqual(before);

  const writer = new Writer(cluster).start();
  try {
    await writer.wroteAgain();
    const done = await vedetteInline(cluster.dir, "restart", "--yes", "--json");
    expect(done, done.err).toMatchObject({ code: 0 });
    await writer.wroteAgain();
    const told = JSON.parse(done.out);
    expect(told.restarted).toHaveLength(before.length);
    expect(told.restarted.at(-1)).toBe(old);
    expect(told.master).not.toBe(old);
    expect(await cluster.master()).toBe(told.master);
  } finally {
    await writer.stop();
  }
  const after = await pids();
  for (const pid of after) expect([null, ...before]).not.toContain(pid);
  expect(await writer.lost(true)).toEqual([]);
});

it("asks before a smaller maxmemory has the nodes delete keys, and touches nothing", async () => {
  const master = await cluster.master();
  await cluster.call(master, "SET", "large", "x".repeat(8 * 1024 * 1024));
  const file = join(cluster.dir, "vedette.yaml");
  const text = readFileSync(file, "utf8");
  const before = await pids();
  writeFileSync(
    file,
    text.replace("port: ", "config: { maxmemory: 4mb, maxmemory-policy: allkeys-lru }, port: "),
  );
  const refused = await vedetteInline(cluster.dir, "restart");
  writeFileSync(file, text);
  expect(refused).toMatchObject({ code: 2, err: expect.stringMatching(/deletes .* MiB of keys at once/) });
  expect(await pids()).toEqual(before);
  expect(await cluster.call(master, "EXISTS", "large")).toBe(1);
});

it("stops nothing at once that could not be started again: somebody has the new port", async () => {
  await cluster.settled();
  const file = join(cluster.dir, "vedette.yaml");
  const text = readFileSync(file, "utf8");
  const base = await freePorts(10);
  const squatter = createServer().listen(base + 1, "127.0.0.1");
  await once(squatter, "listening");
  const before = await pids();
  writeFileSync(file, text.replace(/port: \d+/, `port: ${base}`));
  const refused = await vedetteInline(cluster.dir, "restart", "--all-at-once", "--yes");
  writeFileSync(file, text);
  squatter.close();
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining(`needs 127.0.0.1:${base + 1}`) });
  expect(await pids()).toEqual(before);
});

it("has another node take over before a master is restarted, and returns when it is in sync", async () => {
  await cluster.settled();
  // So soon after one move the Sentinels allow no other: the restart has to wait for that.
  expect(await vedetteInline(cluster.dir, "switchover", "--yes")).toMatchObject({ code: 0 });
  const master = await cluster.master();
  const writer = new Writer(cluster).start();
  try {
    await writer.wroteAgain();
    const done = await vedetteInline(cluster.dir, "restart", master, "--json");
    expect(done, done.err).toMatchObject({ code: 0 });
    expect(JSON.parse(done.out)).toMatchObject({ restarted: [master], master: await cluster.master() });
    const seen = (await cluster.look()).nodes.find(({ node }) => node === master);
    expect(seen).toMatchObject({ role: "replica", link: "up" });
    await writer.wroteAgain();
  } finally {
    await writer.stop();
  }
  expect(await writer.lost(true)).toEqual([]);
});

it("goes by who is master now, and not by a plan from before another one took over", async () => {
  await cluster.settled();
  const [old, never] = [await cluster.master(), new AbortController().signal];
  const requestOf = (node: string) => ({ node, allAtOnce: false, waitMs: null });
  const plans = new Map<string, RestartPlan>();
  for (const node of cluster.redis())
    plans.set(node, (await restartVerb.propose(cluster.ctx, requestOf(node), true)).plan);
  const asPlanned = (node: string) => restartVerb.run(cluster.ctx, requestOf(node), plans.get(node)!, never);
  expect(plans.get(old)?.handsOver).toBe(old);
  await handOver(cluster.ctx, old, never);
  const [master, before] = [await cluster.master(), await pids()];
  await expect(asPlanned(master)).rejects.toThrow(`restarting ${master}: it has become the master meanwhile`);
  expect(await pids()).toEqual(before);
  expect(await asPlanned(old)).toMatchObject({ restarted: [old], master });
});

it("has a replica hand over first that was promoted while its turn waited for the lease", async () => {
  await cluster.settled();
  const [master, never, { runtime }] = [await cluster.master(), new AbortController().signal, cluster];
  const replica = cluster.redis().find((id) => id !== master) ?? "";
  const leases: string[] = [];
  const lease: typeof runtime.lease = async (...asked) => {
    if (leases.push(asked[0]) === 1) await handOver(cluster.ctx, master, never, replica);
    return runtime.lease(...asked);
  };
  const ctx = { ...cluster.ctx, runtime: Object.create(runtime, { lease: { value: lease } }) };
  const turns = { masterMoves: "last", advice: "" } as const;
  expect(await oneByOne(ctx, "restarting", [replica], never, turns)).toEqual([replica]);
  expect(leases.join()).toMatch(new RegExp(`^restart ${replica},switchover.*,restart ${replica}$`));
});

it("hands the master over once no node writes its append-only file anew", async () => {
  await cluster.settled();
  await cluster.write("slow", "1");
  const master = await cluster.master();
  const replica = cluster.redis().find((id) => id !== master) ?? "";
  await cluster.call(replica, "CONFIG", "SET", "rdb-key-save-delay", "60000000");
  await cluster.call(replica, "BGREWRITEAOF");
  const said: string[] = [];
  const report = (line: string) => void said.push(line);
  const handedOver = handOver({ ...cluster.ctx, report }, master, new AbortController().signal);
  await expect
    .poll(() => said, { timeout: 20_000 })
    .toEqual([`waiting: ${replica} writes its append-only file anew`]);
  await cluster.call(replica, "CONFIG", "SET", "rdb-key-save-delay", "0", "appendonly", "no"); // which ends the rewrite
  await cluster.call(replica, "CONFIG", "SET", "appendonly", "yes");
  await handedOver;
  expect(await cluster.master()).not.toBe(master);
});

it("fails for a node that is not in sync within the time that it was given", async () => {
  await cluster.settled();
  const master = await cluster.master();
  const replica = cluster.redis().find((id) => id !== master) ?? "";
  const user = cluster.topology.security.auth === "acl" ? "replication" : "default";
  await cluster.call(master, "ACL", "SETUSER", user, "-psync", "-sync");
  const late = await vedetteInline(cluster.dir, "restart", replica, "--wait", "1ms");
  await cluster.call(master, "ACL", "SETUSER", user, "+psync", "+sync");
  expect(late).toMatchObject({ code: 1, err: expect.stringContaining("it runs again, but") });
  expect(late.err).not.toContain("waiting:"); // as it says of any longer wait
  expect(await vedetteInline(cluster.dir, "restart", "--wait", "1s")).toMatchObject({ code: 2 });
  await cluster.settled();
});

it("is refused while a node is down, and touches nothing", async () => {
  await cluster.settled();
  const master = await cluster.master();
  const [replica = ""] = cluster.redis().filter((id) => id !== master);
  await stopNode(cluster.ctx, replica, false);
  const before = await pids();
  const refused = await vedetteInline(cluster.dir, "restart", "--yes");
  expect(refused).toMatchObject({
    code: 1,
    err: expect.stringMatching(new RegExp(`${replica} is down[^]*or vedette restart --all-at-once`)),
  });
  expect(await pids()).toEqual(before);
});
