import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { OPEN } from "../../redis/access.ts";
import type { RedisError } from "../../redis/redis-error.ts";
import { WriterLink, type Route } from "./writer.ts";

/** A link to a master that answers what it is asked first after `master.slowMs`. */
async function linked(slowMs: number) {
  const master = { slowMs };
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", () => setTimeout(() => socket.write("+OK\r\n"), master.slowMs)); // allow-sleep: it is the slow one
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const gaveUp: string[] = [];
  const route: Route = {
    where: () => [address],
    dial: (_, access) => ({ ...address, ...access }),
    masterBehind: async (redis) => {
      await redis.call("ROLE").catch((error: RedisError) => {
        gaveUp.push(/after \d+ ms/.exec(error.message)?.[0] ?? error.message);
        throw error;
      });
      return address;
    },
    hears: false,
  };
  const link = new WriterLink(route, () => [OPEN]);
  onTestFinished(() => (link.close(), void server.close()));
  const reaches = async (tries: number): Promise<boolean> =>
    tries > 0 && ((await link.open()) !== null || reaches(tries - 1));
  return { link, master, gaveUp, reaches };
}

it("comes to a master that is slower than a write may be", async () => {
  const { reaches } = await linked(400);
  expect(await reaches(5)).toBe(true);
});

it("grows no more patient with a master that hangs once it has had one: that would lengthen the write gap", async () => {
  const { link, master, gaveUp, reaches } = await linked(0);
  expect(await reaches(5)).toBe(true);
  link.close();
  master.slowMs = 5_000;
  gaveUp.length = 0;
  expect(await reaches(3)).toBe(false);
  expect(new Set(gaveUp).size).toBe(1);
});
