import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { backupManifest } from "../../../../test/kit/backup-manifest.ts";
import { seedCluster } from "../../../../test/kit/cluster.ts";
import { VedetteError } from "../../../errors.ts";
import type { Origin } from "../../../runtimes/origin.ts";
import type { Runtime } from "../../../runtimes/runtime.ts";
import { NO_SECRETS } from "../../../runtimes/secrets.ts";
import { context } from "../../context.ts";
import type { BackupManifest } from "../manifest.ts";
import { DirectoryStore } from "../store/directory-store.ts";
import { latestBackup } from "../../restore/latest.ts";
import { catalogOf, findBackup, includeHiddenBackup, keptOf, refuseOthers } from "./catalog.ts";
import { isOwn, leftBy, meant, ownerOf, type Owner } from "./owner.ts";
import { memoryStore } from "../../../../test/kit/memory-store.ts";

const options = { cluster: "mymaster", signal: new AbortController().signal };
const originOf = (id: string): Origin => ({ id: `${id}-0000`, host: "db-1", directory: `/srv/${id}` });
const owner = (change: Partial<Owner> = {}): Owner => ({
  cluster: "mymaster",
  origin: { ...originOf("aaaaaaaa"), remembers: true },
  adopted: [],
  remembers: () => false,
  now: Date.parse("2027-02-01"),
  ...change,
});
const ours = (id: string, change: Partial<BackupManifest> = {}) =>
  backupManifest(id, { origin: originOf("aaaaaaaa"), ...change });

