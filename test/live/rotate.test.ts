import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { ROTATION, type RotationRecord } from "../../src/runtimes/rotation-record.ts";
import { connect } from "../../src/redis/client.ts";
import type { Access } from "../../src/redis/access.ts";
import { allNodes, dial, type ClusterNode } from "../../src/topology/model.ts";
import { USERS, type User } from "../../src/topology/users.ts";
import { becomesHealthy, vedette, vedetteRunning } from "../kit/cli.ts";
import { LiveCluster } from "../kit/live-cluster.ts";
import { answerTo } from "../kit/secured.ts";
import { seldom } from "../kit/seldom.ts";
import { Writer } from "../kit/writer.ts";

let cluster: LiveCluster;
afterEach(async () => cluster?.destroy());

const run = (...args: string[]) => vedette(cluster.dir, ...args);
/** The cluster as somebody sees it who reads the secrets now. */
const anew = () => LiveCluster.open(cluster.dir);
const accesses = () => {
  const { ctx } = anew();
  return Object.fromEntries(USERS.map((user) => [user, ctx.accessOf(user)])) as Record<User, Access>;
};
const nodes = () => allNodes(cluster.topology);

async function started(security: string): Promise<void> {
  const made = await LiveCluster.create(`security: ${security}`);
  cluster = made;
  const up = run("up");
  expect(up.code, up.err).toBe(0);
  cluster = anew();
  await cluster.settled();
}

/** Whether each node lets somebody in: with the user's own first command, for a PING is not everybody's. */
async function letsIn(access: Access, among: readonly ClusterNode[] = nodes()): Promise<boolean[]> {
  const answers = await Promise.all(among.map((node) => answerTo(node, access)));
  return answers.map((answer) => !/WRONGPASS/.test(answer));
}

/** Kills a rotation as soon as it has come so far, and has it finished. */
async function killedAt(phase: RotationRecord["phase"]): Promise<void> {
  await started("{ auth: acl }");
  const old = accesses();
  const child = spawn(process.execPath, [resolve("dist/vedette.js"), "rotate", "password"], {
    cwd: cluster.dir,
    stdio: "ignore",
  });
  const ended = once(child, "exit");
  const there = async () =>
    (await cluster.runtime.store.read(ROTATION))?.phase === phase || child.exitCode !== null;
  expect(await until(there, { deadlineMs: 20_000, everyMs: 1 })).toBe(true);
  child.kill("SIGKILL");
  await ended;
  expect((await cluster.runtime.store.read(ROTATION))?.phase).toBe(phase);
  // The steward is the one from before: what it brings back now has to know both passwords, as all others do.
  cluster = anew();
  const { operator } = cluster.ctx.secrets.also;
  await cluster.kill("redis-slave-1");
  await cluster.settled();
  const restarted = nodes().filter(({ id }) => id === "redis-slave-1");
  for (const password of [cluster.ctx.access.password, operator ?? null])
    expect(await letsIn({ ...cluster.ctx.access, password }, restarted)).toEqual([true]);
  // A node that is down now comes back before it goes on, or it never could.
  expect(run("stop", "redis-slave-2").code).toBe(0);
  const up = run("up");
  expect(up.code, up.err).toBe(0);
  expect(run("rotate", "password")).toMatchObject({
    code: 1,
    err: expect.stringContaining("rotate finish"),
  });
  const done = run("rotate", "finish");
  expect(done.code, done.err).toBe(0);
  const fresh = accesses();
  expect(fresh.operator.password).not.toBe(old.operator.password);
  expect((await letsIn(old.operator)).some(Boolean)).toBe(false);
  expect((await letsIn(fresh.operator)).every(Boolean)).toBe(true);
  cluster = anew();
  // The steward brings a node back with what it knows: the old password must not come back with it.
  await cluster.kill("redis-slave-1");
  await cluster.settled();
  expect((await letsIn(old.operator)).some(Boolean)).toBe(false);
  await cluster.kill(await cluster.master());
  const { epoch } = await cluster.settled();
  expect(epoch).toBeGreaterThan(0);
}

