import { expect, it } from "vitest";
import { restartNode, startNode, stopNode } from "../../../src/features/lifecycle/node-operations.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { LiveCluster, LONG_DOWN_AFTER_YAML, THREE_REPLICAS_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { watchSentinels } from "../../support/clusters/watch-sentinels.ts";

// Decision propagation is off because it makes the window under test too short to hit. The down-after time
// stays long because the supervisor requests the second failover only before a Sentinel marks the new master
// as down. With a short one, a supervisor that is a second late would restart that node instead.
const cluster = useSharedCluster(() =>
  LiveCluster.createAndStart(`failover: { propagate: off }\n${THREE_REPLICAS_YAML}${LONG_DOWN_AFTER_YAML}`, {
    supervisor: true,
  }),
);

/**
 * Kills the master, then kills its successor once the leading Sentinel has seen the promotion and starts to
 * reconfigure the replicas. Returns the successor.
 */
async function killMasterAndSuccessor(): Promise<NodeId> {
  const { ctx, topology } = cluster();
  const oldMaster = await cluster().getMaster();
  let resolveLeader: (leader: NodeId) => void = () => {};
  const leader = new Promise<NodeId>((resolve) => (resolveLeader = resolve));
  const stop = await watchSentinels(ctx, ({ sentinel, event }) => {
    if (event.channel === "+failover-state-reconf-slaves") resolveLeader(sentinel);
  });
  try {
    await cluster().runtime.control.injectFault(oldMaster, "kill");
    const reply = await cluster().call(await leader, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name);
    const port = Array.isArray(reply) ? String(reply[1]) : "";
    const successor = topology.redis.nodes.find((node) => String(node.port) === port)?.id ?? "";
    await cluster().runtime.control.injectFault(successor, "kill");
    return successor;
  } finally {
    stop();
  }
}

it("replaces a new master that dies while the replicas are being reconfigured, with one Sentinel stopped", async () => {
  await cluster().writeReplicated("precious", "1");
  await cluster().waitForConvergence();
  await stopNode(cluster().ctx, "redis-sentinel-3", true);
  const successor = await killMasterAndSuccessor();
  // The leading Sentinel waits for the dead successor, and the only other Sentinel is not a majority. Without
  // the supervisor, no other node would be promoted.
  await cluster().waitFor("another node accepts writes", ({ master, nodes }) =>
    nodes.some(
      ({ node, role, fenced }) => node !== successor && node === master?.node && role === "master" && !fenced,
    ),
  );
  expect(await cluster().call(await cluster().getMaster(), "GET", "precious")).toBe("1");
  await startNode(cluster().ctx, "redis-sentinel-3", false);
  await cluster().waitForConvergence();
});

it("restarts a replica under its current master after the Sentinels have lost their failover state", async () => {
  const { ctx, topology } = cluster();
  // Let the supervisor request the failover. If the test also requested one, there would be two.
  const oldMaster = await cluster().getMaster();
  await cluster().runtime.control.injectFault(oldMaster, "kill");
  await cluster().waitForNewMaster(oldMaster);
  const { master, nodes } = await cluster().waitForConvergence();
  const replica = nodes.find(({ role }) => role === "replica")?.node ?? "";
  for (const sentinel of cluster().listSentinelIds()) {
    await cluster().call(sentinel, "SENTINEL", "REMOVE", topology.name);
    const monitorArgs = [
      topology.name,
      master?.host ?? "",
      String(master?.port),
      String(topology.sentinel.quorum),
    ];
    await cluster().call(sentinel, "SENTINEL", "MONITOR", ...monitorArgs);
  }
  await restartNode(ctx, replica);
  await cluster().waitFor("the replica is replicating again", (now) =>
    now.nodes.some(({ node, link }) => node === replica && link === "up"),
  );
  await expect(startNode(ctx, replica, true)).rejects.toThrow(`${master?.node} is already running as master`);
});
