import { cpSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, expect, it } from "vitest";
import { listConvergenceIssues } from "../../../src/cluster/availability/convergence.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { getBackupDir } from "../../../src/config/topology.ts";
import { queryNode, requireNode, withNodeConnection } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import type { RedisConnection } from "../../../src/redis/connection.ts";
import { getSupervisorLock } from "../../../src/runtimes/control-plane/supervisor/supervisor-process.ts";
import { readFailoverLog, updateFailoverLog } from "../../../src/state/failover-log.ts";
import { readLostWrites } from "../../../src/state/lost-writes-store.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let hosts: LoopbackHosts;

beforeAll(async () => {
  hosts = await LoopbackHosts.create("sentinel: { downAfter: 2m, failoverTimeout: 2m }\ndurability: async\n");
  await runOn("a", "up");
});
beforeEach(() => waitForConvergence());
afterAll(() => hosts.destroy());

/** Runs a command that must succeed, and returns its stdout. */
async function runOn(host: string, ...args: string[]): Promise<string> {
  const { code, out, err } = await hosts.run(host, ...args);
  expect(code, `vedette ${args.join(" ")} on ${host}:\n${out}${err}`).toBe(0);
  return out;
}

function waitUntil<T>(description: string, check: () => Promise<T | false | null>): Promise<T> {
  return waitFor(description, check, { timeoutMs: 90_000, intervalMs: 500 });
}

const observe = () => observeCluster(hosts.openContext("a"));

function waitForConvergence(): Promise<Snapshot> {
  return waitUntil("the cluster converges", async () => {
    const snapshot = await observe();
    return listConvergenceIssues(hosts.getTopology("a"), snapshot).length === 0 && snapshot;
  });
}

async function getMaster(): Promise<{ node: string; host: string; otherHosts: string[] }> {
  const node = (await observe()).master!.node!;
  const host = requireNode(hosts.getTopology("a"), node).hostName!;
  return { node, host, otherHosts: hosts.names.filter((name) => name !== host) };
}

async function setOrder(value: string): Promise<void> {
  const write = async (redis: RedisConnection) => {
    await redis.call("SET", "order", value);
    await redis.call("WAIT", 2, 10_000);
  };
  await withNodeConnection(hosts.openContext("a"), (await getMaster()).node, write, 20_000);
}

const getOnEveryNode = (key: string) =>
  Promise.all(hosts.names.map((name) => queryNode(hosts.openContext("a"), `redis-${name}`, "GET", key)));

const createBackup = async (host: string) =>
  (JSON.parse(await runOn(host, "backup", "--json")) as { id: string }).id;

async function listBackups(host: string): Promise<string[]> {
  const { backups } = JSON.parse(await runOn(host, "backup", "list", "--json")) as {
    backups: { id: string }[];
  };
  return backups.map(({ id }) => id);
}

it("keeps backups available while a host is down, and updates that host when it returns", async () => {
  await setOrder("1");
  const [lost = "", other = ""] = (await getMaster()).otherHosts;
  const first = await createBackup(lost);
  await hosts.kill(lost);
  await runOn(other, "backup", "verify", first);
  const second = await createBackup(other);
  await runOn(other, "backup", "delete", first, "--yes");
  const refused = await hosts.run(other, "restore", second, "--yes", "--exclude-host", lost);
  expect(refused.err).toContain(`host ${lost} is excluded, and this operation needs every host`);

  await hosts.boot(lost);
  await waitForConvergence();
  expect(await listBackups(lost)).toEqual([second]);
  const third = await createBackup(other);
  const expected = [second, third].flatMap((id) => [`${id}.json`, `${id}.rdb.gz`]);
  for (const name of hosts.names)
    expect(
      readdirSync(getBackupDir(hosts.getTopology(name))).filter((file) => !file.endsWith(".heartbeat")),
    ).toEqual(expected);
});

it("restores on one host, and rolls back on another", async () => {
  await setOrder("backed up");
  const id = await createBackup("a");
  await setOrder("later");
  await runOn("b", "restore", id, "--yes", "--node", "redis-c");
  expect(await getOnEveryNode("order")).toEqual(["backed up", "backed up", "backed up"]);
  await runOn("c", "restore", "--rollback", "--yes");
  expect(await getOnEveryNode("order")).toEqual(["later", "later", "later"]);
});

it("gives every host and supervisor the rotated passwords and renewed certificates", async () => {
  const readOnEveryHost = (file: string) =>
    hosts.names.map((name) => readFileSync(join(hosts.getTopology(name).stateDir, file), "utf8"));
  const listSupervisorPids = () =>
    hosts.names.map((name) => getSupervisorLock(getStatePaths(hosts.getTopology(name)))!.pid);
  for (const [file, command] of [
    ["secrets/operator", ["rotate", "password"]],
    ["tls/client.crt", ["certs", "renew"]],
  ] as const) {
    const [[before], oldPids] = [readOnEveryHost(file), listSupervisorPids()];
    expect((await hosts.run("b", ...command, "--exclude-host", "c")).err).toContain("needs every host");
    await runOn("b", ...command);
    const after = new Set(readOnEveryHost(file));
    expect([after.size, after.has(before!)]).toEqual([1, false]);
    expect(listSupervisorPids().filter((pid) => oldPids.includes(pid))).toEqual([]);
  }
  // systemd restarts the node with the files that it has.
  const [replicaHost = ""] = (await getMaster()).otherHosts;
  await hosts.kill(replicaHost);
  await hosts.boot(replicaHost);
  await waitForConvergence();
});

