import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { expect, it, onTestFinished } from "vitest";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const [MASTER, REPLICA] = ["redis-master", "redis-slave-1"];
const LOW_LIMIT = "replica 1mb 0 0";
/** With 1,000 keys, a save takes 6 s. The clients write 3 MB per second. */
const CONFIG = `{ rdb-key-save-delay: 6000, auto-aof-rewrite-percentage: 0, repl-backlog-size: 1mb, client-output-buffer-limit: ${LOW_LIMIT} }`;

it("refuses to take a replica away if its full resync would loop, and finishes with the printed setting", async () => {
  const cluster = await LiveCluster.createAndStart(`redis: { port: BASE, replicas: 1, config: ${CONFIG} }\n`);
  const writing = new AbortController();
  let writer = Promise.resolve();
  onTestFinished(async () => {
    writing.abort();
    await Promise.allSettled([writer]);
    await cluster.destroy();
  });
  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const readInfo = async (field: string) =>
    Number(new RegExp(`^${field}:(.*)`, "m").exec(String(await cluster.call(MASTER, "INFO")))?.[1]);
  await cluster.call(
    MASTER,
    "EVAL",
    "for i = 1, 1000 do redis.call('SET', i, string.rep('x', 20000)) end",
    "0",
  );
  await cluster.waitForConvergence();
  await cluster.call(MASTER, "BGSAVE", "SCHEDULE");
  await waitFor("the save", async () => (await readInfo("rdb_last_bgsave_time_sec")) > 0, {
    timeoutMs: 60_000,
  });
  expect(await run("restart", "--dry-run")).toMatchObject({
    code: 0,
    err: expect.not.stringContaining("warning"),
  });

  const write = async () => {
    // allow-sleep: sets the write rate
    while (!writing.signal.aborted)
      await Promise.all([cluster.call(MASTER, "SET", "hot", "x".repeat(150_000)), delay(50)]);
  };
  writer = write();
  let advice = "";
  for (const command of [
    ["restart", "--yes"],
    ["restart", REPLICA, "--dry-run"],
    ["reinit", REPLICA, "--yes"],
  ]) {
    const { code, err } = await run(...command);
    expect([code, err]).toEqual([1, expect.stringContaining("a full resync would start over without end")]);
    advice = err;
  }

  const file = join(cluster.dir, "vedette.yaml");
  const yaml = readFileSync(file, "utf8");
  writeFileSync(file, yaml.replace("replicas: 1", "replicas: 2"));
  expect(await run("up", "--dry-run")).toMatchObject({
    code: 0,
    err: expect.stringContaining("may start over"),
  });

  // The refusal is right.
  const resyncs = await readInfo("sync_full");
  await cluster.call(REPLICA, "REPLICAOF", "NO", "ONE");
  await cluster.call(REPLICA, "REPLICAOF", "127.0.0.1", String(cluster.topology.redis.nodes[0].port));
  await waitFor("a third attempt", async () => (await readInfo("sync_full")) >= resyncs + 3, {
    timeoutMs: 90_000,
  });

  const limit = /client-output-buffer-limit: (replica \d+mb 0 0)/.exec(advice)?.[1] ?? advice;
  writeFileSync(file, yaml.replace(LOW_LIMIT, limit));
  for (const command of [
    ["up", "--no-supervisor"],
    ["reinit", REPLICA, "--yes"],
  ]) {
    const { code, err } = await run(...command);
    expect([code, err]).toEqual([0, expect.not.stringContaining("start over")]);
  }
});
