import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { generateIdentity, identityToRecipient } from "../../../test/support/recovery/age-keys.ts";
import { createManifestFixture } from "../../../test/support/recovery/backup-manifest.ts";
import type { BackupManifest } from "../catalog/backup-manifest.ts";
import { decodeBackupStream, encodeBackupStream, WrongAgeKeyError } from "./encoding/backup-encoding.ts";
import { isStoreError, mapStreamErrors, StoreAccessError } from "./backup-store.ts";
import { DirectoryBackupStore } from "./directory-store.ts";
import { DamagedBackupError } from "./checked-download.ts";
import { fetchRdb } from "../catalog/fetch-rdb.ts";

const signal = new AbortController().signal;
const computeSha256 = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");

describe("fetchRdb", () => {
  let dir = "";
  let rdb = "";
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "vedette-fetch-"));
    rdb = join(dir, "dump.rdb");
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  const getWrittenBytes = () => (existsSync(rdb) ? statSync(rdb).size : 0);

  /** Stores 8 MB of zeros, which compress to a few kilobytes, and fetches them with a modified manifest. */
  async function storeAndFetch(change: (original: BackupManifest) => Partial<BackupManifest>): Promise<void> {
    const plain = Buffer.alloc(8 * 1024 * 1024);
    const packed = gzipSync(plain, { level: 1 });
    const store = new DirectoryBackupStore(join(dir, "backups"));
    await store.prepare("x");
    const accurate = createManifestFixture("dump-1", {
      file: "dump-1.rdb.gz",
      compression: "gzip",
      bytes: packed.length,
      sha256: computeSha256(packed),
      rdb: { bytes: plain.length, sha256: computeSha256(plain) },
    });
    await store.create(accurate.file, Readable.from([packed]), { cluster: "x", signal });
    const manifest = { ...accurate, ...change(accurate) };
    await fetchRdb({ store, manifest, identities: [], action: "verifying the backup", signal }, rdb);
  }

  it("downloads the complete file when the manifest is accurate", async () => {
    await storeAndFetch(() => ({}));
    expect(getWrittenBytes()).toBe(8 * 1024 * 1024);
  });

  it("reports damage and stops writing when the data decompresses to more than the manifest states", async () => {
    const fetching = storeAndFetch(({ rdb: { sha256 } }) => ({ rdb: { bytes: 100, sha256 } }));
    await expect(fetching).rejects.toBeInstanceOf(DamagedBackupError);
    expect(getWrittenBytes()).toBeLessThanOrEqual(100);
  });

  it("reports damage when the stored file is larger than the manifest states", async () => {
    await expect(storeAndFetch(() => ({ bytes: 100 }))).rejects.toBeInstanceOf(DamagedBackupError);
  });

  describe("with an encrypted backup", () => {
    /** Stores a backup that `damage` has changed or removed, and returns a function that fetches it. */
    async function storeEncrypted(damage: (bytes: Buffer) => Buffer | null = (bytes) => bytes) {
      const identity = await generateIdentity();
      const plain = Buffer.alloc(200_000);
      const encoding = { compression: "none", recipients: [await identityToRecipient(identity)] } as const;
      const packed = await buffer(await encodeBackupStream(Readable.from([plain]), encoding));
      const manifest = createManifestFixture("dump-1", {
        file: "dump-1.rdb.age",
        compression: "none",
        encryption: "age",
        bytes: packed.length,
        sha256: computeSha256(packed),
        rdb: { bytes: plain.length, sha256: computeSha256(plain) },
      });
      const store = new DirectoryBackupStore(dir);
      const stored = damage(packed);
      if (stored !== null)
        await store.create(manifest.file, Readable.from([stored]), { cluster: "x", signal });
      const fetch = (identities = [identity]) =>
        fetchRdb({ store, manifest, identities, action: "verifying", signal }, rdb);
      return { store, packed, fetch };
    }
    const changeByteAt = (offset: number) => (bytes: Buffer) =>
      Buffer.from(bytes).fill(bytes[offset] === 65 ? 66 : 65, offset, offset + 1);

    it("reports another key, a malformed one and none as a wrong key", async () => {
      const { fetch } = await storeEncrypted();
      for (const identities of [[await generateIdentity()], ["AGE-SECRET-KEY-1TYPO"], []])
        await expect(fetch(identities)).rejects.toBeInstanceOf(WrongAgeKeyError);
      await fetch();
    });

    it.each([
      ["a changed version line", changeByteAt(3)],
      ["a changed recipient", changeByteAt(40)],
      ["a changed payload", changeByteAt(100_000)],
      ["a cut in the header", (bytes: Buffer) => bytes.subarray(0, 50)],
      ["a cut in the payload", (bytes: Buffer) => bytes.subarray(0, 100_000)],
      ["an empty file", () => Buffer.alloc(0)],
      ["a missing file", () => null],
    ])("reports %s as damage", async (_, damage) => {
      await expect((await storeEncrypted(damage)).fetch()).rejects.toBeInstanceOf(DamagedBackupError);
    });

    it.each([50, 100_000])(
      "reports a download that breaks after %i bytes as a store error",
      async (bytes) => {
        const { store, packed, fetch } = await storeEncrypted();
        async function* breakOff() {
          yield packed.subarray(0, bytes);
          throw new Error("aborted");
        }
        store.open = async () =>
          mapStreamErrors(Readable.from(breakOff()), (cause) => new StoreAccessError("reading", { cause }));
        await expect(fetch()).rejects.toSatisfy(
          (error) => isStoreError(error) && !(error instanceof DamagedBackupError),
        );
      },
    );
  });

  it("writes nothing when the size in the manifest exceeds the free disk space", async () => {
    const huge = storeAndFetch(({ rdb: { sha256 } }) => ({ rdb: { bytes: 2 ** 52, sha256 } }));
    await expect(huge).rejects.toThrow(/the unpacked data needs 4.5 PB, but only .* is available in/);
    expect(getWrittenBytes()).toBe(0);
  });
});

it("rejects an endless age header without buffering it in memory", async () => {
  let read = 0;
  const generateEndlessHeader = function* () {
    for (; read < 100; read += 1) yield Buffer.alloc(1024 * 1024, "x");
  };
  const from = { file: "dump-1.rdb.age", compression: "none", encryption: "age" } as const;
  const identity = await generateIdentity();
  await expect(decodeBackupStream(Readable.from(generateEndlessHeader()), from, [identity])).rejects.toThrow(
    /^decrypting dump-1.rdb.age$/,
  );
  expect(read).toBeLessThan(64);
});
