import { setMaxListeners } from "node:events";

/**
 * A timeout for a group of concurrent requests that counts only the time in which this process waits.
 *
 * On a busy host, this process is slow too: most of the time of several TLS handshakes is its own work. A
 * wall-clock timeout that is short enough to report a hung server quickly would report healthy ones there.
 * The timer does not keep the process alive.
 */
export class IdleTimeout {
  private readonly controller = new AbortController();
  /** Aborts once the event loop has been idle for `idleMs` since the last restart. */
  readonly signal: AbortSignal = this.controller.signal;
  private idleAtStartMs = getIdleMs();

  constructor(private readonly idleMs: number) {
    setMaxListeners(0, this.signal); // every pending request listens
    this.check();
  }

  /** Starts the timeout again. Call it after each reply, which shows that the requests are making progress. */
  restart(): void {
    this.idleAtStartMs = getIdleMs();
  }

  private check(): void {
    const remainingMs = this.idleMs - (getIdleMs() - this.idleAtStartMs);
    if (remainingMs <= 0) this.controller.abort();
    else setTimeout(() => this.check(), remainingMs).unref();
  }
}

function getIdleMs(): number {
  return performance.eventLoopUtilization().idle;
}
