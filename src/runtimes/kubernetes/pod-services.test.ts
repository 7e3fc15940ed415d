import { once } from "node:events";
import { connect, type AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { createViewerServer, MAX_VIEWERS } from "./pod-services.ts";

/** Prints its first input and then runs until it is killed, like `status --watch`. */
const ECHO_FOREVER =
  "process.stdin.once('data', (text) => console.log(`${text}`)); setInterval(() => {}, 1e6)";

it("limits the number of viewers, and ends a viewer's process when its client disconnects", async () => {
  const server = createViewerServer(["-e", ECHO_FOREVER]);
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => void server.close());
  const send = async () => {
    const socket = connect((server.address() as AddressInfo).port, "127.0.0.1");
    onTestFinished(() => void socket.destroy());
    socket.write("hello");
    return { socket, reply: String(await once(socket, "data")) };
  };
  const viewers = await Promise.all(Array.from({ length: MAX_VIEWERS }, send));
  expect(new Set(viewers.map(({ reply }) => reply))).toEqual(new Set(["hello\n"]));
  expect(JSON.parse((await send()).reply)).toEqual({ log: expect.stringContaining("its limit"), exit: 1 });
  viewers[0]!.socket.destroy();
  await expect.poll(async () => (await send()).reply, { timeout: 10_000 }).toBe("hello\n");
}, 30_000);
