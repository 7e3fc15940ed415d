import { beforeEach, expect, it } from "vitest";
import {
  listRedisCliReplicaHosts,
  listStaleSentinelEntries,
} from "../../../src/cluster/failover/sentinel-entries.ts";
import { AofScanner } from "../../../src/data/commands/aof-scanner.ts";
import { scanBacklog } from "../../../src/features/lost-writes/record-divergence.ts";
import { switchover } from "../../../src/features/failover/switchover/switchover.ts";
import { readFailoverLog } from "../../../src/state/failover-log.ts";
import { LostWritesRecorder } from "../../../src/features/lost-writes/lost-writes-recorder.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { runTasks } from "../../support/fakes/supervisor-tasks.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const shared = useSharedCluster(() =>
  LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}redis: { port: BASE, replicas: 1 }\n`),
);
let cluster: LiveCluster;
beforeEach(() => {
  cluster = shared();
});

async function countPartialResyncs(): Promise<number> {
  const infos = await Promise.all(
    cluster.listDataNodeIds().map((node) => cluster.call(node, "INFO", "stats")),
  );
  return infos.reduce(
    (sum: number, info) => sum + Number(/sync_partial_ok:(\d+)/.exec(String(info))?.[1]),
    0,
  );
}

it("leaves no extra replica in the Sentinel's list after reading the master's backlog", async () => {
  const { master, nodes } = await cluster.waitForConvergence();
  const { node = "", replId, offset } = nodes.find((each) => each.node === master?.node) ?? {};
  const from = (offset ?? 0) + 1;
  // The reader stays connected until the large write below.
  const part = { replId: replId ?? "", from, until: from + 100_000 };
  const reading = scanBacklog(new AofScanner(), cluster.ctx, { node, firstOffset: 0 }, part);
  const sentinelSawReader = async () => {
    const cache = await cluster.call(
      cluster.listSentinelIds()[0] ?? "",
      "SENTINEL",
      "INFO-CACHE",
      cluster.topology.name,
    );
    return JSON.stringify(cache).includes("connected_slaves:2");
  };
  await waitFor("the Sentinel to see the backlog reader", sentinelSawReader, { timeoutMs: 20_000 });
  await cluster.call(node, "SET", "large", "x".repeat(100_000));
  await reading;
  const { sentinels } = await cluster.observe();
  expect(sentinels.flatMap(listRedisCliReplicaHosts)).toEqual([]);
  expect(sentinels.flatMap((each) => listStaleSentinelEntries(cluster.topology, 1, each))).toEqual([]);
});

it("does not read the backlog after a lossless switchover", async () => {
  const tracker = new LostWritesRecorder(cluster.ctx, null);
  await runTasks(tracker.tasks, await cluster.waitForConvergence());
  await cluster.writeReplicated("before", "1");
  await switchover(cluster.ctx, { to: null, reason: null }, new AbortController().signal);
  const snapshot = await cluster.waitForConvergence();
  const before = await countPartialResyncs();
  await runTasks(tracker.tasks, snapshot);
  const recorded = await waitFor(
    "the failover to be recorded",
    async () => (await readFailoverLog(cluster.runtime.store))[0],
    { timeoutMs: 20_000 },
  );
  expect(await countPartialResyncs()).toBe(before);
  expect(recorded).toMatchObject({ to: snapshot.master?.node, answer: "none" });
});
