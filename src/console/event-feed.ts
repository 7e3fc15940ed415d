/** A subscriber that is this many events behind is disconnected. */
export const MAX_SUBSCRIBER_BACKLOG_EVENTS = 1_000;

/** Reports events to `publish` until `signal` aborts. */
export type EventSource = (signal: AbortSignal, publish: (event: string) => void) => Promise<void>;

interface Subscriber {
  backlog: string[];
  wake: () => void;
}

/** Shares one event source among all subscribers. The source runs only while there is a subscriber. */
export class EventFeed {
  private readonly subscribers = new Set<Subscriber>();
  private running: AbortController | null = null;

  constructor(private readonly source: EventSource) {}

  /** Yields new events until `signal` aborts, the source fails, or the caller falls too far behind. */
  async *subscribe(signal: AbortSignal): AsyncGenerator<string> {
    if (signal.aborted) return;
    const subscriber: Subscriber = { backlog: [], wake: () => {} };
    const remove = () => this.remove(subscriber);
    signal.addEventListener("abort", remove);
    this.subscribers.add(subscriber);
    if (this.running === null) void this.run();
    try {
      while (this.subscribers.has(subscriber)) {
        const event = subscriber.backlog.shift();
        if (event === undefined) await new Promise<void>((resolve) => (subscriber.wake = resolve));
        else yield event;
      }
    } finally {
      signal.removeEventListener("abort", remove);
      remove();
    }
  }

  /** Waits for a stopped source before it starts the next one, so reconnecting clients cannot multiply the work. */
  private async run(): Promise<void> {
    while (this.subscribers.size > 0) {
      const { signal } = (this.running = new AbortController());
      // After a failure the streams close and the clients reconnect.
      await this.source(signal, (event) => this.publish(event)).catch(() => {});
      if (!signal.aborted) for (const subscriber of this.subscribers) this.remove(subscriber);
    }
    this.running = null;
  }

  private publish(event: string): void {
    for (const subscriber of this.subscribers) {
      if (subscriber.backlog.push(event) > MAX_SUBSCRIBER_BACKLOG_EVENTS) this.remove(subscriber);
      subscriber.wake();
    }
  }

  private remove(subscriber: Subscriber): void {
    this.subscribers.delete(subscriber);
    subscriber.backlog = [];
    subscriber.wake();
    if (this.subscribers.size === 0) this.running?.abort();
  }
}
