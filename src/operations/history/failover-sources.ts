import type { NodeId } from "../../topology/model.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import type { SentinelFailover } from "./failover-logs.ts";

/** The accounts that different sources give of one and the same failover. */
export interface Gathered {
  from: NodeId | null;
  to: NodeId | null;
  epoch: number | null;
  /** When the new master was first named, or whoever told of it alone noticed: wall clock ms. */
  at: number;
  /** The first sign of it: wall clock ms. */
  beganAt: number;
  fromSentinels: SentinelFailover[];
  events: HistoryEvent[];
}

/** Within which time two sources that do not both know the epoch mean the same failover: ms. */
const SAME_MS = 60_000;
/** A follower may have heard of a later epoch (somebody wanted to be elected) before it heard of the switch: ms. */
const MISHEARD_MS = 15_000;

/**
 * Puts together what belongs together, oldest first.
 *
 * A config epoch is given to one failover only, so two that tell of the same epoch and the same new master tell of
 * one failover however far their clocks are apart: a steward that was dead notices hours later. `from` may differ,
 * since who missed some failovers believes in an older master.
 */
export function gather(
  events: readonly HistoryEvent[],
  fromSentinels: readonly SentinelFailover[],
): Gathered[] {
  const groups: Gathered[] = [];
  const leaders = fromSentinels.filter((each) => each.leads);
  for (const logged of [...leaders, ...fromSentinels.filter((each) => !each.leads)])
    addLogged(groups, logged);
  for (const event of events) {
    if (isMove(event)) addEvent(groups, event);
  }
  return groups.sort((a, b) => a.at - b.at);
}

/** The event tells of a new master; a switchover that came to nothing moved nobody. */
export function isMove(event: HistoryEvent): event is HistoryEvent & { to: NodeId } {
  return (event.kind === "failover" || event.kind === "switchover") && typeof event.to === "string";
}

/** Adds a failover of which nothing is known but its nodes. */
function begin(groups: Gathered[], from: NodeId | null, to: NodeId): Gathered {
  const group = { from, to, epoch: null, at: Infinity, beganAt: Infinity, fromSentinels: [], events: [] };
  groups.push(group);
  return group;
}

function addLogged(groups: Gathered[], logged: SentinelFailover): void {
  const { from, to, epoch, namedAt } = logged;
  const group =
    groups.find((each) => each.to === to && sameEpoch(each, { epoch, at: namedAt })) ??
    groups.find((each) => each.from === from && each.to === to && misheard(each, logged)) ??
    begin(groups, from, to);
  group.fromSentinels.push(logged);
  group.epoch ??= epoch;
  group.at = Math.min(group.at, namedAt);
  group.beganAt = Math.min(group.beganAt, firstSign(logged));
}

function sameEpoch(group: Gathered, { epoch, at }: { epoch: number | null; at: number }): boolean {
  if (group.epoch !== null && epoch !== null) return group.epoch === epoch;
  return Math.abs(group.at - at) <= SAME_MS;
}

function misheard(group: Gathered, logged: SentinelFailover): boolean {
  const led = group.fromSentinels.some((each) => each.leads);
  return led && !logged.leads && Math.abs(group.at - logged.namedAt) <= MISHEARD_MS;
}

function firstSign({ downAt, askedAt, triedAt, namedAt }: SentinelFailover): number {
  return Math.min(...[downAt, askedAt, triedAt, namedAt].filter((time) => time !== null));
}

function addEvent(groups: Gathered[], event: HistoryEvent & { to: NodeId }): void {
  const { to } = event;
  const at = event.faultAt ?? event.askedAt ?? event.time;
  const epoch = event.epoch ?? null;
  const group =
    groups.find((each) => each.to === to && sameEpoch(each, { epoch, at })) ?? begin(groups, null, to);
  group.events.push(event);
  group.epoch ??= epoch;
  group.from ??= event.from ?? null;
  group.beganAt = Math.min(group.beganAt, at);
  if (group.fromSentinels.length === 0) group.at = Math.min(group.at, event.time);
}
