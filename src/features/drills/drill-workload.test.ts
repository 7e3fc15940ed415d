import { once } from "node:events";
import { createServer, type AddressInfo } from "node:net";
import { expect, it, onTestFinished } from "vitest";
import { systemClock, type Clock } from "../../base/clock.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import type { Context } from "../../engine/context.ts";
import { DrillWorkload } from "./drill-workload.ts";
import type { MasterDiscoveryStrategy } from "./drill-writer.ts";
import { waitFor } from "../../../test/support/wait-timeout.ts";

/**
 * Starts a workload without readers against a fake master that gives every command the same reply after `slowMs`.
 */
async function startWorkload(master: { reply: string; slowMs: number }, clock: Clock = systemClock) {
  const server = createServer((socket) => {
    socket.on("error", () => {});
    socket.on("data", (commands) => {
      const replies = `${master.reply}\r\n`.repeat(commands.toString().split("*").length - 1);
      setTimeout(() => socket.write(replies), master.slowMs); // allow-sleep: simulates a slow master
    });
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const address = { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
  const route: MasterDiscoveryStrategy = {
    listAddresses: () => [address],
    getConnectOptions: (_, access) => ({ ...address, ...access }),
    identifyMaster: async (redis) => (await redis.call("ROLE"), address),
    receivesSwitchEvents: false,
  };
  const ctx = { clock, topology: { redis: { nodes: [] } } } as unknown as Context;
  const workload = new DrillWorkload(ctx, "", route, () => [NO_CREDENTIALS], 0);
  workload.start();
  onTestFinished(() => workload.stop().then(() => void server.close()));
  return workload;
}

it("completes the warm-up when the master is slower than the default write timeout", async () => {
  const workload = await startWorkload({ reply: ":1", slowMs: 400 });
  await workload.warmUp(2, "a drill");
  expect(workload.acknowledged).toBeGreaterThanOrEqual(2);
  expect(workload.caveat).toMatch(/timeout was raised from 250 ms to \d+ ms/);
});

it("stops increasing the timeout after warm-up, which would inflate the write gap", async () => {
  const master = { reply: ":1", slowMs: 0 };
  const workload = await startWorkload(master);
  await workload.warmUp(2, "a drill");
  master.slowMs = 1_500; // With a growing timeout, the fourth attempt would succeed.
  const limit = workload.listFailedWrites().length + 5 * workload.writerCount;
  await waitFor(`more than ${limit} failed writes`, async () => workload.listFailedWrites().length > limit, {
    timeoutMs: 15_000,
    describeState: () => workload.listFailedWrites().length,
  });
});

it("reports the error that prevented a client from writing", async () => {
  const fastClock = { ...systemClock, monotonic: () => 10 * systemClock.monotonic() };
  const workload = await startWorkload({ reply: "-NOPERM permission denied", slowMs: 0 }, fastClock);
  await waitFor("a failed write", async () => workload.listFailedWrites().length > 0, { timeoutMs: 15_000 });
  await expect(workload.warmUp(2, "a drill")).rejects.toThrow(
    /no write from a test client was acknowledged .*NOPERM.*nothing was changed/,
  );
});
