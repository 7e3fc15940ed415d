import { setTimeout as delay } from "node:timers/promises";
import { expect, it } from "vitest";
import {
  listMissingSeconds,
  listWrongReceipts,
  parseArchiveSpans,
} from "../../faults/checker/archive-rule.ts";
import { runCommand, type Stage } from "../../faults/crash-points/scenario.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { requireMaster } from "../../workload/cluster-access.ts";
import { listWrongKeys } from "../../workload/data-model.ts";
import { readData } from "../../workload/read-data.ts";
import { expectTrialToPass, WAIT_OPTIONS, waitForRoles, withWorkloadCluster } from "./workload-trial.ts";

const listSpans = async (stage: Stage) =>
  parseArchiveSpans(await runCommand(stage, "backup", "list", "--json"));

/** Waits until the archive reaches the present. Returns that time (Unix ms), and the archived node. */
async function waitForArchive(stage: Stage): Promise<{ time: number; node: string }> {
  const time = Date.now();
  const archive = async () => {
    const out = await runCommand(stage, "backup", "archive", "--json");
    const { node, spans } = JSON.parse(out) as { node: string; spans: { until: string }[] };
    return spans.some(({ until }) => Date.parse(until) >= time) && { time, node };
  };
  const describeState = () => listSpans(stage);
  return waitFor("the archive", archive, { ...WAIT_OPTIONS, intervalMs: 2_000, describeState });
}

/** With the default limits of 64 MB and one minute, 4 MB/s gives as many rewrites per archive run as 400 kB/s does here. */
const SCALED_DOWN = {
  redisConfig: "{ auto-aof-rewrite-min-size: 1mb }",
  yaml: "backup: { pointInTime: true, archiveInterval: 10s }\n",
  quietMs: 35_000,
  act: async (stage: Stage) => void (await waitForArchive(stage)),
};

it("can restore every second if the AOF is rewritten less often than it is archived", async () => {
  await expectTrialToPass({ ...SCALED_DOWN, workload: { bytesPerSecond: 24 * 1024 } });
});

it("can restore every second if the AOF is rewritten several times between two archive runs", async () => {
  await expectTrialToPass({ ...SCALED_DOWN, workload: { bytesPerSecond: 400 * 1024 } });
});

it("leaves no gap in a busy cluster after the crash of a replica, a switchover and restarts", async () => {
  const yaml = "backup: { pointInTime: true }\n";
  await withWorkloadCluster(
    { ...SCALED_DOWN, yaml, workload: { bytesPerSecond: 200 * 1024 } },
    async (stage) => {
      stage.checker.clients.start();
      const { node } = await waitForArchive(stage);
      const source = stage.cluster.dataNodes.find(({ id }) => id === node)!;
      const events = {
        "a crash of the archived replica": async () => stage.cluster.killNode(source),
        "a switchover": () => runCommand(stage, "switchover", "--yes"),
        "a rolling restart": () => runCommand(stage, "restart", "--yes"),
        "down and up": async () => {
          await runCommand(stage, "down");
          await runCommand(stage, "up");
        },
      };
      for (const [event, run] of Object.entries(events)) {
        await delay(15_000); // allow-sleep: every node rewrites its AOF at least twice
        await run();
        await waitForRoles(stage);
        await waitForArchive(stage);
        expect(await listSpans(stage), `the archive after ${event}`).toHaveLength(1);
      }
    },
  );
}, 480_000);

it("restores the data of the workload's model at ten times of a run at 4 MB/s", async () => {
  const workload = { fillBytes: 8 * 2 ** 20, bytesPerSecond: 4 * 2 ** 20, clients: 8 };
  await withWorkloadCluster({ yaml: "backup: { pointInTime: true }\n", workload }, async (stage) => {
    const { cluster, checker } = stage;
    checker.clients.start();
    const from = (await waitForArchive(stage)).time;
    await delay(70_000); // allow-sleep: more than one archive interval, with four rewrites
    const period = { from, until: (await waitForArchive(stage)).time };
    await checker.clients.stop();
    expect(listMissingSeconds(period, await listSpans(stage))).toEqual([]);
    const seconds = listMissingSeconds(period, []);
    for (let index = 0; index < 10; index++) {
      const second = seconds[Math.floor(((index + 0.5) * seconds.length) / 10)]!;
      await runCommand(stage, "restore", "--to-time", new Date(second).toISOString(), "--yes");
      const data = await readData(cluster, await requireMaster(cluster));
      expect(listWrongReceipts(checker.clients.writes, data.values, second)).toEqual([]);
      expect(listWrongKeys(checker.clients.writes, data)).toEqual([]);
      await runCommand(stage, "restore", "--commit", "--yes");
    }
  });
}, 720_000);
