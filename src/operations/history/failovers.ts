import type { NodeId, Topology } from "../../topology/model.ts";
import { causeOf, chosenOf, whoAsked, type Chosen } from "./failover-reasons.ts";
import { gather } from "./failover-sources.ts";
import {
  beginningOf,
  promotion,
  timesOf,
  type CountedFrom,
  type Evidence,
  type FailoverTimes,
} from "./failover-times.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import type { LogLine } from "../../runtimes/logs/log-lines.ts";
import { nodeLogEvents, sentinelFailovers } from "./failover-logs.ts";

/** One failover or switchover, put together from everybody who told of it. What nobody told is null. */
export interface Failover {
  kind: "failover" | "switchover";
  /** When it began: wall clock ms. */
  time: number;
  countedFrom: CountedFrom;
  from: NodeId | null;
  to: NodeId | null;
  epoch: number | null;
  /** `steward`, `vedette …`; `sentinel` when it decided by itself; `unknown` when it was asked by nobody of ours. */
  askedBy: string | null;
  cause: string;
  /** The Sentinel that led it. */
  leader: NodeId | null;
  /** How many times the leader began, this time included. */
  attempts: number | null;
  /** ms since `time`. */
  durationsMs: FailoverTimes;
  /** For how long no write was acknowledged; known of tests, drills and switchovers. */
  writeGapMs: number | null;
  chosen: Chosen;
  /** The sources that told of it: Sentinels, nodes, `steward`, commands. */
  sources: string[];
}

/** Everything that is known of every failover, oldest first. */
export function failovers(
  topology: Topology,
  told: { events: readonly HistoryEvent[]; sentinels: readonly LogLine[]; nodes: readonly LogLine[] },
): Failover[] {
  const fromNodes = nodeLogEvents(topology, told.nodes);
  const gathered = gather(told.events, sentinelFailovers(topology, told.sentinels));
  return gathered
    .map((group, i) => {
      const [after, before] = [gathered[i - 1]?.at ?? -Infinity, gathered[i + 1]?.beganAt ?? Infinity];
      const switched = group.events.some((event) => event.kind === "switchover");
      const own = fromNodes.filter(({ time }) => time > after && time < before);
      const kind = switched ? "switchover" : "failover";
      return assemble({ topology, kind, group, fromNodes: own }, told.events);
    })
    .sort((a, b) => a.time - b.time);
}

function assemble(evidence: Evidence, history: readonly HistoryEvent[]): Failover {
  const { kind, group } = evidence;
  const { from, to, epoch, fromSentinels, events } = group;
  const leader = fromSentinels.find((each) => each.leads);
  const at = timesOf(evidence);
  const { time, countedFrom } = beginningOf(evidence, at);
  const askedBy = whoAsked(group, at.asked, history);
  return {
    kind,
    time: Math.round(time),
    countedFrom,
    from,
    to,
    epoch,
    askedBy,
    cause: causeOf(group, askedBy),
    leader: leader?.sentinel ?? null,
    attempts: leader?.attempts ?? null,
    durationsMs: countedSince(time, at),
    writeGapMs: writeGap(events),
    chosen: chosenOf(evidence, at.promoted),
    sources: [
      ...new Set([
        ...events.map((each) => each.by),
        ...fromSentinels.map((each) => each.sentinel),
        ...(to !== null && promotion(evidence) !== null ? [to] : []),
      ]),
    ],
  };
}

function countedSince(time: number, at: FailoverTimes): FailoverTimes {
  const since = { ...at };
  let name: keyof FailoverTimes;
  for (name in at) {
    const value = at[name];
    if (value !== null) since[name] = Math.round((value - time) * 10) / 10;
  }
  return since;
}

function writeGap(events: readonly HistoryEvent[]): number | null {
  const known = events.map(({ durationsMs }) => durationsMs?.["writeGap"] ?? durationsMs?.["paused"]);
  return known.find((ms) => ms !== undefined) ?? null;
}

/** The facts of a failover beside its name, each with what it tells: only those that somebody knows. */
export function factsOf(failover: Failover): [string, string][] {
  const { chosen, writeGapMs } = failover;
  const behind = chosen.behindBytes;
  const facts: [string, string | null][] = [
    ["why", whyOf(failover)],
    ["chosen", chosen.why],
    ["behind", behind === null ? null : `about ${behind} bytes, by the last look at the old master`],
    ["no writes", writeGapMs === null ? null : `for ${writeGapMs} ms`],
  ];
  return facts.flatMap(([what, text]) => (text === null || text === "" ? [] : [[what, text]]));
}

function whyOf({ cause, askedBy, attempts, leader }: Failover): string {
  const asker =
    askedBy === null || askedBy === "sentinel"
      ? ""
      : askedBy === "unknown"
        ? "; nobody of ours asked for it"
        : `; asked by ${askedBy}`;
  const led = leader === null ? "" : `; led by ${leader}`;
  return `${cause}${asker}${led}${attempts !== null && attempts > 1 ? `, at attempt ${attempts}` : ""}`;
}

const ZERO = {
  fault: (from: string) => `${from} fails`,
  detected: (from: string) => `a Sentinel holds ${from} for down`,
  asked: () => "a Sentinel is asked for a failover",
  noticed: () => "a new master is noticed",
};

/** The steps of a failover, one after the other: ms since it began. */
export function stepsOf(failover: Failover): { ms: number; text: string }[] {
  const { countedFrom, durationsMs } = failover;
  const [from, to] = [failover.from ?? "the old master", failover.to ?? "the new master"];
  const words: Record<keyof FailoverTimes, string> = {
    detected: "it is detected",
    agreed: "a quorum of the Sentinels agrees",
    asked: "a Sentinel is asked for a failover",
    elected: "a Sentinel is elected to lead",
    promoted: `${to} is master`,
    switched: "a majority of the Sentinels names it",
    firstWrite: "the first write is acknowledged",
    reconfigured: "all other replicas follow it",
    back: `${from} is back as a replica`,
  };
  const marks = (Object.keys(words) as (keyof FailoverTimes)[])
    .filter((name) => name !== countedFrom)
    // A caller that asks for a failover has detected what it asks for.
    .filter((name) => name !== "detected" || durationsMs.detected !== durationsMs.asked)
    .flatMap((name) => {
      const ms = durationsMs[name];
      return ms === null ? [] : [{ ms, text: words[name] }];
    })
    .sort((a, b) => a.ms - b.ms);
  return [{ ms: 0, text: ZERO[countedFrom](from) }, ...marks];
}
