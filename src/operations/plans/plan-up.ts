import { isExternalMaster } from "../../cluster/guest.ts";
import type { Address, AuxServiceStatus, NodeProcess } from "../../cluster/snapshot.ts";
import { UsageError, VedetteError } from "../../errors.ts";
import type { AuxServiceChange } from "../../runtimes/companion-host.ts";
import type { NodeRecords } from "../../runtimes/records.ts";
import type { InitialMaster } from "../../runtimes/node-host.ts";
import { findNodeByAddress, type ClusterNode, type NodeId, type Topology } from "../../topology/model.ts";
import { chooseInitialMaster, isInitialMasterRefusal } from "./first-master.ts";
import { planAuxServiceUpdate, createStopStep } from "./plan-down.ts";
import { planSentinelReset } from "./plan-reset.ts";
import type { Step } from "../steps.ts";

/** The facts that `up` looked at before it plans. */
export interface UpPlanInputs {
  processes: NodeProcess[];
  records: NodeRecords;
  /** Nodes whose running configuration differs from the topology's. */
  changed: NodeId[];
  /** The topology's supervision: false leaves the steward alone. */
  steward: boolean;
  force: NodeId | null;
  /** Wall clock ms: names what is kept. */
  now: number;
  /** Nodes that run although the topology no longer names them. */
  droppedNodes: NodeId[];
  /** A server that is adopted, and may be master. */
  externalMaster: Address | null;
  /** Failover is held on request: no Sentinel may forget anything. */
  paused: boolean;
  /** Clients need the way no more in which they came before it was changed. */
  closesLegacyAccess?: boolean;
  auxServices: AuxServiceStatus[];
  auxServiceChanges: AuxServiceChange[];
}

/** How long `up` waits for a cluster to settle before it says what is missing: ms. */
export const SETTLE_TIMEOUT_MS = 60_000;

/**
 * The steps from what is to a running cluster; on a running one, only what is missing or changed.
 *
 * Sentinels come first, for a node starts by asking them. Throws when no master can be chosen without a person.
 */
export function planUp(topology: Topology, inputs: UpPlanInputs): Step[] {
  const initialMaster = requireInitialMaster(topology, inputs);
  const running = new Set(
    inputs.processes.filter((each) => each.state !== "stopped").map((each) => each.node),
  );
  // A node that waits to start has no server yet that could be asked.
  const serving = new Set(
    inputs.processes.filter((each) => each.state === "running").map((each) => each.node),
  );
  const filterStopped = (nodes: readonly ClusterNode[]) => nodes.filter((node) => !running.has(node.id));
  const sentinels = filterStopped(topology.sentinel.nodes);
  // The master first: its replicas then find it at their first attempt; a failed one costs them a second.
  const redis = sortMasterFirst(topology, initialMaster).filter(
    (node) => !running.has(node.id) || node.id === inputs.force,
  );
  const sentinelIds = topology.sentinel.nodes.map(({ id }) => id);
  const nodeIds = [...sentinelIds, ...topology.redis.nodes.map(({ id }) => id)];
  const availableServices = inputs.auxServices
    .filter((each) => each.missing === null)
    .map((each) => each.node);
  const changed = inputs.changed.filter((id) => serving.has(id));
  // A forced master that the Sentinels do not name is started as a replica like any other; then Sentinel is asked to fail over to it. The
  // decision, and the epoch, stay Sentinel's.
  const nodeToPromote =
    inputs.force !== null && !isForcedMasterUncontested(topology, inputs) ? inputs.force : null;
  return [
    { do: "claim-state" },
    // First, so that no node starts with legacy users and the supervisor can finish if this command is killed.
    ...(inputs.closesLegacyAccess === true ? [{ do: "mark-legacy-access-closing" } as const] : []),
    ...planPreserveOtherNodes(inputs),
    ...[...sentinels, ...redis].map((node): Step => ({ do: "prepare", node: node.id, first: initialMaster })),
    ...findNodesToReset(inputs).map((node): Step => ({ do: "forget", node })),
    { do: "want", nodes: [...nodeIds, ...availableServices], up: true },
    ...createStartSteps(sentinels, null),
    ...(inputs.steward ? [{ do: "start-steward" } as const] : []),
    { do: "await", condition: "sentinels-answer", patienceMs: 15_000 },
    { do: "hurry-sentinels" },
    ...createStartSteps(redis, nodeToPromote === null ? inputs.force : null),
    ...inputs.droppedNodes.map((node) => createStopStep(node)),
    ...(changed.length > 0 ? [{ do: "reconfigure", nodes: changed } as const] : []),
    ...(nodeToPromote === null ? [] : [{ do: "promote-only", node: nodeToPromote } as const]),
    // Before the cluster is whole: one that does not become so is what one wants to watch.
    ...planAuxServices(inputs),
    { do: "await", condition: "settled", patienceMs: SETTLE_TIMEOUT_MS },
    { do: "set-periods" },
    { do: "set-down-after" },
    ...(inputs.closesLegacyAccess === true ? [{ do: "end-old-way" } as const] : []),
    // Sentinel's lists only grow: a node that was dropped would count as a candidate, or a voter, for ever.
    ...(inputs.droppedNodes.length > 0 && !inputs.paused ? planSentinelReset(sentinelIds, 0) : []),
    ...(availableServices.length > 0 ? [{ do: "await-companions", deadlineMs: 10_000 } as const] : []),
  ];
}

