import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeRecords } from "../../runtimes/records.ts";
import type { RestoreRecord } from "../../runtimes/restore-record.ts";
import type { NodeId, RedisNode, Topology } from "../../topology/model.ts";
import type { Step } from "../steps.ts";
import { planRdbInstallFiles } from "./data-files.ts";
import { findHighestEpoch } from "./first-master.ts";
import { planDown } from "./plan-down.ts";

/** A replica copies all data: it may take as long as something moves. ms */
const SYNC_STALL_TIMEOUT_MS = 120_000;

/** The node that gets the data: who was asked for, else the master, else who was it last, else the first one. */
export function selectRestoreTarget(
  topology: Topology,
  snapshot: Snapshot,
  records: NodeRecords,
  requested: NodeId | null,
): RedisNode {
  const findById = (id: NodeId | null | undefined) => topology.redis.nodes.find((each) => each.id === id);
  return (
    findById(requested) ??
    findById(snapshot.master?.node) ??
    findById(records.positions?.master) ??
    topology.redis.nodes[0]
  );
}

/** Above every epoch that anybody has written down: a Sentinel that comes back from somewhere is overruled then. */
export function computeRestoreEpoch(snapshot: Snapshot, records: NodeRecords): number {
  return Math.max(snapshot.epoch ?? 0, findHighestEpoch(records)) + 1;
}

/** Everything down, and what each node holds out of its sight. `droppedNodes`: nodes that the topology has dropped. */
export function planMoveDataAside(
  topology: Topology,
  snapshot: Snapshot,
  droppedNodes: NodeId[],
  stamp: number,
): Step[] {
  return [
    { do: "claim-state" },
    ...planStopNodes(topology, snapshot, droppedNodes),
    ...topology.redis.nodes.map(({ id }): Step => ({ do: "set-aside", node: id, stamp })),
  ];
}

/** The data in the place of the one node; no other has any, so that each of them copies it. */
export function planInstallRestoredData(
  topology: Topology,
  node: RedisNode,
  { version, rdb }: { version: string | null; rdb: string },
  { epoch, stamp }: Pick<RestoreRecord, "epoch" | "stamp">,
): Step[] {
  return [
    // The leftovers of an installation that was cut short; nothing otherwise.
    { do: "set-aside", node: node.id, stamp },
    { do: "install-data", node: node.id, files: planRdbInstallFiles(node, version, rdb) },
    ...planSetInitialMaster(topology, node, epoch),
  ];
}

/** The old data in its place again. While it was still being moved aside, what lies there is the rest of it. */
export function planRestoreRollback(
  topology: Topology,
  snapshot: Snapshot,
  droppedNodes: NodeId[],
  { stamp, phase }: Pick<RestoreRecord, "stamp" | "phase">,
  { master, epoch }: { master: RedisNode; epoch: number },
): Step[] {
  return [
    ...planStopNodes(topology, snapshot, droppedNodes),
    ...topology.redis.nodes.map(({ id }): Step => ({
      do: "take-back",
      node: id,
      stamp,
      merge: phase === "aside",
    })),
    ...planSetInitialMaster(topology, master, epoch),
  ];
}

/** The companions that watch the cluster go on, so that they tell of the time in between. */
function planStopNodes(topology: Topology, snapshot: Snapshot, droppedNodes: NodeId[]): Step[] {
  return planDown(topology, { ...snapshot, companions: [] }, droppedNodes, false);
}

/** Roles and epochs that were written down before tell of a history that is over. */
function planSetInitialMaster(
  { redis, sentinel }: Topology,
  { host, port }: RedisNode,
  epoch: number,
): Step[] {
  const initialMaster = { master: { host, port }, epoch };
  return [...redis.nodes, ...sentinel.nodes].map(({ id }): Step => ({
    do: "appoint",
    node: id,
    first: initialMaster,
  }));
}

/**
 * The steps of an `up` with so many replicas started at a time, each waited for until it has its master's data; null leaves
 * them as they are. Until its turn a node is not meant to be up: the steward would start it.
 */
export function batchReplicaStarts(
  steps: readonly Step[],
  replicas: readonly NodeId[],
  batchSize: number | null,
): Step[] {
  if (batchSize === null) return [...steps];
  const isBatched = (id: NodeId) => replicas.includes(id);
  const lastStartIndex = steps.findLastIndex((step) => step.do === "start" && !isBatched(step.node));
  const batchSteps: Step[] = [];
  for (let offset = 0; offset < replicas.length; offset += batchSize) {
    const nodes = replicas.slice(offset, offset + batchSize);
    batchSteps.push(
      { do: "want", nodes, up: true },
      ...nodes.map((node): Step => ({ do: "start", node, force: false })),
      ...nodes.map((node): Step => ({ do: "await-synced", node, patienceMs: SYNC_STALL_TIMEOUT_MS })),
    );
  }
  return steps.flatMap((step, index): Step[] => {
    if (step.do === "start" && isBatched(step.node)) return [];
    if (step.do === "want") return [{ ...step, nodes: step.nodes.filter((id) => !isBatched(id)) }];
    return index === lastStartIndex ? [step, ...batchSteps] : [step];
  });
}
