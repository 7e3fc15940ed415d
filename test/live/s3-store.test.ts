/** @module-tag extended */
import { createHash, randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from "vitest";
import { systemClock, until, type Clock } from "../../src/clock.ts";
import { explain, VedetteError } from "../../src/errors.ts";
import { s3Store } from "../../src/operations/backup/store/open-store.ts";
import type { BackupStore } from "../../src/operations/backup/store/store.ts";
import type { S3Settings } from "../../src/topology/s3-url.ts";
import { BUCKET, failure, never, settings, stubCredentials } from "../kit/s3.ts";
import { lacksSwift, PAGE, startSwift, type Swift } from "../kit/swift.ts";

const MIB = 1024 * 1024;
const PART = 5 * MIB;

/** `mib` MiB, then what `then` does: by default it ends. */
function stream(mib: number, then: () => Promise<unknown> = async () => {}): Readable {
  async function* chunks() {
    for (let sent = 0; sent < mib * 16; sent++) yield randomBytes(MIB / 16);
    await then();
  }
  return Readable.from(chunks(), { objectMode: false });
}

beforeEach(stubCredentials);
afterEach(() => vi.unstubAllEnvs());

describe.skipIf(lacksSwift())("a bucket of Swift", () => {
  let swift: Swift;
  let store: BackupStore;

  beforeAll(async () => {
    swift = await startSwift();
  });

  afterAll(() => swift?.stop());

  beforeEach(async () => {
    await swift.createBucket(BUCKET);
    store = await open();
  });

  afterEach(() => swift.deleteBucket(BUCKET));

  const open = (more: Partial<S3Settings> = {}, seams: { clock?: Clock } = {}) =>
    s3Store(settings({ endpoint: swift.endpoint, ...more }), { partBytes: PART, ...seams });

  const nothingIsLeft = async () =>
    expect([await store.list(), await swift.uploads(BUCKET)]).toEqual([[], []]);

  test("stores, lists, reads, replaces and deletes", async () => {
    await store.prepare("shop");
    await nothingIsLeft();
    expect([store.place, await store.room()]).toEqual([`s3://${BUCKET}/redis/shop`, null]);

    const content = randomBytes(20 * MIB + 7);
    const [before, after] = [content.subarray(0, 3), content.subarray(3)];
    expect(await store.create("b.rdb", Readable.from([before, after]), never)).toBe(true);
    expect(await swift.uploads(BUCKET)).toEqual([]);
    await store.replace("a.json", '{"schema":1}');
    await store.replace("a.json", '{"schema":2}');

    const sum = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex");
    expect(sum(await buffer(await store.open("b.rdb")))).toBe(sum(content));
    expect(await store.read("a.json")).toBe('{"schema":2}');
    expect(await store.list()).toEqual([
      { name: "a.json", bytes: 12 },
      { name: "b.rdb", bytes: content.length },
    ]);

    await store.delete("b.rdb");
    await store.delete("b.rdb");
    expect(await store.list()).toEqual([{ name: "a.json", bytes: 12 }]);
    expect(await store.read("b.rdb")).toBeNull();
    expect((await failure(store.open("b.rdb"))).message).toContain("there is no such file");
  });

  test.each([1, 1024, PART, 2 * PART])("a file of %i bytes", async (bytes) => {
    const content = randomBytes(bytes);
    expect(await store.create("dump.rdb", Readable.from([content]), never)).toBe(true);
    expect((await buffer(await store.open("dump.rdb"))).equals(content)).toBe(true);
  });

  test("sees its own folder only, and a bucket may be used without one", async () => {
    const [above, below, beside] = [
      await open({ prefix: "" }),
      await open({ prefix: "redis/shop/old" }),
      await open({ prefix: "redis/shop2" }),
    ];
    for (const each of [above, below, beside]) await each.replace("theirs", "x");
    expect(await store.list()).toEqual([]);
    expect(await above.list()).toEqual([{ name: "theirs", bytes: 1 }]);
  });

  test("lists more than one page", async () => {
    const names = Array.from({ length: 2 * PAGE + 3 }, (_, i) => `f${String(i).padStart(4, "0")}`);
    await Promise.all(names.map((name) => store.replace(name, "")));
    expect((await store.list()).map(({ name }) => name)).toEqual(names);
  });

  test("a name that is taken stays what it was", async () => {
    await store.replace("dump.rdb", "theirs");
    const content = stream(1);
    expect(await store.create("dump.rdb", content, never)).toBe(false);
    expect(content.readableDidRead).toBe(false);
    expect(await store.read("dump.rdb")).toBe("theirs");
    expect(await swift.uploads(BUCKET)).toEqual([]);
  });

  test("a name that somebody takes meanwhile", async () => {
    const content = stream(1, () => store.replace("dump.rdb", "theirs"));
    expect(await store.create("dump.rdb", content, never)).toBe(false);
    expect(await store.read("dump.rdb")).toBe("theirs");
    expect(await swift.uploads(BUCKET)).toEqual([]);
  });

  test("a file is there only when it is whole", async () => {
    let during: unknown;
    const content = stream(12, async () => {
      await until(async () => (await swift.uploads(BUCKET)).length > 0, { deadlineMs: 10_000 });
      during = [await store.list(), await swift.uploads(BUCKET)];
    });
    expect(await store.create("dump.rdb", content, never)).toBe(true);
    expect(during).toEqual([[], ["redis/shop/dump.rdb"]]);
    expect(await store.list()).toEqual([{ name: "dump.rdb", bytes: 12 * MIB }]);
  });

  test("content that fails midway leaves nothing, and its error is passed on", async () => {
    const broken = new VedetteError("the source is gone");
    const content = stream(12, () => Promise.reject(broken));
    await expect(store.create("dump.rdb", content, never)).rejects.toBe(broken);
    await nothingIsLeft();
  });

  test("content that has failed before it is read", async () => {
    const broken = new Error("gone before");
    const content = stream(1);
    content.once("error", () => {});
    content.destroy(broken);
    await expect(store.create("dump.rdb", content, never)).rejects.toBe(broken);
    await nothingIsLeft();
  });

  test.each([
    ["while its content is silent", 6],
    ["while parts are on their way", 200],
  ])("an abort %s leaves nothing", async (_, mib) => {
    const controller = new AbortController();
    let silent = false;
    const content = stream(mib, () => new Promise(() => (silent = true)));
    const done = store.create("dump.rdb", content, { cluster: "shop", signal: controller.signal });
    done.catch(() => {});
    const isThere = async () => (mib < 10 ? silent : (await swift.uploads(BUCKET)).length > 0);
    expect(await until(isThere, { deadlineMs: 10_000, everyMs: 5 })).toBe(true);
    controller.abort(new Error("Ctrl-C"));
    await expect(done).rejects.toThrow("Ctrl-C");
    expect(content.destroyed).toBe(true);
    await nothingIsLeft();
  });

  test("a bucket that is deleted while it is written to", async () => {
    const content = stream(12, () => swift.deleteBucket(BUCKET));
    const error = await failure(store.create("dump.rdb", content, never));
    expect(error.message).toMatch(
      /(storing part \d of|completing) redis\/shop\/dump\.rdb \(s3:.*(there is no bucket|the upload is gone)/,
    );
    expect([error.next, error.cause]).toEqual([expect.any(String), expect.any(Error)]);
  });

  test("an upload that a killed backup has left is deleted after a day", async () => {
    const killed = new AbortController();
    const hanging = store.create(
      "killed.rdb",
      stream(6, () => new Promise(() => {})),
      {
        cluster: "other",
        signal: killed.signal,
      },
    );
    hanging.catch(() => {});
    await until(async () => (await swift.uploads(BUCKET)).length > 0, { deadlineMs: 10_000 });
    await store.prepare("shop");
    expect(await swift.uploads(BUCKET)).toEqual(["redis/shop/killed.rdb"]);
    const clock = { ...systemClock, now: () => Date.now() + 25 * 3_600_000 };
    await (await open({ prefix: "redis" }, { clock })).prepare("shop");
    expect(await swift.uploads(BUCKET)).toEqual(["redis/shop/killed.rdb"]);
    await (await open({}, { clock })).prepare("shop");
    expect(await swift.uploads(BUCKET)).toEqual([]);
    killed.abort();
    await expect(hanging).rejects.toThrow();
  });

  test.each([
    ["secret", "AWS_SECRET_ACCESS_KEY", "wrong-secret"],
    ["key", "AWS_ACCESS_KEY_ID", "vedette:nobody"],
  ])("a wrong %s", async (_, variable, value) => {
    vi.stubEnv(variable, value);
    const error = await failure((await open()).prepare("shop"));
    expect(error.message).toBe(`listing (s3://${BUCKET}/redis/shop): the credentials were refused`);
    expect(error.next).toContain(`AWS_SECRET_ACCESS_KEY, or the profile: they must be of ${swift.endpoint}`);
    expect(explain(error) + String(error.next)).not.toMatch(/(wrong|vedette)-secret/);
  });

  test("a bucket that does not exist", async () => {
    const missing = await open({ bucket: "nobodys" });
    for (const what of [missing.prepare("shop"), missing.create("dump.rdb", stream(1), never)])
      expect(await failure(what)).toMatchObject({
        message: expect.stringContaining("there is no bucket nobodys"),
        next: expect.stringContaining("Vedette creates no buckets"),
      });
  });
});
