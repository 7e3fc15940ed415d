import { createHash } from "node:crypto";
import { describeError, VedetteError } from "../../base/errors.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { getReplicationInfo, type ParsedInfo } from "../../redis/info.ts";
import { readReplicationBacklog, type ReplicationRange } from "../../redis/replication-stream.ts";
import {
  updateDivergencePoints,
  isDivergenceSearchPending,
  type DivergencePoint,
} from "../../state/lost-writes-store.ts";
import { getConnectTarget, type NodeId } from "../../config/topology.ts";
import { AofScanner, getCommandName, type ScannedAofCommand } from "../../redis/aof-format.ts";
import { requireNode, withNodeConnection, type ObservingContext } from "../../engine/context.ts";
import {
  countKeyChangesAfterOffset,
  selectBacklogRange,
  findSurroundingCheckpoints,
  type OffsetCheckpoint,
  type OffsetCheckpointLog,
} from "./offset-checkpoints.ts";
import { queryInfo } from "../../redis/connection.ts";

/** Commands in the replication stream that append-only files omit or contain at different positions. */
const NON_DATA_COMMANDS = new Set(["ping", "replconf", "select", "publish", "spublish"]);
/** Number of trailing shared commands whose fingerprints identify the divergence point. */
const FINGERPRINT_COUNT = 200;
/** Number of leading bytes of each argument that go into a command's fingerprint. */
export const FINGERPRINT_ARG_BYTES = 256;
const BACKLOG_READ_TIMEOUT_MS = 5_000;

/**
 * Returns true unless the command is replication traffic that changes no data, such as `PING`, `SELECT` or
 * `PUBLISH`.
 */
export function isDataCommand({ argv }: Pick<ScannedAofCommand, "argv">): boolean {
  return argv.length > 0 && !NON_DATA_COMMANDS.has(getCommandName({ argv }));
}

/** Returns a short hash that identifies a command without revealing its content. */
export function fingerprintCommand({ argv }: Pick<ScannedAofCommand, "argv">): string {
  const hash = createHash("sha256");
  for (const arg of argv) hash.update(`${arg.length}:`).update(arg.subarray(0, FINGERPRINT_ARG_BYTES));
  return hash.digest("base64").slice(0, 12);
}

/** A change of master. `offset` is the last byte of the old master's replication stream that the new master received. */
export type MasterChange = Pick<DivergencePoint, "from" | "to" | "epoch" | "offset">;
export type MasterChangeWriteLoss = "lossless" | "undecided" | "may-have-lost";

/**
 * Records the point at which the new master's replication history diverges from the old master's. The old
 * master's writes after that point are lost unless they are preserved before it becomes a replica.
 *
 * The point is identified from the new master's backlog, as long as the backlog reaches back far enough. If
 * the new master must not be read, the backlog of one of its replicas is used.
 *
 * @param classify the backlog is read only if this returns `may-have-lost`
 * @returns false if a later call may locate the point more precisely
 */
export async function recordDivergence(
  ctx: ObservingContext,
  snapshot: Snapshot,
  checkpointLog: OffsetCheckpointLog,
  classify: (change: MasterChange) => Promise<MasterChangeWriteLoss>,
): Promise<boolean> {
  const { master, epoch } = snapshot;
  if (master?.node == null || epoch === null || master.node === checkpointLog.master) return true;
  const info = await fetchReplicationInfo(ctx, master.node);
  const { replId, replId2 } = getReplicationInfo(info);
  const offset = getNumericReplicationField(info, "second_repl_offset") - 1;
  // Another node was master in between, and its divergence from the old master was not recorded.
  if (replId === null || replId2 !== checkpointLog.replId || offset < 0) return true;
  const baseFields = {
    epoch,
    from: checkpointLog.master,
    to: master.node,
    offset,
    minLostChanges: countKeyChangesAfterOffset(checkpointLog.checkpoints, offset),
    checkpoints: findSurroundingCheckpoints(checkpointLog.checkpoints, offset),
    replId: checkpointLog.replId,
  };
  const outcome = await classify(baseFields);
  let reason = "no readable replication backlog contains the last shared writes";
  const sharedEnding =
    outcome !== "may-have-lost"
      ? UNKNOWN_ENDING
      : await readSharedEnding(ctx, snapshot, { replId, offset }, checkpointLog).catch((error: unknown) => {
          reason = describeError(error);
          return UNKNOWN_ENDING;
        });
  let divergence: DivergencePoint = {
    ...baseFields,
    ...sharedEnding,
    at: ctx.clock.now(),
    didFullResync: null,
  };
  await updateDivergencePoints(ctx.runtime.store, (divergences) => {
    const { at, didFullResync } = divergences.find((each) => each.epoch === epoch) ?? divergence;
    divergence = { ...divergence, at, didFullResync: outcome === "lossless" ? false : didFullResync };
    return [...divergences.filter((each) => each.epoch !== epoch), divergence];
  });
  if (outcome === "lossless" || sharedEnding !== UNKNOWN_ENDING) return true;
  if (outcome === "undecided") return false;
  if (isDivergenceSearchPending(divergence, ctx.clock.now())) return false;
  ctx.report(
    `could not determine the exact point at which ${master.node} diverged from ${checkpointLog.master}: ${reason}`,
    { level: "warn", node: master.node },
  );
  return true;
}

type SharedEnding = Pick<DivergencePoint, "aofPosition" | "lastSharedCommands" | "db">;
const UNKNOWN_ENDING: SharedEnding = { aofPosition: null, lastSharedCommands: [], db: null };

