import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { startNode, stopNode } from "../../../src/features/lifecycle/node-operations.ts";
import {
  MASTER,
  OTHER_REPLICA,
  RDB_ONLY_YAML,
  REPLICA,
  crashHost,
  crashWithOlderMaster,
  expectKeysEverywhere,
  expectUnverifiedSet,
  getDataDir,
  listKeptSets,
  removeLastWrites,
  runOrFail,
  startCluster,
  waitForFinding,
  waitForObservation,
  writeKeys,
} from "../../support/host-crash.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

// The longer scenarios of core/outdated-files.test.ts, most of which check when kept files are deleted.

describe("a host crash", () => {
  it("keeps all keys if `up` has just disabled the AOF, or is still enabling it", async () => {
    let cluster = await startCluster(
      "redis: { port: BASE, replicas: 2, config: { appendonly: 'yes' } }\n",
      true,
    );
    const file = join(cluster.dir, "vedette.yaml");
    for (const [from, to] of [
      ["'yes'", "'no'"],
      ["'no'", "'yes'"],
    ] as const) {
      if (to === "'yes'")
        for (const id of cluster.listDataNodeIds()) {
          await cluster.call(id, "SAVE");
          rmSync(join(getDataDir(cluster, id), "appendonlydir"), { recursive: true });
          await cluster.call(id, "CONFIG", "SET", "rdb-key-save-delay", "1000000");
        }
      writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
      await runOrFail(cluster, "up", "--yes");
      await crashHost(cluster);
      cluster = LiveCluster.open(cluster.dir);
      await cluster.up({ supervisor: true });
      await expectKeysEverywhere(cluster, 100);
    }
    cluster.disconnect();
  });

  it("keeps no files without keys", async () => {
    const cluster = await startCluster(RDB_ONLY_YAML);
    await crashHost(cluster);
    await cluster.up();
    expect(listKeptSets(cluster)).toEqual([]);
  });

  it("reports and restores the files of replicas that stopped cleanly after the master had crashed", async () => {
    const cluster = await startCluster();
    await writeKeys(cluster, "last", 100);
    for (const id of [...cluster.listSentinelIds(), MASTER]) await cluster.kill(id);
    await runOrFail(cluster, "down", "--yes");
    removeLastWrites(cluster);
    await cluster.up({ supervisor: true });
    await expectKeysEverywhere(cluster, 100);
    const { action } = await waitForFinding(cluster, ({ code }) => code === "NEWER_DATA_KEPT");
    await runOrFail(cluster, "restore", /vedette restore (\S+);/.exec(action)![1]!, "--yes");
    await expectKeysEverywhere(cluster, 200);
  });

  it("leaves no kept files after a restore and its rollback", async () => {
    const cluster = await startCluster("", true);
    await runOrFail(cluster, "switchover", "--to", REPLICA, "--yes");
    await runOrFail(cluster, "backup");
    await cluster.call(REPLICA, "EVAL", "for i = 1, 9 do redis.call('INCR', 'n') end", "0");
    for (const source of ["latest", "--rollback"]) {
      await runOrFail(cluster, "restore", source, "--yes");
      await cluster.waitFor("no files are kept", () => listKeptSets(cluster).length === 0);
    }
  });

  for (const [persistence, yaml] of [
    ["an AOF", ""],
    ["only RDB files", RDB_ONLY_YAML],
  ]) {
    it(`leaves no kept files after ordinary restarts, with ${persistence}`, async () => {
      const cluster = await startCluster(yaml, true);
      for (const args of [["--all-at-once"], [], ["--all-at-once"]]) {
        // The AOFs of a counter cannot be compared by their last commands.
        await cluster.call(
          await cluster.getMaster(),
          "EVAL",
          "for i = 1, 9 do redis.call('INCR', 'n') end",
          "0",
        );
        await runOrFail(cluster, "restart", ...args, "--yes");
      }
      await cluster.waitFor("no files are kept", () => listKeptSets(cluster).length === 0);
      expect((await cluster.observe()).keptFiles).toBeNull();
    });

    it(`keeps newer files if the older master's disk is replaced, with ${persistence}`, async () => {
      const cluster = await startCluster(yaml);
      await crashWithOlderMaster(cluster);
      await runOrFail(cluster, "up", "--force-master", MASTER, "--no-supervisor", "--yes");
      await expectKeysEverywhere(cluster, 100);
      await runOrFail(cluster, "switchover", "--to", OTHER_REPLICA, "--yes");
      await stopNode(cluster.ctx, MASTER, false);
      rmSync(getDataDir(cluster, MASTER), { recursive: true });
      await cluster.up({ supervisor: true });
      await expectUnverifiedSet(cluster);
    });

    it(`deletes the kept files that it can compare after single crashes, with ${persistence}`, async () => {
      const cluster = await startCluster(yaml);
      for (const id of cluster.listDataNodeIds()) await cluster.call(id, "SAVE");
      for (const id of [REPLICA, MASTER]) {
        // The supervisor is not running, so it later has to follow the replica's files through the failover.
        await waitForObservation(cluster, OTHER_REPLICA);
        await cluster.kill(id);
        if (id === MASTER) await cluster.waitFor("a failover", ({ master }) => master?.node !== MASTER);
        await startNode(cluster.ctx, id, false);
        await expectKeysEverywhere(cluster, 100);
      }
      expect(listKeptSets(cluster)).toHaveLength(2);
      await cluster.up({ supervisor: true });
      // An AOF has no offset to compare with that of the promoted replica.
      const hasAof = yaml !== RDB_ONLY_YAML;
      if (hasAof) await expectUnverifiedSet(cluster);
      await cluster.waitFor(
        "the other files are deleted",
        () => listKeptSets(cluster).length === Number(hasAof),
      );
    });
  }

  it("keeps newer files if only a later start of the older master is on record", async () => {
    const cluster = await startCluster();
    await crashWithOlderMaster(cluster);
    await cluster.up();
    await expectKeysEverywhere(cluster, 100);
    await cluster.call(MASTER, "BGREWRITEAOF");
    // The master's next files must be clearly later than the kept ones.
    for (const _ of [1, 2]) await waitForObservation(cluster, MASTER);
    await writeKeys(cluster, "latest", 10);
    await runOrFail(cluster, "down", "--yes");
    rmSync(join(getDataDir(cluster, MASTER), "held"), { recursive: true });
    await cluster.up({ supervisor: true });
    await expectUnverifiedSet(cluster);
  });
});
