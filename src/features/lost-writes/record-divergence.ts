import { VedetteError } from "../../base/errors.ts";
import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import { getReplicationInfo, type ParsedInfo } from "../../redis/info.ts";
import { readReplicationBacklog, type ReplicationRange } from "../../redis/replication-stream.ts";
import { getConnectTarget, type NodeId } from "../../config/topology.ts";
import { AofScanner } from "../../data/commands/aof-scanner.ts";
import { requireNode, withNodeConnection, type ObservingContext } from "../../engine/context.ts";
import { CommandDigest } from "../../data/commands/locate-divergence.ts";
import type { OffsetCheckpointLog } from "./offset-checkpoints.ts";
import { queryInfo } from "../../redis/connection.ts";
import type { Divergence } from "../../state/failover-entries.ts";

const BACKLOG_READ_TIMEOUT_MS = 5_000;

/**
 * Returns the offset at which a new master's replication history diverges from the old master's. Returns null if
 * the new master does not continue that history directly, for example because another node was master in between.
 */
export async function fetchDivergence(
  ctx: ObservingContext,
  master: NodeId,
  { replId, runId }: OffsetCheckpointLog,
): Promise<Divergence | null> {
  const info = await fetchReplicationInfo(ctx, master);
  const offset = getNumericReplicationField(info, "second_repl_offset") - 1;
  if (getReplicationInfo(info).replId2 !== replId || offset < 0) return null;
  return { replId, runId, offset, aof: null };
}

/**
 * Reads the shared commands between the old master's last checkpoint and the divergence point, from the backlog of
 * the new master or one of its replicas. Returns null if no backlog that can be read now contains them.
 */
export async function readSharedCommands(
  ctx: ObservingContext,
  snapshot: Snapshot,
  { offset }: Divergence,
  { checkpoints }: OffsetCheckpointLog,
): Promise<Pick<Divergence, "aof"> | null> {
  const checkpoint = checkpoints.findLast((each) => each.offset <= offset);
  const last = checkpoints.at(-1)?.appended;
  // After a rewrite, the checkpoint's size refers to files that no longer exist.
  if (!checkpoint?.appended || last?.baseBytes !== checkpoint.appended.baseBytes) return { aof: null };
  const shared = new CommandDigest();
  if (checkpoint.offset < offset) {
    const source = await selectBacklogSourceNode(ctx, snapshot);
    if (source === null || source.firstOffset > checkpoint.offset + 1) return null;
    const scan = new AofScanner({
      maxArgBytes: CommandDigest.ARG_BYTES,
      onCommand: (command) => shared.add(command),
    });
    await scanBacklog(scan, ctx, source, {
      replId: source.replId,
      from: checkpoint.offset + 1,
      until: offset + 1,
    });
    if (scan.parseError !== null) return null;
  }
  const { appended, at: observedAt } = checkpoint;
  return {
    aof: {
      ...appended,
      observedAt,
      commands: shared.commands,
      digest: shared.finish(),
      lastBytes: last.bytes,
    },
  };
}

/**
 * A node whose backlog holds the master's replication stream, and the offset of the first byte in that
 * backlog.
 */
export interface BacklogSourceNode {
  node: NodeId;
  replId: string;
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
  const sources = nodes.filter(isEligible).map(async ({ node, replId }) => {
    const firstOffset = getNumericReplicationField(
      await fetchReplicationInfo(ctx, node),
      "repl_backlog_first_byte_offset",
    );
    return { node, replId: replId ?? "", firstOffset };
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
  { node, firstOffset }: Pick<BacklogSourceNode, "node" | "firstOffset">,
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
