import { dirname } from "node:path/posix";
import { buffer } from "node:stream/consumers";
import { describeError } from "../../base/errors.ts";
import { formatSeconds, formatDuration } from "../../base/units.ts";
import { describeLostWrites } from "../../cluster/checks/lost-writes-checks.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId, RedisNode, Topology } from "../../config/topology.ts";
import { withNodeConnection, withTaskLock, appendHistory, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { parseAofManifest, AofScanner, getCommandName } from "../../redis/aof-format.ts";
import { readRedisCommandTable, type RedisCommandTable } from "../../redis/command-table.ts";
import { parseLatencyLatest, parseSlowlog } from "../../redis/diagnostic-replies.ts";
import { getPersistenceInfo, parseInfo, getServerInfo } from "../../redis/info.ts";
import { encodeRespCommand } from "../../redis/replication-stream.ts";
import { getTaskHardLinkDir } from "../../runtimes/node-data.ts";
import { ignoreUnreachableBlob } from "../../state/cluster-store.ts";
import {
  formatLostWritesId,
  getLostCommandsBlob,
  deleteLostWritesEntry,
  isDivergenceHandled,
  saveKeyDigests,
  saveLostWrites,
  markDivergenceHandled,
  readLostWrites,
  getSavedReplicationStreamBlob,
  type KeyDigests,
  type LostWrites,
  type DivergencePoint,
} from "../../state/lost-writes-store.ts";
import { getStartupDataPath } from "../backup/restore/data-files.ts";
import { fetchKeyStates, findKeysWrittenSince } from "./key-states.ts";
import {
  locateDivergenceInAof,
  type IncrementalAofFile,
  type AofDivergencePosition,
  type AofLayout,
} from "./locate-divergence.ts";
import { createPowerCutReport, findMasterPowerCuts } from "./power-cuts.ts";
import { isDataCommand, selectBacklogSourceNode } from "./record-divergence.ts";
import { isLosslessShutdown } from "./shutdown-marker.ts";
import { filterCompleteCommands } from "./stored-commands.ts";
import { findUnreplicatedTails, type UnreplicatedTail } from "./unreplicated-tail.ts";
import { findKeysIfReplayable, isDrillWrite } from "./written-keys.ts";

const LOST_WRITES_TASK = "lost-writes";
/** Maximum number of keys whose state on the new master is recorded. Any further keys count as modified. */
const MAX_TRACKED_KEYS = 100_000;
/** Longer keys are identified by a prefix of this length. */
const MAX_KEY_BYTES = 4 * 1024;

/** Returns the directory of a node's append-only files, relative to its data directory. */
export function getAofDir({ directives }: RedisNode): string {
  return dirname(getStartupDataPath(directives));
}

/**
 * Stores the writes that former masters accepted and their successors never received.
 *
 * The writes come from the append-only files that were preserved before the node became a replica, or from
 * its saved replication backlog. Only nodes that have since rejoined as replicas are processed; their
 * preserved files are then released.
 *
 * @param by the actor to record in the history
 */
export async function collectLostWrites(ctx: Context, by: string): Promise<void> {
  const snapshot = await observeCluster(ctx);
  const pending = await Promise.all([
    findMasterPowerCuts(ctx, snapshot),
    findUnreplicatedTails(ctx, snapshot),
  ]);
  if (pending.flat().length === 0) return;
  await withTaskLock(ctx, LOST_WRITES_TASK, async () => {
    for (const powerCut of await findMasterPowerCuts(ctx, snapshot)) {
      const entry = createPowerCutReport(powerCut, snapshot, ctx.clock.now());
      await saveLostWrites(ctx.runtime.store, entry);
      await ctx.runtime.data.unpinFiles(powerCut.node, LOST_WRITES_TASK, [powerCut.marker.name]);
      await recordInHistory(ctx, entry, by);
    }
    for (const tail of await findUnreplicatedTails(ctx, snapshot)) await collectTail(ctx, snapshot, tail, by);
  });
  await pruneLostWrites(ctx);
}

/**
 * Stores the lost writes of one failover, and releases the old master's preserved files.
 * @throws {BlobUnreachableError} if only an unreachable host can have the writes; a later call retries
 */
export async function collectTail(
  ctx: Context,
  snapshot: Snapshot,
  tail: UnreplicatedTail,
  by: string,
): Promise<void> {
  const mayHaveLostWrites = tail.didFullResync && !(await isLosslessShutdown(ctx, tail));
  const isNew = mayHaveLostWrites && !(await isAlreadyCollected(ctx, tail));
  const entry = isNew ? await storeLostWrites(ctx, snapshot, tail) : null;
  if (tail.preservedNames.length > 0)
    await ctx.runtime.data.unpinFiles(tail.node.id, LOST_WRITES_TASK, tail.preservedNames);
  await markDivergenceHandled(ctx.runtime.store, tail.divergence);
  if (entry !== null) await recordInHistory(ctx, entry, by);
}

/**
 * Returns true if the writes of this failover were collected from other files. Several processes preserve an old
 * master's files, so a second set can appear later. It must not replace or revive an entry, unless the first set
 * was useless.
 */
async function isAlreadyCollected(
  { runtime: { store } }: Context,
  { divergence, prefix }: UnreplicatedTail,
): Promise<boolean> {
  // Files from a higher epoch belong to a later failover whose divergence point was not recorded.
  if (Number.parseInt(prefix, 10) > divergence.epoch || !(await isDivergenceHandled(store, divergence)))
    return false;
  const entries = await readLostWrites(store);
  return !entries.some(
    ({ id, commands }) => id === formatLostWritesId(divergence.at, divergence.from) && commands === null,
  );
}

/** Returns true if a node has preserved files that `collectLostWrites` has not processed yet. */
export async function hasUncollectedLostWrites({ runtime }: Context, node: NodeId): Promise<boolean> {
  return (await runtime.data.list(node, getTaskHardLinkDir(LOST_WRITES_TASK))).length > 0;
}

async function recordInHistory(ctx: Context, lost: LostWrites, by: string): Promise<void> {
  const { node, epoch } = lost;
  const cause = `${describeLostWrites(lost)}: ${lost.cause}`;
  await appendHistory(ctx, { kind: "lost-writes", node, epoch, cause, by });
}

async function storeLostWrites(
  ctx: Context,
  snapshot: Snapshot,
  tail: UnreplicatedTail,
): Promise<LostWrites | null> {
  const { node, divergence } = tail;
  const { increments, position } = await locateUnreplicatedWrites(ctx, tail);
  const unrecoverable = tail.files.length === 0 && position === null ? divergence.minLostChanges : 0;
  const entry: LostWrites = {
    schema: 1,
    // The ID derives from the failover, so a retry after an interruption overwrites the same entry.
    id: formatLostWritesId(divergence.at, node.id),
    at: ctx.clock.now(),
    epoch: divergence.epoch,
    node: node.id,
    to: divergence.to,
    from: divergence.aofPosition?.observedAt ?? divergence.at,
    until: divergence.at,
    commands: null,
    uncertainCount: 0,
    unrecoverable,
    bytes: 0,
    incompleteReason:
      unrecoverable === 0
        ? "the position of the first lost write can no longer be determined"
        : `the writes existed only in memory, because ${node.id} has no append-only file`,
    ...(await diagnoseMasterReplacement(ctx, node, divergence)),
  };
  if (position !== null) {
    let saved: Partial<LostWrites> | null = null;
    try {
      saved = await copyLostCommands(ctx, snapshot, entry, divergence, position, increments);
    } finally {
      // Delete a partial copy: it is useless, and on a full disk it would block the nodes' writes.
      if (saved === null) await deleteLostWritesEntry(ctx.runtime.store, entry);
    }
    if (saved === null) return null;
    Object.assign(entry, saved);
  }
  await saveLostWrites(ctx.runtime.store, entry);
  return entry;
}

/**
 * Returns the files with a node's last writes as master, and the position of the first write that its
 * successor did not receive.
 */
async function locateUnreplicatedWrites(
  ctx: Context,
  tail: UnreplicatedTail,
): Promise<{ increments: IncrementalAofFile[]; position: AofDivergencePosition | null }> {
  const stream = getSavedReplicationStreamBlob(ctx.runtime.store, tail.divergence);
  // A preserved AOF has the same writes as a stream. Otherwise, wait for an unreachable host that may have the stream.
  const hasAof = tail.node.appendOnly && tail.files.length > 0;
  if (await (hasAof ? stream.exists().catch(ignoreUnreachableBlob) : stream.exists())) {
    const read = async () => stream.read();
    return { increments: [{ bytes: 0, read }], position: { fileIndex: 0, byteOffset: 0, db: 0 } };
  }
  const layout = await readAofLayout(ctx, tail);
  return { increments: layout.increments, position: await locateDivergenceInAof(tail.divergence, layout) };
}

/**
 * Returns the preserved append-only files in the order in which Redis loads them. The list of incremental
 * files is empty if any of them is missing.
 */
async function readAofLayout(
  { runtime }: Context,
  { node, files: preservedFiles, prefix }: UnreplicatedTail,
): Promise<AofLayout> {
  const read = (name: string) =>
    runtime.data.read(node.id, `${getTaskHardLinkDir(LOST_WRITES_TASK)}/${prefix}${name}`, 0);
  const manifest = preservedFiles.find(({ name }) => name.endsWith(".manifest"));
  const text = manifest === undefined ? "" : (await buffer(await read(manifest.name))).toString("utf8");
  const files = parseAofManifest(text);
  const getFileSize = (name: string | null) =>
    preservedFiles.find((each) => each.name === name)?.bytes ?? null;
  const increments = (files?.increments ?? []).flatMap((name) => {
    const bytes = getFileSize(name);
    return bytes === null ? [] : [{ bytes, read: async () => read(name) }];
  });
  const isComplete = increments.length === files?.increments.length;
  return { baseBytes: getFileSize(files?.base ?? null) ?? 0, increments: isComplete ? increments : [] };
}

/**
 * Copies the commands after the divergence point to the store, and records the state of their keys on the new
 * master. Returns null if there are no such commands, or only drill writes.
 */
async function copyLostCommands(
  ctx: Context,
  snapshot: Snapshot,
  entry: LostWrites,
  divergence: DivergencePoint,
  position: AofDivergencePosition,
  increments: readonly IncrementalAofFile[],
): Promise<Partial<LostWrites> | null> {
  const { topology, runtime } = ctx;
  const successor = topology.redis.nodes.find(({ id }) => id === snapshot.master?.node);
  const table =
    successor === undefined
      ? new Map<never, never>()
      : await withNodeConnection(
          ctx,
          successor,
          (redis) => readRedisCommandTable(redis, successor.directives),
          LOST_WRITES_QUERY_TIMEOUT_MS,
        );
  const keys = new Set<string>();
  const uncertainKeys = new Set<string>();
  let [commandCount, scannedCount] = [0, 0];
  const scan = new AofScanner({
    maxArgBytes: MAX_KEY_BYTES,
    onCommand: (command) => {
      if (isDataCommand(command)) scannedCount += 1;
      if (
        !isDataCommand(command) ||
        isDrillWrite(command) ||
        ["multi", "exec"].includes(getCommandName(command))
      )
        return;
      commandCount += 1;
      if (keys.size >= MAX_TRACKED_KEYS) return;
      for (const id of findKeysIfReplayable(table, { db: command.db ?? position.db, argv: command.argv }) ??
        []) {
        keys.add(id);
        if (scannedCount <= (position.uncertainCommands ?? 0)) uncertainKeys.add(id);
      }
    },
  });
  const maxBytes = topology.lostWrites.maxBytes;
  let bytes = 0;
  async function* readLostBytes(): AsyncGenerator<Buffer> {
    yield encodeRespCommand(["SELECT", String(position.db)]);
    for (const [index, increment] of increments.entries()) {
      let skip = index === position.fileIndex ? position.byteOffset : 0;
      if (index < position.fileIndex) continue;
      for await (const chunk of await increment.read()) {
        const part = chunk.subarray(Math.min(skip, chunk.length));
        skip -= chunk.length - part.length;
        if (part.length === 0 || bytes > maxBytes) continue;
        bytes += part.length;
        yield part;
      }
    }
  }
  await getLostCommandsBlob(runtime.store, entry).write(filterCompleteCommands(readLostBytes(), scan));
  if (commandCount === 0) return null;
  if (successor !== undefined) {
    const states = await readSuccessorKeyStates(ctx, snapshot, divergence, successor, [...keys], table);
    // may already be replicated; replaying an INCR would apply it twice
    for (const key of uncertainKeys) states[key] = null;
    await saveKeyDigests(runtime.store, entry, states);
  }
  return {
    commands: commandCount,
    uncertainCount: Math.min(commandCount, position.uncertainCommands ?? 0),
    bytes: scan.completeBytes,
    incompleteReason: bytes > maxBytes ? `the writes exceeded lostWrites.maxSize` : null,
    ...(scan.firstTime !== null && { from: scan.firstTime * 1000 }),
    ...(scan.lastTime !== null && { until: scan.lastTime * 1000 }),
  };
}

/**
 * Returns the state of each key on the new master, or null for a key that was or may have been modified since
 * the failover.
 */
async function readSuccessorKeyStates(
  ctx: Context,
  snapshot: Snapshot,
  { to, offset }: DivergencePoint,
  successor: RedisNode,
  keys: readonly string[],
  table: RedisCommandTable,
): Promise<KeyDigests> {
  // after a further failover, the replication stream of `to` is no longer available
  const source = successor.id === to ? await selectBacklogSourceNode(ctx, snapshot) : null;
  const states = await withNodeConnection(
    ctx,
    successor,
    (redis) => fetchKeyStates(redis, keys),
    LOST_WRITES_QUERY_TIMEOUT_MS,
  );
  try {
    if (source === null) return Object.fromEntries(keys.map((key) => [key, null]));
    const written = await findKeysWrittenSince(ctx, source, offset, table);
    return Object.fromEntries(
      keys.map((key) => [key, written === null || written.has(key) ? null : (states.get(key) ?? null)]),
    );
  } catch (error) {
    ctx.report(`could not determine which keys were modified since the failover: ${describeError(error)}`);
    return Object.fromEntries(keys.map((key) => [key, null]));
  }
}

/**
 * Deletes entries older than the retention period, and the oldest entries that exceed the size limit. An entry on an
 * unreachable host remains until a later call.
 */
export async function pruneLostWrites({ topology, runtime: { store }, clock }: Context): Promise<void> {
  const { maxBytes, keepMs } = topology.lostWrites;
  let bytes = 0;
  for (const entry of (await readLostWrites(store)).toReversed()) {
    bytes += entry.bytes;
    if (bytes > maxBytes || entry.at < clock.now() - keepMs)
      await deleteLostWritesEntry(store, entry).catch(ignoreUnreachableBlob);
  }
}

/**
 * Timeout for queries while lost writes are collected. It is long because collection runs in the background
 * and the node may be busy with a full resync.
 */
const LOST_WRITES_QUERY_TIMEOUT_MS = 10_000;
/**
 * A command or latency event that blocks the server for less than this is not considered the cause of a
 * failover.
 */
const MIN_STALL_MS = 500;

type ReplacementDiagnosis = Pick<LostWrites, "cause" | "advice">;

/**
 * Determines why a master was replaced, from its uptime, slow log and latency events after it has rejoined.
 * Also returns advice on the settings that would have protected its last writes.
 */
export async function diagnoseMasterReplacement(
  ctx: Context,
  node: RedisNode,
  { at, aofPosition }: DivergencePoint,
): Promise<ReplacementDiagnosis> {
  const since = aofPosition?.observedAt ?? at;
  const [info, slowlog, latency] = await withNodeConnection(
    ctx,
    node,
    (redis) => redis.callPipelined([["INFO"], ["SLOWLOG", "GET", 50], ["LATENCY", "LATEST"]]),
    LOST_WRITES_QUERY_TIMEOUT_MS,
  );
  const server = parseInfo(typeof info === "string" ? info : "");
  const startedAt = ctx.clock.now() - (getServerInfo(server).uptimeSeconds ?? 0) * 1000;
  const advice = buildAdvice(ctx.topology);
  // Redis computes the uptime from two timestamps in whole seconds (server.c, genRedisInfoString), so
  // `startedAt` can be up to one second too early.
  if (startedAt > since - 1000) return { cause: "the master's process exited", advice: advice.crash };
  // Allow one second of tolerance: slow log timestamps are in whole seconds.
  const [longest] = parseSlowlog(slowlog)
    .filter(({ time, durationMicros }) => time >= since - 1000 && durationMicros / 1000 >= MIN_STALL_MS)
    .toSorted((a, b) => b.durationMicros - a.durationMicros);
  if (longest !== undefined) {
    // Omit the arguments, because this text goes into the history and into notifications.
    const name = longest.command[0]?.toUpperCase() ?? "command";
    return {
      cause: `${name} blocked the master for ${formatSeconds(longest.durationMicros / 1000)}`,
      advice: advice.stall,
    };
  }
  const [event] = parseLatencyLatest(latency)
    .filter(({ time, ms }) => time >= since - 1000 && ms >= MIN_STALL_MS)
    .toSorted((a, b) => b.ms - a.ms);
  if (event !== undefined)
    return {
      cause: `${event.event} blocked the master for ${formatSeconds(event.ms)}`,
      advice: advice.stall,
    };
  const disk =
    getPersistenceInfo(server).lastAofWriteOk === false ? ", and its AOF writes to disk failed" : "";
  return { cause: `the master stopped responding to the Sentinels${disk}`, advice: advice.stall };
}

function buildAdvice({ durability, sentinel }: Topology): { crash: string; stall: string } {
  const durabilityAdvice =
    durability === "confirmed"
      ? "clients that wait for replica acknowledgment were notified that these writes were not replicated"
      : "set `durability: confirmed` so that clients can detect unreplicated writes";
  const downAfterAdvice = `setting sentinel.downAfter above ${formatDuration(sentinel.downAfterMs)} would have given the master more time to recover`;
  return { crash: durabilityAdvice, stall: `${durabilityAdvice}; ${downAfterAdvice}` };
}
