import { readFileSync } from "node:fs";
import { runInNewContext } from "node:vm";
import { Queue } from "bullmq";
import { expect, it } from "vitest";
import { renderAdvice } from "../../../src/base/remedy.ts";
import type { PrintedIncident } from "../../faults/checker/incident-rules.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { readFailoverLog } from "../../../src/state/failover-log.ts";
import type { LocalCluster } from "../../faults/crash-points/local-cluster.ts";
import { findDataRecovery, listProcedures } from "../../faults/checker/read-advice.ts";
import { runCommand, type Stage } from "../../faults/crash-points/scenario.ts";
import { LAST_COPY_SCENARIOS } from "../../faults/last-copy/scenarios.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { getKeyPrefix, getReceipt, listChanges, repeatAction, type Action } from "../../workload/actions.ts";
import { requireMaster, withServer, type Server } from "../../workload/cluster-access.ts";
import {
  expectTrialToPass,
  WAIT_OPTIONS,
  waitForFailover,
  waitForRoles,
  withWorkloadCluster,
} from "./workload-trial.ts";

// Clients lose something in each of these trials, and the checker then follows the incident's advice.

/** Runs `write` while no replica receives anything, and then stalls the master until it is replaced. */
async function loseWrites(
  stage: Stage,
  master: Server,
  write: () => Promise<unknown>,
  writeToNewMaster = (newMaster: Server): Promise<unknown> =>
    stage.checker.clients.send(newMaster, [{ kind: "enqueue-job" }], 0),
): Promise<void> {
  const { cluster, checker } = stage;
  const from = Date.now();
  const resumeReplicas = cluster.dataNodes
    .filter(({ id }) => id !== master.id)
    .map((node) => cluster.stallNode(node));
  // A stalled replica would later read the writes from its socket.
  await withServer(cluster, master, (redis) => redis.call("CLIENT", "KILL", "TYPE", "replica"));
  await write();
  checker.allowLoss({ from, to: Date.now(), safeReplicas: 1 });
  const resumeMaster = cluster.stallNode(master);
  for (const resume of resumeReplicas) await resume();
  await writeToNewMaster(await waitForFailover(stage, master));
  await resumeMaster();
  await waitForRoles(stage);
}

/** Waits until the lost writes are saved, and returns the result of their replay. */
async function replaySavedWrites({ cluster, checker }: Stage) {
  const list = async () => (await cluster.run(["lost-writes"])).out;
  await waitFor("the saved writes", async () => (await list()).includes("--apply"), {
    ...WAIT_OPTIONS,
    intervalMs: 2_000,
    describeState: list,
  });
  return checker.operator.run(["lost-writes", "--apply"]);
}

it("replays lost writes without harm", async () => {
  let receipts: string[] = [];
  const { answers } = await expectTrialToPass({
    downAfter: "5s",
    async act(stage, master) {
      const { clients } = stage.checker;
      await loseWrites(stage, master, async () => {
        const writes = await clients.send(master, repeatAction(100, { kind: "count" }), 0);
        // A replay may skip a transaction whose keys have changed since, but nothing else touches a bare receipt.
        receipts = writes.filter((write) => listChanges(write).length === 0).map(getReceipt);
      });
    },
    expectValues(values) {
      expect(receipts).not.toEqual([]);
      expect(receipts.filter((receipt) => !values.has(receipt))).toEqual([]);
    },
  });
  expect(answers).toEqual([{ answer: "lost", hasLostWrites: true }]);
});

it("opens one incident for lost writes that only a replica has", async () => {
  const { nodesYaml = "{}", inject } = LAST_COPY_SCENARIOS.find(({ name }) => name === "replica-ahead")!;
  // A second incident would open only after the supervisor has waited for evidence.
  await expectTrialToPass({ downAfter: "5s", nodesYaml, quietMs: 25_000, act: inject });
});

