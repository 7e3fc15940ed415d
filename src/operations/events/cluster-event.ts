import type { SentinelEvent } from "../../redis/events.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import type { LogLine } from "../../runtimes/logs/log-lines.ts";
import { toHistoryEventJson } from "../history/happenings.ts";
import { parseSentinelLogEvent } from "../history/failover-logs.ts";
import { isEventForCluster } from "./sentinel-events.ts";

/** An event that `vedette events` reports. `time` is wall clock ms. */
export type ClusterEvent = { time: number } & (
  | { kind: "sentinel"; sentinel: NodeId; event: SentinelEvent }
  | { kind: "history"; event: HistoryEvent }
  /** A Sentinel can no longer be listened to, and can again: what it said meanwhile comes from its log. */
  | { kind: "lost"; sentinel: NodeId; reason: string }
  | { kind: "back"; sentinel: NodeId }
);

export function toClusterEvent(event: HistoryEvent): ClusterEvent {
  return { time: event.time, kind: "history", event };
}

/** The event in a line of a Sentinel's log, or nothing. */
export function parseSentinelLogEvents(topology: Topology, line: LogLine): ClusterEvent[] {
  const { node: sentinel, time } = line;
  const event = parseSentinelLogEvent(line);
  if (time === null || event === null || !isEventForCluster(topology, event)) return [];
  return [{ time, kind: "sentinel", sentinel, event }];
}

/** One object a line, with the event as it was said. */
export function formatEventJson(event: ClusterEvent): string {
  const time = new Date(event.time).toISOString();
  switch (event.kind) {
    case "sentinel": {
      const { channel, raw } = event.event;
      return JSON.stringify({ time, source: event.sentinel, kind: "sentinel", event: channel, message: raw });
    }
    case "history": {
      const { by, ...fields } = toHistoryEventJson(event.event);
      return JSON.stringify({ time, source: by, ...fields });
    }
    case "lost":
      return JSON.stringify({ time, source: event.sentinel, kind: "lost", reason: event.reason });
    case "back":
      return JSON.stringify({ time, source: event.sentinel, kind: "back" });
  }
}

/**
 * Puts what comes from several sources into the order of time: some are heard at once and some only looked at now
 * and then, so everything is held back a little.
 */
export class EventReorderBuffer {
  private pending: ClusterEvent[] = [];

  constructor(private readonly delayMs: number) {}

  add(event: ClusterEvent): void {
    this.pending.push(event);
  }

  /** The events that are old enough by now, oldest first. `now` is wall clock ms; Infinity gives everything. */
  takeReady(now: number): ClusterEvent[] {
    const isReady = ({ time }: ClusterEvent) => time <= now - this.delayMs;
    const ready = this.pending.filter(isReady).sort((a, b) => a.time - b.time);
    this.pending = this.pending.filter((event) => !isReady(event));
    return ready;
  }
}
