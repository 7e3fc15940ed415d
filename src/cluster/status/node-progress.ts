import prettyBytes from "pretty-bytes";
import prettyMs from "pretty-ms";
import type { NodeId } from "../../config/topology.ts";
import type { Progress, Snapshot } from "../snapshot.ts";

/**
 * A node's progress in a task whose duration depends on the size of the data set: loading, a full resync or
 * saving.
 */
export interface LoadSyncSaveProgress {
  node: NodeId;
  progress: Progress;
}

/**
 * Returns the nodes that are loading, syncing or saving data, least advanced first.
 *
 * A save is included only while a syncing replica has received nothing yet and is therefore waiting for it.
 */
export function listLoadSyncSaveProgress({ nodes }: Snapshot): LoadSyncSaveProgress[] {
  const isWaitingForSave = nodes.some(({ link, progress }) => link === "sync" && (progress?.done ?? 0) === 0);
  return nodes
    .flatMap(({ node, progress }) => (progress === null ? [] : [{ node, progress }]))
    .filter(({ progress }) => progress.work !== "save" || isWaitingForSave)
    .toSorted((one, other) => getProgressFraction(one.progress) - getProgressFraction(other.progress));
}

/** Returns the completed fraction of a task, from 0 to 1. Returns 0 if the total is unknown. */
export function getProgressFraction({ done, total }: Progress): number {
  return total === null || total === 0 ? 0 : Math.min(1, done / total);
}

const TASK_LABELS: Record<Progress["work"], string> = {
  load: "is loading its data",
  sync: "is receiving a full resync",
  "load-sync": "is loading the data from a full resync",
  save: "is saving its data",
};

/**
 * Describes a task's progress, for example `redis-master is loading its data: 43 % of 2 GB, 25 MB/s, about 45 s
 * left`.
 *
 * @param perSecond the current rate, or null if it is not known yet
 */
export function describeLoadSyncSaveProgress(
  { node, progress }: LoadSyncSaveProgress,
  perSecond: number | null,
): string {
  const { done, total, unit, work } = progress;
  const formatAmount = (count: number) =>
    unit === "bytes" ? prettyBytes(count) : `${Math.round(count)} keys`;
  const doneText =
    total === null ? formatAmount(done) : `${formatProgressPercent(progress)} of ${formatAmount(total)}`;
  if (perSecond === null || perSecond <= 0) return `${node} ${TASK_LABELS[work]}: ${doneText}`;
  const rate = `${formatAmount(perSecond)}/s`;
  const remainingMs = total === null ? 0 : Math.ceil((total - done) / perSecond) * 1000;
  const remainingText = remainingMs <= 0 ? "" : `, about ${prettyMs(remainingMs, { unitCount: 2 })} left`;
  return `${node} ${TASK_LABELS[work]}: ${doneText}, ${rate}${remainingText}`;
}

/** Formats progress as a percentage that is rounded down, such as `43 %`. */
export function formatProgressPercent(progress: Progress): string {
  return `${Math.floor(getProgressFraction(progress) * 100)} %`;
}

/**
 * How many attempts at a task count as progress from their start. A sync may be interrupted by chance, but
 * one that is interrupted every time never finishes.
 */
const MAX_COUNTED_ATTEMPTS = 3;
/**
 * Later attempts count as progress only beyond this multiple of the previous best, because a failing sync
 * does not stop at the same byte each time.
 */
const MIN_ADVANCE_FACTOR = 1.05;
/** The transfer rate is averaged over the last one to two windows of this length (ms). */
const RATE_WINDOW_MS = 15_000;

interface ProgressSample {
  /** Monotonic time in ms. */
  at: number;
  done: number;
}

interface TrackedTask {
  /** When the current attempt was first observed (monotonic ms). */
  startedAt: number;
  /** The sample that starts the current rate window, and the one that will start the next. */
  windowStart: ProgressSample;
  nextWindowStart: ProgressSample;
  /**
   * The last observed amount done. Set to Infinity when the task disappears, so that its next sample starts a
   * new attempt.
   */
  lastDone: number;
  /** The amount that a sample must exceed to count as progress. */
  highWaterMark: number;
  attempts: number;
}

/** Tracks the progress of nodes across observations, so that a timeout can be extended while they advance. */
export class NodeProgressStallTracker {
  private readonly tasks = new Map<string, TrackedTask>();
  private advanceCount = 0;

  /**
   * The number of times that any task has advanced. A task that keeps restarting counts only when it gets
   * further than before.
   */
  get advances(): number {
    return this.advanceCount;
  }

  record(now: number, activeTasks: readonly LoadSyncSaveProgress[]): void {
    const keys = new Set(activeTasks.map(getTaskKey));
    for (const [key, tracked] of this.tasks) if (!keys.has(key)) tracked.lastDone = Infinity;
    for (const task of activeTasks) {
      const { done } = task.progress;
      const previous = this.tasks.get(getTaskKey(task));
      // Progress reported by the node and progress read from its open files differ slightly, so a small
      // decrease is not a restart.
      const tracked =
        previous === undefined || done < previous.lastDone / 2 ? startAttempt(now, done, previous) : previous;
      if (done > tracked.highWaterMark) this.advanceCount += 1;
      tracked.highWaterMark = Math.max(tracked.highWaterMark, done);
      tracked.lastDone = done;
      if (now - tracked.nextWindowStart.at >= RATE_WINDOW_MS)
        Object.assign(tracked, { windowStart: tracked.nextWindowStart, nextWindowStart: { at: now, done } });
      this.tasks.set(getTaskKey(task), tracked);
    }
  }

  /** Returns how long the task has been observed running, in ms. */
  getElapsedMs(now: number, task: LoadSyncSaveProgress): number {
    return now - (this.tasks.get(getTaskKey(task))?.startedAt ?? now);
  }

  /** Returns the task's recent rate in bytes or keys per second, or null if it has just started. */
  getRatePerSecond(now: number, task: LoadSyncSaveProgress): number | null {
    const start = this.tasks.get(getTaskKey(task))?.windowStart;
    if (start === undefined || start.at === now) return null;
    return ((task.progress.done - start.done) / (now - start.at)) * 1000;
  }
}

function startAttempt(now: number, done: number, previous: TrackedTask | undefined): TrackedTask {
  const attempts = (previous?.attempts ?? 0) + 1;
  const highWaterMark =
    previous !== undefined && attempts > MAX_COUNTED_ATTEMPTS
      ? previous.highWaterMark * MIN_ADVANCE_FACTOR
      : -1;
  const sample = { at: now, done };
  return {
    startedAt: now,
    windowStart: sample,
    nextWindowStart: sample,
    lastDone: done,
    highWaterMark,
    attempts,
  };
}

function getTaskKey({ node, progress }: LoadSyncSaveProgress): string {
  return `${node} ${progress.work}`;
}