it("replays no status of a lost job whose creation it skips", async () => {
  await expectTrialToPass({
    downAfter: "5s",
    async act(stage, master) {
      const { clients } = stage.checker;
      await loseWrites(stage, master, async () => {
        const jobs = await clients.send(master, repeatAction(50, { kind: "enqueue-job" }), 0);
        const starts = jobs.map(({ number }): Action => ({ kind: "start-job", job: number }));
        await clients.send(master, starts, 0);
      });
    },
  });
});

it("says that the backlog was too short for a replay, and advises a restore of only the lost keys", async () => {
  await withWorkloadCluster({ downAfter: "5s", redisConfig: "{ repl-backlog-size: 1mb }" }, async (stage) => {
    const { cluster, checker } = stage;
    const call = async (server: Server, command: string, ...args: (string | number)[]) =>
      withServer(cluster, server, (redis) => redis.call(command, ...args));
    const lostKeys = Array.from({ length: 100 }, (_, i) => `order:${i}`);
    const master = await requireMaster(cluster);
    await withServer(cluster, master, async (redis) => {
      await redis.mset("order:canceled", "1", "order:undeleted", "1");
      await redis.wait(2, 0);
    });
    await loseWrites(
      stage,
      master,
      async () => {
        await call(master, "MSET", ...lostKeys.flatMap((key) => [key, "lost"]));
        await call(master, "DEL", "order:undeleted");
      },
      async (newMaster) => {
        // The supervisor needs the backlog to find where the lost writes start.
        const readLog = () => readFailoverLog((cluster as LocalCluster).store);
        const isLocated = async () => (await readLog()).at(-1)?.divergence?.aof;
        await waitFor("the divergence point", isLocated, { ...WAIT_OPTIONS, describeState: readLog });
        await call(newMaster, "DEL", "order:canceled");
        await withServer(cluster, newMaster, async (redis) => {
          for (let i = 0; i < 80; i += 1) await redis.set("elsewhere", Buffer.alloc(100_000));
        });
      },
    );
    const { code, out, err } = await replaySavedWrites(stage);
    expect(err).toContain("more than its replication backlog holds");
    expect([code, out]).toEqual([
      1,
      expect.stringMatching(/not recovered: 2 writes .*\n +101 db0 order:\*\n/),
    ]);

    const restore = () => checker.operator.run(listProcedures(out)[0]!.commands[0]!.args!);
    expect(await restore()).toMatchObject({
      code: 1,
      out: expect.stringMatching(/copied 100 keys .*\n +1 kept although the source lacks them/),
    });
    const newMaster = await requireMaster(cluster);
    expect(await call(newMaster, "EXISTS", ...lostKeys)).toBe(100);
    expect(await call(newMaster, "EXISTS", "order:canceled")).toBe(0);
    await call(newMaster, "DEL", "order:undeleted");
    expect((await restore()).code).toBe(0);
  });
});

it("does not bring back a queue that workers have emptied since it lost a job", async () => {
  await withWorkloadCluster({ downAfter: "5s" }, async (stage) => {
    const { cluster, checker } = stage;
    const call = (server: Server, command: string, ...args: string[]) =>
      withServer(cluster, server, (redis) => redis.call(command, ...args));
    const master = await requireMaster(cluster);
    await withServer(cluster, master, (redis) =>
      redis.rpush("mail", "finished").then(() => redis.wait(2, 0)),
    );
    await loseWrites(
      stage,
      master,
      () => call(master, "RPUSH", "mail", "lost"),
      (newMaster) => call(newMaster, "LPOP", "mail"),
    );
    const { out } = await replaySavedWrites(stage);
    expect(await checker.operator.run(listProcedures(out)[0]!.commands[0]!.args!)).toMatchObject({
      code: 1,
      err: expect.stringContaining("Left out: 1 key"),
      out: expect.stringContaining("1 left out, because clients have deleted them"),
    });
    expect(await call(await requireMaster(cluster), "EXISTS", "mail")).toBe(0);
  });
});

