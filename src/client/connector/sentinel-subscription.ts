import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { connect, type ConnectOptions, type RedisConnection } from "../../redis/connection.ts";
import { getClientsInfo, parseInfo } from "../../redis/info.ts";
import {
  parseSentinelEvent,
  type SentinelEvent,
  type SentinelEventAddress,
} from "../../redis/sentinel-events.ts";
import { getBackoffMs } from "./backoff.ts";

/**
 * The fraction of a Sentinel's `maxclients` above which the connector does not subscribe. The rest is
 * reserved for short queries: if subscriptions used every slot, they would lock out other clients, starting
 * nodes and the other Sentinels.
 */
const MAX_CLIENT_USAGE_RATIO = 0.75;

export interface SentinelEventListener {
  onEvent: (event: SentinelEvent) => void;
  /**
   * Called when the subscription is established after an interruption or a failed attempt. Events may have
   * been missed.
   */
  onResubscribe: () => void;
}

const activeSubscriptions: SentinelSubscription[] = [];

/**
 * Returns the process-wide subscription to a Sentinel. Callers with identical connection options share one.
 */
export function getSentinelSubscription(options: ConnectOptions): SentinelSubscription {
  const existing = activeSubscriptions.find((subscription) =>
    isDeepStrictEqual(subscription.options, options),
  );
  return existing ?? new SentinelSubscription(options);
}

/**
 * A subscription to one Sentinel's failover events. It reconnects for as long as it has listeners, and does
 * not keep the process alive.
 */
export class SentinelSubscription {
  private readonly listeners = new Set<SentinelEventListener>();
  private stopController: AbortController | null = null;
  /** True while the subscription is established and receives events. */
  isActive = false;

  constructor(readonly options: ConnectOptions) {}

  addListener(listener: SentinelEventListener): void {
    this.listeners.add(listener);
    if (this.stopController !== null) return;
    this.stopController = new AbortController();
    activeSubscriptions.push(this);
    void this.keepSubscribed(this.stopController.signal);
  }

  removeListener(listener: SentinelEventListener): void {
    if (!this.listeners.delete(listener) || this.listeners.size > 0) return;
    activeSubscriptions.splice(activeSubscriptions.indexOf(this), 1);
    this.stopController?.abort();
    this.stopController = null;
  }

  private async keepSubscribed(signal: AbortSignal): Promise<void> {
    for (let mayHaveMissedEvents = false, failures = 0; !signal.aborted; mayHaveMissedEvents = true) {
      // Ignore the failure if this Sentinel is down, hung, full or denies access. The others still deliver
      // events, and the master query reports the cause.
      const wasSubscribed = await this.subscribeUntilClosed(signal, mayHaveMissedEvents).catch(() => false);
      failures = wasSubscribed ? 0 : failures + 1;
      if (!signal.aborted)
        await delay(getBackoffMs(failures), undefined, { ref: false, signal }).catch(() => {});
    }
  }

  /**
   * Subscribes once and resolves to true when the connection closes. Resolves to false without subscribing if
   * the Sentinel is near its client limit.
   */
  private async subscribeUntilClosed(signal: AbortSignal, mayHaveMissedEvents: boolean): Promise<boolean> {
    const connection = await connect({ ...this.options, signal });
    const close = () => connection.close();
    signal.addEventListener("abort", close);
    try {
      if (signal.aborted || (await isNearClientLimit(connection))) return false;
      const closed = new Promise<void>((resolve) => connection.onClose(resolve));
      const onMessage = (message: string, channel: string) =>
        this.dispatch(parseSentinelEvent(channel, message));
      await Promise.all(FAILOVER_EVENT_CHANNELS.map((channel) => connection.subscribe(channel, onMessage)));
      this.isActive = true;
      if (mayHaveMissedEvents) for (const listener of this.listeners) listener.onResubscribe();
      await closed;
      return true;
    } finally {
      this.isActive = false;
      signal.removeEventListener("abort", close);
      close();
    }
  }

  private dispatch(event: SentinelEvent): void {
    for (const listener of this.listeners) listener.onEvent(event);
  }
}

/**
 * Returns true if a Sentinel is too close to `maxclients` for another subscriber. The count includes this
 * connection, so clients that connect simultaneously cannot overshoot the limit.
 */
async function isNearClientLimit(connection: RedisConnection): Promise<boolean> {
  // An error reply is returned as a value, so a user without permission for `INFO` can still subscribe.
  const [text] = await connection.callPipelined([["INFO", "clients"]]);
  const { connected, max } = getClientsInfo(parseInfo(typeof text === "string" ? text : ""));
  return connected !== null && max !== null && connected > max * MAX_CLIENT_USAGE_RATIO;
}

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
  "-failover-abort-master-timeout",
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
    case "-failover-abort-master-timeout":
      return { do: "cancel" };
    default:
      return null;
  }
}
