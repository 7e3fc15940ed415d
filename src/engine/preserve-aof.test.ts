import { expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/cluster-builder.ts";
import { FakeRedis } from "../../test/support/fake-redis.ts";
import { systemClock } from "../base/clock.ts";
import { NO_CREDENTIALS } from "../redis/access.ts";
import type { ObservingContext } from "./context.ts";
import { preserveAof, tryPreserveAof } from "./preserve-aof.ts";

function createFixture() {
  const { topology, snapshot } = buildDefaultCluster();
  const pinAofFiles = vi.fn<(...args: string[]) => Promise<unknown>>().mockResolvedValue(true);
  const report = vi.fn<(line: string) => void>();
  const clock = { sleep: () => systemClock.sleep(0), now: () => 5_000 };
  const ctx = { topology: structuredClone(topology), runtime: { data: { pinAofFiles } }, clock, report };
  return { ctx: ctx as unknown as ObservingContext, snapshot, pinAofFiles, report };
}

it.each([
  ["input/output error", () => Promise.reject(new Error("input/output error"))],
  ["timed out after 4 s", () => new Promise(() => {})],
])("lets the demotion continue, and reports: %s", async (reason, link) => {
  const { ctx, snapshot, pinAofFiles, report } = createFixture();
  pinAofFiles.mockImplementation(link);
  await tryPreserveAof(ctx, "redis-master", snapshot);
  expect(report.mock.calls.map(([line]) => line)).toEqual([
    `could not preserve the last writes of redis-master: ${reason}`,
  ]);
});

it("does not guess an unknown epoch", async () => {
  const { ctx, snapshot, pinAofFiles } = createFixture();
  await tryPreserveAof(ctx, "redis-master", { ...snapshot, epoch: null });
  expect(pinAofFiles).toHaveBeenCalledWith("redis-master", "lost-writes", "appendonlydir", "unknown-5000.");
});

it("preserves an AOF that is enabled only in the running server", async () => {
  const { ctx, snapshot, pinAofFiles } = createFixture();
  ctx.topology.redis.nodes[0].appendOnly = false;
  await tryPreserveAof(ctx, "redis-master", snapshot);
  expect(pinAofFiles).toHaveBeenCalledOnce();
});

it.each([
  ["adds a set for a master", "role:master", ["7.", "unknown-5000."]],
  [
    "adds a set for a node whose role is unknown",
    new Error("BUSY running a script"),
    ["7.", "unknown-5000."],
  ],
  ["adds a set for a replica before its resync", "role:slave", ["7.", "unknown-5000."]],
  ["adds no set for a replica in sync", "master_link_status:up", ["7."]],
])("%s if other files already have the epoch", async (_, role, prefixes) => {
  const { ctx, pinAofFiles } = createFixture();
  const server = await FakeRedis.start((name) => (name === "INFO" ? role : "OK"));
  onTestFinished(() => server.stop());
  pinAofFiles.mockResolvedValueOnce(false);
  const node = { ...ctx.topology.redis.nodes[0], connectAddress: server.address };
  await preserveAof({ ...ctx, access: NO_CREDENTIALS }, node, 7);
  expect(pinAofFiles.mock.calls.map((args) => args[3])).toEqual(prefixes);
});