describe("the backups of a store", () => {
  let dir = "";
  let store: DirectoryStore;
  beforeEach(async () => {
    dir = mkdtempSync(join(tmpdir(), "vedette-backup-"));
    store = new DirectoryStore(dir);
  });
  afterEach(() => rmSync(dir, { recursive: true, force: true }));

  async function keep(...manifests: BackupManifest[]): Promise<void> {
    for (const each of manifests) {
      await store.replace(`${each.id}.json`, JSON.stringify(each));
      await store.create(each.file, Readable.from([Buffer.alloc(each.bytes)]), options);
    }
  }

  it("has the backups that are whole, the newest first, and tells of the rest", async () => {
    const older = ours("dump-1", { bytes: 1 });
    const newer = ours("dump-2", { time: "2026-01-03T03:04:05.000Z", verified: null, bytes: 1 });
    const other = backupManifest("dump-3", { cluster: "other", bytes: 1 });
    await keep(older, newer, other);
    await store.replace("dump-4.json", JSON.stringify(ours("dump-4")));
    await store.create("dump-9.rdb", Readable.from([Buffer.from("x")]), options);
    await store.replace("dump-8.json", "{ half");
    await store.replace("dump-copy.json", JSON.stringify(older));
    expect(await catalogOf(store, owner())).toEqual({
      backups: [newer, older],
      others: [other],
      unread: [{ id: "dump-8", why: "its manifest is damaged" }],
      strays: ["dump-9.rdb", "dump-copy.json"],
      hidden: new Set(),
    });
    expect((await findBackup({ store, owner: owner() }, "latest", "x")).id).toBe("dump-1");
    await store.replace("dump-1.rdb", "cut");
    const [, cut] = (await catalogOf(store, owner())).backups;
    expect(cut?.verified).toMatchObject({ ok: false, problems: ["its file has 3 bytes, and had 1"] });
    await expect(findBackup({ store, owner: owner() }, "dump-7", "restoring")).rejects.toThrow(
      /restoring: .* has none called dump-7/,
    );
    expect(await catalogOf(new DirectoryStore(join(dir, "none")), owner())).toEqual({
      backups: [],
      others: [],
      unread: [],
      strays: [],
      hidden: new Set(),
    });
  });

  it("are still found when the store refuses to list hidden versions", async () => {
    await keep(ours("dump-1"));
    const denying = Object.assign(Object.create(store) as DirectoryStore, {
      includeHidden: () => Promise.reject(new VedetteError("listing object versions: AccessDenied")),
    });
    const warnings: string[] = [];
    const shelf = await includeHiddenBackup({ store: denying, owner: owner() }, "latest", (line) =>
      warnings.push(line),
    );
    expect((await findBackup(shelf, "latest", "restoring")).id).toBe("dump-1");
    expect(warnings).toEqual([expect.stringContaining("s3:ListBucketVersions")]);
  });

  it("that failed verification are named when latest skips them", async () => {
    const { verified } = ours("dump-2");
    await keep(
      ours("dump-1"),
      ours("dump-2", { time: "2026-01-02T04:00:00.000Z", verified: verified && { ...verified, ok: false } }),
    );
    expect(await latestBackup({ store, owner: owner() })).toMatchObject({
      id: "dump-1",
      notes: [expect.stringContaining("vedette restore dump-2 verifies it again")],
    });
  });

  it("are never the newest when they say that they are from the future", async () => {
    await keep(ours("dump-1"), ours("dump-2", { time: "2099-01-01T00:00:00.000Z" }));
    expect((await catalogOf(store, owner())).backups.map(({ id }) => id)).toEqual(["dump-1", "dump-2"]);
    expect((await findBackup({ store, owner: owner() }, "latest", "restoring")).id).toBe("dump-1");
    // Clocks of two machines differ by seconds; the one here may be off by years.
    const early = owner({ now: Date.parse("2026-01-02T03:03:35Z") });
    expect((await findBackup({ store, owner: early }, "latest", "restoring")).id).toBe("dump-1");
    await expect(
      findBackup({ store, owner: owner({ now: 0 }) }, "latest", "restoring"),
    ).rejects.toMatchObject({
      message: expect.stringContaining("dump-2 says that it was made at 2099-01-01T00:00:00.000Z"),
      next: expect.stringContaining("clock"),
    });
    expect((await findBackup({ store, owner: owner() }, "dump-2", "restoring")).id).toBe("dump-2");
  });

  it("that cannot be read hide no other, and say why", async () => {
    await keep(ours("dump-1"), ours("dump-2"), ours("dump-3"));
    await store.replace("dump-4.json", JSON.stringify({ ...ours("dump-4"), schema: 3 }));
    const why = "S3 says InvalidObjectState";
    const read = (name: string) =>
      name === "dump-3.json"
        ? Promise.reject(new VedetteError(`reading ${name} (${store.place}): ${why}`))
        : DirectoryStore.prototype.read.call(store, name);
    const archived = Object.assign(Object.create(store) as DirectoryStore, { read });
    const { backups, unread, strays } = await catalogOf(archived, owner());
    expect(backups.map(({ id }) => id)).toEqual(["dump-2", "dump-1"]);
    expect([unread, strays]).toEqual([
      [
        { id: "dump-4", why: "it is of a newer Vedette (form 3, and this one reads 2)" },
        { id: "dump-3", why },
      ],
      [],
    ]);
    expect((await findBackup({ store: archived, owner: owner() }, "latest", "restoring")).id).toBe("dump-2");
    await expect(findBackup({ store: archived, owner: owner() }, "dump-3", "restoring")).rejects.toThrow(
      /dump-3 is in .* and cannot be read: S3 says/,
    );
    const silent = Object.assign(Object.create(store) as DirectoryStore, {
      read: () =>
        Promise.reject(
          new VedetteError("reading", { cause: Object.assign(new Error(), { code: "ETIMEDOUT" }) }),
        ),
    });
    await expect(catalogOf(silent, owner())).rejects.toThrow("reading");
  });

  it("advises naming the newest backup by ID if none has passed verification", async () => {
    await keep(ours("dump-1", { verified: null }));
    await expect(findBackup({ store, owner: owner() }, "latest", "restoring")).rejects.toMatchObject({
      next: expect.stringMatching(/dump-1, which has not passed verification.*by its ID/),
    });
  });

  it("of two clusters of one name are kept apart, and each is restored by its name all the same", async () => {
    const theirs = backupManifest("dump-2", { origin: originOf("bbbbbbbb"), time: "2027-01-01T00:00:00Z" });
    await keep(theirs);
    await expect(findBackup({ store, owner: owner() }, "latest", "restoring")).rejects.toMatchObject({
      message: expect.stringMatching(
        /no good one of mymaster's own.*mymaster-bbbbbbbb .in \/srv\/bbbbbbbb on db-1/,
      ),
      next: expect.stringMatching(/vedette restore dump-2 .*vedette backup adopt mymaster-bbbbbbbb/),
    });
    await keep(ours("dump-1"));
    expect((await findBackup({ store, owner: owner() }, "latest", "restoring")).id).toBe("dump-1");
    expect((await findBackup({ store, owner: owner() }, "dump-2", "restoring")).id).toBe("dump-2");
    expect(() => refuseOthers(owner(), [ours("dump-1"), theirs], "deleting")).toThrow(
      /dump-2 is of another cluster/,
    );
    const adopted = owner({ adopted: [{ cluster: "mymaster", id: "bbbbbbbb-0000", at: 0 }] });
    expect((await findBackup({ store, owner: adopted }, "latest", "restoring")).id).toBe("dump-2");
    refuseOthers(adopted, [theirs], "deleting");
  });
});

