import { appendFileSync, cpSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { startNode } from "../../../src/features/lifecycle/node-operations.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import {
  MASTER,
  RDB_ONLY_YAML,
  REPLICA,
  crashHost,
  crashWithOlderMaster,
  expectKeysEverywhere,
  findIncrFile,
  addStartSetting,
  getDataDir,
  waitForCopy,
  recoverAsAdvised,
  runOrFail,
  startCluster,
  waitForLoss,
  waitForObservation,
  waitForPositions,
  writeKeys,
} from "../../support/faults/host-crash.ts";

// Each test leaves the master's files older than its memory, crashes the whole host, and expects every key to survive.

describe("a host crash", () => {
  it("keeps all keys if the master was promoted before it had rewritten its AOF after a full resync", async () => {
    const cluster = await startCluster();
    await cluster.kill(REPLICA);
    await writeKeys(cluster, "missed", 4000, 1);
    // A message advances the replication offset but not the AOF, from whose size Redis 8 estimates an offset at its start.
    await cluster.call(MASTER, "PUBLISH", "channel", "x".repeat(100_000));
    const removeDelay = addStartSetting(cluster, REPLICA, "rdb-key-save-delay", "50000");
    await startNode(cluster.ctx, REPLICA, false);
    await cluster.waitForConvergence();
    const beforePromotion = await waitForObservation(cluster, REPLICA);
    await runOrFail(cluster, "switchover", "--to", REPLICA, "--yes");
    await writeKeys(cluster, "last", 100);
    await crashHost(cluster);
    // The worst case: the crash comes before the start script has observed the promotion.
    writeFileSync(join(cluster.runtime.paths.redis(REPLICA), "last-seen"), beforePromotion);
    removeDelay();
    await recoverAsAdvised(cluster);
    await expectKeysEverywhere(cluster, 4200);
  });

  it("recovers without a command, twice, and reports nothing", async () => {
    const cluster = await startCluster("", true);
    await cluster.call(MASTER, "BGREWRITEAOF");
    for (const round of [1, 2]) {
      await writeKeys(cluster, `round-${round}`, 100);
      await waitForObservation(cluster, MASTER);
      await crashHost(cluster);
      await cluster.up({ supervisor: true });
      expect(await cluster.getMaster()).toBe(MASTER);
      await expectKeysEverywhere(cluster, 100 + round * 100);
      const { safetyCopies } = await cluster.waitFor(
        "the replica's copy is recorded",
        (each) => each.safetyCopies?.filter(({ node }) => node === REPLICA).length === round,
      );
      expect(safetyCopies?.filter(({ evidence }) => evidence !== null)).toEqual([]);
    }
  });

  it("shows what each node holds if the master's AOF was disabled, and continues as advised", async () => {
    const cluster = await startCluster();
    await cluster.call(MASTER, "CONFIG", "SET", "appendonly", "no");
    await writeKeys(cluster, "last", 100);
    await waitForObservation(cluster, MASTER);
    await crashHost(cluster);
    const finding = await recoverAsAdvised(cluster);
    expect(finding?.message).toMatch(
      /disabled.* the files of redis-master were last written .* redis-slave-1 has 200 keys .* redis-slave-2 has 200 keys/,
    );
    await expectKeysEverywhere(cluster, 200);
  });

  it("lets the supervisor promote a replica if the master's AOF was disabled", async () => {
    const cluster = await startCluster("", true);
    await cluster.call(MASTER, "CONFIG", "SET", "appendonly", "no");
    await writeKeys(cluster, "last", 100);
    await waitForObservation(cluster, MASTER);
    await waitForPositions(cluster, 200);
    await crashHost(cluster);
    await cluster.up({ supervisor: true });
    await expectKeysEverywhere(cluster, 200);
  });

  it("does not start a master whose data directory was replaced with an older copy", async () => {
    const cluster = await startCluster();
    const [dataDir, copy] = [getDataDir(cluster, MASTER), join(cluster.dir, "copy")];
    cpSync(dataDir, copy, { recursive: true, preserveTimestamps: true });
    await writeKeys(cluster, "last", 100);
    await waitForObservation(cluster, MASTER);
    await runOrFail(cluster, "down", "--yes");
    rmSync(dataDir, { recursive: true });
    cpSync(copy, dataDir, { recursive: true, preserveTimestamps: true });
    expect((await recoverAsAdvised(cluster))?.message).toContain("older or shorter");
    await expectKeysEverywhere(cluster, 200);
  });

  it.each([
    ["a replica", REPLICA],
    ["the master", MASTER],
  ])("recovers the newest RDB file without a command if %s has it", async (_, newest) => {
    const cluster = await startCluster(RDB_ONLY_YAML, true);
    for (const id of cluster.listDataNodeIds()) await cluster.call(id, "SAVE");
    await writeKeys(cluster, "last", 100);
    await cluster.call(newest, "SAVE");
    await waitForPositions(cluster, 200);
    await crashHost(cluster);
    await cluster.up({ supervisor: true });
    expect(await cluster.getMaster()).toBe(newest);
    await expectKeysEverywhere(cluster, 200);
  });

  it("loads the RDB files if they were saved after the AOF was disabled on all nodes", async () => {
    const cluster = await startCluster("", true);
    for (const id of cluster.listDataNodeIds()) await cluster.call(id, "CONFIG", "SET", "appendonly", "no");
    await writeKeys(cluster, "last", 100);
    for (const id of cluster.listDataNodeIds()) {
      await cluster.call(id, "SAVE");
      await waitForObservation(cluster, id);
    }
    await crashHost(cluster);
    await cluster.up({ supervisor: true });
    await expectKeysEverywhere(cluster, 200);
    for (const id of cluster.listDataNodeIds())
      await expect
        .poll(() => cluster.call(id, "INFO", "persistence"), { timeout: 20_000 })
        .toContain("aof_enabled:1");
  });

  it("removes null bytes from the end of the AOF", async () => {
    const cluster = await startCluster();
    await crashHost(cluster);
    for (const [index, id] of [MASTER, REPLICA].entries()) {
      const file = join(getDataDir(cluster, id), "appendonlydir", findIncrFile(cluster, id));
      appendFileSync(file, Buffer.alloc(index === 0 ? 12 : 100_000));
    }
    await cluster.up();
    await expectKeysEverywhere(cluster, 100);
  });

  it("reports and restores the replicas' files if a master with older data has erased them", async () => {
    const cluster = await startCluster();
    await crashWithOlderMaster(cluster);
    await cluster.up({ supervisor: true });
    await expectKeysEverywhere(cluster, 100);
    const incident = await waitForLoss(cluster, REPLICA);
    expect(incident).toMatchObject({
      kind: "possible-loss",
      message: expect.stringContaining("had about 200 keys without a TTL, 100 more than"),
    });
    const copy = await waitForCopy(cluster, REPLICA);
    const reinit = await runVedetteInProcess(cluster.dir, "reinit", REPLICA, "--yes");
    expect(reinit.err).toContain(`${copy.id} may have writes that the cluster lacks`);
    await runOrFail(cluster, "restore", copy.id, "--yes");
    await expectKeysEverywhere(cluster, 200);
    await cluster.waitFor("the copy is set aside", ({ safetyCopies }) => safetyCopies === null);
    await runOrFail(cluster, "restore", "--rollback", "--yes");
    await cluster.waitFor("the copy is back", ({ safetyCopies }) =>
      (safetyCopies ?? []).some(({ id }) => id === copy.id),
    );
    await runOrFail(cluster, "acknowledge", incident.id, "--reason", "not needed", "--delete", "--yes");
    await cluster.waitFor("the copy is no longer recorded", ({ safetyCopies }) =>
      (safetyCopies ?? []).every(({ id }) => id !== copy.id),
    );
  });
});
