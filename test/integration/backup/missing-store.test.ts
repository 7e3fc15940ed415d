import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { BackupStoreWatcher } from "../../../src/features/backup/store-watch-task.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteAsync, type CliResult } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";

/** Starts a cluster without a supervisor, so that only the test uses the store. */
async function startCluster(backup: object): Promise<LiveCluster> {
  const yaml = `redis: { port: BASE, replicas: 1 }\n${ONE_SENTINEL_YAML}backup: ${JSON.stringify(backup)}\n`;
  const cluster = await LiveCluster.createAndStart(yaml);
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  await cluster.writeReplicated("order", "1");
  return cluster;
}

async function run(cluster: LiveCluster, ...args: string[]): Promise<CliResult> {
  const result = await runVedetteAsync(cluster.dir, ...args);
  expect(result.code, `${args.join(" ")}\n${result.out}${result.err}`).toBe(0);
  return result;
}

async function expectRefusal(cluster: LiveCluster, ...args: string[]): Promise<void> {
  const { code, out, err } = await runVedetteAsync(cluster.dir, ...args);
  expect(code, out + err).toBe(1);
  expect(err).toContain(cluster.topology.backup.dir);
  expect(err).toContain("vedette backup --force");
}

/** Leaves an empty directory, as an unmounted disk does. Returns a function that fails if a file was created there. */
function unmount(cluster: LiveCluster): () => void {
  const [dir, away] = [join(cluster.dir, "disk"), join(cluster.dir, "unmounted")];
  renameSync(dir, away);
  mkdirSync(dir);
  return () => renameSync(away, dir);
}

async function runStoreWatcher(cluster: LiveCluster): Promise<void> {
  const watcher = new BackupStoreWatcher(cluster.ctx);
  const snapshot = await cluster.observe();
  // A backup counts as vanished at the second check.
  for (const minutes of [0, 1])
    await watcher.run({ ...snapshot, observedAt: snapshot.observedAt + minutes * 60_000 });
}

it.each(["disk", "disk/backups"])("writes nothing to %s until its disk is back", async (dir) => {
  const cluster = await startCluster({ dir, pointInTime: true });
  await run(cluster, "backup");
  const { chain } = JSON.parse((await run(cluster, "backup", "archive", "--json")).out);
  const mount = unmount(cluster);
  await cluster.writeReplicated("order", "2");
  await expectRefusal(cluster, "backup");
  await runStoreWatcher(cluster);
  await expectRefusal(cluster, "backup");
  await expectRefusal(cluster, "backup", "archive");
  expect(await cluster.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD)).toMatchObject({
    chain,
    isStoreFailing: true,
  });
  expect((await run(cluster, "backup", "list")).err).toContain("mount");
  await run(cluster, "backup", "prune", "--apply", "--yes");
  expect(readdirSync(join(cluster.dir, "disk"))).toEqual([]);
  mount();
  expect(JSON.parse((await run(cluster, "backup", "archive", "--json")).out)).toMatchObject({ chain });
  await run(cluster, "backup");
});

it("refuses an archive without backups too, and starts a new store as advised", async () => {
  const cluster = await startCluster({ dir: "disk/backups", pointInTime: true });
  await run(cluster, "backup", "archive");
  unmount(cluster);
  await expectRefusal(cluster, "backup", "archive");
  await run(cluster, "backup", "--force");
  await run(cluster, "backup", "archive");
  await run(cluster, "backup");
});

it("accepts a store that Vedette has emptied, and a new backup.dir", async () => {
  const cluster = await startCluster({ dir: "disk" });
  const { id } = JSON.parse((await run(cluster, "backup", "--json")).out);
  await run(cluster, "backup", "delete", id, "--force", "--yes");
  await run(cluster, "backup");
  const file = join(cluster.dir, "vedette.yaml");
  writeFileSync(file, readFileSync(file, "utf8").replace('"disk"', '"other"'));
  await run(cluster, "backup");
  expect(existsSync(join(cluster.dir, "other"))).toBe(true);
});
