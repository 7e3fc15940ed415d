import { isDataLoadFailure, classifyFailure } from "../cluster/trouble.ts";

/**
 * When a node that ended is started again.
 *
 * A node that ends by itself comes back at once, then with growing pauses. One that keeps ending is told of as such and
 * tried less and less often, but for ever: what was wrong (a full disk, the kernel short of memory) may pass at night, and a
 * server that cannot start must not hide behind a busy loop. One that cannot read its data is told of at once and tried
 * seldom: with much of it each vain attempt takes minutes, in which it answers -LOADING.
 *
 * The named master is different. While another node can take its place it is not restarted before the Sentinels have
 * decided: a restart may bring back older data (RDB only), and a master that loads for minutes answers -LOADING,
 * which Sentinel takes for alive, so nobody would fail over. See docs/decisions/master-crash-waits-for-sentinel.md.
 */
export interface RestartPolicyInput {
  /** Monotonic ms. */
  now: number;
  /** When the process was found ended: monotonic ms. */
  exitedAt: number;
  /** Why it ended, in its own words; null when they do not tell. */
  exitReason: string | null;
  /** When this node was restarted before: monotonic ms, oldest first. */
  restarts: readonly number[];
  /** How often it was tried since it was told of as one that keeps ending; null when it is none. */
  crashLoopRetries: number | null;
  limit: { restarts: number; windowMs: number };
  /** The Sentinels still name this node master. */
  isMaster: boolean;
  /** They can still put another node in its place. */
  replaceable: boolean;
  /** How long Sentinel may take to move the master, with one failed attempt: ms. */
  failoverWaitMs: number;
}

export interface RestartDecision {
  /** From when on it may be started: monotonic ms. */
  at: number;
  /** Why it is told of as one that keeps ending; null when it is none. */
  crashLoopReason: string | null;
}

const FIRST_BACKOFF_MS = 500;
const MAX_BACKOFF_MS = 30_000;
/** Of one that keeps ending, as Kubernetes has them. */
const FIRST_CRASH_LOOP_DELAY_MS = 10_000;
const MAX_CRASH_LOOP_DELAY_MS = 300_000;

export function decideRestart(facts: RestartPolicyInput): RestartDecision {
  const { exitedAt, exitReason, crashLoopRetries } = facts;
  const recent = facts.restarts.filter((at) => facts.now - at < facts.limit.windowMs).length;
  const crashLoopReason = getCrashLoopReason(facts, recent);
  const backoffMs =
    crashLoopReason === null
      ? getRestartBackoffMs(recent)
      : isDataLoadFailure(classifyFailure(exitReason))
        ? MAX_CRASH_LOOP_DELAY_MS
        : getCrashLoopDelayMs(crashLoopRetries ?? 0);
  const failoverWaitMs = facts.isMaster && facts.replaceable ? facts.failoverWaitMs : 0;
  return { at: exitedAt + Math.max(backoffMs, failoverWaitMs), crashLoopReason };
}

function getCrashLoopReason(
  { exitReason, crashLoopRetries, limit }: RestartPolicyInput,
  recent: number,
): string | null {
  if (exitReason !== null && isDataLoadFailure(classifyFailure(exitReason))) return exitReason;
  if (crashLoopRetries === null && recent < limit.restarts) return null;
  const frequency =
    crashLoopRetries === null || crashLoopRetries === 0
      ? `it ended ${recent + 1} times within ${limit.windowMs / 1000} s`
      : `it has ended ${limit.restarts + 1 + crashLoopRetries} times`;
  return exitReason === null ? frequency : `${frequency}: ${exitReason}`;
}

/** 0, 0.5, 1, 2, 4 … s. */
export function getRestartBackoffMs(restarts: number): number {
  return restarts === 0 ? 0 : Math.min(FIRST_BACKOFF_MS * 2 ** (restarts - 1), MAX_BACKOFF_MS);
}

/** 10, 20, 40 … s, up to 5 min. */
export function getCrashLoopDelayMs(tries: number): number {
  return Math.min(FIRST_CRASH_LOOP_DELAY_MS * 2 ** tries, MAX_CRASH_LOOP_DELAY_MS);
}
