import { randomUUID } from "node:crypto";
import { getActiveFailoverPause, RESUME_LEASE_NAME } from "../../../cluster/failover/failover-pause.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { isTimeWindowActive } from "../../../base/time-window.ts";
import { formatDuration } from "../../../base/units.ts";
import type { NodeId } from "../../../config/topology.ts";
import {
  assertHostsAvailable,
  assertOperationAllowed,
  assertManagedCluster,
  withoutOwnOperation,
} from "../../../engine/preconditions.ts";
import { appendHistory, withLease, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import {
  setDownAfter,
  getPostPauseFailoverTimeoutMs,
  endExpiredFailoverPause,
} from "../../../engine/actions/pause-timing.ts";
import {
  buildFailoverPauseRecord,
  planFailoverPause,
  planFailoverResume,
  type FailoverPauseRequest,
} from "./plan-pause.ts";
import { runSteps } from "../../../engine/step-runner.ts";
import { describeVisibleSteps, type Step } from "../../../engine/steps.ts";
import { createDisruptiveImpact, type Operation } from "../../../engine/operation.ts";
import { FAILOVER_PAUSE_RECORD, type FailoverPauseRecord } from "../../../state/state-records.ts";

export interface FailoverPausePlan {
  record: FailoverPauseRecord;
  steps: Step[];
  /** The Sentinels that are not running. They receive the pause when they start. */
  downSentinels: NodeId[];
  /** The Sentinels whose `down-after-milliseconds` differed from the configured value before the pause. */
  manualOverrides: { node: NodeId; ms: number }[];
}

/** The result of `pause`, as returned by every interface. Times are ISO 8601 in UTC. */
export interface FailoverPauseResult {
  /** Extending a pause keeps its `since`. */
  pause: { by: string; reason: string; since: string; until: string };
  /** The Sentinels' `down-after-milliseconds` during the pause. */
  downAfterMs: number;
  /** The previous value, by Sentinel. Null for a Sentinel that did not reply. */
  previousDownAfterMs: FailoverPauseRecord["previousDownAfterMs"];
  /** The Sentinels that are not running. They receive the pause when they start. */
  downSentinels: NodeId[];
  /** The Sentinels whose value had been set manually. They get the configured value after the pause. */
  manualOverrides: FailoverPausePlan["manualOverrides"];
}

export const pauseFailoverOperation: Operation<FailoverPauseRequest, { steps: Step[] }, FailoverPauseResult> =
  {
    propose: async (ctx, request, isShown) => {
      // A Sentinel that misses the pause could start a failover.
      await assertHostsAvailable(ctx, `pausing ${ctx.topology.name}`, "all");
      const steps = isShown ? (await preparePause(ctx, await observeCluster(ctx), request)).steps : [];
      return { plan: { steps }, question: null };
    },
    preview: async (ctx, { durationMs }, { steps }) => {
      const text = `automatic failover and restarts are disabled for ${formatDuration(durationMs)}; if the master fails, writes fail until the pause ends`;
      const replaced = (await describeActivePause(ctx)).map((pause) => `this replaces ${pause}`);
      const impacts = [text, ...replaced].map((each) => createDisruptiveImpact("failover", each));
      return { steps: describeVisibleSteps(steps), impacts };
    },
    run: async (ctx, request) => {
      const { record, downSentinels, manualOverrides } = await pauseFailover(ctx, request);
      const { by, reason, since, until, previousDownAfterMs } = record;
      return {
        pause: { by, reason, since: new Date(since).toISOString(), until: new Date(until).toISOString() },
        downAfterMs: Math.max(ctx.topology.sentinel.downAfterMs, until - since),
        previousDownAfterMs,
        downSentinels,
        manualOverrides,
      };
    },
  };

interface ResumeRequest {
  /** Resumes only if the pause has expired. */
  expired: boolean;
}

interface FailoverResumeResult {
  /** A pause was active. */
  paused: boolean;
  /** The settings that could not be restored yet. Any entry makes the exit code 1. */
  problems: string[];
}

/** Ends a failover pause. */
export const resumeFailoverOperation: Operation<ResumeRequest, { steps: Step[] }, FailoverResumeResult> = {
  propose: async (ctx, _, isShown) => {
    await assertHostsAvailable(ctx, `resuming ${ctx.topology.name}`);
    const hasSteps = isShown && (await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD)) !== null;
    return { plan: { steps: hasSteps ? planFailoverResume() : [] }, question: null };
  },
  preview: async (ctx, _, { steps }) => ({
    steps: [
      ...(await describeActivePause(ctx)).map((pause) => `end ${pause}`),
      ...describeVisibleSteps(steps),
    ],
    impacts: [],
  }),
  run: async (ctx, { expired }) => {
    const unrestored = await (expired ? resumeExpired(ctx) : resumeFailover(ctx));
    return { paused: unrestored !== null, problems: unrestored ?? [] };
  },
};

