import { existsSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import type { Diagnosis } from "../../../src/features/diagnostics/doctor/diagnosis.ts";
import { reinitReplica, reinitOperation } from "../../../src/features/lifecycle/reinit.ts";
import { runVedetteSync, runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { writeSafetyCopy } from "../../support/recovery/safety-copies.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";

let cluster: LiveCluster;
afterEach(() => cluster.destroy());

const NODE = "redis-slave-1";
const getDataDir = () => join(cluster.topology.stateDir, "redis", NODE, "data");
const listSetAsideDirs = () => readdirSync(getDataDir()).filter((name) => name.startsWith("aside-"));

async function getDataId() {
  return (await cluster.runtime.nodeRecords.read()).redis.find((record) => record.node === NODE)?.dataId;
}

/**
 * Starts a cluster in which one replica has a key that the master lacks. Only a full resync removes that key.
 */
async function startDivergedCluster() {
  cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
  await cluster.writeReplicated("a", "1");
  await cluster.writeReplicated("b", "2");
  await cluster.call(NODE, "CONFIG", "SET", "replica-read-only", "no");
  await cluster.call(NODE, "SET", "stray", "x");
  expect(await cluster.call(NODE, "DBSIZE")).toBe(3);
}

describe("reinit", () => {
  it("stops after a few attempts if every resync overruns the output buffer", async () => {
    await startDivergedCluster();
    const master = await cluster.getMaster();
    const settings = {
      "client-output-buffer-limit": "replica 64kb 0 0",
      "repl-backlog-size": "16kb",
      "rdb-key-save-delay": "1000000",
    };
    await cluster.call(master, "CONFIG", "SET", ...Object.entries(settings).flat());
    let isDone = false;
    const overflow = async () => {
      if (String(await cluster.call(master, "INFO", "everything")).includes("rdb_bgsave_in_progress:1"))
        await cluster.call(master, "SET", "much", "x".repeat(2 ** 20));
      return isDone;
    };
    // allow-poll: a background writer that runs until the command has ended
    const writing = pollUntil(overflow, { timeoutMs: 120_000, intervalMs: 100 });
    const { code, err } = await runVedetteInProcess(cluster.dir, "reinit", NODE, "--yes");
    isDone = true;
    await writing;
    expect([code, err]).toEqual([
      1,
      expect.stringMatching(/keeps starting over.*client-output-buffer-limit/),
    ]);
  });

  it("replaces a replica's data with the master's and restores its priority", async () => {
    await startDivergedCluster();
    const before = await getDataId();
    const dryRun = await runVedetteInProcess(cluster.dir, "reinit", NODE, "--dry-run");
    expect(dryRun.out).toMatch(
      /deletes the data of redis-slave-1[\s\S]*move the current data of redis-slave-1 aside/,
    );
    expect(await getDataId()).toBe(before);
    const refused = await runVedetteInProcess(cluster.dir, "reinit", NODE);
    expect(refused.code, "no terminal for the confirmation").toBe(2);

    expect(runVedetteSync(cluster.dir, "reinit", NODE, "--yes")).toMatchObject({ code: 0 });
    expect(await cluster.call(NODE, "DBSIZE")).toBe(2);
    expect(await getDataId()).not.toBe(before);
    expect(listSetAsideDirs()).toEqual([]);
    const snapshot = await cluster.waitForConvergence();
    expect(snapshot.nodes.find((status) => status.node === NODE)).toMatchObject({
      link: "up",
      priority: 100,
    });
    expect(snapshot.epoch).toBe(0);
  });

  it("refuses the master and any other node that reports the master role", async () => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
    const request = { node: "redis-master", keepOldData: true };
    await expect(reinitReplica(cluster.ctx, request)).rejects.toThrow(/redis-master is the master/);
    // Keep Sentinel from demoting the node, which it does after four publish periods.
    await cluster.call("redis-sentinel-1", "SENTINEL", "DEBUG", "publish-period", "600000");
    await cluster.call("redis-slave-2", "REPLICAOF", "NO", "ONE");
    await expect(reinitReplica(cluster.ctx, { ...request, node: "redis-slave-2" })).rejects.toThrow(
      /reports the master role|more than one node is master/,
    );
    expect(existsSync(join(cluster.topology.stateDir, "redis", "redis-slave-2", "data"))).toBe(true);
  });

  it("refuses if the only other replica went down after the plan was shown", async () => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
    const request = { node: NODE, keepOldData: true };
    const { plan } = await reinitOperation.propose(cluster.ctx, request, true);
    expect(plan.costs).toEqual([]);
    const before = await getDataId();
    await cluster.kill("redis-slave-2");
    await expect(
      reinitOperation.run(cluster.ctx, request, plan, new AbortController().signal),
    ).rejects.toThrow(
      /has an impact that was not in the confirmed plan: no other replica is eligible for promotion/,
    );
    expect(await getDataId()).toBe(before);
  });

  it("deletes safety copies only after a confirmation that names them", async () => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
    const request = { node: NODE, keepOldData: false };
    const { plan } = await reinitOperation.propose(cluster.ctx, request, true);
    const sets = [writeSafetyCopy(getDataDir()), writeSafetyCopy(join(getDataDir(), "aside-7"), 1)];
    const loss = `-copy-${NODE} and `;
    await expect(
      reinitOperation.run(cluster.ctx, request, plan, new AbortController().signal),
    ).rejects.toThrow(loss);
    expect(sets.filter(existsSync)).toEqual(sets);
    for (const flags of [[], ["--no-keep"]]) {
      const dryRun = await runVedetteInProcess(cluster.dir, "reinit", NODE, ...flags, "--dry-run", "--json");
      const naming = expect.stringContaining(loss);
      expect(JSON.parse(dryRun.out)).toMatchObject({ output: naming, question: { text: naming } });
    }
    expect(await runVedetteInProcess(cluster.dir, "reinit", NODE, "--yes")).toMatchObject({ code: 0 });
    expect(sets.filter(existsSync)).toEqual([]);
  });

  it("keeps the old data and reports its path on failure, and deletes it after a successful retry", async () => {
    await startDivergedCluster();
    const failingRuntime = overrideRuntimePart(cluster.runtime, "control", {
      start: () => Promise.reject(new Error("out of memory")),
    });
    await expect(
      reinitReplica({ ...cluster.ctx, runtime: failingRuntime }, { node: NODE, keepOldData: true }),
    ).rejects.toThrow(/out of memory; the node's old data is kept in .*aside-\d+/);
    expect(listSetAsideDirs()).toHaveLength(1);
    await reinitReplica(cluster.ctx, { node: NODE, keepOldData: true });
    expect(listSetAsideDirs()).toEqual([]);
    expect(await cluster.call(NODE, "DBSIZE")).toBe(2);
  });

  it("recreates data directories that were deleted under running nodes, without losing keys", async () => {
    cluster = await LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}redis: { port: BASE, replicas: 1 }\n`);
    await cluster.writeReplicated("a", "1");
    for (const { dataDir: dir } of cluster.topology.redis.nodes) rmSync(dir, { recursive: true });
    const refused = await runVedetteInProcess(cluster.dir, "restart", "--all-at-once", "--yes");
    await cluster.runtime.control.injectFault(NODE, "hang"); // now only the master has the data available
    const stopped = await runVedetteInProcess(cluster.dir, "stop", "redis-master", "--yes");
    await cluster.runtime.control.injectFault(NODE, "continue");
    for (const result of [refused, stopped])
      expect(result).toMatchObject({
        code: 1,
        err: expect.stringContaining("the data exists only in memory"),
      });
    await cluster.waitForConvergence();
    const { findings } = JSON.parse((await runVedetteInProcess(cluster.dir, "doctor", "--json")).out) as {
      findings: Diagnosis[];
    };
    const missingFileFindings = findings.filter(({ code }) => code === "NODE_FILES_DELETED");
    expect(missingFileFindings.map(({ node }) => node)).toEqual(["redis-master", NODE]);
    const advice = missingFileFindings[0]?.action.split(", then ") ?? [];
    expect(advice).toHaveLength(3);
    for (const step of advice) {
      const result = await runVedetteInProcess(cluster.dir, ...step.split(" ").slice(1), "--yes");
      expect(result.code, `${step}: ${result.err}`).toBe(0);
      await cluster.waitForConvergence();
    }
    expect((await runVedetteInProcess(cluster.dir, "doctor")).out).not.toContain("NODE_FILES_DELETED");
    expect((await runVedetteInProcess(cluster.dir, "restart", "--all-at-once", "--yes")).code).toBe(0);
    expect(await cluster.call(await cluster.getMaster(), "GET", "a")).toBe("1");
  });
});
