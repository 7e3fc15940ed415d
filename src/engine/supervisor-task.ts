import { describeError, VedetteError } from "../base/errors.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { NodeId } from "../config/topology.ts";

/**
 * Work that the supervisor does in the background after each observation of the cluster.
 *
 * The supervisor never waits for a task, but all tasks share its event loop. Do slow synchronous work in a
 * child process (`cli-subprocess.ts`).
 */
export interface SupervisorTask {
  /** Identifies the task in the log and in the `task` label of the metrics. */
  readonly name: string;
  /**
   * How long a run may take, in ms. A timeout is logged and counted, and it aborts the run's signal. It cannot
   * end a run that ignores the signal.
   */
  readonly timeoutMs: number;
  /** Updates in-memory state from every observation, in order, even during a run. Called before `run`. */
  observe?(snapshot: Snapshot): void;
  /**
   * Does the work that is due, if any, and rejects on failure. Observations are skipped until the returned
   * promise settles, even after a timeout, so runs never overlap.
   *
   * @param signal aborts on timeout and when the supervisor stops
   */
  run(snapshot: Snapshot, signal: AbortSignal): Promise<void>;
  /** Releases sockets and other resources when the supervisor stops. A run may still be in progress. */
  close?(): void;
}

/**
 * Runs `work` for all nodes concurrently. Unlike `Promise.all`, waits for every node even if one fails, so that
 * no work outlasts a task's run.
 *
 * @throws {VedetteError} with a message that names each failed node and its error
 */
export async function runTaskOnNodesConcurrently(
  nodes: readonly NodeId[],
  work: (node: NodeId) => Promise<void>,
): Promise<void> {
  const results = await Promise.allSettled(nodes.map(work));
  const failures = results.flatMap((result, index) =>
    result.status === "rejected" ? [`${nodes[index]}: ${describeError(result.reason)}`] : [],
  );
  if (failures.length > 0) throw new VedetteError(failures.join("; "));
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
