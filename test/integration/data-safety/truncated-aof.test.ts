import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, copyFileSync, mkdirSync, readFileSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { forcePromotion } from "../../../src/features/failover/promotion/force-promotion.ts";
import { parseAofManifest } from "../../../src/redis/aof-manifest.ts";
import { runVedetteInProcess, runVedetteSync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

const MASTER = "redis-master";
const NODE_YAML = "redis: { port: BASE, replicas: 0, config: { appendfsync: always } }\n";
/** Longer than the start script and the supervisor take to lift a fence (ms). */
const FENCE_WINDOW_MS = 8_000;

describe("an AOF that ends inside a transaction", () => {
  /** Crashes a master that has one key, and starts it again after `prepare`. */
  async function restartWithTruncatedAof(prepare: (aofDir: string, conf: string) => void, force = false) {
    const cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML + NODE_YAML);
    onTestFinished(() => cluster.destroy());
    await cluster.call(MASTER, "SET", "before", "1");
    await crashNode(cluster, MASTER);
    const aofDir = appendIncompleteTransaction(cluster.topology.redis.nodes[0].dataDir);
    prepare(aofDir, join(cluster.runtime.paths.redis(MASTER), "redis.conf.rendered"));
    await cluster.runtime.control.start(MASTER, { force });
    await cluster.waitFor("the master is up", ({ nodes }) => nodes[0]?.state === "up");
    await cluster.runtime.supervisor.start();
    return cluster;
  }

  it.each(["the start script", "a forced start", "the supervisor"])(
    "keeps the fence until %s starts a rewrite, and loses no write in a crash during it",
    async (actor) => {
      let nextIncr = "";
      const cluster = await restartWithTruncatedAof((aofDir) => {
        nextIncr = join(aofDir, "appendonly.aof.2.incr.aof");
        mkdirSync(nextIncr);
        // A crash at the end of a rewrite leaves a base file that the manifest does not list.
        copyFileSync(join(aofDir, "appendonly.aof.1.base.rdb"), join(aofDir, "appendonly.aof.2.base.rdb"));
      }, actor === "a forced start");
      await expectLastingFence(cluster);
      await cluster.call(MASTER, "CONFIG", "SET", "rdb-key-save-delay", "100000000");
      if (actor === "the supervisor") await killStartScript(cluster);
      else await cluster.runtime.supervisor.stop(5_000);
      rmdirSync(nextIncr);
      await cluster.waitForConvergence();
      if (actor !== "the supervisor") await cluster.runtime.supervisor.start();
      await expectDurableWrite(cluster);
    },
  );

  it("keeps the fence while BGREWRITEAOF is disabled, until the operator follows the advice", async () => {
    const cluster = await restartWithTruncatedAof((_, conf) =>
      appendFileSync(conf, '\nrename-command BGREWRITEAOF ""\n'),
    );
    const advice = await expectLastingFence(cluster);
    for (const [command] of advice.matchAll(/connect [^,]+/g))
      expect(runVedetteSync(cluster.dir, ...command.split(" ")).out).toContain("OK");
    await expect
      .poll(() => cluster.call(MASTER, "INFO", "persistence"), { timeout: 20_000 })
      .toContain("aof_rewrite_in_progress:0");
    await expectDurableWrite(cluster);
  });
});

it("starts a rewrite before it promotes a replica that has not synced since its start", async () => {
  const cluster = await LiveCluster.createAndStart(
    ONE_SENTINEL_YAML + "redis: { port: BASE, replicas: 1 }\n",
  );
  onTestFinished(() => cluster.destroy());
  const { id, dataDir } = cluster.topology.redis.nodes[1]!;
  const readInfo = () => cluster.call(id, "INFO", "persistence");
  // After the first sync, Redis rewrites the AOF, and Valkey 9.1 uses the received RDB file as its base.
  await expect
    .poll(readInfo, { timeout: 20_000 })
    .toMatch(/aof_enabled:1[^]*aof_rewrite_in_progress:0[^]*aof_rewrite_scheduled:0/);
  await crashNode(cluster, id);
  await crashNode(cluster, MASTER);
  appendIncompleteTransaction(dataDir);
  await cluster.start(id);
  await cluster.waitFor("the replica is up", ({ nodes }) => nodes[1]?.state === "up");
  await killStartScript(cluster, 1);
  await forcePromotion(cluster.ctx, id);
  expect(await readInfo()).toContain("aof_rewrites:1");
});

/** Returns the directory of the AOF. */
function appendIncompleteTransaction(dataDir: string): string {
  const aofDir = join(dataDir, "appendonlydir");
  const { increments } = parseAofManifest(readFileSync(join(aofDir, "appendonly.aof.manifest"), "utf8"))!;
  appendFileSync(join(aofDir, increments.at(-1)!), "*1\r\n$5\r\nMULTI\r\n*3\r\n$3\r\nSE");
  return aofDir;
}

/** Kills the start script's background processes, which share the server's process group. */
async function killStartScript(cluster: LiveCluster, nodeIndex = 0): Promise<void> {
  const server = String((await cluster.observe()).nodes[nodeIndex]!.pid);
  const group = execFileSync("pgrep", ["-g", server], { encoding: "utf8" }).trim().split("\n");
  spawnSync("kill", ["-KILL", ...group.filter((pid) => pid !== server)]);
}

async function crashNode(cluster: LiveCluster, id: string): Promise<void> {
  const { pid } = (await cluster.runtime.nodes.inspect()).find(({ node }) => node === id)!;
  process.kill(-pid!, "SIGKILL");
  await cluster.waitFor(`${id} has exited`, ({ nodes }) => nodes.every((node) => node.pid !== pid));
}

/** Expects that the master stays fenced and that `status` says why. Returns the advice. */
async function expectLastingFence(cluster: LiveCluster): Promise<string> {
  const isLifted = async () => (await cluster.observe()).nodes[0]?.fenced === false;
  expect(await pollUntil(isLifted, { timeoutMs: FENCE_WINDOW_MS, intervalMs: 500 })).toBeNull();
  const findings = evaluateFindings(cluster.topology, await cluster.observe());
  const { message, action } = findings.find(({ code }) => code === "MASTER_FENCED")!;
  expect(message).toContain("AOF rewrite");
  expect((await runVedetteInProcess(cluster.dir, "logs", MASTER, "--lines", "all")).out).toMatch(
    /BGREWRITEAOF: ERR/,
  );
  return action;
}

/** Writes a key once the fence is lifted, and expects both keys after the supervisor has restarted the crashed master. */
async function expectDurableWrite(cluster: LiveCluster): Promise<void> {
  await cluster.waitForConvergence();
  await cluster.call(MASTER, "SET", "after", "1");
  await crashNode(cluster, MASTER);
  await cluster.waitForConvergence();
  expect(await cluster.call(MASTER, "DBSIZE")).toBe(2);
}
