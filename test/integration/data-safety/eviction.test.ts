import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, NO_AUTH_YAML } from "../../support/live-cluster.ts";

const KEY_COUNT = 100;
const STORE = "maxmemory: 64mb, maxmemory-policy: noeviction";
const SMALL_CACHE = "maxmemory: 6mb, maxmemory-policy: allkeys-lru";

/** Starts a master and two replicas that hold 10 MB and never evict. */
async function startFilledCluster(yaml = "") {
  const cluster = await LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 2, config: { ${STORE} } }\n${yaml}`,
    {
      supervisor: true,
    },
  );
  onTestFinished(() => cluster.destroy());
  const fill = "for i = 1, ARGV[1] do redis.call('SETRANGE', 'key:' .. i, 100000, 'x') end";
  await cluster.call("redis-master", "EVAL", fill, "0", String(KEY_COUNT - 1));
  await cluster.writeReplicated("last", "1");
  const file = join(cluster.dir, "vedette.yaml");
  return {
    cluster,
    run: (...args: string[]) => runVedetteInProcess(cluster.dir, ...args),
    edit: (from: string, to: string) => writeFileSync(file, readFileSync(file, "utf8").replace(from, to)),
    countKeys: async () => cluster.call(await cluster.getMaster(), "DBSIZE"),
  };
}

it("applies a file that evicts keys only with `up --accept eviction`", async () => {
  const { cluster, run, edit, countKeys } = await startFilledCluster();
  const listPids = async () => (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);
  const pids = await listPids();
  edit(STORE, SMALL_CACHE);
  for (const command of [
    "up",
    "restart",
    "restart --all-at-once",
    "restart redis-slave-1",
    "start redis-slave-1",
    "reinit redis-slave-1",
    "restore latest",
  ])
    expect(await run(...command.split(" "), "--yes"), command).toMatchObject({
      code: 2,
      err: expect.stringMatching(/ 100 keys [^]*evict up to [\d.]+ MiB of keys[^]*up --accept eviction/),
    });
  expect(await listPids()).toEqual(pids);

  // A supervisor that has read the declined file restarts a crashed node in the same way.
  await cluster.runtime.stateDirectory.acquireLease("test", "change").then(async (lease) => {
    await cluster.kill("redis-slave-1");
    await LiveCluster.open(cluster.dir).start("redis-slave-1");
    await lease.release();
  });
  await cluster.waitForConvergence();
  expect(await cluster.call("redis-slave-1", "CONFIG", "GET", "maxmemory-policy")).toContain("noeviction");
  expect(await countKeys()).toBe(KEY_COUNT);

  expect(await run("up", "--accept", "eviction")).toMatchObject({
    code: 0,
    err: expect.stringContaining("evict up to"),
  });
  expect(await countKeys()).toBeLessThan(KEY_COUNT);
});

it("leaves noeviction and lowers the durability only with consent, although the data fits", async () => {
  const { cluster, run, edit } = await startFilledCluster("durability: confirmed");
  const expectRefusals = async (risks: string, ...others: string[]) => {
    for (const command of ["up", "restart", ...others])
      expect(await run(...command.split(" "), "--yes"), command).toMatchObject({
        code: 2,
        err: expect.stringContaining(`up --accept ${risks}\``),
      });
  };
  const readSetting = (name: string) => cluster.call("redis-master", "CONFIG", "GET", name);
  // With two replicas, these levels have the same directives.
  edit("durability: confirmed", "durability: fenced");
  await expectRefusals("durability");
  edit("durability: fenced", "durability: async");
  edit("noeviction", "allkeys-lru");
  await expectRefusals("eviction,durability", "doctor --fix");
  expect((await run("up", "--accept", "eviction")).code).toBe(2);
  expect(await readSetting("maxmemory-policy")).toContain("noeviction");
  expect(await readSetting("min-replicas-to-write")).toContain("1");

  expect((await run("up", "--accept", "eviction,durability")).code).toBe(0);
  expect(await readSetting("maxmemory-policy")).toContain("allkeys-lru");
  expect(await readSetting("min-replicas-to-write")).toContain("0");
  expect((await run("up")).code).toBe(0);
});

it("restarts a crashed node with its fence if the supervisor has read a declined edit", async () => {
  const { cluster, edit } = await startFilledCluster("durability: confirmed");
  edit("durability: confirmed", "durability: async");
  // A certificate renewal or a password rotation restarts the supervisor like this.
  await cluster.runtime.supervisor.stop(5_000);
  await LiveCluster.open(cluster.dir).runtime.supervisor.start();
  await cluster.kill("redis-slave-1");
  await cluster.waitForConvergence();
  expect(await cluster.call("redis-slave-1", "CONFIG", "GET", "min-replicas-to-write")).toContain("1");
});

it("promotes no replica that would evict keys, even if Sentinel prefers it", async () => {
  const { cluster, run, countKeys } = await startFilledCluster();
  const small = "redis-slave-1";
  await cluster.call(
    small,
    "CONFIG",
    "SET",
    "maxmemory",
    "6mb",
    "maxmemory-policy",
    "allkeys-lru",
    "replica-priority",
    "1",
  );
  expect(await run("switchover", "--to", small, "--yes")).toMatchObject({
    code: 1,
    err: expect.stringMatching(/as master it would evict [\d.]+ MiB/),
  });
  await cluster.waitFor("priority 0", ({ nodes }) =>
    nodes.some(({ node, priority }) => node === small && priority === 0),
  );
  expect((await run("status", "--json")).out).toContain("REPLICA_WOULD_EVICT");
  await cluster.kill("redis-master");
  expect((await cluster.waitForNewMaster("redis-master")).master?.node).toBe("redis-slave-2");
  expect(await countKeys()).toBe(KEY_COUNT);

  await cluster.waitForConvergence();
  await run("doctor", "--fix", "--yes");
  await cluster.waitFor("priority 100", ({ nodes }) =>
    nodes.some(({ node, priority }) => node === small && priority === 100),
  );
});

it("refuses a lower limit on a stopped cluster, whose data cannot be measured", async () => {
  const { run, edit, countKeys } = await startFilledCluster("");
  expect((await run("down")).code).toBe(0);
  edit(STORE, SMALL_CACHE);
  for (const command of [["up"], ["restart"], ["start", "redis-master"]])
    expect(await run(...command, "--yes")).toMatchObject({
      code: 2,
      err: expect.stringContaining("it is unknown"),
    });
  edit(SMALL_CACHE, STORE);
  expect((await run("up")).code).toBe(0);
  expect(await countKeys()).toBe(KEY_COUNT);
});

it("generates no password or certificate for a command that is not confirmed", async () => {
  const { cluster, run, edit } = await startFilledCluster(NO_AUTH_YAML);
  const listSecrets = () =>
    readdirSync(cluster.topology.stateDir, { recursive: true, encoding: "utf8" }).filter((name) =>
      /password|secrets\/|\.key$/.test(name),
    );
  const before = listSecrets();
  edit("auth: off", "auth: acl, tls: on");
  expect(await run("restart", "--all-at-once")).toMatchObject({
    code: 2,
    err: expect.stringContaining("cannot ask"),
  });
  expect((await run("restart", "--yes")).code).toBe(2);
  edit(STORE, SMALL_CACHE);
  expect((await run("up", "--yes")).code).toBe(2);
  expect(listSecrets()).toEqual(before);
  edit(SMALL_CACHE, STORE);
  expect((await run("restart", "--all-at-once", "--yes")).code).toBe(0);
  expect(listSecrets()).not.toEqual(before);
});
