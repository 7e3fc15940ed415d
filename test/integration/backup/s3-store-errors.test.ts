import { createHash } from "node:crypto";
import { once } from "node:events";
import { createServer as createHttpServer, type ServerResponse } from "node:http";
import { createServer, type Server, type AddressInfo, type Socket } from "node:net";
import { pipeline, Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { describeError } from "../../../src/base/errors.ts";
import { findBackup, readBackupCatalog } from "../../../src/data/catalog/backup-catalog.ts";
import type { BackupOwnerIdentity } from "../../../src/data/catalog/backup-ownership.ts";
import {
  isStoreError,
  isStoreOutage,
  StoreFileMissingError,
  type BackupStore,
} from "../../../src/data/store/backup-store.ts";
import { createManifestFixture } from "../../support/recovery/backup-manifest.ts";
import { openS3Store } from "../../../src/data/store/open-store.ts";
import {
  TEST_BUCKET,
  expectVedetteError,
  BACKUP_CREATE_OPTIONS,
  createS3Settings,
  stubAwsCredentials,
} from "../../support/recovery/s3-fixtures.ts";

beforeEach(stubAwsCredentials);
afterEach(() => vi.unstubAllEnvs());

describe("S3 store without a working bucket", () => {
  test("reports missing credentials", async () => {
    vi.stubEnv("AWS_ACCESS_KEY_ID", undefined);
    const error = await expectVedetteError((await openS3Store(createS3Settings())).prepare("shop"));
    expect(error.message).toContain("no credentials found");
    expect(error.next).toContain("AWS_PROFILE");
  });

  test("fails within 5 s when the connection is refused", async () => {
    const startedAt = performance.now();
    const error = await expectVedetteError((await openS3Store(createS3Settings())).prepare("shop"));
    expect(error.message).toContain("http://127.0.0.1:1 is not responding");
    expect(performance.now() - startedAt).toBeLessThan(5_000);
  });

  describe("with a fake server", () => {
    let server: Server;
    let rawResponse: string | null;
    const sockets = new Set<Socket>();

    beforeEach(async () => {
      server = createServer((socket) => {
        sockets.add(socket);
        socket.on("error", () => {});
        socket.on("data", () => rawResponse !== null && socket.end(rawResponse));
      });
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    });

    afterEach(() => {
      for (const socket of sockets) socket.destroy();
      server.close();
    });

    const getEndpoint = () => {
      const address = server.address();
      return `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
    };

    test("sends Content-MD5 with each upload, and reports a deletion that Object Lock denies", async () => {
      const checksums: string[] = [];
      const objectLockServer = createHttpServer((request, response) => {
        const { method = "", url = "", headers } = request;
        const refuse = (status: number, code: string, message: string) =>
          response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`);
        request.resume().on("end", () => {
          if (method === "PUT" && headers["content-md5"] === undefined)
            return refuse(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required");
          if (method === "PUT") checksums.push(String(headers["content-md5"]));
          if (method === "DELETE") return refuse(403, "AccessDenied", "protected by object lock");
          if (method === "HEAD") return response.writeHead(404).end();
          const body = url.includes("uploads")
            ? "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
            : "<CompleteMultipartUploadResult/>";
          response.writeHead(200, { etag: "x" }).end(method === "POST" ? body : "");
        });
      });
      await new Promise<void>((resolve) => objectLockServer.listen(0, "127.0.0.1", resolve));
      try {
        const address = objectLockServer.address();
        const serverUrl = `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
        const store = await openS3Store(createS3Settings({ endpoint: serverUrl }));
        await store.replace("dump-1.json", "{}");
        expect(
          await store.create("dump-1.rdb", Readable.from([Buffer.from("{}")]), BACKUP_CREATE_OPTIONS),
        ).toBe(true);
        expect(checksums).toEqual(Array(2).fill(createHash("md5").update("{}").digest("base64")));
        const error = await expectVedetteError(store.delete("dump-1.rdb"));
        expect(error.message).toContain("returned AccessDenied: protected by object lock");
      } finally {
        objectLockServer.closeAllConnections();
        objectLockServer.close();
      }
    });

    test.each([
      [
        "a listing that repeats forever",
        "<IsTruncated>true</IsTruncated><NextContinuationToken>x</NextContinuationToken>",
        0,
      ],
      ["a 2 GiB listing page", "", 2 * 1024 ** 3],
    ])("fails after a bounded read when the server returns %s", async (_, text, padding) => {
      let sent = 0;
      const maliciousServer = createHttpServer((_request, response) => {
        const blanks = Buffer.alloc(1024 * 1024, " ");
        const body = function* () {
          yield `<ListBucketResult>${text}<Contents><Key>redis/shop/a</Key><Size>1</Size></Contents>`;
          for (; sent < padding; sent += blanks.length) yield blanks;
          yield "</ListBucketResult>";
        };
        pipeline(Readable.from(body(), { objectMode: false }), response.writeHead(200), () => {});
      });
      await new Promise<void>((resolve) => maliciousServer.listen(0, "127.0.0.1", resolve));
      try {
        const address = maliciousServer.address();
        const serverUrl = `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
        const store = await openS3Store(createS3Settings({ endpoint: serverUrl }));
        expect(describeError(await expectVedetteError(store.list()))).toMatch(
          /the listing repeats a page|exceeds the limit of \d+ bytes/,
        );
        expect(describeError(await expectVedetteError(store.read("a.json", 10)))).toContain(
          "exceeds the size limit of 10 B",
        );
        expect(describeError(await expectVedetteError(store.delete("../../other/a")))).toContain(
          "invalid name for a backup file",
        );
        expect(sent).toBeLessThanOrEqual(64 * 1024 * 1024);
      } finally {
        maliciousServer.closeAllConnections();
        maliciousServer.close();
      }
    });

    test("times out when the server accepts the connection but never responds", async () => {
      rawResponse = null;
      const store = await openS3Store(createS3Settings({ endpoint: getEndpoint() }), {
        requestTimeoutMs: 500,
      });
      const error = await expectVedetteError(store.prepare("shop"));
      expect(error.message).toContain(`${getEndpoint()} is not responding`);
    });

    test("reports the correct region when the bucket is in another region", async () => {
      const body = "<Error><Code>PermanentRedirect</Code><Message>Elsewhere</Message></Error>";
      rawResponse = `HTTP/1.1 301 Moved\r\nx-amz-bucket-region: eu-west-1\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
      const error = await expectVedetteError(
        (await openS3Store(createS3Settings({ endpoint: getEndpoint() }))).list(),
      );
      expect(error.message).toContain(`the bucket ${TEST_BUCKET} is in the region eu-west-1`);
      expect(error.next).toContain("AWS_REGION=eu-west-1");
    });
  });
});

describe("S3 store with a mock bucket", () => {
  type Reply = (response: ServerResponse, url: URL) => void;
  const replyWithError =
    (status: number, code: string): Reply =>
    (response) =>
      response.writeHead(status).end(code === "" ? "" : `<Error><Code>${code}</Code></Error>`);

  /** Opens a store on a server that answers every request with `reply`. Also returns the methods of the requests. */
  async function openMockStore(reply: Reply): Promise<{ store: BackupStore; methods: string[] }> {
    const methods: string[] = [];
    const server = createHttpServer((request, response) => {
      methods.push(request.method ?? "");
      request.resume().on("end", () => reply(response, new URL(request.url ?? "", "http://mock")));
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return { store: await openS3Store(createS3Settings({ endpoint })), methods };
  }

  const backups = ["dump-1", "dump-2"].map((id) => createManifestFixture(id));
  const owner: BackupOwnerIdentity = {
    cluster: "mymaster",
    origin: null,
    imported: [],
    isInHistory: () => true,
    now: Date.now(),
  };

  /** Opens a store with two backups, which answers a request for the newer manifest with `replyForNewest`. */
  async function openWithBackups(replyForNewest: Reply): Promise<BackupStore> {
    const contents = backups.flatMap(({ id, file, bytes }) =>
      [`${id}.json`, file].map(
        (name) => `<Contents><Key>redis/shop/${name}</Key><Size>${bytes}</Size></Contents>`,
      ),
    );
    const { store } = await openMockStore((response, url) => {
      if (url.pathname.endsWith("dump-2.json")) replyForNewest(response, url);
      else if (url.pathname.endsWith("dump-1.json")) response.end(JSON.stringify(backups[0]));
      else if (url.searchParams.get("prefix") !== "redis/shop/dump-")
        replyWithError(400, "ListsTheArchive")(response, url);
      else response.end(`<ListBucketResult>${contents.join("")}</ListBucketResult>`);
    });
    return store;
  }

  test.each([
    [500, "InternalError"],
    [503, "SlowDown"],
    [429, ""],
    [400, "ExpiredToken"],
    [403, "InvalidAccessKeyId"],
    [404, ""],
  ])("fails instead of skipping a manifest after the reply %i %s", async (status, code) => {
    const store = await openWithBackups(replyWithError(status, code));
    await expect(readBackupCatalog(store, owner)).rejects.toSatisfy(isStoreOutage);
    await expect(store.open("dump-2.json")).rejects.toSatisfy(isStoreOutage);
  });

  test.each(["AccessDenied", "InvalidObjectState"])(
    "lists the other backups after %s for the newest one, but refuses `latest`",
    async (code) => {
      const store = await openWithBackups(replyWithError(403, code));
      expect(await readBackupCatalog(store, owner)).toMatchObject({
        backups: [{ id: "dump-1" }],
        unreadable: [{ id: "dump-2", isStoreError: true }],
      });
      await expect(findBackup({ store, owner }, "latest", "restoring")).rejects.toSatisfy(isStoreError);
    },
  );

  test("reports a missing file only after NoSuchKey, and a broken download as a store error", async () => {
    const missing = await openWithBackups(replyWithError(404, "NoSuchKey"));
    await expect(missing.open("dump-2.json")).rejects.toBeInstanceOf(StoreFileMissingError);
    const broken = await openWithBackups((response) =>
      response.writeHead(200, { "content-length": 100 }).write("{", () => response.destroy()),
    );
    await expect(broken.open("dump-2.json").then(buffer)).rejects.toSatisfy(isStoreOutage);
    await expect(readBackupCatalog(broken, owner)).rejects.toSatisfy(isStoreOutage);
  });

  test("stores a small file with one request if the caller owns the name", async () => {
    const { store, methods } = await openMockStore((response) => response.end());
    await store.create("a.aof", Readable.from([Buffer.from("x")]), {
      ...BACKUP_CREATE_OPTIONS,
      mayReplace: true,
    });
    expect(methods).toEqual(["PUT"]);
  });

  test("lists stems without the server's continuation token, which MinIO repeats within a large chain", async () => {
    const keys = ["chain-1.1.aof", "chain-1.2.aof", "chain-1.json", "chain-2.json"].map(
      (name) => `redis/shop/${name}`,
    );
    const { store, methods } = await openMockStore((response, { searchParams }) => {
      const key = keys.find((each) => each > (searchParams.get("start-after") ?? ""));
      const page = `<IsTruncated>true</IsTruncated><NextContinuationToken>x</NextContinuationToken><Contents><Key>${key}</Key></Contents>`;
      response.end(
        `<ListBucketResult>${key === undefined ? "<IsTruncated>false</IsTruncated>" : page}</ListBucketResult>`,
      );
    });
    expect(await store.listStems("chain-")).toEqual(["chain-1", "chain-2"]);
    expect(methods).toHaveLength(3);
  });
});
