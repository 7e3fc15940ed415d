import {
  CLIENT_WARNING_FRACTION,
  type ActivityCondition,
  type ActivityReport,
} from "../../../cluster/resources/node-activity-report.ts";

const BUSY_FRACTION = 0.85;
const HIGH_LATENCY_MS = 20;
/** Below this, the node cannot be the cause of a late reply. The network or the supervisor's host is. */
const MIN_BUSY_FRACTION_FOR_LATENCY = 0.2;
/** A burst, a fork or one slow command does not last this long and for this many samples. */
const SUSTAINED = { ms: 18_000, samples: 3 };
/** This many normal samples in a row end an overload. */
const RECOVERY_SAMPLES = 2;
/** Client buffers are large from this fraction of `maxmemory`, or from this size. */
const LARGE_BUFFERS = { fraction: 0.1, bytes: 64 * 2 ** 20 };

/** For how long and in how many samples a limit was exceeded, and how many normal samples have followed. */
interface Streak {
  ms: number;
  samples: number;
  misses: number;
}

export type OverloadStreaks = Record<"busy" | "latency", Streak>;

const NO_STREAK: Streak = { ms: 0, samples: 0, misses: 0 };
export const NO_STREAKS: OverloadStreaks = { busy: NO_STREAK, latency: NO_STREAK };

/** Returns true if the main thread does enough work to delay its clients, so that the latency is worth probing. */
export function canDelayClients({ busyFraction }: ActivityReport): boolean {
  return busyFraction >= MIN_BUSY_FRACTION_FOR_LATENCY;
}

/** Adds a sample to the streaks. */
export function extendStreaks({ busy, latency }: OverloadStreaks, report: ActivityReport): OverloadStreaks {
  const extend = (streak: Streak, isExceeded: boolean): Streak => {
    if (isExceeded) return { ms: streak.ms + report.intervalMs, samples: streak.samples + 1, misses: 0 };
    return streak.misses + 1 >= RECOVERY_SAMPLES ? NO_STREAK : { ...streak, misses: streak.misses + 1 };
  };
  return {
    busy: extend(busy, report.busyFraction >= BUSY_FRACTION),
    latency: extend(latency, canDelayClients(report) && (report.latencyMs ?? 0) >= HIGH_LATENCY_MS),
  };
}

/**
 * Returns the reasons to record a report.
 * @param memory the memory of the clients' buffers, subscriptions and the like, and `maxmemory` (0 for no limit)
 */
export function listConditions(
  streaks: OverloadStreaks,
  { clients, maxClients }: ActivityReport,
  memory: { bufferBytes: number; maxBytes: number },
): ActivityCondition[] {
  const conditions: ActivityCondition[] = (["busy", "latency"] as const).filter(
    (name) => streaks[name].ms >= SUSTAINED.ms && streaks[name].samples >= SUSTAINED.samples,
  );
  if (maxClients !== null && clients > maxClients * CLIENT_WARNING_FRACTION) conditions.push("clients");
  if (
    memory.bufferBytes >= Math.min(LARGE_BUFFERS.bytes, memory.maxBytes * LARGE_BUFFERS.fraction || Infinity)
  )
    conditions.push("buffers");
  return conditions;
}
