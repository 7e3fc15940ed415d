import type { DataFile } from "../../../runtimes/interface/node-data.ts";
import { parseIncrementNumber } from "../../../redis/aof-manifest.ts";

/** How far a chain reaches into its predecessor, in ms. A delay that is detected later can shorten that one. */
export const OVERLAP_MS = 5_000;

/** A file in which a node has saved its INFO for one base file; see assets/lib/archive-links.sh. */
export interface BaseLabel {
  name: string;
  /** The sequence numbers of the base file, and of the first incremental file after it. */
  base: number;
  increment: number;
  /** When the node wrote the label (Unix ms). */
  time: number;
}

/** Returns the labels among a node's held files, oldest first. */
export function listBaseLabels(files: readonly DataFile[]): BaseLabel[] {
  return files
    .flatMap(({ name, modifiedAtMs }) => {
      const match = /^(\d+)-(\d+)\.info$/.exec(name);
      if (match === null) return [];
      return [{ name, base: Number(match[1]), increment: Number(match[2]), time: Math.floor(modifiedAtMs) }];
    })
    .toSorted((a, b) => a.base - b.base);
}

/** Returns the sequence number of a base file, or 0 for any other name. */
export function parseBaseNumber(name: string): number {
  return Number(/\.(\d+)\.base\.(?:rdb|aof)$/.exec(name)?.[1] ?? 0);
}

/** How far the archive has come. */
export interface ArchiveProgress {
  /** The last time that the archive can restore (Unix ms). */
  archivedUntil: number;
  /** The node's files that a chain still has to read. It also needs all later files of their kind. */
  neededFiles: readonly string[];
}

/**
 * Returns the names of the held files that a node may release. It keeps the needed files, and the newest base from which a new
 * chain would leave no gap, with all later files.
 */
export function selectReleasableFiles(
  files: readonly DataFile[],
  { archivedUntil, neededFiles }: ArchiveProgress,
): string[] {
  const names = files.map(({ name }) => name);
  const labels = listBaseLabels(files);
  const usable = labels.filter(({ base }) => names.some((name) => parseBaseNumber(name) === base));
  const anchor = usable.findLast(({ time }) => time <= archivedUntil - OVERLAP_MS) ?? usable[0];
  const findFirstKept = (parseNumber: (name: string) => number, anchored = Infinity) =>
    Math.min(anchored, Math.max(...names.map(parseNumber)), ...neededFiles.map(parseNumber).filter(Boolean));
  const firstBase = findFirstKept(parseBaseNumber, anchor?.base);
  const firstIncrement = findFirstKept(parseIncrementNumber, anchor?.increment);
  const isBefore = (number: number, first: number) => number > 0 && number < first;
  return [
    ...labels.filter(({ base }) => base < firstBase).map(({ name }) => name),
    ...names.filter(
      (name) =>
        isBefore(parseBaseNumber(name), firstBase) || isBefore(parseIncrementNumber(name), firstIncrement),
    ),
  ];
}
