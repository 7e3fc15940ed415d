import { expect, it, onTestFinished, vi } from "vitest";
import type { NodeId } from "../../../src/config/topology.ts";
import { requireNode, withNodeConnection } from "../../../src/engine/context.ts";
import { listSafetyCopies } from "../../../src/data/copies/stored-copies.ts";
import { LocalNodeDataFileManager } from "../../../src/runtimes/local/local-data.ts";
import { readFailoverLog } from "../../../src/state/failover-log.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import {
  crashHost,
  MASTER,
  runOrFail,
  waitForObservation,
  writeKeys,
} from "../../support/faults/host-crash.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster, MEDIUM_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { waitForSupervisorObservation } from "../../support/clusters/supervisor-observation.ts";

let cluster: LiveCluster;
const readJson = async (...args: string[]) =>
  JSON.parse((await runVedetteInProcess(cluster.dir, ...args, "--json")).out);
const listIncidents = async () => (await readJson("history", "--incidents")).incidents;

async function startCluster(yaml: string, supervisor = true): Promise<void> {
  const started = await LiveCluster.createAndStart(yaml, { supervisor });
  onTestFinished(() => started.destroy());
  cluster = started;
  await writeKeys(cluster, "first", 100, cluster.listDataNodeIds().length - 1);
  await waitForObservation(cluster, MASTER);
  if (supervisor) await waitForSupervisorObservation(cluster);
}

/** Waits until every event is checked, and returns the listing. */
async function waitForAnswers() {
  const isChecked = async () => {
    await runVedetteInProcess(cluster.dir, "lost-writes");
    const log = await readFailoverLog(cluster.runtime.store);
    return log.length > 0 && log.every(({ state }) => state !== "pending");
  };
  await expect.poll(isChecked, { timeout: 90_000, interval: 500 }).toBe(true);
  return readJson("lost-writes");
}

/** Writes 100 keys that only the master has, in one command each. */
async function writeUnreplicated(master: NodeId): Promise<void> {
  // Nothing listens on port 1.
  for (const id of cluster.listDataNodeIds())
    if (id !== master) await cluster.call(id, "REPLICAOF", "127.0.0.1", "1");
  for (let i = 0; i < 100; i++) await cluster.call(master, "SET", `last:${i}`, "1");
  await expect.poll(() => cluster.call(master, "INFO", "persistence")).toMatch(/aof_buffer_length:0/);
}

it("lists the writes that waited for a frozen master, and answers unknown", async () => {
  await startCluster(MEDIUM_DOWN_AFTER_YAML);
  const { ctx, runtime, topology } = cluster;
  // One client for each write, because a server reads only a part of a connection's input before it turns to the demotion.
  const frozen = Promise.withResolvers<void>();
  const connected = Array.from({ length: 20 }, () => Promise.withResolvers<void>());
  const writes = connected.map((each, index) =>
    withNodeConnection(ctx, requireNode(topology, MASTER), async (redis) => {
      await redis.call("PING");
      each.resolve();
      await frozen.promise;
      await redis.callWithTimeout(60_000, "SET", `late:${index}`, "x".repeat(8_000)).catch(() => {});
    }),
  );
  await Promise.all(connected.map(({ promise }) => promise));
  await runtime.control.injectFault(MASTER, "hang");
  frozen.resolve();
  await cluster.waitForNewMaster(MASTER);
  await runtime.control.injectFault(MASTER, "continue");
  await Promise.all(writes);

  expect(await waitForAnswers()).toMatchObject({
    failovers: [{ answer: "unknown" }],
    lostWrites: [{ commands: 20 }],
  });
  expect(await listIncidents()).toMatchObject([
    {
      kind: "possible-loss",
      message: expect.stringMatching(/20 writes .* had about \d+ keys/),
      action: expect.stringMatching(/vedette lost-writes .* vedette restore .*-copy-redis-master /),
    },
  ]);
  const { failovers } = await waitForAnswers();
  await runOrFail(cluster, "lost-writes", failovers[0]!.id, "--apply", "--yes");
  await runOrFail(cluster, "lost-writes");
  expect(await listIncidents()).toMatchObject([{ kind: "possible-loss" }]);
});

