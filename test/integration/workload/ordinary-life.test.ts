import { expect, it } from "vitest";
import { runCommand, type Stage } from "../../faults/crash-points/scenario.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { repeatAction, type Action } from "../../workload/actions.ts";
import { requireMaster, withServer, type Server } from "../../workload/cluster-access.ts";
import {
  expectTrialToPass,
  WAIT_OPTIONS,
  waitForFailover,
  waitForRoles,
  withWorkloadCluster,
} from "./workload-trial.ts";

// No client loses anything in these trials, so no incident may say so.

it("opens no incident for many clients, expiring sessions and cache flushes", async () => {
  await expectTrialToPass({
    yaml: "backup: { cacheDatabases: [1] }\n",
    workload: { fillBytes: 4 * 1024 * 1024, bytesPerSecond: 64 * 1024, clients: 50, cacheFlushMs: 4_000 },
    eventCount: 0,
    quietMs: 20_000,
    async act(stage) {
      await runCommand(stage, "backup");
    },
  });
});

async function expireKeysInStall(stage: Stage, master: Server): Promise<void> {
  const { cluster, checker } = stage;
  // The sessions expire before the Sentinels can have replaced the master.
  const expiresAt = Date.now() + 4_000;
  await checker.clients.send(master, [{ kind: "save-sessions", first: 1_000, count: 150, expiresAt }]);
  const resume = cluster.stallNode(master);
  await waitForFailover(stage, master);
  await resume();
  await waitForRoles(stage);
}

it("opens no incident when keys expire while the master stalls until it is replaced", async () => {
  await expectTrialToPass({ downAfter: "5s", eventCount: 0, act: expireKeysInStall });
});

it("reports no lost writes when keys expire while a master without an AOF stalls until it is replaced", async () => {
  await expectTrialToPass({
    downAfter: "5s",
    // The supervisor sees the old master's offset only until the resync.
    redisConfig: '{ appendonly: "no", repl-diskless-sync-delay: 5 }',
    act: expireKeysInStall,
  });
});

it("opens no incident when clients delete keys after a clean restart, before the replicas have resynchronized", async () => {
  await expectTrialToPass({
    redisConfig: "{ repl-diskless-sync-delay: 5 }",
    workload: { fillBytes: 0 },
    eventCount: 0,
    async act(stage, master) {
      const { clients } = stage.checker;
      const jobs = await clients.send(master, repeatAction(1_000, { kind: "enqueue-job" }));
      await runCommand(stage, "down");
      const finish: Action = { kind: "finish-jobs", jobs: jobs.slice(0, 50).map(({ number }) => number) };
      const tryToFinish = () => clients.send(master, [finish], 0).catch(() => null);
      await Promise.all([
        runCommand(stage, "up"),
        waitFor("the first write after the start", tryToFinish, {
          ...WAIT_OPTIONS,
          intervalMs: 20,
          describeState: () => clients.writes.at(-1),
        }),
      ]);
    },
  });
});

it("opens no incident when workers finish the jobs that the last backup has", async () => {
  await expectTrialToPass({
    async act(stage, master) {
      const { clients } = stage.checker;
      await clients.send(master, repeatAction(40, { kind: "enqueue-job" }));
      await runCommand(stage, "backup");
    },
  });
});

it("pins no backup for a drained queue, but opens an incident when its database is flushed", async () => {
  await withWorkloadCluster({}, async (stage) => {
    const { cluster, checker } = stage;
    const master = await requireMaster(cluster);
    const enqueue = (count: number) =>
      checker.clients.send(master, repeatAction(count, { kind: "enqueue-job" }));
    const listIncidents = async () => (await cluster.run(["history", "--incidents"])).out;
    const jobs = (await enqueue(40)).map(({ number }) => number);
    await runCommand(stage, "backup");
    await checker.clients.send(master, [{ kind: "finish-jobs", jobs }]);
    await runCommand(stage, "backup");
    await enqueue(40);
    await runCommand(stage, "backup");
    expect(await listIncidents()).not.toContain("mass-deletion");
    expect((await cluster.run(["backup", "list"])).out).not.toContain("pinned");

    await withServer(cluster, master, (redis) => redis.multi().select(2).flushdb().exec());
    await waitFor("the incident", async () => /mass-deletion.*--db 2/s.test(await listIncidents()), {
      ...WAIT_OPTIONS,
      intervalMs: 2_000,
      describeState: listIncidents,
    });
  });
});
