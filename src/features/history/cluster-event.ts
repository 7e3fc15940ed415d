import type { SentinelEvent } from "../../redis/sentinel-events.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { LogLine } from "../../runtimes/shared/logs/log-lines.ts";
import { toHistoryEventJson, type HistoryEventJson } from "./history-entries.ts";
import { parseSentinelLogEvent } from "./failover-logs.ts";
import { isEventForCluster } from "../../engine/sentinel-subscription.ts";

/** An event that `vedette history --events` reports. `time` is a Unix timestamp in ms. */
export type ClusterEvent = { time: number } & (
  | { kind: "sentinel"; sentinel: NodeId; event: SentinelEvent }
  | { kind: "history"; event: HistoryEvent }
  /**
   * The subscription to a Sentinel was lost (`lost`) or restored (`back`). Events from the interval between
   * are read from its log.
   */
  | { kind: "lost"; sentinel: NodeId; reason: string }
  | { kind: "reconnected"; sentinel: NodeId }
);

/** Wraps a history entry as a cluster event. */
export function toClusterEvent(event: HistoryEvent): ClusterEvent {
  return { time: event.time, kind: "history", event };
}

/**
 * Parses a Sentinel log line. Returns an array with its event, or an empty array if the line has no event
 * about this cluster.
 */
export function parseSentinelLogEvents(topology: Topology, line: LogLine): ClusterEvent[] {
  const { node: sentinel, time } = line;
  const event = parseSentinelLogEvent(line);
  if (time === null || event === null || !isEventForCluster(topology, event)) return [];
  return [{ time, kind: "sentinel", sentinel, event }];
}

/** A line of `vedette history --events --json` that comes from the connection to a Sentinel. */
export type SentinelEventLineJson = {
  time: string;
  /** The Sentinel. */
  source: string;
} & (
  | {
      /** An event that a Sentinel published, such as `+sdown`. */
      kind: "sentinel";
      event: string;
      message: string;
    }
  | {
      /** The connection to a Sentinel was lost. */
      kind: "lost";
      reason: string;
    }
  | {
      /** The connection was restored. */
      kind: "reconnected";
    }
);

/** A line of `vedette history --events --json` that comes from the history. */
export interface RecordedEventLineJson extends HistoryEventJson {
  /** `supervisor` or a command. */
  source: string;
}

/** Formats an event as one line of JSON. Sentinel events keep their original message. */
export function formatEventJson(event: ClusterEvent): string {
  return JSON.stringify(toEventLineJson(event));
}

function toEventLineJson(event: ClusterEvent): SentinelEventLineJson | RecordedEventLineJson {
  const time = new Date(event.time).toISOString();
  switch (event.kind) {
    case "sentinel": {
      const { channel, raw } = event.event;
      return { time, source: event.sentinel, kind: "sentinel", event: channel, message: raw };
    }
    case "history": {
      const { time: recordedTime, by, ...fields } = toHistoryEventJson(event.event);
      return { time: recordedTime, source: by, ...fields };
    }
    case "lost":
      return { time, source: event.sentinel, kind: "lost", reason: event.reason };
    case "reconnected":
      return { time, source: event.sentinel, kind: "reconnected" };
  }
}

/**
 * Sorts events from several sources by time. Some sources push events immediately and others are polled, so
 * every event is delayed briefly.
 */
export class EventReorderBuffer {
  private pending: ClusterEvent[] = [];

  constructor(private readonly delayMs: number) {}

  add(event: ClusterEvent): void {
    this.pending.push(event);
  }

  /**
   * Removes and returns the events whose delay has passed, oldest first. `now` is a Unix timestamp in ms;
   * pass `Infinity` to drain the buffer.
   */
  takeReady(now: number): ClusterEvent[] {
    const isReady = ({ time }: ClusterEvent) => time <= now - this.delayMs;
    const ready = this.pending.filter(isReady).sort((a, b) => a.time - b.time);
    this.pending = this.pending.filter((event) => !isReady(event));
    return ready;
  }
}
