import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import type { NodeId } from "../../../src/config/topology.ts";
import { waitForCompleteAof } from "../../../src/engine/actions/persist-before-stop.ts";
import { startNode, stopNode } from "../../../src/features/lifecycle/node-operations.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { addStartSetting } from "../../support/faults/host-crash.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const KEY_COUNT = 100;

describe("a restart", () => {
  const getCluster = useSharedCluster(() => LiveCluster.createAndStart());

  it("needs no full resync under load, and leaves every node with its AOF", async () => {
    const cluster = getCluster();
    await waitUntilIdle(cluster);
    const before = countFullResyncs(cluster);
    const writer = new TrackingWriter(cluster).start();
    onTestFinished(() => writer.stop());
    await writer.waitForWrite();
    const result = await runVedetteInProcess(cluster.dir, "restart", "--yes");
    expect(result.code, result.err).toBe(0);
    await writer.waitForWrite();
    await writer.stop();
    expect(countFullResyncs(cluster)).toBe(before);
    expect(await writer.findLostWrites(true)).toEqual([]);
    for (const id of cluster.listDataNodeIds())
      expect(await cluster.call(id, "INFO", "persistence")).toContain("aof_enabled:1");
    // Every write must also be in the AOF files.
    await waitUntilIdle(cluster);
    await cluster.killAll();
    await cluster.up();
    expect(await writer.findLostWrites(true)).toEqual([]);
  });

  it("loads the AOF after a kill before the sync, although CONFIG REWRITE has disabled it", async () => {
    const cluster = getCluster();
    const { master, replica } = await stopReplica(cluster);
    await blockSync(cluster, master);
    await startAndLoad(cluster, replica);
    expect(await cluster.call(replica, "CONFIG", "GET", "appendonly")).toEqual(["appendonly", "no"]);
    const keyCount = await cluster.call(master, "DBSIZE");
    await cluster.call(replica, "CONFIG", "REWRITE");
    await cluster.kill(replica);
    writeFileSync(getRdbPath(cluster, replica), ""); // only the AOF can provide the keys now
    await startAndLoad(cluster, replica);
    expect(await cluster.call(replica, "CONFIG", "GET", "appendonly")).toEqual(["appendonly", "yes"]);
    expect(await cluster.call(replica, "DBSIZE")).toBe(keyCount);
  });

  it("loses no write if the node is promoted and killed before it has rewritten its AOF", async () => {
    const cluster = getCluster();
    const { replica } = await stopReplica(cluster);
    await promoteDuringSlowRewrite(cluster, replica);
    await cluster.writeReplicated("in-window", "1");
    expect(await cluster.call(replica, "INFO", "persistence")).toContain("aof_rewrite_in_progress:1");
    const children = await listChildPids(cluster, replica);
    await cluster.kill(replica);
    for (const pid of children) process.kill(pid, "SIGKILL"); // the slow rewrite would outlive the test
    await cluster.start(replica);
    await cluster.waitForConvergence();
    expect(await cluster.getMaster()).not.toBe(replica);
    for (const id of cluster.listDataNodeIds()) expect(await cluster.call(id, "GET", "in-window")).toBe("1");
  });

  it("keeps a master's writes across `down` and `up` although its first AOF rewrite has failed", async () => {
    const cluster = getCluster();
    const { replica: promoted } = await stopReplica(cluster);
    await promoteDuringSlowRewrite(cluster, promoted);
    for (const id of cluster.listDataNodeIds()) if (id !== promoted) await cluster.kill(id);
    await cluster.call(promoted, "SET", "unreplicated", "1");
    // After three failures, Redis waits for a minute before it retries.
    const failRewrite = async () => {
      for (const pid of await listChildPids(cluster, promoted)) process.kill(pid, "SIGKILL");
      return cluster.call(promoted, "INFO", "persistence");
    };
    await expect
      .poll(failRewrite, { timeout: 30_000, interval: 500 })
      .toContain("aof_rewrites_consecutive_failures:3");
    await expect.poll(failRewrite, { timeout: 30_000, interval: 500 }).toContain("aof_rewrite_in_progress:0");
    await cluster.call(promoted, "CONFIG", "SET", "rdb-key-save-delay", "0");
    await cluster.call(promoted, "CONFIG", "REWRITE");
    const result = await runVedetteInProcess(cluster.dir, "down", "--yes");
    expect(result.code, result.err).toBe(0);
    await cluster.up();
    expect(await cluster.call(await cluster.getMaster(), "GET", "unreplicated")).toBe("1");
  });

  it("completes an AOF rewrite that waits behind a save before it stops the node", async () => {
    const cluster = getCluster();
    const { master, replica } = await stopReplica(cluster);
    const allowSync = await blockSync(cluster, master);
    await startAndLoad(cluster, replica);
    await cluster.call(master, "SET", "after-restart", "1");
    const keyCount = Number(await cluster.call(master, "DBSIZE"));
    await cluster.call(
      replica,
      "CONFIG",
      "SET",
      "rdb-key-save-delay",
      String(Math.round(5_000_000 / keyCount)),
    );
    await cluster.call(replica, "BGSAVE");
    await cluster.call(replica, "CONFIG", "SET", "rdb-key-save-delay", "0");
    await allowSync();
    const readInfo = () => cluster.call(replica, "INFO", "persistence");
    await expect.poll(readInfo, { timeout: 30_000 }).toContain("aof_enabled:1");
    await stopNode(cluster.ctx, replica, false);
    writeFileSync(getRdbPath(cluster, replica), ""); // only the AOF can provide the keys now
    await blockSync(cluster, master);
    await startAndLoad(cluster, replica);
    await cluster.call(replica, "CONFIG", "SET", "replica-serve-stale-data", "yes");
    expect(await cluster.call(replica, "GET", "after-restart")).toBe("1");
  });

  it("loads the AOF if the RDB file has another replication ID", async () => {
    const cluster = getCluster();
    const { master, replica } = await stopReplica(cluster);
    editRdb(cluster, replica, (rdb) => rdb.replace(/repl-id\(.{40}/, `repl-id(${"f".repeat(40)}`));
    await startAndLoad(cluster, replica);
    expect(
      readLog(cluster, replica)
        .match(/DB loaded from \w+/g)
        ?.at(-1),
    ).toBe("DB loaded from append");
    expect(await cluster.call(replica, "DBSIZE")).toBe(await cluster.call(master, "DBSIZE"));
  });

  it("loads the AOF at the next start if the RDB file is corrupt", async () => {
    const cluster = getCluster();
    const { master, replica } = await stopReplica(cluster);
    editRdb(cluster, replica, (rdb) => rdb.slice(0, -100));
    await cluster.start(replica);
    await cluster.waitFor("the server has failed to load the RDB file", ({ nodes }) =>
      nodes.some(({ node, pid }) => node === replica && pid === null),
    );
    await startAndLoad(cluster, replica);
    expect(await cluster.call(replica, "DBSIZE")).toBe(await cluster.call(master, "DBSIZE"));
  });
});

/** Waits until the cluster has converged and every node has a complete AOF. */
async function waitUntilIdle(cluster: LiveCluster): Promise<void> {
  await cluster.waitForConvergence();
  for (const id of cluster.listDataNodeIds())
    await waitForCompleteAof(cluster.ctx, id, new AbortController().signal);
}

/** Writes some keys, and stops a replica gracefully. */
async function stopReplica(cluster: LiveCluster): Promise<{ master: NodeId; replica: NodeId }> {
  await waitUntilIdle(cluster);
  const master = await cluster.getMaster();
  const replica = cluster.listDataNodeIds().find((id) => id !== master) ?? "";
  await cluster.call(
    master,
    "MSET",
    ...Array.from({ length: KEY_COUNT }, (_, i) => [`key:${i}`, "1"]).flat(),
  );
  await cluster.writeReplicated("last", "1");
  await stopNode(cluster.ctx, replica, false);
  return { master, replica };
}

/** Starts a stopped replica with an AOF rewrite that takes a second per key, and switches over to it. */
async function promoteDuringSlowRewrite(cluster: LiveCluster, id: NodeId): Promise<void> {
  const removeDelay = addStartSetting(cluster, id, "rdb-key-save-delay", "1000000");
  await startAndLoad(cluster, id).finally(removeDelay);
  await cluster.waitForConvergence();
  const result = await runVedetteInProcess(cluster.dir, "switchover", "--to", id, "--yes");
  expect(result.code, result.err).toBe(0);
}

/** Keeps replicas from syncing with the master until the test ends or the returned function is called. */
async function blockSync(cluster: LiveCluster, master: NodeId): Promise<() => Promise<void>> {
  const user = cluster.topology.security.auth === "acl" ? "replication" : "default";
  await cluster.call(master, "ACL", "SETUSER", user, "-psync", "-sync");
  const allow = async () => void (await cluster.call(master, "ACL", "SETUSER", user, "+psync"));
  onTestFinished(async () => {
    await allow();
    // A replica whose PSYNC was just refused would succeed with SYNC, and then never acknowledge a write.
    await cluster.waitForConvergence();
    await cluster.call(master, "ACL", "SETUSER", user, "+sync");
  });
  return allow;
}

async function startAndLoad(cluster: LiveCluster, id: NodeId): Promise<void> {
  await startNode(cluster.ctx, id, false);
  const isLoaded = async () => (await cluster.call(id, "PING").catch(() => null)) === "PONG";
  await waitFor(`${id} to load its data`, isLoaded, {
    timeoutMs: 30_000,
    describeState: () => cluster.collectLogs(),
  });
}

/** Counts the full resyncs in the replicas' logs, because a restart resets the master's `sync_full`. */
function countFullResyncs(cluster: LiveCluster): number {
  const logs = cluster.listDataNodeIds().map((id) => readLog(cluster, id));
  const count = logs.join("").match(/REPLICA sync: Finished with success/g)?.length ?? 0;
  expect(count).toBeGreaterThan(0); // the first sync of each replica
  return count;
}

async function listChildPids(cluster: LiveCluster, id: NodeId): Promise<number[]> {
  const pid = (await cluster.runtime.nodes.inspect()).find(({ node }) => node === id)?.pid;
  return (readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? []).map(Number);
}

function readLog(cluster: LiveCluster, id: NodeId): string {
  return readFileSync(cluster.runtime.paths.log(id), "utf8");
}

function getRdbPath(cluster: LiveCluster, id: NodeId): string {
  return join(cluster.topology.redis.nodes.find((node) => node.id === id)!.dataDir, "dump.rdb");
}

function editRdb(cluster: LiveCluster, id: NodeId, change: (rdb: string) => string): void {
  const path = getRdbPath(cluster, id);
  writeFileSync(path, change(readFileSync(path, "latin1")), "latin1");
}
