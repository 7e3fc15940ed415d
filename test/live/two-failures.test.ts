import { expect, it } from "vitest";
import { restartNode, startNode, stopNode } from "../../src/operations/one-node.ts";
import type { NodeId } from "../../src/topology/model.ts";
import { LiveCluster, THREE_REPLICAS_YAML } from "../kit/live-cluster.ts";
import { useSharedCluster } from "../kit/shared-cluster.ts";
import { watchSentinels } from "../kit/watch-sentinels.ts";

// Where the steward spreads decisions, the moment in question is too short to be met. It asks for the second failover only before a
// Sentinel has found the successor silent: with a short down-after a steward that is a second late starts that one again instead.
const cluster = useSharedCluster(() =>
  LiveCluster.createAndStart(`spreadDecision: off\n${THREE_REPLICAS_YAML}`, { supervisor: true }),
);

/** Kills the master, and its successor when the Sentinel that leads has seen it promoted and turns the replicas. */
async function killMasterAndSuccessor(): Promise<NodeId> {
  const { ctx, topology } = cluster();
  const oldMaster = await cluster().getMaster();
  let resolveLeader: (leader: NodeId) => void = () => {};
  const leader = new Promise<NodeId>((resolve) => (resolveLeader = resolve));
  const stop = await watchSentinels(ctx, ({ sentinel, event }) => {
    if (event.channel === "+failover-state-reconf-slaves") resolveLeader(sentinel);
  });
  try {
    await cluster().runtime.injectFault(oldMaster, "kill");
    const reply = await cluster().call(await leader, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name);
    const port = Array.isArray(reply) ? String(reply[1]) : "";
    const successor = topology.redis.nodes.find((node) => String(node.port) === port)?.id ?? "";
    await cluster().runtime.injectFault(successor, "kill");
    return successor;
  } finally {
    stop();
  }
}

it("a master that dies while its promotion is being told is replaced, with one Sentinel away", async () => {
  await cluster().writeReplicated("precious", "1");
  await cluster().waitForConvergence();
  await stopNode(cluster().ctx, "redis-sentinel-3", true);
  const successor = await killMasterAndSuccessor();
  // Its leader waits for it, and the one other Sentinel is no majority: left to themselves they would promote nobody else.
  await cluster().waitFor("another node takes writes", ({ master, nodes }) =>
    nodes.some(
      ({ node, role, fenced }) => node !== successor && node === master?.node && role === "master" && !fenced,
    ),
  );
  expect(await cluster().call(await cluster().getMaster(), "GET", "precious")).toBe("1");
  await startNode(cluster().ctx, "redis-sentinel-3", false);
  await cluster().waitForConvergence();
});

it("a replica starts beside the master that it followed, though the Sentinels have forgotten every failover", async () => {
  const { ctx, topology } = cluster();
  // The steward asks for the failover: beside one of ours there would be two.
  const oldMaster = await cluster().getMaster();
  await cluster().runtime.injectFault(oldMaster, "kill");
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
  await cluster().waitFor("it follows again", (now) =>
    now.nodes.some(({ node, link }) => node === replica && link === "up"),
  );
  await expect(startNode(ctx, replica, true)).rejects.toThrow(`${master?.node} is master and alive`);
});
