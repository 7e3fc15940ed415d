/** A period (Unix ms) on one disk. */
export interface DiskPeriod {
  disk: string;
  from: number;
  to: number;
}

/** A search misses a file that is being renamed. If a fault follows within this time, no later search corrects that. */
const MISSED_FILE_MS = 2_000;

/** Remembers where each key was last seen, to tell a copy that Vedette has destroyed from one that a fault has erased. */
export class DiskHistory {
  /** Each period lasts from the start of one search of a disk to the end of the next one. */
  private readonly periodByKey = new Map<string, DiskPeriod>();
  private readonly periodByDisk = new Map<string, DiskPeriod>();
  private readonly erasures: DiskPeriod[] = [];

  /** Records the keys that a search has found. Ignores a search that a later one has overtaken. */
  addSample({ disk, from, to }: DiskPeriod, keys: Iterable<string>): void {
    const previous = this.periodByDisk.get(disk);
    if (previous !== undefined && previous.from > from) return;
    if (previous !== undefined) previous.to = to;
    const period = { disk, from, to: Infinity };
    this.periodByDisk.set(disk, period);
    for (const key of keys)
      if ((this.periodByKey.get(key)?.from ?? 0) <= from) this.periodByKey.set(key, period);
  }

  /** Records a fault that can erase data from a disk, such as a power cut. */
  addErasure(erasure: DiskPeriod): void {
    this.erasures.push(erasure);
  }

  /** Returns the keys that have been on a disk, except for those whose last copy a fault may have erased. */
  listSurvivingKeys(): Set<string> {
    const isErased = ({ disk, from, to }: DiskPeriod) =>
      this.erasures.some((each) => each.disk === disk && from < each.to && to >= each.from - MISSED_FILE_MS);
    return new Set([...this.periodByKey].filter(([, period]) => !isErased(period)).map(([key]) => key));
  }
}
