import { once } from "node:events";
import { cpSync, mkdirSync, readFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import { upgradeVerb } from "../../src/operations/upgrade.ts";
import { findBinary } from "../../src/runtimes/state/binaries.ts";
import { silentAtFirst } from "../kit/late-answers.ts";
import { vedetteInline, vedetteRunning } from "../kit/cli.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { installNextVersion } from "../kit/next-version.ts";
import { CURRENT_SERVERS } from "../kit/current-servers.ts";
import { seldom } from "../kit/seldom.ts";
import { Writer } from "../kit/writer.ts";

const PATH = process.env["PATH"] ?? "";
let cluster: LiveCluster;

beforeAll(async () => {
  cluster = await LiveCluster.started("redis: { port: BASE, replicas: 2 }\n");
  await cluster.settled();
}, 60_000);

afterAll(async () => {
  process.env["PATH"] = PATH;
  await cluster?.destroy();
});

const doctor = async () => (await vedetteInline(cluster.dir, "doctor")).out;
const versions = async () => (await cluster.look()).nodes.map(({ version }) => version);

it("has every node run what is installed by now, and nobody else, while clients write", async () => {
  const nothing = await vedetteInline(cluster.dir, "upgrade");
  expect(nothing).toMatchObject({ code: 0, out: expect.stringContaining("all nodes run what is installed") });
  expect(await doctor()).not.toContain("UPGRADE_DUE");

  const installed = join(cluster.dir, "installed");
  const next = installNextVersion(installed);
  process.env["PATH"] = `${installed}:${PATH}`;
  expect(await doctor()).toMatch(
    new RegExp(`UPGRADE_DUE +Redis ${next} is installed, redis-master and 5 more`),
  );
  const planned = JSON.parse((await vedetteInline(cluster.dir, "upgrade", "--dry-run", "--json")).out);
  expect(planned).toMatchObject({ to: { version: next }, handsOver: "redis-master" });
  expect(await versions()).not.toContain(next);

  const writer = new Writer(cluster).start();
  try {
    await writer.wroteAgain();
    // Ended half way: the next call goes on from what it sees.
    expect((await vedetteInline(cluster.dir, "restart", "redis-slave-1")).code).toBe(0);
    expect(await versions()).toEqual([
      expect.not.stringContaining(next),
      next,
      expect.not.stringContaining(next),
    ]);
    const later = await silentAtFirst(cluster, "redis-slave-2");
    const { plan } = await upgradeVerb.propose(later, { back: false }, true);
    expect(plan.order).toContain("redis-slave-2");
    const done = await vedetteInline(cluster.dir, "upgrade", "--json");
    expect(done, done.err).toMatchObject({ code: 0 });
    expect(JSON.parse(done.out).restarted).toHaveLength(planned.order.length - 1);
    await writer.wroteAgain();
  } finally {
    await writer.stop();
  }
  expect(await versions()).toEqual([next, next, next]);
  expect(await writer.lost(true)).toEqual([]);
  expect(await doctor()).not.toContain("UPGRADE_DUE");
});

it("does not restart a node that was away at the question, and is the master by now", async () => {
  const { plan } = await upgradeVerb.propose(cluster.ctx, { back: true }, true);
  const stale = { ...plan, away: [await cluster.master()] };
  await expect(
    upgradeVerb.run(cluster.ctx, { back: true }, stale, new AbortController().signal),
  ).rejects.toThrow("it has become the master meanwhile");
});

it("goes back, and to programs that lie elsewhere, and the file says so from then on", async () => {
  const file = join(cluster.dir, "vedette.yaml");
  const before = readFileSync(file, "utf8");
  const [newer] = await versions();
  expect(await vedetteInline(cluster.dir, "upgrade", "--to", cluster.dir)).toMatchObject({
    code: 2,
    err: expect.stringContaining("there is no redis-server"),
  });
  const back = await vedetteInline(cluster.dir, "upgrade", "--back", "--yes");
  expect(back.code, back.err).toBe(0);
  // Older replicas are not left to a newer master: it moves after the three Sentinels and one of them.
  expect(back.err).toMatch(/\(4 of 6\)(?:(?!5 of 6)[^])*is master now/);
  expect(readFileSync(file, "utf8")).toBe(
    `${before}programs: ${dirname(findBinary("redis-server", { PATH }))}\n`,
  );
  expect(await versions()).not.toContain(newer);
  // Starting a node starts the version that the file names.
  await cluster.kill("redis-slave-1");
  expect((await vedetteInline(cluster.dir, "up", "--no-steward")).code).toBe(0);
  expect(await versions()).not.toContain(newer);
  // An operator who types it again does not know whether it has come to its end.
  const again = await vedetteInline(cluster.dir, "upgrade", "--back", "--yes");
  expect(again).toMatchObject({ code: 0, out: expect.stringContaining("all nodes run") });
  const installed = await vedetteInline(
    cluster.dir,
    "upgrade",
    "--to",
    join(cluster.dir, "installed"),
    "--yes",
  );
  expect(installed.code, installed.err).toBe(0);
  expect(readFileSync(file, "utf8")).toBe(before);
  expect(await versions()).toEqual([newer, newer, newer]);
});

/** As a server that stumbles over the data of one node, and passes every trial without that. */
function installStumbling(dir: string, server: string, { topology }: LiveCluster, node: string): void {
  const stumbles = `case $1 in ${topology.stateDir}/*/${node}/*) echo "1:M 01 Jan 2030 00:00:00.000 # Fatal error loading the DB: Invalid argument. Exiting."; exit 1; esac`;
  writeFileSync(join(dir, "redis-server"), `#!/bin/sh\n${stumbles}\nexec ${server} "$@"\n`, { mode: 0o755 });
}

it("ends with a node that does not come back while all others serve, and goes back from there", async () => {
  const [before, master] = [await versions(), await cluster.master()];
  const replica = cluster.redis().find((id) => id !== master) ?? "";
  const broken = join(cluster.dir, "broken");
  installNextVersion(broken);
  renameSync(join(broken, "redis-server"), join(broken, "real-server"));
  installStumbling(broken, join(broken, "real-server"), cluster, replica);

  const failed = await vedetteInline(cluster.dir, "upgrade", "--to", broken, "--yes");
  expect(failed).toMatchObject({
    code: 1,
    err: expect.stringMatching(`${replica}: it has ended again[^]*upgrade --back`),
  });
  expect(await cluster.call(master, "SET", "serves", "1")).toBe("OK");
  const back = await vedetteInline(cluster.dir, "upgrade", "--back", "--yes");
  expect(back.code, back.err).toBe(0);
  expect((await cluster.settled()).master?.node).toBe(master);
  expect(await versions()).toEqual(before);
  expect(await doctor()).not.toContain("UPGRADE_DUE");
});

it("keeps the server that a package has replaced, for the way back", async () => {
  const { runtime } = cluster;
  const path = findBinary("redis-server", process.env);
  renameSync(path, `${path}.old`);
  cpSync(`${path}.old`, path);
  rmSync(`${path}.old`);
  const kept = (await runtime.ranBy("redis-master")) ?? "";
  expect(kept).toContain(cluster.topology.stateDir);
  expect(readFileSync(join(kept, "redis-server")).equals(readFileSync(path))).toBe(true);
});

seldom("is killed at a Sentinel, at a replica and as the master moves, and goes on each time", async () => {
  const own = await LiveCluster.started("", { steward: true });
  onTestFinished(() => own.destroy());
  await own.settled();
  const installed = join(own.dir, "installed");
  const next = installNextVersion(installed);
  const isAway = (nodes: string[]) => async () =>
    (await own.runtime.inspect()).some(({ node, pid }) => nodes.includes(node) && pid === null);
  const moves = async () => (await own.runtime.store.operation())?.kind === "move-master";
  const writer = new Writer(own).start();
  onTestFinished(() => writer.stop());
  for (const isThere of [isAway(own.sentinels()), isAway(own.redis()), moves]) {
    const upgrading = vedetteRunning(own.dir, "upgrade", "--to", installed, "--yes");
    const ended = once(upgrading, "close");
    let said = "";
    upgrading.stderr?.on("data", (part) => (said += part));
    const isTime = async () => upgrading.exitCode !== null || isThere();
    const met = await until(isTime, { deadlineMs: 60_000, everyMs: 2 });
    upgrading.kill("SIGKILL");
    expect(met, said).toBe(true);
    expect(await ended, said).toEqual([null, "SIGKILL"]);
    await writer.wroteAgain();
  }
  const done = await vedetteInline(own.dir, "upgrade", "--to", installed, "--yes");
  expect(done.code, done.err).toBe(0);
  await writer.stop();
  const { nodes, sentinels } = await own.settled();
  expect(new Set([...nodes, ...sentinels].map(({ version }) => version))).toEqual(new Set([next]));
  expect(await writer.lost(true)).toEqual([]);
});

describe.each(CURRENT_SERVERS)("an upgrade to $name", (server) => {
  const newer = server.binDir;

  it.skipIf(server.isSkipped)(
    "asks for confirmation without a verified backup, and loses no write",
    async () => {
      const own = await LiveCluster.started("redis: { port: BASE, replicas: 2 }\n");
      onTestFinished(() => own.destroy());
      await own.settled();
      const asked = await vedetteInline(own.dir, "upgrade", "--to", newer);
      expect(asked).toMatchObject({ code: 2, err: expect.stringContaining("there is no verified backup") });
      const writer = new Writer(own).start();
      await writer.wroteAgain();
      const done = await vedetteInline(own.dir, "upgrade", "--to", newer, "--yes", "--json");
      await writer.wroteAgain();
      await writer.stop();
      expect(done.code, done.err).toBe(0);
      const running = (await own.look()).nodes.map(({ version }) => version);
      expect(new Set(running)).toEqual(new Set([JSON.parse(done.out).to.version]));
      expect(await writer.lost(true)).toEqual([]);
    },
  );

  it.skipIf(server.isSkipped)(
    "rolls back from halfway, although the old server cannot read the new data",
    async () => {
      const own = await LiveCluster.started("redis: { port: BASE, replicas: 2 }\n");
      onTestFinished(() => own.destroy());
      const before = (await own.settled()).nodes.map(({ version }) => version);
      await own.call("redis-master", "SET", "stays", "1");
      const broken = join(own.dir, "broken");
      mkdirSync(broken);
      for (const name of ["redis-cli", "redis-check-rdb", "redis-check-aof"])
        symlinkSync(join(newer, name), join(broken, name));
      const { order } = JSON.parse((await vedetteInline(own.dir, "restart", "--dry-run", "--json")).out);
      const [ahead, last] = (order as string[]).filter((id) => id.includes("slave")) as [string, string];
      installStumbling(broken, join(newer, "redis-server"), own, last);
      const failed = await vedetteInline(own.dir, "upgrade", "--to", broken, "--yes");
      expect(failed).toMatchObject({ code: 1, err: expect.stringContaining(`${last}: it has ended again`) });
      await own.call(ahead, "CONFIG", "REWRITE"); // in its own words
      await own.call(ahead, "BGREWRITEAOF").catch(() => {}); // it may be at it
      const planned = async () => {
        const said = await vedetteInline(own.dir, "upgrade", "--back", "--dry-run", "--json");
        return JSON.parse(said.out).rebuilt?.[0] as string | undefined;
      };
      expect(await until(planned, { deadlineMs: 30_000 })).toBe(ahead);
      const back = await vedetteInline(own.dir, "upgrade", "--back", "--yes");
      expect(back.code, back.err).toBe(0);
      expect((await own.settled()).nodes.map(({ version }) => version)).toEqual(before);
      expect(await own.call(ahead, "GET", "stays")).toBe("1");
    },
  );
});
