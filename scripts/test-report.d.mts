export interface Outcome {
  /** Relative to the repository; empty for an unhandled error. */
  file: string;
  /** Null for an error in loading the file or in a suite's hook. */
  test: string | null;
  status: "passed" | "failed" | "skipped" | "pending";
  errors: { name: string; message: string; line: number | null }[];
}

export interface Run {
  /** Null if Vitest exited before it wrote the outcomes. */
  outcomes: Outcome[] | null;
  exitCode: number;
}

export interface Failure {
  file: string;
  test: string | null;
  line: number | null;
  error: string;
}

export interface TestSummary {
  passed: number;
  failed: number;
  skipped: number;
  failures: Failure[];
  /** The wait timeouts that caused a retry. */
  timeouts: Failure[];
}

export function selectRetries(run: Run): string[];
export function summarize(first: Run, retry: Run | null): TestSummary;
export function formatFailure(failure: Failure): string;
export function formatSummary(summary: TestSummary): string[];