it("reports the unreplicated writes of a crashed master once, and replays them once", async () => {
  const { node, host, otherHosts } = await getMaster();
  const ctx = hosts.openContext("a");
  await setOrder("replicated");
  // The replicas cannot reconnect while the master rejects their user.
  await queryNode(ctx, node, "ACL", "SETUSER", "replication", "off");
  await queryNode(ctx, node, "CLIENT", "KILL", "TYPE", "replica");
  for (let i = 0; i < 3; i += 1) await queryNode(ctx, node, "INCR", "lost");
  await hosts.crash(node);
  await waitUntil(
    "the master is replaced",
    async () => ![node, undefined].includes((await observe()).master?.node ?? undefined),
  );
  await runOn(host, "start", node);
  await waitUntil(
    "the writes are collected",
    async () => (await readLostWrites(ctx.runtime.store)).length > 0,
  );

  for (const name of hosts.names) {
    const { store } = hosts.openContext(name).runtime;
    expect(await readLostWrites(store)).toMatchObject([{ node, commands: 3 }]);
    expect((await readFailoverLog(store)).filter(({ from }) => from === node)).toHaveLength(1);
  }
  await waitForConvergence();
  expect(await runOn(host, "lost-writes", "--apply", "--yes")).toContain("3 writes replayed");
  expect(await runOn(otherHosts[0]!, "lost-writes", "--apply", "--yes")).toContain("no writes were replayed");
  expect(await queryNode(ctx, (await getMaster()).node, "GET", "lost")).toBe("3");
  expect(await readLostWrites(ctx.runtime.store)).toEqual([]);
});

it("reports no lost writes after a switchover at shutdown and a restart", async () => {
  await setOrder("before");
  const { host, otherHosts } = await getMaster();
  await hosts.shutDown(host);
  await hosts.boot(host);
  const { epoch } = await waitForConvergence();
  await setOrder("after");
  const { store } = hosts.openContext(otherHosts[0]!).runtime;
  const findEntry = async () => (await readFailoverLog(store)).find((each) => each.epoch === epoch);
  await waitUntil("the failover is recorded", async () => (await findEntry())?.divergence != null);
  // A supervisor that starts late can no longer observe the partial resync.
  await updateFailoverLog(store, (log) =>
    log.map((each) =>
      each.epoch === epoch ? { ...each, answer: "unknown", state: "pending", updatedAt: 0 } : each,
    ),
  );
  await waitUntil("the failover is checked", async () => {
    await hosts.run(host, "lost-writes");
    return (await findEntry())?.state !== "pending";
  });
  expect(await findEntry()).toMatchObject({ answer: "none" });
});

it("refuses a master whose directory was reverted after `down`, and keeps the last write as advised", async () => {
  await setOrder("old");
  const master = (await observe()).master?.node ?? "";
  const dir = getStatePaths(hosts.getTopology(master.slice(-1))).redis(master);
  const copy = join(hosts.dir, "reverted");
  cpSync(dir, copy, { recursive: true });
  await setOrder("new");
  await runOn("a", "down");
  rmSync(dir, { recursive: true });
  cpSync(copy, dir, { recursive: true });
  const { code, err } = await hosts.run("b", "up");
  expect([code, err]).toEqual([1, expect.stringContaining(`${master} has older files`)]);
  await runOn("b", "up", "--force-master", /--force-master (\S+)`/.exec(err)?.[1] ?? "", "--yes");
  await waitForConvergence();
  expect(await getOnEveryNode("order")).toEqual(["new", "new", "new"]);
});

it("restores a lost cluster's backup that was copied to one host of a new cluster", async () => {
  await setOrder("survivor");
  await createBackup("a");
  const copy = join(hosts.dir, "copy");
  cpSync(getBackupDir(hosts.getTopology("c")), copy, { recursive: true });
  await Promise.all(hosts.names.map((name) => hosts.wipe(name)));
  await Promise.all(hosts.names.map((name) => hosts.boot(name)));
  cpSync(copy, getBackupDir(hosts.getTopology("b")), { recursive: true });
  await runOn("a", "up");
  await runOn("c", "backup", "import", "shop", "--yes");
  await runOn("a", "restore", "latest", "--yes");
  await runOn("b", "restore", "--commit", "--yes");
  expect(await getOnEveryNode("order")).toEqual(["survivor", "survivor", "survivor"]);
});
