const FIRST_WAIT_MS = 3_000;
const MAX_WAIT_MS = 30_000;
/** The time without a replacement after which the wait starts over. */
const RESET_MS = 2 * MAX_WAIT_MS;

/**
 * Says how long to keep a silent connection before replacing it. Only the connection may be broken, so it cannot be kept
 * forever. But a new one costs an overloaded server a TLS handshake, so the wait doubles with each replacement.
 * All times are monotonic ms.
 */
export class ReconnectBackoff {
  private last = { waitMs: FIRST_WAIT_MS, replacedAt: -Infinity };

  getWaitMs(now: number): number {
    return now - this.last.replacedAt > RESET_MS ? FIRST_WAIT_MS : this.last.waitMs;
  }

  recordReplacement(now: number): void {
    this.last = { waitMs: Math.min(2 * this.getWaitMs(now), MAX_WAIT_MS), replacedAt: now };
  }
}
