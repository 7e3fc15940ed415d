import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { parseBackupManifest } from "../../../src/data/catalog/backup-manifest.ts";
import { readText } from "../../../src/state/state-files.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { getScheduledRunRecord } from "../../../src/state/state-records.ts";

// The schedule is yearly, so no backup becomes due during the tests. Every scheduled backup here is a
// catch-up run.
const YEARLY_SCHEDULE_YAML =
  'backup: { schedule: "0 0 1 1 *", jitter: 1ms, keep: { hourly: 1, daily: 0, weekly: 0, monthly: 0 } }\n';

const shared = useSharedCluster(() =>
  LiveCluster.createAndStart(ONE_SENTINEL_YAML + YEARLY_SCHEDULE_YAML, { supervisor: true }),
);
let cluster: LiveCluster;
beforeEach(async () => {
  cluster = shared();
  await cluster.waitForConvergence();
  // The supervisor's first record would overwrite one that a test has written.
  await waitFor("the supervisor to load the schedule", readScheduleRecord, { timeoutMs: 20_000 });
});

const readScheduleRecord = () => cluster.runtime.store.read(getScheduledRunRecord("backup"));

function listBackupIds(): string[] {
  const backupDir = cluster.topology.backup.dir;
  const names = readdirSync(backupDir).filter((name) => name.endsWith(".json"));
  // A manifest may be pruned between listing and reading.
  const texts = names.flatMap((name) => readText(join(backupDir, name)) ?? []);
  return texts.map((text) => parseBackupManifest(text)?.id ?? text);
}

it("does not run a backup that was due before the supervisor first loaded the schedule", async () => {
  const record = await readScheduleRecord();
  expect(record).toMatchObject({ running: false, attempts: 0, error: null });
  expect(record?.lastDueAt).toBeGreaterThan(Date.now() - 367 * 86_400_000);
  expect(existsSync(cluster.topology.backup.dir)).toBe(false);
});

const missedRunRecord = { lastDueAt: 0, at: 0, running: false, attempts: 0, error: null };

it("catches up on a missed backup, and completes it even if the supervisor is killed", async () => {
  for (const node of cluster.listDataNodeIds())
    await cluster.call(node, "CONFIG", "SET", "rdb-key-save-delay", "30000");
  const script = "for i=1,40 do redis.call('SET',i,i) end";
  await cluster.call(await cluster.getMaster(), "EVAL", script, "0");
  await cluster.runtime.store.write(getScheduledRunRecord("backup"), missedRunRecord);
  const hasBackupStarted = async () => existsSync(join(cluster.topology.stateDir, "work"));
  await waitFor("the scheduled backup to start", hasBackupStarted, { timeoutMs: 20_000, intervalMs: 5 });
  await cluster.runtime.supervisor.kill();
  await waitFor(
    "exactly one backup",
    async () => existsSync(cluster.topology.backup.dir) && listBackupIds().length === 1,
    { timeoutMs: 30_000, describeState: listBackupIds },
  );
  await waitFor("the scheduled backup to end", async () => (await readScheduleRecord())?.running === false, {
    timeoutMs: 10_000,
    describeState: readScheduleRecord,
  });
  expect(await readScheduleRecord()).toMatchObject({ error: null, attempts: 1 });
  for (const node of cluster.listDataNodeIds())
    await cluster.call(node, "CONFIG", "SET", "rdb-key-save-delay", "0");
});

it("keeps BACKUP_FAILED after a manual backup, and clears it when backup --scheduled retries through the supervisor", async () => {
  const isFailureReported = async () =>
    (await runVedetteInProcess(cluster.dir, "status")).out.includes("BACKUP_FAILED");
  const failedRunRecord = {
    lastDueAt: Date.now(),
    at: Date.now(),
    running: false,
    attempts: 4,
    error: "no credentials",
  };
  await cluster.runtime.supervisor.start();
  await cluster.runtime.store.write(getScheduledRunRecord("backup"), failedRunRecord);
  expect((await runVedetteInProcess(cluster.dir, "backup")).code).toBe(0);
  expect(await isFailureReported()).toBe(true);
  const retry = await runVedetteInProcess(cluster.dir, "backup", "--scheduled", "--json");
  expect(retry, retry.err).toMatchObject({ code: 0 });
  expect(JSON.parse(retry.out)).toMatchObject({
    cluster: cluster.topology.name,
    at: expect.stringMatching(/Z$/),
    error: null,
  });
  expect(await isFailureReported()).toBe(false);
  expect(await runVedetteInProcess(cluster.dir, "backup", "--scheduled", "--full")).toMatchObject({
    code: 2,
  });
  await cluster.runtime.supervisor.kill();
  const withoutSupervisor = await runVedetteInProcess(cluster.dir, "backup", "--scheduled");
  expect(withoutSupervisor).toMatchObject({
    code: 1,
    err: expect.stringContaining("the supervisor is not running"),
  });
});

it("prunes the earlier scheduled backups after a scheduled backup, but keeps the manual ones", async () => {
  const run = async (...args: string[]) => {
    const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
    expect(code, err).toBe(0);
    return out;
  };
  await cluster.runtime.supervisor.start();
  const manualIds = [
    JSON.parse(await run("backup", "--json")).id,
    JSON.parse(await run("backup", "--json")).id,
  ];
  await run("backup", "--scheduled");
  const scheduledId = JSON.parse(await run("backup", "show", "latest", "--json")).id;
  await run("backup", "--scheduled");
  expect(listBackupIds()).toEqual(expect.arrayContaining(manualIds));
  expect(listBackupIds()).not.toContain(scheduledId);
});
