import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { systemClock } from "../base/clock.ts";
import { IdleTimeout } from "../base/idle-timeout.ts";
import { NO_CREDENTIALS } from "../redis/access.ts";
import { ConnectionPool } from "../redis/connection-pool.ts";
import { queryNodeBatch } from "./batch-query.ts";

it("resets an unpooled connection after the query, to avoid TIME_WAIT", async () => {
  let closed: Promise<unknown> = Promise.resolve("no client connected");
  const server = createServer((socket) => {
    closed = once(socket, "end");
    closed.catch(() => {});
    socket.on("data", (data) => socket.write("+OK\r\n".repeat(data.toString().split("*").length - 1)));
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const node = { id: "node", ...address, connectAddress: address };

  const reply = await queryNodeBatch(node, [["PING"]], {
    access: NO_CREDENTIALS,
    timeoutMs: 10_000,
    clock: systemClock,
  });

  expect(reply).toMatchObject({ replies: ["OK"] });
  await expect(closed).rejects.toMatchObject({ code: "ECONNRESET" });
});

it.each([
  ["a reply", {}],
  ["authentication", { password: "secret" }],
  ["the TLS handshake", { tls: {} }],
])("ends the wait for %s when the idle timeout expires", async (_, access) => {
  const server = createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };

  const reply = await queryNodeBatch({ id: "node", ...address, connectAddress: address }, [["PING"]], {
    access: { ...NO_CREDENTIALS, ...access },
    timeoutMs: 3_600_000,
    clock: systemClock,
    idleTimeout: new IdleTimeout(50),
  });

  expect(reply).toMatchObject({ error: { kind: "timeout" } });
});

it("reports the full timeout of a frozen node, and not the shortened one of later queries", async () => {
  const server = createServer((socket) => socket.on("error", () => {}).resume()).listen(0, "127.0.0.1");
  const pool = new ConnectionPool();
  onTestFinished(() => {
    pool.close();
    server.close();
  });
  await once(server, "listening");
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const node = { id: "node", ...address, connectAddress: address };
  const options = { access: NO_CREDENTIALS, timeoutMs: 500, clock: systemClock, pool };

  for (const reason of ["timed out after 500 ms", "timed out repeatedly"])
    expect(await queryNodeBatch(node, [["INFO"], ["ROLE"]], options)).toMatchObject({
      error: { kind: "timeout", message: `querying 127.0.0.1:${address.port}: ${reason}` },
    });
});
