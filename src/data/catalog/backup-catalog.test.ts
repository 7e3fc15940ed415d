import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { createManifestFixture } from "../../../test/support/recovery/backup-manifest.ts";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { VedetteError } from "../../base/errors.ts";
import type { BackupOrigin } from "../../state/backup-origin.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { createContext } from "../../engine/context.ts";
import { getBackupOwnershipFields, type BackupManifest } from "./backup-manifest.ts";
import { StoreAccessError } from "../store/backup-store.ts";
import { DirectoryBackupStore } from "../store/directory-store.ts";
import { resolveLatestBackup } from "../../features/restore/latest-backup.ts";
import {
  readBackupCatalog,
  findBackup,
  includeHiddenBackup,
  assertNoForeignBackups,
  listBackupsWithoutData,
  selectBackupsToModify,
} from "./backup-catalog.ts";
import {
  isBackupOwnedBy,
  groupBackupsByOriginCluster,
  selectRestoreCandidates,
  loadBackupOwnerIdentity,
  type BackupOwnerIdentity,
} from "./backup-ownership.ts";
import { claimBackupFile } from "./unfinished-backups.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import { createFakeRuntime } from "../../../test/support/fakes/fake-runtime.ts";

const options = { cluster: "mymaster", signal: new AbortController().signal };
const createOrigin = (id: string): BackupOrigin => ({
  id: `${id}-0000`,
  host: "db-1",
  directory: `/srv/${id}`,
});
const createOwner = (change: Partial<BackupOwnerIdentity> = {}): BackupOwnerIdentity => ({
  cluster: "mymaster",
  origin: { ...createOrigin("aaaaaaaa"), hasOwnHistory: true },
  imported: [],
  isInHistory: () => false,
  now: Date.parse("2027-02-01"),
  ...change,
});
const createOwnBackup = (id: string, change: Partial<BackupManifest> = {}) =>
  createManifestFixture(id, { origin: createOrigin("aaaaaaaa"), ...change });

