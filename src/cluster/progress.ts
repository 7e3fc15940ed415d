import prettyBytes from "pretty-bytes";
import prettyMs from "pretty-ms";
import type { NodeId } from "../topology/model.ts";
import type { Progress, Snapshot } from "./snapshot.ts";

/** A node at work that takes longer the more data there is. */
export interface NodeTask {
  node: NodeId;
  progress: Progress;
}

/**
 * The nodes that one waits for because of how much data there is, the one that is least far first. A replica that has got nothing yet
 * waits for its master to save; how far a master is with a save that nobody waits for says nothing.
 */
export function listNodeTasks({ nodes }: Snapshot): NodeTask[] {
  const isWaitingForSave = nodes.some(({ link, progress }) => link === "sync" && (progress?.done ?? 0) === 0);
  return nodes
    .flatMap(({ node, progress }) => (progress === null ? [] : [{ node, progress }]))
    .filter(({ progress }) => progress.work !== "save" || isWaitingForSave)
    .toSorted((one, other) => getProgressFraction(one.progress) - getProgressFraction(other.progress));
}

/** From 0 to 1; 0 also where nobody knows how much there is. */
export function getProgressFraction({ done, total }: Progress): number {
  return total === null || total === 0 ? 0 : Math.min(1, done / total);
}

const TASK_LABELS: Record<Progress["work"], string> = {
  load: "reads its data",
  copy: "copies its master's data",
  "load-copy": "reads the copy of its master's data",
  save: "saves its data",
};

/** `redis-master reads its data: 43 % of 2 GB, 25 MB/s, about 45 s left`; `perSecond` is null while it is unknown. */
export function describeNodeTask({ node, progress }: NodeTask, perSecond: number | null): string {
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

export function formatProgressPercent(progress: Progress): string {
  return `${Math.floor(getProgressFraction(progress) * 100)} %`;
}

/** A sync may be cut off by accident and begin again; one that is cut off each time never ends. */
const MAX_COUNTED_ATTEMPTS = 3;
/** It is not cut off at the same byte each time: how much further counts, as a share. */
const MIN_ADVANCE_FACTOR = 1.05;
/** The rate is that of the last one or two such spans: ms. */
const RATE_WINDOW_MS = 15_000;

interface ProgressSample {
  /** Monotonic ms. */
  at: number;
  done: number;
}

interface TrackedTask {
  /** When it began, as far as we have seen: monotonic ms. */
  startedAt: number;
  /** The mark that the rate is measured from, and the one that it will be measured from next. */
  windowStart: ProgressSample;
  nextWindowStart: ProgressSample;
  /** Infinity once it was not at work: whatever comes next is a new beginning. */
  lastDone: number;
  /** The furthest that counts. */
  highWaterMark: number;
  attempts: number;
}

/** Remembers from look to look how far nodes are, so that a deadline can follow them. */
export class ProgressTracker {
  private readonly tasks = new Map<string, TrackedTask>();
  private advanceCount = 0;

  /** How often anything has come further. What begins again and again comes no further than it ever was. */
  get advances(): number {
    return this.advanceCount;
  }

  record(now: number, activeTasks: readonly NodeTask[]): void {
    const keys = new Set(activeTasks.map(getTaskKey));
    for (const [key, tracked] of this.tasks) if (!keys.has(key)) tracked.lastDone = Infinity;
    for (const task of activeTasks) {
      const { done } = task.progress;
      const previous = this.tasks.get(getTaskKey(task));
      // The progress that a node tells and the progress that its open files show differ a little, and either may come next.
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

  /** For how long we have seen it at work: ms. */
  getElapsedMs(now: number, task: NodeTask): number {
    return now - (this.tasks.get(getTaskKey(task))?.startedAt ?? now);
  }

  /** Bytes or keys a second of late, null when it has only begun. */
  getRatePerSecond(now: number, task: NodeTask): number | null {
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

function getTaskKey({ node, progress }: NodeTask): string {
  return `${node} ${progress.work}`;
}
