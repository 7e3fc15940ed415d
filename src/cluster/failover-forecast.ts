import prettyBytes from "pretty-bytes";
import { selectFailoverCandidate } from "./failover-candidates.ts";
import { describeFailoverPause } from "./failover-pause.ts";
import { findFailoverBlocker } from "./failover-readiness.ts";
import type { Snapshot } from "./snapshot.ts";
import { createSnapshotWithTopology } from "./cluster-view.ts";
import type { NodeId, Topology } from "../config/topology.ts";

/**
 * Returns a sentence that says which replica would take over if the master failed now, how soon, and how far
 * it lags.
 */
export function describeFailoverForecast(topology: Topology, snapshot: Snapshot): string {
  const { master, pause, observedAt, supervisor, nodes } = snapshot;
  if (master?.node == null) return "No node of this cluster is the master.";
  const { node } = master;
  const state = nodes.find((each) => each.node === node)?.state;
  const isDown = state === "down" || state === "unreachable";
  const condition = isDown
    ? `${node} ${state === "down" ? "is down" : "is not responding"}`
    : `If ${node} fails now`;
  const conjunction = isDown ? " and" : ",";
  if (pause !== null)
    return `${condition}${conjunction} no replica will be promoted: ${describeFailoverPause(pause, observedAt)}.`;
  const blocker = findFailoverBlocker(topology, snapshot, node);
  if (blocker !== null) return `${condition}${conjunction} no replica can be promoted: ${blocker}.`;
  const successor = predictNextMaster(topology, snapshot);
  const lag = nodes.find((each) => each.node === successor)?.lagBytes ?? null;
  const lagText = lag === null ? "" : ` (replication lag: ${prettyBytes(lag)})`;
  // A process that is still running may only be busy, so its failover has to wait for the down-after period.
  const isFast = supervisor.running && topology.failover.onCrash && state !== "unreachable";
  const delayText = isFast ? "immediately" : `after ${topology.sentinel.downAfterMs / 1000} s`;
  return `${condition}${conjunction} ${successor ?? "one of its replicas"} will be promoted ${delayText}${lagText}.`;
}

/**
 * Returns the replica that would be promoted if the master failed now, or null if there is none or it cannot
 * be determined.
 */
export function predictNextMaster(topology: Topology, snapshot: Snapshot): NodeId | null {
  const node = snapshot.master?.node ?? null;
  if (node === null || snapshot.pause !== null || findFailoverBlocker(topology, snapshot, node) !== null)
    return null;
  return selectFailoverCandidate(createSnapshotWithTopology(topology, snapshot));
}