describe("backup catalog", () => {
  let dir = "";
  let store: DirectoryBackupStore;
  beforeEach(async () => {
    dir = mkdtempSync(join(tmpdir(), "vedette-backup-"));
    store = new DirectoryBackupStore(dir);
  });
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  async function storeBackups(...manifests: BackupManifest[]): Promise<void> {
    for (const manifest of manifests) {
      await store.replace(`${manifest.id}.json`, JSON.stringify(manifest));
      await store.create(manifest.file, Readable.from([Buffer.alloc(manifest.bytes)]), options);
    }
  }

  it("lists complete backups newest first, and reports unreadable and orphaned files", async () => {
    const older = createOwnBackup("dump-1", { bytes: 1 });
    const newer = createOwnBackup("dump-2", { time: "2026-01-03T03:04:05.000Z", verified: null, bytes: 1 });
    const other = createManifestFixture("dump-3", { cluster: "other", bytes: 1 });
    await storeBackups(older, newer, other);
    await store.replace("dump-4.json", JSON.stringify(createOwnBackup("dump-4")));
    await store.create("dump-9.rdb", Readable.from([Buffer.from("x")]), options);
    await store.replace("dump-8.json", "{ half");
    await store.replace("dump-copy.json", JSON.stringify(older));
    expect(await readBackupCatalog(store, createOwner())).toEqual({
      backups: [newer, older],
      others: [other],
      unreadable: [{ id: "dump-8", reason: "dump-8.json: the manifest is corrupted", isNewerFormat: false }],
      withoutData: [expect.objectContaining({ id: "dump-4" })],
      orphanedFiles: ["dump-9.rdb", "dump-copy.json"],
      hidden: new Set(),
    });
    expect((await findBackup({ store, owner: createOwner() }, "latest", "x")).id).toBe("dump-1");
    await store.replace("dump-1.rdb", "cut");
    const [, truncated] = (await readBackupCatalog(store, createOwner())).backups;
    expect(truncated?.verified).toMatchObject({
      ok: false,
      problems: ["the backup file has 3 bytes, but the manifest records 1"],
    });
    await expect(findBackup({ store, owner: createOwner() }, "dump-7", "restoring")).rejects.toThrow(
      /restoring: .* has no backup named dump-7/,
    );
    expect(await readBackupCatalog(new DirectoryBackupStore(join(dir, "none")), createOwner())).toEqual({
      backups: [],
      others: [],
      unreadable: [],
      withoutData: [],
      orphanedFiles: [],
      hidden: new Set(),
    });
  });

  it("refuses latest if the newest backup has lost its data file, and lets the operator delete that backup", async () => {
    const newer = createOwnBackup("dump-2", { time: "2026-01-03T03:04:05.000Z" });
    const foreign = createManifestFixture("dump-3", { cluster: "other", time: "2026-01-04T03:04:05.000Z" });
    await storeBackups(createOwnBackup("dump-1"), newer, foreign);
    const repository = { store, owner: createOwner() };
    await store.delete(foreign.file);
    expect((await findBackup(repository, "latest", "x")).id).toBe("dump-2");
    await store.delete(newer.file);
    await expect(resolveLatestBackup(repository)).rejects.toThrow(`cannot find its data file ${newer.file}`);
    const catalog = await readBackupCatalog(store, repository.owner);
    expect(listBackupsWithoutData(repository.owner, catalog)).toMatchObject([
      { id: "dump-2", verified: { ok: false, problems: [`the backup file ${newer.file} is missing`] } },
    ]);
    expect(selectBackupsToModify(repository, catalog, ["dump-2"], "x")).toMatchObject([{ id: "dump-2" }]);
  });

  it("refuses latest if the cluster has recorded a newer backup in this store, and still finds an ID", async () => {
    await storeBackups(createOwnBackup("dump-1"));
    const find = (id: string, location: string, ids: string[]) =>
      findBackup({ store, owner: createOwner({ expectedBackups: { location, ids } }) }, id, "restoring");
    await expect(find("latest", store.location, ["dump-1", "dump-2"])).rejects.toMatchObject({
      message: expect.stringContaining("cannot find the newer backup dump-2"),
      next: expect.stringContaining("replace latest with dump-1"),
    });
    expect((await find("dump-1", store.location, ["dump-1", "dump-2"])).id).toBe("dump-1");
    expect((await find("latest", store.location, ["dump-0", "dump-1"])).id).toBe("dump-1");
    expect((await find("latest", "/elsewhere", ["dump-2"])).id).toBe("dump-1");
  });

  it("makes latest ambiguous without the cluster's records if a newer data file has no manifest", async () => {
    const [older, newer] = [createOwnBackup("dump-1"), createOwnBackup("dump-2")];
    await storeBackups(older, newer);
    await store.delete("dump-2.json");
    const resolve = async (change: Partial<BackupOwnerIdentity> = {}) =>
      (await resolveLatestBackup({ store, owner: createOwner(change) })).ambiguity;
    expect(await resolve()).toContain(`${newer.file} is newer than dump-1, but has no manifest`);
    expect(await resolve({ expectedBackups: { location: store.location, ids: ["dump-1"] } })).toBe("");
    await claimBackupFile(store, older.origin, newer.file, options);
    expect(await resolve()).toBe("");
  });

  it("finds visible backups when the store refuses to list hidden versions", async () => {
    await storeBackups(createOwnBackup("dump-1"));
    const denyingStore = Object.assign(Object.create(store) as DirectoryBackupStore, {
      includeHidden: () => Promise.reject(new VedetteError("listing object versions: AccessDenied")),
    });
    const warnings: string[] = [];
    const repository = await includeHiddenBackup(
      { store: denyingStore, owner: createOwner() },
      "latest",
      (line) => warnings.push(line),
    );
    expect((await findBackup(repository, "latest", "restoring")).id).toBe("dump-1");
    expect(warnings).toEqual([expect.stringContaining("s3:ListBucketVersions")]);
  });

  it("names a newer backup that latest skips because it failed verification", async () => {
    const { verified } = createOwnBackup("dump-2");
    await storeBackups(
      createOwnBackup("dump-1"),
      createOwnBackup("dump-2", {
        time: "2026-01-02T04:00:00.000Z",
        verified: verified && { ...verified, ok: false },
      }),
    );
    expect(await resolveLatestBackup({ store, owner: createOwner() })).toMatchObject({
      id: "dump-1",
      notices: [expect.stringContaining("`vedette restore dump-2` to verify it again")],
    });
  });

  it("does not choose a replacement cluster's empty backup over the lost cluster's, before or after the import", async () => {
    const origin = createOrigin("bbbbbbbb");
    const { expected } = createOwnBackup("dump-2");
    await storeBackups(
      createOwnBackup("dump-1", { origin }),
      createOwnBackup("dump-2", { time: "2026-02-01T00:00:00.000Z", expected: { ...expected, keys: {} } }),
    );
    for (const imported of [[], [{ cluster: "mymaster", id: origin.id, at: 1 }]])
      expect(await resolveLatestBackup({ store, owner: createOwner({ imported }) })).toMatchObject({
        ambiguity: expect.stringContaining(
          "has no keys, but dump-1, from the cluster mymaster-bbbbbbbb, has 1 key",
        ),
        candidateIds: ["dump-1", "dump-2"],
      });
  });

  it("makes `latest` ambiguous if a later backup has a damaged manifest", async () => {
    await storeBackups(createOwnBackup("dump-1"), createOwnBackup("dump-2"));
    writeFileSync(join(store.location, "dump-2.json"), "{");
    expect((await resolveLatestBackup({ store, owner: createOwner() })).ambiguity).toContain(
      "dump-2 is newer than dump-1, but is unreadable: dump-2.json",
    );
  });

  it("never treats a backup with a future timestamp as the newest", async () => {
    await storeBackups(
      createOwnBackup("dump-1"),
      createOwnBackup("dump-2", { time: "2099-01-01T00:00:00.000Z" }),
    );
    expect((await readBackupCatalog(store, createOwner())).backups.map(({ id }) => id)).toEqual([
      "dump-1",
      "dump-2",
    ]);
    expect((await findBackup({ store, owner: createOwner() }, "latest", "restoring")).id).toBe("dump-1");
    // A clock skew of seconds between hosts is tolerated, but the local clock may also be wrong by years.
    const early = createOwner({ now: Date.parse("2026-01-02T03:03:35Z") });
    expect((await findBackup({ store, owner: early }, "latest", "restoring")).id).toBe("dump-1");
    await expect(
      findBackup({ store, owner: createOwner({ now: 0 }) }, "latest", "restoring"),
    ).rejects.toMatchObject({
      message: expect.stringContaining("dump-2 has a timestamp in the future (2099-01-01T00:00:00.000Z)"),
      next: expect.stringContaining("clock"),
    });
    expect((await findBackup({ store, owner: createOwner() }, "dump-2", "restoring")).id).toBe("dump-2");
  });

  it("reports unreadable backups with the reason and still lists the others", async () => {
    await storeBackups(createOwnBackup("dump-1"), createOwnBackup("dump-2"), createOwnBackup("dump-3"));
    const reason = "S3 says InvalidObjectState";
    const read = (name: string) =>
      name === "dump-3.json"
        ? Promise.reject(
            new StoreAccessError(`reading ${name} (${store.location}): ${reason}`, { isRefusal: true }),
          )
        : DirectoryBackupStore.prototype.read.call(store, name);
    const archived = Object.assign(Object.create(store) as DirectoryBackupStore, { read });
    const { backups, unreadable, orphanedFiles } = await readBackupCatalog(archived, createOwner());
    expect(backups.map(({ id }) => id)).toEqual(["dump-2", "dump-1"]);
    expect([unreadable, orphanedFiles]).toEqual([
      [{ id: "dump-3", reason: `dump-3.json: ${reason}`, isNewerFormat: false, isStoreError: true }],
      [],
    ]);
    const find = (id: string) => findBackup({ store: archived, owner: createOwner() }, id, "restoring");
    expect((await find("dump-2")).id).toBe("dump-2");
    for (const id of ["latest", "dump-3"])
      await expect(find(id)).rejects.toThrow(/cannot read dump-3 in .*: dump-3.json: S3 says/);
    await storeBackups(createOwnBackup("dump-4"));
    expect((await find("latest")).id).toBe("dump-4");
    const unreachable = Object.assign(Object.create(store) as DirectoryBackupStore, {
      read: () => Promise.reject(new StoreAccessError("reading")),
    });
    await expect(readBackupCatalog(unreachable, createOwner())).rejects.toThrow("reading");
  });

  it("refuses `latest` until a readable backup follows the one in a newer format", async () => {
    const repository = { store, owner: createOwner() };
    const refusal = {
      code: "REFUSED",
      message: expect.stringMatching(/dump-2\.json: the manifest has schema 3 and needs a newer version/),
      next: expect.stringContaining("upgrade Vedette"),
    };
    await store.replace("dump-2.json", '{ "schema": 3 }');
    await expect(resolveLatestBackup(repository)).rejects.toMatchObject(refusal);
    await storeBackups(createOwnBackup("dump-1"));
    await expect(resolveLatestBackup(repository)).rejects.toMatchObject(refusal);
    expect((await findBackup(repository, "dump-1", "restoring")).id).toBe("dump-1");
    await storeBackups(createOwnBackup("dump-3"));
    expect(await resolveLatestBackup(repository)).toMatchObject({
      id: "dump-3",
      notices: [expect.stringContaining("was skipped: dump-2.json")],
    });
    await expect(findBackup(repository, "dump-2", "restoring")).rejects.toMatchObject(refusal);
  });

  it("advises naming the newest backup by ID if none has passed verification", async () => {
    await storeBackups(createOwnBackup("dump-1", { verified: null }));
    await expect(findBackup({ store, owner: createOwner() }, "latest", "restoring")).rejects.toMatchObject({
      next: expect.stringMatching(/dump-1, which has not passed verification.*by its ID/),
    });
  });

  it("separates the backups of two clusters with the same name, but finds either by ID", async () => {
    const foreign = createManifestFixture("dump-2", {
      origin: createOrigin("bbbbbbbb"),
      time: "2027-01-01T00:00:00Z",
    });
    await storeBackups(foreign);
    await expect(findBackup({ store, owner: createOwner() }, "latest", "restoring")).rejects.toMatchObject({
      message: expect.stringMatching(
        /no verified backup for cluster mymaster; the backups there belong to another cluster.*mymaster-bbbbbbbb .in \/srv\/bbbbbbbb on db-1/,
      ),
      next: expect.stringMatching(/vedette restore latest --from-cluster mymaster-bbbbbbbb/),
    });
    await storeBackups(createOwnBackup("dump-1"));
    expect((await findBackup({ store, owner: createOwner() }, "latest", "restoring")).id).toBe("dump-1");
    expect((await findBackup({ store, owner: createOwner() }, "dump-2", "restoring")).id).toBe("dump-2");
    expect(() =>
      assertNoForeignBackups(createOwner(), [createOwnBackup("dump-1"), foreign], "deleting"),
    ).toThrow(/dump-2 belongs to another cluster/);
    const imported = createOwner({
      imported: [{ cluster: "mymaster", id: "bbbbbbbb-0000", at: 0, items: ["dump-2"] }],
    });
    expect((await findBackup({ store, owner: imported }, "latest", "restoring")).id).toBe("dump-2");
    assertNoForeignBackups(imported, [foreign], "deleting");
  });
});

