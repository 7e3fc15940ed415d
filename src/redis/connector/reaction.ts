import type { EventAddress, SentinelEvent } from "../events.ts";

/** The meaning of a Sentinel's event for a client. */
export type SentinelEventReaction =
  /** Sentinel has chosen this replica: the old master's days are over, watch it become master. */
  | { do: "await"; replica: EventAddress }
  /** Sentinel names this master. */
  | { do: "move"; master: EventAddress }
  /** The replica was not promoted in time: its failover is off. */
  | { do: "forget" }
  /** Something was decided that this event does not name: ask. */
  | { do: "ask" };

/**
 * The events to subscribe to, so that an ACL of these channels is enough.
 *
 * `+failover-state-send-slaveof-noone` comes one of Sentinel's ticks (up to 0.1 s) before the replica detaches. Who
 * leaves the old master then has its last writes replicated; who waits for `+switch-master`, 0.9 s after the
 * promotion, goes on writing what a live old master will lose.
 */
export const FAILOVER_EVENT_CHANNELS = [
  "+failover-state-send-slaveof-noone",
  "+failover-state-wait-promotion",
  "+promoted-slave",
  "+failover-state-reconf-slaves",
  "+config-update-from",
  "+switch-master",
  "-failover-abort-slave-timeout",
] as const;

/** The reaction to an event, if it is about the master of this name. */
export function getEventReaction(event: SentinelEvent, masterName: string): SentinelEventReaction | null {
  if (event.kind === "switch-master")
    return event.name === masterName ? { do: "move", master: event.to } : null;
  if (event.kind !== "instance" || event.master.name !== masterName) return null;
  switch (event.channel) {
    case "+failover-state-send-slaveof-noone":
    case "+failover-state-wait-promotion":
    case "+promoted-slave":
      return event.instance === "replica" ? { do: "await", replica: event.address } : null;
    case "+failover-state-reconf-slaves":
    case "+config-update-from":
      return { do: "ask" };
    case "-failover-abort-slave-timeout":
      return { do: "forget" };
    default:
      return null;
  }
}
