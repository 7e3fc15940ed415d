import type { NodeId } from "../../config/topology.ts";
import type { DataFile } from "../../runtimes/interface/node-data.ts";

/**
 * The files that were preserved together on one node: hard links named `EPOCH.FILE`, or the marker of a power cut.
 * See `preserve_aof` and `record_power_cut` in assets/lib/node-data.sh.
 */
export interface PreservedSet {
  node: NodeId;
  prefix: string;
  /** Null for the marker of a power cut, and for files named `unknown-TIME.FILE` because no epoch identifies them. */
  epoch: number | null;
  /** The files, without the prefix in their names. */
  files: DataFile[];
}

/** The markers of `preserve_aof` in assets/lib/node-data.sh. Only `exited` shows that the AOF is complete. */
const PROCESS_ENDS = ["power-cut", "outdated", "exited"] as const;
export type ProcessEnd = (typeof PROCESS_ENDS)[number];

/** Returns how the master's process ended, if the start script preserved one of these sets afterward. */
export function findProcessEnd(sets: readonly PreservedSet[]): ProcessEnd | undefined {
  const names = sets.flatMap(({ files }) => files.map(({ name }) => name));
  return PROCESS_ENDS.find((marker) => names.includes(marker));
}

/** Lists the incremental AOF files of a set, including the temporary one of a first rewrite. */
export function listIncrements({ files }: PreservedSet): DataFile[] {
  return files.filter(({ name }) => /\.incr(\.aof)?$/.test(name));
}

/** Compares the names of two incremental files by their sequence numbers. The result is negative if `a` comes first. */
export function compareIncrementNames(a: string, b: string): number {
  return a.localeCompare(b, "en", { numeric: true });
}

/** Returns a fingerprint for each file of a set that holds data. Hard links to one file have the same fingerprint. */
export function listFingerprints({ files }: Pick<PreservedSet, "files">): string[] {
  return files
    .filter(({ name, bytes }) => bytes > 0 && !name.endsWith(".manifest"))
    .map(({ name, bytes, modifiedAtMs }) => `${name} ${bytes} ${modifiedAtMs}`);
}

/** Returns true if `other`, a set of the same node, has an incremental file that `set` lacks and that may be newer. */
export function mayContinueIn(set: PreservedSet, other: PreservedSet): boolean {
  // A supervisor that reaches the old master after its full resync also links a temporary file with the new master's writes.
  const candidates = listIncrements(other).filter(
    ({ name }) => other.epoch === null || !name.startsWith("temp-"),
  );
  // File times alone would miss a newer file after the clock was set back.
  const mayFollow = (file: DataFile, own: DataFile) =>
    file.modifiedAtMs >= own.modifiedAtMs ||
    (!file.name.startsWith("temp-") && compareIncrementNames(own.name, file.name) < 0);
  return candidates.some((file) =>
    listIncrements(set).every((own) => own.name !== file.name && mayFollow(file, own)),
  );
}
