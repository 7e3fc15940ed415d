import { describeError } from "../base/errors.ts";

/**
 * Runs work that may outlast the observation interval. Skips a run while the previous one is in progress, and
 * reports errors instead of throwing.
 */
export class NonOverlappingTaskRunner {
  isRunning = false;

  constructor(private readonly onError: (reason: string) => void) {}

  async run(work: () => Promise<void>): Promise<void> {
    if (this.isRunning) return;
    this.isRunning = true;
    try {
      await work();
    } catch (error) {
      this.onError(describeError(error));
    } finally {
      this.isRunning = false;
    }
  }
}

/** Reports the errors of retried work, suppressing consecutive repeats of the same error. */
export class ErrorDeduplicator {
  private lastReported: string | null = null;

  constructor(private readonly report: (reason: string) => void) {}

  reportOnce(reason: string): void {
    if (reason !== this.lastReported) this.report(reason);
    this.lastReported = reason;
  }

  reset(): void {
    this.lastReported = null;
  }
}
