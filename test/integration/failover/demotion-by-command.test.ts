import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import type { Context } from "../../../src/engine/context.ts";
import { demoteIfReplaced } from "../../../src/features/drills/revert-fault.ts";
import { concludeSwitchover } from "../../../src/features/failover/switchover/conclude-switchover.ts";
import { SWITCHOVER_RECORD } from "../../../src/features/failover/switchover/switchover-record.ts";
import { LostWritesRecorder } from "../../../src/features/lost-writes/lost-writes-recorder.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { overrideRuntimePart } from "../../support/fake-runtime.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

const OLD_MASTER = "redis-master";

const commands: Record<string, (ctx: Context) => Promise<unknown>> = {
  "a drill": (ctx) => demoteIfReplaced(ctx, ctx.topology.redis.nodes[0]),
  "an interrupted switchover": async (ctx) => {
    await ctx.runtime.store.write(SWITCHOVER_RECORD, {
      from: OLD_MASTER,
      to: "redis-slave-1",
      epoch: 0,
      reason: null,
      startedAt: Date.now(),
      state: "running",
      requestedSentinel: null,
      changed: [],
      moved: null,
    });
    await concludeSwitchover(ctx);
  },
};

/** Starts a cluster whose first master has been replaced, and has not been demoted. */
async function startWithStaleMaster(): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML);
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  // Keep Sentinel from demoting the old master, which it does after four publish periods.
  await cluster.call("redis-sentinel-1", "SENTINEL", "DEBUG", "publish-period", "600000");
  await cluster.call("redis-sentinel-1", "SENTINEL", "FAILOVER", cluster.topology.name);
  await cluster.waitFor("the failover has ended", ({ sentinels }) =>
    sentinels.every(({ up, monitoredNode }) => up && monitoredNode !== OLD_MASTER),
  );
  return cluster;
}

const queryRole = async (cluster: LiveCluster) => ((await cluster.call(OLD_MASTER, "ROLE")) as [string])[0];

async function writeToNewIncrement(cluster: LiveCluster): Promise<void> {
  await cluster.call(OLD_MASTER, "BGREWRITEAOF");
  await expect
    .poll(() => cluster.call(OLD_MASTER, "INFO", "persistence"), { timeout: 30_000 })
    .toContain("aof_rewrite_scheduled:0");
  await cluster.call(OLD_MASTER, "SET", "last-write", "1");
}

async function expectLastWritePreserved(cluster: LiveCluster): Promise<void> {
  await cluster.waitForConvergence();
  expect(await cluster.call(OLD_MASTER, "EXISTS", "last-write")).toBe(0);
  const { out } = await runVedetteInProcess(cluster.dir, "lost-writes");
  const file = join(cluster.dir, "last.resp");
  const id = /\S+-incident-\d+/.exec(out)?.[0] ?? "";
  expect(await runVedetteInProcess(cluster.dir, "lost-writes", id, "--export", file)).toMatchObject({
    code: 0,
  });
  expect(readFileSync(file, "latin1")).toContain("last-write");
}

it("a new supervisor preserves the last writes of a node that resynced before its write pause", async () => {
  const cluster = await startWithStaleMaster();
  const preserveWrites = new LostWritesRecorder(cluster.ctx, null).onMasterReplaced(OLD_MASTER, 1)!;
  await preserveWrites(Promise.resolve());
  await writeToNewIncrement(cluster);
  const master = await cluster.getMaster();
  // Delay the AOF rewrite after the resync, so that the old files remain. The delay applies per key, so it needs one.
  await cluster.call(master, "SET", "slow-key", "1");
  await cluster.call(OLD_MASTER, "CONFIG", "SET", "rdb-key-save-delay", "600000000");
  const { port } = cluster.topology.redis.nodes.find(({ id }) => id === master)!;
  await cluster.call(OLD_MASTER, "REPLICAOF", "127.0.0.1", String(port));
  await expect
    .poll(() => cluster.call(OLD_MASTER, "INFO", "replication"), { timeout: 30_000 })
    .toContain("master_link_status:up");
  await preserveWrites(Promise.resolve());
  await cluster.call(OLD_MASTER, "CONFIG", "SET", "rdb-key-save-delay", "0", "appendonly", "no");
  await cluster.call(OLD_MASTER, "CONFIG", "SET", "appendonly", "yes");
  await expectLastWritePreserved(cluster);
});

describe.each(Object.entries(commands))("%s without a supervisor", (_, run) => {
  it("preserves the AOF of a replaced master before it demotes it", async () => {
    const cluster = await startWithStaleMaster();
    const roles: string[] = [];
    const runtime = overrideRuntimePart(cluster.runtime, "data", {
      async pinAofFiles() {
        roles.push(await queryRole(cluster));
        return true;
      },
    });
    await run({ ...cluster.ctx, runtime });
    expect([...roles, await queryRole(cluster)]).toEqual(["master", "slave"]);
  });

  it("preserves the last writes even if older files have the same epoch", async () => {
    const cluster = await startWithStaleMaster();
    await cluster.runtime.data.pinAofFiles(OLD_MASTER, "lost-writes", "appendonlydir", "1.");
    await writeToNewIncrement(cluster);
    await run(cluster.ctx);
    await expectLastWritePreserved(cluster);
  });

  it("does not demote a node that has become the master again in the meantime", async () => {
    const cluster = await startWithStaleMaster();
    const { name, redis } = cluster.topology;
    const { host, port } = redis.nodes[0];
    const successor = await cluster.getMaster();
    const runtime = overrideRuntimePart(cluster.runtime, "data", {
      async pinAofFiles() {
        const hello = `${host},1,${"a".repeat(40)},2,${name},${host},${port},2`;
        await cluster.call("redis-sentinel-1", "PUBLISH", "__sentinel__:hello", hello);
        await cluster.call(successor, "REPLICAOF", host, String(port));
        return true;
      },
    });
    await run({ ...cluster.ctx, runtime });
    expect(await cluster.call(OLD_MASTER, "SET", "key", "value")).toBe("OK");
  });
});
