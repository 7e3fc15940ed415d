import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, expect, it } from "vitest";
import { createManifestFixture } from "../../../../test/support/recovery/backup-manifest.ts";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";

import { createEmptyKeyCountBaseline } from "../../../cluster/recovery/key-count-drop.ts";
import { resolveLatestBackup } from "../../restore/latest-backup.ts";
import type { KeyCountBaseline } from "../../../cluster/status/maintenance-status.ts";
import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { createContext, type Context } from "../../../engine/context.ts";
import type { BackupManifest } from "../../../data/catalog/backup-manifest.ts";
import { DirectoryBackupStore } from "../../../data/store/directory-store.ts";
import { readBackupCatalog } from "../../../data/catalog/backup-catalog.ts";
import { clearKeyCountBaseline } from "../../incidents/key-baseline.ts";
import { pinBackupsOnKeyDrop } from "./key-drop-pinning.ts";
import { loadBackupOwnerIdentity } from "../../../data/catalog/backup-ownership.ts";
import { createMemoryStore } from "../../../../test/support/fakes/memory-store.ts";
import { INCIDENTS_RECORD } from "../../../state/incident-record.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../../state/state-records.ts";
import { createFakeRuntime } from "../../../../test/support/fakes/fake-runtime.ts";
import { findBackupBeforeKeyDrop } from "../../../data/catalog/key-drop-decision.ts";

const origin = { id: "a", host: "db-1", directory: "/srv" };
let dir = "";
let store: DirectoryBackupStore;
const records = new Map<string, unknown>();
const getBaseline = () => records.get(KEY_COUNT_BASELINE_RECORD.name) as KeyCountBaseline | undefined;
let ctx: Context;
let flushCount = 0;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-falls-"));
  store = new DirectoryBackupStore(dir);
  records.clear();
  flushCount = 1;
  const runtime = createFakeRuntime({
    stateDirectory: { getOrigin: async () => ({ ...origin, hasOwnHistory: true }) },
    store: createMemoryStore({}, records),
  });
  ctx = createContext(buildDefaultCluster().topology, runtime, NO_SECRETS);
});
afterEach(() => rmSync(dir, { recursive: true }));

/** Stores a backup and runs the key-count comparison, as the last step of `vedette backup` does. */
async function addBackup(minute: number, keys: number, change: Partial<BackupManifest> = {}): Promise<void> {
  const time = new Date(Date.parse("2026-01-01T00:00:00Z") + minute * 60_000).toISOString();
  const expected = { ...createManifestFixture("dump-0").expected, keys: { db0: keys }, expires: {} };
  const manifest = createManifestFixture(`dump-${minute}`, { time, expected, origin, ...change });
  const options = { cluster: "x", signal: new AbortController().signal };
  await store.create(manifest.file, Readable.from([Buffer.alloc(manifest.bytes)]), options);
  await store.replace(`${manifest.id}.json`, JSON.stringify(manifest));
  await pinBackupsOnKeyDrop(ctx, store, manifest, async () => ({ all: 0, database: flushCount }));
}

const listBackups = async () => (await readBackupCatalog(store, await loadBackupOwnerIdentity(ctx))).backups;
const listPinnedIds = async () =>
  (await listBackups()).flatMap(({ id, fall }) => (fall === null ? [] : [id]));
const findIdBeforeDrop = async () => {
  const [newest, ...others] = await listBackups();
  return newest === undefined ? null : (findBackupBeforeKeyDrop(newest, others)?.id ?? null);
};

it("pins the last backup before a drop, and suggests it until the keys are back", async () => {
  await addBackup(1, 900);
  await addBackup(2, 1000);
  expect([await listPinnedIds(), getBaseline()?.id]).toEqual([[], "dump-2"]);
  await addBackup(3, 0);
  await addBackup(4, 1);
  expect([await listPinnedIds(), await findIdBeforeDrop(), getBaseline()?.id]).toEqual([
    ["dump-2"],
    "dump-2",
    "dump-2",
  ]);
  await addBackup(5, 950);
  expect([await listPinnedIds(), await findIdBeforeDrop(), getBaseline()?.id]).toEqual([
    ["dump-2"],
    null,
    "dump-5",
  ]);
});

