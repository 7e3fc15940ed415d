import { getSentinelMajority, type NodeId, type Topology } from "../../topology/model.ts";
import type { FailoverGroup } from "./failover-sources.ts";
import type { NodeLogEvent } from "./failover-logs.ts";

/** All that is known of one failover. */
export interface FailoverEvidence {
  topology: Topology;
  kind: "failover" | "switchover";
  group: FailoverGroup;
  /** The events that the nodes logged between the failover before and the one after. */
  nodeEvents: readonly NodeLogEvent[];
}

/** As in the marks of `test-failover`: ms, since the beginning or of the wall clock. Null is what nobody told. */
export interface FailoverTimes {
  /** The first one knew: a Sentinel held the master for down, or the asker knew it. */
  detected: number | null;
  /** A quorum of the Sentinels agreed. */
  agreed: number | null;
  /** A Sentinel was asked. */
  asked: number | null;
  elected: number | null;
  /** The replica became master. */
  promoted: number | null;
  /** A majority of the Sentinels named it. */
  switched: number | null;
  firstWrite: number | null;
  /** Every replica besides the old master followed it and was in sync. */
  reconfigured: number | null;
  /** The old master was back in sync as its replica. */
  back: number | null;
}

/**
 * The event that times are counted from: the `fault` itself, the moment it was `detected` or `asked` for where nobody saw a
 * fault, or that somebody `noticed` the new master, where nothing else is known.
 */
export type FailoverTimeOrigin = "fault" | "detected" | "asked" | "noticed";

/** A log's clock is cut to ms, and the Sentinel that publishes last is not the last to know: ms. */
const TIMESTAMP_TOLERANCE_MS = 2_000;

/** When everything happened: wall clock ms. */
export function computeFailoverTimes(evidence: FailoverEvidence): FailoverTimes {
  const { sentinelLogs, events, from } = evidence.group;
  const leader = sentinelLogs.find((each) => each.isLeader) ?? null;
  const getRecordedTime = (name: string) => findMilestoneInHistory(evidence, name);
  const promoted =
    findPromotionEvent(evidence)?.time ?? getRecordedTime("promoted") ?? leader?.promotedAt ?? null;
  const requestedAt = findEarliest([...sentinelLogs, ...events].map((each) => each.askedAt));
  return {
    detected: findEarliest([...sentinelLogs.map((each) => each.downAt), requestedAt]),
    agreed: findEarliest(sentinelLogs.map((each) => each.agreedAt)),
    asked: requestedAt,
    elected: leader?.electedAt ?? getRecordedTime("elected"),
    promoted,
    switched: findMajoritySwitchTime(evidence) ?? getRecordedTime("switched") ?? getRecordedTime("spread"),
    firstWrite: getRecordedTime("firstWrite"),
    reconfigured: findReconfiguredTime(evidence, promoted) ?? getRecordedTime("reconfigured"),
    back: findSyncTime(evidence, from, promoted) ?? getRecordedTime("back"),
  };
}

/** When it began: wall clock ms. */
export function findFailoverStart(
  evidence: FailoverEvidence,
  times: FailoverTimes,
): { time: number; countedFrom: FailoverTimeOrigin } {
  const faultAt = evidence.kind === "switchover" ? null : findFaultTime(evidence, times);
  if (faultAt !== null) return { time: faultAt, countedFrom: "fault" };
  if (times.asked !== null && times.asked === times.detected)
    return { time: times.asked, countedFrom: "asked" };
  if (times.detected !== null) return { time: times.detected, countedFrom: "detected" };
  return { time: times.promoted ?? times.switched ?? evidence.group.announcedAt, countedFrom: "noticed" };
}

/** The promotion, as the promoted node logged it itself. */
export function findPromotionEvent({
  group: { to, announcedAt },
  nodeEvents,
}: FailoverEvidence): NodeLogEvent | null {
  const isPromotion = ({ node, kind, time }: NodeLogEvent) =>
    node === to && kind === "promoted" && time <= announcedAt + TIMESTAMP_TOLERANCE_MS;
  return nodeEvents.findLast(isPromotion) ?? null;
}

/** The time of the fault is known to the command that caused it; else the replicas lose their link in the moment in which the master's process ends. */
function findFaultTime(
  { topology, group, nodeEvents }: FailoverEvidence,
  times: FailoverTimes,
): number | null {
  const recordedAt = findEarliest(group.events.map((each) => each.faultAt));
  const noticedAt = findEarliest([times.detected, times.elected, times.promoted]);
  if (recordedAt !== null || noticedAt === null) return recordedAt;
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

/** When a majority of the Sentinels named it. */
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

/** Null when one of them never was: there is no moment in which all were. */
function findReconfiguredTime(evidence: FailoverEvidence, promotedAt: number | null): number | null {
  const { from, to } = evidence.group;
  const others = evidence.topology.redis.nodes.filter(({ id }) => id !== from && id !== to);
  const times = others.map(({ id }) => findSyncTime(evidence, id, promotedAt));
  return times.length === 0 || times.includes(null) ? null : Math.max(...times.map(Number));
}

function findMilestoneInHistory({ group }: FailoverEvidence, name: string): number | null {
  for (const { faultAt, askedAt, durationsMs } of group.events) {
    const base = faultAt ?? askedAt;
    const ms = durationsMs?.[name];
    if (base !== undefined && ms !== undefined) return base + ms;
  }
  return null;
}

function findEarliest(times: readonly (number | null | undefined)[]): number | null {
  const known = times.filter((time): time is number => time !== null && time !== undefined);
  return known.length === 0 ? null : Math.min(...known);
}
