import { listAllNodes, type NodeId, type Topology } from "../../config/topology.ts";
import { isConnectedReplica } from "../cluster-view.ts";
import { listConvergenceIssues } from "../availability/convergence.ts";
import { checkNoReplicaDiverged } from "../failover/divergence.ts";
import { describeFailoverPause } from "../failover/failover-pause.ts";
import { findFailoverBlocker, getRequiredFailoverVotes } from "../failover/failover-readiness.ts";
import type { Snapshot } from "../snapshot.ts";
import { listMissingCopies } from "../checks/standby-checks.ts";

/** Returns the nodes and Sentinels that each name stands for: a node for itself, and a host for those that it runs. */
export function mapStopTargets(topology: Topology, { hostByNode }: Snapshot): Map<string, NodeId[]> {
  const nodes = listAllNodes(topology);
  const targets = new Map(topology.hosts.map(({ name }): [string, NodeId[]] => [name, []]));
  for (const { id, hostName } of nodes) {
    const host = hostName ?? hostByNode?.get(id);
    if (host !== undefined) targets.set(host, [...(targets.get(host) ?? []), id]);
  }
  for (const { id } of nodes) if (!targets.has(id)) targets.set(id, [id]);
  return targets;
}

/**
 * Lists the reasons why these nodes must not go down now. Without one, the others are all in sync, keep accepting writes,
 * and can replace the master. The state of the nodes themselves does not matter, unless one of them is the master.
 */
export function listStopBlockers(topology: Topology, snapshot: Snapshot, ids: readonly NodeId[]): string[] {
  const { master, operation, pause, observedAt } = snapshot;
  const isKept = ({ node }: { node: NodeId | null }) => !ids.includes(node ?? "");
  const rest = { nodes: snapshot.nodes.filter(isKept), sentinels: snapshot.sentinels.filter(isKept) };
  const pending = [
    ...(operation === null ? [] : [`\`${operation.name}\` is in progress`]),
    ...(snapshot.standby === undefined
      ? listConvergenceIssues(topology, { ...snapshot, excludedNodes: new Set(ids) })
      : listMissingCopies(snapshot.standby, rest.nodes, observedAt)),
    ...rest.nodes
      .filter(({ persistence }) => persistence?.firstAofPending === true)
      .map(({ node }) => `${node} has not written its data to disk yet`),
  ];
  if (master === null || pending.length > 0) return pending;

  const losesMaster = !isKept(master);
  const needed = getRequiredFailoverVotes(topology, snapshot.sentinels);
  const voters = rest.sentinels.filter(({ up, tilt }) => up && !tilt).length;
  const minReplicas = snapshot.nodes.find(({ node }) => node === master.node)?.minReplicas?.toWrite ?? 0;
  const replicas = rest.nodes.filter(isConnectedReplica).length - Number(losesMaster);
  const failoverBlocker = () =>
    pause === null
      ? findFailoverBlocker(topology, rest, master.node)
      : describeFailoverPause(pause, observedAt);
  return [
    voters < needed
      ? `only ${voters} of ${snapshot.sentinels.length} Sentinels could vote, but a failover requires ${needed}`
      : losesMaster && failoverBlocker(),
    minReplicas > 0 &&
      replicas < minReplicas &&
      `the master would have fewer replicas than min-replicas-to-write (${minReplicas}), and refuse writes`,
    checkNoReplicaDiverged({ ...snapshot, ...rest })?.reason,
  ].filter((blocker) => typeof blocker === "string");
}
