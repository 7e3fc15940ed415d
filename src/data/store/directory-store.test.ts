import { execFileSync } from "node:child_process";
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { DirectoryBackupStore } from "./directory-store.ts";
import { isStoreNameTaken, StoreFileMissingError } from "./backup-store.ts";
import { defineStoreContract } from "../../../test/support/recovery/store-contract.ts";

const neverAborted = new AbortController().signal;
const options = { cluster: "mymaster", signal: neverAborted };
const createStream = (...chunks: string[]) => Readable.from(chunks.map((chunk) => Buffer.from(chunk)));

describe("DirectoryBackupStore", () => {
  let dir = "";
  let store: DirectoryBackupStore;
  beforeEach(async () => {
    dir = join(mkdtempSync(join(tmpdir(), "vedette-backup-")), "backups");
    store = new DirectoryBackupStore(dir);
    await store.prepare("mymaster");
  });
  afterEach(() => rmSync(join(dir, ".."), { recursive: true, force: true }));

  defineStoreContract(() => store);

  it("lists every regular file of a directory that takes several reads", async () => {
    const names = Array.from({ length: 2_100 }, (_, index) => `chain.${String(index).padStart(4, "0")}`);
    for (const name of names) writeFileSync(join(dir, name), name.slice(0, Number(name.at(-1))));
    symlinkSync(join(dir, "chain.0001"), join(dir, "chain.link"));
    const files = await store.list("chain.");
    expect(files.map(({ name, bytes }) => [name, bytes])).toEqual(
      names.map((name) => [name, Number(name.at(-1))]),
    );
  });

  it("publishes a file only when complete, with owner-only permissions, and never overwrites on create", async () => {
    expect(await store.create("a.rdb", createStream("one", "two"), options)).toBe(true);
    expect(await store.create("a.rdb", createStream("three"), options)).toBe(false);
    await store.replace("a.json", "{}");
    await store.replace("a.json", "[]");
    expect(readdirSync(dir).toSorted()).toEqual(["a.json", "a.rdb"]);
    expect(readFileSync(join(dir, "a.rdb"), "utf8")).toBe("onetwo");
    expect(await store.read("a.json")).toBe("[]");
    expect(await store.list()).toEqual([
      { name: "a.json", bytes: 2, modifiedAt: expect.any(Number) },
      { name: "a.rdb", bytes: 6, modifiedAt: expect.any(Number) },
    ]);
    expect([statSync(dir).mode & 0o777, statSync(join(dir, "a.rdb")).mode & 0o777]).toEqual([0o700, 0o600]);
    await store.delete("a.rdb");
    await store.delete("a.rdb");
    await expect(store.open("a.rdb")).rejects.toBeInstanceOf(StoreFileMissingError);
    expect(await store.read("a.rdb")).toBeNull();
  });

  it("leaves no file behind after a failed or aborted write", async () => {
    const broken = new Readable({ read() {} });
    broken.push("half");
    setImmediate(() => broken.destroy(new Error("the source is gone")));
    await expect(store.create("a.rdb", broken, options)).rejects.toThrow(/the source is gone|writing a.rdb/);
    const controller = new AbortController();
    const endless = new Readable({ read() {} });
    endless.push("half");
    setImmediate(() => controller.abort(new Error("enough")));
    await expect(store.create("b.rdb", endless, { ...options, signal: controller.signal })).rejects.toThrow();
    expect(readdirSync(dir)).toEqual([]);
  });

  it("waits for the writer before it cleans up after a failed source", async () => {
    const content = new Readable({ read() {} });
    let isWriterFinished = false;
    // Keep the writer busy after the failure, as a slow disk would.
    content[Symbol.asyncIterator] = async function* () {
      for (let count = 0; count < 100; count++) yield Buffer.from("buffered");
      isWriterFinished = true;
      return undefined;
    };
    const creation = store.create("a.rdb", content, options);
    content.destroy(new Error("the source is gone"));
    await expect(creation).rejects.toThrow("writing a.rdb");
    expect(isWriterFinished).toBe(true);
    expect(readdirSync(dir)).toEqual([]);
  });

  it("deletes the cluster's own leftover temporary files, and those of other clusters after a day", async () => {
    for (const name of [".tmp-mymaster~1", ".tmp-mymaster2~2", "dump-1.rdb"])
      writeFileSync(join(dir, name), "x");
    await store.prepare("mymaster");
    expect(readdirSync(dir).toSorted()).toEqual([".tmp-mymaster2~2", "dump-1.rdb"]);
    const yesterday = Date.now() / 1000 - 25 * 3600;
    utimesSync(join(dir, ".tmp-mymaster2~2"), yesterday, yesterday);
    await store.prepare("mymaster");
    expect(readdirSync(dir)).toEqual(["dump-1.rdb"]);
  });

  it.each(["../theirs", "/etc/theirs", "..", "", "a/b", ".tmp-x", "a\0", "a\nb", "\u001b]0;x"])(
    "rejects the unsafe file name %j",
    async (name) => {
      const outsideFile = join(dir, "..", "theirs");
      writeFileSync(outsideFile, "theirs");
      const expectedError = /invalid name for a backup file/;
      await expect(store.read(name)).rejects.toThrow(expectedError);
      await expect(store.open(name)).rejects.toThrow(expectedError);
      await expect(store.replace(name, "x")).rejects.toThrow(expectedError);
      await expect(store.delete(name)).rejects.toThrow(expectedError);
      await expect(store.create(name, createStream("x"), options)).rejects.toThrow(expectedError);
      expect(await store.create("a", createStream("x"), { ...options, cluster: `/../../${name}` })).toBe(
        true,
      );
      expect([readFileSync(outsideFile, "utf8"), readdirSync(join(dir, "..")).toSorted()]).toEqual([
        "theirs",
        ["backups", "theirs"],
      ]);
    },
  );

  it("neither follows symlinks nor blocks on a FIFO, and still lists regular files", async () => {
    const outsideFile = join(dir, "..", "theirs");
    writeFileSync(outsideFile, "theirs");
    symlinkSync(outsideFile, join(dir, "dump-1.json"));
    symlinkSync(join(dir, "..", "nowhere"), join(dir, "dump-2.json"));
    execFileSync("mkfifo", [join(dir, "dump-3.json")]);
    await store.replace("dump-4.json", "{}");
    expect(await store.list()).toEqual([{ name: "dump-4.json", bytes: 2, modifiedAt: expect.any(Number) }]);
    const notRegularFileError = {
      cause: { message: expect.stringContaining("the path is not a regular file") },
    };
    for (const name of ["dump-1.json", "dump-2.json", "dump-3.json"]) {
      await expect(store.read(name)).rejects.toMatchObject(notRegularFileError);
      await expect(store.open(name)).rejects.toMatchObject(notRegularFileError);
      expect(await isStoreNameTaken(store, name)).toBe(true);
      expect(await store.create(name, createStream("x"), options)).toBe(false);
      await store.replace(name, "ours");
      expect(await store.read(name)).toBe("ours");
    }
    expect([readFileSync(outsideFile, "utf8"), existsSync(join(dir, "..", "nowhere"))]).toEqual([
      "theirs",
      false,
    ]);
  });

  it("rejects a file that exceeds the manifest size limit", async () => {
    writeFileSync(join(dir, "dump-1.json"), "x");
    truncateSync(join(dir, "dump-1.json"), 3 * 1024 ** 3);
    await expect(store.read("dump-1.json")).rejects.toMatchObject({
      cause: { message: expect.stringContaining("exceeds the size limit of 8.39 MB") },
    });
  });

  it("reports the free space, and fails to prepare an unusable path", async () => {
    expect(await store.getFreeBytes()).toBeGreaterThan(0);
    await expect(new DirectoryBackupStore("/dev/null/x").prepare("x")).rejects.toThrow(
      /writing to \/dev\/null\/x/,
    );
  });
});
