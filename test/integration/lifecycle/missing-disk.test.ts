import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { beforeEach, expect, it, onTestFinished } from "vitest";
import { runVedetteInProcess, runVedetteSync } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

const [MASTER, REPLICA] = ["redis-master", "redis-slave-1"];

let cluster: LiveCluster;

beforeEach(async () => {
  cluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 2, dataDir: disk }\n");
  onTestFinished(() => LiveCluster.open(cluster.dir).destroy()); // a test may change the configuration
  await cluster.call(MASTER, "SET", "precious", "1");
});

async function run(...args: string[]): Promise<void> {
  const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, out + err).toBe(0);
}

async function runRefused(...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, out + err).toBe(1);
  return err;
}

/** Leaves an empty directory, as an unmounted disk does. Returns a function that brings the files back. */
function unmount(name = "disk"): () => void {
  const [dir, away] = [join(cluster.dir, name), join(cluster.dir, `unmounted-${basename(name)}`)];
  renameSync(dir, away);
  mkdirSync(dir);
  return () => renameSync(away, dir); // fails if a file was created in the mount point
}

it("refuses to start without the disk, and starts with all data once it is back", async () => {
  await run("down");
  const mount = unmount();
  for (const args of [["up"], ["start", REPLICA]])
    expect(await runRefused(...args)).toContain(join(cluster.dir, "disk", REPLICA));
  expect((await cluster.runtime.nodes.inspect()).filter(({ pid }) => pid !== null)).toEqual([]);
  mount();
  await run("up");
  expect(await cluster.call(MASTER, "GET", "precious")).toBe("1");
});

it("keeps nodes that start without a command waiting until the disk is back", async () => {
  await run("down");
  const mount = unmount();
  await cluster.start(...cluster.listSentinelIds());
  for (const id of cluster.listDataNodeIds()) await cluster.runtime.control.start(id);
  await cluster.waitFor("all nodes wait", ({ nodes }) =>
    nodes.every(({ cause }) => cause === "missing-data-dir"),
  );
  expect(readdirSync(join(cluster.dir, "disk"))).toEqual([]);
  mount();
  await cluster.waitForConvergence();
  expect(await cluster.call(MASTER, "GET", "precious")).toBe("1");
});

it("rebuilds a replica whose disk is gone with the advised command", async () => {
  await run("stop", REPLICA);
  unmount(`disk/${REPLICA}`);
  expect(await runRefused("up")).toContain(`vedette reinit ${REPLICA}`);
  await run("reinit", REPLICA, "--yes", "--no-keep");
  expect(await cluster.call(REPLICA, "GET", "precious")).toBe("1");
});

it.each([
  [REPLICA, MASTER],
  [MASTER, REPLICA],
])("starts a stopped cluster without the disk of %s by forcing %s", async (lost, forced) => {
  await run("down");
  unmount(`disk/${lost}`);
  expect(await runRefused("up")).toContain(`vedette up --force-master ${lost === MASTER ? "NODE" : forced}`);
  await run("up", "--force-master", forced, "--yes");
  expect(await cluster.call(lost, "GET", "precious")).toBe("1");
});

it("restores a backup after all disks are gone, or starts empty if forced", async () => {
  await run("backup");
  await run("down");
  rmSync(join(cluster.dir, "disk"), { recursive: true });
  expect(await runRefused("up")).toContain("vedette restore latest");
  await run("restore", "latest", "--yes");
  expect(await cluster.call(MASTER, "GET", "precious")).toBe("1");
  await run("restore", "--commit", "--yes");

  await run("down");
  unmount();
  await run("up", "--force-master", MASTER, "--yes");
  expect(await cluster.call(MASTER, "DBSIZE")).toBe(0);
});

it("refuses to create a new cluster in place of a state directory whose disk is missing", async () => {
  await run("clean", "--yes");
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, `${readFileSync(file, "utf8").replace(", dataDir: disk", "")}stateDir: disk\n`);
  await run("up");
  runVedetteSync(cluster.dir, "connect-master", "--", "SET", "precious", "1");
  await run("down");
  const mount = unmount();
  expect(await runRefused("up", "--yes")).toContain(join(cluster.dir, "disk", cluster.topology.name));
  mount();
  await run("up");
  expect(runVedetteSync(cluster.dir, "connect-master", "--", "GET", "precious").out).toContain("1");
  await run("clean", "--yes");
  await run("up", "--dry-run");
});

it("refuses to create an empty cluster next to its own backups, unless it was deleted", async () => {
  await run("backup");
  await run("down");
  const [mountData, mountState] = [unmount(), unmount(".vedette")];
  for (const args of [["up"], ["up", "--dry-run"], ["restart", "--yes"], ["start", MASTER]])
    expect(await runRefused(...args)).toMatch(/has backups of live\d+-\w{8}.*dump-\d.*nothing was changed/);
  const advice = /`vedette (restore .*?)`/.exec(await runRefused("up"))?.[1] ?? "";
  mountData();
  mountState();
  await run("up");
  expect(await cluster.call(MASTER, "GET", "precious")).toBe("1");

  const loseDisks = async () => {
    await run("down");
    for (const name of [".vedette", "disk"]) rmSync(join(cluster.dir, name), { recursive: true });
  };
  await loseDisks();
  await run(...advice.split(" "), "--yes");
  expect(runVedetteSync(cluster.dir, "connect-master", "--", "GET", "precious").out).toContain("1");
  await run("restore", "--commit", "--yes");
  await loseDisks();
  await run("up", "--force-master", MASTER, "--yes");
  await run("clean", "--yes");
  await run("up");
}, 240_000);
