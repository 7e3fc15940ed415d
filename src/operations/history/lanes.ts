import type { Snapshot } from "../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import type { NodeId } from "../../topology/model.ts";
import { isMove } from "./failover-sources.ts";

export type Role = "master" | "replica" | "down";

/** In the history wall clock ms. */
export interface Span {
  fromMs: number;
  toMs: number;
}

/** Something that lasted. */
export interface Stretch<State = Role> extends Span {
  state: State;
}

/**
 * The roles of each node since `wanted`, told backwards from its role now: the history has what changed, and nothing of what stayed. Before
 * it begins nothing is known.
 */
export function lanes(
  { nodes, master, observedAt }: Snapshot,
  history: readonly HistoryEvent[],
  wanted: number,
): Map<NodeId, Stretch[]> {
  // A clock that was set back has written younger events before older ones.
  const events = history.filter(({ time }) => time <= observedAt).toSorted((a, b) => a.time - b.time);
  const moves = events.filter(isMove);
  const from = Math.max(wanted, events[0]?.time ?? observedAt);
  // A cluster whose master has never been moved began with its first node.
  const ledAt = (time: number) =>
    moves.findLast((move) => move.time < time)?.to ?? moves[0]?.from ?? nodes[0]?.node ?? null;
  const isDownAt = (time: number, id: NodeId) =>
    events.findLast((event) => event.node === id && event.time < time && isAboutNode(event))?.kind ===
    "node-down";
  let down = new Set(nodes.filter(({ state }) => state === "down").map(({ node }) => node));
  let leads = master?.node ?? ledAt(observedAt);
  const roleOf = (id: NodeId): Role => (down.has(id) ? "down" : id === leads ? "master" : "replica");
  const stretches = new Map<NodeId, Stretch[]>(nodes.map(({ node }) => [node, []]));
  const ends = new Map<NodeId, number>(nodes.map(({ node }) => [node, observedAt]));
  const close = (id: NodeId, at: number) => {
    const toMs = ends.get(id) ?? at;
    // Two events of one moment leave nothing between them.
    if (toMs > at) stretches.get(id)?.unshift({ fromMs: at, toMs, state: roleOf(id) });
    ends.set(id, at);
  };
  for (const event of events.toReversed()) {
    const { time, kind, node } = event;
    if (time < from) break;
    if (isMove(event)) {
      for (const id of [event.from, event.to]) if (id != null && stretches.has(id)) close(id, time);
      leads = event.from ?? ledAt(time);
    } else if (isOperation(event, "down")) {
      // Nobody notes single nodes then.
      for (const id of stretches.keys()) close(id, time);
      down = new Set([...stretches.keys()].filter((id) => isDownAt(time, id)));
    } else if (node !== undefined && stretches.has(node) && isAboutNode(event)) {
      close(node, time);
      if (kind === "node-up") down.add(node);
      else down.delete(node);
    }
  }
  for (const { node } of nodes) close(node, from);
  const off = stops(events, observedAt);
  return new Map([...stretches].map(([id, own]) => [id, joined(own.flatMap((each) => cut(each, off)))]));
}

const isAboutNode = ({ kind }: HistoryEvent) => kind === "node-down" || kind === "node-up";

/** Whether it is the end of that command, whoever wanted it: `vedette up for Anna`. */
export function isOperation({ kind, by }: HistoryEvent, command: "up" | "down"): boolean {
  return kind === "operation" && (by === `vedette ${command}` || by.startsWith(`vedette ${command} for `));
}

/** While somebody had stopped the whole cluster. */
export function stops(history: readonly HistoryEvent[], now: number): Stretch<"down">[] {
  const found: Stretch<"down">[] = [];
  for (const event of history) {
    const { time } = event;
    const last = found.at(-1);
    if (isOperation(event, "down") && last?.toMs !== now)
      found.push({ fromMs: time, toMs: now, state: "down" });
    if (isOperation(event, "up") && last?.toMs === now) last.toMs = time;
  }
  return found;
}

/** A stretch with `others` in the place of what they cover. */
function cut(stretch: Stretch, others: readonly Stretch[]): Stretch[] {
  const over = others.find(({ fromMs, toMs }) => fromMs < stretch.toMs && toMs > stretch.fromMs);
  if (over === undefined) return [stretch];
  const [fromMs, toMs] = [Math.max(over.fromMs, stretch.fromMs), Math.min(over.toMs, stretch.toMs)];
  const before = { ...stretch, toMs: fromMs };
  const after = { ...stretch, fromMs: toMs };
  return [
    ...(before.toMs > before.fromMs ? [before] : []),
    { ...over, fromMs, toMs },
    ...(after.toMs > after.fromMs ? cut(after, others) : []),
  ];
}

/** A restart of a replica that nobody noticed leaves two stretches alike. */
function joined(stretches: readonly Stretch[]): Stretch[] {
  return stretches.reduce<Stretch[]>((all, each) => {
    const last = all.at(-1);
    if (last?.state === each.state && last.toMs === each.fromMs)
      return [...all.slice(0, -1), { ...last, toMs: each.toMs }];
    return [...all, each];
  }, []);
}
