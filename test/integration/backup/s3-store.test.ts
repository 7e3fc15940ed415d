import { createHash, randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { systemClock, type Clock } from "../../../src/base/clock.ts";
import { describeError, VedetteError } from "../../../src/base/errors.ts";
import { openS3Store } from "../../../src/data/store/open-store.ts";
import type { BackupStore } from "../../../src/data/store/backup-store.ts";
import type { S3Settings } from "../../../src/config/s3-url.ts";
import {
  TEST_BUCKET,
  expectVedetteError,
  BACKUP_CREATE_OPTIONS,
  createS3Settings,
  stubAwsCredentials,
} from "../../support/recovery/s3-fixtures.ts";
import { SWIFT_PAGE_SIZE, startSwift, type SwiftServer } from "../../support/recovery/swift-server.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { defineStoreContract } from "../../support/recovery/store-contract.ts";

const MIB = 1024 * 1024;
const PART_BYTES = 5 * MIB;

/** Returns a stream of `mib` MiB of random data that awaits `beforeEnd` before it ends. */
function createRandomStream(mib: number, beforeEnd: () => Promise<unknown> = async () => {}): Readable {
  async function* chunks() {
    for (let sent = 0; sent < mib * 16; sent++) yield randomBytes(MIB / 16);
    await beforeEnd();
  }
  return Readable.from(chunks(), { objectMode: false });
}

beforeEach(stubAwsCredentials);
afterEach(() => vi.unstubAllEnvs());

describe("S3 store on a Swift bucket", () => {
  let swift: SwiftServer;
  let store: BackupStore;

  beforeAll(async () => {
    swift = await startSwift();
  });

  afterAll(() => swift?.stop());

  beforeEach(async () => {
    await swift.createBucket(TEST_BUCKET);
    store = await openStore();
  });

  afterEach(() => swift.deleteBucket(TEST_BUCKET));

  const openStore = (overrides: Partial<S3Settings> = {}, dependencies: { clock?: Clock } = {}) =>
    openS3Store(createS3Settings({ endpoint: swift.endpoint, ...overrides }), {
      partBytes: PART_BYTES,
      ...dependencies,
    });

  const expectEmptyBucket = async () =>
    expect([await store.list(), await swift.listIncompleteUploads(TEST_BUCKET)]).toEqual([[], []]);

  defineStoreContract(() => store);

  test("stores, lists, reads, replaces and deletes files", async () => {
    await store.prepare("shop");
    await expectEmptyBucket();
    expect([store.location, await store.getFreeBytes()]).toEqual([`s3://${TEST_BUCKET}/redis/shop`, null]);

    const content = randomBytes(20 * MIB + 7);
    const [before, after] = [content.subarray(0, 3), content.subarray(3)];
    expect(await store.create("b.rdb", Readable.from([before, after]), BACKUP_CREATE_OPTIONS)).toBe(true);
    expect(await swift.listIncompleteUploads(TEST_BUCKET)).toEqual([]);
    await store.replace("a.json", '{"schema":1}');
    await store.replace("a.json", '{"schema":2}');

    const sha256 = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");
    expect(sha256(await buffer(await store.open("b.rdb")))).toBe(sha256(content));
    expect(await store.read("a.json")).toBe('{"schema":2}');
    expect(await store.list()).toEqual([
      { name: "a.json", bytes: 12, modifiedAt: expect.any(Number) },
      { name: "b.rdb", bytes: content.length, modifiedAt: expect.any(Number) },
    ]);

    await store.delete("b.rdb");
    await store.delete("b.rdb");
    expect(await store.list()).toEqual([{ name: "a.json", bytes: 12, modifiedAt: expect.any(Number) }]);
    expect(await store.read("b.rdb")).toBeNull();
    expect((await expectVedetteError(store.open("b.rdb"))).message).toContain("the file does not exist");
  });

  test.each([1, 1024, PART_BYTES, 2 * PART_BYTES])(
    "stores and reads back a file of %i bytes",
    async (bytes) => {
      const content = randomBytes(bytes);
      expect(await store.create("dump.rdb", Readable.from([content]), BACKUP_CREATE_OPTIONS)).toBe(true);
      expect((await buffer(await store.open("dump.rdb"))).equals(content)).toBe(true);
    },
  );

  test("lists only the files directly under its prefix, and supports an empty prefix", async () => {
    const [parent, child, sibling] = [
      await openStore({ prefix: "" }),
      await openStore({ prefix: "redis/shop/old" }),
      await openStore({ prefix: "redis/shop2" }),
    ];
    for (const otherStore of [parent, child, sibling]) await otherStore.replace("theirs", "x");
    expect(await store.list()).toEqual([]);
    expect(await parent.list()).toEqual([{ name: "theirs", bytes: 1, modifiedAt: expect.any(Number) }]);
  });

  test("lists all files when the listing has more than one page", async () => {
    const names = Array.from({ length: 2 * SWIFT_PAGE_SIZE + 3 }, (_, i) => `f${String(i).padStart(4, "0")}`);
    await Promise.all(names.map((name) => store.replace(name, "")));
    expect((await store.list()).map(({ name }) => name)).toEqual(names);
  });

  test("lists each stem once, on several pages, without those of other folders", async () => {
    const stems = Array.from(
      { length: SWIFT_PAGE_SIZE + 3 },
      (_, i) => `chain-${String(i).padStart(4, "0")}`,
    );
    const names = stems.flatMap((stem) => [`${stem}.000001.aof`, `${stem}.json`]);
    await Promise.all([...names, "chain-bare", "dump-1.json"].map((name) => store.replace(name, "")));
    await (await openStore({ prefix: "redis/shop/chain-old" })).replace("chain-theirs.json", "");
    expect(await store.listStems("chain-")).toEqual([...stems, "chain-bare"]);
  });

  test.each([0, PART_BYTES, PART_BYTES + 1])(
    "overwrites a file with %i bytes if the caller owns the name",
    async (bytes) => {
      await store.replace("part.aof", "the first attempt");
      const content = randomBytes(bytes);
      const options = { ...BACKUP_CREATE_OPTIONS, mayReplace: true };
      expect(await store.create("part.aof", Readable.from([content]), options)).toBe(true);
      expect((await buffer(await store.open("part.aof"))).equals(content)).toBe(true);
    },
  );

  test("does not overwrite an existing file", async () => {
    await store.replace("dump.rdb", "theirs");
    const content = createRandomStream(1);
    expect(await store.create("dump.rdb", content, BACKUP_CREATE_OPTIONS)).toBe(false);
    expect(content.readableDidRead).toBe(false);
    expect(await store.read("dump.rdb")).toBe("theirs");
    expect(await swift.listIncompleteUploads(TEST_BUCKET)).toEqual([]);
  });

  test("does not overwrite a file that another writer creates during the upload", async () => {
    const content = createRandomStream(1, () => store.replace("dump.rdb", "theirs"));
    expect(await store.create("dump.rdb", content, BACKUP_CREATE_OPTIONS)).toBe(false);
    expect(await store.read("dump.rdb")).toBe("theirs");
    expect(await swift.listIncompleteUploads(TEST_BUCKET)).toEqual([]);
  });

  test("lists a file only after its upload is complete", async () => {
    let during: unknown;
    const content = createRandomStream(12, async () => {
      await waitFor(
        "the multipart upload to start",
        async () => (await swift.listIncompleteUploads(TEST_BUCKET)).length > 0,
        { timeoutMs: 10_000 },
      );
      during = [await store.list(), await swift.listIncompleteUploads(TEST_BUCKET)];
    });
    expect(await store.create("dump.rdb", content, BACKUP_CREATE_OPTIONS)).toBe(true);
    expect(during).toEqual([[], ["redis/shop/dump.rdb"]]);
    expect(await store.list()).toEqual([
      { name: "dump.rdb", bytes: 12 * MIB, modifiedAt: expect.any(Number) },
    ]);
  });

  test("removes the partial upload and rethrows the error when the source stream fails midway", async () => {
    const sourceError = new VedetteError("the source stream failed");
    const content = createRandomStream(12, () => Promise.reject(sourceError));
    await expect(store.create("dump.rdb", content, BACKUP_CREATE_OPTIONS)).rejects.toBe(sourceError);
    await expectEmptyBucket();
  });

  test("stores nothing and rethrows the error when the source stream failed before the upload", async () => {
    const sourceError = new Error("failed before the upload");
    const content = createRandomStream(1);
    content.once("error", () => {});
    content.destroy(sourceError);
    await expect(store.create("dump.rdb", content, BACKUP_CREATE_OPTIONS)).rejects.toBe(sourceError);
    await expectEmptyBucket();
  });

  test.each([
    ["while the source stream is stalled", 6],
    ["while parts are being uploaded", 200],
  ])("removes the partial upload when aborted %s", async (_, mib) => {
    const controller = new AbortController();
    let isStalled = false;
    const content = createRandomStream(mib, () => new Promise(() => (isStalled = true)));
    const upload = store.create("dump.rdb", content, { cluster: "shop", signal: controller.signal });
    upload.catch(() => {});
    const isReadyToAbort = async () =>
      mib < 10 ? isStalled : (await swift.listIncompleteUploads(TEST_BUCKET)).length > 0;
    await waitFor("the upload to start", isReadyToAbort, { timeoutMs: 10_000, intervalMs: 5 });
    controller.abort(new Error("Ctrl-C"));
    await expect(upload).rejects.toThrow("Ctrl-C");
    expect(content.destroyed).toBe(true);
    await expectEmptyBucket();
  });

  test("reports an error when the bucket is deleted during an upload", async () => {
    const content = createRandomStream(12, () => swift.deleteBucket(TEST_BUCKET));
    const error = await expectVedetteError(store.create("dump.rdb", content, BACKUP_CREATE_OPTIONS));
    expect(error.message).toMatch(
      /(uploading part \d of|completing the upload of) redis\/shop\/dump\.rdb \(s3:.*(the bucket \S+ does not exist|the multipart upload no longer exists)/,
    );
    expect([error.next, error.cause]).toEqual([expect.any(String), expect.any(Error)]);
  });

  test("deletes the incomplete upload of a killed backup after one day", async () => {
    const killed = new AbortController();
    const hanging = store.create(
      "killed.rdb",
      createRandomStream(6, () => new Promise(() => {})),
      {
        cluster: "other",
        signal: killed.signal,
      },
    );
    hanging.catch(() => {});
    await waitFor(
      "the multipart upload to start",
      async () => (await swift.listIncompleteUploads(TEST_BUCKET)).length > 0,
      { timeoutMs: 10_000 },
    );
    await store.prepare("shop");
    expect(await swift.listIncompleteUploads(TEST_BUCKET)).toEqual(["redis/shop/killed.rdb"]);
    const clock = { ...systemClock, now: () => Date.now() + 25 * 3_600_000 };
    await (await openStore({ prefix: "redis" }, { clock })).prepare("shop");
    expect(await swift.listIncompleteUploads(TEST_BUCKET)).toEqual(["redis/shop/killed.rdb"]);
    await (await openStore({}, { clock })).prepare("shop");
    expect(await swift.listIncompleteUploads(TEST_BUCKET)).toEqual([]);
    killed.abort();
    await expect(hanging).rejects.toThrow();
  });

  test.each([
    ["secret", "AWS_SECRET_ACCESS_KEY", "wrong-secret"],
    ["key", "AWS_ACCESS_KEY_ID", "vedette:nobody"],
  ])("reports a wrong %s without revealing the secret", async (_, variable, value) => {
    vi.stubEnv(variable, value);
    const error = await expectVedetteError((await openStore()).prepare("shop"));
    expect(error.message).toBe(
      `listing objects (s3://${TEST_BUCKET}/redis/shop): the credentials were rejected`,
    );
    expect(error.next).toContain(
      `AWS_SECRET_ACCESS_KEY, or the AWS profile: the credentials must be valid for ${swift.endpoint}`,
    );
    expect(describeError(error) + String(error.next)).not.toMatch(/(wrong|vedette)-secret/);
  });

  test("reports a bucket that does not exist", async () => {
    const missing = await openStore({ bucket: "nobodys" });
    for (const operation of [
      missing.prepare("shop"),
      missing.create("dump.rdb", createRandomStream(1), BACKUP_CREATE_OPTIONS),
    ])
      expect(await expectVedetteError(operation)).toMatchObject({
        message: expect.stringContaining("the bucket nobodys does not exist"),
        next: expect.stringContaining("Vedette does not create buckets"),
      });
  });
});
