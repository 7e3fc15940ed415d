import { buffer } from "node:stream/consumers";
import { stretchTimeout } from "../../../base/cpu-starvation.ts";
import { VedetteError } from "../../../base/errors.ts";
import { advise, APPLY_CONFIG } from "../../../base/remedy.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { RedisNode } from "../../../config/topology.ts";
import { SLOW_QUERY_TIMEOUT_MS, withNodeConnection, type Context } from "../../../engine/context.ts";
import { MAX_AOF_MANIFEST_BYTES, parseAofManifest, type AofFiles } from "../../../redis/aof-manifest.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import {
  getPersistenceInfo,
  getReplicationInfo,
  getServerInfo,
  type ParsedInfo,
} from "../../../redis/info.ts";
import type { DataFile } from "../../../runtimes/interface/node-data.ts";
import type { AofArchivePosition } from "../../../state/state-records.ts";
import { getLastArchivedCommandTime, type ArchiveChain } from "../format/archive-chain.ts";
import { isConnectedReplica } from "../../../cluster/cluster-view.ts";

/** The configured directory and manifest name of a node's append-only files. */
export interface AofLocation {
  node: RedisNode;
  dir: string;
  manifest: string;
}

/** A node writes no AOF, or no timestamps. */
export class AofDisabledError extends VedetteError {}

/**
 * Reads the location of a node's append-only files. Throws if the node is older than Redis 7, or if the AOF
 * or its timestamps are disabled.
 */
export async function readAofLocation(ctx: Context, node: RedisNode, action: string): Promise<AofLocation> {
  return withNodeConnection(ctx, node, async (redis) => {
    const getConfigValue = async (name: string) =>
      ((await redis.call("CONFIG", "GET", name)) as string[])[1] ?? null;
    const dir = await getConfigValue("appenddirname");
    if (dir === null)
      throw new VedetteError(
        `${action}: ${node.id} runs a version older than Redis 7, which does not support AOF timestamps`,
      );
    if (
      (await getConfigValue("aof-timestamp-enabled")) !== "yes" ||
      (await getConfigValue("appendonly")) !== "yes"
    )
      throw new AofDisabledError(
        `${action}: appendonly and aof-timestamp-enabled are not both enabled on ${node.id} yet`,
        {
          next: advise`run ${APPLY_CONFIG} to apply these settings`,
        },
      );
    return {
      node,
      dir,
      manifest: `${(await getConfigValue("appendfilename")) ?? "appendonly.aof"}.manifest`,
    };
  });
}

/**
 * Reads a node's AOF manifest and replication position. Returns null while the AOF is incomplete or is being
 * replaced.
 */
export async function readAofStatus(
  ctx: Context,
  { node, dir, manifest }: AofLocation,
): Promise<AofStatus | null> {
  const listed = await ctx.runtime.data.list(node.id, dir);
  // Redis appends to a temporary file from a full resync, or from enabling the AOF, until the end of the next rewrite.
  const isRebuilding = listed.some(({ name }) => /^temp-.*\.incr$/.test(name));
  if (isRebuilding || !listed.some(({ name }) => name === manifest)) return null;
  const text = await buffer(
    await ctx.runtime.data.read(node.id, `${dir}/${manifest}`, 0, MAX_AOF_MANIFEST_BYTES),
  );
  const files = parseAofManifest(text.toString("utf8"));
  const base = listed.find(({ name }) => name === files?.base);
  if (files === null || base === undefined) return null;
  // Read the position after the files, so that a full resync in between is detected.
  const { runId, version, position } = await withNodeConnection(ctx, node, readReplicationPosition);
  const bytes = listed
    .filter(({ name }) => files.increments.includes(name))
    .reduce((sum, file) => sum + file.bytes, base.bytes);
  return { runId, version, files, base, bytes, position };
}

/**
 * Like `readAofStatus`, but returns null unless the node is appending to these files. It is not from a full resync until the
 * end of the rewrite that follows, although the manifest still lists the old ones.
 */
export async function readSettledAofStatus(ctx: Context, location: AofLocation): Promise<AofStatus | null> {
  const { node } = location;
  const before = await readAofStatus(ctx, location);
  const info = await withNodeConnection(ctx, node, (redis) => queryInfo(redis, "persistence"));
  const { aofEnabled, aofRewriteInProgress, aofRewriteScheduled } = getPersistenceInfo(info);
  if (before === null || !aofEnabled || aofRewriteInProgress || aofRewriteScheduled) return null;
  const after = await readAofStatus(ctx, location);
  if (after?.base.name !== before.base.name) return null;
  const chain = { node: node.id, runId: before.runId };
  return findReasonToCloseAofChain(chain, before.position, after) === null ? after : null;
}

async function readReplicationPosition(redis: RedisConnection): Promise<ServerPosition> {
  const { position, ...server } = getServerPosition(await queryInfo(redis));
  // An ACL or `rename-command` may deny CLIENT LIST.
  const masterClient = await redis.call("CLIENT", "LIST", "TYPE", "master").catch(() => "");
  const link = / laddr=(\S+)/.exec(String(masterClient))?.[1] ?? "";
  return { ...server, position: { ...position, link } };
}

