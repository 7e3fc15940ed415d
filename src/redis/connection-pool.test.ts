import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { NO_CREDENTIALS } from "./access.ts";
import { ConnectionPool } from "./connection-pool.ts";

it("keeps one connection when two callers connect at the same time", async () => {
  const closings: Promise<unknown>[] = [];
  const server = createServer((socket) => {
    closings.push(new Promise((resolve) => socket.on("close", resolve)));
    socket.on("error", () => {}).resume();
  }).listen(0, "127.0.0.1");
  const pool = new ConnectionPool();
  onTestFinished(() => {
    pool.close();
    server.close();
  });
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const options = { host: "127.0.0.1", port, ...NO_CREDENTIALS, timeoutMs: 10_000 };

  const [first, second] = await Promise.all([pool.get(options), pool.get(options)]);

  expect(second.connection === first.connection).toBe(true);
  await expect.poll(() => closings.length).toBe(2);
  await Promise.race(closings);
});
