import { createHash } from "node:crypto";
import { createServer as createHttpServer } from "node:http";
import { createServer, type Server, type Socket } from "node:net";
import { pipeline, Readable } from "node:stream";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { explain } from "../../src/errors.ts";
import { s3Store } from "../../src/operations/backup/store/open-store.ts";
import { BUCKET, failure, never, settings, stubCredentials } from "../kit/s3.ts";

beforeEach(stubCredentials);
afterEach(() => vi.unstubAllEnvs());

describe("no bucket", () => {
  test("without credentials", async () => {
    vi.stubEnv("AWS_ACCESS_KEY_ID", undefined);
    const error = await failure((await s3Store(settings())).prepare("shop"));
    expect(error.message).toContain("no credentials found");
    expect(error.next).toContain("AWS_PROFILE");
  });

  test("behind a port where nobody listens", async () => {
    const began = performance.now();
    const error = await failure((await s3Store(settings())).prepare("shop"));
    expect(error.message).toContain("http://127.0.0.1:1 does not answer");
    expect(performance.now() - began).toBeLessThan(5_000);
  });

  describe("behind a server that", () => {
    let server: Server;
    let said: string | null;
    const sockets = new Set<Socket>();

    beforeEach(async () => {
      server = createServer((socket) => {
        sockets.add(socket);
        socket.on("error", () => {});
        socket.on("data", () => said !== null && socket.end(said));
      });
      await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    });

    afterEach(() => {
      for (const socket of sockets) socket.destroy();
      server.close();
    });

    const endpoint = () => {
      const address = server.address();
      return `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
    };

    test("locks what it has, and wants a checksum with each file", async () => {
      const wanted: string[] = [];
      const locking = createHttpServer((request, response) => {
        const { method = "", url = "", headers } = request;
        const refuse = (status: number, code: string, why: string) =>
          response.writeHead(status).end(`<Error><Code>${code}</Code><Message>${why}</Message></Error>`);
        request.resume().on("end", () => {
          if (method === "PUT" && headers["content-md5"] === undefined)
            return refuse(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required");
          if (method === "PUT") wanted.push(String(headers["content-md5"]));
          if (method === "DELETE") return refuse(403, "AccessDenied", "protected by object lock");
          if (method === "HEAD") return response.writeHead(404).end();
          const body = url.includes("uploads")
            ? "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>"
            : "<CompleteMultipartUploadResult/>";
          response.writeHead(200, { etag: "x" }).end(method === "POST" ? body : "");
        });
      });
      await new Promise<void>((resolve) => locking.listen(0, "127.0.0.1", resolve));
      try {
        const address = locking.address();
        const at = `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
        const store = await s3Store(settings({ endpoint: at }));
        await store.replace("dump-1.json", "{}");
        expect(await store.create("dump-1.rdb", Readable.from([Buffer.from("{}")]), never)).toBe(true);
        expect(wanted).toEqual(Array(2).fill(createHash("md5").update("{}").digest("base64")));
        const error = await failure(store.delete("dump-1.rdb"));
        expect(error.message).toContain("says AccessDenied: protected by object lock");
      } finally {
        locking.closeAllConnections();
        locking.close();
      }
    });

    test.each([
      [
        "a list that begins again and again",
        "<IsTruncated>true</IsTruncated><NextContinuationToken>x</NextContinuationToken>",
        0,
      ],
      ["one page that is as long as a disk", "", 2 * 1024 ** 3],
    ])("gives %s", async (_, text, padding) => {
      let sent = 0;
      const lying = createHttpServer((_request, response) => {
        const blanks = Buffer.alloc(1024 * 1024, " ");
        const body = function* () {
          yield `<ListBucketResult>${text}<Contents><Key>redis/shop/a</Key><Size>1</Size></Contents>`;
          for (; sent < padding; sent += blanks.length) yield blanks;
          yield "</ListBucketResult>";
        };
        pipeline(Readable.from(body(), { objectMode: false }), response.writeHead(200), () => {});
      });
      await new Promise<void>((resolve) => lying.listen(0, "127.0.0.1", resolve));
      try {
        const address = lying.address();
        const at = `http://127.0.0.1:${typeof address === "object" ? address?.port : ""}`;
        const store = await s3Store(settings({ endpoint: at }));
        expect(explain(await failure(store.list()))).toMatch(/the list has no end|longer than the \d+ bytes/);
        expect(explain(await failure(store.read("a.json", 10)))).toContain("larger than 10 B");
        expect(explain(await failure(store.delete("../../other/a")))).toContain(
          "no file of ours is called so",
        );
        expect(sent).toBeLessThanOrEqual(64 * 1024 * 1024);
      } finally {
        lying.closeAllConnections();
        lying.close();
      }
    });

    test("accepts and says nothing", async () => {
      said = null;
      const store = await s3Store(settings({ endpoint: endpoint() }), { answerMs: 500 });
      const error = await failure(store.prepare("shop"));
      expect(error.message).toContain(`${endpoint()} does not answer`);
    });

    test("has the bucket in another region", async () => {
      const body = "<Error><Code>PermanentRedirect</Code><Message>Elsewhere</Message></Error>";
      said = `HTTP/1.1 301 Moved\r\nx-amz-bucket-region: eu-west-1\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
      const error = await failure((await s3Store(settings({ endpoint: endpoint() }))).list());
      expect(error.message).toContain(`the bucket ${BUCKET} is in the region eu-west-1`);
      expect(error.next).toContain("AWS_REGION=eu-west-1");
    });
  });
});
