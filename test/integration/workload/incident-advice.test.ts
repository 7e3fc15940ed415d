import { expect, it } from "vitest";
import { runCommand, type Stage } from "../../faults/crash-points/scenario.ts";
import { LAST_COPY_SCENARIOS } from "../../faults/last-copy/scenarios.ts";
import { getKeyPrefix, getReceipt, listChanges, repeatAction, type Action } from "../../workload/actions.ts";
import { withServer, type Server } from "../../workload/cluster-access.ts";
import { expectTrialToPass, waitForFailover, waitForRoles } from "./workload-trial.ts";

// Clients lose something in each of these trials, and the checker then follows the incident's advice.

/** Runs `write` while no replica receives anything, and then stalls the master until it is replaced. */
async function loseWrites(stage: Stage, master: Server, write: () => Promise<unknown>): Promise<void> {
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
  const newMaster = await waitForFailover(stage, master);
  await checker.clients.send(newMaster, [{ kind: "enqueue-job" }], 0);
  await resumeMaster();
  await waitForRoles(stage);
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
  // The second incident opens only after the supervisor has waited for evidence.
  await expectTrialToPass({ downAfter: "5s", nodesYaml, quietMs: 25_000, act: inject }, "incident-per-copy");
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
