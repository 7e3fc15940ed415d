import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { systemClock } from "../clock.ts";
import { OPEN } from "../redis/access.ts";
import { ask } from "./ask.ts";

it("a question without a pool ends its connection with a reset, which leaves no TIME_WAIT", async () => {
  let ended: Promise<unknown> = Promise.resolve("nobody came");
  const server = createServer((socket) => {
    ended = once(socket, "end");
    ended.catch(() => {});
    socket.on("data", (data) => socket.write("+OK\r\n".repeat(data.toString().split("*").length - 1)));
  }).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const at = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const node = { id: "node", ...at, reach: at };

  const heard = await ask(node, [["PING"]], { access: OPEN, deadlineMs: 10_000, clock: systemClock });

  expect(heard).toMatchObject({ replies: ["OK"] });
  await expect(ended).rejects.toMatchObject({ code: "ECONNRESET" });
});
