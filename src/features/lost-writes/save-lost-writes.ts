import { describeError } from "../../base/errors.ts";
import { advise, setting } from "../../base/remedy.ts";
import { formatDuration, formatSeconds, pluralize } from "../../base/units.ts";
import type { SafetyCopyLabel } from "../../cluster/recovery/safety-copy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import { requireNode, withNodeConnection, type Context } from "../../engine/context.ts";
import { AofScanner, getCommandName } from "../../data/commands/aof-scanner.ts";
import { readRedisCommandTable, type RedisCommandTable } from "../../redis/command-table.ts";
import { parseSlowlog } from "../../redis/diagnostic-replies.ts";
import {
  deleteLostWritesEntry,
  getLostCommandsBlob,
  saveKeyDigests,
  saveLostWrites,
  UNTRACKED,
  type LostWrites,
} from "../../state/lost-writes-store.ts";
import { formatLostWriteAmount } from "./describe-losses.ts";
import { fetchKeyStates, findKeysWrittenSince } from "./key-states.ts";
import { isDataCommand } from "../../data/commands/locate-divergence.ts";
import { listDeletions, omitDeletions, sortDeletions, type Deletion } from "./obsolete-deletions.ts";
import { selectBacklogSourceNode } from "./record-divergence.ts";
import { filterCompleteCommands } from "./stored-commands.ts";
import { findKeysIfReplayable, isDrillWrite } from "./written-keys.ts";
import type { Divergence, FailoverEntry } from "../../state/failover-entries.ts";
import { isTransactionBoundary } from "../../data/commands/transactions.ts";

/** Maximum number of keys whose state on the new master is recorded. Any further keys count as modified. */
const MAX_TRACKED_KEYS = 100_000;
/** Longer keys are identified by a prefix of this length. */
const MAX_KEY_BYTES = 4 * 1024;
/** Long, because collection runs in the background and the node may be busy with a full resync. */
const QUERY_TIMEOUT_MS = 10_000;
/** A command that blocks the server for less than this is not considered the cause of a failover. */
const MIN_STALL_MS = 500;

/** The command that ends a complete copy of an old master's last writes. It changes no data. */
export const END_OF_WRITES = ["PING", "vedette:end-of-writes"] as const;

/** A failover whose divergence point is known. */
export type ObservedFailover = FailoverEntry & {
  epoch: number;
  from: NodeId;
  to: NodeId;
  divergence: Divergence;
  /** False if a later master may not descend from `to`, and so may have writes that `to` lacked. */
  isContinued: boolean;
};

/** The answer for a failover. The state is `open` if it is unknown or incomplete. */
export type Verdict = Pick<
  FailoverEntry,
  "answer" | "reason" | "state" | "aheadBytes" | "hasLostDrillWrites"
>;

type ProcessEnd = SafetyCopyLabel["end"];

/** The reason for a safety copy that is labeled `outdated`. */
export const OUTDATED_AOF_REASON =
  "the old master's AOF is outdated, because it was being rebuilt, disabled or failing when the node stopped";

const INCOMPLETE_AOF_REASONS: Record<ProcessEnd, string | null> = {
  running: null,
  exited: null,
  outdated: OUTDATED_AOF_REASON,
  "power-cut": "the old master's host lost power or crashed, possibly before its last writes were on disk",
};

/**
 * Counts and stores the writes that follow a failover's divergence point, and records the state of their keys on the
 * current master.
 *
 * @param readTail returns the old master's commands after that point, and `END_OF_WRITES` if none is missing
 * @param processEnd how the old master's process ended
 */
