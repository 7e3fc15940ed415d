import { createServer as createHttpServer, type Server } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { connect, type AddressInfo } from "node:net";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { BUCKET, failure, settings, stubCredentials } from "../../../../../test/kit/s3.ts";
import { issue, makeAuthority } from "../../../../certificates/authority.ts";
import { s3Store } from "../open-store.ts";

/** Which nobody reaches but through the proxy. */
const ENDPOINT = "https://s3.example.invalid";
const wanted: string[] = [];
const servers: Server[] = [];

async function listening(server: Server): Promise<number> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

beforeEach(async () => {
  wanted.length = 0;
  stubCredentials();
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0"); // Node reads trusted authorities at its start alone
  const span = { from: Date.now() - 60_000, until: Date.now() + 60_000 };
  const pair = await issue(await makeAuthority({ name: "a", ...span }), { name: "s3", hosts: [], ...span });
  const refuses = "<Error><Code>AccessDenied</Code><Message>from behind the proxy</Message></Error>";
  const bucket = await listening(
    createHttpsServer(pair, (_, response) => response.writeHead(403).end(refuses)),
  );
  const proxy = createHttpServer().on("connect", ({ url = "" }, socket) => {
    wanted.push(url);
    const there = connect(bucket, "127.0.0.1", () => {
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      socket.pipe(there).pipe(socket);
    });
    for (const each of [there, socket]) each.on("error", () => {});
  });
  vi.stubEnv("HTTPS_PROXY", `http://127.0.0.1:${await listening(proxy)}`);
  vi.stubEnv("NO_PROXY", "");
});

afterEach(() => {
  vi.unstubAllEnvs();
  for (const each of servers.splice(0)) {
    each.closeAllConnections();
    each.close();
  }
});

const listed = async () => (await failure((await s3Store(settings({ endpoint: ENDPOINT }))).list())).message;

it("a bucket is reached through the proxy of the environment", async () => {
  expect(await listed()).toContain("from behind the proxy");
  expect(new Set(wanted)).toEqual(new Set(["s3.example.invalid:443"]));
});

it("and without it where NO_PROXY has its server", async () => {
  vi.stubEnv("NO_PROXY", "example.invalid");
  expect(await listed()).toContain(`${ENDPOINT} does not answer`);
  expect(wanted).toEqual([]);
});

it("a proxy that does not answer is told, and not taken for the bucket", async () => {
  vi.stubEnv("HTTPS_PROXY", "http://127.0.0.1:1");
  const error = await failure((await s3Store(settings({ endpoint: ENDPOINT }))).list());
  expect(`${error.message} ${String(error.cause)}`).toContain("the proxy 127.0.0.1:1");
  expect(error.message).toContain(BUCKET);
});
