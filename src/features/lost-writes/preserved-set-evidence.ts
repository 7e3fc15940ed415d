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

/** Returns a fingerprint for each file of a set that holds data. Hard links to one file have the same fingerprint. */
export function listFingerprints({ files }: PreservedSet): string[] {
  return files
    .filter(({ name, bytes }) => bytes > 0 && !name.endsWith(".manifest"))
    .map(({ name, bytes, modifiedAtMs }) => `${name} ${bytes} ${modifiedAtMs}`);
}

/** Returns true if `other`, a set of the same node, has an incremental file that `set` lacks and that is not older. */
export function mayContinueIn(set: PreservedSet, other: PreservedSet): boolean {
  // A late supervisor also links the temporary file that follows a full resync, which has the new master's writes.
  const candidates = listIncrements(other).filter(
    ({ name }) => other.epoch === null || !name.startsWith("temp-"),
  );
  return candidates.some((file) =>
    listIncrements(set).every(
      ({ name, modifiedAtMs }) => name !== file.name && modifiedAtMs <= file.modifiedAtMs,
    ),
  );
}
