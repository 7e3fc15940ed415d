import { createServer as createHttpServer, type Server } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { connect, type AddressInfo } from "node:net";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import {
  TEST_BUCKET,
  expectVedetteError,
  createS3Settings,
  stubAwsCredentials,
} from "../../../../test/support/recovery/s3-fixtures.ts";
import { issueCertificate, createCertificateAuthority } from "../../../certificates/certificate-authority.ts";
import { openS3Store } from "../open-store.ts";

/** An endpoint that is reachable only through the test proxy. */
const ENDPOINT = "https://s3.example.invalid";
const proxiedHosts: string[] = [];
const servers: Server[] = [];

async function startListening(server: Server): Promise<number> {
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

beforeEach(async () => {
  proxiedHosts.length = 0;
  stubAwsCredentials();
  vi.stubEnv("NODE_TLS_REJECT_UNAUTHORIZED", "0"); // Node.js reads trusted CAs only at startup.
  const warnings = vi.spyOn(process, "emitWarning").mockReturnValue(); // it warns about that variable
  onTestFinished(() => warnings.mockRestore());
  const validity = { notBefore: Date.now() - 60_000, notAfter: Date.now() + 60_000 };
  const pair = await issueCertificate(await createCertificateAuthority({ name: "a", ...validity }), {
    name: "s3",
    hosts: [],
    ...validity,
  });
  const deniedBody = "<Error><Code>AccessDenied</Code><Message>from behind the proxy</Message></Error>";
  const bucket = await startListening(
    createHttpsServer(pair, (_, response) => response.writeHead(403).end(deniedBody)),
  );
  const proxy = createHttpServer().on("connect", ({ url = "" }, socket) => {
    proxiedHosts.push(url);
    const upstream = connect(bucket, "127.0.0.1", () => {
      socket.write("HTTP/1.1 200 OK\r\n\r\n");
      socket.pipe(upstream).pipe(socket);
    });
    for (const stream of [upstream, socket]) stream.on("error", () => {});
  });
  vi.stubEnv("HTTPS_PROXY", `http://127.0.0.1:${await startListening(proxy)}`);
  vi.stubEnv("NO_PROXY", "");
});

afterEach(() => {
  vi.unstubAllEnvs();
  for (const server of servers.splice(0)) {
    server.closeAllConnections();
    server.close();
  }
});

const getListError = async () =>
  (await expectVedetteError((await openS3Store(createS3Settings({ endpoint: ENDPOINT }))).list())).message;

it("connects to the bucket through the proxy in HTTPS_PROXY", async () => {
  expect(await getListError()).toContain("from behind the proxy");
  expect(new Set(proxiedHosts)).toEqual(new Set(["s3.example.invalid:443"]));
});

it("bypasses the proxy when NO_PROXY matches the endpoint", async () => {
  vi.stubEnv("NO_PROXY", "example.invalid");
  expect(await getListError()).toContain(`${ENDPOINT} is not responding`);
  expect(proxiedHosts).toEqual([]);
});

it("names the proxy in the error when the proxy is unreachable", async () => {
  vi.stubEnv("HTTPS_PROXY", "http://127.0.0.1:1");
  const error = await expectVedetteError(
    (await openS3Store(createS3Settings({ endpoint: ENDPOINT }))).list(),
  );
  expect(`${error.message} ${String(error.cause)}`).toContain("the proxy 127.0.0.1:1");
  expect(error.message).toContain(TEST_BUCKET);
});
