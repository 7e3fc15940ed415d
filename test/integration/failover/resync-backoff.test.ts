import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { mountSmallTmpfs } from "../../../src/runtimes/local/temporary-cluster.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

it("slows down the resyncs of a replica with a full disk, names the cause, and recovers", async ({
  skip,
}) => {
  const cluster = await LiveCluster.create(`${ONE_SENTINEL_YAML}redis: { port: BASE, replicas: 1 }\n`);
  const { id: replica, dataDir } = cluster.topology.redis.nodes[1]!;
  onTestFinished(() => cluster.destroy());
  skip(!mountSmallTmpfs(dataDir, 16), "mounting a file system requires root");
  onTestFinished(() => void execFileSync("umount", ["--lazy", dataDir]));
  await cluster.up({ supervisor: true });
  const callMaster = (command: string, ...args: string[]) => cluster.call("redis-master", command, ...args);
  const readSettings = async () => [
    await callMaster("CONFIG", "GET", "repl-diskless-sync-delay"),
    await callMaster("CONFIG", "GET", "repl-diskless-sync-max-replicas"),
  ];
  const countResyncs = async () => Number(/sync_full:(\d+)/.exec(String(await callMaster("INFO")))![1]);
  const configured = await readSettings();
  await callMaster("SET", "bulk", randomBytes(1_000_000).toString("hex"));
  await expect.poll(() => cluster.call(replica, "EXISTS", "bulk"), { timeout: 20_000 }).toBe(1);

  const filler = join(dataDir, "filler");
  expect(() => writeFileSync(filler, Buffer.alloc(16 * 1024 * 1024))).toThrow("ENOSPC");
  await cluster.call(replica, "REPLICAOF", "NO", "ONE");
  await cluster.call(replica, "REPLICAOF", "127.0.0.1", String(cluster.topology.redis.nodes[0].port));
  await expect.poll(readSettings, { timeout: 30_000 }).not.toEqual(configured);
  const before = await countResyncs();
  await delay(25_000); // allow-sleep: the test expects that few resyncs happen
  expect((await countResyncs()) - before).toBeLessThanOrEqual(3);
  expect((await runVedetteInProcess(cluster.dir, "status", "--json")).out).toMatch(
    /No space left|short write/,
  );

  // The next supervisor has no record of the delay.
  await cluster.runtime.supervisor.stop(10_000);
  rmSync(filler);
  await cluster.waitForConvergence();
  await cluster.runtime.supervisor.start();
  await expect.poll(readSettings, { timeout: 30_000 }).toEqual(configured);
});
