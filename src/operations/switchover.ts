import { pollUntil } from "../clock.ts";
import { getSwitchoverReadyTimeoutMs, getSwitchoverCooldownMs } from "../cluster/can-switchover.ts";
import { getMasterName } from "../cluster/view.ts";
import { describeError, VedetteError, createRefusalError } from "../errors.ts";
import type { Lease } from "../runtimes/cluster-store.ts";
import { findNode, type NodeId } from "../topology/model.ts";
import { assertOperationAllowed, withoutOwnOperation } from "./preconditions.ts";
import { concludeSwitchover } from "./actions/switchover/conclude-switchover.ts";
import { withLease, withExternalMasterOwner, appendHistory, type Context } from "./context.ts";
import { observeCluster } from "./look.ts";
import { planSwitchover, type SwitchoverPlan } from "./plans/plan-switchover.ts";
import { runSteps } from "./run/runner.ts";
import type { Operation } from "./verb.ts";
import {
  SWITCHOVER_RECORD,
  type MasterMoveResult,
  type SwitchoverRecord,
} from "./actions/switchover/switchover-record.ts";

export interface SwitchoverRequest {
  /** Null: the best replica. */
  to: NodeId | null;
  reason: string | null;
  /** The requester, for the history. */
  by?: string;
  /** The master and epoch that the user was shown: if the world has moved since, nothing is done. */
  expect?: { master: NodeId; epoch: number | null };
}

export interface SwitchoverResult extends MasterMoveResult {
  cluster: string;
  from: NodeId;
  to: NodeId;
  epochBefore: number | null;
  reason: string | null;
  /** From the first change to a whole cluster: ms. */
  totalMs: number;
}

/** Of those who ask whether a switchover is allowed. */
interface SwitchoverCheckOptions {
  expect?: SwitchoverRequest["expect"];
  /** The operation that is under way is their own. */
  holdsLease?: boolean;
  /** They do not mean to move anything now: how long ago the last move was does not matter. */
  isDryRun?: boolean;
}

/** The plan that a switchover would carry out now. Throws when it is not allowed; nothing was touched. */
export async function prepareSwitchover(
  ctx: Context,
  to: NodeId | null,
  { expect, holdsLease = false, isDryRun = false }: SwitchoverCheckOptions = {},
): Promise<SwitchoverPlan> {
  const activity = `switching over ${ctx.topology.name}`;
  const observed = await observeCluster(ctx);
  const snapshot = holdsLease ? withoutOwnOperation(observed) : observed;
  const lastMoveAt = isDryRun ? null : await getLastMasterChangeTime(ctx);
  assertOperationAllowed(ctx, snapshot, { operation: "switchover", to, lastMoveAt }, activity);
  const master = getMasterName(snapshot);
  if (expect && (expect.master !== master || expect.epoch !== snapshot.epoch)) {
    throw createRefusalError(
      `${activity}: the master was ${expect.master} at config epoch ${expect.epoch ?? "-"} and is ${master ?? "nobody"} at ${snapshot.epoch ?? "-"} by now`,
      "look again: vedette status",
    );
  }
  const plan = planSwitchover(ctx.topology, snapshot, to);
  if (plan === null)
    throw new VedetteError(`${activity}: there is nobody to move it to; nothing was touched`);
  await assertCandidateHasDiskSpace(ctx, plan, activity);
  return plan;
}

export const switchoverOperation: Operation<
  Pick<SwitchoverRequest, "to" | "reason">,
  SwitchoverPlan,
  SwitchoverResult
> = {
  propose: async (ctx, { to }, isShown) => {
    const plan = isShown
      ? await prepareSwitchover(ctx, to, { isDryRun: true })
      : await prepareSwitchoverWhenStable(ctx, to);
    const text = `Move the master of ${ctx.topology.name} from ${plan.from} to ${plan.to}?`;
    return { plan, question: { text, answer: "yes" } };
  },
  run: (ctx, { reason }, { from, to, epoch }, signal) =>
    switchover(ctx, { to, reason, expect: { master: from, epoch } }, signal),
};

/**
 * Moves the master to another node without losing a write: pauses writes, waits until the candidate has every byte,
 * and has the Sentinels promote it. Sentinel decides and does it; what is ours is the order of things.
 *
 * When it fails, or `signal` aborts before the Sentinels were asked, everything is as before when this throws. After
 * they were asked it goes on to its end, for there is no way back.
 */
export async function switchover(
  ctx: Context,
  request: SwitchoverRequest,
  signal: AbortSignal,
): Promise<SwitchoverResult> {
  const runWithLease = (lease: Lease) => switchoverWithLease(ctx, request, lease, signal);
  return withLease(ctx, "switchover", "move-master", runWithLease, signal);
}

/** As `switchover`, for whoever holds the lease already. */
export async function switchoverWithLease(
  baseCtx: Context,
  request: SwitchoverRequest,
  lease: Lease,
  signal: AbortSignal,
): Promise<SwitchoverResult> {
  const ctx = await withExternalMasterOwner(baseCtx);
  await concludeInterruptedSwitchover(ctx);
  const plan = await prepareSwitchover(ctx, request.to, { expect: request.expect, holdsLease: true });
  const startedAt = ctx.clock.monotonic();
  await ctx.runtime.store.write(SWITCHOVER_RECORD, createSwitchoverRecord(ctx, plan, request.reason));
  try {
    await runSteps(ctx, "switchover", lease, plan.steps, ({ do: step }) => {
      if (step === "prefer" || step === "move-master") signal.throwIfAborted();
    });
  } catch (error) {
    return rollBackSwitchover(ctx, error);
  }
  const record = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (!record?.moved) throw new VedetteError(`switching over ${ctx.topology.name}: its record is gone`);
  await ctx.runtime.store.write(SWITCHOVER_RECORD, { ...record, state: "done" });
  await ctx.runtime.releaseHold(plan.from);
  return recordSwitchover(ctx, record, record.moved, ctx.clock.monotonic() - startedAt, request.by);
}

