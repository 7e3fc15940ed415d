import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, expect, it } from "vitest";
import {
  switchOverBeforeRestart,
  performRollingRestart,
} from "../../../src/features/lifecycle/rolling-restart.ts";
import { stopNode } from "../../../src/features/lifecycle/node-operations.ts";
import type { RestartPlan } from "../../../src/features/lifecycle/plan-restart.ts";
import { restartOperation } from "../../../src/features/lifecycle/restart.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { reserveTestPorts, LiveCluster } from "../../support/live-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";

let cluster: LiveCluster;

beforeAll(async () => {
  cluster = await LiveCluster.createAndStart("", { supervisor: true });
}, 60_000);

afterAll(async () => cluster?.destroy());

const listPids = async () => (await cluster.runtime.nodes.inspect()).map(({ pid }) => pid);

it("retries the switchover when its preconditions pass before the lease is acquired and fail afterward", async () => {
  await cluster.waitForConvergence();
  const { runtime } = cluster;
  const from = await cluster.getMaster();
  const setReplicaPriority = (priority: string) =>
    Promise.all(
      cluster.listDataNodeIds().map((id) => cluster.call(id, "CONFIG", "SET", "replica-priority", priority)),
    );
  let leaseCount = 0;
  const lease: typeof runtime.stateDirectory.acquireLease = async (...args) => {
    const acquired = await runtime.stateDirectory.acquireLease(...args);
    if (++leaseCount > 1) return acquired;
    await setReplicaPriority("0");
    return { ...acquired, release: () => setReplicaPriority("100").then(() => acquired.release()) };
  };
  const ctx = {
    ...cluster.ctx,
    runtime: overrideRuntimePart(runtime, "stateDirectory", { acquireLease: lease }),
  };
  await switchOverBeforeRestart(ctx, from, new AbortController().signal);
  expect(leaseCount).toBeGreaterThan(1);
  expect(await cluster.getMaster()).not.toBe(from);
});

it("restarts every node without losing writes, and restarts the master last, after a switchover", async () => {
  await cluster.waitForConvergence();
  const [before, oldMaster] = [await listPids(), await cluster.getMaster()];
  const planned = await runVedetteInProcess(cluster.dir, "restart", "--dry-run", "--json");
  expect(JSON.parse(planned.out).order).toHaveLength(before.length);
  expect(JSON.parse(planned.out)).toMatchObject({ strategy: "rolling", switchoverFrom: oldMaster });
  expect(JSON.parse(planned.out).order.at(-1)).toBe(oldMaster);
  expect(await listPids()).toEqual(before);

  const writer = new TrackingWriter(cluster).start();
  try {
    await writer.waitForWrite();
    const result = await runVedetteInProcess(cluster.dir, "restart", "--yes", "--json");
    expect(result, result.err).toMatchObject({ code: 0 });
    await writer.waitForWrite();
    const report = JSON.parse(result.out);
    expect(report.restarted).toHaveLength(before.length);
    expect(report.restarted.at(-1)).toBe(oldMaster);
    expect(report.master).not.toBe(oldMaster);
    expect(await cluster.getMaster()).toBe(report.master);
  } finally {
    await writer.stop();
  }
  const after = await listPids();
  for (const pid of after) expect([null, ...before]).not.toContain(pid);
  expect(await writer.findLostWrites(true)).toEqual([]);
});

it("refuses --all-at-once without stopping any node when another process uses a new port", async () => {
  await cluster.waitForConvergence();
  const file = join(cluster.dir, "vedette.yaml");
  const text = readFileSync(file, "utf8");
  const base = await reserveTestPorts(10);
  const portBlocker = createServer().listen(base + 1, "127.0.0.1");
  await once(portBlocker, "listening");
  const before = await listPids();
  writeFileSync(file, text.replace(/port: \d+/, `port: ${base}`));
  const refused = await runVedetteInProcess(cluster.dir, "restart", "--all-at-once", "--yes");
  writeFileSync(file, text);
  portBlocker.close();
  expect(refused).toMatchObject({ code: 1, err: expect.stringContaining(`needs 127.0.0.1:${base + 1}`) });
  expect(await listPids()).toEqual(before);
});

it("switches over before restarting the master, and returns once the restarted node is in sync", async () => {
  await cluster.waitForConvergence();
  // The Sentinels do not allow another failover immediately after this switchover, so the restart must wait.
  expect(await runVedetteInProcess(cluster.dir, "switchover", "--yes")).toMatchObject({ code: 0 });
  const master = await cluster.getMaster();
  const writer = new TrackingWriter(cluster).start();
  try {
    await writer.waitForWrite();
    const result = await runVedetteInProcess(cluster.dir, "restart", master, "--json");
    expect(result, result.err).toMatchObject({ code: 0 });
    expect(JSON.parse(result.out)).toMatchObject({ restarted: [master], master: await cluster.getMaster() });
    const status = (await cluster.observe()).nodes.find(({ node }) => node === master);
    expect(status).toMatchObject({ role: "replica", link: "up" });
    await writer.waitForWrite();
  } finally {
    await writer.stop();
  }
  expect(await writer.findLostWrites(true)).toEqual([]);
});