/**
 * Reads the fingerprints of the last commands that both masters have, and counts the shared commands after
 * the last checkpoint that both have reached.
 */
async function readSharedEnding(
  ctx: ObservingContext,
  snapshot: Snapshot,
  { replId, offset }: { replId: string; offset: number },
  { checkpoints }: OffsetCheckpointLog,
): Promise<SharedEnding> {
  const source = await selectBacklogSourceNode(ctx, snapshot);
  if (source === null) return UNKNOWN_ENDING;
  const { lastCheckpoint, from } = selectBacklogRange(checkpoints, source.firstOffset, offset);
  if (from > offset) return UNKNOWN_ENDING;
  let commandCount = 0;
  let db: number | null = null;
  const fingerprints: string[] = [];
  const scan = new AofScanner({
    maxArgBytes: FINGERPRINT_ARG_BYTES,
    onCommand: (command) => {
      db = command.db;
      if (!isDataCommand(command)) return;
      if (lastCheckpoint !== null && from - 1 + command.start >= lastCheckpoint.offset) commandCount += 1;
      fingerprints.push(fingerprintCommand(command));
      if (fingerprints.length > FINGERPRINT_COUNT) fingerprints.shift();
    },
  });
  await scanBacklog(scan, ctx, source, { replId, from, until: offset + 1 });
  if (lastCheckpoint === null && scan.parseError !== null) return UNKNOWN_ENDING; // the backlog starts in the middle of a command
  return {
    aofPosition: lastCheckpoint && toAofPosition(lastCheckpoint, checkpoints, commandCount),
    lastSharedCommands: fingerprints,
    db,
  };
}

/**
 * Converts a checkpoint to a position in the append-only files. Returns null if the files have been rewritten
 * since the checkpoint.
 */
function toAofPosition(
  { appended, at }: OffsetCheckpoint,
  checkpoints: readonly OffsetCheckpoint[],
  commands: number,
): DivergencePoint["aofPosition"] {
  const latest = checkpoints.at(-1)?.appended;
  if (appended === null || latest?.baseBytes !== appended.baseBytes) return null;
  return { ...appended, commands, observedAt: at };
}

/**
 * A node whose backlog holds the master's replication stream, and the offset of the first byte in that
 * backlog.
 */
export interface BacklogSourceNode {
  node: NodeId;
  firstOffset: number;
}

/**
 * Selects the node whose backlog reaches furthest back in the master's replication stream, or returns null if
 * no node can be read safely.
 *
 * A master with `min-replicas-to-write` is never selected: it would count the reading connection as a
 * replica, and might accept a write that requires a real one.
 */
export async function selectBacklogSourceNode(
  ctx: ObservingContext,
  { nodes, master }: Pick<Snapshot, "nodes" | "master">,
): Promise<BacklogSourceNode | null> {
  const successor = nodes.find(({ node }) => node === master?.node);
  const isEligible = ({ role, link, replId, minReplicas }: RedisStatus) =>
    replId === successor?.replId &&
    (role === "master" ? (minReplicas?.toWrite ?? 0) === 0 : role === "replica" && link === "up");
  const sources = nodes.filter(isEligible).map(async ({ node }) => {
    const firstOffset = getNumericReplicationField(
      await fetchReplicationInfo(ctx, node),
      "repl_backlog_first_byte_offset",
    );
    return { node, firstOffset };
  });
  return (await Promise.all(sources)).toSorted((a, b) => a.firstOffset - b.firstOffset)[0] ?? null;
}

/**
 * Feeds a range of a node's replication backlog to an AOF scanner.
 * @throws {VedetteError} if the backlog does not reach back far enough; requesting that range would start a
 *   full resync
 */
export async function scanBacklog(
  scan: AofScanner,
  ctx: ObservingContext,
  { node, firstOffset }: BacklogSourceNode,
  range: ReplicationRange,
): Promise<void> {
  if (range.from < firstOffset)
    throw new VedetteError(
      `reading the replication backlog of ${node} from offset ${range.from}: the backlog starts at offset ${firstOffset}`,
    );
  for await (const chunk of readBacklog(ctx, node, range, BACKLOG_READ_TIMEOUT_MS)) scan.push(chunk);
}

/**
 * Reads a range of a node's replication backlog.
 *
 * Sentinel remembers every replica address in a master's `INFO` until `SENTINEL RESET` (sentinel.c,
 * sentinelRefreshInstanceInfo). The reader therefore announces the address of another data node, which
 * Sentinel already monitors.
 */
export function readBacklog(
  { topology, access }: ObservingContext,
  id: NodeId,
  range: ReplicationRange,
  timeoutMs: number,
): AsyncGenerator<Buffer> {
  const options = { ...getConnectTarget(requireNode(topology, id)), ...access, timeoutMs };
  return readReplicationBacklog(options, range, topology.redis.nodes.find((node) => node.id !== id) ?? null);
}

/** Fetches `INFO replication` from a node. */
export async function fetchReplicationInfo(ctx: ObservingContext, id: NodeId): Promise<ParsedInfo> {
  return withNodeConnection(ctx, id, (redis) => queryInfo(redis, "replication"));
}

/** Returns a numeric field of `INFO replication`, or -1 if it is missing. */
export function getNumericReplicationField(info: ParsedInfo, field: string): number {
  return Number(info.get("replication")?.get(field) ?? -1);
}
