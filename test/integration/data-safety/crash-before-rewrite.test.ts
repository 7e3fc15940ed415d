import { describe, expect, it } from "vitest";
import { startNode } from "../../../src/features/lifecycle/node-operations.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import {
  REPLICA,
  addStartSetting,
  crashHost,
  expectKeysEverywhere,
  runOrFail,
  startCluster,
  waitForPositions,
  writeKeys,
} from "../../support/faults/host-crash.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";

// The master's files are outdated, and the replicas have no offset after a start from their AOF. Only the positions that the
// supervisor has recorded can show which replica has the last writes (src/features/failover/freshest-replica-decision.ts).

/** Longer than the 5 s by which a recorded position may precede the last write. */
const RECORDING_GAP_MS = 6_000;

/** Starts a supervised cluster with 4,100 keys, whose master REPLICA is still rewriting its AOF after a full resync. */
async function promoteBeforeRewriteEnds(): Promise<LiveCluster> {
  const cluster = await startCluster();
  await cluster.kill(REPLICA);
  await writeKeys(cluster, "missed", 4000, 1);
  const removeDelay = addStartSetting(cluster, REPLICA, "rdb-key-save-delay", "100000");
  await startNode(cluster.ctx, REPLICA, false);
  await cluster.waitForConvergence();
  await expect
    .poll(() => cluster.call(REPLICA, "INFO", "persistence"))
    .toContain("aof_rewrite_in_progress:1");
  removeDelay(); // the rewrite's child process keeps the delay
  await runOrFail(cluster, "switchover", "--to", REPLICA, "--yes");
  await cluster.up({ supervisor: true });
  await waitForPositions(cluster, 4100);
  return cluster;
}

describe("a host crash before a promoted replica has rewritten its AOF", () => {
  it("recovers without a command if the supervisor has recorded the last writes", async () => {
    const cluster = await promoteBeforeRewriteEnds();
    await writeKeys(cluster, "last", 100);
    await waitForPositions(cluster, 4200);
    await crashHost(cluster);
    await runOrFail(cluster, "up", "--yes");
    expect(await cluster.getMaster()).not.toBe(REPLICA);
    await expectKeysEverywhere(cluster, 4200);
  });

  it("promotes no node if the recorded positions are too old, and keeps all keys with the advised command", async () => {
    const cluster = await promoteBeforeRewriteEnds();
    // A supervisor that stalls on an overloaded host leaves the same record.
    await cluster.runtime.supervisor.stop(5_000);
    const stoppedAt = Date.now();
    await cluster.waitFor("the positions are too old", () => Date.now() > stoppedAt + RECORDING_GAP_MS);
    await writeKeys(cluster, "last", 100);
    await crashHost(cluster);

    // The Sentinels attempt several failovers before `up` times out.
    const { code, out, err } = await runVedetteInProcess(cluster.dir, "up", "--yes");
    expect(code, out + err).toBe(1);
    const { nodes, supervisor } = await cluster.observe();
    expect(supervisor?.running).toBe(true);
    expect(nodes.filter(({ role, priority }) => role === "master" || (priority ?? 0) > 0)).toEqual([]);
    expect((await runVedetteInProcess(cluster.dir, "status")).out).toContain("has 4200 keys");

    const [, advised = ""] = /vedette up --force-master ([\w-]+)/.exec(err) ?? [];
    await runOrFail(cluster, "up", "--force-master", advised, "--yes");
    await expectKeysEverywhere(cluster, 4200);
  });
});
