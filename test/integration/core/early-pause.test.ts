import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import type { NodeId } from "../../../src/config/topology.ts";
import { connectNode } from "../../../src/engine/context.ts";
import {
  DEMOTION_CLIENT_NAME,
  WRITE_PAUSE_MS,
} from "../../../src/features/failover/promotion/pending-demotion.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { watchSentinels } from "../../support/clusters/watch-sentinels.ts";

// The fault harness ends a stall at each Sentinel event, without waiting for the supervisor as these tests do.

interface StallOptions {
  getOthersToStall?: (cluster: LiveCluster) => NodeId[];
  /** The event at which the Sentinel that reports it is frozen. */
  freezeSentinelAt?: string;
}

/** Starts a cluster, and freezes its master with a client connected. */
async function stallMaster(yaml: string, { getOthersToStall = () => [], freezeSentinelAt }: StallOptions) {
  const cluster = await LiveCluster.createAndStart(yaml + SHORT_DOWN_AFTER_YAML, { supervisor: true });
  onTestFinished(() => cluster.destroy());
  const master = await cluster.getMaster();
  const isConnected = async () =>
    String(await cluster.call(master, "CLIENT", "LIST")).includes(DEMOTION_CLIENT_NAME);
  await waitFor("the supervisor's connection", isConnected, { timeoutMs: 30_000 });
  const client = await connectNode(cluster.ctx, cluster.topology.redis.nodes[0], 60_000);
  onTestFinished(() => client.close());
  const events = new Set<string>();
  // One subscription does both, because a frozen Sentinel may never send the event to a second one.
  const stop = await watchSentinels(cluster.ctx, ({ sentinel, event }) => {
    if (event.channel === freezeSentinelAt) void cluster.runtime.control.injectFault(sentinel, "hang");
    events.add(event.channel);
  });
  onTestFinished(stop);
  for (const node of [master, ...getOthersToStall(cluster)])
    await cluster.runtime.control.injectFault(node, "hang");
  const log = join(cluster.runtime.paths.logs, "supervisor.log");
  return {
    cluster,
    client,
    /** Resumes the master after a Sentinel's event and a line in the supervisor's log. */
    resumeAfter: async (event: string, line: string) => {
      await waitFor(event, async () => events.has(event), { timeoutMs: 60_000, intervalMs: 10 });
      const isLogged = async () => readFileSync(log, "utf8").includes(line);
      await waitFor(`"${line}" in the supervisor's log`, isLogged, {
        timeoutMs: 5_000,
        intervalMs: 10,
        describeState: () => readFileSync(log, "utf8"),
      });
      await cluster.runtime.control.injectFault(master, "continue");
    },
  };
}

it("confirms no write on a stalled master that resumes while its successor is being promoted", async () => {
  // Without propagation and with a frozen leader, the other replica stays attached to the old master.
  const { client, resumeAfter } = await stallMaster("durability: confirmed\nfailover: { propagate: off }\n", {
    freezeSentinelAt: "+failover-state-wait-promotion",
  });
  const replies = client.callPipelined([
    ["SET", "late", "1"],
    ["WAIT", 1, 0],
  ]);
  const outcome = replies.catch((error: unknown) => error);
  await resumeAfter("+failover-state-wait-promotion", "pausing its writes");
  expect(await outcome).toMatchObject({ kind: "closed" });
});

it("ends the pause if Sentinel aborts the failover", async () => {
  const listReplicas = (cluster: LiveCluster) => cluster.listDataNodeIds().slice(1);
  const { cluster, client, resumeAfter } = await stallMaster("", { getOthersToStall: listReplicas });
  let isDisconnected = false;
  client.onClose(() => (isDisconnected = true));
  await resumeAfter("-failover-abort-no-good-slave", "ending its write pause");
  await expect.poll(() => isDisconnected).toBe(true);
  const redis = await connectNode(cluster.ctx, cluster.topology.redis.nodes[0], WRITE_PAUSE_MS / 2);
  onTestFinished(() => redis.close());
  expect(await redis.call("SET", "after", "1")).toBe("OK");
});