export async function saveUnreplicatedWrites(
  ctx: Context,
  snapshot: Snapshot,
  failover: ObservedFailover,
  readTail: () => AsyncIterable<Buffer>,
  processEnd: ProcessEnd,
): Promise<Verdict> {
  const { store } = ctx.runtime;
  const master = requireNode(ctx.topology, snapshot.master?.node ?? failover.to);
  const table = await withNodeConnection(
    ctx,
    master,
    (redis) => readRedisCommandTable(redis, master.directives),
    QUERY_TIMEOUT_MS,
  );
  const deletions = await listDeletions(readTail(), table);
  const findRewrittenKeys = () => findKeysWrittenSinceFailover(ctx, snapshot, failover, table);
  const { obsolete, undecided } = await withNodeConnection(
    ctx,
    master,
    (redis) => sortDeletions(redis, deletions, findRewrittenKeys),
    QUERY_TIMEOUT_MS,
  );
  const hasKeptRunning = processEnd === "running" || failover.hasKeptRunning === true;
  const keys = new Set<string>();
  const found = { commands: 0, earlyCommands: 0, drillCommands: 0, hasEnd: false };
  const scan = new AofScanner({
    maxArgBytes: MAX_KEY_BYTES,
    onCommand: ({ db, argv, time, part }) => {
      found.hasEnd = getCommandName({ argv }) === "ping" && String(argv[1]) === END_OF_WRITES[1];
      if (!isDataCommand({ argv }) || isTransactionBoundary(part)) return;
      if (isDrillWrite({ argv })) {
        found.drillCommands += 1;
        return;
      }
      found.commands += 1;
      if (!hasKeptRunning || isBeforeReplacement(time, failover)) found.earlyCommands += 1;
      if (db !== null && keys.size < MAX_TRACKED_KEYS)
        for (const id of findKeysIfReplayable(table, { db, argv }) ?? []) keys.add(id);
    },
  });
  async function* readWithinLimit(): AsyncGenerator<Buffer> {
    let bytes = 0;
    for await (const chunk of omitDeletions(readTail(), obsolete)) {
      yield chunk;
      bytes += chunk.length;
      if (bytes > ctx.topology.lostWrites.maxBytes) return;
    }
  }
  await getLostCommandsBlob(store, failover).write(filterCompleteCommands(readWithinLimit(), scan));
  const incompleteReason =
    INCOMPLETE_AOF_REASONS[processEnd] ??
    (found.hasEnd ? null : "the old master's last writes are damaged, or exceed lostWrites.maxSize");
  const doubt = findDoubt(failover, found.commands, undecided);
  if (found.commands === 0 || doubt !== null) {
    await deleteLostWritesEntry(store, failover);
    const reason = found.commands === 0 ? incompleteReason : doubt;
    // With that doubt, being ahead of the direct successor is no evidence either.
    if (reason !== null)
      return { answer: "unknown", reason, state: "open", ...(doubt !== null && { aheadBytes: 0 }) };
    const kept = "the new master has every application write that the old master recorded";
    if (found.drillCommands === 0) return { answer: "none", reason: kept, state: "closed" };
    return {
      answer: "none",
      hasLostDrillWrites: true,
      reason: `${pluralize(found.drillCommands, "command")} of a drill did not reach the new master; ${kept}`,
      state: "closed",
    };
  }
  const { id, epoch, from: node, to, at, divergence } = failover;
  const from = scan.firstTime === null ? (divergence.aof?.observedAt ?? at) : scan.firstTime * 1000;
  const { cause, advice } = await diagnoseReplacement(
    ctx,
    node,
    divergence.aof?.observedAt ?? at,
    processEnd,
  );
  const lost: LostWrites = {
    schema: 1,
    id,
    at: ctx.clock.now(),
    epoch,
    node,
    to,
    from,
    until: scan.lastTime === null ? at : scan.lastTime * 1000,
    commands: found.commands,
    bytes: scan.completeBytes,
    incompleteReason,
    cause: cause + describeRepeats(found.commands - found.earlyCommands, found.commands),
    advice,
  };
  const states = await withNodeConnection(
    ctx,
    master,
    (redis) => fetchKeyStates(redis, [...keys]),
    QUERY_TIMEOUT_MS,
  );
  // Read the backlog second, so that it includes every write that changed these states.
  const written = await findRewrittenKeys();
  const findDigest = (key: string) => (written?.has(key) ? null : (states.get(key) ?? null));
  await saveKeyDigests(
    store,
    lost,
    Object.fromEntries([...keys].map((key) => [key, written === null ? UNTRACKED : findDigest(key)])),
  );
  await saveLostWrites(store, lost);
  const reason = `${formatLostWriteAmount(lost)} did not reach the new master; ${lost.cause}`;
  if (found.earlyCommands === 0) return { answer: "unknown", reason, state: "open" };
  return { answer: "lost", reason, state: incompleteReason === null ? "closed" : "open" };
}

