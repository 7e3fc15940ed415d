import { isExternalMaster } from "../../cluster/status/external-master.ts";
import type { Address, AuxServiceStatus, NodeProcess } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../base/errors.ts";
import { advise, CONFIG_FILE, vedette } from "../../base/remedy.ts";
import type { PendingAuxServiceChange } from "../../runtimes/interface/aux-service-host.ts";
import type { ClusterOnDiskState } from "../../runtimes/interface/node-records.ts";
import type { InitialMaster } from "../../runtimes/interface/node-host.ts";
import { findNodeByAddress, type ClusterNode, type NodeId, type Topology } from "../../config/topology.ts";
import { chooseInitialMaster, isInitialMasterRefusal } from "./initial-master.ts";
import { planSentinelReset } from "../failover/plan-sentinel-reset.ts";
import type { Step } from "../../engine/steps.ts";
import { planAuxServiceUpdate, createStopStep, SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";

/** The observed state from which `up` computes its plan. */
export interface UpPlanInputs {
  processes: NodeProcess[];
  records: ClusterOnDiskState;
  /** Nodes whose running configuration differs from the topology's. */
  changed: NodeId[];
  /** Those of `changed` that have yet to enable or disable their AOF. */
  aofChanged?: NodeId[];
  /** Whether the topology enables the supervisor. If false, the plan does not start it. */
  supervisor: boolean;
  force: NodeId | null;
  /** The master, if another node may be forced because its files are not those of the last `down`. */
  masterWithReplacedFiles?: NodeId | null;
  /** The current time (Unix ms), used to name preserved data. */
  now: number;
  /** Nodes that are still running but have been removed from the topology. */
  droppedNodes: NodeId[];
  /** The external server that is being adopted, which may be the current master. */
  externalMaster: Address | null;
  /** Whether automatic failover is paused. Sentinels must not be reset during a pause. */
  paused: boolean;
  /** Whether a Sentinel still counts a removed host, which may cost it the quorum until it is reset. */
  hasStaleEntries?: boolean;
  auxServices: AuxServiceStatus[];
  auxServiceChanges: PendingAuxServiceChange[];
}

/**
 * Plans the steps from the current state to a running cluster. On a running cluster, it plans only what is
 * missing or has changed. It plans nothing for a node whose state is unknown.
 *
 * The Sentinels start first, because a node queries them at startup.
 * @throws {VedetteError} if the master cannot be chosen without an operator
 */
export function planUp(topology: Topology, inputs: UpPlanInputs): Step[] {
  const initialMaster = requireInitialMaster(topology, inputs);
  const running = new Set(
    inputs.processes.filter((each) => each.state !== "stopped").map((each) => each.node),
  );
  // A node that is waiting to start has no server to query yet.
  const serving = new Set(
    inputs.processes.filter((each) => each.state === "running").map((each) => each.node),
  );
  const filterStopped = (nodes: readonly ClusterNode[]) => nodes.filter((node) => !running.has(node.id));
  const sentinels = filterStopped(topology.sentinel.nodes);
  // Start the master first, so that the replicas connect on their first attempt. A failed attempt costs them
  // a second.
  const redis = sortMasterFirst(topology, initialMaster).filter(
    (node) => !running.has(node.id) || node.id === inputs.force,
  );
  const sentinelIds = topology.sentinel.nodes.map(({ id }) => id);
  const unknown = new Set(
    inputs.processes.filter((each) => each.state === "unknown").map((each) => each.node),
  );
  const nodeIds = [...sentinelIds, ...topology.redis.nodes.map(({ id }) => id)].filter(
    (id) => !unknown.has(id),
  );
  const availableServices = inputs.auxServices
    .filter((each) => each.unavailableReason === null)
    .map((each) => each.node);
  const deferred = selectDeferredServices(inputs);
  const isEarly = (id: NodeId) => !deferred.includes(id);
  const { aofChanged = [] } = inputs;
  const changed = sortForAofChange(topology, initialMaster, inputs).filter((id) => serving.has(id));
  // These nodes start with their old setting, and can change it only once they have their data.
  const changedAfterStart = sortForAofChange(topology, initialMaster, {
    changed: aofChanged,
    aofChanged,
  }).filter((id) => !serving.has(id));
  // A forced master that the Sentinels do not report starts as a normal replica, and Sentinel is then asked
  // to fail over to it. Sentinel thus remains in control of the decision and the epoch.
  const nodeToPromote =
    inputs.force !== null && !isForcedMasterUncontested(topology, inputs) ? inputs.force : null;
  // A shutdown stops the Sentinels first, so these nodes may have been prepared for a stop that never followed.
  const survivors =
    sentinels.length === sentinelIds.length ? topology.redis.nodes.filter(({ id }) => serving.has(id)) : [];
  return [
    { do: "bind-state-dir" },
    ...survivors.map(({ id }): Step => ({ do: "restore-save-points", node: id })),
    ...planPreserveOtherNodesData(inputs),
    ...[...sentinels, ...redis].map((node): Step => ({ do: "prepare", node: node.id, initialMaster })),
    ...findNodesToReset(inputs).map((node): Step => ({ do: "reset-role", node })),
    { do: "set-desired-state", nodes: [...nodeIds, ...availableServices.filter(isEarly)], up: true },
    ...createStartSteps(sentinels, null),
    // The supervisor takes over if a later step fails. The data nodes must run even if it cannot start.
    ...(inputs.supervisor ? [{ do: "start-supervisor", isOptional: true } as const] : []),
    { do: "await", condition: "sentinels-reachable", stallTimeoutMs: 15_000 },
    { do: "shorten-info-period" },
    ...createStartSteps(redis, nodeToPromote === null ? inputs.force : null),
    ...(inputs.supervisor ? [{ do: "await-supervisor" } as const] : []),
    ...inputs.droppedNodes.map((node) => createStopStep(node)),
    ...(changed.length > 0 ? [{ do: "reconfigure", nodes: changed } as const] : []),
    ...(nodeToPromote === null ? [] : [{ do: "force-promotion", node: nodeToPromote } as const]),
    // Start monitoring before waiting for the cluster: it is most useful if the cluster never becomes
    // healthy.
    ...planAuxServices(inputs).filter((step) => step.do !== "start-aux-service" || isEarly(step.node)),
    {
      do: "await",
      condition: inputs.hasStaleEntries === true ? "rediscovered" : "settled",
      stallTimeoutMs: SETTLE_TIMEOUT_MS,
    },
    ...(deferred.length > 0 ? [{ do: "set-desired-state", nodes: deferred, up: true } as const] : []),
    ...deferred.map((node): Step => ({ do: "start-aux-service", node })),
    ...(changedAfterStart.length > 0 ? [{ do: "reconfigure", nodes: changedAfterStart } as const] : []),
    { do: "set-periods" },
    { do: "set-down-after" },
    // Sentinel never forgets a node on its own, so a removed node would count as a candidate or voter
    // forever. On plain hosts, `removeStaleSentinelEntries` does this afterward.
    ...(inputs.droppedNodes.length > 0 &&
    !inputs.paused &&
    !RUNTIME_TRAITS[topology.runtime].removesNodesBeforeUp
      ? planSentinelReset(sentinelIds, 0)
      : []),
    ...(availableServices.length > 0 ? [{ do: "await-aux-services", timeoutMs: 10_000 } as const] : []),
  ];
}

/**
 * Plans starting one node and marking it as desired. A Sentinel starts with its default polling periods,
 * which are then set.
 */
export function planNodeStart(
  { id, kind }: ClusterNode,
  initialMaster: InitialMaster | null,
  force = false,
): Step[] {
  return [
    { do: "prepare", node: id, initialMaster },
    { do: "set-desired-state", nodes: [id], up: true },
    { do: "start", node: id, force },
    { do: "await-started", node: id },
    ...(kind === "sentinel" ? [{ do: "set-periods" } as const] : []),
  ];
}

/**
 * Plans preserving the data of all nodes except a forced master. They will resync from it, so a wrong choice
 * would otherwise destroy the only good data. A master with replaced files gives them up, or it would start with them, and
 * the forced node would resync from it before its promotion.
 */
export function planPreserveOtherNodesData({
  force,
  records,
  now,
  masterWithReplacedFiles,
}: Pick<UpPlanInputs, "force" | "records" | "now" | "masterWithReplacedFiles">): Step[] {
  if (force === null) return [];
  return records.redis
    .filter(({ node, hasData }) => node !== force && hasData)
    .map(({ node }) => ({
      do: node === masterWithReplacedFiles ? "set-aside" : "link-aside",
      node,
      stamp: now,
    }));
}

/**
 * Returns the services that start only once the cluster has settled. A new master can reject writes until its first replica
 * has synchronized, and Prometheus would page for that.
 */
function selectDeferredServices({ records, auxServices }: UpPlanInputs): NodeId[] {
  if (records.redis.some(({ hasConfig }) => hasConfig)) return [];
  return auxServices
    .filter(({ kind, state }) => kind === "prometheus" && state === "stopped")
    .filter(({ unavailableReason, portConflict }) => unavailableReason === null && portConflict === null)
    .map(({ node }) => node);
}

/** Plans applying configuration changes to running auxiliary services and starting the stopped ones. */
function planAuxServices({ auxServices, auxServiceChanges }: UpPlanInputs): Step[] {
  if (auxServices.length === 0) return [];
  const stopped = auxServices.filter((each) => each.state === "stopped" && each.unavailableReason === null);
  return [
    { do: "prepare-aux-services" },
    ...auxServiceChanges.flatMap(planAuxServiceUpdate),
    // The supervisor starts a blocked service once its port is free.
    ...stopped
      .filter(({ portConflict }) => portConflict === null)
      .map(({ node }): Step => ({ do: "start-aux-service", node })),
  ];
}

function createStartSteps(nodes: readonly ClusterNode[], force: NodeId | null): Step[] {
  return nodes.map((node) => ({ do: "start", node: node.id, force: node.id === force }));
}

function requireInitialMaster(topology: Topology, inputs: UpPlanInputs): InitialMaster {
  const chosen = chooseInitialMaster(topology, inputs.records, inputs.force);
  if (!isInitialMasterRefusal(chosen)) return requireMasterInTopology(topology, chosen, inputs);
  throw new VedetteError(
    `choosing the master of ${topology.name}: ${chosen.reason}\n${chosen.evidence.map((line) => `  ${line}`).join("\n")}`,
    {
      next: advise`run ${vedette`up --force-master NODE`} with the node whose data you want to keep; the other nodes will resync from it, and a copy of their current data is kept next to their data files`,
    },
  );
}

/**
 * Throws if the master has been removed from the topology. Applying such a topology would stop the master
 * before another one could be chosen.
 */
function requireMasterInTopology(
  topology: Topology,
  initialMaster: InitialMaster,
  { processes, externalMaster }: UpPlanInputs,
): InitialMaster {
  const { host, port } = initialMaster.master;
  if (
    findNodeByAddress(topology, host, port) !== null ||
    isExternalMaster({ externalMaster }, initialMaster.master)
  )
    return initialMaster;
  const isAnyRunning = processes.some(({ pid }) => pid !== null);
  throw new UsageError(
    `starting cluster ${topology.name}: its master is ${host}:${port}, which is not in vedette.yaml`,
    {
      next: isAnyRunning
        ? advise`run ${vedette`switchover --to NODE`} to promote a node that is in ${CONFIG_FILE}`
        : advise`if that node was removed from ${CONFIG_FILE}, add it again; or choose another master with ${vedette`up --force-master NODE`}`,
    },
  );
}

/**
 * Lists the nodes whose start record must be reset when a master is forced. A node with a later epoch than
 * the Sentinels, a damaged start record or a missing data directory would otherwise wait forever.
 */
function findNodesToReset(inputs: UpPlanInputs): NodeId[] {
  if (inputs.force === null) return [];
  const known = inputs.records.sentinels.filter((each) => each.hasConfig);
  const epoch = known.length === 0 ? Infinity : Math.max(0, ...known.map((each) => each.epoch));
  return inputs.records.redis
    .filter((each) => each.epoch === null || each.epoch > epoch || each.isDataDirMissing === true)
    .map((each) => each.node);
}

function isForcedMasterUncontested(topology: Topology, inputs: UpPlanInputs): boolean {
  const recordedMasters = inputs.records.sentinels.flatMap(({ master }) =>
    master === null ? [] : (findNodeByAddress(topology, master.host, master.port)?.id ?? []),
  );
  return recordedMasters.every((id) => id === inputs.force);
}

/**
 * Orders the changed nodes so that the master enables its AOF first, or disables it last. After a crash in between, it
 * then has files that it can start from.
 */
function sortForAofChange(
  topology: Topology,
  { master: { host, port } }: InitialMaster,
  { changed, aofChanged = [] }: Pick<UpPlanInputs, "changed" | "aofChanged">,
): NodeId[] {
  const master = topology.redis.nodes.find((node) => node.host === host && node.port === port);
  if (master === undefined || !aofChanged.includes(master.id)) return changed;
  const others = changed.filter((id) => id !== master.id);
  return master.appendOnly ? [master.id, ...others] : [...others, master.id];
}

function sortMasterFirst(topology: Topology, initialMaster: InitialMaster): ClusterNode[] {
  const isMaster = (node: ClusterNode) =>
    node.host === initialMaster.master.host && node.port === initialMaster.master.port;
  return [...topology.redis.nodes].sort((a, b) => Number(isMaster(b)) - Number(isMaster(a)));
}
