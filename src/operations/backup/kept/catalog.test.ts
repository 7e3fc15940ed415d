import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { createManifestFixture } from "../../../../test/kit/backup-manifest.ts";
import { buildDefaultCluster } from "../../../../test/kit/cluster.ts";
import { VedetteError } from "../../../errors.ts";
import type { BackupOrigin } from "../../../runtimes/origin.ts";
import type { Runtime } from "../../../runtimes/runtime.ts";
import { NO_SECRETS } from "../../../runtimes/secrets.ts";
import { createContext } from "../../context.ts";
import type { BackupManifest } from "../manifest.ts";
import { DirectoryStore } from "../store/directory-store.ts";
import { resolveLatestBackup } from "../../restore/latest.ts";
import {
  readBackupCatalog,
  findBackup,
  includeHiddenBackup,
  summarizeBackup,
  assertNoForeignBackups,
} from "./catalog.ts";
import {
  isOwnedBy,
  groupByOrigin,
  selectRestoreCandidates,
  loadBackupOwner,
  type BackupOwner,
} from "./owner.ts";
import { createMemoryStore } from "../../../../test/kit/memory-store.ts";

const options = { cluster: "mymaster", signal: new AbortController().signal };
const createOrigin = (id: string): BackupOrigin => ({
  id: `${id}-0000`,
  host: "db-1",
  directory: `/srv/${id}`,
});
const createOwner = (change: Partial<BackupOwner> = {}): BackupOwner => ({
  cluster: "mymaster",
  origin: { ...createOrigin("aaaaaaaa"), remembers: true },
  adopted: [],
  isInHistory: () => false,
  now: Date.parse("2027-02-01"),
  ...change,
});
const createOwnBackup = (id: string, change: Partial<BackupManifest> = {}) =>
  createManifestFixture(id, { origin: createOrigin("aaaaaaaa"), ...change });

describe("the backups of a store", () => {
  let dir = "";
  let store: DirectoryStore;
  beforeEach(async () => {
    dir = mkdtempSync(join(tmpdir(), "vedette-backup-"));
    store = new DirectoryStore(dir);
  });
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  async function storeBackups(...manifests: BackupManifest[]): Promise<void> {
    for (const manifest of manifests) {
      await store.replace(`${manifest.id}.json`, JSON.stringify(manifest));
      await store.create(manifest.file, Readable.from([Buffer.alloc(manifest.bytes)]), options);
    }
  }

  it("has the backups that are whole, the newest first, and tells of the rest", async () => {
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
      unread: [{ id: "dump-8", why: "its manifest is damaged" }],
      strays: ["dump-9.rdb", "dump-copy.json"],
      hidden: new Set(),
    });
    expect((await findBackup({ store, owner: createOwner() }, "latest", "x")).id).toBe("dump-1");
    await store.replace("dump-1.rdb", "cut");
    const [, truncated] = (await readBackupCatalog(store, createOwner())).backups;
    expect(truncated?.verified).toMatchObject({ ok: false, problems: ["its file has 3 bytes, and had 1"] });
    await expect(findBackup({ store, owner: createOwner() }, "dump-7", "restoring")).rejects.toThrow(
      /restoring: .* has none called dump-7/,
    );
    expect(await readBackupCatalog(new DirectoryStore(join(dir, "none")), createOwner())).toEqual({
      backups: [],
      others: [],
      unread: [],
      strays: [],
      hidden: new Set(),
    });
  });

  it("are still found when the store refuses to list hidden versions", async () => {
    await storeBackups(createOwnBackup("dump-1"));
    const denyingStore = Object.assign(Object.create(store) as DirectoryStore, {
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

  it("that failed verification are named when latest skips them", async () => {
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
      notes: [expect.stringContaining("vedette restore dump-2 verifies it again")],
    });
  });

  it("are never the newest when they say that they are from the future", async () => {
    await storeBackups(
      createOwnBackup("dump-1"),
      createOwnBackup("dump-2", { time: "2099-01-01T00:00:00.000Z" }),
    );
    expect((await readBackupCatalog(store, createOwner())).backups.map(({ id }) => id)).toEqual([
      "dump-1",
      "dump-2",
    ]);
    expect((await findBackup({ store, owner: createOwner() }, "latest", "restoring")).id).toBe("dump-1");
    // Clocks of two machines differ by seconds; the one here may be off by years.
    const early = createOwner({ now: Date.parse("2026-01-02T03:03:35Z") });
    expect((await findBackup({ store, owner: early }, "latest", "restoring")).id).toBe("dump-1");
    await expect(
      findBackup({ store, owner: createOwner({ now: 0 }) }, "latest", "restoring"),
    ).rejects.toMatchObject({
      message: expect.stringContaining("dump-2 says that it was made at 2099-01-01T00:00:00.000Z"),
      next: expect.stringContaining("clock"),
    });
    expect((await findBackup({ store, owner: createOwner() }, "dump-2", "restoring")).id).toBe("dump-2");
  });

  it("that cannot be read hide no other, and say why", async () => {
    await storeBackups(createOwnBackup("dump-1"), createOwnBackup("dump-2"), createOwnBackup("dump-3"));
    await store.replace("dump-4.json", JSON.stringify({ ...createOwnBackup("dump-4"), schema: 3 }));
    const reason = "S3 says InvalidObjectState";
    const read = (name: string) =>
      name === "dump-3.json"
        ? Promise.reject(new VedetteError(`reading ${name} (${store.place}): ${reason}`))
        : DirectoryStore.prototype.read.call(store, name);
    const archived = Object.assign(Object.create(store) as DirectoryStore, { read });
    const { backups, unread, strays } = await readBackupCatalog(archived, createOwner());
    expect(backups.map(({ id }) => id)).toEqual(["dump-2", "dump-1"]);
    expect([unread, strays]).toEqual([
      [
        { id: "dump-4", why: "it is of a newer Vedette (form 3, and this one reads 2)" },
        { id: "dump-3", why: reason },
      ],
      [],
    ]);
    expect((await findBackup({ store: archived, owner: createOwner() }, "latest", "restoring")).id).toBe(
      "dump-2",
    );
    await expect(
      findBackup({ store: archived, owner: createOwner() }, "dump-3", "restoring"),
    ).rejects.toThrow(/dump-3 is in .* and cannot be read: S3 says/);
    const unreachable = Object.assign(Object.create(store) as DirectoryStore, {
      read: () =>
        Promise.reject(
          new VedetteError("reading", { cause: Object.assign(new Error(), { code: "ETIMEDOUT" }) }),
        ),
    });
    await expect(readBackupCatalog(unreachable, createOwner())).rejects.toThrow("reading");
  });

  it("advises naming the newest backup by ID if none has passed verification", async () => {
    await storeBackups(createOwnBackup("dump-1", { verified: null }));
    await expect(findBackup({ store, owner: createOwner() }, "latest", "restoring")).rejects.toMatchObject({
      next: expect.stringMatching(/dump-1, which has not passed verification.*by its ID/),
    });
  });

  it("of two clusters of one name are kept apart, and each is restored by its name all the same", async () => {
    const foreign = createManifestFixture("dump-2", {
      origin: createOrigin("bbbbbbbb"),
      time: "2027-01-01T00:00:00Z",
    });
    await storeBackups(foreign);
    await expect(findBackup({ store, owner: createOwner() }, "latest", "restoring")).rejects.toMatchObject({
      message: expect.stringMatching(
        /no good one of mymaster's own.*mymaster-bbbbbbbb .in \/srv\/bbbbbbbb on db-1/,
      ),
      next: expect.stringMatching(/vedette restore dump-2 .*vedette backup adopt mymaster-bbbbbbbb/),
    });
    await storeBackups(createOwnBackup("dump-1"));
    expect((await findBackup({ store, owner: createOwner() }, "latest", "restoring")).id).toBe("dump-1");
    expect((await findBackup({ store, owner: createOwner() }, "dump-2", "restoring")).id).toBe("dump-2");
    expect(() =>
      assertNoForeignBackups(createOwner(), [createOwnBackup("dump-1"), foreign], "deleting"),
    ).toThrow(/dump-2 is of another cluster/);
    const adopted = createOwner({ adopted: [{ cluster: "mymaster", id: "bbbbbbbb-0000", at: 0 }] });
    expect((await findBackup({ store, owner: adopted }, "latest", "restoring")).id).toBe("dump-2");
    assertNoForeignBackups(adopted, [foreign], "deleting");
  });
});

