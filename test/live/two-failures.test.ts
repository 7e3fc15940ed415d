import { expect, it } from "vitest";
import { restartNode, startNode, stopNode } from "../../src/operations/one-node.ts";
import type { NodeId } from "../../src/topology/model.ts";
import { LiveCluster, THREE_REPLICAS } from "../kit/live-cluster.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { watchSentinels } from "../kit/watch-sentinels.ts";

// Where the steward spreads decisions, the moment in question is too short to be met. It asks for the second failover only before a
// Sentinel has found the successor silent: with a short down-after a steward that is a second late starts that one again instead.
const cluster = sharedCluster(() =>
  LiveCluster.started(`spreadDecision: off\n${THREE_REPLICAS}`, { steward: true }),
);

/** Kills the master, and its successor when the Sentinel that leads has seen it promoted and turns the replicas. */
async function killMasterAndSuccessor(): Promise<NodeId> {
  const { ctx, topology } = cluster();
  const old = await cluster().master();
  let turning: (leader: NodeId) => void = () => {};
  const leader = new Promise<NodeId>((resolve) => (turning = resolve));
  const stop = await watchSentinels(ctx, ({ sentinel, event }) => {
    if (event.channel === "+failover-state-reconf-slaves") turning(sentinel);
  });
  try {
    await cluster().runtime.fault(old, "kill");
    const told = await cluster().call(await leader, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name);
    const port = Array.isArray(told) ? String(told[1]) : "";
    const successor = topology.redis.nodes.find((node) => String(node.port) === port)?.id ?? "";
    await cluster().runtime.fault(successor, "kill");
    return successor;
  } finally {
    stop();
  }
}

it("a master that dies while its promotion is being told is replaced, with one Sentinel away", async () => {
  await cluster().write("precious", "1");
  await cluster().settled();
  await stopNode(cluster().ctx, "redis-sentinel-3", true);
  const successor = await killMasterAndSuccessor();
  // Its leader waits for it, and the one other Sentinel is no majority: left to themselves they would promote nobody else.
  await cluster().eventually("another node takes writes", ({ master, nodes }) =>
    nodes.some(
      ({ node, role, fenced }) => node !== successor && node === master?.node && role === "master" && !fenced,
    ),
  );
  expect(await cluster().call(await cluster().master(), "GET", "precious")).toBe("1");
  await startNode(cluster().ctx, "redis-sentinel-3", false);
  await cluster().settled();
});

it("a replica starts beside the master that it followed, though the Sentinels have forgotten every failover", async () => {
  const { ctx, topology } = cluster();
  // The steward asks for the failover: beside one of ours there would be two.
  const old = await cluster().master();
  await cluster().runtime.fault(old, "kill");
  await cluster().movedFrom(old);
  const { master, nodes } = await cluster().settled();
  const replica = nodes.find(({ role }) => role === "replica")?.node ?? "";
  for (const sentinel of cluster().sentinels()) {
    await cluster().call(sentinel, "SENTINEL", "REMOVE", topology.name);
    const watch = [topology.name, master?.host ?? "", String(master?.port), String(topology.sentinel.quorum)];
    await cluster().call(sentinel, "SENTINEL", "MONITOR", ...watch);
  }
  await restartNode(ctx, replica);
  await cluster().eventually("it follows again", (now) =>
    now.nodes.some(({ node, link }) => node === replica && link === "up"),
  );
  await expect(startNode(ctx, replica, true)).rejects.toThrow(`${master?.node} is master and alive`);
});