/** A server process, and how much it has received from its masters. */
export type ServerPosition = Pick<AofStatus, "runId" | "version" | "position">;

/** Extracts a server's position from the sections `server`, `stats` and `replication` of its INFO. */
export function getServerPosition(info: ParsedInfo): ServerPosition {
  const getField = (section: string, name: string) => info.get(section)?.get(name) ?? null;
  const offset = getField("replication", "slave_read_repl_offset");
  const position: AofArchivePosition = {
    replId: getReplicationInfo(info).replId,
    receivedBytes: Number(getField("stats", "total_net_repl_input_bytes") ?? 0),
    offset: offset === null ? null : Number(offset),
    before: getPreviousHistory(info),
  };
  return { runId: getField("server", "run_id") ?? "", version: getServerInfo(info).version, position };
}

/**
 * Returns the previous replication ID and its last offset. `second_repl_offset` is the offset of the first
 * byte after that history (replication.c, shiftReplicationId).
 */
function getPreviousHistory(info: ParsedInfo): AofArchivePosition["before"] {
  const { replId2 } = getReplicationInfo(info);
  const first = Number(info.get("replication")?.get("second_repl_offset") ?? -1);
  return replId2 === null || first < 0 ? null : { replId: replId2, offset: first - 1 };
}

/** Sends `BGREWRITEAOF` to a node. Returns false if another save or rewrite prevents it. */
export async function requestAofRewrite(ctx: Context, node: RedisNode, action: string): Promise<boolean> {
  return withNodeConnection(ctx, node, async (redis) => {
    try {
      await redis.call("BGREWRITEAOF");
      return true;
    } catch (cause) {
      // allow-text-match: an error reply of Redis
      if (cause instanceof Error && /in progress/i.test(cause.message)) return false;
      throw new VedetteError(`${action}: sending BGREWRITEAOF to ${node.id}`, { cause });
    }
  });
}

/** Returns whether an AOF rewrite is running or scheduled on the node. Throws if the node is unreachable. */
export async function isRewritePending(ctx: Context, node: RedisNode): Promise<boolean> {
  const info = await withNodeConnection(
    ctx,
    node,
    (redis) => queryInfo(redis, "persistence"),
    stretchTimeout(SLOW_QUERY_TIMEOUT_MS),
  );
  const { aofRewriteInProgress, aofRewriteScheduled } = getPersistenceInfo(info);
  return aofRewriteInProgress === true || aofRewriteScheduled === true;
}

/** The state of a node's append-only files. */
export interface AofStatus {
  runId: string;
  version: string | null;
  files: AofFiles;
  /** The name, size and modification time of the base file. */
  base: DataFile;
  /** The size of all files. */
  bytes: number;
  position: AofArchivePosition;
}

/** How long Redis may postpone an AOF write while the disk is busy, in ms (aof.c, flushAppendOnlyFile). */
const MAX_AOF_WRITE_DELAY_MS = 2_000;

/** Returns the reason why a node's new writes cannot be appended to a chain, or null if they can. */
export function findReasonToCloseAofChain(
  chain: Pick<ArchiveChain, "node" | "runId">,
  last: AofArchivePosition,
  status: Pick<AofStatus, "runId" | "position">,
): string | null {
  // A host crash can truncate the AOF. The archive may then contain the lost tail instead of the data that
  // replaced it.
  if (status.runId !== chain.runId) return `${chain.node} was restarted`;
  return isContinuous(last, status.position) ? null : `${chain.node} may have performed a full resync`;
}

/** Returns true if a replica has lost its link to the same master between two positions. */
export function hasReconnected(last: AofArchivePosition, now: AofArchivePosition): boolean {
  return last.link !== undefined && last.link !== now.link && last.replId === now.replId;
}

function isContinuous(last: AofArchivePosition, now: AofArchivePosition): boolean {
  if (last.offset === null) {
    // A master also gets a new ID when its first replica connects, and then has no previous one (syncCommand).
    const hasStayedMaster = now.before === null && now.receivedBytes === last.receivedBytes;
    return now.offset === null && (now.replId === last.replId || hasStayedMaster);
  }
  const end = now.offset ?? (now.before?.replId === last.replId ? now.before.offset : null);
  return end !== null && now.receivedBytes - last.receivedBytes === end - last.offset;
}

/**
 * Returns the time up to which a chain contains all writes (Unix time in ms).
 *
 * For a master or a connected replica, this is the observation time minus the replication lag and the
 * possible AOF write delay. For any other node, it is the time of the last archived command.
 */
export function getRecoverableUntil({ nodes, observedAt }: Snapshot, chain: ArchiveChain): number {
  const node = nodes.find((each) => each.node === chain.node);
  const lastCommandTime = getLastArchivedCommandTime(chain);
  if (node?.state !== "up") return lastCommandTime;
  const lagSeconds = node.role === "master" ? 0 : isConnectedReplica(node) ? node.lagSeconds : null;
  if (lagSeconds === null) return lastCommandTime;
  return Math.max(lastCommandTime, observedAt - MAX_AOF_WRITE_DELAY_MS - lagSeconds * 1000);
}
