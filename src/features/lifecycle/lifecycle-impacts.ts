import { checkPreconditions } from "../../cluster/preconditions/check-preconditions.ts";
import {
  isConnectedReplica,
  findReachableMaster,
  createSnapshotWithTopology,
} from "../../cluster/cluster-view.ts";
import { selectSwitchoverTarget } from "../../cluster/failover/failover-candidates.ts";
import { describeMasterStopImpact, findFailoverBlocker } from "../../cluster/failover/failover-readiness.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { isProxyServiceId } from "../../config/settings/proxy-settings.ts";
import { isPersistenceDisabled, type NodeId, type Topology } from "../../config/topology.ts";
import {
  createDestructiveImpact,
  createDisruptiveImpact,
  type Impact,
  type OperationPreview,
} from "../../engine/operation.ts";
import type { Step } from "../../engine/steps.ts";
import { listSwitchoverImpacts } from "../failover/switchover/switchover.ts";
import type { RestartPlan } from "./plan-restart.ts";

/**
 * Returns true if the Sentinels or the node itself report it as master. Right after a promotion, or while
 * Sentinels restart, no majority reports it.
 */
export function isActingMaster({ master, nodes }: Snapshot, id: NodeId): boolean {
  return master?.node === id || nodes.some(({ node, role }) => node === id && role === "master");
}

/** Lists the impacts of stopping a data node or a Sentinel. A node that is already stopped has none. */
export function listStopImpacts(topology: Topology, snapshot: Snapshot, id: NodeId): Impact[] {
  if (isStopped(snapshot, id)) return [];
  const disconnect = createDisruptiveImpact("connections", `the clients of ${id} are disconnected`);
  const dataLoss = listDataLossImpacts(topology, snapshot, id);
  if (!isActingMaster(snapshot, id))
    return [disconnect, ...dataLoss, ...listRedundancyImpacts(topology, snapshot, id)];
  const outage =
    snapshot.master?.node === id
      ? `the master ${id} stops, and ${describeMasterStopImpact(topology, snapshot, id)}`
      : `writes to ${id}, which has the master role, will fail`;
  return [createDestructiveImpact("writes", outage), disconnect, ...dataLoss];
}

/**
 * Describes a restart plan. The impacts do not depend on the order of the replicas, which changes under write
 * load.
 * @param slowStart the result of `getLongDataLoadWarning` for the master
 */
export function previewRestart(
  topology: Topology,
  snapshot: Snapshot,
  { strategy, order, switchoverFrom, asMaster }: RestartPlan,
  slowStart: string | null,
): OperationPreview {
  if (strategy === "start") return { steps: ["start the cluster, which is not running"], impacts: [] };
  const running = order.filter((id) => !isStopped(snapshot, id));
  const clients = order.length === 1 ? `the clients of ${order[0]}` : "the clients of each node";
  const impacts =
    running.length === 0
      ? []
      : [createDisruptiveImpact("connections", `${clients} are disconnected when it restarts`)];
  if (strategy === "all-at-once" || asMaster === true) {
    const master = snapshot.master?.node ?? null;
    const outage =
      asMaster === true
        ? describeMasterRestart(topology, snapshot)
        : "clients cannot read or write for several seconds";
    impacts.push(createDestructiveImpact("writes", outage));
    if (slowStart !== null) impacts.push(createDestructiveImpact("writes", slowStart));
    if (master !== null) impacts.push(...listDataLossImpacts(topology, snapshot, master));
    return { steps: [`stop ${order.join(", ")}`, `start ${order.join(", ")}`], impacts };
  }
  const steps: string[] = [];
  for (const id of order) {
    if (id === switchoverFrom) {
      steps.push(`switch over from the master ${id} to the best eligible replica`);
      impacts.push(...listSwitchoverImpacts(topology, id, "a replica"));
    }
    steps.push(`restart ${id} and wait until it has rejoined the cluster`);
    // The master restarts as a replica, so it has the same impact as the replica that replaces it.
    const stopped =
      id === switchoverFrom ? selectSwitchoverTarget(createSnapshotWithTopology(topology, snapshot)) : id;
    if (stopped === null || !running.includes(id)) continue;
    impacts.push(
      ...listDataLossImpacts(topology, snapshot, stopped),
      ...listRedundancyImpacts(topology, snapshot, stopped),
    );
  }
  return { steps, impacts: [...new Map(impacts.map((impact) => [impact.text, impact])).values()] };
}