describe("a backup that does not say whose it is", () => {
  const old = keptOf(backupManifest("dump-1"));

  it("is a cluster's own when its history tells of it, or a person does, and else nobody's", () => {
    const given = { cluster: "mymaster", id: null, at: old.time };
    expect(isOwn(owner(), old)).toBe(false);
    expect(isOwn(owner({ remembers: ({ id }) => id === "dump-1" }), old)).toBe(true);
    expect(isOwn(owner({ adopted: [given] }), old)).toBe(true);
    expect(isOwn(owner({ adopted: [given] }), { ...old, time: old.time + 1 })).toBe(false);
    expect(isOwn(owner({ adopted: [given] }), { ...old, cluster: "other" })).toBe(false);
  });

  it("is known by what the history tells of it, and not in a copy of the cluster's directory", async () => {
    const { topology } = seedCluster();
    const cause = `${old.id} to /srv/backups: 1 keys, ${old.bytes} bytes, verified`;
    const store = memoryStore();
    await store.tell({ time: 1, kind: "backup", cause, by: "vedette backup" });
    const ownerIn = async (remembers: boolean) => {
      const runtime = { origin: async () => ({ ...originOf("a"), remembers }), store };
      return ownerOf(context(topology, runtime as unknown as Runtime, NO_SECRETS));
    };
    expect(isOwn(await ownerIn(true), old)).toBe(true);
    expect(isOwn(await ownerIn(true), { ...old, bytes: old.bytes + 1 })).toBe(false);
    expect(isOwn(await ownerIn(false), old)).toBe(false);
  });

  it("may be deleted by its name", () => refuseOthers(owner(), [backupManifest("dump-1")], "deleting"));
});

it("the newest for a cluster that never ran is that of the only one of its name", () => {
  const fresh = owner({ origin: null });
  const [a, b] = [backupManifest("dump-1", { origin: originOf("b") }), backupManifest("dump-2")];
  const c = backupManifest("dump-3", { origin: originOf("c") });
  expect(meant(owner(), [], [a])).toEqual([]);
  expect(meant(fresh, [], [a, b])).toEqual([a]);
  expect(meant(fresh, [], [b, backupManifest("dump-4", { cluster: "other" })])).toEqual([b]);
  expect(meant(fresh, [], [a, b, c])).toEqual([]);
});

it("what others have left is told by who made it", () => {
  const [a, b] = ["dump-1", "dump-2"].map((id) => keptOf(backupManifest(id, { origin: originOf("b") })));
  const old = keptOf(backupManifest("dump-0", { time: "2025-01-01T00:00:00.000Z" }));
  expect(a && b && leftBy([old, a, { ...b, time: b.time + 1 }])).toMatchObject([
    { name: "mymaster-b-0000", count: 2, bytes: 6, newest: { id: "dump-2" } },
    { name: "mymaster-unknown", origin: null, count: 1 },
  ]);
});
