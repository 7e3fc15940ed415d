import { isDataLoadFailure } from "../cluster/advice/failure-cause.ts";
import type { LoggedError } from "../cluster/advice/node-causes.ts";

/**
 * The inputs of the policy that decides when an exited node is restarted.
 *
 * A node restarts immediately the first time, then with exponential backoff. A crash-looping node is reported
 * and retried less and less often, but indefinitely: the cause (a full disk, low memory) may clear
 * unattended, and a busy loop would hide a server that cannot start. A node that cannot load its data is
 * reported immediately and retried rarely, because with a large data set each attempt spends minutes replying
 * -LOADING.
 *
 * The current master is an exception. While another node can replace it, it is not restarted before the
 * Sentinels have decided. A restart may bring back older data (RDB only), and Sentinel treats -LOADING as
 * alive, so no failover would happen during a long load. See
 * docs/decisions/delayed-master-restart.md.
 */
export interface RestartPolicyInput {
  /** The current time (monotonic ms). */
  now: number;
  /** When the exit was detected (monotonic ms). */
  exitedAt: number;
  /** The exit reason from `readNodeExitReason`, which contains no text from a client; null if there is none. */
  exitReason: LoggedError | null;
  /** Times of the node's earlier restarts (monotonic ms), oldest first. */
  restarts: readonly number[];
  /** Number of restarts since the node was reported as crash-looping; null if it is not crash-looping. */
  crashLoopRetries: number | null;
  limit: { restarts: number; windowMs: number };
  /** True if the Sentinels still report this node as master. */
  isMaster: boolean;
  /** True if the Sentinels can promote another node in its place. */
  replaceable: boolean;
  /** The time that Sentinel may need for a failover, including one failed attempt, in ms. */
  failoverWaitMs: number;
}

export interface RestartDecision {
  /** The earliest restart time (monotonic ms). */
  at: number;
  /** Why the node is reported as crash-looping; null if it is not. */
  crashLoopReason: string | null;
}

const FIRST_BACKOFF_MS = 500;
const MAX_BACKOFF_MS = 30_000;
/** Retry delays for a crash-looping node, in ms. They match CrashLoopBackOff in Kubernetes. */
const FIRST_CRASH_LOOP_DELAY_MS = 10_000;
const MAX_CRASH_LOOP_DELAY_MS = 300_000;

/** Decides when an exited node may be restarted and whether it counts as crash-looping. */
export function decideRestart(facts: RestartPolicyInput): RestartDecision {
  const { exitedAt, exitReason, crashLoopRetries } = facts;
  const recent = facts.restarts.filter((at) => facts.now - at < facts.limit.windowMs).length;
  const crashLoopReason = getCrashLoopReason(facts, recent);
  const backoffMs =
    crashLoopReason === null
      ? getRestartBackoffMs(recent)
      : isDataLoadFailure(exitReason)
        ? MAX_CRASH_LOOP_DELAY_MS
        : getCrashLoopDelayMs(crashLoopRetries ?? 0);
  const failoverWaitMs = facts.isMaster && facts.replaceable ? facts.failoverWaitMs : 0;
  return { at: exitedAt + Math.max(backoffMs, failoverWaitMs), crashLoopReason };
}

function getCrashLoopReason(
  { exitReason, crashLoopRetries, limit }: RestartPolicyInput,
  recent: number,
): string | null {
  if (exitReason !== null && isDataLoadFailure(exitReason)) return exitReason.message;
  if (crashLoopRetries === null && recent < limit.restarts) return null;
  const frequency =
    crashLoopRetries === null || crashLoopRetries === 0
      ? `it exited ${recent + 1} times within ${limit.windowMs / 1000} s`
      : `it has exited ${limit.restarts + 1 + crashLoopRetries} times`;
  return exitReason === null ? frequency : `${frequency}: ${exitReason.message}`;
}

/** Returns the delay in ms after a number of recent restarts: 0, 0.5, 1, 2, 4 … s, up to 30 s. */
export function getRestartBackoffMs(restarts: number): number {
  return restarts === 0 ? 0 : Math.min(FIRST_BACKOFF_MS * 2 ** (restarts - 1), MAX_BACKOFF_MS);
}

/** Returns the delay in ms before retrying a crash-looping node: 10, 20, 40 … s, up to 5 min. */
export function getCrashLoopDelayMs(tries: number): number {
  return Math.min(FIRST_CRASH_LOOP_DELAY_MS * 2 ** tries, MAX_CRASH_LOOP_DELAY_MS);
}
