import prettyBytes from "pretty-bytes";
import { bestCandidate } from "./candidates.ts";
import { pauseSentence } from "./pause.ts";
import { whyIrreplaceable } from "./replaceable.ts";
import type { Snapshot } from "./snapshot.ts";
import { viewOf } from "./view.ts";
import type { NodeId, Topology } from "../topology/model.ts";

/** The outlook, as a sentence: who takes over should the master die now, and what would be lost. */
export function outlook(topology: Topology, snapshot: Snapshot): string {
  const { master, pause, observedAt, steward, nodes } = snapshot;
  if (master?.node == null) return "Nobody of this cluster is master.";
  const { node } = master;
  const state = nodes.find((each) => each.node === node)?.state;
  const isDown = state === "down" || state === "unreachable";
  const when = isDown ? `${node} ${state === "down" ? "is down" : "does not answer"}` : `If ${node} dies now`;
  const joint = isDown ? " and" : ",";
  if (pause !== null) return `${when}${joint} nobody takes over: ${pauseSentence(pause, observedAt)}.`;
  const why = whyIrreplaceable(topology, snapshot, node);
  if (why !== null) return `${when}${joint} nobody takes over: ${why}.`;
  const next = heir(topology, snapshot);
  const lag = nodes.find((each) => each.node === next)?.lagBytes ?? null;
  const behind = lag === null ? "" : `; it is ${prettyBytes(lag)} behind`;
  // Of a process that lives nobody knows before that whether it is only busy.
  const isFast = steward.running && topology.failover.fast && state !== "unreachable";
  const pace = isFast ? "at once" : `after ${topology.sentinel.downAfterMs / 1000} s`;
  return `${when}${joint} ${next ?? "one of its replicas"} takes over ${pace}${behind}.`;
}

/** The replica that would take over should the master die now; null where none would, or nobody can tell. */
export function heir(topology: Topology, snapshot: Snapshot): NodeId | null {
  const node = snapshot.master?.node ?? null;
  if (node === null || snapshot.pause !== null || whyIrreplaceable(topology, snapshot, node) !== null)
    return null;
  return bestCandidate(viewOf(topology, snapshot));
}
