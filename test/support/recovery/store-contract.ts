import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { describe, expect, it } from "vitest";
import { BACKUP_CREATE_OPTIONS } from "./s3-fixtures.ts";
import { type BackupStore, StoreFileMissingError } from "../../../src/data/store/backup-store.ts";

/**
 * Defines the tests that every kind of `BackupStore` must pass.
 *
 * @param getStore returns a prepared, empty store for each test
 */
export function defineStoreContract(getStore: () => BackupStore): void {
  const create = (name: string, ...chunks: Buffer[]) =>
    getStore().create(name, Readable.from(chunks), BACKUP_CREATE_OPTIONS);
  const list = async (prefix?: string) =>
    (await getStore().list(prefix)).map(({ name, bytes }) => [name, bytes]);

  describe("the store contract", () => {
    it.each([0, 1, 3_000_001])(
      "returns a file of %i bytes unchanged, and lists its size and time",
      async (bytes) => {
        const content = Buffer.alloc(bytes, "\0\u00ff\r\nabc", "latin1");
        expect(await create("dump-1.rdb", content.subarray(0, 3), content.subarray(3))).toBe(true);
        expect((await buffer(await getStore().open("dump-1.rdb"))).equals(content)).toBe(true);
        expect(await getStore().list()).toEqual([
          { name: "dump-1.rdb", bytes, modifiedAt: expect.any(Number) },
        ]);
      },
    );

    it("replaces a file only when asked to", async () => {
      const store = getStore();
      await store.replace("a.json", "first");
      expect([await create("a.json", Buffer.from("second")), await store.read("a.json")]).toEqual([
        false,
        "first",
      ]);
      await store.replace("a.json", "\u00e4");
      expect([await store.read("a.json"), await list()]).toEqual(["\u00e4", [["a.json", 2]]]);
    });

    it("reports a deleted file as missing, deletes it again without an error, and frees its name", async () => {
      const store = getStore();
      await create("a.rdb", Buffer.from("old"));
      await store.delete("a.rdb");
      await store.delete("a.rdb");
      expect([await store.read("a.rdb"), await list(), await store.listStems("a")]).toEqual([null, [], []]);
      await expect(store.open("a.rdb")).rejects.toBeInstanceOf(StoreFileMissingError);
      expect([await create("a.rdb", Buffer.from("new")), await store.read("a.rdb")]).toEqual([true, "new"]);
    });

    it("lists the names and the stems with a prefix in order", async () => {
      for (const name of ["dump-1.json", "chain-2.json", "chain-1.json", "chain-1.000001.aof"])
        await getStore().replace(name, "x");
      expect(await list("chain-1.")).toEqual([
        ["chain-1.000001.aof", 1],
        ["chain-1.json", 1],
      ]);
      expect(await getStore().listStems("chain-")).toEqual(["chain-1", "chain-2"]);
    });

    it.each(["fails", "is aborted"])("stores nothing if a write %s", async (how) => {
      const controller = new AbortController();
      const content = new Readable({ read() {} }).on("error", () => {});
      content.push("half");
      const creation = getStore().create("a.rdb", content, {
        ...BACKUP_CREATE_OPTIONS,
        signal: controller.signal,
      });
      setImmediate(() =>
        how === "fails" ? content.destroy(new Error("gone")) : controller.abort(new Error("enough")),
      );
      await expect(creation).rejects.toThrow(/gone|enough|abort|a\.rdb/);
      expect([await list(), await getStore().read("a.rdb")]).toEqual([[], null]);
    });

    it("refuses to read a file above the size limit into memory", async () => {
      await getStore().replace("a.json", "x".repeat(100));
      await expect(getStore().read("a.json", 99)).rejects.toThrow("a.json");
    });

    it.each(["../theirs", "/etc/theirs", "..", "", "a/b", ".tmp-x", "a\0", "a\nb"])(
      "rejects the name %j",
      async (name) => {
        const store = getStore();
        const calls = [
          () => store.read(name),
          () => store.open(name),
          () => store.replace(name, "x"),
          () => store.delete(name),
          () => create(name, Buffer.from("x")),
        ];
        for (const call of calls)
          await expect(async () => call()).rejects.toThrow(/invalid name for a backup file/);
        expect(await list()).toEqual([]);
      },
    );
  });
}
