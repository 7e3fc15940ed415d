import type { Clock } from "../../base/clock.ts";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pluralize } from "../../base/units.ts";
import { escapeKeyName, escapeName } from "../../base/untrusted-names.ts";
import type { NodeId } from "../../config/topology.ts";
import { appendHistory, withLease, withNodeConnection, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import type { Operation } from "../../engine/operation.ts";
import { withoutOwnOperation } from "../../engine/preconditions.ts";
import { formatArchiveTime } from "../archive/archive-chain.ts";
import { BATCH_KEYS, BATCH_TIMEOUT_MS } from "../restore/keys/key-batches.ts";
import { PrefixCounter, type PrefixCount } from "../restore/keys/key-prefixes.ts";
import {
  countOnlineReplicas,
  describeStop,
  waitForAllReplicas,
  type CopyStop,
} from "../restore/keys/pace-copy.ts";
import { ReplacedValuesWriter, type SavedValues } from "../restore/keys/replaced-values.ts";
import {
  assertNodesLoadPayloads,
  detectFailover,
  requireKeyRestoreMaster,
} from "../restore/keys/restore-keys.ts";
import { toWriteGroupJson, type WriteGroupJson } from "./writes-json.ts";
import { getKeyChange, replaceKeys, type KeyChanges, type ReplaceJob } from "./replace-keys.ts";
import type { LoadedReplay } from "./replay.ts";
import {
  createSkippedKeys,
  describeKey,
  inspectKeys,
  listTrackedKeys,
  skipKey,
  type KeyExample,
  type SkippedKeys,
  type TrackedKey,
} from "./tracked-keys.ts";
import type { WriteFilter } from "./write-filter.ts";

export interface UndoRequest {
  loaded: LoadedReplay;
  filter: WriteFilter;
  action: string;
  signal: AbortSignal;
  onProgress: (done: number, total: number) => void;
}

/** The writes that an undo selects. */
interface UndoSelection {
  /** The first second. */
  from: string;
  /** The last second. */
  until: string;
  pattern: string;
  /** The values of `--db`, or null for all. */
  databases: readonly number[] | null;
  /** The values of `--command`, or null for all. */
  commands: readonly string[] | null;
  /** True with `--overwrite`. */
  overwrite: boolean;
}

export interface UndoPlan extends UndoSelection, KeyChanges, SkippedKeys {
  /** The selected writes, the largest group first. */
  writes: WriteGroupJson[];
  /** The number of keys that have several selected writes. */
  repeated: number;
  /** The first ten of those keys. */
  repeatedKeys: { db: number; key: string }[];
  /** Keys that need no change, for example because a later write has replaced them. */
  unchanged: number;
  /** The keys to change, by database and prefix. */
  prefixes: PrefixCount[];
  examples: KeyExample[];
}

export interface UndoResult extends UndoSelection, KeyChanges, SkippedKeys {
  master: NodeId;
  /** The values that the undo has replaced or deleted, or null if there are none. */
  savedValues: SavedValues | null;
  /** Why the undo ended before it had handled every key. */
  stopped: CopyStop | null;
  durationMs: number;
}

/** The number of examples for each kind of change. */
const MAX_EXAMPLES = 3;
/** How often to try a key that clients keep writing. Each attempt archives the latest writes first. */
const MAX_ATTEMPTS = 6;
/** Comparing values misses writes that end at the same value, such as a cart that is filled and deleted. The archive has them. */
const CATCH_UP_INTERVAL_MS = 5_000;

const countChanges = ({ created, replaced, deleted }: KeyChanges): number => created + replaced + deleted;

/** Returns true if an affected key still has the effects of the selected writes, or may have. */
export const isUndoIncomplete = ({ skipped, stopped }: UndoResult): boolean =>
  skipped > 0 || stopped !== null;

/**
 * Gives each key the value that it would have without the selected writes. It records no progress: its own writes are in
 * the archive, so a second run finds that those keys already have that value.
 */
export const undoWritesOperation: Operation<UndoRequest, UndoPlan, UndoResult> = {
  propose: async (ctx, request) => {
    assertNodesLoadPayloads(await observeCluster(ctx), request.loaded.release, request.action);
    const plan = await planUndo(request);
    const text = `Change ${pluralize(countChanges(plan), "key")} in ${ctx.topology.name}?`;
    return { plan, question: countChanges(plan) === 0 ? null : { text, answer: "yes" } };
  },
  run: (ctx, request, plan) =>
    withLease(ctx, "restore --undo", "change", () => undoWrites(ctx, request, plan), request.signal),
};

function describeSelection({ filter, loaded }: UndoRequest): UndoSelection {
  const { from, until, pattern, databases, commands } = filter;
  return {
    from: formatArchiveTime(from),
    until: formatArchiveTime(until),
    pattern: String(pattern),
    databases,
    commands,
    overwrite: loaded.overwrite,
  };
}

async function planUndo(request: UndoRequest): Promise<UndoPlan> {
  const { loaded, signal } = request;
  const counts = { created: 0, replaced: 0, deleted: 0, unchanged: 0, ...createSkippedKeys() };
  const prefixes = new PrefixCounter();
  const examples: KeyExample[] = [];
  for await (const keys of listTrackedKeys(loaded)) {
    signal.throwIfAborted();
    for (const key of keys) {
      if (key.state === "same") counts.unchanged++;
      else if (key.state !== "pending") skipKey(counts, key, key.state);
      else {
        prefixes.add(key.db, key.name);
        if (++counts[getKeyChange(key)] <= MAX_EXAMPLES) examples.push(await describeKey(loaded, key));
      }
    }
  }
  const { selectedWrites, repeated } = loaded.replay.planner;
  const writes = selectedWrites.list().map(toWriteGroupJson);
  const repeatedKeys = repeated.examples.map(({ db, name }) => ({ db, key: escapeKeyName(name) }));
  return {
    ...describeSelection(request),
    writes,
    repeated: repeated.count,
    repeatedKeys,
    ...counts,
    prefixes: prefixes.list(),
    examples,
  };
}

async function undoWrites(ctx: Context, request: UndoRequest, plan: UndoPlan): Promise<UndoResult> {
  const { loaded, action, signal } = request;
  const startedAt = ctx.clock.monotonic();
  const snapshot = withoutOwnOperation(await observeCluster(ctx));
  const master = requireKeyRestoreMaster(ctx, snapshot, action);
  assertNodesLoadPayloads(snapshot, loaded.release, action);
  const outcome = { created: 0, replaced: 0, deleted: 0, ...createSkippedKeys() };
  const command = `restore --undo ${plan.from}..${plan.until} --keys ${escapeName(plan.pattern)}`;
  const saved = new ReplacedValuesWriter(ctx, command);
  const stopped = await withNodeConnection(
    ctx,
    master,
    async (redis): Promise<CopyStop | null> => {
      try {
        const replicaCount = await countOnlineReplicas(redis);
        const job = { ...loaded, master: redis, hasReplicas: replicaCount > 0, saved, outcome, signal };
        await replaceAllKeys(job, ctx.clock, () =>
          request.onProgress(countChanges(outcome), countChanges(plan)),
        );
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
  const result = {
    ...describeSelection(request),
    master,
    ...outcome,
    savedValues: saved.describe(),
    stopped: (await detectFailover(ctx, master)) ?? stopped,
    durationMs: Math.round(ctx.clock.monotonic() - startedAt),
  };
  const cause = `${command}: ${outcome.created} created, ${outcome.replaced} replaced, ${outcome.deleted} deleted, ${outcome.skipped} left alone${saved.formatForHistory()}`;
  await appendHistory(ctx, { kind: "operation", ok: result.stopped === null, cause, by: "vedette restore" });
  return result;
}

/**
 * Tries every tracked key, and then again those that clients have written in the meantime. Clients can write faster than
 * the temporary server catches up, so catching up gets a limited share of the time.
 */
async function replaceAllKeys(job: ReplaceJob, clock: Clock, onBatch: () => void): Promise<void> {
  let last = { durationMs: Infinity, endedAt: 0 };
  const catchUp = async (): Promise<void> => {
    const startedAt = clock.monotonic();
    await job.replay.catchUp(job.scratch);
    last = { durationMs: clock.monotonic() - startedAt, endedAt: clock.monotonic() };
  };
  let changed: TrackedKey[] = [];
  for (let attempt = 1; attempt === 1 || (changed.length > 0 && attempt <= MAX_ATTEMPTS); attempt++) {
    const previousMs = last.durationMs;
    await catchUp();
    const isFallingBehind = last.durationMs > Math.max(previousMs, CATCH_UP_INTERVAL_MS);
    const batches = attempt === 1 ? listTrackedKeys(job) : inspectAgain(job, changed);
    changed = [];
    for await (const keys of batches) {
      job.signal.throwIfAborted();
      for (const key of keys)
        if (key.state !== "pending" && key.state !== "same") skipKey(job.outcome, key, key.state);
      const pending = keys.filter(({ state }) => state === "pending");
      if (pending[0] !== undefined) changed.push(...(await replaceKeys(job, pending[0].db, pending)));
      onBatch();
      if (clock.monotonic() - last.endedAt > Math.max(CATCH_UP_INTERVAL_MS, 2 * last.durationMs))
        await catchUp();
    }
    if (isFallingBehind) break;
  }
  for (const key of changed)
    skipKey(job.outcome, key, key.isUncomparable === true ? "uncomparable" : "changing");
}

async function* inspectAgain(
  loaded: LoadedReplay,
  keys: readonly TrackedKey[],
): AsyncGenerator<TrackedKey[]> {
  for (const [db, group] of Map.groupBy(keys, (key) => key.db))
    for (let start = 0; start < group.length; start += BATCH_KEYS)
      yield await inspectKeys(
        loaded,
        db,
        group.slice(start, start + BATCH_KEYS).map(({ name }) => name),
      );
}
