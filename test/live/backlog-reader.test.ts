import { beforeEach, expect, it } from "vitest";
import { until } from "../../src/clock.ts";
import { copiers, staleEntries } from "../../src/cluster/stale.ts";
import { AofScan } from "../../src/operations/backup/archive/aof-format.ts";
import { readInto } from "../../src/operations/lost-writes/parting.ts";
import { switchover } from "../../src/operations/switchover.ts";
import { readPartings } from "../../src/runtimes/lost-writes.ts";
import { LostWritesKeeper } from "../../src/steward/lost-writes-keeper.ts";
import { LiveCluster, ONE_SENTINEL } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";

const shared = sharedCluster(() =>
  LiveCluster.started(`${ONE_SENTINEL}redis: { port: BASE, replicas: 1 }\n`),
);
let cluster: LiveCluster;
beforeEach(() => {
  cluster = shared();
});

async function countPartialResyncs(): Promise<number> {
  const infos = await Promise.all(cluster.redis().map((node) => cluster.call(node, "INFO", "stats")));
  return infos.reduce(
    (sum: number, info) => sum + Number(/sync_partial_ok:(\d+)/.exec(String(info))?.[1]),
    0,
  );
}

it("reading the master's backlog leaves no additional replica in the Sentinel's list", async () => {
  const { master, nodes } = await cluster.settled();
  const { node = "", replId, offset } = nodes.find((each) => each.node === master?.node) ?? {};
  const from = (offset ?? 0) + 1;
  // The reader stays connected until the large write below.
  const part = { replId: replId ?? "", from, until: from + 100_000 };
  const reading = readInto(new AofScan(), cluster.ctx, { node, first: 0 }, part);
  const sentinelSawReader = async () => {
    const cache = await cluster.call(
      cluster.sentinels()[0] ?? "",
      "SENTINEL",
      "INFO-CACHE",
      cluster.topology.name,
    );
    return JSON.stringify(cache).includes("connected_slaves:2");
  };
  expect(await until(sentinelSawReader, { deadlineMs: 20_000 })).toBe(true);
  await cluster.call(node, "SET", "large", "x".repeat(100_000));
  await reading;
  const { sentinels } = await cluster.look();
  expect(sentinels.flatMap(copiers)).toEqual([]);
  expect(sentinels.flatMap((each) => staleEntries(cluster.topology, 1, each))).toEqual([]);
});

it("the backlog is not read after a lossless switchover", async () => {
  const keeper = new LostWritesKeeper(cluster.ctx, null);
  keeper.looked(await cluster.settled());
  await cluster.write("before", "1");
  await switchover(cluster.ctx, { to: null, reason: null }, new AbortController().signal);
  const snapshot = await cluster.settled();
  const before = await countPartialResyncs();
  keeper.looked(snapshot);
  const recorded = await until(async () => (await readPartings(cluster.runtime.store))[0], {
    deadlineMs: 20_000,
  });
  expect(await countPartialResyncs()).toBe(before);
  expect(recorded).toMatchObject({ to: snapshot.master?.node, copied: false });
});
