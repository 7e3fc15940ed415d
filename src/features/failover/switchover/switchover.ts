import { pollUntil } from "../../../base/clock.ts";
import { recordLosslessSwitchover } from "../../../state/failover-log.ts";
import { describeError, VedetteError, createRefusalError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { getReportedMasterIdOrAddress } from "../../../cluster/cluster-view.ts";
import {
  getSwitchoverReadyTimeoutMs,
  getSwitchoverCooldownMs,
} from "../../../cluster/preconditions/switchover-preconditions.ts";
import { findNode, type NodeId, type Topology } from "../../../config/topology.ts";
import {
  withLease,
  trustExternalMasterOsUser,
  appendHistory,
  type Context,
} from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import { createDisruptiveImpact, type Impact, type Operation } from "../../../engine/operation.ts";
import {
  assertHostsAvailable,
  assertOperationAllowed,
  withoutOwnOperation,
} from "../../../engine/preconditions.ts";
import type { SwitchoverStepKind, StepExecutors } from "../../../engine/step-executors.ts";
import { runSteps } from "../../../engine/step-runner.ts";
import { describeVisibleSteps } from "../../../engine/steps.ts";
import type { Lease } from "../../../state/cluster-store.ts";
import { concludeSwitchover, saveSwitchoverOutcome } from "./conclude-switchover.ts";
import { restoreLeftoverSettings, restoreSwitchoverSettings } from "./restore-settings.ts";
import { moveMaster } from "./move-master.ts";
import { getWritePauseMs, planSwitchover, type SwitchoverPlan } from "./plan-switchover.ts";
import {
  SWITCHOVER_RECORD,
  type MasterMoveMeasurements,
  type SwitchoverRecord,
} from "../../../state/switchover-record.ts";
import { prioritizeReplicaForPromotion } from "./switchover-settings.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";

export interface SwitchoverRequest {
  /** The node to promote, or null for the best replica. */
  to: NodeId | null;
  reason: string | null;
  /** The requester, as recorded in the history. */
  by?: string;
  /** The master and config epoch that the user confirmed. The switchover is refused if either has changed. */
  expect?: { master: NodeId; epoch: number | null };
  /** True if the caller restarts the old master next. */
  restartsOldMaster?: boolean;
}

export interface SwitchoverResult extends MasterMoveMeasurements {
  cluster: string;
  /** The old master. */
  from: NodeId;
  /** The requested or selected replica. */
  to: NodeId;
  /** The previous config epoch. */
  epochBefore: number | null;
  /** The value of `--reason`. */
  reason: string | null;
  /** The time from the first change until the cluster was healthy again. */
  totalMs: number;
}

/** Options for checking whether a switchover is allowed. */
interface SwitchoverCheckOptions {
  expect?: SwitchoverRequest["expect"];
  restartsOldMaster?: SwitchoverRequest["restartsOldMaster"];
  /** True if the caller holds the lease, so that the running operation is its own. */
  holdsLease?: boolean;
  /**
   * True if the caller only wants to see the plan, so that the cooldown after the last master change is
   * ignored.
   */
  isDryRun?: boolean;
}

/**
 * Returns the plan that a switchover would run now. Throws without changing anything if it is not allowed.
 */
export async function prepareSwitchover(
  ctx: Context,
  to: NodeId | null,
  { expect, restartsOldMaster, holdsLease = false, isDryRun = false }: SwitchoverCheckOptions = {},
): Promise<SwitchoverPlan> {
  const activity = `switching over ${ctx.topology.name}`;
  const observed = await observeCluster(ctx);
  const snapshot = holdsLease ? withoutOwnOperation(observed) : observed;
  const lastMoveAt = isDryRun ? null : await getLastMasterChangeTime(ctx);
  assertOperationAllowed(ctx, snapshot, { operation: "switchover", to, lastMoveAt }, activity);
  const master = getReportedMasterIdOrAddress(snapshot);
  if (expect && (expect.master !== master || expect.epoch !== snapshot.epoch)) {
    throw createRefusalError(
      `${activity}: the master changed from ${expect.master} (config epoch ${expect.epoch ?? "-"}) to ${master ?? "none"} (config epoch ${snapshot.epoch ?? "-"})`,
      advise`run ${vedette`status`} to check the current master, then retry`,
    );
  }
  const plan = planSwitchover(ctx.topology, snapshot, to, restartsOldMaster);
  if (plan === null)
    throw new VedetteError(`${activity}: no replica is available to become master; nothing was changed`, {
      code: "REFUSED",
    });
  await assertHostsAvailable(ctx, activity, [plan.from, plan.to]);
  await assertCandidateHasDiskSpace(ctx, plan, activity);
  return plan;
}

/** Lists the impacts of a switchover. They name both nodes, so that a confirmation is valid only for this pair. */
export function listSwitchoverImpacts(topology: Topology, from: string, to: string): Impact[] {
  const pauseSeconds = getWritePauseMs(topology) / 1000;
  return [
    createDisruptiveImpact(
      "writes",
      `the master ${from} pauses writes for up to ${pauseSeconds} s, until ${to} has replaced it`,
    ),
    // Sentinel sends CLIENT KILL to every node that it reconfigures (sentinelSendSlaveOf).
    createDisruptiveImpact("connections", "the switchover can disconnect the clients of all data nodes"),
  ];
}

interface SwitchoverJson extends Omit<SwitchoverResult, "requestedAt"> {
  /** When the failover was requested; if coordinated, when the replica had caught up. */
  requestedAt: string;
}

export const switchoverOperation: Operation<
  Pick<SwitchoverRequest, "to" | "reason">,
  SwitchoverPlan,
  SwitchoverResult,
  Context,
  SwitchoverJson
> = {
  toJson: (result) => ({ ...result, requestedAt: new Date(result.requestedAt).toISOString() }),
  propose: async (ctx, { to }, isShown) => {
    const plan = isShown
      ? await prepareSwitchover(ctx, to, { isDryRun: true })
      : await prepareSwitchoverWhenStable(ctx, to);
    const text = `Switch over the master of ${ctx.topology.name} from ${plan.from} to ${plan.to}?`;
    return { plan, question: { text, answer: "yes" } };
  },
  preview: async ({ topology }, _, { from, to, steps }) => ({
    steps: describeVisibleSteps(steps),
    impacts: listSwitchoverImpacts(topology, from, to),
  }),
  run: (ctx, { reason }, { from, to, epoch }, signal) =>
    switchover(ctx, { to, reason, expect: { master: from, epoch } }, signal),
};

/**
 * Moves the master role to another node without losing writes.
 *
 * Pauses writes, waits for the candidate to reach the master's replication offset, then requests a Sentinel
 * failover. Sentinel performs the promotion; Vedette only sequences the steps.
 *
 * On a failure before the failover request, the previous state is restored before this throws. An abort has
 * the same effect, but `signal` is last checked before the `move-master` step, which pauses writes. A later
 * abort is ignored.
 */
export async function switchover(
  ctx: Context,
  request: SwitchoverRequest,
  signal: AbortSignal,
): Promise<SwitchoverResult> {
  const runWithLease = (lease: Lease) => switchoverUnderHeldLease(ctx, request, lease, signal);
  return withLease(ctx, "switchover", "move-master", runWithLease, signal);
}

/** Runs `switchover` for a caller that already holds the operation lease. */
export async function switchoverUnderHeldLease(
  baseCtx: Context,
  request: SwitchoverRequest,
  lease: Lease,
  signal: AbortSignal,
): Promise<SwitchoverResult> {
  const ctx = await trustExternalMasterOsUser(baseCtx);
  await concludeInterruptedSwitchover(ctx);
  await restoreLeftoverSettings(ctx);
  const { expect, restartsOldMaster } = request;
  const plan = await prepareSwitchover(ctx, request.to, { expect, restartsOldMaster, holdsLease: true });
  const startedAt = ctx.clock.monotonic();
  await ctx.runtime.store.write(SWITCHOVER_RECORD, await createSwitchoverRecord(ctx, plan, request.reason));
  try {
    await runSteps(ctx, "switchover", lease, plan.steps, {
      executors: switchoverExecutors,
      beforeStep: ({ do: step }) => {
        if (step === "prefer-replica" || step === "move-master") signal.throwIfAborted();
      },
    });
  } catch (error) {
    return rollBackSwitchover(ctx, error);
  }
  const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (!record?.moved)
    throw new VedetteError(
      `switching over ${ctx.topology.name}: the switchover state record is missing or incomplete`,
    );
  // Release the restart hold first, because no other process cleans up after a switchover that is recorded as finished.
  await ctx.runtime.holds.release(plan.from);
  await saveSwitchoverOutcome(ctx, record, "finished");
  return recordSwitchover(ctx, record, record.moved, ctx.clock.monotonic() - startedAt, request.by);
}

/**
 * Finishes or rolls back an interrupted switchover. Otherwise its temporary settings would be mistaken for
 * the user's.
 */
async function concludeInterruptedSwitchover(ctx: Context): Promise<void> {
  const last = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (last?.state !== "running") return;
  const outcome = await concludeSwitchover(ctx);
  if (outcome === null) return;
  ctx.report(
    `the interrupted switchover from ${last.from} to ${last.to} was ${outcome === "undone" ? "rolled back" : "completed"}`,
  );
}

/**
 * The free disk space that a new master needs. Less would soon be used up, and a master that cannot write to
 * disk rejects writes.
 */
const MIN_FREE_DISK_BYTES = 16 * 2 ** 20;

/**
 * Throws if the candidate's disk is full, which a replica reveals only when it has something to write. Passes
 * if the master uses the same disk, because the switchover then makes nothing worse.
 */
async function assertCandidateHasDiskSpace(
  { runtime, topology }: Context,
  { from, to }: SwitchoverPlan,
  activity: string,
): Promise<void> {
  if (RUNTIME_TRAITS[topology.runtime].usesImages) return; // checking would require starting a container
  const candidateDisk = await runtime.data.getDiskUsage(to);
  if (candidateDisk.freeBytes >= MIN_FREE_DISK_BYTES) return;
  const isManaged = findNode(topology, from) !== null; // the master may be an external server that was promoted
  if (isManaged && (await runtime.data.getDiskUsage(from)).disk === candidateDisk.disk) return;
  throw createRefusalError(
    `${activity}: the disk of ${to} is full, so it would not accept writes as master`,
    `free up disk space on that node, or choose another replica with --to`,
  );
}

/**
 * Plans a switchover, retrying while the Sentinels converge after a recent or interrupted master change. This
 * saves the user from repeating the command. Without such a change, a refusal is thrown immediately.
 */
async function prepareSwitchoverWhenStable(ctx: Context, to: NodeId | null): Promise<SwitchoverPlan> {
  let refusal: unknown = null;
  let wasSettling = false;
  const tryPrepare = async () => {
    wasSettling ||= await isMasterChangeSettling(ctx); // stays true, because the Sentinels lag briefly after a master change ends
    try {
      return await prepareSwitchover(ctx, to);
    } catch (error) {
      if (!(error instanceof VedetteError) || !wasSettling) throw error;
      if (refusal === null) ctx.report("the master changed recently; waiting for the Sentinels to converge");
      refusal = error;
      return null;
    }
  };
  const timeoutMs = getSwitchoverReadyTimeoutMs(ctx.topology);
  const plan = await pollUntil(tryPrepare, { timeoutMs, intervalMs: 200, clock: ctx.clock });
  if (plan === null) throw refusal;
  return plan;
}

/**
 * Returns true if the last master change is unfinished or still in its cooldown, and no operation other than
 * a repair is running.
 */
async function isMasterChangeSettling(ctx: Context): Promise<boolean> {
  const { store } = ctx.runtime;
  const operation = await store.getOperation();
  if (operation !== null && operation.kind !== "repair") return false;
  const record = await store.read(SWITCHOVER_RECORD);
  if (record?.state === "running") return true;
  // Also use the record's time: the supervisor adds an interrupted switchover to the history only later.
  const elapsedMs =
    ctx.clock.now() - Math.max((await getLastMasterChangeTime(ctx)) ?? 0, record?.startedAt ?? 0);
  return elapsedMs >= 0 && elapsedMs < getSwitchoverCooldownMs(ctx.topology);
}

async function getLastMasterChangeTime(ctx: Context): Promise<number | null> {
  const masterChanges = (await ctx.runtime.store.readHistory()).filter(
    ({ kind }) => kind === "failover" || kind === "switchover",
  );
  return masterChanges.at(-1)?.time ?? null;
}

/** The new record inherits the leftovers of the last switchover, except those of removed nodes. */
async function createSwitchoverRecord(
  ctx: Context,
  plan: SwitchoverPlan,
  reason: string | null,
): Promise<SwitchoverRecord> {
  const last = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  const { from, to, epoch } = plan;
  const startedAt = ctx.clock.now();
  return {
    from,
    to,
    epoch,
    reason,
    startedAt,
    state: "running",
    requestedSentinel: null,
    changed: last?.changed.filter(({ node }) => findNode(ctx.topology, node) !== null) ?? [],
    moved: null,
  };
}

/**
 * Rolls back or concludes a failed switchover, then throws an error that states the cause and the resulting
 * state.
 */
async function rollBackSwitchover(ctx: Context, error: unknown): Promise<never> {
  const activity = `switching over ${ctx.topology.name}`;
  let outcome;
  try {
    outcome = await concludeSwitchover(ctx);
  } catch (rollbackError) {
    throw new VedetteError(
      `${describeError(error)}; the cleanup is incomplete: ${describeError(rollbackError)}`,
      {
        cause: error,
        next: advise`run ${vedette`status`}`,
      },
    );
  }
  if (outcome !== "undone") {
    const master = getReportedMasterIdOrAddress(await observeCluster(ctx));
    throw new VedetteError(
      `${activity}: ${describeError(error)}; the current master is ${master ?? "unknown"}, and the temporary settings were restored`,
      { cause: error, next: advise`run ${vedette`status`}` },
    );
  }
  const next = error instanceof VedetteError ? error.remedy : null;
  throw new VedetteError(`${describeError(error)}; the switchover was rolled back`, {
    cause: error,
    next: next ?? advise`run ${vedette`status`}`,
  });
}

async function recordSwitchover(
  ctx: Context,
  record: SwitchoverRecord,
  moved: MasterMoveMeasurements,
  totalMs: number,
  by = "vedette switchover",
): Promise<SwitchoverResult> {
  const { from, to, reason } = record;
  const lost = moved.lost === 0 ? "0 acknowledged writes lost" : "could not verify that no writes were lost";
  await appendHistory(ctx, {
    kind: "switchover",
    from,
    to: moved.promoted,
    epoch: moved.epoch,
    cause: reason === null ? lost : `${reason}; ${lost}`,
    requestedAt: moved.requestedAt,
    candidates: moved.candidates,
    durationsMs: { paused: moved.pausedMs, ...moved.durationsMs, total: Math.round(totalMs) },
    by,
  });
  const epochBefore = record.epoch;
  if (moved.lost === 0 && moved.promoted === to) {
    const before = { epoch: epochBefore ?? moved.epoch - 1, master: from };
    await recordLosslessSwitchover(
      ctx.runtime.store,
      before,
      { epoch: moved.epoch, master: to },
      ctx.clock.now(),
    ).catch((error: unknown) =>
      ctx.report(`could not record that the switchover lost no writes: ${describeError(error)}`),
    );
  }
  const cluster = ctx.topology.name;
  return { cluster, from, to, epochBefore, reason, totalMs: Math.round(totalMs), ...moved };
}

/** Executes the steps of a switchover. Pass it to `runSteps`. */
const switchoverExecutors: StepExecutors<SwitchoverStepKind> = {
  "prefer-replica": async (ctx, step) => prioritizeReplicaForPromotion(ctx, step.node),
  "move-master": moveMaster,
  "restore-settings": restoreSwitchoverSettings,
};
