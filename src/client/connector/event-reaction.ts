import type { SentinelEventAddress, SentinelEvent } from "../../redis/sentinel-events.ts";

/** The action that a client takes in response to a Sentinel event. */
export type SentinelEventReaction =
  /** Sentinel has selected this replica. Leave the old master and wait for the promotion. */
  | { do: "await"; replica: SentinelEventAddress }
  /** Sentinel reports a new master. Connect to it. */
  | { do: "move"; master: SentinelEventAddress }
  /** The failover was aborted because the replica was not promoted in time. Stop waiting for it. */
  | { do: "cancel" }
  /** The master may have changed, but the event does not include its address. Query the Sentinels. */
  | { do: "query" };

/**
 * The Sentinel channels that the connector subscribes to. An ACL needs to allow only these.
 *
 * `+failover-state-send-slaveof-noone` arrives one Sentinel tick (up to 0.1 s) before the replica detaches.
 * If a client leaves the old master then, its last writes are still replicated. If it waits for
 * `+switch-master`, 0.9 s after the promotion, it keeps sending writes that a live old master will lose.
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

/**
 * Returns the client's reaction to a Sentinel event, or null if the event is irrelevant or concerns another
 * master.
 */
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
      return { do: "query" };
    case "-failover-abort-slave-timeout":
      return { do: "cancel" };
    default:
      return null;
  }
}
