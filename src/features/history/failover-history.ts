import type { NodeId, Topology } from "../../config/topology.ts";
import {
  describeFailoverCause,
  explainPromotion,
  findBlockingCommand,
  findFailoverInitiator,
  type PromotionExplanation,
} from "./failover-reasons.ts";
import { groupFailoverRecords } from "./failover-correlation.ts";
import {
  findFailoverStart,
  findPromotionEvent,
  computeFailoverTimes,
  type FailoverTimeOrigin,
  type FailoverEvidence,
  type FailoverTimes,
} from "./failover-times.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { LogLine } from "../../runtimes/shared/logs/log-lines.ts";
import { parseNodeFailoverLogEvents, parseSentinelFailovers } from "./failover-logs.ts";

/**
 * A failover or switchover, reconstructed from all sources that recorded it. A field is null if no source
 * provides it.
 */
export interface ReconstructedFailover {
  kind: "failover" | "switchover";
  /** Start of the failover (Unix ms). */
  time: number;
  /** The event that `time` refers to. `noticed` means that a new master was observed. */
  timeOrigin: FailoverTimeOrigin;
  /** The old master. */
  from: NodeId | null;
  /** The new master. */
  to: NodeId | null;
  /** The new config epoch. */
  epoch: number | null;
  /**
   * `supervisor`, a Vedette command, `sentinel` (automatic), `shutdown` (of a host or pod) or `unknown` (requested
   * from outside Vedette).
   */
  initiator: string | null;
  /** Why the master changed. */
  cause: string;
  /** The Sentinel that led the failover. */
  leader: NodeId | null;
  /** Number of attempts by the leader, including the successful one. */
  attempts: number | null;
  /** The time from `time` to each phase. */
  durationsMs: FailoverTimes;
  /** How long no write was acknowledged. Only switchovers measure this. */
  writeGapMs: number | null;
  promotion: PromotionExplanation;
  /** The Sentinels, nodes, supervisor and commands that recorded the failover. */
  sources: string[];
}

/**
 * Reconstructs all failovers and switchovers from the history, the Sentinel logs and the node logs, oldest
 * first.
 */
export function reconstructFailovers(
  topology: Topology,
  sources: { events: readonly HistoryEvent[]; sentinels: readonly LogLine[]; nodes: readonly LogLine[] },
): ReconstructedFailover[] {
  const allNodeEvents = parseNodeFailoverLogEvents(topology, sources.nodes);
  const groups = groupFailoverRecords(sources.events, parseSentinelFailovers(topology, sources.sentinels));
  return groups
    .map((group, i) => {
      const [after, before] = [groups[i - 1]?.announcedAt ?? -Infinity, groups[i + 1]?.startedAt ?? Infinity];
      const isSwitchover = group.events.some((event) => event.kind === "switchover");
      const nodeEvents = allNodeEvents.filter(({ time }) => time > after && time < before);
      const kind = isSwitchover ? "switchover" : "failover";
      return buildFailoverRecord({ topology, kind, group, nodeEvents }, sources.events);
    })
    .sort((a, b) => a.time - b.time);
}

function buildFailoverRecord(
  evidence: FailoverEvidence,
  history: readonly HistoryEvent[],
): ReconstructedFailover {
  const { group } = evidence;
  const { from, to, epoch, sentinelLogs, events } = group;
  const leader = sentinelLogs.find((each) => each.isLeader);
  const times = computeFailoverTimes(evidence);
  const { time, countedFrom } = findFailoverStart(evidence, times);
  const initiator = findFailoverInitiator(group, times.requested, history);
  return {
    kind: events.some(({ atShutdown }) => atShutdown) ? "switchover" : evidence.kind,
    time: Math.round(time),
    timeOrigin: countedFrom,
    from,
    to,
    epoch,
    initiator,
    cause: [describeFailoverCause(group, initiator), findBlockingCommand(group, history) ?? []]
      .flat()
      .join("; "),
    leader: leader?.sentinel ?? events.find((each) => each.leader !== undefined)?.leader ?? null,
    attempts: leader?.attempts ?? null,
    durationsMs: toRelativeTimes(time, times),
    writeGapMs: findWriteGapMs(events),
    promotion: explainPromotion(evidence, times.promoted),
    sources: [
      ...new Set([
        ...events.map((each) => each.by),
        ...sentinelLogs.map((each) => each.sentinel),
        ...(to !== null && findPromotionEvent(evidence) !== null ? [to] : []),
      ]),
    ],
  };
}

