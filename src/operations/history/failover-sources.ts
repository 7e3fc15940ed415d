import type { NodeId } from "../../topology/model.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import type { SentinelFailoverLog } from "./failover-logs.ts";

/** The accounts that different sources give of one and the same failover. */
export interface FailoverGroup {
  from: NodeId | null;
  to: NodeId | null;
  epoch: number | null;
  /** When the new master was first named, or whoever told of it alone noticed: wall clock ms. */
  announcedAt: number;
  /** The first sign of it: wall clock ms. */
  startedAt: number;
  sentinelLogs: SentinelFailoverLog[];
  events: HistoryEvent[];
}

/** Within which time two sources that do not both know the epoch mean the same failover: ms. */
const SAME_FAILOVER_WINDOW_MS = 60_000;
/** A follower may have heard of a later epoch (somebody wanted to be elected) before it heard of the switch: ms. */
const EPOCH_MISMATCH_WINDOW_MS = 15_000;

/**
 * Puts together what belongs together, oldest first.
 *
 * A config epoch is given to one failover only, so two that tell of the same epoch and the same new master tell of
 * one failover however far their clocks are apart: a steward that was dead notices hours later. `from` may differ,
 * since who missed some failovers believes in an older master.
 */
export function groupFailoverRecords(
  events: readonly HistoryEvent[],
  sentinelLogs: readonly SentinelFailoverLog[],
): FailoverGroup[] {
  const groups: FailoverGroup[] = [];
  const leaders = sentinelLogs.filter((each) => each.isLeader);
  for (const record of [...leaders, ...sentinelLogs.filter((each) => !each.isLeader)])
    addSentinelRecord(groups, record);
  for (const event of events) {
    if (isMasterChange(event)) addHistoryEvent(groups, event);
  }
  return groups.sort((a, b) => a.announcedAt - b.announcedAt);
}

/** The event tells of a new master; a switchover that came to nothing moved nobody. */
export function isMasterChange(event: HistoryEvent): event is HistoryEvent & { to: NodeId } {
  return (event.kind === "failover" || event.kind === "switchover") && typeof event.to === "string";
}

/** Adds a failover of which nothing is known but its nodes. */
function addGroup(groups: FailoverGroup[], from: NodeId | null, to: NodeId): FailoverGroup {
  const group = {
    from,
    to,
    epoch: null,
    announcedAt: Infinity,
    startedAt: Infinity,
    sentinelLogs: [],
    events: [],
  };
  groups.push(group);
  return group;
}

function addSentinelRecord(groups: FailoverGroup[], record: SentinelFailoverLog): void {
  const { from, to, epoch, announcedAt } = record;
  const group =
    groups.find((each) => each.to === to && matchesEpochOrTime(each, { epoch, at: announcedAt })) ??
    groups.find((each) => each.from === from && each.to === to && isEpochMismatch(each, record)) ??
    addGroup(groups, from, to);
  group.sentinelLogs.push(record);
  group.epoch ??= epoch;
  group.announcedAt = Math.min(group.announcedAt, announcedAt);
  group.startedAt = Math.min(group.startedAt, getEarliestTime(record));
}

function matchesEpochOrTime(
  group: FailoverGroup,
  { epoch, at }: { epoch: number | null; at: number },
): boolean {
  if (group.epoch !== null && epoch !== null) return group.epoch === epoch;
  return Math.abs(group.announcedAt - at) <= SAME_FAILOVER_WINDOW_MS;
}

function isEpochMismatch(group: FailoverGroup, record: SentinelFailoverLog): boolean {
  const hasLeader = group.sentinelLogs.some((each) => each.isLeader);
  return (
    hasLeader &&
    !record.isLeader &&
    Math.abs(group.announcedAt - record.announcedAt) <= EPOCH_MISMATCH_WINDOW_MS
  );
}

function getEarliestTime({ downAt, askedAt, attemptedAt, announcedAt }: SentinelFailoverLog): number {
  return Math.min(...[downAt, askedAt, attemptedAt, announcedAt].filter((time) => time !== null));
}

function addHistoryEvent(groups: FailoverGroup[], event: HistoryEvent & { to: NodeId }): void {
  const { to } = event;
  const at = event.faultAt ?? event.askedAt ?? event.time;
  const epoch = event.epoch ?? null;
  const group =
    groups.find((each) => each.to === to && matchesEpochOrTime(each, { epoch, at })) ??
    addGroup(groups, null, to);
  group.events.push(event);
  group.epoch ??= epoch;
  group.from ??= event.from ?? null;
  group.startedAt = Math.min(group.startedAt, at);
  if (group.sentinelLogs.length === 0) group.announcedAt = Math.min(group.announcedAt, event.time);
}
