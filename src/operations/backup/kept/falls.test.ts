import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, expect, it } from "vitest";
import { backupManifest } from "../../../../test/kit/backup-manifest.ts";
import { seedCluster } from "../../../../test/kit/cluster.ts";

import type { KeysKept } from "../../../cluster/upkeep-seen.ts";
import type { Runtime } from "../../../runtimes/runtime.ts";
import { NO_SECRETS } from "../../../runtimes/secrets.ts";
import { context, type Context } from "../../context.ts";
import type { BackupManifest } from "../manifest.ts";
import { DirectoryStore } from "../store/directory-store.ts";
import { catalogOf } from "./catalog.ts";
import { compareWithLast, fullerThan, missNoMore, release } from "./falls.ts";
import { ownerOf } from "./owner.ts";
import { memoryStore } from "../../../../test/kit/memory-store.ts";
import { KEYS } from "../../../runtimes/notes.ts";

const origin = { id: "a", host: "db-1", directory: "/srv" };
let dir = "";
let store: DirectoryStore;
const notes = new Map<string, unknown>();
const known = () => notes.get(KEYS.name) as KeysKept | undefined;
let ctx: Context;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-falls-"));
  store = new DirectoryStore(dir);
  notes.clear();
  const runtime: Partial<Runtime> = {
    origin: async () => ({ ...origin, remembers: true }),
    store: memoryStore({}, notes),
  };
  ctx = context(seedCluster().topology, runtime as Runtime, NO_SECRETS);
});
afterEach(() => rmSync(dir, { recursive: true }));

/** A backup, as `vedette backup` ends one. */
async function made(minute: number, keys: number, change: Partial<BackupManifest> = {}): Promise<void> {
  const time = new Date(Date.parse("2026-01-01T00:00:00Z") + minute * 60_000).toISOString();
  const expected = { ...backupManifest("dump-0").expected, keys: { db0: keys }, expires: {} };
  const manifest = backupManifest(`dump-${minute}`, { time, expected, origin, ...change });
  const options = { cluster: "x", signal: new AbortController().signal };
  await store.create(manifest.file, Readable.from([Buffer.alloc(manifest.bytes)]), options);
  await store.replace(`${manifest.id}.json`, JSON.stringify(manifest));
  await compareWithLast(ctx, store, manifest);
}

const backups = async () => (await catalogOf(store, await ownerOf(ctx))).backups;
const kept = async () => (await backups()).flatMap(({ id, fall }) => (fall === null ? [] : [id]));
const fuller = async () => {
  const [newest, ...others] = await backups();
  return newest === undefined ? null : (fullerThan(newest, others)?.id ?? null);
};

it("the last backup before keys went is kept, and is what was meant until they are back", async () => {
  await made(1, 900);
  await made(2, 1000);
  expect([await kept(), known()?.id]).toEqual([[], "dump-2"]);
  await made(3, 0);
  await made(4, 1);
  expect([await kept(), await fuller(), known()?.id]).toEqual([["dump-2"], "dump-2", "dump-2"]);
  await made(5, 950);
  expect([await kept(), await fuller(), known()?.id]).toEqual([["dump-2"], null, "dump-5"]);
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
  await made(1, 1000, { expected: { ...backupManifest("dump-1").expected, ...counts, samples } });
  await made(2, 0);
  expect(await kept()).toEqual(pinned);
});

it("one that nobody could load is kept, and the last good one before it, too", async () => {
  await made(1, 1000);
  await made(2, 1000, { verified: null });
  await made(3, 0);
  expect(await kept()).toEqual(["dump-2", "dump-1"]);
  expect(await fuller()).toBe("dump-1");
});

it("one whose keys were seen to go is kept, however many others there are by the next", async () => {
  await made(1, 1000);
  notes.set(KEYS.name, { ...known(), fell: { time: Date.parse("2026-01-01T00:01:30Z"), keys: 3 } });
  await made(2, 1000);
  expect([await kept(), await fuller(), known()?.id]).toEqual([["dump-1"], null, "dump-2"]);
  expect((await backups())[1]?.fall).toEqual({ time: "2026-01-01T00:01:30.000Z", keys: 3 });
});

it("what a person lets go before the next backup is not missed by that", async () => {
  await made(1, 1000);
  await release(store, await backups());
  await missNoMore(ctx, ["dump-1"]);
  expect(known()?.keys).toEqual({});
  await made(2, 0);
  expect([await kept(), await fuller(), known()?.id]).toEqual([[], null, "dump-2"]);
});