function toRelativeTimes(startedAt: number, times: FailoverTimes): FailoverTimes {
  const relative = { ...times };
  let name: keyof FailoverTimes;
  for (name in times) {
    const value = times[name];
    if (value !== null) relative[name] = Math.round((value - startedAt) * 10) / 10;
  }
  return relative;
}

function findWriteGapMs(events: readonly HistoryEvent[]): number | null {
  const durations = events.map(({ durationsMs }) => durationsMs?.["paused"]);
  return durations.find((ms) => ms !== undefined) ?? null;
}

/**
 * Returns the details of a failover as label and text pairs: cause, replica selection, replication lag and
 * write gap. Omits unknown details.
 */
export function describeFailoverDetails(failover: ReconstructedFailover): [string, string][] {
  const { promotion, writeGapMs } = failover;
  const lagBytes = promotion.behindBytes;
  const details: [string, string | null][] = [
    ["cause", describeCauseAndInitiator(failover)],
    ["selection", promotion.reason],
    [
      "lag",
      lagBytes === null ? null : `about ${lagBytes} bytes behind the last observed offset of the old master`,
    ],
    ["write gap", writeGapMs === null ? null : `${writeGapMs} ms`],
  ];
  return details.flatMap(([label, text]) => (text === null || text === "" ? [] : [[label, text]]));
}

function describeCauseAndInitiator({ cause, initiator, attempts, leader }: ReconstructedFailover): string {
  const initiatorText =
    initiator === null || initiator === "sentinel"
      ? ""
      : initiator === "unknown"
        ? "; requested from outside Vedette"
        : `; requested by ${initiator}`;
  const leaderText = leader === null ? "" : `; led by ${leader}`;
  return `${cause}${initiatorText}${leaderText}${attempts !== null && attempts > 1 ? `, on attempt ${attempts}` : ""}`;
}

const ORIGIN_LABELS = {
  fault: (from: string) => `${from} failed`,
  detected: (from: string) => `a Sentinel marked ${from} as down`,
  requested: () => "a Sentinel failover was requested",
  noticed: () => "a new master was detected",
};

/** Returns the steps of a failover in chronological order, each with its time in ms since the start. */
export function buildFailoverTimeline(failover: ReconstructedFailover): { ms: number; text: string }[] {
  const { timeOrigin, durationsMs } = failover;
  const [from, to] = [failover.from ?? "the old master", failover.to ?? "the new master"];
  const labels: Record<keyof FailoverTimes, string> = {
    detected: "the failure was detected",
    agreed: "a quorum of Sentinels agreed that the master was down",
    requested: "a Sentinel failover was requested",
    elected: "a Sentinel was elected failover leader",
    promoted: `${to} was promoted to master`,
    switched: "a majority of the Sentinels reported the new master",
    reconfigured: "all other replicas were replicating from the new master",
    rejoined: `${from} rejoined as a replica`,
  };
  const milestones = (Object.keys(labels) as (keyof FailoverTimes)[])
    .filter((name) => name !== timeOrigin)
    // For a requested failover, detection and request are the same moment, so show only the request.
    .filter((name) => name !== "detected" || durationsMs.detected !== durationsMs.requested)
    .flatMap((name) => {
      const ms = durationsMs[name];
      return ms === null ? [] : [{ ms, text: labels[name] }];
    })
    .sort((a, b) => a.ms - b.ms);
  return [{ ms: 0, text: ORIGIN_LABELS[timeOrigin](from) }, ...milestones];
}