/** One node, which is meant to be up from then on. A Sentinel starts with its stock periods. */
export function planNodeStart(
  { id, kind }: ClusterNode,
  initialMaster: InitialMaster | null,
  force = false,
): Step[] {
  return [
    { do: "prepare", node: id, first: initialMaster },
    { do: "want", nodes: [id], up: true },
    { do: "start", node: id, force },
    { do: "await-started", node: id },
    ...(kind === "sentinel" ? [{ do: "set-periods" } as const] : []),
  ];
}

/** All others copy a forced master: whoever has chosen the wrong one would have nothing else left. */
export function planPreserveOtherNodes({
  force,
  records,
  now,
}: Pick<UpPlanInputs, "force" | "records" | "now">): Step[] {
  if (force === null) return [];
  return records.redis
    .filter(({ node, hasData }) => node !== force && hasData)
    .map(({ node }) => ({ do: "keep-aside", node, stamp: now }));
}

/** A running companion has to read the topology's changes to it; a missing one is started. */
function planAuxServices({ auxServices, auxServiceChanges }: UpPlanInputs): Step[] {
  if (auxServices.length === 0) return [];
  const stopped = auxServices.filter((each) => each.state === "stopped" && each.missing === null);
  return [
    { do: "prepare-companions" },
    ...auxServiceChanges.flatMap(planAuxServiceUpdate),
    // The steward starts those that are blocked once their port is free.
    ...stopped
      .filter(({ blocked }) => blocked === null)
      .map(({ node }): Step => ({ do: "start-companion", node })),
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
      next: "decide which node has the data that you want to keep, and type `vedette up --force-master NODE`; the other nodes will copy it, and what they hold now is kept beside their data",
    },
  );
}

/** A topology that drops the very master would take it down, and nobody could name another one first. */
function requireMasterInTopology(
  topology: Topology,
  initialMaster: InitialMaster,
  { processes, externalMaster }: UpPlanInputs,
): InitialMaster {
  const { host, port } = initialMaster.master;
  if (
    findNodeByAddress(topology, host, port) !== null ||
    isExternalMaster({ guest: externalMaster }, initialMaster.master)
  )
    return initialMaster;
  const isAnyRunning = processes.some(({ pid }) => pid !== null);
  throw new UsageError(
    `starting cluster ${topology.name}: its master is ${host}:${port}, which is not in vedette.yaml`,
    {
      next: isAnyRunning
        ? "`vedette switchover --to NODE` has one of its nodes take over"
        : "if that node was taken out of vedette.yaml, put it back; or choose another master with `vedette up --force-master NODE`",
    },
  );
}

/** Under force, nodes that remember later failovers than the Sentinels do, or have a damaged start record, would wait forever. */
function findNodesToReset(inputs: UpPlanInputs): NodeId[] {
  if (inputs.force === null) return [];
  const known = inputs.records.sentinels.filter((each) => each.known);
  const epoch = known.length === 0 ? Infinity : Math.max(0, ...known.map((each) => each.epoch));
  return inputs.records.redis
    .filter((each) => each.epoch === null || each.epoch > epoch)
    .map((each) => each.node);
}

function isForcedMasterUncontested(topology: Topology, inputs: UpPlanInputs): boolean {
  const recordedMasters = inputs.records.sentinels.flatMap(({ master }) =>
    master === null ? [] : (findNodeByAddress(topology, master.host, master.port)?.id ?? []),
  );
  return recordedMasters.every((id) => id === inputs.force);
}

function sortMasterFirst(topology: Topology, initialMaster: InitialMaster): ClusterNode[] {
  const isMaster = (node: ClusterNode) =>
    node.host === initialMaster.master.host && node.port === initialMaster.master.port;
  return [...topology.redis.nodes].sort((a, b) => Number(isMaster(b)) - Number(isMaster(a)));
}
