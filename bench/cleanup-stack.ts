import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { WorkloadShape } from "../test/workload/application.ts";

type Cleanup = () => Promise<void> | void;

/**
 * Collects cleanup functions for everything that the benchmarks start or create, and runs them in reverse
 * order, also after a failure.
 */
export class CleanupStack {
  private readonly cleanups: Cleanup[] = [];
  private disposal: Promise<void> | null = null;
  private readonly interrupt = new AbortController();

  /**
   * A signal that aborts when cleanup starts, so that a running command cannot restart what was just cleaned
   * up.
   */
  get interrupted(): AbortSignal {
    return this.interrupt.signal;
  }

  /**
   * Registers a cleanup function and returns it, so that the caller can run it earlier. The function must be
   * idempotent.
   */
  defer(cleanup: Cleanup): Cleanup {
    this.cleanups.push(cleanup);
    return cleanup;
  }

  /** Returns a stack that can be disposed of early. Otherwise, it is disposed of with this one. */
  createChild(): CleanupStack {
    const child = new CleanupStack();
    this.defer(() => child.dispose());
    return child;
  }

  createTempDir(): string {
    const dir = mkdtempSync(join(tmpdir(), "vedette-bench-"));
    this.defer(() => rmSync(dir, { recursive: true, force: true }));
    return dir;
  }

  dispose(): Promise<void> {
    this.disposal ??= this.runCleanups();
    return this.disposal;
  }

  private async runCleanups(): Promise<void> {
    this.interrupt.abort();
    for (let cleanup = this.cleanups.pop(); cleanup !== undefined; cleanup = this.cleanups.pop()) {
      try {
        await cleanup();
      } catch (error) {
        process.stderr.write(`bench: cleanup failed: ${String(error)}\n`);
      }
    }
  }
}

/** The options and services that every benchmark receives. */
export interface BenchContext {
  /** The number of times to repeat each measurement. */
  runs: number;
  /** Use shorter runs and less data, to check that a benchmark works. The results are not meaningful. */
  quick: boolean;
  /** The data set sizes for the benchmarks on hosts, in MB. 0 is an empty cluster. */
  dataSizesMb: readonly number[];
  /** How long to count false failovers, in ms. */
  durationMs: number;
  /** The parameters of the `workload` benchmark, and how long it measures the archive, in ms. */
  workload: WorkloadShape;
  workloadMs: number;
  cleanup: CleanupStack;
  log: (line: string) => void;
  /** Logs a failure after which the benchmark continues, and makes the exit code 1. */
  reportFailure: (message: string) => void;
}