/** A switchover that was cut short comes to its end first; its settings would be taken for the user's otherwise. */
async function concludeInterruptedSwitchover(ctx: Context): Promise<void> {
  const last = await ctx.runtime.store.read(SWITCHOVER_RECORD);
  if (last?.state !== "running") return;
  const outcome = await concludeSwitchover(ctx);
  ctx.report(`the last switchover, from ${last.from} to ${last.to}, was cut short; it is ${outcome} now`);
}

/** Less than this is soon written, and a master that cannot write refuses its clients: bytes. */
const MIN_FREE_DISK_BYTES = 16 * 2 ** 20;

/** A replica shows that its disk is full only when it has something to write. Where both share one nothing gets worse. */
async function assertCandidateHasDiskSpace(
  { runtime, topology }: Context,
  { from, to }: SwitchoverPlan,
  activity: string,
): Promise<void> {
  if (!runtime.runsHere) return; // a container would have to be started to look
  const candidateDisk = await runtime.data.getDiskUsage(to);
  if (candidateDisk.freeBytes >= MIN_FREE_DISK_BYTES) return;
  const isManaged = findNode(topology, from) !== null; // it may be a foreign server that was promoted
  if (isManaged && (await runtime.data.getDiskUsage(from)).disk === candidateDisk.disk) return;
  throw createRefusalError(
    `${activity}: the disk of ${to} is full, and as master it would refuse writes`,
    `make room there, or choose another one with --to`,
  );
}

/**
 * Nobody has to be told to type it again in a second: after a move, and after one that was cut short, the Sentinels come to agree by
 * themselves. Where they will not, the refusal is told at once.
 */
async function prepareSwitchoverWhenStable(ctx: Context, to: NodeId | null): Promise<SwitchoverPlan> {
  let refusal: unknown = null;
  let wasSettling = false;
  const tryPrepare = async () => {
    wasSettling ||= await isMasterChangeSettling(ctx); // its end leaves the Sentinels a moment behind
    try {
      return await prepareSwitchover(ctx, to);
    } catch (error) {
      if (!(error instanceof VedetteError) || !wasSettling) throw error;
      if (refusal === null) ctx.report("the master was moved just now; waiting until the Sentinels are sure");
      refusal = error;
      return null;
    }
  };
  const timeoutMs = getSwitchoverReadyTimeoutMs(ctx.topology);
  const plan = await pollUntil(tryPrepare, { timeoutMs, intervalMs: 200, clock: ctx.clock });
  if (plan === null) throw refusal;
  return plan;
}

/** Whether the last move is not over yet, and nobody is at work on it. */
async function isMasterChangeSettling(ctx: Context): Promise<boolean> {
  const { store } = ctx.runtime;
  const operation = await store.getOperation();
  if (operation !== null && operation.kind !== "repair") return false;
  const record = await store.read(SWITCHOVER_RECORD);
  if (record?.state === "running") return true;
  // A switchover that was cut short gets into the history later, by the steward.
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

function createSwitchoverRecord(ctx: Context, plan: SwitchoverPlan, reason: string | null): SwitchoverRecord {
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
    changed: [],
    moved: null,
  };
}

/** Throws what went wrong and how things stand now. */
async function rollBackSwitchover(ctx: Context, error: unknown): Promise<never> {
  const activity = `switching over ${ctx.topology.name}`;
  let outcome;
  try {
    outcome = await concludeSwitchover(ctx);
  } catch (rollbackError) {
    throw new VedetteError(`${describeError(error)}; then ${describeError(rollbackError)}`, {
      cause: error,
      next: "vedette status",
    });
  }
  if (outcome !== "undone") {
    const master = getMasterName(await observeCluster(ctx));
    throw new VedetteError(
      `${activity}: ${describeError(error)}; the master is ${master ?? "nobody"} now, settings are restored`,
      { cause: error, next: "vedette status" },
    );
  }
  const next = error instanceof VedetteError ? error.next : null;
  throw new VedetteError(`${describeError(error)}; everything is as it was before`, {
    cause: error,
    next: next ?? "vedette status",
  });
}

async function recordSwitchover(
  ctx: Context,
  record: SwitchoverRecord,
  moved: MasterMoveResult,
  totalMs: number,
  by = "vedette switchover",
): Promise<SwitchoverResult> {
  const { from, to, reason } = record;
  const lost = moved.lost === 0 ? "0 acknowledged writes lost" : "that no write was lost could not be shown";
  await appendHistory(ctx, {
    kind: "switchover",
    from,
    to: moved.promoted,
    epoch: moved.epoch,
    cause: reason === null ? lost : `${reason}; ${lost}`,
    askedAt: moved.askedAt,
    candidates: moved.candidates,
    durationsMs: { paused: moved.pausedMs, ...moved.durationsMs, total: Math.round(totalMs) },
    by,
  });
  const epochBefore = record.epoch;
  const cluster = ctx.topology.name;
  return { cluster, from, to, epochBefore, reason, totalMs: Math.round(totalMs), ...moved };
}