function describeMasterRestart(topology: Topology, snapshot: Snapshot): string {
  const refusal = checkPreconditions(topology, snapshot, {
    operation: "switchover",
    to: null,
    lastMoveAt: null,
  });
  const cause = refusal === null ? "" : `, because a switchover is not possible: ${refusal.reason}`;
  return `clients cannot write until the master has restarted${cause}`;
}

/** Lists the impacts of the steps of `up` or `start`. Starting a stopped process has none. */
export function listStartupImpacts(steps: readonly Step[], forcedMaster: NodeId | null): Impact[] {
  const isAuxService = (id: NodeId) =>
    steps.some((step) => step.do === "start-aux-service" && step.node === id);
  const impacts = steps.flatMap((step): Impact[] => {
    if (step.do === "stop" && (isProxyServiceId(step.node) || !isAuxService(step.node)))
      return [createDisruptiveImpact("connections", `the clients of ${step.node} are disconnected`)];
    if (step.do === "reconfigure") {
      const text = `the changes in vedette.yaml take effect on ${step.nodes.join(", ")} without a restart`;
      return [createDisruptiveImpact("configuration", text)];
    }
    return [];
  });
  if (forcedMaster === null) return impacts;
  const overwrite = `the other nodes resync from ${forcedMaster} and no longer serve their current data`;
  return [createDestructiveImpact("data", overwrite), ...impacts];
}

function isStopped({ nodes, sentinels }: Snapshot, id: NodeId): boolean {
  const isReplying =
    nodes.some(({ node, state }) => node === id && state !== "down") ||
    sentinels.some(({ node, up }) => node === id && up);
  return !isReplying && [...nodes, ...sentinels].some(({ node, pid }) => node === id && pid === null);
}

/** Lists the data that stopping a node can lose. A replica of a reachable master loses none: it resyncs. */
function listDataLossImpacts(topology: Topology, snapshot: Snapshot, id: NodeId): Impact[] {
  const config = topology.redis.nodes.find((node) => node.id === id);
  const isMaster = isActingMaster(snapshot, id);
  if (config === undefined || (!isMaster && findReachableMaster(snapshot) !== undefined)) return [];
  if (isPersistenceDisabled(config))
    return [createDestructiveImpact("data", `persistence is disabled, so ${id} loses its copy of the data`)];
  const text = "if a replica is promoted, the writes that have not reached it are lost";
  return isMaster ? [createDestructiveImpact("data", text)] : [];
}

/** Lists what the rest of the cluster cannot do while this replica or Sentinel is down. */
function listRedundancyImpacts(topology: Topology, snapshot: Snapshot, id: NodeId): Impact[] {
  const master = snapshot.nodes.find(({ node }) => node === snapshot.master?.node);
  if (master === undefined)
    return [
      createDisruptiveImpact("failover", "no master is known, and the cluster may need this node to recover"),
    ];
  const impacts: Impact[] = [];
  const nodes = snapshot.nodes.filter(({ node }) => node !== id);
  const sentinels = snapshot.sentinels.map((each) => (each.node === id ? { ...each, up: false } : each));
  const blocker = findFailoverBlocker(topology, { nodes, sentinels }, master.node);
  if (blocker !== null)
    impacts.push(
      createDisruptiveImpact("failover", `a failover is not possible while the node is down: ${blocker}`),
    );
  if (!sentinels.some(({ up }) => up))
    impacts.push(
      createDestructiveImpact("writes", "no Sentinel remains, so new clients cannot discover the master"),
    );
  const needed = topology.redis.nodes.find((node) => node.id === master.node)?.minReplicas.toWrite ?? 0;
  const isConnected = snapshot.nodes.some((status) => status.node === id && isConnectedReplica(status));
  if (isConnected && needed > 0 && (master.connectedReplicas ?? 0) <= needed) {
    const text = `the master rejects writes while the node is down, because min-replicas-to-write is ${needed}`;
    impacts.push(createDestructiveImpact("writes", text));
  }
  return impacts;
}
