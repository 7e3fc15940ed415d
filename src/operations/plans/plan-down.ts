import type { Snapshot } from "../../cluster/snapshot.ts";
import { isPersistenceDisabled, type NodeId, type Topology } from "../../topology/model.ts";
import type { AuxServiceChange } from "../../runtimes/companion-host.ts";
import { listAuxServices } from "../../topology/companions.ts";
import { PROXY_ID } from "../../topology/proxy.ts";
import type { Step } from "../steps.ts";
import type { NodeRecords } from "../../runtimes/records.ts";
import type { StopMode } from "../../runtimes/node-host.ts";
import { createRefusalError } from "../../errors.ts";

/** A node may take this long to save and end before it is killed: ms. */
export const NODE_STOP_TIMEOUT_MS = 60_000;

export function createStopStep(node: NodeId, mode: StopMode = "graceful"): Step {
  return { do: "stop", node, mode, deadlineMs: NODE_STOP_TIMEOUT_MS };
}

/**
 * The steps from a running cluster to none, with all data kept.
 *
 * Sentinels go first: while they watch, the end of the master would look like a failure and they would fail over
 * in the middle of its save. Then the master, while its replicas are still there: Redis waits at SHUTDOWN until
 * they have everything (shutdown-timeout), so they hold the same data. `droppedNodes` are nodes that run although the
 * topology has dropped them.
 */
export function planDown(
  topology: Topology,
  snapshot: Snapshot,
  droppedNodes: NodeId[],
  force: boolean,
): Step[] {
  const stop = (node: NodeId) => createStopStep(node, force ? "kill" : "graceful");
  const running = new Set(
    [...snapshot.nodes, ...snapshot.sentinels].filter((each) => each.pid !== null).map((each) => each.node),
  );
  const masters = snapshot.nodes.filter((each) => each.role === "master").map((each) => each.node);
  const redis = [...topology.redis.nodes]
    .sort((a, b) => Number(masters.includes(b.id)) - Number(masters.includes(a.id)))
    .filter((node) => running.has(node.id));
  const sentinels = topology.sentinel.nodes.filter((node) => running.has(node.id));
  const allMembers = [...topology.sentinel.nodes, ...topology.redis.nodes, ...listAuxServices(topology)];
  return [
    { do: "want", nodes: allMembers.map(({ id }) => id), up: false },
    { do: "stop-steward", deadlineMs: 10_000 },
    // First, so that nobody is told of a failure.
    ...snapshot.companions.filter(({ pid }) => pid !== null).map(({ node }) => stop(node)),
    ...sentinels.map((node) => stop(node.id)),
    ...droppedNodes.map(stop),
    ...redis.flatMap(({ id }) => [...(force ? [] : planBeforeStop(snapshot, id)), stop(id)]),
  ];
}

/**
 * The steps that a node takes before it is told to end, so that it loses nothing and is not down for longer than it must. A node that cannot
 * be asked does nothing: `assertKept` has made sure that nothing depends on it.
 */
export function planBeforeStop({ nodes }: Snapshot, id: NodeId): Step[] {
  const isUp = nodes.some(({ node, state }) => node === id && state === "up");
  return isUp ? [{ do: "keep-data", node: id }] : [];
}

/** The steps that make a running companion take what the topology has changed of it. */
export function planAuxServiceUpdate({ id, how }: AuxServiceChange): Step[] {
  return how === "reload" ? [{ do: "reload-companion", node: id }] : planAuxServiceRestart(id);
}

/** The steps that restart a companion of the cluster. Whoever is connected through the proxy stays where he is until the next one leads there. */
export function planAuxServiceRestart(node: NodeId): Step[] {
  return [
    ...(node === PROXY_ID ? [{ do: "retire-proxy" } as const] : []),
    createStopStep(node),
    { do: "start-companion", node },
  ];
}

/** The data left on disk of all that was in memory, as the end of a sentence. */
export function describeRetainedData(topology: Topology, steps: readonly Step[]): string {
  const killed = topology.redis.nodes.filter(({ id }) =>
    steps.some((step) => step.do === "stop" && step.node === id && step.mode === "kill"),
  );
  // Data written to the append-only file stays with the kernel when the process is killed.
  if (killed.length === 0 || killed.some(({ appendOnly }) => appendOnly)) return "all data is kept";
  return killed.every(isPersistenceDisabled)
    ? "nothing was on disk, and all keys are gone"
    : "kept is what the last save has, and later writes are gone";
}

/**
 * Refuses to stop a cluster of which nothing would come back: somebody has deleted the files of every node while they run. An
 * append-only file that is unlinked goes on being written, and no server complains.
 *
 * @throws VedetteError with the way to have files again
 */
export function assertDataFilesExist(
  { name, redis }: Topology,
  { nodes }: Snapshot,
  records: NodeRecords,
): void {
  const hasKeys = nodes.some(({ keys }) => Object.values(keys ?? {}).some((count) => count > 0));
  const hasFiles = records.redis.some(({ hasData }) => hasData);
  if (!hasKeys || hasFiles || !redis.nodes.every(({ appendOnly }) => appendOnly)) return;
  throw createRefusalError(
    `stopping cluster ${name}: the files of every node are gone, and its data is in memory alone`,
    "vedette doctor says how each node gets its files again; vedette down --force stops it without its data",
  );
}
