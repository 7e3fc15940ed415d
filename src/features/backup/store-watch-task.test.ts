import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { createManifestFixture } from "../../../test/support/recovery/backup-manifest.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { systemClock } from "../../base/clock.ts";
import { evaluateFindings } from "../../cluster/evaluate-findings.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { createContext } from "../../engine/context.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { INCIDENTS_RECORD } from "../../state/incident-record.ts";
import { BACKUP_INVENTORY_RECORD } from "../../state/state-records.ts";
import { noteNewBackup } from "./retention/backup-inventory.ts";
import { deleteBackups } from "./retention/delete-backups.ts";
import { DirectoryBackupStore } from "../../data/store/directory-store.ts";
import { BackupStoreWatcher } from "./store-watch-task.ts";

const ORIGIN = { id: "own", host: "db-1", directory: "/srv/shop", hasOwnHistory: true };

function setUp() {
  const dir = mkdtempSync(join(tmpdir(), "vedette-store-"));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  const cluster = buildDefaultCluster();
  const topology = { ...cluster.topology, backup: { ...cluster.topology.backup, dir } };
  const records = createMemoryStore();
  const runtime = createFakeRuntime({ store: records, stateDirectory: { getOrigin: async () => ORIGIN } });
  let now = 0;
  const ctx = {
    ...createContext(topology, runtime, NO_SECRETS, () => {}),
    clock: { ...systemClock, now: () => now },
  };
  const [store, task] = [new DirectoryBackupStore(dir), new BackupStoreWatcher(ctx)];
  const observe = async () => ({
    ...cluster.snapshot,
    observedAt: now,
    backupInventory: await records.read(BACKUP_INVENTORY_RECORD),
  });
  const writeBackup = (id: string, origin = ORIGIN) => {
    const manifest = createManifestFixture(id, { origin });
    writeFileSync(join(dir, `${id}.json`), JSON.stringify(manifest));
    writeFileSync(join(dir, manifest.file), "rdb");
    return manifest;
  };
  return {
    dir,
    writeBackup,
    backUp: (id: string) => noteNewBackup(ctx, store, writeBackup(id)),
    prune: (id: string, from = store) => deleteBackups(ctx, from, [createManifestFixture(id)]),
    /** Runs the task three times, and returns the messages of all incidents and of the finding. */
    check: async (fields: Partial<Snapshot> = {}) => {
      for (const _ of [1, 2, 3]) {
        now += 30_000;
        await task.run({ ...(await observe()), ...fields });
      }
      const findings = evaluateFindings(topology, await observe()).filter(
        ({ code }) => code === "BACKUP_MISSING",
      );
      return [...((await records.read(INCIDENTS_RECORD)) ?? []), ...findings].map(({ message }) => message);
    },
  };
}

it("writes a heartbeat only once the cluster has a backup in the store", async () => {
  const { dir, backUp, check } = setUp();
  await check();
  expect(readdirSync(dir)).toEqual([]);
  await backUp("dump-1");
  await check();
  expect(readFileSync(join(dir, "cluster-own.heartbeat"), "utf8")).toBe("1970-01-01T00:03:00.000Z");
});

it("does not report a backup in a newer format as missing", async () => {
  const { dir, backUp, writeBackup, check } = setUp();
  await backUp("dump-1");
  renameSync(join(dir, writeBackup("dump-1").file), join(dir, "dump-1.tar.zst"));
  writeFileSync(join(dir, "dump-1.json"), '{ "schema": 3 }');
  expect(await check()).toEqual([]);
});

it("reports nothing for its own deletions, or for another cluster's", async () => {
  const { dir, writeBackup, backUp, prune, check } = setUp();
  for (const id of ["dump-1", "dump-2"]) await backUp(id);
  writeBackup("dump-3", { ...ORIGIN, id: "other" });
  await check();
  await prune("dump-2");
  rmSync(join(dir, "dump-3.rdb"));
  expect(await check()).toEqual([]);
});

it("reports an older backup once, also if it was created before the inventory", async () => {
  const { dir, writeBackup, backUp, check } = setUp();
  writeBackup("dump-1");
  await backUp("dump-2");
  await check();
  rmSync(join(dir, "dump-1.json"));
  await check();
  expect(await check()).toEqual([`${dir} has lost 1 backup that this cluster did not delete: dump-1`]);
});

it("reports the newest backup as a finding until it returns, or another one is created", async () => {
  const { dir, backUp, check } = setUp();
  await backUp("dump-1");
  renameSync(join(dir, "dump-1.rdb"), join(dir, "away"));
  expect(await check()).toEqual([
    expect.stringMatching(/lost 1 backup/),
    expect.stringMatching(/newest backup, dump-1/),
  ]);
  renameSync(join(dir, "away"), join(dir, "dump-1.rdb"));
  expect(await check()).toHaveLength(1);
  rmSync(join(dir, "dump-1.rdb"));
  expect(await check()).toHaveLength(3);
  await backUp("dump-2");
  expect(await check()).toHaveLength(2);
});

it("still watches a backup after its copy in another store was deleted", async () => {
  const { dir, backUp, prune, check } = setUp();
  await backUp("dump-1");
  await prune("dump-1", new DirectoryBackupStore(join(dir, "offsite")));
  rmSync(join(dir, "dump-1.rdb"));
  expect(await check()).not.toEqual([]);
});

it("reports nothing while a host is unreachable", async () => {
  const { dir, backUp, check } = setUp();
  await backUp("dump-1");
  rmSync(join(dir, "dump-1.rdb"));
  expect(await check({ unreachableHosts: new Map([["b", "timeout"]]) })).toEqual([]);
  expect(await check()).not.toEqual([]);
});

it("writes no heartbeat while the master is fenced, as between the last archive run and the stop", async () => {
  const { dir, backUp, check } = setUp();
  await backUp("dump-20260101-000000");
  const nodes = buildDefaultCluster().snapshot.nodes.map((node) => ({ ...node, fenced: true }));
  const heartbeat = join(dir, `cluster-${ORIGIN.id}.heartbeat`);
  await check({ nodes });
  expect(existsSync(heartbeat)).toBe(false);
  await check();
  expect(existsSync(heartbeat)).toBe(true);
});

it("reports a missing backup while the master is fenced", async () => {
  const { dir, backUp, check } = setUp();
  await backUp("dump-20260101-000000");
  await check();
  for (const name of readdirSync(dir)) rmSync(join(dir, name));
  const nodes = buildDefaultCluster().snapshot.nodes.map((node) => ({ ...node, fenced: true }));
  await check({ nodes });
  expect(await check({ nodes })).not.toEqual([]);
});