it("reports lost BullMQ jobs as not recovered, and the guide's code enqueues them again", async () => {
  await withWorkloadCluster(
    { downAfter: "5s", redisConfig: "{ maxmemory-policy: noeviction }" },
    async (stage) => {
      const { cluster, checker } = stage;
      const withQueue = <T>(server: Server, use: (queue: Queue) => Promise<T>) =>
        withServer(cluster, server, async (connection) => {
          const queue = new Queue("mail", { connection });
          const result = await use(queue);
          await queue.close();
          return result;
        });
      const payloads = Array.from({ length: 20 }, (_, i) => ({ i, body: "é".repeat(1_000) }));
      const opts = { delay: 3_600_000 };
      const master = await requireMaster(cluster);
      await loseWrites(
        stage,
        master,
        () =>
          withQueue(master, (queue) => queue.addBulk(payloads.map((data) => ({ name: "send", data, opts })))),
        (newMaster) => withQueue(newMaster, (queue) => queue.add("newer", {}, opts)),
      );
      const { code, out } = await replaySavedWrites(stage);
      expect([code, out]).toEqual([1, expect.stringMatching(/not recovered: .*\n +20 db0 bull:mail:\*\n/)]);

      const saved = await checker.operator.run(listProcedures(out).at(1)!.commands[0]!.args!);
      const guide = readFileSync(new URL("../../../docs/guides/recovery.md", import.meta.url), "utf8");
      const script = /## Enqueue lost jobs again.*?```js(.*?)```/s.exec(guide)![1]!;
      const jobs = await withQueue(await requireMaster(cluster), async (queue) => {
        await runInNewContext(`(async () => {${script}})()`, { queue, readFileSync: () => saved.out });
        return queue.getDelayed();
      });
      const restored = jobs.filter(({ name }) => name === "send").map(({ data }) => data as { i: number });
      expect([jobs.length, restored.toSorted((a, b) => a.i - b.i)]).toEqual([21, payloads]);
    },
  );
});

it("brings back a database that was flushed by mistake, but no session that was logged out", async () => {
  await expectTrialToPass({
    workload: { fillBytes: 1024 * 1024, bytesPerSecond: 0 },
    async act(stage, master) {
      const { clients } = stage.checker;
      await runCommand(stage, "backup");
      await clients.send(master, [
        { kind: "log-out", first: 1_000, count: 100 },
        { kind: "flush-cache", isMistake: true },
      ]);
    },
    expectValues(values) {
      expect([...values.keys()].filter((key) => getKeyPrefix(key) === "page").length).toBeGreaterThan(100);
      expect(values.has("session:1000")).toBe(false);
    },
  });
});

it("brings back every key that was written before a FLUSHALL, from the archive", async () => {
  await withWorkloadCluster(
    { yaml: "backup: { pointInTime: true, archiveInterval: 2s }\n" },
    async (stage) => {
      const { cluster, checker } = stage;
      const master = await requireMaster(cluster);
      const readPosition = () => (cluster as LocalCluster).store.read(AOF_ARCHIVE_POSITION_RECORD);
      await runCommand(stage, "backup");
      // The archive must cover the time that the incident names.
      const time = Date.now() + 8_000;
      await waitFor("the archive", async () => ((await readPosition())?.restorableUntil ?? 0) > time, {
        ...WAIT_OPTIONS,
        describeState: readPosition,
      });
      const lastKeys = Array.from({ length: 200 }, (_, i) => `last:${i}`);
      await withServer(cluster, master, async (redis) => {
        await redis.mset(...lastKeys.flatMap((key) => [key, "1"]));
        await redis.flushall();
      });
      const listIncidents = async () => (await cluster.run(["history", "--incidents", "--json"])).out;
      const findIncident = async () =>
        (JSON.parse(await listIncidents()) as { incidents: PrintedIncident[] }).incidents[0];
      const { remedy } = await waitFor("the incident", findIncident, {
        ...WAIT_OPTIONS,
        intervalMs: 2_000,
        describeState: listIncidents,
      });
      const { preparations, apply } = findDataRecovery(renderAdvice(remedy))!;
      for (const args of [...preparations, apply])
        expect(await checker.operator.run(args)).toMatchObject({ code: 0 });
      expect(await withServer(cluster, master, (redis) => redis.exists(...lastKeys))).toBe(200);
    },
  );
});
