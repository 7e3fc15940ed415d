import type { Clock } from "../clock.ts";

/** A sleep that ends early when something happens, also if it happened just before. */
export class WakeableSleep {
  private waker = new AbortController();
  private woken = false;

  constructor(private readonly clock: Clock) {}

  wake(): void {
    this.woken = true;
    this.waker.abort();
  }

  /** Returns after `ms`, or once it is woken or `signal` aborts. */
  async sleep(ms: number, signal: AbortSignal): Promise<void> {
    const waker = new AbortController();
    this.waker = waker;
    // Not AbortSignal.any: Node.js 20 keeps 57 bytes of each call for as long as `signal` lives, which was 10 MB a day.
    const onAbort = () => waker.abort();
    signal.addEventListener("abort", onAbort);
    if (!this.woken && !signal.aborted) await this.clock.sleep(ms, waker.signal);
    signal.removeEventListener("abort", onAbort);
    this.woken = false;
  }
}