describe("backup without an origin", () => {
  const old = getBackupOwnershipFields(createManifestFixture("dump-1"));

  it("belongs to a cluster only if its history records the backup or an operator has imported it", () => {
    const importedOrigin = { cluster: "mymaster", id: null, at: old.time };
    expect(isBackupOwnedBy(createOwner(), old)).toBe(false);
    expect(isBackupOwnedBy(createOwner({ isInHistory: ({ id }) => id === "dump-1" }), old)).toBe(true);
    expect(isBackupOwnedBy(createOwner({ imported: [importedOrigin] }), old)).toBe(true);
    expect(isBackupOwnedBy(createOwner({ imported: [importedOrigin] }), { ...old, time: old.time + 1 })).toBe(
      false,
    );
    expect(isBackupOwnedBy(createOwner({ imported: [importedOrigin] }), { ...old, cluster: "other" })).toBe(
      false,
    );
  });

  it("matches the history by ID and size, except in a copy of the cluster's directory", async () => {
    const { topology } = buildDefaultCluster();
    const backup = { id: old.id, bytes: old.bytes, isVerified: true };
    const store = createMemoryStore();
    await store.appendEvent({ time: 1, kind: "backup", backup, by: "vedette backup" });
    const loadOwner = async (hasOwnHistory: boolean) => {
      const runtime = createFakeRuntime({
        stateDirectory: { getOrigin: async () => ({ ...createOrigin("a"), hasOwnHistory }) },
        store,
      });
      return loadBackupOwnerIdentity(createContext(topology, runtime, NO_SECRETS));
    };
    expect(isBackupOwnedBy(await loadOwner(true), old)).toBe(true);
    expect(isBackupOwnedBy(await loadOwner(true), { ...old, bytes: old.bytes + 1 })).toBe(false);
    expect(isBackupOwnedBy(await loadOwner(false), old)).toBe(false);
  });

  it("can be deleted by its ID", () =>
    assertNoForeignBackups(createOwner(), [createManifestFixture("dump-1")], "deleting"));
});

