import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { systemClock } from "../../base/clock.ts";
import { IdleTimeout } from "../../base/idle-timeout.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { ConnectionPool } from "../../redis/connection-pool.ts";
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

/** Starts a server that accepts connections, and answers each command with PONG only once it is resumed. */
async function startStalledServer() {
  const sockets: Socket[] = [];
  let isStalled = true;
  const server = createServer({ pauseOnConnect: true }, (socket) => {
    sockets.push(socket.on("error", () => {}));
    socket.on("data", (data) => socket.write("+PONG\r\n".repeat(data.toString().split("*").length - 1)));
    if (!isStalled) socket.resume();
  }).listen(0, "127.0.0.1");
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await once(server, "listening");
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const resume = () => {
    isStalled = false;
    for (const socket of sockets) socket.resume();
  };
  return { node: { id: "node", ...address, connectAddress: address }, sockets, resume };
}

describe("queries of a stalled server", () => {
  const createPool = () => {
    const pool = new ConnectionPool();
    onTestFinished(() => pool.close());
    return pool;
  };
  /** Stops the clock of the backoff, and returns a function that advances it. */
  const stopClock = () => {
    let now = performance.now();
    const spy = vi.spyOn(performance, "now").mockImplementation(() => now);
    onTestFinished(() => spy.mockRestore());
    return (ms: number) => void (now += ms);
  };
  const query = (node: Parameters<typeof queryNodeBatch>[0], access: object, pool?: ConnectionPool) =>
    queryNodeBatch(node, [["PING"]], {
      access: { ...NO_CREDENTIALS, ...access },
      timeoutMs: 50,
      clock: systemClock,
      ...(pool && { pool }),
    });

  it.each([
    ["a reply", {}, true],
    ["authentication", { password: "secret" }, true],
    ["authentication without a pool", { password: "secret" }, false],
    ["the TLS handshake", { tls: {} }, true],
  ])("share one connection while they wait for %s", async (_, access, isPooled) => {
    stopClock();
    const { node, sockets, resume } = await startStalledServer();
    const pool = isPooled ? createPool() : undefined;
    for (let attempt = 0; attempt < 5; attempt++)
      expect(await query(node, access, pool)).toMatchObject({ error: { kind: "timeout" } });
    if (!("tls" in access)) {
      resume();
      await expect.poll(() => query(node, access, pool)).toMatchObject({ replies: ["PONG"] });
    }
    expect(sockets).toHaveLength(1);
  });

  it.each([
    ["a reply", {}],
    ["the TLS handshake", { tls: {} }],
  ])("replace a connection that waits for %s less and less often", async (_, access) => {
    const advance = stopClock();
    const [{ node, sockets }, pool] = [await startStalledServer(), createPool()];
    for (let second = 0; second < 30; second++, advance(1_000)) await query(node, access, pool);
    expect(sockets).toHaveLength(4); // at 0, 3, 9 and 21 s
  });

  it("do not use a pending connection with another password, or to a proxy", async () => {
    const { node, sockets } = await startStalledServer();
    for (const password of ["old", "new"]) await query(node, { password });
    const pool = createPool();
    for (const access of [{ password: "new" }, {}, {}])
      await query({ ...node, isForwarded: true }, access, pool);
    expect(sockets).toHaveLength(5);
  });
});
