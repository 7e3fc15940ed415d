import type { RedisStatus, Snapshot } from "../../../cluster/snapshot.ts";
import type { DataFile } from "../../../runtimes/node-data.ts";
import type { ArchivePosition } from "../../../runtimes/notes.ts";
import type { AofFiles } from "./aof-format.ts";
import type { ArchiveChain } from "./chain.ts";

/** A node's report on its append-only files. */
export interface AofStatus {
  runId: string;
  version: string | null;
  files: AofFiles;
  /** The base's own. */
  base: DataFile;
  position: ArchivePosition;
}

/** Redis may put off writing for so long while the disk is busy (aof.c, flushAppendOnlyFile): ms. */
const MAX_AOF_WRITE_DELAY_MS = 2_000;

/** Why another node is to be archived from now on, or null. */
export function findReasonToSwitchSource({ nodes, master }: Snapshot, id: string): string | null {
  const isConnectedReplica = (status: RedisStatus) =>
    status.state === "up" && status.role === "replica" && status.link === "up";
  const node = nodes.find((each) => each.node === id);
  if (node === undefined) return `${id} is no node of the cluster any more`;
  if (node.state !== "up") return `${id} does not answer`;
  const hasOtherReplica = nodes.some((each) => each.node !== id && isConnectedReplica(each));
  if (master?.node === id) return hasOtherReplica ? `${id} is the master now` : null;
  return hasOtherReplica && !isConnectedReplica(node) ? `${id} has lost its master` : null;
}

/** Why nothing of what a node has written since can be added to a chain, or null. */
export function findReasonToCloseChain(
  chain: Pick<ArchiveChain, "node" | "runId">,
  last: ArchivePosition,
  status: AofStatus,
): string | null {
  // A crash of the machine can cut the end off a file: we may have that end, and not what was written in its place.
  if (status.runId !== chain.runId) return `${chain.node} was started again`;
  return isContinuous(last, status.position) ? null : `${chain.node} may have copied its master anew`;
}

function isContinuous(last: ArchivePosition, now: ArchivePosition): boolean {
  if (last.offset === null) return now.offset === null && now.replId === last.replId;
  const end = now.offset ?? (now.before?.replId === last.replId ? now.before.offset : null);
  return end !== null && now.received - last.received === end - last.offset;
}

/** Whether the server has begun a new base since: then its chain ends, and another goes on. */
export function isAofRewritten({ base }: ArchiveChain, status: AofStatus): boolean {
  return status.files.base !== base.aof || status.base.modifiedAtMs !== base.changedMs;
}

/** Whether the base is the one that followed a chain's own: Redis numbers them (aof.c, getNewBaseFileNameAndMarkPreAsHistory). */
export function isNextBase({ base }: ArchiveChain, status: AofStatus): boolean {
  const parseSequence = (name: string) => Number(/\.(\d+)\.base\.(?:rdb|aof)$/.exec(name)?.[1] ?? NaN);
  return parseSequence(status.base.name) === parseSequence(base.aof) + 1;
}

/**
 * Until when everything is in what was read of a node: wall clock ms. Of a node that is up to date that is when we looked,
 * less what it may hold back; of another one it is the time of the last command.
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

/** Of the last command in it that tells a time: wall clock ms. */
export function getLastCommandTime({ segments }: Pick<ArchiveChain, "segments">): number {
  return (segments.findLast(({ lastTime }) => lastTime !== null)?.lastTime ?? 0) * 1000;
}