it("offers a cluster that never ran the backups of the only other cluster with its name", () => {
  const fresh = createOwner({ origin: null });
  const [a, b] = [
    createManifestFixture("dump-1", { origin: createOrigin("b") }),
    createManifestFixture("dump-2"),
  ];
  const c = createManifestFixture("dump-3", { origin: createOrigin("c") });
  expect(selectRestoreCandidates(createOwner(), [], [a])).toEqual([]);
  expect(selectRestoreCandidates(fresh, [], [a, b])).toEqual([a]);
  expect(
    selectRestoreCandidates(fresh, [], [b, createManifestFixture("dump-4", { cluster: "other" })]),
  ).toEqual([b]);
  expect(selectRestoreCandidates(fresh, [], [a, b, c])).toEqual([]);
});

it("groups the backups of other clusters by origin", () => {
  const [a, b] = ["dump-1", "dump-2"].map((id) =>
    getBackupOwnershipFields(createManifestFixture(id, { origin: createOrigin("b") })),
  );
  const old = getBackupOwnershipFields(createManifestFixture("dump-0", { time: "2025-01-01T00:00:00.000Z" }));
  expect(a && b && groupBackupsByOriginCluster([old, a, { ...b, time: b.time + 1 }])).toMatchObject([
    { name: "mymaster-b-0000", count: 2, bytes: 6, newest: { id: "dump-2" } },
    { name: "mymaster-unknown", origin: null, count: 1 },
  ]);
});
