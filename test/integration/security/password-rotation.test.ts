import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { PASSWORD_ROTATION_RECORD, type PasswordRotationRecord } from "../../../src/state/rotation-record.ts";
import { connect } from "../../../src/redis/connection.ts";
import type { ConnectionCredentials } from "../../../src/redis/access.ts";
import { listAllNodes, getConnectTarget, type ClusterNode } from "../../../src/config/topology.ts";
import { ACL_USERS, type AclUser } from "../../../src/config/acl-users.ts";
import { waitForHealthSuccess, runVedetteSync, spawnVedette } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { tryNodeCommand } from "../../support/attacks/access-probes.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;
afterEach(async () => cluster?.destroy());

const run = (...args: string[]) => runVedetteSync(cluster.dir, ...args);
/** Opens the cluster again so that it uses the current secrets on disk. */
const reopenCluster = () => LiveCluster.open(cluster.dir);
const readAccessByUser = () => {
  const { ctx } = reopenCluster();
  return Object.fromEntries(ACL_USERS.map((user) => [user, ctx.getAccess(user)])) as Record<
    AclUser,
    ConnectionCredentials
  >;
};
const listNodes = () => listAllNodes(cluster.topology);

async function startSecuredCluster(security: string): Promise<void> {
  const created = await LiveCluster.create(`security: ${security}`);
  cluster = created;
  const up = run("up");
  expect(up.code, up.err).toBe(0);
  cluster = reopenCluster();
  await cluster.waitForConvergence();
}

/**
 * Returns, for each node, whether it accepts the credentials. `NOPERM` counts as acceptance, because not
 * every user may run `PING`. Fails on any other error, such as a refused connection.
 */
async function tryAuthenticate(
  access: ConnectionCredentials,
  targets: readonly ClusterNode[] = listNodes(),
): Promise<boolean[]> {
  const replies = await Promise.all(targets.map((node) => tryNodeCommand(node, access)));
  for (const reply of replies) expect(reply).toMatch(/^PONG$|NOPERM|WRONGPASS/);
  return replies.map((reply) => !/WRONGPASS/.test(reply));
}

/** Kills a rotation as soon as it reaches the given phase, and asserts that `rotate --commit` completes it. */
async function expectFinishAfterKill(phase: PasswordRotationRecord["phase"]): Promise<void> {
  await startSecuredCluster("{ auth: acl }");
  const old = readAccessByUser();
  const child = spawn(process.execPath, [resolve("dist/vedette.js"), "rotate", "password"], {
    cwd: cluster.dir,
    stdio: "ignore",
  });
  const exited = once(child, "exit");
  const hasReachedPhaseOrExited = async () =>
    (await cluster.runtime.store.read(PASSWORD_ROTATION_RECORD))?.phase === phase || child.exitCode !== null;
  await waitFor(`the rotation to reach the phase ${phase} or exit`, hasReachedPhaseOrExited, {
    timeoutMs: 20_000,
    intervalMs: 1,
    describeState: () => cluster.runtime.store.read(PASSWORD_ROTATION_RECORD),
  });
  child.kill("SIGKILL");
  await exited;
  expect((await cluster.runtime.store.read(PASSWORD_ROTATION_RECORD))?.phase).toBe(phase);
  // The supervisor started before the rotation. A node that it restarts now must accept both passwords, like
  // all other nodes.
  cluster = reopenCluster();
  const { operator } = cluster.ctx.secrets.alternatePasswords;
  await cluster.kill("redis-slave-1");
  await cluster.waitForConvergence();
  const restarted = listNodes().filter(({ id }) => id === "redis-slave-1");
  for (const password of [cluster.ctx.access.password, operator ?? null])
    expect(await tryAuthenticate({ ...cluster.ctx.access, password }, restarted)).toEqual([true]);
  // `up` must be able to start a stopped node during an unfinished rotation. Otherwise the rotation could
  // never finish.
  expect(run("stop", "redis-slave-2").code).toBe(0);
  const up = run("up");
  expect(up.code, up.err).toBe(0);
  expect(run("rotate", "password")).toMatchObject({
    code: 1,
    err: expect.stringContaining("rotate --commit"),
  });
  const result = run("rotate", "--commit");
  expect(result.code, result.err).toBe(0);
  const fresh = readAccessByUser();
  expect(fresh.operator.password).not.toBe(old.operator.password);
  expect((await tryAuthenticate(old.operator)).some(Boolean)).toBe(false);
  expect((await tryAuthenticate(fresh.operator)).every(Boolean)).toBe(true);
  cluster = reopenCluster();
  // The supervisor restarts the node with the secrets that it has loaded. The restart must not enable the old
  // password again.
  await cluster.kill("redis-slave-1");
  await cluster.waitForConvergence();
  expect((await tryAuthenticate(old.operator)).some(Boolean)).toBe(false);
  await cluster.kill(await cluster.getMaster());
  const { epoch } = await cluster.waitForConvergence();
  expect(epoch).toBeGreaterThan(0);
}

