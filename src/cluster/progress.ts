import prettyBytes from "pretty-bytes";
import prettyMs from "pretty-ms";
import type { NodeId } from "../topology/model.ts";
import type { Progress, Snapshot } from "./snapshot.ts";

/** A node at work that takes longer the more data there is. */
export interface AtWork {
  node: NodeId;
  progress: Progress;
}

/**
 * The nodes that one waits for because of how much data there is, the one that is least far first. A replica that has got nothing yet
 * waits for its master to save; how far a master is with a save that nobody waits for says nothing.
 */
export function atWork({ nodes }: Snapshot): AtWork[] {
  const unsaved = nodes.some(({ link, progress }) => link === "sync" && (progress?.done ?? 0) === 0);
  return nodes
    .flatMap(({ node, progress }) => (progress === null ? [] : [{ node, progress }]))
    .filter(({ progress }) => progress.work !== "save" || unsaved)
    .toSorted((one, other) => shareOf(one.progress) - shareOf(other.progress));
}

/** From 0 to 1; 0 also where nobody knows how much there is. */
export function shareOf({ done, total }: Progress): number {
  return total === null || total === 0 ? 0 : Math.min(1, done / total);
}

const WORKS: Record<Progress["work"], string> = {
  load: "reads its data",
  copy: "copies its master's data",
  "load-copy": "reads the copy of its master's data",
  save: "saves its data",
};

/** `redis-master reads its data: 43 % of 2 GB, 25 MB/s, about 45 s left`; `perSecond` is null while it is unknown. */
export function workSentence({ node, progress }: AtWork, perSecond: number | null): string {
  const { done, total, unit, work } = progress;
  const amount = (count: number) => (unit === "bytes" ? prettyBytes(count) : `${Math.round(count)} keys`);
  const far = total === null ? amount(done) : `${percent(progress)} of ${amount(total)}`;
  if (perSecond === null || perSecond <= 0) return `${node} ${WORKS[work]}: ${far}`;
  const rate = `${amount(perSecond)}/s`;
  const left = total === null ? 0 : Math.ceil((total - done) / perSecond) * 1000;
  const rest = left <= 0 ? "" : `, about ${prettyMs(left, { unitCount: 2 })} left`;
  return `${node} ${WORKS[work]}: ${far}, ${rate}${rest}`;
}

export function percent(progress: Progress): string {
  return `${Math.floor(shareOf(progress) * 100)} %`;
}

/** A sync may be cut off by accident and begin again; one that is cut off each time never ends. */
const NEW_BEGINNINGS = 3;
/** It is not cut off at the same byte each time: how much further counts, as a share. */
const FURTHER = 1.05;
/** The rate is that of the last one or two such spans: ms. */
const SPAN_MS = 15_000;

interface Mark {
  /** Monotonic ms. */
  at: number;
  done: number;
}

interface Known {
  /** When it began, as far as we have seen: monotonic ms. */
  since: number;
  /** The mark that the rate is measured from, and the one that it will be measured from next. */
  from: Mark;
  next: Mark;
  /** Infinity once it was not at work: whatever comes next is a new beginning. */
  last: number;
  /** The furthest that counts. */
  best: number;
  beginnings: number;
}

/** Remembers from look to look how far nodes are, so that a deadline can follow them. */
export class Pace {
  private readonly known = new Map<string, Known>();
  private count = 0;

  /** How often anything has come further. What begins again and again comes no further than it ever was. */
  get advances(): number {
    return this.count;
  }

  note(now: number, working: readonly AtWork[]): void {
    const keys = new Set(working.map(keyOf));
    for (const [key, known] of this.known) if (!keys.has(key)) known.last = Infinity;
    for (const each of working) {
      const { done } = each.progress;
      const before = this.known.get(keyOf(each));
      // The progress that a node tells and the progress that its open files show differ a little, and either may come next.
      const known = before === undefined || done < before.last / 2 ? begin(now, done, before) : before;
      if (done > known.best) this.count += 1;
      known.best = Math.max(known.best, done);
      known.last = done;
      if (now - known.next.at >= SPAN_MS) Object.assign(known, { from: known.next, next: { at: now, done } });
      this.known.set(keyOf(each), known);
    }
  }

  /** For how long we have seen it at work: ms. */
  since(now: number, each: AtWork): number {
    return now - (this.known.get(keyOf(each))?.since ?? now);
  }

  /** Bytes or keys a second of late, null when it has only begun. */
  perSecond(now: number, each: AtWork): number | null {
    const from = this.known.get(keyOf(each))?.from;
    if (from === undefined || from.at === now) return null;
    return ((each.progress.done - from.done) / (now - from.at)) * 1000;
  }
}

function begin(now: number, done: number, before: Known | undefined): Known {
  const beginnings = (before?.beginnings ?? 0) + 1;
  const best = before !== undefined && beginnings > NEW_BEGINNINGS ? before.best * FURTHER : -1;
  const mark = { at: now, done };
  return { since: now, from: mark, next: mark, last: done, best, beginnings };
}

function keyOf({ node, progress }: AtWork): string {
  return `${node} ${progress.work}`;
}
