import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterEach, expect, it } from "vitest";
import { vedetteInline } from "../kit/cli.ts";
import { freePorts, LiveCluster, LONG_DOWN_AFTER, OPEN_DOORS } from "../kit/live-cluster.ts";

/** Where it is not about who is master. */
const FEW = "redis: { port: BASE, replicas: 1 }\nsentinel: { port: SENTINELS, count: 1 }\n";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

function edit(change: (text: string) => string): void {
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, change(readFileSync(file, "utf8")));
}

/** The master's value of `key` after a command that stops it has been typed. */
async function after(key: string, ...command: string[]): Promise<unknown> {
  const done = await vedetteInline(cluster.dir, ...command);
  expect(done.code, done.err).toBe(0);
  cluster = LiveCluster.open(cluster.dir);
  await cluster.settled();
  return cluster.call(await cluster.master(), "GET", key);
}

it("what was written while the append-only file was off survives a restart, whatever was edited in between", async () => {
  cluster = await LiveCluster.started(`${FEW}${OPEN_DOORS}`);
  const master = await cluster.master();
  await cluster.write("before", "1");
  await cluster.call(master, "CONFIG", "SET", "appendonly", "no");
  await cluster.write("ports", "moved");
  await cluster.write("large", "x".repeat(8 * 1024 * 1024));
  const elsewhere = await freePorts(10);
  edit((text) => text.replaceAll(/port: \d+(\d)/g, (_, last) => `port: ${elsewhere + Number(last)}`));
  const less = "config: { maxmemory: 4mb, maxmemory-policy: allkeys-lru }";
  edit((text) => text.replace("replicas: 1", `replicas: 1, ${less}`));
  expect(await vedetteInline(cluster.dir, "restart", "--all-at-once")).toMatchObject({
    code: 2,
    err: expect.stringMatching(/With the new maxmemory [^]*nothing was touched/),
  });
  edit((text) => text.replace(`, ${less}`, ""));
  expect(await after("ports", "restart", "--all-at-once", "--yes")).toBe("moved");

  await cluster.call(await cluster.master(), "CONFIG", "SET", "appendonly", "no");
  await cluster.write("users", "added");
  edit((text) => text.replace("auth: off", "auth: acl, tls: on"));
  expect(await after("users", "restart", "--all-at-once", "--yes")).toBe("added");

  // Written down by the node itself, as Sentinel has it do at each failover: the next start reads the RDB.
  await cluster.call(await cluster.master(), "CONFIG", "SET", "appendonly", "no");
  await cluster.call(await cluster.master(), "CONFIG", "REWRITE");
  await cluster.write("rewritten", "yes");
  expect(await after("rewritten", "restart", "--all-at-once", "--yes")).toBe("yes");
});

it("a master that answers nobody is stopped only if its disk has all that it holds", async () => {
  cluster = await LiveCluster.started(`redis: { port: BASE, replicas: 1 }\n${LONG_DOWN_AFTER}`);
  const master = await cluster.master();
  await cluster.call(master, "CONFIG", "SET", "appendonly", "no");
  await cluster.write("later", "1");
  await cluster.runtime.fault(master, "hang");
  for (const command of [["down"], ["stop", master, "--yes"]]) {
    const refused = await vedetteInline(cluster.dir, ...command);
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("cannot be asked whether") });
  }
  expect((await cluster.runtime.inspect()).every(({ pid }) => pid !== null)).toBe(true);
  await cluster.runtime.fault(master, "continue");
  await cluster.settled();
  expect(await after("later", "restart", "--all-at-once", "--yes")).toBe("1");

  await cluster.write("latest", "2");
  await cluster.runtime.fault(master, "hang");
  expect((await vedetteInline(cluster.dir, "down")).code).toBe(0);
  expect(await after("latest", "up")).toBe("2");
});