describe("password rotation for Vedette's internal users", () => {
  it("replaces the passwords on every node without errors for a writing client", async () => {
    await startSecuredCluster("{ auth: acl, tls: on }");
    const old = readAccessByUser();
    const writer = new TrackingWriter(cluster).start();
    await writer.waitForWrite();
    const failures = writer.failureCount;
    const result = run("rotate", "password");
    expect(result.code, result.err).toBe(0);
    expect(result.out).toContain("active everywhere");
    await writer.waitForWrite();
    expect(writer.failureCount).toBe(failures);
    const fresh = readAccessByUser();
    for (const user of ACL_USERS) {
      const isUnchanged = user === "application";
      expect(fresh[user].password === old[user].password, user).toBe(isUnchanged);
      expect(await tryAuthenticate(old[user], cluster.topology.redis.nodes), user).toEqual(
        cluster.topology.redis.nodes.map(() => isUnchanged),
      );
      expect((await tryAuthenticate(fresh[user], cluster.topology.redis.nodes)).every(Boolean), user).toBe(
        true,
      );
    }
    cluster = reopenCluster();
    await waitForHealthSuccess(cluster.dir);
    expect(existsSync(join(cluster.topology.stateDir, "secrets", "operator.previous"))).toBe(false);
    // New connections must work too: test a failover, the old master rejoining as a replica, and a full
    // restart.
    const failover = run("test-failover", "--yes");
    expect(failover.code, failover.out + failover.err).toBe(0);
    await cluster.waitForConvergence();
    await writer.stop();
    expect(await writer.findLostWrites(false, cluster)).toEqual([]);
    expect(run("down").code).toBe(0);
    const up = run("up");
    expect(up.code, up.err).toBe(0);
    await cluster.waitForConvergence();
  });

  it("finishes after a kill -9 while the nodes switch to the new passwords", () =>
    expectFinishAfterKill("use"));
  it("finishes after a kill -9 while the new passwords are added to the nodes", () =>
    expectFinishAfterKill("accept"));
  it("finishes after a kill -9 while the old passwords are removed", () => expectFinishAfterKill("retire"));

  it("refuses to rotate while a node is down, because it would restart with the old passwords", async () => {
    await startSecuredCluster("{ auth: acl }");
    expect(run("stop", "redis-slave-1").code).toBe(0);
    const refused = run("rotate", "password");
    expect(refused).toMatchObject({
      code: 1,
      err: expect.stringContaining("redis-slave-1 is not responding"),
    });
    expect(await cluster.runtime.store.read(PASSWORD_ROTATION_RECORD)).toBeNull();
    expect(run("rotate", "password", "--user", "unknown-user")).toMatchObject({
      code: 2,
      err: expect.stringContaining("specify one of these users: app, operator"),
    });
    expect(run("rotate", "password", "--from-file", "x")).toMatchObject({
      code: 2,
      err: expect.stringContaining("add --user app"),
    });
    expect(run("rotate", "--commit")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no rotation is in progress"),
    });
  });
});