it("uses the current master when a switchover happened after the restart was planned", async () => {
  await cluster.waitForConvergence();
  const [oldMaster, signal] = [await cluster.getMaster(), new AbortController().signal];
  const createRequest = (node: string) => ({ node, allAtOnce: false, waitMs: null });
  const plans = new Map<string, RestartPlan>();
  for (const node of cluster.listDataNodeIds())
    plans.set(node, (await restartOperation.propose(cluster.ctx, createRequest(node), true)).plan);
  const runPlannedRestart = (node: string) =>
    restartOperation.run(cluster.ctx, createRequest(node), plans.get(node)!, signal);
  expect(plans.get(oldMaster)?.switchoverFrom).toBe(oldMaster);
  await switchOverBeforeRestart(cluster.ctx, oldMaster, signal);
  const [master, before] = [await cluster.getMaster(), await listPids()];
  await expect(runPlannedRestart(master)).rejects.toThrow(
    `restarting ${master}: the node has become the master since the restart was planned`,
  );
  expect(await listPids()).toEqual(before);
  expect(await runPlannedRestart(oldMaster)).toMatchObject({ restarted: [oldMaster], master });
});

it("switches over first when the replica to restart was promoted while the restart waited for the lease", async () => {
  await cluster.waitForConvergence();
  const [master, signal, { runtime }] = [await cluster.getMaster(), new AbortController().signal, cluster];
  const replica = cluster.listDataNodeIds().find((id) => id !== master) ?? "";
  const leases: string[] = [];
  const lease: typeof runtime.stateDirectory.acquireLease = async (...args) => {
    if (leases.push(args[0]) === 1) await switchOverBeforeRestart(cluster.ctx, master, signal, replica);
    return runtime.stateDirectory.acquireLease(...args);
  };
  const ctx = {
    ...cluster.ctx,
    runtime: overrideRuntimePart(runtime, "stateDirectory", { acquireLease: lease }),
  };
  const options = { switchoverTiming: "last", advice: "", by: "vedette restart" } as const;
  expect(await performRollingRestart(ctx, "restarting", [replica], signal, options)).toEqual([replica]);
  expect(leases.join()).toMatch(new RegExp(`^restart ${replica},switchover.*,restart ${replica}$`));
  const progress = (await runtime.store.readHistory()).filter(
    ({ operation }) => operation === "rolling restart",
  );
  expect(progress.slice(-2)).toMatchObject([{ remaining: [replica] }, { ok: true }]);
});

it("delays the switchover until no node is rewriting its AOF", async () => {
  await cluster.waitForConvergence();
  await cluster.writeReplicated("slow", "1");
  const master = await cluster.getMaster();
  const replica = cluster.listDataNodeIds().find((id) => id !== master) ?? "";
  await cluster.call(replica, "CONFIG", "SET", "rdb-key-save-delay", "60000000");
  await cluster.call(replica, "BGREWRITEAOF");
  const messages: string[] = [];
  const report = (line: string) => void messages.push(line);
  const pendingSwitchover = switchOverBeforeRestart(
    { ...cluster.ctx, report },
    master,
    new AbortController().signal,
  );
  await expect
    .poll(() => messages, { timeout: 20_000 })
    .toEqual([`waiting for ${replica} to finish its AOF rewrite`]);
  // Disabling `appendonly` aborts the AOF rewrite.
  await cluster.call(replica, "CONFIG", "SET", "rdb-key-save-delay", "0", "appendonly", "no");
  await cluster.call(replica, "CONFIG", "SET", "appendonly", "yes");
  await pendingSwitchover;
  expect(await cluster.getMaster()).not.toBe(master);
});

it("fails when the restarted node is not in sync within the --wait timeout", async () => {
  await cluster.waitForConvergence();
  const master = await cluster.getMaster();
  const replica = cluster.listDataNodeIds().find((id) => id !== master) ?? "";
  const user = cluster.topology.security.auth === "acl" ? "replication" : "default";
  await cluster.call(master, "ACL", "SETUSER", user, "-psync", "-sync");
  const timedOut = await runVedetteInProcess(cluster.dir, "restart", replica, "--wait", "1ms");
  await cluster.call(master, "ACL", "SETUSER", user, "+psync"); // after SYNC, a replica acknowledges no writes
  expect(timedOut).toMatchObject({ code: 1, err: expect.stringContaining("the node is running again, but") });
  expect(timedOut.err).not.toContain("waiting:"); // Only a longer wait prints this progress message.
  expect(await runVedetteInProcess(cluster.dir, "restart", "--wait", "1s")).toMatchObject({ code: 2 });
  await cluster.waitForConvergence();
  await cluster.call(master, "ACL", "SETUSER", user, "+sync");
});

it("refuses a rolling restart and changes nothing while a node is down", async () => {
  await cluster.waitForConvergence();
  const master = await cluster.getMaster();
  const [replica = ""] = cluster.listDataNodeIds().filter((id) => id !== master);
  await stopNode(cluster.ctx, replica, false);
  const before = await listPids();
  const refused = await runVedetteInProcess(cluster.dir, "restart", "--yes");
  expect(refused).toMatchObject({
    code: 1,
    err: expect.stringMatching(new RegExp(`${replica} is down[^]*or run \`vedette restart --all-at-once\``)),
  });
  expect(await listPids()).toEqual(before);
});
