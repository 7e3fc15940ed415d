import { once } from "node:events";
import { createServer, IncomingMessage, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { afterEach, expect, it } from "vitest";
import {
  closeRawClients,
  connectRawClients,
  connectRawClient,
  countOpenClients,
  formatGetRequest,
} from "../../test/support/attacks/http-flood.ts";
import { HTTP_SERVER_OPTIONS, serveWithLimits } from "./http-limits.ts";

let server: Server;
afterEach(() => server.close().closeAllConnections());

/** Starts a server on which `/slow` does not respond until `release()` is called. */
async function startServer(maxConnections: number) {
  const counts = { parsed: 0, handled: 0 };
  let release = () => {};
  const released = new Promise<void>((resolve) => (release = resolve));
  class CountedMessage extends IncomingMessage {
    readonly number = counts.parsed++;
  }
  server = createServer({ ...HTTP_SERVER_OPTIONS, IncomingMessage: CountedMessage });
  serveWithLimits(server, maxConnections, async (request, response) => {
    counts.handled++;
    if (request.url === "/slow") await released;
    response.end(`done ${request.url}`);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { port: (server.address() as AddressInfo).port, counts, release };
}

it.each([
  ["ordinary requests", formatGetRequest("/slow")],
  ["requests without a Host header", "GET /slow HTTP/1.1\r\n\r\n"],
  ["requests with an unknown expectation", "GET /slow HTTP/1.1\r\nHost: a\r\nExpect: b\r\n\r\n"],
])("closes a connection that pipelines %s, and parses no more of them", async (_, request) => {
  const { port, counts } = await startServer(4);
  const client = await connectRawClient(port);
  client.socket.write(request.repeat(1_400));
  await expect.poll(() => countOpenClients([client])).toBe(0);
  expect(counts.handled).toBe(1);
  expect(counts.parsed).toBeLessThanOrEqual(4);
});

it("runs a request that arrives early after the previous response, and keeps the connection open", async () => {
  const { port, counts, release } = await startServer(4);
  const client = await connectRawClient(port);
  client.socket.write(formatGetRequest("/slow") + formatGetRequest("/second"));
  await expect.poll(() => counts).toEqual({ parsed: 2, handled: 1 });
  release();
  await expect.poll(() => client.received).toMatch(/done \/slow.*done \/second$/s);
  client.socket.write(formatGetRequest("/third") + formatGetRequest("/fourth"));
  await expect.poll(() => client.received).toMatch(/done \/third.*done \/fourth$/s);
});

it("at the connection limit, evicts idle clients and unfinished uploads but not a client that awaits a response", async () => {
  const { port, counts, release } = await startServer(3);
  const [waiting, uploading] = [await connectRawClient(port), await connectRawClient(port)];
  waiting.socket.write(formatGetRequest("/slow"));
  uploading.socket.write("POST /slow HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n");
  await expect.poll(() => counts.handled).toBe(2);
  const idle = await connectRawClients(port, 20);
  await expect.poll(() => [countOpenClients([uploading]), countOpenClients(idle)]).toEqual([0, 2]);
  expect(await (await fetch(`http://127.0.0.1:${port}/probe`)).text()).toBe("done /probe");
  release();
  await expect.poll(() => waiting.received).toContain("done /slow");
});

it("counts the unfinished requests of disconnected clients, and responds with 503 over the limit", async () => {
  const { port, counts, release } = await startServer(2);
  const countConnections = () =>
    new Promise((resolve) => server.getConnections((_, count) => resolve(count)));
  for (let sent = 1; sent <= 4; sent++) {
    const client = await connectRawClient(port);
    client.socket.write(formatGetRequest("/slow"));
    await expect.poll(() => counts.handled).toBe(sent);
    closeRawClients([client]);
    await expect.poll(countConnections).toBe(0);
  }
  expect((await fetch(`http://127.0.0.1:${port}/`)).status).toBe(503);
  release();
  expect((await fetch(`http://127.0.0.1:${port}/`)).status).toBe(200);
});