it.each([
  [
    "does not pin a backup whose hashes have expired with their last field",
    Date.parse("2026-01-01T00:01:30Z"),
    [],
  ],
  ["pins a backup whose hashes are gone although they had a field without a TTL", -1, ["dump-1"]],
])("%s", async (_, lastExpiresAt, pinned) => {
  const fieldTtls = { digest: "x", lastExpiresAt };
  const samples = [{ db: 0, key: "a", type: "hash", digest: "x", expiresAt: -1, fieldTtls }];
  const counts = { keys: { db0: 1000 }, hashesWithFieldTtls: { db0: 1000 } };
  await addBackup(1, 1000, { expected: { ...createManifestFixture("dump-1").expected, ...counts, samples } });
  await addBackup(2, 0);
  expect(await listPinnedIds()).toEqual(pinned);
});

it("pins nothing for a small drop without a flush, or for a database that the supervisor saw drain", async () => {
  await addBackup(1, 5_000);
  records.set(KEY_COUNT_BASELINE_RECORD.name, { ...getBaseline(), drained: ["db0"] });
  await addBackup(2, 40);
  flushCount = 0;
  await addBackup(3, 0);
  expect([await listPinnedIds(), getBaseline()?.id, records.has(INCIDENTS_RECORD.name)]).toEqual([
    [],
    "dump-3",
    false,
  ]);
});

it("pins both an unverified backup and the last verified backup before it", async () => {
  await addBackup(1, 1000);
  await addBackup(2, 1000, { verified: null });
  await addBackup(3, 0);
  expect(await listPinnedIds()).toEqual(["dump-2", "dump-1"]);
  expect(await findIdBeforeDrop()).toBe("dump-1");
});

it("pins a backup after a recorded drop, even if the count recovers before the next backup", async () => {
  await addBackup(1, 1000);
  records.set(KEY_COUNT_BASELINE_RECORD.name, {
    ...getBaseline(),
    drop: { time: Date.parse("2026-01-01T00:01:30Z"), keys: 3 },
  });
  await addBackup(2, 1000);
  expect([await listPinnedIds(), await findIdBeforeDrop(), getBaseline()?.id]).toEqual([
    ["dump-1"],
    null,
    "dump-2",
  ]);
  expect((await listBackups())[1]?.fall).toEqual({ time: "2026-01-01T00:01:30.000Z", keys: 3 });
});

it("does not pin a backup that was released before the next backup", async () => {
  await addBackup(1, 1000, { released: true });
  await clearKeyCountBaseline(ctx, ["dump-1"]);
  expect(getBaseline()?.keys).toEqual({});
  await addBackup(2, 0);
  expect([await listPinnedIds(), await findIdBeforeDrop(), getBaseline()?.id]).toEqual([[], null, "dump-2"]);
});

it("neither trusts the key count of an isolated source nor lets it hide a later drop", async () => {
  const source = { ...createManifestFixture("dump-0").source, isIsolated: true };
  const listPinned = async () =>
    (await readBackupCatalog(store, await loadBackupOwnerIdentity(ctx))).backups.flatMap(({ id, fall }) =>
      fall === null ? [] : [id],
    );
  await addBackup(1, 100);
  await addBackup(2, 20, { source });
  expect(await listPinned()).toEqual([]);
  await addBackup(3, 20);
  expect(await listPinned()).toEqual(["dump-1"]);
});

it("keeps a recorded drop when another host has replaced the baseline at the same time", () => {
  const dropped = { ...createEmptyKeyCountBaseline(1), drop: { time: 2, keys: 0 } };
  expect(KEY_COUNT_BASELINE_RECORD.merge?.(createEmptyKeyCountBaseline(3), dropped)).toBe(dropped);
});

it("does not resolve `latest` silently to an isolated source that is behind an older backup", async () => {
  const { source, expected } = createManifestFixture("dump-0");
  await addBackup(1, 1, { expected: { ...expected, offset: 90 } });
  await addBackup(2, 1, { source: { ...source, isIsolated: true }, expected: { ...expected, offset: 50 } });
  expect(await resolveLatestBackup({ store, owner: await loadBackupOwnerIdentity(ctx) })).toMatchObject({
    ambiguity: "dump-1 is older than dump-2, but its source had later writes",
    candidateIds: ["dump-1", "dump-2"],
  });
});
