import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

type Cleanup = () => Promise<void> | void;

/** Everything that the benches started or made, to be taken back in reverse order whatever happens. */
export class CleanupStack {
  private readonly cleanups: Cleanup[] = [];
  private disposal: Promise<void> | null = null;
  private readonly interrupt = new AbortController();

  /** Aborted when the end begins: a command under way must not start what has just been undone. */
  get interrupted(): AbortSignal {
    return this.interrupt.signal;
  }

  /** Returns the undo for those that want to be earlier; doing it twice must be harmless. */
  defer(cleanup: Cleanup): Cleanup {
    this.cleanups.push(cleanup);
    return cleanup;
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
        process.stderr.write(`bench: clearing up: ${String(error)}\n`);
      }
    }
  }
}

/** What a bench works with. */
export interface BenchContext {
  /** Turns of each measurement. */
  runs: number;
  /** Shorter and smaller: to see that a bench works. Its figures are no figures. */
  quick: boolean;
  cleanup: CleanupStack;
  log: (line: string) => void;
}