it("answers lost for the writes that a master ran before it froze", async () => {
  await startCluster(MEDIUM_DOWN_AFTER_YAML);
  await writeUnreplicated(MASTER);
  await cluster.runtime.control.injectFault(MASTER, "hang");
  await cluster.waitForNewMaster(MASTER);
  await cluster.runtime.control.injectFault(MASTER, "continue");
  expect(await waitForAnswers()).toMatchObject({
    failovers: [{ answer: "lost" }],
    lostWrites: [{ commands: 100 }],
  });
});

it("reads both copies of a master that was killed during an AOF rewrite, and repeats it at its next start", async () => {
  await startCluster(
    `${MEDIUM_DOWN_AFTER_YAML}redis: { port: BASE, config: { auto-aof-rewrite-min-size: 100kb, repl-diskless-sync-delay: 5 } }\n`,
  );
  await cluster.call(MASTER, "CONFIG", "SET", "rdb-key-save-delay", "1000000");
  await cluster.writeReplicated("large", "x".repeat(200_000));
  await expect.poll(() => cluster.call(MASTER, "INFO", "persistence")).toMatch(/aof_rewrite_in_progress:1/);
  await writeUnreplicated(MASTER);
  await cluster.runtime.control.injectFault(MASTER, "kill");
  await cluster.waitForNewMaster(MASTER);
  const listing = await waitForAnswers();
  expect(await listSafetyCopies(cluster.runtime.data, MASTER)).toHaveLength(2);
  expect(listing).toMatchObject({ failovers: [{ answer: "lost" }], lostWrites: [{ commands: 100 }] });
  expect(await listIncidents()).toMatchObject([{ kind: "lost-writes" }]);
});

it("has one answer for an unobserved failover after two aborted elections", async () => {
  await startCluster(`${FORCED_FAILOVERS_YAML}redis: { port: BASE, replicas: 1 }\n`, false);
  // A request for a vote raises the current epoch, as an election does.
  for (const id of cluster.listSentinelIds()) {
    const { host, port } = requireNode(cluster.topology, MASTER);
    await cluster.call(
      id,
      "SENTINEL",
      "IS-MASTER-DOWN-BY-ADDR",
      host,
      String(port),
      "2",
      String(await cluster.call(id, "SENTINEL", "MYID")),
    );
  }
  await cluster.forceFailover();
  await cluster.start(MASTER);
  await cluster.waitForConvergence();
  await expect
    .poll(async () => (await waitForAnswers()).failovers, { timeout: 60_000, interval: 1_000 })
    .toMatchObject([{ epoch: 3, answer: "unknown", safetyCopy: expect.stringContaining(MASTER) }]);
  expect((await runVedetteInProcess(cluster.dir, "report")).out).toContain("unknown for 1 failover");
});

it("invents no failover for the rollback of an interrupted restore", async () => {
  await startCluster(MEDIUM_DOWN_AFTER_YAML, false);
  await runOrFail(cluster, "backup");
  const install = vi
    .spyOn(LocalNodeDataFileManager.prototype, "install")
    .mockRejectedValueOnce(new Error("disk full"));
  onTestFinished(() => install.mockRestore());
  expect(await runVedetteInProcess(cluster.dir, "restore", "latest", "--yes")).toMatchObject({ code: 1 });
  await runOrFail(cluster, "restore", "--rollback", "--yes");
  expect((await readJson("lost-writes")).failovers).toEqual([]);
  expect(await listIncidents()).toEqual([]);
});

it("answers that none were lost if all processes crash, and the master has its whole AOF", async () => {
  await startCluster("");
  await crashHost(cluster);
  await cluster.up({ supervisor: true });
  expect((await waitForAnswers()).failovers).toMatchObject([{ epoch: null, answer: "none" }]);
  expect(await listIncidents()).toEqual([]);
});
