import { ReconnectBackoff } from "./reconnect-backoff.ts";

/** A connection that a server has accepted, but that is not ready yet. */
export interface ConnectionAttempt {
  /** Monotonic ms. */
  readonly startedAt: number;
  isClosed(): boolean;
  close(): void;
}

/** The attempts to connect to one server that have timed out, and that the next callers continue. */
export class LateAttempts<T extends ConnectionAttempt> {
  private readonly expiryTimers = new Map<T, NodeJS.Timeout>();
  private readonly backoff = new ReconnectBackoff();

  /** Keeps an attempt until a caller takes it, or closes it when it has become too old. */
  keep(attempt: T): void {
    const now = performance.now();
    const expire = () => {
      this.expiryTimers.delete(attempt);
      this.backoff.recordReplacement(performance.now());
      attempt.close();
    };
    const remainingMs = attempt.startedAt + this.backoff.getWaitMs(now) - now;
    if (remainingMs <= 0) expire();
    else this.expiryTimers.set(attempt, setTimeout(expire, remainingMs).unref());
  }

  /** Removes and returns the oldest attempt that is still open, or null if there is none. */
  take(): T | null {
    for (const [attempt, timer] of this.expiryTimers) {
      clearTimeout(timer);
      this.expiryTimers.delete(attempt);
      if (!attempt.isClosed()) return attempt;
    }
    return null;
  }
}
