import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import {
  BACKUP_CREATE_OPTIONS,
  createS3Settings,
  expectVedetteError,
  stubAwsCredentials,
} from "../../../../test/support/recovery/s3-fixtures.ts";
import { isStoreOutage, tryIncludeHiddenBackups } from "../backup-store.ts";
import { openS3Store } from "../open-store.ts";

const FOLDER = "redis/shop/";
/** Ends a test whose listing would continue for thousands of pages. */
const MAX_REQUESTS = 20;

type Reply = (response: ServerResponse, request: { method: string; query: URLSearchParams }) => unknown;

/** Opens a store on a server that answers with `reply`. Also returns the method and URL of each request. */
async function openMockStore(reply: Reply) {
  const requests: string[] = [];
  const server = createServer((request, response) => {
    const { method = "", url = "" } = request;
    if (requests.push(`${method} ${url}`) > MAX_REQUESTS) sendError(response, 400, "TooManyPages");
    else
      request
        .resume()
        .on("end", () => reply(response, { method, query: new URL(url, "http://mock").searchParams }));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { store: await openS3Store(createS3Settings({ endpoint })), requests };
}

const toXml = (fields: Record<string, string | number | boolean>): string =>
  Object.entries(fields)
    .map(([name, value]) => `<${name}>${value}</${name}>`)
    .join("");

function sendError(response: ServerResponse, status: number, Code: string, Message = ""): void {
  response.writeHead(status).end(toXml({ Error: toXml({ Code, Message }) }));
}

function sendPage(response: ServerResponse, ...elements: string[]): void {
  response.end(toXml({ ListBucketResult: elements.join("") }));
}

beforeEach(stubAwsCredentials);
afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

describe("Google Cloud Storage", () => {
  /** Lists versions as its XML API does: with `Generation` and `NextMarker`, oldest first, and without delete markers. */
  function createListing(names: string[], deleted: string[] = []): Reply {
    const live = names.map((name) => ({ Key: FOLDER + name, Generation: 2, IsLatest: true, Size: 7 }));
    const noncurrent = deleted.map((name) => ({
      Key: FOLDER + name,
      Generation: 1,
      IsLatest: false,
      Size: 3,
    }));
    return (response, { query }) => {
      const hasVersions = query.has("versions");
      const after =
        query.get("continuation-token") ?? query.get("start-after") ?? query.get("key-marker") ?? "";
      const rest = (hasVersions ? [...noncurrent, ...live] : live)
        .filter(({ Key }) => Key.startsWith(query.get("prefix") ?? "") && Key > after)
        .toSorted((a, b) => a.Key.localeCompare(b.Key));
      const page = rest.slice(0, Number(query.get("max-keys") ?? 1_000));
      const IsTruncated = page.length < rest.length;
      const next = { [hasVersions ? "NextMarker" : "NextContinuationToken"]: page.at(-1)?.Key ?? "" };
      const entries = page.map((entry) => toXml({ [hasVersions ? "Version" : "Contents"]: toXml(entry) }));
      sendPage(response, toXml({ IsTruncated, ...(IsTruncated && next) }), ...entries);
    };
  }

  it.each(["dump-", "chain-"])(
    "requests each page once for 1,100 files that start with %s",
    async (prefix) => {
      const names = Array.from({ length: 1_100 }, (_, index) => `${prefix}${1_000 + index}.json`);
      const { store, requests } = await openMockStore(createListing(names));
      const view = await tryIncludeHiddenBackups(store, ["dump-", "chain-"], expect.unreachable);
      expect((await view.list(prefix)).map(({ name }) => name)).toEqual(names);
      expect(await view.listStems(prefix)).toHaveLength(names.length);
      expect(requests).toHaveLength(5);
      expect(new Set(requests).size).toBe(5);
    },
  );

  it("lists neither a deleted file nor the size of a replaced version", async () => {
    const { store } = await openMockStore(createListing(["dump-2.json"], ["dump-1.json", "dump-2.json"]));
    const view = await tryIncludeHiddenBackups(store, ["dump-"], expect.unreachable);
    expect(await view.list("dump-")).toEqual([{ name: "dump-2.json", bytes: 7 }]);
  });
});

describe.each([
  ["gives no marker", [], 1],
  ["gives an empty marker", [""], 1],
  ["repeats its marker", ["a"], 2],
  ["alternates between two markers", ["a", "b"], 3],
])("a truncated listing that %s", (_, markers, pages) => {
  /** Returns a function that creates the start of the next page. */
  function createPager(field: string): () => string {
    let count = 0;
    return () => {
      const marker = markers[count++ % markers.length];
      return toXml({ IsTruncated: true, ...(marker !== undefined && { [field]: marker }) });
    };
  }

  it("fails for objects without repeating a request", async () => {
    const startPage = createPager("NextContinuationToken");
    const { store, requests } = await openMockStore((response) => sendPage(response, startPage()));
    const error = await expectVedetteError(store.list());
    expect(error.message).toContain("the listing repeats a page");
    expect(isStoreOutage(error)).toBe(true);
    expect(requests).toHaveLength(pages);
  });

  it("fails for versions without repeating a request", async () => {
    const startPage = createPager("NextKeyMarker");
    const { store, requests } = await openMockStore((response, { query }) =>
      sendPage(response, query.get("max-keys") === "1" ? "" : startPage()),
    );
    const view = await tryIncludeHiddenBackups(store, ["dump-"], expect.unreachable);
    expect((await expectVedetteError(view.list("dump-"))).message).toContain("the listing repeats a page");
    expect(requests.slice(1)).toHaveLength(pages);
  });

  it("ends for incomplete uploads, and still aborts an old one", async () => {
    const startPage = createPager("NextKeyMarker");
    const Upload = toXml({
      Key: `${FOLDER}dump-1.rdb`,
      UploadId: "old",
      Initiated: new Date(0).toISOString(),
    });
    const { store, requests } = await openMockStore((response, { method, query }) => {
      if (method === "GET" && query.has("uploads")) sendPage(response, startPage(), toXml({ Upload }));
      else sendPage(response, toXml({ UploadId: "probe" }));
    });
    await store.prepare("shop");
    expect(requests.filter((request) => /^GET .*uploads/.test(request))).toHaveLength(pages);
    expect(requests).toContainEqual(expect.stringMatching(/^DELETE .*uploadId=old/));
  });
});

describe("a bucket that allows one write per name and second", () => {
  async function openLimitedStore(status: number, code: string) {
    // The client's own backoff is random, and may be this short.
    vi.spyOn(Math, "random").mockReturnValue(0);
    let writtenAt = -Infinity;
    return openMockStore((response, { method, query }) => {
      if (method === "HEAD") return response.writeHead(404).end();
      if (!query.has("uploads") && !query.has("partNumber")) {
        if (performance.now() - writtenAt < 1_000) return sendError(response, status, code);
        writtenAt = performance.now();
      }
      return response.end(toXml({ Result: toXml({ UploadId: "1" }) }));
    });
  }

  it.each([
    [429, "TooManyRequests"],
    [503, "ServiceUnavailable"],
  ])("stores a manifest twice in a row after the reply %i %s", async (status, code) => {
    const { store, requests } = await openLimitedStore(status, code);
    await store.replace("chain-1.json", "first");
    await store.replace("chain-1.json", "second");
    expect(requests).toHaveLength(3);
  });

  it("deletes a file that it has just written, and uploads it again", async () => {
    const { store } = await openLimitedStore(429, "TooManyRequests");
    await store.replace("dump-1.json", "first");
    expect(await store.delete("dump-1.json")).toBe("deleted");
    expect(await store.create("dump-1.json", Readable.from([Buffer.from("x")]), BACKUP_CREATE_OPTIONS)).toBe(
      true,
    );
  });
});

describe("a bucket with a KMS key", () => {
  const denial = "User: arn:aws:iam::1:role/retention is not authorized to perform: kms:GenerateDataKey";

  it.each([
    [403, "AccessDenied", denial, /^grant kms:GenerateDataKey and kms:Decrypt on the bucket's KMS key/],
    [403, "AccessDenied", "Access Denied", /^grant s3:ListBucket.* kms:GenerateDataKey and kms:Decrypt/],
    [
      400,
      "KMS.DisabledException",
      "arn:aws:kms:eu-west-1:1:key/2 is disabled.",
      /KMS key exists and is enabled/,
    ],
  ])("advises on the key after the reply %i %s: %s", async (status, code, message, advice) => {
    const { store } = await openMockStore((response) => sendError(response, status, code, message));
    const error = await expectVedetteError(store.replace("dump-1.json", "{}"));
    expect(error.message).toContain(message);
    expect(error.next).toMatch(advice);
  });
});
