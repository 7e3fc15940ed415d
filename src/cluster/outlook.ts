import prettyBytes from "pretty-bytes";
import { selectFailoverCandidate } from "./candidates.ts";
import { describePause } from "./pause.ts";
import { findFailoverBlocker } from "./replaceable.ts";
import type { Snapshot } from "./snapshot.ts";
import { createClusterView } from "./view.ts";
import type { NodeId, Topology } from "../topology/model.ts";

/** The outlook, as a sentence: who takes over should the master die now, and what would be lost. */
export function describeFailoverForecast(topology: Topology, snapshot: Snapshot): string {
  const { master, pause, observedAt, steward, nodes } = snapshot;
  if (master?.node == null) return "Nobody of this cluster is master.";
  const { node } = master;
  const state = nodes.find((each) => each.node === node)?.state;
  const isDown = state === "down" || state === "unreachable";
  const condition = isDown
    ? `${node} ${state === "down" ? "is down" : "does not answer"}`
    : `If ${node} dies now`;
  const conjunction = isDown ? " and" : ",";
  if (pause !== null)
    return `${condition}${conjunction} nobody takes over: ${describePause(pause, observedAt)}.`;
  const blocker = findFailoverBlocker(topology, snapshot, node);
  if (blocker !== null) return `${condition}${conjunction} nobody takes over: ${blocker}.`;
  const successor = predictNextMaster(topology, snapshot);
  const lag = nodes.find((each) => each.node === successor)?.lagBytes ?? null;
  const lagText = lag === null ? "" : `; it is ${prettyBytes(lag)} behind`;
  // Of a process that lives nobody knows before that whether it is only busy.
  const isFast = steward.running && topology.failover.fast && state !== "unreachable";
  const delayText = isFast ? "at once" : `after ${topology.sentinel.downAfterMs / 1000} s`;
  return `${condition}${conjunction} ${successor ?? "one of its replicas"} takes over ${delayText}${lagText}.`;
}

/** The replica that would take over should the master die now; null where none would, or nobody can tell. */
export function predictNextMaster(topology: Topology, snapshot: Snapshot): NodeId | null {
  const node = snapshot.master?.node ?? null;
  if (node === null || snapshot.pause !== null || findFailoverBlocker(topology, snapshot, node) !== null)
    return null;
  return selectFailoverCandidate(createClusterView(topology, snapshot));
}
