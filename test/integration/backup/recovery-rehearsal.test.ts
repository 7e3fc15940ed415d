import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { DAY_MS } from "../../../src/base/units.ts";
import { IMPORTED_BACKUP_ORIGINS_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const SCHEDULE = { schedule: "0 0 1 1 *", jitter: "1ms" };

async function startCluster(backup: object) {
  const yaml = `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}backup: ${JSON.stringify({ ...SCHEDULE, ...backup })}\n`;
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor: true });
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  const tryRun = (...args: string[]) => runVedetteAsync(cluster.dir, ...args);
  const run = async (...args: string[]) => {
    const { code, out, err } = await tryRun(...args);
    expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
    return out;
  };
  return { cluster, run, tryRun, list: async () => JSON.parse(await run("backup", "list", "--json")) };
}

it("never deletes the backups of a cluster that is running, or that returns after the import", async () => {
  const live = await startCluster({});
  const { dir } = live.cluster.topology.backup;
  await live.cluster.writeReplicated("order", "live");
  await live.run("backup", "--scheduled");
  const [{ id }] = (await live.list()).backups;
  const rehearsal = await startCluster({ dir, keep: { hourly: 0, daily: 0, weekly: 0, monthly: 0 } });
  const [{ name }] = (await rehearsal.list()).others;
  const isKeptByScheduledJob = async () => {
    await rehearsal.run("backup", "--scheduled");
    return readdirSync(dir).includes(`${id}.json`);
  };

  expect(await rehearsal.tryRun("backup", "import", name, "--yes")).toMatchObject({
    code: 1,
    err: expect.stringMatching(new RegExp(`still writes to[^]*vedette restore ${id}`)),
  });
  await rehearsal.run("restore", id, "--yes");
  await rehearsal.run("restore", "--commit", "--yes");
  expect(await isKeptByScheduledJob()).toBe(true);

  const importWhileStopped = async () => {
    await live.cluster.runtime.supervisor.stop(5_000);
    const heartbeat = readdirSync(dir).find((file) => file.startsWith(`cluster-${name.slice(-8)}`)) ?? "";
    writeFileSync(join(dir, heartbeat), new Date(Date.now() - 72_000).toISOString());
    await rehearsal.run("backup", "import", name, "--yes");
  };
  const passEightDays = () =>
    rehearsal.cluster.runtime.store.update(
      IMPORTED_BACKUP_ORIGINS_RECORD,
      (imports) => imports?.map((each) => ({ ...each, at: each.at - 8 * DAY_MS })) ?? null,
    );
  await importWhileStopped();
  expect(await isKeptByScheduledJob()).toBe(true);

  await live.cluster.runtime.supervisor.start();
  const isSourceSeen = async () => (await rehearsal.run("backup", "prune")).includes("may still use it");
  await waitFor("a heartbeat of the live cluster", isSourceSeen, { timeoutMs: 30_000, intervalMs: 500 });
  await passEightDays();
  expect(await isKeptByScheduledJob()).toBe(true);
  expect(await rehearsal.tryRun("backup", "delete", id, "--yes")).toMatchObject({
    code: 1,
    err: expect.stringContaining(`vedette backup import ${name}`),
  });
  await live.run("backup");
  expect((await rehearsal.list()).others).toMatchObject([{ name, count: 1 }]);

  await importWhileStopped();
  await passEightDays();
  expect(await isKeptByScheduledJob()).toBe(false);
});

it("refuses to import a cluster that has no heartbeat, but is still archiving", async () => {
  const live = await LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}backup: { pointInTime: true }\n`);
  onTestFinished(() => live.destroy());
  await live.waitForConvergence();
  const archive = async () => expect((await runVedetteAsync(live.dir, "backup", "archive")).code).toBe(0);
  await archive();
  const rehearsal = await LiveCluster.create(`backup: { dir: ${live.topology.backup.dir} }\n`);
  onTestFinished(() => rehearsal.destroy());
  const importing = runVedetteAsync(rehearsal.dir, "backup", "import", live.topology.name, "--yes");
  const hasEnded = () => Promise.race([importing, archive().then(() => null)]);
  expect(
    await waitFor("the import to end", hasEnded, { timeoutMs: 90_000, intervalMs: 1_000 }),
  ).toMatchObject({
    code: 1,
    err: expect.stringContaining("still writes to"),
  });
});

it("reports backups that have vanished, until the next backup", async () => {
  const { cluster, run, tryRun } = await startCluster({});
  const { id } = JSON.parse(await run("backup", "--json"));
  rmSync(cluster.topology.backup.dir, { recursive: true });
  const isReported = async () => (await tryRun("status")).out.includes("BACKUP_MISSING");
  await waitFor("the finding", isReported, { timeoutMs: 120_000, intervalMs: 2_000 });
  expect(await run("history", "--incidents")).toMatch(new RegExp(`missing-backups[^]*${id}`));
  await run("backup", "--force");
  expect(await isReported()).toBe(false);
});
