import { assembleSnapshot } from "../../src/cluster/assemble-snapshot.ts";
import { buildRedisStatus } from "../../src/cluster/redis-status.ts";
import { buildSentinelStatus } from "../../src/cluster/sentinel-status.ts";
import type { NodeProcess, Snapshot } from "../../src/cluster/snapshot.ts";
import { listAllNodes, mapNodes, type ClusterNode, type Topology } from "../../src/config/topology.ts";
import { RedisError } from "../../src/redis/redis-error.ts";
import { createClusterBuilder, FIXTURE_NOW } from "./cluster-builder.ts";
import { parseTestTopology } from "./topology-text.ts";

/**
 * - `lost`: nothing on the host replies.
 * - `refusing`: all its units are stopped, including the agent's.
 * - `agent-down`: only the agent does not reply.
 * - `units-stopped`: only the agent runs.
 */
export type HostFault = "lost" | "refusing" | "agent-down" | "units-stopped";

const HOST_NAMES = ["a", "b", "c"] as const;

/** Returns a cluster on the hosts `a`, `b` and `c`, whose master is on `a`. Hosts without a fault are healthy. */
export function buildHostsSnapshot(faults: Partial<Record<string, HostFault>> = {}): {
  topology: Topology;
  snapshot: Snapshot;
} {
  const builder = createClusterBuilder().master("redis-a").replica("redis-b").replica("redis-c");
  for (const name of HOST_NAMES) builder.sentinel(`redis-sentinel-${name}`);
  const { hosts } = parseTestTopology("hosts: [a, b, c]").topology;
  const topology = mapNodes({ ...builder.topology, runtime: "hosts", hosts, localHost: "a" }, (node) => ({
    ...node,
    hostName: node.id.slice(-1),
  }));
  const healthy = builder.snapshot;
  const getFault = ({ hostName = "" }: ClusterNode) => faults[hostName];
  const getProcess = (node: ClusterNode) => createProcess(node, getFault(node));
  const isUp = (node: ClusterNode) => getFault(node) === undefined || getFault(node) === "agent-down";
  const getReply = (node: ClusterNode) => ({
    error: new RedisError(
      getFault(node) === "lost" ? "timeout" : "refused",
      `querying ${node.id}`,
      "no reply",
    ),
  });
  const nodes = topology.redis.nodes.map(
    (node, index) =>
      (isUp(node) && healthy.nodes[index]) || buildRedisStatus(node, getProcess(node), getReply(node)),
  );
  const sentinels = topology.sentinel.nodes.map(
    (node, index) =>
      (isUp(node) && healthy.sentinels[index]) ||
      buildSentinelStatus(topology, node, getProcess(node), getReply(node)),
  );
  const perHost = HOST_NAMES.flatMap((hostName) => {
    const stopped = { running: false, pid: null, startedAt: null, isUnitStopped: true, hostName };
    if (faults[hostName] === "units-stopped") return stopped;
    return faults[hostName] === undefined ? { ...healthy.supervisor, hostName } : [];
  });
  const facts = {
    ...healthy,
    processes: listAllNodes(topology).map(getProcess),
    supervisor: { ...healthy.supervisor, perHost },
  };
  return {
    topology,
    snapshot: assembleSnapshot(topology, facts, { nodes, sentinels, observedAt: FIXTURE_NOW }),
  };
}

function createProcess({ id, hostName = "" }: ClusterNode, fault: HostFault | undefined): NodeProcess {
  const common = { node: id, hostName, pid: null, startedAt: null, shouldRun: true, isInBackoff: false };
  if (fault === undefined) return { ...common, state: "running", pid: 100, reason: null };
  if (fault !== "units-stopped") return { ...common, state: "unknown", reason: "no reply from its agent" };
  return {
    ...common,
    state: "stopped",
    reason: "its systemd unit was stopped",
    shouldRun: false,
    isUnitStopped: true,
  };
}
