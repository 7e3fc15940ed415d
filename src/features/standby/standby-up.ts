import { UsageError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { StandbyRecord } from "../../cluster/standby/standby-status.ts";
import { withLease, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { createDestructiveImpact } from "../../engine/operation.ts";
import { assertHostsAvailable, assertStopKeepsData } from "../../engine/preconditions.ts";
import { runSteps } from "../../engine/step-runner.ts";
import { describeVisibleSteps, type Step } from "../../engine/steps.ts";
import { STANDBY_RECORD } from "../../state/standby-records.ts";
import { readAgeIdentities } from "../../data/store/encoding/backup-encoding.ts";
import { getStartupSteps, getUpSteps, summarizeUp, upOperation, type UpOptions } from "../lifecycle/up.ts";
import { planStopNodes } from "../restore/plan-restore.ts";
import { createReplacementPrompt, planStandbyStart, selectUpMode } from "./plan-standby-up.ts";
import { describeConversionLoss } from "./later-writes.ts";
import { openSourceStore, resolveSourceName } from "./source-archive.ts";
import { createSourceRefusal, findSourceProblem } from "./source-check.ts";
import { standbyExecutors, waitUntilCaughtUp, waitForOtherNodes } from "./standby-executors.ts";
import { withoutEndedPromotion } from "./up-identity.ts";

/** Starts a standby, and first turns the cluster into one if `standby.of` is new. */
export const standbyUpOperation: typeof upOperation = {
  ...upOperation,
  propose: async (ctx, request, isShown) => {
    const { name } = ctx.topology;
    if (request.force !== null)
      throw new UsageError(`starting cluster ${name}: a standby has no master to force`, {
        next: advise`omit --force-master; to make it accept writes, run ${vedette`promote`}`,
      });
    readAgeIdentities(ctx.topology); // refuses an unusable file before the feeder needs it
    const { question } = await upOperation.propose(ctx, request, false);
    const record = await getNextRecord(ctx);
    if (record.phase === "converting") await assertCanReadSource(ctx, record.source);
    const loss = record.phase === "converting" ? await describeConversion(ctx, record) : null;
    const prompt =
      loss === null ? question : createReplacementPrompt(ctx.topology, loss, request.consent, question);
    // The plan carries the record, so that the source stays the one that the operator has confirmed.
    const steps = [
      ...(await planConversion(ctx, record)),
      ...(isShown ? await planStart(ctx, request, record, getUpSteps) : []),
    ];
    return { plan: { steps, ...(loss !== null && { warning: loss }) }, question: prompt };
  },
  preview: async (ctx, _, { steps }) => {
    const record = findRecord(steps);
    const loss = record && (await describeConversion(ctx, record));
    return {
      steps: describeVisibleSteps(steps),
      impacts: loss ? [createDestructiveImpact("data", loss)] : [],
    };
  },
  run: async (ctx, request, plan) => {
    const startedAt = ctx.clock.monotonic();
    await getUpSteps(ctx, request); // runs every check before the first change
    if (request.supervisor) await ctx.runtime.supervisor.killIfHung();
    const steps = await withLease(ctx, "up", "change", async (lease) => {
      const record = await getNextRecord(ctx, findRecord(plan.steps));
      const options = { executors: standbyExecutors };
      const conversion = await planConversion(ctx, record);
      if (conversion.length > 0)
        await runSteps(ctx, "up", lease, conversion, { ...options, isPartial: true });
      const start = await planStart(ctx, request, record, getStartupSteps);
      await runSteps(ctx, "up", lease, start, options);
      return [...conversion, ...start];
    });
    // Without the lease, so that `down` and `promote` can run during a long first load.
    if (request.supervisor) await waitUntilCaughtUp(ctx).then(() => waitForOtherNodes(ctx));
    return summarizeUp(ctx, steps, startedAt);
  },
};

async function assertCanReadSource(ctx: Context, source: string): Promise<void> {
  const problem = await findSourceProblem(ctx.topology, await openSourceStore(ctx), source);
  if (problem !== null) throw createSourceRefusal(ctx.topology, problem);
}

function findRecord(steps: readonly Step[]): StandbyRecord | null {
  return steps.find((step) => step.do === "record-standby")?.record ?? null;
}

/**
 * Returns the stored record of a standby, or the one with which a conversion begins.
 *
 * @param confirmed the conversion that the operator has confirmed, or null for none; omit it for a proposal
 */
async function getNextRecord(ctx: Context, confirmed?: StandbyRecord | null): Promise<StandbyRecord> {
  const { topology, runtime } = ctx;
  const stored = await runtime.store.read(STANDBY_RECORD);
  const mode = selectUpMode(topology, await withoutEndedPromotion(ctx, stored));
  if (mode === "follow" && stored !== null) return stored;
  const of = topology.standby?.of;
  if (mode === "convert" && confirmed?.phase === "converting") return confirmed;
  if (mode === "convert" && confirmed === undefined && of !== undefined)
    return { of, source: await resolveSourceName(ctx, of), phase: "converting" };
  throw new UsageError(
    `starting cluster ${topology.name}: another command has changed the standby meanwhile`,
    {
      next: advise`run ${vedette`status`}, then run the command again`,
    },
  );
}

/** Describes what a conversion does to the cluster's data, or returns null if it has none. */
async function describeConversion(ctx: Context, { source }: StandbyRecord): Promise<string | null> {
  const { runtime } = ctx;
  const [{ redis }, processes] = [await runtime.nodeRecords.read(), await runtime.nodes.inspect()];
  if (!redis.some(({ hasData }) => hasData) && processes.every(({ state }) => state === "stopped"))
    return null;
  const isStandby = (await runtime.store.read(STANDBY_RECORD))?.phase === "following";
  return describeConversionLoss(ctx, source, isStandby);
}

/** Plans stopping a cluster that becomes a standby. Every node must then start again with the marker. */
async function planConversion(ctx: Context, record: StandbyRecord): Promise<Step[]> {
  if (record.phase !== "converting") return [];
  const { topology, runtime } = ctx;
  await assertHostsAvailable(ctx, `making ${topology.name} a standby`, "all");
  const snapshot = await observeCluster(ctx);
  const isRunning =
    snapshot.supervisor.running || [...snapshot.nodes, ...snapshot.sentinels].some(({ pid }) => pid !== null);
  await assertStopKeepsData(
    ctx,
    snapshot,
    topology.redis.nodes.map(({ id }) => id),
  );
  return [
    { do: "bind-state-dir" },
    { do: "record-standby", record },
    ...(isRunning ? planStopNodes(topology, snapshot, await runtime.control.listOrphanedNodes()) : []),
  ];
}

async function planStart(
  ctx: Context,
  request: UpOptions,
  record: StandbyRecord,
  planOrdinary: typeof getUpSteps,
): Promise<Step[]> {
  const excluded = (await ctx.runtime.nodes.inspect()).flatMap(({ node, isExcluded }) =>
    isExcluded ? node : [],
  );
  return planStandbyStart(ctx.topology, await planOrdinary(ctx, request), record, new Set(excluded));
}
