import { Readable } from "node:stream";
import { describe, expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { FakeRedis } from "../../../test/support/fake-redis.ts";
import { createStoreWithUnreachableBlobs } from "../../../test/support/memory-store.ts";
import { parseTestTopology } from "../../../test/support/topology-text.ts";
import type { Context } from "../../engine/context.ts";
import { NO_CREDENTIALS } from "../../redis/access.ts";
import { BlobUnreachableError } from "../../state/cluster-store.ts";
import {
  isDivergenceHandled,
  readLostWrites,
  saveLostWrites,
  type DivergencePoint,
} from "../../state/lost-writes-store.ts";
import { collectTail, diagnoseMasterReplacement, pruneLostWrites } from "./collect-lost-writes.ts";
import type { UnreplicatedTail } from "./unreplicated-tail.ts";

/** When the old master was last observed before the failover (Unix ms). */
const OBSERVED_AT = 100_100;
const NOW = 105_000;

/** Returns the diagnosed cause for an old master whose current process started at `startedAt` (Unix ms). */
async function diagnoseCause(startedAt: number): Promise<string> {
  const uptime = Math.floor(NOW / 1000) - Math.floor(startedAt / 1000);
  const server = await FakeRedis.start((command) =>
    command === "INFO" ? `# Server\r\nuptime_in_seconds:${uptime}\r\n` : [],
  );
  onTestFinished(() => server.stop());
  const { topology } = parseTestTopology("");
  const node = { ...topology.redis.nodes[0], connectAddress: server.address };
  const ctx = { topology, access: NO_CREDENTIALS, clock: { now: () => NOW } } as Context;
  const divergence = { at: OBSERVED_AT + 500, aofPosition: { observedAt: OBSERVED_AT } } as DivergencePoint;
  return (await diagnoseMasterReplacement(ctx, node, divergence)).cause;
}

it.each([800, 3_000])(
  "reports an exit if the master restarted %i ms after it was last observed",
  async (ms) => {
    expect(await diagnoseCause(OBSERVED_AT + ms)).toBe("the master's process exited");
  },
);

it("reports a stall if the master has not restarted", async () => {
  expect(await diagnoseCause(OBSERVED_AT - 2_000)).toBe("the master stopped responding to the Sentinels");
});

describe("while a host is unreachable", () => {
  const divergence = {
    epoch: 1,
    from: "redis-master",
    to: "redis-slave-1",
    at: OBSERVED_AT,
    aofPosition: null,
    checkpoints: null,
    lastSharedCommands: [],
    minLostChanges: 1,
  } as unknown as DivergencePoint;

  /** Returns a cluster whose old master has preserved these files, and a function that collects them. */
  async function createCluster(files: UnreplicatedTail["files"]) {
    const server = await FakeRedis.start(() => []);
    onTestFinished(() => server.stop());
    const { topology, snapshot } = buildDefaultCluster();
    const node = { ...topology.redis.nodes[0], connectAddress: server.address };
    const tail = { node, divergence, files, preservedNames: [], prefix: "1.", didFullResync: true };
    const runtime = {
      store: createStoreWithUnreachableBlobs(),
      data: { list: async () => [], read: async () => Readable.from([]) },
    };
    const ctx = {
      topology,
      runtime,
      access: NO_CREDENTIALS,
      clock: { now: () => NOW },
    } as unknown as Context;
    return { ctx, collect: () => collectTail(ctx, snapshot, tail, "test") };
  }

  const MANIFEST = { name: "appendonly.aof.manifest", bytes: 0, modifiedAtMs: 0 };

  it("does not report the writes of a master without AOF files as unrecoverable", async () => {
    const { ctx, collect } = await createCluster([]);
    await expect(collect()).rejects.toThrow(BlobUnreachableError);
    expect(await readLostWrites(ctx.runtime.store)).toEqual([]);
    expect(await isDivergenceHandled(ctx.runtime.store, divergence)).toBe(false);
  });

  it("collects from preserved AOF files, and keeps an expired entry that it cannot delete", async () => {
    const { ctx, collect } = await createCluster([MANIFEST]);
    const { store } = ctx.runtime;
    await collect();
    const [entry] = await readLostWrites(store);
    expect(entry).toMatchObject({ node: "redis-master", epoch: 1 });
    await saveLostWrites(store, { ...entry!, commands: 1, at: NOW - ctx.topology.lostWrites.keepMs - 1 });
    await pruneLostWrites(ctx);
    expect(await readLostWrites(store)).toMatchObject([{ commands: 1 }]);
  });
});