describe("a backup that does not say whose it is", () => {
  const old = summarizeBackup(createManifestFixture("dump-1"));

  it("is a cluster's own when its history tells of it, or a person does, and else nobody's", () => {
    const adoption = { cluster: "mymaster", id: null, at: old.time };
    expect(isOwnedBy(createOwner(), old)).toBe(false);
    expect(isOwnedBy(createOwner({ isInHistory: ({ id }) => id === "dump-1" }), old)).toBe(true);
    expect(isOwnedBy(createOwner({ adopted: [adoption] }), old)).toBe(true);
    expect(isOwnedBy(createOwner({ adopted: [adoption] }), { ...old, time: old.time + 1 })).toBe(false);
    expect(isOwnedBy(createOwner({ adopted: [adoption] }), { ...old, cluster: "other" })).toBe(false);
  });

  it("is known by what the history tells of it, and not in a copy of the cluster's directory", async () => {
    const { topology } = buildDefaultCluster();
    const cause = `${old.id} to /srv/backups: 1 keys, ${old.bytes} bytes, verified`;
    const store = createMemoryStore();
    await store.appendEvent({ time: 1, kind: "backup", cause, by: "vedette backup" });
    const loadOwner = async (hasOwnHistory: boolean) => {
      const runtime = { getOrigin: async () => ({ ...createOrigin("a"), remembers: hasOwnHistory }), store };
      return loadBackupOwner(createContext(topology, runtime as unknown as Runtime, NO_SECRETS));
    };
    expect(isOwnedBy(await loadOwner(true), old)).toBe(true);
    expect(isOwnedBy(await loadOwner(true), { ...old, bytes: old.bytes + 1 })).toBe(false);
    expect(isOwnedBy(await loadOwner(false), old)).toBe(false);
  });

  it("may be deleted by its name", () =>
    assertNoForeignBackups(createOwner(), [createManifestFixture("dump-1")], "deleting"));
});

it("the newest for a cluster that never ran is that of the only one of its name", () => {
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

it("what others have left is told by who made it", () => {
  const [a, b] = ["dump-1", "dump-2"].map((id) =>
    summarizeBackup(createManifestFixture(id, { origin: createOrigin("b") })),
  );
  const old = summarizeBackup(createManifestFixture("dump-0", { time: "2025-01-01T00:00:00.000Z" }));
  expect(a && b && groupByOrigin([old, a, { ...b, time: b.time + 1 }])).toMatchObject([
    { name: "mymaster-b-0000", count: 2, bytes: 6, newest: { id: "dump-2" } },
    { name: "mymaster-unknown", origin: null, count: 1 },
  ]);
});
