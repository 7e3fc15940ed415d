import type { Clock } from "../base/clock.ts";

/** A sleep that `wake()` interrupts. A call to `wake()` before the sleep makes it return immediately. */
export class WakeableSleep {
  private waker = new AbortController();
  private woken = false;

  constructor(private readonly clock: Clock) {}

  wake(): void {
    this.woken = true;
    this.waker.abort();
  }

  /** Waits for `ms`, or until woken or `signal` aborts. */
  async sleep(ms: number, signal: AbortSignal): Promise<void> {
    const waker = new AbortController();
    this.waker = waker;
    // Avoid `AbortSignal.any`: each call adds state to the long-lived `signal` until a garbage collection.
    const onAbort = () => waker.abort();
    signal.addEventListener("abort", onAbort);
    if (!this.woken && !signal.aborted) await this.clock.sleep(ms, waker.signal);
    signal.removeEventListener("abort", onAbort);
    this.woken = false;
  }
}
