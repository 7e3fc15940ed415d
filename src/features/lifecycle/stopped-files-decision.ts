import { createRefusalError, type VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatUtcTime } from "../../base/units.ts";
import {
  describeLaterPosition,
  type LaterPosition,
} from "../../cluster/failover/reverted-master-decision.ts";
import type { NodeId } from "../../config/topology.ts";
import type { FilePosition, StoppedFiles } from "../../state/stop-record.ts";

/** A stopped node's files as `down` recorded them, and as they are now. */
export interface FileComparison {
  node: NodeId;
  recorded: StoppedFiles;
  dataId: string | null;
  /** Null if the node has no files that it would load. */
  position: FilePosition | null;
}

/** How the files differ from those at the stop. `continued` files belong to a node that has run without Vedette, as under Compose. */
export type FileVerdict = "same" | "continued" | "older" | "other" | "missing";

/** Compares a node's files with those that `down` recorded. */
export function judgeFiles({ recorded, dataId, position }: FileComparison): FileVerdict {
  if (position === null) return "missing";
  if (dataId !== null && recorded.dataId !== null && dataId !== recorded.dataId) return "other";
  const before = recorded.position;
  if (position.format === "aof" && before.format === "aof")
    return toVerdict(position.sequence - before.sequence || position.bytes - before.bytes);
  if (position.format !== "rdb" || before.format !== "rdb") return "other";
  // A start from an RDB file changes the replication ID, and continues the offset (loadDataFromDisk in the Redis source).
  const verdict = toVerdict((position.offset ?? -1) - (before.offset ?? -1));
  return verdict === "same" && position.replId !== before.replId ? "continued" : verdict;
}

function toVerdict(difference: number): FileVerdict {
  if (difference === 0) return "same";
  return difference > 0 ? "continued" : "older";
}

/** Returns true if a node would load data that is not the data with which it stopped. */
export function hasReplacedFiles(comparison: FileComparison): boolean {
  return ["older", "other"].includes(judgeFiles(comparison));
}

function hasLostWrites(comparison: FileComparison): boolean {
  return hasReplacedFiles(comparison) || comparison.position === null;
}

/**
 * Returns the refusal to start a master whose files were replaced, or null. Safe start keeps an empty master waiting until a
 * replica is promoted, so that is refused only if the replica could be one with replaced files.
 */
export function checkMasterFiles(
  action: string,
  master: NodeId,
  comparisons: readonly FileComparison[],
): VedetteError | null {
  const own = comparisons.find(({ node }) => node === master);
  if (own === undefined || !hasLostWrites(own) || !comparisons.some(hasReplacedFiles)) return null;
  const complete = comparisons.find((each) => each.recorded.wasInSync && !hasLostWrites(each));
  const keepLastWrites =
    complete === undefined
      ? advise`to keep the last writes, put the files of ${master} back and run the command again, or run ${vedette`up --force-master NODE`} with a replica that still has them; otherwise run ${vedette`restore latest`}`
      : advise`to keep the last writes, run ${vedette`up --force-master ${complete.node}`}`;
  const present = own.position === null ? comparisons.find(hasReplacedFiles) : own;
  const lines = comparisons.map((each) => `  ${each.node} ${describeFiles(each)}`);
  return createRefusalError(
    `${action}: the master ${master} no longer has the files with which it stopped at ${formatUtcTime(own.recorded.at)}\n${lines.join("\n")}\nstarting it could erase the last writes on every node`,
    advise`${keepLastWrites}; to continue with the replaced files instead, run ${vedette`up --force-master ${present?.node ?? master}`}`,
  );
}

/**
 * Returns the refusal to start a master whose files are older than those of other nodes, or null.
 * @param later the furthest node first
 */
export function checkLaterPositions(
  action: string,
  master: NodeId,
  later: readonly LaterPosition[],
): VedetteError | null {
  const [best] = later;
  if (best === undefined) return null;
  const lines = later.map((each) => `  ${describeLaterPosition(each)}`);
  return createRefusalError(
    `${action}: the files of the master ${master} are older than those of its replicas; was its disk reverted to a copy or a snapshot?\n${lines.join("\n")}\nstarting it could erase the last writes on every node`,
    advise`to keep the last writes, run ${vedette`up --force-master ${best.node}`}; to continue with the older files instead, run ${vedette`up --force-master ${master}`}`,
  );
}

/** Returns a warning for each replica whose files were replaced or deleted. It loses nothing, because it resyncs. */
export function listReplicaWarnings(master: NodeId, comparisons: readonly FileComparison[]): string[] {
  if (comparisons.some((each) => each.node === master && hasLostWrites(each))) return [];
  return comparisons
    .filter(hasLostWrites)
    .map((each) => `${each.node} ${describeFiles(each)}; it will resync from ${master}`);
}

function describeFiles(comparison: FileComparison): string {
  const { recorded, position } = comparison;
  if (position === null) return "has no data files";
  switch (judgeFiles(comparison)) {
    case "older":
      return `has older files than at its stop (${formatPosition(position)} instead of ${formatPosition(recorded.position)})`;
    case "other":
      return "has the files of another node or data set";
    default:
      return recorded.wasInSync ? "has its files" : "has its files, but was not in sync at its stop";
  }
}

function formatPosition(position: FilePosition): string {
  return position.format === "aof"
    ? `byte ${position.bytes} of AOF file ${position.sequence}`
    : `replication offset ${position.offset ?? 0}`;
}