async function expectOverlappingPasswords(security: string): Promise<void> {
  await startSecuredCluster(security);
  const old = readAccessByUser().application;
  const master = listNodes().find(({ id }) => id === "redis-master") as ClusterNode;
  const client = await connect({ ...getConnectTarget(master), ...old, timeoutMs: 5_000 });
  await client.call("CLIENT", "SETNAME", "shop");
  const user = security.includes("acl") ? ["--user", "app"] : [];
  const rotation = run("rotate", "password", ...user);
  expect(rotation.code, rotation.err).toBe(0);
  expect(rotation.out).toContain("then run `vedette rotate --commit`");
  const fresh = readAccessByUser().application;
  expect(fresh.password).not.toBe(old.password);
  for (const access of [old, fresh]) expect((await tryAuthenticate(access)).every(Boolean)).toBe(true);
  await waitForHealthSuccess(cluster.dir);
  expect(run("status").out).toContain("ROTATION_UNFINISHED");

  const early = run("rotate", "--commit");
  expect(early).toMatchObject({ code: 1, err: expect.stringContaining("(shop) connected to redis-master") });
  expect((await tryAuthenticate(old)).every(Boolean)).toBe(true);
  client.close();
  // With a single shared password, the test's own connections are indistinguishable from an application's.
  cluster.disconnect();

  const finishing = spawnVedette(cluster.dir, "rotate", "--commit");
  let stderr = "";
  finishing.stderr?.setEncoding("utf8").on("data", (text: string) => (stderr += text));
  // Wait for `close`, not `exit`: the last output may not have been read yet when `exit` fires.
  const closed = once(finishing, "close");
  while (finishing.exitCode === null) await tryNodeCommand(master, old);
  await closed;
  expect([finishing.exitCode, stderr]).toEqual([1, expect.stringContaining("the old password was restored")]);
  expect((await tryAuthenticate(old)).every(Boolean)).toBe(true);

  const result = run("rotate", "--commit");
  expect(result.code, result.err).toBe(0);
  expect((await tryAuthenticate(old)).some(Boolean)).toBe(false);
  expect((await tryAuthenticate(fresh)).every(Boolean)).toBe(true);
  cluster = reopenCluster();
  await cluster.waitForConvergence();
  const failover = run("test-failover", "--yes");
  expect(failover.code, failover.out + failover.err).toBe(0);
  expect(run("down").code).toBe(0);
  const up = run("up");
  expect(up.code, up.err).toBe(0);
  await cluster.waitForConvergence();
  expect((await tryAuthenticate(old)).some(Boolean)).toBe(false);
}

describe("client password rotation", () => {
  it("accepts both passwords of the application user until no client uses the old one", () =>
    expectOverlappingPasswords("{ auth: acl, tls: on }"));
  it("accepts both shared passwords with auth: password until no client uses the old one", () =>
    expectOverlappingPasswords("{ auth: password }"));
});

it("leaves a pending edit of vedette.yaml for the next up", async () => {
  await startSecuredCluster("{ auth: acl }");
  appendFileSync(join(cluster.dir, "vedette.yaml"), "\nprofile: cache\n");
  const listPendingChanges = () => {
    const { runtime } = reopenCluster();
    return Promise.all(listNodes().map(({ id }) => runtime.config.getPendingChanges(id)));
  };
  const pending = await listPendingChanges();
  expect(pending.flat()).not.toEqual([]);
  const result = run("rotate", "password");
  expect(result.code, result.err).toBe(0);
  expect(await listPendingChanges()).toEqual(pending);
  cluster = reopenCluster();
  const directive = "maxmemory-policy"; // `profile: cache` sets it to allkeys-lru
  for (const node of cluster.topology.redis.nodes) {
    expect(await cluster.call(node.id, "CONFIG", "GET", directive)).toEqual([directive, "noeviction"]);
    // A node that crashed now would restart with this file.
    expect(readFileSync(cluster.runtime.paths.conf(node), "utf8")).not.toContain(`${directive} allkeys-lru`);
  }
});

it("applies a password that was written to the secret file before rotate --commit", async () => {
  await startSecuredCluster("{ auth: acl }");
  expect(run("rotate", "password", "--user", "app").code).toBe(0);
  const rotated = readAccessByUser().application;
  writeFileSync(join(cluster.topology.stateDir, "secrets/app"), "another-password\n");
  const result = run("rotate", "--commit", "--force");
  expect(result.code, result.err).toBe(0);
  expect((await tryAuthenticate(rotated)).some(Boolean)).toBe(false);
  expect((await tryAuthenticate(readAccessByUser().application)).every(Boolean)).toBe(true);
});

it("rotates a password in passwordFile, but refuses to rotate one from passwordCommand", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-own-"));
  try {
    writeFileSync(join(dir, "own"), "first-password\n", { mode: 0o600 });
    writeFileSync(join(dir, "new"), "second-password\n", { mode: 0o600 });
    await startSecuredCluster(`{ auth: password, passwordFile: ${dir}/own }`);
    expect(run("rotate", "password", "--from-file", join(dir, "new")).code).toBe(0);
    const result = run("rotate", "--commit", "--force");
    expect(result.code, result.err).toBe(0);
    expect(readFileSync(join(dir, "own"), "utf8")).toBe("second-password\n");
    cluster = reopenCluster();
    await cluster.waitForConvergence();
    const file = join(cluster.dir, "vedette.yaml");
    const text = readFileSync(file, "utf8");
    writeFileSync(file, text.replace(/passwordFile: \S+/, `passwordCommand: cat ${dir}/own`));
    expect(run("rotate", "password")).toMatchObject({
      code: 2,
      err: expect.stringContaining("change the password at its source"),
    });
  } finally {
    rmSync(dir, { recursive: true, force: true });
  }
});
