import { describeError } from "../errors.ts";

/** Work that may take longer than from one look to the next: it is never under way twice, and its failure ends nothing. */
export class BackgroundTask {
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

/** A failure of work that is tried again and again: told once for as long as it is the same. */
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