describe("new passwords of Vedette's own users", () => {
  seldom("are in force everywhere, the old ones nowhere, and a writing client notices nothing", async () => {
    await started("{ auth: acl, tls: on }");
    const old = accesses();
    const writer = new Writer(cluster).start();
    await writer.wroteAgain();
    const failures = writer.failed;
    const done = run("rotate", "password");
    expect(done.code, done.err).toBe(0);
    expect(done.out).toContain("in force everywhere");
    await writer.wroteAgain();
    expect(writer.failed).toBe(failures);
    const fresh = accesses();
    for (const user of USERS) {
      const same = user === "application";
      expect(fresh[user].password === old[user].password, user).toBe(same);
      expect(await letsIn(old[user], cluster.topology.redis.nodes), user).toEqual(
        cluster.topology.redis.nodes.map(() => same),
      );
      expect((await letsIn(fresh[user], cluster.topology.redis.nodes)).every(Boolean), user).toBe(true);
    }
    cluster = anew();
    await becomesHealthy(cluster.dir);
    expect(existsSync(join(cluster.topology.stateDir, "secrets", "operator.previous"))).toBe(false);
    // Links that are made from now on: a failover, the old master as a replica, and a start of everything.
    const failover = run("test-failover", "--yes");
    expect(failover.code, failover.out + failover.err).toBe(0);
    await cluster.settled();
    await writer.stop();
    expect(await writer.lost(false, cluster)).toEqual([]);
    expect(run("down").code).toBe(0);
    const up = run("up");
    expect(up.code, up.err).toBe(0);
    await cluster.settled();
  });

  seldom("come to their end after a kill -9 while nodes go over to them", () => killedAt("use"));
  seldom("come to their end after a kill -9 while nodes learn them", () => killedAt("accept"));
  seldom("come to their end after a kill -9 while the old ones are taken away", () => killedAt("retire"));

  seldom("are refused while a node is down, which would come back with the old ones", async () => {
    await started("{ auth: acl }");
    expect(run("stop", "redis-slave-1").code).toBe(0);
    const refused = run("rotate", "password");
    expect(refused).toMatchObject({ code: 1, err: expect.stringContaining("redis-slave-1 does not answer") });
    expect(await cluster.runtime.store.read(ROTATION)).toBeNull();
    expect(run("rotate", "password", "--user", "somebody")).toMatchObject({
      code: 2,
      err: expect.stringContaining("the users are app, operator"),
    });
    expect(run("rotate", "password", "--from", "x")).toMatchObject({
      code: 2,
      err: expect.stringContaining("add --user app"),
    });
    expect(run("rotate", "finish")).toMatchObject({
      code: 1,
      err: expect.stringContaining("none is under way"),
    });
  });
});

async function bothValid(security: string): Promise<void> {
  await started(security);
  const old = accesses().application;
  const master = nodes().find(({ id }) => id === "redis-master") as ClusterNode;
  const client = await connect({ ...dial(master), ...old, deadlineMs: 5_000 });
  await client.call("CLIENT", "SETNAME", "shop");
  const user = security.includes("acl") ? ["--user", "app"] : [];
  const begun = run("rotate", "password", ...user);
  expect(begun.code, begun.err).toBe(0);
  expect(begun.out).toContain("then: vedette rotate finish");
  const fresh = accesses().application;
  expect(fresh.password).not.toBe(old.password);
  for (const access of [old, fresh]) expect((await letsIn(access)).every(Boolean)).toBe(true);
  await becomesHealthy(cluster.dir);
  expect(run("status").out).toContain("ROTATION_UNFINISHED");

  const early = run("rotate", "finish");
  expect(early).toMatchObject({ code: 1, err: expect.stringContaining("(shop) at redis-master") });
  expect((await letsIn(old)).every(Boolean)).toBe(true);
  client.close();
  cluster.disconnect(); // with one password for all nobody can tell us from an application

  const finishing = vedetteRunning(cluster.dir, "rotate", "finish");
  let said = "";
  finishing.stderr?.setEncoding("utf8").on("data", (text: string) => (said += text));
  // Not "exit": what it wrote last may still be on its way then.
  const closed = once(finishing, "close");
  while (finishing.exitCode === null) await answerTo(master, old);
  await closed;
  expect([finishing.exitCode, said]).toEqual([1, expect.stringContaining("it is valid again")]);
  expect((await letsIn(old)).every(Boolean)).toBe(true);

  const done = run("rotate", "finish");
  expect(done.code, done.err).toBe(0);
  expect((await letsIn(old)).some(Boolean)).toBe(false);
  expect((await letsIn(fresh)).every(Boolean)).toBe(true);
  cluster = anew();
  await cluster.settled();
  const failover = run("test-failover", "--yes");
  expect(failover.code, failover.out + failover.err).toBe(0);
  expect(run("down").code).toBe(0);
  const up = run("up");
  expect(up.code, up.err).toBe(0);
  await cluster.settled();
  expect((await letsIn(old)).some(Boolean)).toBe(false);
}

describe("a new password of clients is valid beside the old one until nobody has that any more", () => {
  it("of the application's user", () => bothValid("{ auth: acl, tls: on }"));
  seldom("of everybody, with one password for all", () => bothValid("{ auth: password }"));
});

seldom("one that somebody has written into its file before the end is in force afterwards", async () => {
  await started("{ auth: acl }");
  expect(run("rotate", "password", "--user", "app").code).toBe(0);
  const rotated = accesses().application;
  writeFileSync(join(cluster.topology.stateDir, "secrets/app"), "another-password\n");
  const done = run("rotate", "finish", "--force");
  expect(done.code, done.err).toBe(0);
  expect((await letsIn(rotated)).some(Boolean)).toBe(false);
  expect((await letsIn(accesses().application)).every(Boolean)).toBe(true);
});

seldom("a password that somebody else keeps is not Vedette's to change; one in a file is", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-own-"));
  try {
    writeFileSync(join(dir, "own"), "first-password\n", { mode: 0o600 });
    writeFileSync(join(dir, "new"), "second-password\n", { mode: 0o600 });
    await started(`{ passwordFile: ${dir}/own }`);
    expect(run("rotate", "password", "--from", join(dir, "new")).code).toBe(0);
    const done = run("rotate", "finish", "--force");
    expect(done.code, done.err).toBe(0);
    expect(readFileSync(join(dir, "own"), "utf8")).toBe("second-password\n");
    cluster = anew();
    await cluster.settled();
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    writeFileSync(file, text.replace(/passwordFile: \S+/, `passwordCommand: cat ${dir}/own`));
    expect(run("rotate", "password")).toMatchObject({
      code: 2,
      err: expect.stringContaining("Vedette cannot change it there"),
    });
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