/** Names the active pause, if there is one, so that the confirmation of a preview does not cover another operator's pause. */
async function describeActivePause({ runtime, clock }: Context): Promise<string[]> {
  const pause = getActiveFailoverPause(await runtime.store.read(FAILOVER_PAUSE_RECORD), clock.now());
  if (pause === null) return [];
  const reason = pause.reason.replaceAll(/\s+/g, " ");
  return [`the pause by ${pause.by}${reason === "" ? "" : ` (${reason})`}`];
}

/** Suspends automatic failover and the supervisor's repairs for a limited time. Replaces any active pause. */
export async function pauseFailover(ctx: Context, request: FailoverPauseRequest): Promise<FailoverPausePlan> {
  return withLease(ctx, "pause", "change", async (lease) => {
    await endExpiredFailoverPause(ctx, "vedette pause");
    const previousPause = await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD);
    const pausePlan = await preparePause(ctx, withoutOwnOperation(await observeCluster(ctx)), request);
    try {
      await runSteps(ctx, "pause", lease, pausePlan.steps);
    } catch (error) {
      await rollBackPause(ctx, previousPause, error);
    }
    await appendPauseToHistory(ctx, pausePlan.record);
    return pausePlan;
  });
}

/**
 * Ends the failover pause.
 * @returns one message for each setting that could not be restored yet, or null if there was no pause
 */
export async function resumeFailover(ctx: Context): Promise<string[] | null> {
  return withLease(ctx, RESUME_LEASE_NAME, "change", async (lease) => {
    if ((await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD)) === null) return null;
    await assertManagedCluster(ctx, `resuming ${ctx.topology.name}`);
    await runSteps(ctx, "resume", lease, planFailoverResume());
    const remainingPause = await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD);
    return remainingPause === null ? [] : endExpiredFailoverPause(ctx, "vedette resume");
  });
}

/** Ends a pause that has expired; called by the pause timer. Returns null if there is no expired pause. */
async function resumeExpired(ctx: Context): Promise<string[] | null> {
  const record = await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD);
  if (record === null || isTimeWindowActive(record, ctx.clock.now())) return null;
  return withLease(ctx, RESUME_LEASE_NAME, "change", () =>
    endExpiredFailoverPause(ctx, "the pause timer", getPostPauseFailoverTimeoutMs(ctx.topology)),
  );
}

/**
 * Returns the plan that `pauseFailover` would run now. Throws without changing anything if pausing is not
 * allowed.
 */
async function preparePause(
  ctx: Context,
  snapshot: Snapshot,
  request: FailoverPauseRequest,
): Promise<FailoverPausePlan> {
  const { topology, clock, runtime } = ctx;
  assertOperationAllowed(ctx, snapshot, { operation: "pause" }, `pausing ${topology.name}`);
  const previousPause = await runtime.store.read(FAILOVER_PAUSE_RECORD);
  const record = buildFailoverPauseRecord(snapshot, previousPause, request, clock.now(), randomUUID());
  const manualOverrides = Object.entries(record.previousDownAfterMs).flatMap(([node, ms]) =>
    ms === null || ms === topology.sentinel.downAfterMs ? [] : [{ node, ms }],
  );
  const downSentinels = snapshot.sentinels.filter((each) => !each.up).map((each) => each.node);
  return { record, steps: planFailoverPause(topology, record), downSentinels, manualOverrides };
}

/**
 * Restores the previous state after a failed pause, then throws. A pause that only some Sentinels apply is
 * ineffective.
 */
async function rollBackPause(
  ctx: Context,
  previousPause: FailoverPauseRecord | null,
  error: unknown,
): Promise<never> {
  if (previousPause === null) {
    const record = await ctx.runtime.store.read(FAILOVER_PAUSE_RECORD);
    if (record !== null)
      await ctx.runtime.store.write(FAILOVER_PAUSE_RECORD, {
        ...record,
        until: ctx.clock.now(),
        endedEarly: true,
      });
    await endExpiredFailoverPause(ctx, "vedette pause");
  } else {
    await ctx.runtime.store.write(FAILOVER_PAUSE_RECORD, previousPause);
    await ctx.runtime.supervisor.startPauseTimer();
    await setDownAfter(ctx, previousPause.until - previousPause.since);
  }
  const state = previousPause === null ? "the cluster is not paused" : "the previous pause remains in effect";
  throw new VedetteError(`${describeError(error)}; ${state}`, {
    cause: error,
    next: advise`run ${vedette`sentinel-status`} to check the Sentinels, then retry ${vedette`pause`}`,
  });
}

async function appendPauseToHistory(
  ctx: Context,
  { by, reason, since, until }: FailoverPauseRecord,
): Promise<void> {
  const action = since < ctx.clock.now() - 1000 ? "extended" : "requested";
  await appendHistory(ctx, {
    kind: "pause",
    cause: `${action} by ${by}${reason === "" ? "" : `: ${reason}`}`,
    durationsMs: { length: until - since },
    by: "vedette pause",
  });
}
