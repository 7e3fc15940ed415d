import { tryReadText } from "./file-reads.ts";

// Measures how long this process waits for a CPU. Unlike the load average, that also reflects CPU quotas. See
// docs/decisions/overload.md.

/** The fixed timeouts allow for work that takes this many times its CPU time. */
const TOLERATED_SLOWDOWN = 4;
const MAX_TIMEOUT_FACTOR = 15;
/** From this slowdown on, a timeout says nothing about the other process. */
const STARVED_SLOWDOWN = 20;

const SAMPLE_INTERVAL_MS = 1_000;
const WINDOW_MS = 10_000;
/** Is added to the CPU time, so that a few late wake-ups of an idle process do not count. */
const MIN_RUNNING_MS = 50;

/** The time that a thread has spent on a CPU and waiting for one, in ms. */
export interface SchedulerTimes {
  runningMs: number;
  waitingMs: number;
}

/** Reads the times of a process's main thread. Returns null on systems other than Linux, or if the process has exited. */
export function readSchedulerTimes(pid: number | "self"): SchedulerTimes | null {
  const [, running, waiting] = /^(\d+) (\d+)/.exec(tryReadText(`/proc/${pid}/schedstat`) ?? "") ?? [];
  return running === undefined
    ? null
    : { runningMs: Number(running) / 1e6, waitingMs: Number(waiting) / 1e6 };
}

/** Computes how many times longer a thread's recent work took than it would on a free CPU. */
export class SlowdownMeter {
  /** Oldest first. The first measurement covers the time since the process started. */
  private readonly samples = [{ at: -Infinity, runningMs: 0, waitingMs: 0 }];
  private slowdown = 1;

  constructor(private readonly read: () => SchedulerTimes | null) {}

  /** Returns the slowdown over at least the last 10 s, or 1 if it cannot be measured. `now` is in monotonic ms. */
  measure(now: number): number {
    const { samples } = this;
    const times = now - (samples.at(-1)?.at ?? 0) < SAMPLE_INTERVAL_MS ? null : this.read();
    if (times === null) return this.slowdown;
    while (now - (samples[1]?.at ?? now) >= WINDOW_MS) samples.shift();
    const [start = times] = samples;
    samples.push({ at: now, ...times });
    this.slowdown =
      1 + (times.waitingMs - start.waitingMs) / (times.runningMs - start.runningMs + MIN_RUNNING_MS);
    return this.slowdown;
  }
}

let watched: { meter: SlowdownMeter; stretchesTimeouts: boolean } | null = null;

/**
 * Enables the measurement for this process. Only entry points call it, so the library never depends on its application's load.
 * @param stretchesTimeouts also enables `stretchTimeout`. A process that acts on its observations without a lease must not.
 * @returns a function that ends the measurement
 */
export function watchCpuStarvation({ stretchesTimeouts }: { stretchesTimeouts: boolean }): () => void {
  watched = { meter: new SlowdownMeter(() => readSchedulerTimes("self")), stretchesTimeouts };
  return () => void (watched = null);
}

/** Returns true if this process waits for a CPU longer than the fixed timeouts allow for, and may lengthen them. */
export function isSlowedDown(): boolean {
  return watched?.stretchesTimeouts === true && watched.meter.measure(performance.now()) > TOLERATED_SLOWDOWN;
}

/** Returns true if this process gets so little CPU time that its timeouts prove nothing. */
export function isStarved(): boolean {
  return watched !== null && watched.meter.measure(performance.now()) >= STARVED_SLOWDOWN;
}

/**
 * Lengthens a timeout by up to 15 times while this process waits for a CPU. Use it wherever a longer wait is harmless. Never use
 * it inside a write pause or another period that ends by itself. To poll, set `PollOptions.stretches` instead.
 */
export function stretchTimeout(timeoutMs: number): number {
  if (watched?.stretchesTimeouts !== true) return timeoutMs;
  const factor = Math.floor(watched.meter.measure(performance.now()) / TOLERATED_SLOWDOWN);
  return timeoutMs * Math.max(1, Math.min(factor, MAX_TIMEOUT_FACTOR));
}
