import { getSentinelMajority, type NodeId, type Topology } from "../../config/topology.ts";
import type { CorrelatedFailoverRecords } from "./failover-correlation.ts";
import type { NodeFailoverLogEvent } from "./failover-logs.ts";

/** All available records of one failover. */
export interface FailoverEvidence {
  topology: Topology;
  kind: "failover" | "switchover";
  group: CorrelatedFailoverRecords;
  /** The events that the data nodes logged between the previous failover and the next one. */
  nodeEvents: readonly NodeFailoverLogEvent[];
}

/**
 * The milestones of a failover. Values are in ms, either since the start
 * of the failover or as Unix timestamps. A milestone is null if no source recorded it.
 */
export interface FailoverTimes {
  /** A Sentinel first marked the master as down, or a failover was requested. */
  detected: number | null;
  /** A quorum of Sentinels agreed that the master was down. */
  agreed: number | null;
  /** A failover was requested from a Sentinel. */
  requested: number | null;
  /** A Sentinel was elected to lead the failover. */
  elected: number | null;
  /** The selected replica became master. */
  promoted: number | null;
  /** A majority of the Sentinels reported the new master. */
  switched: number | null;
  /** All replicas except the old master were in sync with the new master. */
  reconfigured: number | null;
  /** The old master was in sync again, as a replica of the new master. */
  rejoined: number | null;
}

/**
 * The event from which the durations of a failover are measured. This is the `fault` if its time is known,
 * otherwise the detection (`detected`) or the request (`requested`). As a last resort, it is the moment the new
 * master was `noticed`.
 */
export type FailoverTimeOrigin = "fault" | "detected" | "requested" | "noticed";

/**
 * Tolerance for comparing timestamps from different logs. Log times are truncated to ms, and Sentinels do not
 * necessarily publish an event in the order in which they learn of it.
 */
const TIMESTAMP_TOLERANCE_MS = 2_000;

/** Computes the milestones of a failover as Unix timestamps in ms. */
export function computeFailoverTimes(evidence: FailoverEvidence): FailoverTimes {
  const { sentinelLogs, events, from } = evidence.group;
  const leader = sentinelLogs.find((each) => each.isLeader) ?? null;
  const getRecordedTime = (name: string) => findMilestoneInHistory(evidence, name);
  const promoted =
    findPromotionEvent(evidence)?.time ?? getRecordedTime("promoted") ?? leader?.promotedAt ?? null;
  const requestedAt = findEarliest([...sentinelLogs, ...events].map((each) => each.requestedAt));
  return {
    detected: findEarliest([...sentinelLogs.map((each) => each.downAt), requestedAt]),
    agreed: findEarliest(sentinelLogs.map((each) => each.agreedAt)),
    requested: requestedAt,
    elected: leader?.electedAt ?? null,
    promoted,
    switched: findMajoritySwitchTime(evidence) ?? getRecordedTime("propagated"),
    reconfigured: findReconfiguredTime(evidence, promoted),
    rejoined: findSyncTime(evidence, from, promoted),
  };
}

/** Returns the start time of a failover (Unix ms) and the kind of event that defines it. */
export function findFailoverStart(
  evidence: FailoverEvidence,
  times: FailoverTimes,
): { time: number; countedFrom: FailoverTimeOrigin } {
  const faultAt = evidence.kind === "switchover" ? null : findFaultTime(evidence, times);
  if (faultAt !== null) return { time: faultAt, countedFrom: "fault" };
  if (times.requested !== null && times.requested === times.detected)
    return { time: times.requested, countedFrom: "requested" };
  if (times.detected !== null) return { time: times.detected, countedFrom: "detected" };
  return { time: times.promoted ?? times.switched ?? evidence.group.announcedAt, countedFrom: "noticed" };
}

/**
 * Returns the promotion event from the new master's own log, or null if there is none. A client can forge the line, so
 * it counts only within the period that the Sentinels or the history recorded.
 */
export function findPromotionEvent({
  group: { to, startedAt, announcedAt },
  nodeEvents,
}: FailoverEvidence): NodeFailoverLogEvent | null {
  const isPromotion = ({ node, kind, time }: NodeFailoverLogEvent) =>
    node === to &&
    kind === "promoted" &&
    time >= startedAt - TIMESTAMP_TOLERANCE_MS &&
    time <= announcedAt + TIMESTAMP_TOLERANCE_MS;
  return nodeEvents.findLast(isPromotion) ?? null;
}

/**
 * Returns the time of the fault, or null if it is unknown. The time comes from the replicas, which lose their
 * replication link as soon as the master process exits.
 */
function findFaultTime(
  { topology, group, nodeEvents }: FailoverEvidence,
  times: FailoverTimes,
): number | null {
  const noticedAt = findEarliest([times.detected, times.elected, times.promoted]);
  if (noticedAt === null) return null;
  const cutoff = noticedAt - topology.sentinel.downAfterMs - TIMESTAMP_TOLERANCE_MS;
  const linkLostTimes = topology.redis.nodes.flatMap(({ id }) => {
    const last = nodeEvents.findLast(
      (event) =>
        event.node === id && event.time <= noticedAt && (event.kind === "lost" || event.kind === "linked"),
    );
    return id !== group.from && last?.kind === "lost" && last.time >= cutoff ? [last.time] : [];
  });
  return linkLostTimes.length === 0 ? null : Math.max(...linkLostTimes);
}

/** Returns the time at which a majority of the Sentinels reported the new master. */
function findMajoritySwitchTime({ topology, group }: FailoverEvidence): number | null {
  const times = group.sentinelLogs.map((each) => each.announcedAt).sort((a, b) => a - b);
  return times[getSentinelMajority(topology) - 1] ?? null;
}

function findSyncTime(
  { group: { to }, nodeEvents }: FailoverEvidence,
  node: NodeId | null,
  promotedAt: number | null,
): number | null {
  if (promotedAt === null) return null;
  const syncEvent = nodeEvents.find(
    (event) =>
      event.node === node && event.kind === "linked" && event.time >= promotedAt && (event.to ?? to) === to,
  );
  return syncEvent?.time ?? null;
}

/**
 * Returns the time at which the last of the other replicas was in sync with the new master, or null if any of
 * them never was.
 */
function findReconfiguredTime(evidence: FailoverEvidence, promotedAt: number | null): number | null {
  const { from, to } = evidence.group;
  const others = evidence.topology.redis.nodes.filter(({ id }) => id !== from && id !== to);
  const times = others.map(({ id }) => findSyncTime(evidence, id, promotedAt));
  return times.length === 0 || times.includes(null) ? null : Math.max(...times.map(Number));
}

function findMilestoneInHistory({ group }: FailoverEvidence, name: string): number | null {
  for (const { requestedAt, durationsMs } of group.events) {
    const ms = durationsMs?.[name];
    if (requestedAt !== undefined && ms !== undefined) return requestedAt + ms;
  }
  return null;
}

function findEarliest(times: readonly (number | null | undefined)[]): number | null {
  const known = times.filter((time): time is number => time !== null && time !== undefined);
  return known.length === 0 ? null : Math.min(...known);
}