/** Returns why the cluster may have lost nothing despite these commands, or null. */
function findDoubt(
  { isContinued }: ObservedFailover,
  commandCount: number,
  undecided: readonly Deletion[],
): string | null {
  if (!isContinued)
    return "another failover followed, and its master may have the writes that this one lacked";
  return commandCount > 0 && commandCount === undecided.flatMap(({ keys }) => keys).length
    ? "the old master only deleted keys with a TTL, which may have expired and been written again"
    : null;
}

/** Returns true if the whole second of an AOF timestamp precedes an observation in which the Sentinels still named the old master. */
function isBeforeReplacement(time: number | null, { divergence }: ObservedFailover): boolean {
  return time !== null && (time + 1) * 1000 <= (divergence.namedAt ?? 0);
}

/** Returns a clause about the commands that may have waited in a stalled master's sockets, and run when it resumed. */
function describeRepeats(lateCount: number, count: number): string {
  if (lateCount === 0) return "";
  const subject = lateCount === count ? "all of them" : `${lateCount} of them`;
  return `; ${subject} ran at or after the replacement, so their clients may have timed out and repeated them`;
}

/** Returns the IDs of the keys that were modified since the failover, or null if any key may have been. */
async function findKeysWrittenSinceFailover(
  ctx: Context,
  snapshot: Snapshot,
  { to, divergence: { offset } }: ObservedFailover,
  table: RedisCommandTable,
): Promise<Set<string> | null> {
  // After a further failover, the replication stream of `to` is no longer available.
  if ((snapshot.master?.node ?? to) !== to) return null;
  try {
    const source = await selectBacklogSourceNode(ctx, snapshot);
    return source && (await findKeysWrittenSince(ctx, source, offset, table));
  } catch (error) {
    ctx.report(`could not determine which keys were modified since the failover: ${describeError(error)}`);
    return null;
  }
}

/**
 * Describes why a master was replaced, and the settings that would have protected its last writes.
 *
 * @param since when the master was last observed before the failover (Unix ms)
 */
async function diagnoseReplacement(
  ctx: Context,
  node: NodeId,
  since: number,
  processEnd: ProcessEnd,
): Promise<Pick<LostWrites, "cause" | "advice">> {
  const { durability, sentinel } = ctx.topology;
  const advice =
    durability === "confirmed"
      ? "clients that wait for replica acknowledgment were notified that these writes were not replicated"
      : advise`set ${setting("durability", "confirmed")} so that clients can detect unreplicated writes`;
  if (processEnd !== "running") return { cause: "the master's process exited", advice };
  const [slowlog] = await withNodeConnection(
    ctx,
    node,
    (redis) => redis.callPipelined([["SLOWLOG", "GET", 50]]),
    QUERY_TIMEOUT_MS,
  );
  // Allow one second of tolerance: slow log timestamps are in whole seconds.
  const [longest] = parseSlowlog(slowlog)
    .filter(({ time, durationMicros }) => time >= since - 1000 && durationMicros / 1000 >= MIN_STALL_MS)
    .toSorted((a, b) => b.durationMicros - a.durationMicros);
  if (longest === undefined)
    return { cause: "the master was replaced while its process was running", advice };
  // Omit the arguments, because this text goes into the history and into notifications.
  return {
    cause: `${longest.command[0]?.toUpperCase()} blocked the master for ${formatSeconds(longest.durationMicros / 1000)}`,
    advice: advise`${advice}; setting ${setting("sentinel.downAfter")} above ${formatDuration(sentinel.downAfterMs)} would have given the master more time to recover`,
  };
}
