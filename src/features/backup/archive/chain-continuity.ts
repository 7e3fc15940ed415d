import type { RedisStatus, Snapshot } from "../../../cluster/snapshot.ts";
import type { DataFile } from "../../../runtimes/node-data.ts";
import type { AofArchivePosition } from "../../../state/state-records.ts";
import type { AofFiles } from "../../../redis/aof-format.ts";
import type { ArchiveChain } from "./archive-chain.ts";

/** The state of a node's append-only files. */
export interface AofStatus {
  runId: string;
  version: string | null;
  files: AofFiles;
  /** The name, size and modification time of the base file. */
  base: DataFile;
  position: AofArchivePosition;
}

/** How long Redis may postpone an AOF write while the disk is busy, in ms (aof.c, flushAppendOnlyFile). */
const MAX_AOF_WRITE_DELAY_MS = 2_000;

/** Returns the reason to archive from a node other than `id`, or null if that node is still suitable. */
export function findReasonToSwitchArchiveNode({ nodes, master }: Snapshot, id: string): string | null {
  const isConnectedReplica = (status: RedisStatus) =>
    status.state === "up" && status.role === "replica" && status.link === "up";
  const node = nodes.find((each) => each.node === id);
  if (node === undefined) return `${id} is no longer part of the cluster`;
  if (node.state !== "up") return `${id} is not responding`;
  const hasOtherReplica = nodes.some((each) => each.node !== id && isConnectedReplica(each));
  if (master?.node === id) return hasOtherReplica ? `${id} is now the master` : null;
  return hasOtherReplica && !isConnectedReplica(node) ? `${id} is disconnected from its master` : null;
}

/** Returns the reason why a node's new writes cannot be appended to a chain, or null if they can. */
export function findReasonToCloseAofChain(
  chain: Pick<ArchiveChain, "node" | "runId">,
  last: AofArchivePosition,
  status: AofStatus,
): string | null {
  // A host crash can truncate the AOF. The archive may then contain the lost tail instead of the data that
  // replaced it.
  if (status.runId !== chain.runId) return `${chain.node} was restarted`;
  return isContinuous(last, status.position) ? null : `${chain.node} may have performed a full resync`;
}

function isContinuous(last: AofArchivePosition, now: AofArchivePosition): boolean {
  if (last.offset === null) return now.offset === null && now.replId === last.replId;
  const end = now.offset ?? (now.before?.replId === last.replId ? now.before.offset : null);
  return end !== null && now.receivedBytes - last.receivedBytes === end - last.offset;
}

/**
 * Returns true if the server has written a new AOF base since the chain started. A new chain must then take
 * over.
 */
export function isAofRewritten({ base }: ArchiveChain, status: AofStatus): boolean {
  return status.files.base !== base.aof || status.base.modifiedAtMs !== base.changedMs;
}

/**
 * Returns true if the node's current base directly follows the chain's base. Redis numbers base files
 * sequentially (aof.c, getNewBaseFileNameAndMarkPreAsHistory).
 */
export function isNextAofBaseFile({ base }: ArchiveChain, status: AofStatus): boolean {
  const parseSequence = (name: string) => Number(/\.(\d+)\.base\.(?:rdb|aof)$/.exec(name)?.[1] ?? NaN);
  return parseSequence(status.base.name) === parseSequence(base.aof) + 1;
}

/**
 * Returns the time up to which a chain contains all writes (Unix time in ms).
 *
 * For a master or a connected replica, this is the observation time minus the replication lag and the
 * possible AOF write delay. For any other node, it is the time of the last archived command.
 */
export function getRecoverableUntil(
  { nodes, observedAt }: Snapshot,
  { node: id, segments }: ArchiveChain,
): number {
  const node = nodes.find((each) => each.node === id);
  const lastCommandTime = getLastCommandTime({ segments });
  const lagSeconds = node?.role === "master" ? 0 : node?.link === "up" ? node.lagSeconds : null;
  if (node?.state !== "up" || lagSeconds === null) return lastCommandTime;
  return Math.max(lastCommandTime, observedAt - MAX_AOF_WRITE_DELAY_MS - lagSeconds * 1000);
}

/** Returns the last timestamp in a chain's segments (Unix time in ms), or 0 if there is none. */
export function getLastCommandTime({ segments }: Pick<ArchiveChain, "segments">): number {
  return (segments.findLast(({ lastTime }) => lastTime !== null)?.lastTime ?? 0) * 1000;
}
