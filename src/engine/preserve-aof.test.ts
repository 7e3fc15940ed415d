import { expect, it, onTestFinished, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/cluster-builder.ts";
import { FakeRedis } from "../../test/support/fake-redis.ts";
import { systemClock } from "../base/clock.ts";
import { NO_CREDENTIALS } from "../redis/access.ts";
import type { ObservingContext } from "./context.ts";
import { preserveAof, tryPreserveAof } from "./preserve-aof.ts";

const INCREMENT = { name: "2.incr.aof", bytes: 1, modifiedAtMs: 0 };

/** @param difference how the only preserved file differs from a link to `INCREMENT`, or the error from listing it */
function createFixture(difference: object = {}) {
  const list = async (_: string, dir: string) => {
    if (dir === "appendonlydir") return [INCREMENT, { ...INCREMENT, name: "temp-a.incr" }];
    if (difference instanceof Error) throw difference;
    return [{ ...INCREMENT, name: "7.2.incr.aof", ...difference }];
  };
  const { topology, snapshot } = buildDefaultCluster();
  const pinAofFiles = vi.fn<(...args: string[]) => Promise<unknown>>().mockResolvedValue(true);
  const report = vi.fn<(line: string) => void>();
  const clock = { sleep: () => systemClock.sleep(0), now: () => 5_000 };
  const ctx = {
    topology: structuredClone(topology),
    runtime: { data: { pinAofFiles, list } },
    clock,
    report,
  };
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

const RESYNCED =
  "master_link_status:up\r\naof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0\r\naof_last_bgrewrite_status:ok";
const REWRITING = RESYNCED.replace("progress:0", "progress:1");

it.each<[string, string | Error, string[], object?]>([
  ["adds a set for a master", "role:master", ["7.", "unknown-5000."]],
  [
    "adds a set for a node whose role is unknown",
    new Error("BUSY running a script"),
    ["7.", "unknown-5000."],
  ],
  ["adds a set for a replica before its resync", "role:slave", ["7.", "unknown-5000."]],
  [
    "adds a set for a replica that still has a file without a link",
    REWRITING,
    ["7.", "unknown-5000."],
    { name: "7.1.incr.aof" },
  ],
  ["adds a set for another file of the same name", REWRITING, ["7.", "unknown-5000."], { modifiedAtMs: 1 }],
  ["adds a set after a failed listing", REWRITING, ["7.", "unknown-5000."], new Error("input/output error")],
  ["adds no set for the temporary file of a resync", REWRITING, ["7."]],
  ["adds no set for a replica that has finished its resync", RESYNCED, ["7."], { name: "7.1.incr.aof" }],
])("%s if other files already have the epoch", async (_, role, prefixes, difference) => {
  const { ctx, pinAofFiles } = createFixture(difference);
  const server = await FakeRedis.start((name) => (name === "INFO" ? role : "OK"));
  onTestFinished(() => server.stop());
  pinAofFiles.mockResolvedValueOnce(false);
  const node = { ...ctx.topology.redis.nodes[0], connectAddress: server.address };
  await preserveAof({ ...ctx, access: NO_CREDENTIALS }, node, 7);
  expect(pinAofFiles.mock.calls.map((args) => args[3])).toEqual(prefixes);
});
