import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { NodeId } from "../../config/topology.ts";
import { findRestorePeriods, getAvailabilityPeriods, listRecordedPeriods } from "./availability-periods.ts";
import { isMasterChange } from "./failover-correlation.ts";
import { overlayPeriods, type TimeSpan } from "./time-periods.ts";

/**
 * A node's state in a timeline. It is `stopped` while the node or the cluster was stopped on request, and `unknown` while the
 * supervisor could not monitor the cluster.
 */
export type TimelineRole = "master" | "replica" | "down" | "unresponsive" | "stopped" | "unknown";

/** A time range during which a state, such as a node's role, did not change. */
export interface StatePeriod<State = TimelineRole> extends TimeSpan {
  state: State;
}

/**
 * Returns the role timeline of each node. It ends at the snapshot's time, and never starts before the first
 * history entry.
 * @param since the requested start of the timelines (Unix ms)
 */
export function buildRoleTimelines(
  snapshot: Snapshot,
  history: readonly HistoryEvent[],
  since: number,
): Map<NodeId, StatePeriod[]> {
  const now = snapshot.observedAt;
  // Sort by time: after a clock was set back, the events in the file are out of order.
  const events = history.filter(({ time }) => time <= now).toSorted((a, b) => a.time - b.time);
  const { span, writes } = getAvailabilityPeriods(snapshot, history, { fromMs: since, toMs: now });
  const recorded = listRecordedPeriods(history, snapshot.availabilityHeartbeat ?? null);
  const unknown = writes.filter(({ state }) => state === "unknown");
  const stopped = writes.filter(({ state }) => state === "stopped");
  const restores = findRestorePeriods(history, now, recorded);
  const masters = listMasterPeriods(snapshot, events);
  const unresponsive = recorded.filter(({ check }) => check === "responsive");
  const requestedStops = new Set(
    events.flatMap(({ kind, node, time, onRequest }) =>
      kind === "node-down" && onRequest ? `${node} ${time}` : [],
    ),
  );
  // The record ends at the last heartbeat. A state that lasted until then still holds.
  const withState = (spans: readonly TimeSpan[], state: TimelineRole) =>
    spans.map(({ fromMs, toMs }) => ({ fromMs, toMs: toMs === span.toMs ? now : toMs, state }));
  return new Map(
    snapshot.nodes.map((status) => {
      const isOwn = ({ node }: { node?: NodeId | null | undefined }) => node === status.node;
      const overlays = [
        ...withState(masters.filter(isOwn), "master"),
        ...withState(unresponsive.filter(isOwn), "unresponsive"),
        ...listDownPeriods(snapshot, status, events).flatMap((period) =>
          withState([period], requestedStops.has(`${status.node} ${period.fromMs}`) ? "stopped" : "down"),
        ),
        ...withState(unknown, "unknown"),
        ...withState(stopped, "stopped"),
        ...withState(restores, "down"),
      ];
      const base: StatePeriod = { fromMs: span.fromMs, toMs: now, state: "replica" };
      return [status.node, overlayPeriods(base, overlays, (one, other) => one.state === other.state)];
    }),
  );
}

function listMasterPeriods(
  { master, nodes, observedAt }: Snapshot,
  events: readonly HistoryEvent[],
): (TimeSpan & { node: NodeId | null })[] {
  const changes = events.filter((event) => isMasterChange(event) || event.kind === "restore");
  // If the master has never changed, it is the first node.
  const first = changes[0]?.from ?? master?.node ?? nodes[0]?.node ?? null;
  return [{ time: -Infinity, to: first }, ...changes].map(({ time, to }, index) => ({
    fromMs: time,
    toMs: changes[index]?.time ?? observedAt,
    node: to ?? null,
  }));
}

/**
 * Returns the periods in which a node had no process. A supervisor records only the exits and starts that it
 * sees, so an event without its counterpart says nothing about the time of another supervisor.
 */
function listDownPeriods(
  { observedAt, supervisor }: Snapshot,
  { node, state }: RedisStatus,
  events: readonly HistoryEvent[],
): TimeSpan[] {
  const periods: TimeSpan[] = [];
  let exit: { at: number; nextSupervisorAt: number | null } | null = null;
  let watchedSince = observedAt;
  for (const { kind, time, node: eventNode } of events) {
    if (kind === "supervisor") {
      watchedSince = time;
      if (exit !== null) exit.nextSupervisorAt ??= time;
    }
    if (eventNode !== node || (kind !== "node-up" && kind !== "node-down")) continue;
    if (kind === "node-up") periods.push({ fromMs: exit?.at ?? watchedSince, toMs: time });
    else if (exit !== null) periods.push({ fromMs: exit.at, toMs: exit.nextSupervisorAt ?? time });
    exit = kind === "node-down" ? { at: time, nextSupervisorAt: null } : null;
    watchedSince = time;
  }
  if (state === "down" && supervisor.running)
    return [...periods, { fromMs: exit?.at ?? watchedSince, toMs: observedAt }];
  return exit === null
    ? periods
    : [...periods, { fromMs: exit.at, toMs: exit.nextSupervisorAt ?? observedAt }];
}

/**
 * The observed state of a node during a drill.
 *
 * - `master`: accepted a write
 * - `rejecting-writes`: reports the master role but rejects writes
 * - `link-down`: a replica whose link to its master is down
 * - `locked`: rejects the cluster's password
 * - `unreachable`: the process runs but does not reply
 */
export type DrillNodeState =
  | "master"
  | "rejecting-writes"
  | "replica"
  | "link-down"
  | "watching"
  | "loading"
  | "locked"
  | "unreachable"
  | "down";
