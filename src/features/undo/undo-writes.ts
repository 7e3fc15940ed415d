import type { Clock } from "../../base/clock.ts";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { pluralize } from "../../base/units.ts";
import { escapeKeyName, escapeName } from "../../base/untrusted-names.ts";
import type { NodeId } from "../../config/topology.ts";
import { appendHistory, withLease, withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { Operation } from "../../engine/operation.ts";
import { withoutOwnOperation } from "../../engine/preconditions.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import { BATCH_TIMEOUT_MS, readMasterMemory } from "../../data/keys/key-batches.ts";
import { PrefixCounter, type PrefixCount } from "../../data/keys/key-prefixes.ts";
import { getUsableBytes } from "../../data/keys/memory-policy.ts";
import {
  countOnlineReplicas,
  createMasterFullError,
  describeStop,
  waitForAllReplicas,
  type CopyStop,
} from "../../data/keys/pace-copy.ts";
import { writeMarker } from "../../data/keys/replace-keys.ts";
import { ReplacedValuesWriter, type SavedValues } from "../../data/keys/replaced-values.ts";
import {
  assertNodesLoadPayloads,
  detectFailover,
  requireKeyRestoreMaster,
} from "../../data/keys/key-master.ts";
import { getCommandWord } from "../../data/commands/command-kinds.ts";
import { formatUndoMarker } from "./earlier-undos.ts";
import { describeKey, type KeyExample } from "./key-examples.ts";
import { needsRoom, repairUnits, type RepairJob } from "./repair-units.ts";
import type { LoadedReplay } from "./replay.ts";
import type { SkipReason } from "./skip-reasons.ts";
import { countTrackedKeys, inspectUnits, listIds } from "./inspect-keys.ts";
import { adviseOnReason, formatUndo } from "./undo-advice.ts";
import { countChanges, getKeyChange, UndoTally, type KeyCounts } from "./undo-tally.ts";
import { leaveAlone } from "./unit-decision.ts";
import { formatSelection, toWriteSelection, type WriteFilter } from "./write-filter.ts";
import { toWriteGroupJson, type WriteGroupJson } from "./writes-json.ts";

export interface UndoRequest {
  loaded: LoadedReplay;
  /** The master's databases that have no keys. */
  emptyDatabases: readonly number[];
  action: string;
  signal: AbortSignal;
  onProgress: (done: number, total: number) => void;
}

/** The writes that an undo selects, and what happens to their keys. */
interface UndoReport extends KeyCounts {
  /** The first second of all periods. */
  from: string;
  /** The last second of all periods. */
  until: string;
  periods: { from: string; until: string }[];
  /** The first of `patterns`. */
  pattern: string;
  /** The values of `--keys`. */
  patterns: readonly string[];
  /** The values of `--db`, or null for all. */
  databases: readonly number[] | null;
  /** The values of `--command`, or null for all. */
  commands: readonly string[] | null;
  /** The values of `--accept`. */
  accepted: readonly string[];
  /** True with `--overwrite`. */
  overwrite: boolean;
  /** The value of `--into-db`. */
  intoDb: number | null;
  /** The selections of other undos since the selected writes. They stay in effect for the affected keys. */
  earlierUndos: string[];
  /** The keys that the selected writes have affected. The other counts of keys add up to this one. */
  affected: number;
  /** The ways forward for each reason in `skippedByReason`. */
  advice: { reason: SkipReason; steps: string[] }[];
}

export interface UndoPlan extends UndoReport {
  /** The selected writes, the largest group first. */
  writes: WriteGroupJson[];
  /** The number of keys that have several selected writes. */
  repeated: number;
  /** The first ten of those keys. */
  repeatedKeys: { db: number; key: string }[];
  /** The keys to change, by database and prefix. */
  prefixes: PrefixCount[];
  examples: KeyExample[];
  /** The memory that the keys which grow need on the master. */
  bytes: number;
  /** The room on the master once the other keys have shrunk; null without `maxmemory`. */
  usableBytes: number | null;
}

export interface UndoResult extends UndoReport {
  master: NodeId;
  /** The values that the undo has replaced or deleted, or null if there are none. */
  savedValues: SavedValues | null;
  /** Why the undo ended before it had handled every key. */
  stopped: CopyStop | null;
  /** Keys that it has not handled for that reason. */
  remaining: number;
  /** Up to 10,000 keys that are not repaired, although other keys of the same transactions are, or may be. */
  halfRepaired: { db: number; key: string }[];
  /** The command that repeats this undo. */
  repeat: string;
  durationMs: number;
}

/** The number of examples for each kind of change. */
const MAX_EXAMPLES = 3;
const MAX_HALF_REPAIRED_KEYS = 10_000;
/** How often to try a key that clients keep writing. Each attempt archives the latest writes first. */
const MAX_ATTEMPTS = 6;
/** Comparing values misses writes that end at the same value, such as a cart that is filled and deleted. The archive has them. */
const CATCH_UP_INTERVAL_MS = 5_000;

/** Returns true if an affected key still has the effects of the selected writes, or may have. */
export const isUndoIncomplete = ({ skipped, stopped }: UndoResult): boolean =>
  skipped > 0 || stopped !== null;

/**
 * Gives each key the value that it would have without the selected writes. It records no progress: its own writes are in
 * the archive, so a second run finds that those keys already have that value.
 */
export const undoWritesOperation: Operation<UndoRequest, UndoPlan, UndoResult> = {
  propose: async (ctx, request) => {
    const plan = await planUndo(ctx, request);
    const text = `Change ${pluralize(countChanges(plan), "key")} in ${ctx.topology.name}?`;
    return { plan, question: countChanges(plan) === 0 ? null : { text, answer: "yes" } };
  },
  run: (ctx, request, plan) =>
    withLease(ctx, "restore --undo", "change", () => undoWrites(ctx, request, plan), request.signal),
};

const describeFilter = (filter: WriteFilter): string =>
  formatSelection(toWriteSelection(filter))
    .map((word) => escapeName(word))
    .join(" ");

function createReport(
  { loaded, emptyDatabases }: UndoRequest,
  tally: UndoTally,
  affected: number,
): UndoReport {
  const { filter, accepted, intoDb, replay } = loaded;
  const selection = toWriteSelection(filter);
  const commands = [
    ...new Set(replay.planner.selectedWrites.list().map(({ command }) => getCommandWord(command))),
  ];
  const context = {
    selection,
    accepted,
    intoDb,
    commands,
    flushes: replay.planner.flushes,
    copies: replay.planner.history.copies,
    emptyDatabases,
  };
  return {
    from: formatArchiveTime(filter.from),
    until: formatArchiveTime(filter.until),
    ...selection,
    periods: filter.periods.map(({ from, until }) => ({
      from: formatArchiveTime(from),
      until: formatArchiveTime(until),
    })),
    pattern: selection.patterns[0] ?? "",
    accepted,
    overwrite: accepted.includes("restored"),
    intoDb,
    earlierUndos: [...replay.others.earlierUndos.values()].map(describeFilter),
    affected,
    ...tally.describe(),
    advice: [...tally.facts].map(([reason, facts]) => ({
      reason,
      steps: adviseOnReason(context, reason, facts).map(formatAdvice),
    })),
  };
}

async function planUndo(ctx: Context, request: UndoRequest): Promise<UndoPlan> {
  const { loaded, action, signal } = request;
  const snapshot = await observeCluster(ctx);
  assertNodesLoadPayloads(snapshot, loaded.release, action);
  const memory = await withNodeConnection(
    ctx,
    requireKeyRestoreMaster(ctx, snapshot, action),
    readMasterMemory,
  );
  const [tally, prefixes] = [new UndoTally(), new PrefixCounter()];
  const examples: KeyExample[] = [];
  let bytes = 0;
  const { lastId, affected } = await countTrackedKeys(loaded);
  for await (const units of inspectUnits(loaded, listIds(1, lastId))) {
    signal.throwIfAborted();
    for (const key of units.flat()) {
      tally.add(key);
      if (key.state !== "pending") continue;
      prefixes.add(key.db, key.name);
      if (needsRoom(key)) bytes += key.undoneBytes - key.currentBytes;
      else memory.usedBytes -= key.currentBytes - key.undoneBytes;
      if (tally.changes[getKeyChange(key)] <= MAX_EXAMPLES) examples.push(await describeKey(loaded, key));
    }
  }
  const { selectedWrites, repeated } = loaded.replay.planner;
  return {
    ...createReport(request, tally, affected),
    writes: selectedWrites.list().map(toWriteGroupJson),
    repeated: repeated.count,
    repeatedKeys: repeated.examples.map(({ db, name }) => ({ db, key: escapeKeyName(name) })),
    prefixes: prefixes.list(),
    examples,
    bytes,
    usableBytes: memory.maxBytes === 0 ? null : getUsableBytes(memory),
  };
}

async function undoWrites(ctx: Context, request: UndoRequest, plan: UndoPlan): Promise<UndoResult> {
  const { loaded, action, signal } = request;
  const startedAt = ctx.clock.monotonic();
  const snapshot = withoutOwnOperation(await observeCluster(ctx));
  const master = requireKeyRestoreMaster(ctx, snapshot, action);
  assertNodesLoadPayloads(snapshot, loaded.release, action);
  const selection = toWriteSelection(loaded.filter);
  const command = `restore --undo ${describeFilter(loaded.filter)}`;
  const saved = new ReplacedValuesWriter(ctx, command);
  const tally = new UndoTally();
  const halfRepaired: RepairJob["halfRepaired"] = new Map();
  const stopped = await withNodeConnection(
    ctx,
    master,
    async (redis): Promise<CopyStop | null> => {
      try {
        const replicaCount = await countOnlineReplicas(redis);
        const state = { saved, tally, halfRepaired, postponed: new Map() };
        const job: RepairJob = { ...loaded, ...state, master: redis, hasReplicas: replicaCount > 0, signal };
        await repairAllKeys(job, ctx.clock, () =>
          request.onProgress(countChanges(tally.changes), countChanges(plan)),
        );
        // A later undo must know this selection, even if no key has needed a change.
        const end = { intoDb: loaded.intoDb, replaces: [...loaded.replay.others.replacedUndos] };
        await writeMarker(redis, formatUndoMarker(loaded.filter, end));
        await waitForAllReplicas(redis, replicaCount);
        return null;
      } catch (error) {
        redis.abort(); // a batch that has timed out must not arrive later
        return describeStop(error, signal);
      }
    },
    stretchTimeout(BATCH_TIMEOUT_MS),
  );
  request.onProgress(0, 0);
  const affected = Math.max(plan.affected, tally.total);
  const result = {
    ...createReport(request, tally, affected),
    master,
    savedValues: saved.describe(),
    stopped: (await detectFailover(ctx, master)) ?? stopped,
    remaining: affected - tally.total,
    halfRepaired: [...halfRepaired.values().take(MAX_HALF_REPAIRED_KEYS)].map(({ db, name }) => ({
      db,
      key: escapeKeyName(name),
    })),
    repeat: formatAdvice(formatUndo({ ...loaded, selection })),
    durationMs: Math.round(ctx.clock.monotonic() - startedAt),
  };
  const cause = `${command}: ${result.created} created, ${result.replaced} replaced, ${result.deleted} deleted, ${result.skipped} left alone${saved.formatForHistory()}`;
  await appendHistory(ctx, { kind: "operation", ok: result.stopped === null, cause, by: "vedette restore" });
  return result;
}

/**
 * Tries every tracked key, and then again those that it has postponed. Clients can write faster than the temporary server
 * catches up, so catching up gets a limited share of the time.
 *
 * @throws if keys do not fit into the master
 */
async function repairAllKeys(job: RepairJob, clock: Clock, onBatch: () => void): Promise<void> {
  const { tally, postponed } = job;
  let last = { durationMs: Infinity, endedAt: 0 };
  const catchUp = async (): Promise<void> => {
    const startedAt = clock.monotonic();
    if (job.intoDb === null) await job.replay.catchUp(job.scratch);
    last = { durationMs: clock.monotonic() - startedAt, endedAt: clock.monotonic() };
  };
  let seenId = 0;
  for (let attempt = 1; attempt === 1 || (postponed.size > 0 && attempt <= MAX_ATTEMPTS); attempt++) {
    const previousMs = last.durationMs;
    await catchUp();
    const isFallingBehind = last.durationMs > Math.max(previousMs, CATCH_UP_INTERVAL_MS);
    const { lastId } = await countTrackedKeys(job);
    const ids = [[...postponed.keys()], listIds(seenId + 1, lastId)].values().flatMap((each) => each);
    seenId = lastId;
    postponed.clear();
    for await (const units of inspectUnits(job, ids)) {
      job.signal.throwIfAborted();
      for (const key of units.flat()) {
        if (key.state !== "pending") tally.add(key);
        if (key.state === "same" || key.state === "replaced") job.halfRepaired.delete(key.id);
      }
      const pending = units.map((unit) =>
        unit.filter((key) => key.state === "pending").filter((key) => !tally.has(key)),
      );
      await repairUnits(
        job,
        pending.filter((unit) => unit.length > 0),
      );
      onBatch();
      if (clock.monotonic() - last.endedAt > Math.max(CATCH_UP_INTERVAL_MS, 2 * last.durationMs))
        await catchUp();
    }
    if (isFallingBehind) break;
  }
  const keys = [...postponed.values()];
  for (const { key, obstacle } of keys) if (obstacle !== "full") tally.add(leaveAlone(key, obstacle));
  const unfit = keys.find(({ key }) => !tally.has(key));
  if (unfit !== undefined) throw await createMasterFullError(job.master, unfit.key.undoneBytes);
}
