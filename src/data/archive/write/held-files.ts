import { text } from "node:stream/consumers";
import { getErrorCode, VedetteError } from "../../../base/errors.ts";
import type { NodeId, RedisNode } from "../../../config/topology.ts";
import type { Context } from "../../../engine/context.ts";
import { parseInfo } from "../../../redis/info.ts";
import { getTaskHardLinkDir, type DataFile } from "../../../runtimes/interface/node-data.ts";
import {
  findReasonToCloseAofChain,
  getServerPosition,
  readAofLocation,
  type AofLocation,
  type AofStatus,
  type ServerPosition,
} from "./aof-status.ts";
import { selectNextIncrementalAofFiles, type ArchiveChain } from "../format/archive-chain.ts";
import { parseIncrementNumber } from "../../../redis/aof-manifest.ts";
import {
  listBaseLabels,
  parseBaseNumber,
  selectReleasableFiles,
  type ArchiveProgress,
  type BaseLabel,
} from "./release-policy.ts";

// The AOF files that each node holds for the archive. assets/lib/archive-links.sh writes and describes them.

/** The directory of the links, relative to a node's data directory. */
export const HELD_DIR = getTaskHardLinkDir("archive");

/** A label has a few kilobytes, and more with many replicas or databases. */
const MAX_LABEL_BYTES = 1024 * 1024;

const MIN_EARLY_RELEASE_BYTES = 1024 * 1024;

/** Where a chain starts in the files of a node. */
export interface ChainBase {
  base: DataFile;
  /** The first incremental file after the base; null if there is none yet. */
  first: string | null;
  /** The earliest time that the chain may restore (Unix time in ms). */
  notBefore: number;
}

/**
 * Links those of the named AOF files that the node has not linked yet, and lists all held files.
 *
 * @throws {VedetteError} if such a file no longer exists
 */
export async function holdAofFiles(
  { runtime: { data } }: Context,
  { node, dir }: AofLocation,
  names: readonly string[],
): Promise<DataFile[]> {
  const held = await data.list(node.id, HELD_DIR);
  const missing = names.filter((name) => !held.some((file) => file.name === name));
  for (const name of missing)
    await data.pinFile(node.id, "archive", `${dir}/${name}`).catch((cause: unknown) => {
      throw new VedetteError(
        `could not hard-link ${name} on ${node.id}, which may have just replaced the file`,
        {
          cause,
          next:
            getErrorCode(cause) === "ENOENT"
              ? "wait for the next archive run, which uses the new file"
              : null,
        },
      );
    });
  return missing.length === 0 ? held : data.list(node.id, HELD_DIR);
}

/** Returns the held incremental files up to those of `status`. A full resync may have preceded a later one. */
export function listHeldIncrements(held: readonly DataFile[], { files }: Pick<AofStatus, "files">): string[] {
  const last = Math.max(0, ...files.increments.map(parseIncrementNumber));
  return held
    .map(({ name }) => name)
    .filter((name) => parseIncrementNumber(name) > 0 && parseIncrementNumber(name) <= last);
}

/** Returns the size of the held files that only their links keep on disk. */
export function sumReplacedBytes(held: readonly DataFile[], { files }: Pick<AofStatus, "files">): number {
  return held
    .filter(({ name }) => name !== files.base && !files.increments.includes(name))
    .reduce((sum, { bytes }) => sum + bytes, 0);
}

/**
 * Finds a held base file from which a node's incremental files lead to its present data: the newest one that is usable from
 * `time` (Unix ms) on, or else the oldest one. Returns null if there is none.
 */
export async function findHeldBase(
  { runtime: { data } }: Context,
  node: NodeId,
  status: AofStatus,
  time: number,
): Promise<ChainBase | null> {
  const held = await data.list(node, HELD_DIR);
  const labels = listBaseLabels(held);
  const increments = [...listHeldIncrements(held, status), ...status.files.increments];
  const currentNumber = parseBaseNumber(status.base.name);
  const findCompleteBase = (label: BaseLabel): ChainBase | null => {
    const base = held.find(({ name }) => parseBaseNumber(name) === label.base);
    const first = increments.find((name) => parseIncrementNumber(name) === label.increment);
    if (base === undefined || first === undefined || label.base > currentNumber) return null;
    const following = selectNextIncrementalAofFiles({ segments: [], first }, increments);
    return following.at(-1) === status.files.increments.at(-1)
      ? { base, first, notBefore: label.time }
      : null;
  };
  // Each read runs a command in a container, so read only as many labels as necessary.
  const positions = new Map<string, ServerPosition>();
  const readLabel = async ({ name }: BaseLabel) => {
    const position =
      positions.get(name) ??
      getServerPosition(
        parseInfo(await text(await data.read(node, `${HELD_DIR}/${name}`, 0, MAX_LABEL_BYTES))),
      );
    positions.set(name, position);
    return position;
  };
  const leadsToPresent = async (label: BaseLabel): Promise<boolean> => {
    const position = await readLabel(label);
    const next = position.runId === status.runId ? undefined : labels.find(({ base }) => base > label.base);
    if (next === undefined) return areFilesContinued(node, position, status);
    return areFilesContinued(node, position, await readLabel(next)) && leadsToPresent(next);
  };
  const earlier = labels.filter((label) => label.time <= time).toReversed();
  for (const label of [...earlier, ...labels.filter((each) => each.time > time)]) {
    const start = findCompleteBase(label);
    if (start !== null && (await leadsToPresent(label))) return start;
  }
  return null;
}

/**
 * Returns true if a node has only appended to its AOF between two positions. It keeps its held files at a start only if it loads
 * them as master (`check_archive_links_at_start`), so a new process continues them until it replicates.
 */
function areFilesContinued(node: NodeId, { runId, position }: ServerPosition, end: ServerPosition): boolean {
  if (runId !== end.runId) return end.position.offset === null && end.position.receivedBytes === 0;
  return findReasonToCloseAofChain({ node, runId }, position, end) === null;
}

/** Releases the files that the archive no longer needs from a node. Makes a node that holds none start to hold them. */
export async function releaseArchivedFiles(
  ctx: Context,
  node: RedisNode,
  action: string,
  progress: ArchiveProgress,
): Promise<void> {
  const { data } = ctx.runtime;
  const held = await data.list(node.id, HELD_DIR);
  if (held.length > 0) return data.unpinFiles(node.id, "archive", selectReleasableFiles(held, progress));
  // Any link creates the directory, and this one takes no space. A node that is not writing timestamps must hold nothing.
  const { dir, manifest } = await readAofLocation(ctx, node, action);
  await data.pinFile(node.id, "archive", `${dir}/${manifest}`);
}

/** Releases the files that a run has stored so far. Smaller ones wait for its end, because each release runs two commands. */
export async function releaseStoredFiles(
  ctx: Context,
  node: RedisNode,
  action: string,
  { segments, until }: Pick<ArchiveChain, "segments" | "until">,
  neededFiles: readonly string[] = [],
): Promise<void> {
  const last = segments.at(-1);
  if (last === undefined || last.end < MIN_EARLY_RELEASE_BYTES) return;
  await releaseArchivedFiles(ctx, node, action, {
    archivedUntil: until,
    neededFiles: [last.aof, ...neededFiles],
  });
}

/** Returns true if a node has used more than half of the disk space in which it may hold files. */
export async function isLowOnSpace({ runtime }: Pick<Context, "runtime">, node: NodeId): Promise<boolean> {
  return (await runtime.data.list(node, HELD_DIR)).some(({ name }) => name === "low-on-space");
}
