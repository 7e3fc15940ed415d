import type { Snapshot } from "../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { NodeId } from "../../config/topology.ts";
import { isMasterChange } from "./failover-correlation.ts";

export type TimelineRole = "master" | "replica" | "down";

/** A time range in ms. For history data, the bounds are Unix timestamps. */
export interface TimeSpan {
  fromMs: number;
  toMs: number;
}

/** A time range during which a state, such as a node's role, did not change. */
export interface StatePeriod<State = TimelineRole> extends TimeSpan {
  state: State;
}

/**
 * Returns the role timeline of each node. The history records only changes, so the timeline is reconstructed
 * backward from the current roles. It never starts before the first history entry.
 * @param since the requested start of the timelines (Unix ms)
 */
export function buildRoleTimelines(
  { nodes, master, observedAt }: Snapshot,
  history: readonly HistoryEvent[],
  since: number,
): Map<NodeId, StatePeriod[]> {
  // Sort by time: after a clock was set back, the events in the file are out of order.
  const events = history.filter(({ time }) => time <= observedAt).toSorted((a, b) => a.time - b.time);
  const masterChanges = events.filter(isMasterChange);
  const from = Math.max(since, events[0]?.time ?? observedAt);
  // If the master has never changed, it is the first node.
  const findMasterAt = (time: number) =>
    masterChanges.findLast((change) => change.time < time)?.to ??
    masterChanges[0]?.from ??
    nodes[0]?.node ??
    null;
  const isDownAt = (time: number, id: NodeId) =>
    events.findLast((event) => event.node === id && event.time < time && isNodeStateEvent(event))?.kind ===
    "node-down";
  let down = new Set(nodes.filter(({ state }) => state === "down").map(({ node }) => node));
  let masterId = master?.node ?? findMasterAt(observedAt);
  const getRole = (id: NodeId): TimelineRole =>
    down.has(id) ? "down" : id === masterId ? "master" : "replica";
  const timelines = new Map<NodeId, StatePeriod[]>(nodes.map(({ node }) => [node, []]));
  const periodEnds = new Map<NodeId, number>(nodes.map(({ node }) => [node, observedAt]));
  const addPeriod = (id: NodeId, at: number) => {
    const toMs = periodEnds.get(id) ?? at;
    // Skip the empty period between two events with the same timestamp.
    if (toMs > at) timelines.get(id)?.unshift({ fromMs: at, toMs, state: getRole(id) });
    periodEnds.set(id, at);
  };
  for (const event of events.toReversed()) {
    const { time, kind, node } = event;
    if (time < from) break;
    if (isMasterChange(event)) {
      for (const id of [event.from, event.to]) if (id != null && timelines.has(id)) addPeriod(id, time);
      masterId = event.from ?? findMasterAt(time);
    } else if (isCommandCompletion(event, "down")) {
      // `vedette down` does not record an event for each node.
      for (const id of timelines.keys()) addPeriod(id, time);
      down = new Set([...timelines.keys()].filter((id) => isDownAt(time, id)));
    } else if (node !== undefined && timelines.has(node) && isNodeStateEvent(event)) {
      addPeriod(node, time);
      if (kind === "node-up") down.add(node);
      else down.delete(node);
    }
  }
  for (const { node } of nodes) addPeriod(node, from);
  const shutdowns = findShutdownPeriods(events, observedAt);
  return new Map(
    [...timelines].map(([id, periods]) => [
      id,
      mergeAdjacentPeriods(periods.flatMap((each) => overlayPeriods(each, shutdowns))),
    ]),
  );
}

const isNodeStateEvent = ({ kind }: HistoryEvent) => kind === "node-down" || kind === "node-up";

/**
 * Returns true if the event records the completion of the given command, including one run on behalf of a
 * user (`vedette up for Anna`).
 */
export function isCommandCompletion({ kind, by }: HistoryEvent, command: "up" | "down"): boolean {
  return kind === "operation" && (by === `vedette ${command}` || by.startsWith(`vedette ${command} for `));
}

/** Returns the periods in which the cluster was stopped with `vedette down`. */
export function findShutdownPeriods(history: readonly HistoryEvent[], now: number): StatePeriod<"down">[] {
  const periods: StatePeriod<"down">[] = [];
  for (const event of history) {
    const { time } = event;
    const last = periods.at(-1);
    if (isCommandCompletion(event, "down") && last?.toMs !== now)
      periods.push({ fromMs: time, toMs: now, state: "down" });
    if (isCommandCompletion(event, "up") && last?.toMs === now) last.toMs = time;
  }
  return periods;
}

/** Splits a period so that the overlays replace the parts that they cover. */
function overlayPeriods(period: StatePeriod, overlays: readonly StatePeriod[]): StatePeriod[] {
  const overlap = overlays.find(({ fromMs, toMs }) => fromMs < period.toMs && toMs > period.fromMs);
  if (overlap === undefined) return [period];
  const [fromMs, toMs] = [Math.max(overlap.fromMs, period.fromMs), Math.min(overlap.toMs, period.toMs)];
  const before = { ...period, toMs: fromMs };
  const after = { ...period, fromMs: toMs };
  return [
    ...(before.toMs > before.fromMs ? [before] : []),
    { ...overlap, fromMs, toMs },
    ...(after.toMs > after.fromMs ? overlayPeriods(after, overlays) : []),
  ];
}

/**
 * Merges adjacent periods with the same state. They occur, for example, when a replica restart was not
 * observed.
 */
function mergeAdjacentPeriods(periods: readonly StatePeriod[]): StatePeriod[] {
  return periods.reduce<StatePeriod[]>((merged, period) => {
    const last = merged.at(-1);
    if (last?.state === period.state && last.toMs === period.fromMs)
      return [...merged.slice(0, -1), { ...last, toMs: period.toMs }];
    return [...merged, period];
  }, []);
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
