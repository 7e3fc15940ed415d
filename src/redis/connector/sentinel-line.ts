import { setTimeout as delay } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import { connect, type ConnectOptions, type RedisConnection } from "../client.ts";
import { parseSentinelEvent, type SentinelEvent } from "../events.ts";
import { getClientsInfo, parseInfo } from "../info.ts";
import { getBackoffMs } from "./back-off.ts";
import { FAILOVER_EVENT_CHANNELS } from "./reaction.ts";

/**
 * Of its `maxclients`: a Sentinel that has more keeps the rest for those who ask and hang up. Subscriptions that fill
 * it lock out other clients, the nodes that start, and the Sentinels themselves.
 */
const MAX_CLIENT_USAGE_RATIO = 0.75;

export interface SentinelEventListener {
  onEvent: (event: SentinelEvent) => void;
  /** The Sentinel listens to us again after it did not: events may have been missed. */
  onResubscribe: () => void;
}

const activeSubscriptions: SentinelSubscription[] = [];

/** This process's line to a Sentinel; the same for all that reach it in the same way. */
export function getSentinelSubscription(options: ConnectOptions): SentinelSubscription {
  const existing = activeSubscriptions.find((subscription) =>
    isDeepStrictEqual(subscription.options, options),
  );
  return existing ?? new SentinelSubscription(options);
}

/** One subscription to one Sentinel, made again whenever it ends, as long as anybody listens. Keeps no process alive. */
export class SentinelSubscription {
  private readonly listeners = new Set<SentinelEventListener>();
  private stopController: AbortController | null = null;
  /** Whether events arrive now. */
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
      // Down, hung, full or refusing us: the other Sentinels tell us, and whoever asks them all says why.
      const wasSubscribed = await this.subscribeUntilClosed(signal, mayHaveMissedEvents).catch(() => false);
      failures = wasSubscribed ? 0 : failures + 1;
      if (!signal.aborted)
        await delay(getBackoffMs(failures), undefined, { ref: false, signal }).catch(() => {});
    }
  }

  /** Resolves when the subscription has ended; with false when there was none, since the Sentinel needs its room. */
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

/** Counts ourselves, so that of many who come at once only as many stay as there is room for. */
async function isNearClientLimit(connection: RedisConnection): Promise<boolean> {
  // An error is a value here: a user who may not ask is no reason to go without events.
  const [text] = await connection.callPipelined([["INFO", "clients"]]);
  const { connected, max } = getClientsInfo(parseInfo(typeof text === "string" ? text : ""));
  return connected !== null && max !== null && connected > max * MAX_CLIENT_USAGE_RATIO;
}
