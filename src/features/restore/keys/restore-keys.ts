import { stretchTimeout } from "../../../base/cpu-starvation.ts";
import { createRefusalError } from "../../../base/errors.ts";
import { pluralize } from "../../../base/units.ts";
import type { NodeId } from "../../../config/topology.ts";
import { appendHistory, withLease, withNodeConnection, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import type { Operation } from "../../../engine/operation.ts";
import { withoutOwnOperation } from "../../../engine/preconditions.ts";
import {
  compareKeys,
  countUndeletedKeys,
  type KeyComparison,
  type KeyJob,
  type KeySelection,
} from "./compare-keys.ts";
import { copyKeys, createEmptyOutcome, type KeyCopyOutcome } from "./copy-keys.ts";
import { BATCH_TIMEOUT_MS, readMasterMemory } from "../../../data/keys/key-batches.ts";
import { formatKeyOptions } from "../../../terminal/recovery/key-options.ts";
import { getUsableBytes } from "../../../data/keys/memory-policy.ts";
import { listMissingDefinitions, type Definitions } from "./missing-definitions.ts";
import { ReplacedValuesWriter, type SavedValues } from "../../../data/keys/replaced-values.ts";
import {
  requireKeyRestoreMaster,
  assertNodesLoadPayloads,
  detectFailover,
} from "../../../data/keys/key-master.ts";

export interface KeyRestoreRequest extends Omit<KeyJob, "onProgress"> {
  /** `total` is 0 when the phase ends. */
  onProgress: (phase: "comparing" | "copying", done: number, total: number) => void;
}

export interface KeyRestorePlan extends KeySelection, KeyComparison {
  /** The ID of a backup or safety copy, the point in time, or the path of the file. */
  source: string;
  /** The first of `patterns`. */
  pattern: string;
  /** What the source lacks, and the problems that `--force` has overridden. */
  warnings: string[];
  /** The node that receives the keys. */
  master: NodeId;
  /** The room on the master; null without `maxmemory`. */
  usableBytes: number | null;
  /** The function libraries and search indexes that the source has and the master lacks. They are not copied. */
  notRestored: Definitions;
  /** Null without `--lost-writes`. With it, the exit code is 1 unless `deleted`, `undeleted` and `kept` are all 0. */
  lostWrites: {
    id: string;
    /** Keys of the lost writes that were left out, because clients have deleted them since the failover. */
    deleted: number;
    /** Keys of the lost writes that only the master has. They are kept, although a lost write may have deleted them. */
    undeleted: number;
  } | null;
}

export interface KeyRestoreResult
  extends
    Pick<
      KeyRestorePlan,
      "source" | "warnings" | "pattern" | "patterns" | "master" | "equal" | "lostWrites" | "notRestored"
    >,
    KeyCopyOutcome {
  /** Keys that are different or could not be compared, and that were left unchanged without `--overwrite`. */
  kept: number;
  /** The values that `--overwrite` has replaced, or null if there are none. */
  savedValues: SavedValues | null;
  /** The duration of the copy. */
  durationMs: number;
}

/**
 * Copies the matching keys of a source to the running master. The copy only creates keys, unless the request says
 * `overwrite`. It records no state: a second run finds the copied keys equal, and continues with the others.
 */
export const restoreKeysOperation: Operation<KeyRestoreRequest, KeyRestorePlan, KeyRestoreResult> = {
  propose: async (ctx, request) => {
    const plan = await planKeyRestore(ctx, request);
    const [total, replaced] = [countKeysToCopy(plan), countKeysToCopy(plan) - plan.missing];
    const warning =
      replaced === 0
        ? ""
        : ` The current values of ${pluralize(replaced, "key")} will be saved, and then replaced.`;
    const text = `Copy ${pluralize(total, "key")} into ${ctx.topology.name}?${warning}`;
    return { plan, question: total === 0 ? null : { text, answer: "yes" } };
  },
  run: async (ctx, request, plan) => {
    const startedAt = ctx.clock.monotonic();
    const saved = new ReplacedValuesWriter(ctx, `restore ${plan.source} --overwrite`);
    const outcome =
      countKeysToCopy(plan) === 0
        ? createEmptyOutcome(0)
        : await withLease(
            ctx,
            "restore --keys",
            "change",
            () => copyPlannedKeys(ctx, request, plan, saved),
            request.signal,
          );
    const { source, warnings, pattern, patterns, master, equal, different, unknown, overwrite, lostWrites } =
      plan;
    const durationMs = Math.round(ctx.clock.monotonic() - startedAt);
    return {
      source,
      warnings,
      pattern,
      patterns,
      master,
      equal,
      notRestored: plan.notRestored,
      lostWrites,
      kept: overwrite ? 0 : different + unknown,
      ...outcome,
      savedValues: saved.describe(),
      durationMs,
    };
  },
};

/** Returns the number of keys that a plan copies. */
export function countKeysToCopy({ missing, different, unknown, overwrite }: KeyRestorePlan): number {
  return missing + (overwrite ? different + unknown : 0);
}

/** Returns true if a selected key could not be copied, or if a key of the lost writes is still not as they left it. */
export function isKeyRestoreIncomplete({ stopped, failed, kept, lostWrites }: KeyRestoreResult): boolean {
  return (
    stopped !== null ||
    failed > 0 ||
    (lostWrites !== null && kept + lostWrites.deleted + lostWrites.undeleted > 0)
  );
}

async function planKeyRestore(ctx: Context, request: KeyRestoreRequest): Promise<KeyRestorePlan> {
  const { source, patterns, overwrite, action } = request;
  const snapshot = await observeCluster(ctx);
  const master = requireKeyRestoreMaster(ctx, snapshot, action);
  assertNodesLoadPayloads(snapshot, source.release, action);
  const onProgress = (done: number, total: number) => request.onProgress("comparing", done, total);
  return withNodeConnection(
    ctx,
    master,
    async (redis) => {
      const comparison = await compareKeys({ ...request, onProgress }, redis).finally(() => onProgress(0, 0));
      const usable = getUsableBytes(await readMasterMemory(redis));
      const usableBytes = usable === Infinity ? null : usable;
      return {
        source: source.name,
        warnings: source.warnings,
        pattern: patterns[0] ?? "",
        patterns,
        onlyDatabases: request.onlyDatabases,
        overwrite,
        master,
        ...comparison,
        usableBytes,
        notRestored: await listMissingDefinitions(source.scratch, redis),
        lostWrites:
          request.lostWrites === undefined
            ? null
            : {
                id: request.lostWrites.id,
                deleted: request.lostWrites.deleted,
                undeleted: await countUndeletedKeys(request, redis),
              },
      };
    },
    stretchTimeout(BATCH_TIMEOUT_MS),
  );
}

async function copyPlannedKeys(
  ctx: Context,
  request: KeyRestoreRequest,
  plan: KeyRestorePlan,
  saved: ReplacedValuesWriter,
): Promise<KeyCopyOutcome> {
  const { action, source } = request;
  const before = withoutOwnOperation(await observeCluster(ctx));
  const master = requireKeyRestoreMaster(ctx, before, action);
  if (master !== plan.master)
    throw createRefusalError(
      `${action}: the keys were compared with ${plan.master}, but ${master} is now the master; nothing was changed`,
      "run the command again",
    );
  assertNodesLoadPayloads(before, source.release, action);
  const onProgress = (done: number, total: number) => request.onProgress("copying", done, total);
  const databases = Object.keys(plan.databases).map((name) => Number(name.slice(2)));
  const copied = await withNodeConnection(
    ctx,
    master,
    (redis) => copyKeys({ ...request, onProgress, saved }, redis, databases, countKeysToCopy(plan)),
    stretchTimeout(BATCH_TIMEOUT_MS),
  );
  onProgress(0, 0);
  const outcome = { ...copied, stopped: (await detectFailover(ctx, master)) ?? copied.stopped };
  const filter =
    formatKeyOptions(plan.patterns, plan.onlyDatabases ?? null).join(" ") +
    (plan.lostWrites === null ? "" : ` --lost-writes ${plan.lostWrites.id}`);
  const cause = `restore ${filter} from ${plan.source}: ${outcome.created} created, ${outcome.overwritten} overwritten${saved.formatForHistory()}`;
  const ok = outcome.stopped === null && outcome.failed === 0;
  await appendHistory(ctx, { kind: "operation", ok, cause, by: "vedette restore" });
  return outcome;
}
