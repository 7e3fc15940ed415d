import { expect, it, onTestFinished } from "vitest";
import { switchover } from "../../../src/features/failover/switchover/switchover.ts";
import { LiveCluster, LONG_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { watchSentinels } from "../../support/clusters/watch-sentinels.ts";

it("needs no full resync if a replication PING is due between the promotion and the demotion", async () => {
  const cluster = await LiveCluster.createAndStart(
    `redis: { port: BASE, replicas: 2, config: { repl-ping-replica-period: 1 } }\n${LONG_DOWN_AFTER_YAML}`,
  );
  onTestFinished(() => cluster.destroy());
  await cluster.waitForConvergence();
  // The switchover runs in this process, so it stalls while the Sentinel promotes the replica.
  const stop = await watchSentinels(cluster.ctx, ({ event }) => {
    if (event.channel === "+selected-slave")
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_500);
  });
  onTestFinished(stop);
  const { promoted } = await switchover(
    cluster.ctx,
    { to: null, reason: null },
    new AbortController().signal,
  );
  expect(await cluster.call(promoted, "INFO", "stats")).toMatch(/^sync_full:0\s/m);
  const directive = "repl-ping-replica-period";
  expect(await cluster.call("redis-master", "CONFIG", "GET", directive)).toEqual([directive, "1"]);
});
