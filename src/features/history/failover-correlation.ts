import type { NodeId } from "../../config/topology.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { SentinelFailoverLog } from "./failover-logs.ts";

/** The records from different sources that describe the same failover. */
export interface CorrelatedFailoverRecords {
  from: NodeId | null;
  to: NodeId | null;
  epoch: number | null;
  /**
   * When a Sentinel first announced the new master or, without Sentinel logs, when the first history entry
   * was written (Unix ms).
   */
  announcedAt: number;
  /** Time of the earliest sign of the failover (Unix ms). */
  startedAt: number;
  sentinelLogs: SentinelFailoverLog[];
  events: HistoryEvent[];
}

/**
 * If an epoch is unknown, two records with the same new master describe the same failover when they are at
 * most this far apart.
 */
const SAME_FAILOVER_WINDOW_MS = 60_000;
/**
 * A non-leader Sentinel may learn of a later epoch, from another election attempt, before it learns of the
 * switch. Within this window, its record is matched despite the different epoch.
 */
const EPOCH_MISMATCH_WINDOW_MS = 15_000;

/**
 * Groups history entries and Sentinel log records by failover, oldest first.
 *
 * A config epoch belongs to exactly one failover. Records with the same epoch and the same new master
 * therefore match regardless of their timestamps: a supervisor that was down may notice a failover hours
 * later. `from` may differ, because a source that missed some failovers still assumes an older master.
 */
export function groupFailoverRecords(
  events: readonly HistoryEvent[],
  sentinelLogs: readonly SentinelFailoverLog[],
): CorrelatedFailoverRecords[] {
  const groups: CorrelatedFailoverRecords[] = [];
  const leaders = sentinelLogs.filter((each) => each.isLeader);
  for (const record of [...leaders, ...sentinelLogs.filter((each) => !each.isLeader)])
    addSentinelRecord(groups, record);
  for (const event of events) {
    if (isMasterChange(event)) addHistoryEvent(groups, event);
  }
  return groups.sort((a, b) => a.announcedAt - b.announcedAt);
}

/** Returns true if the history entry records a new master. A failed switchover does not count. */
export function isMasterChange(event: HistoryEvent): event is HistoryEvent & { to: NodeId } {
  return (event.kind === "failover" || event.kind === "switchover") && typeof event.to === "string";
}

/** Appends and returns a group for a failover of which only the old and new master are known so far. */
function addGroup(
  groups: CorrelatedFailoverRecords[],
  from: NodeId | null,
  to: NodeId,
): CorrelatedFailoverRecords {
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

function addSentinelRecord(groups: CorrelatedFailoverRecords[], record: SentinelFailoverLog): void {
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
  group: CorrelatedFailoverRecords,
  { epoch, at }: { epoch: number | null; at: number },
): boolean {
  if (group.epoch !== null && epoch !== null) return group.epoch === epoch;
  return Math.abs(group.announcedAt - at) <= SAME_FAILOVER_WINDOW_MS;
}

function isEpochMismatch(group: CorrelatedFailoverRecords, record: SentinelFailoverLog): boolean {
  const hasLeader = group.sentinelLogs.some((each) => each.isLeader);
  return (
    hasLeader &&
    !record.isLeader &&
    Math.abs(group.announcedAt - record.announcedAt) <= EPOCH_MISMATCH_WINDOW_MS
  );
}

function getEarliestTime({ downAt, requestedAt, attemptedAt, announcedAt }: SentinelFailoverLog): number {
  return Math.min(...[downAt, requestedAt, attemptedAt, announcedAt].filter((time) => time !== null));
}

function addHistoryEvent(groups: CorrelatedFailoverRecords[], event: HistoryEvent & { to: NodeId }): void {
  const { to } = event;
  const at = event.requestedAt ?? event.time;
  const epoch = event.epoch ?? null;
  const group =
    groups.find((each) => each.to === to && matchesEpochOrTime(each, { epoch, at })) ??
    groups.find((each) => isAddress(each.to) && epoch !== null && each.epoch === epoch) ??
    addGroup(groups, null, to);
  group.events.push(event);
  group.to = to;
  group.epoch ??= epoch;
  if (group.from === null || isAddress(group.from)) group.from = event.from ?? group.from;
  group.startedAt = Math.min(group.startedAt, at);
  if (group.sentinelLogs.length === 0) group.announcedAt = Math.min(group.announcedAt, event.time);
}

/** Returns true for `HOST:PORT`, which is all that the logs tell about a node that was since moved or removed. */
function isAddress(name: NodeId | null): boolean {
  return name?.includes(":") === true;
}
