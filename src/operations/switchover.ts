import { until } from "../clock.ts";
import { backMsOf, calmMsOf } from "../cluster/can-switchover.ts";
import { masterName } from "../cluster/view.ts";
import { explain, VedetteError, untouched } from "../errors.ts";
import type { Lease } from "../runtimes/cluster-store.ts";
import { findNode, type NodeId } from "../topology/model.ts";
import { assertCan, withoutOwnOperation } from "./preconditions.ts";
import { concludeSwitchover } from "./actions/switchover/conclude-switchover.ts";
import { underLease, withGuest, tellHistory, type Context } from "./context.ts";
import { look } from "./look.ts";
import { planSwitchover, type SwitchoverPlan } from "./plans/plan-switchover.ts";
import { run } from "./run/runner.ts";
import type { Verb } from "./verb.ts";
import { SWITCHOVER, type Moved, type SwitchoverRecord } from "./actions/switchover/switchover-record.ts";

export interface SwitchoverRequest {
  /** Null: the best replica. */
  to: NodeId | null;
  reason: string | null;
  /** The requester, for the history. */
  by?: string;
  /** The master and epoch that the user was shown: if the world has moved since, nothing is done. */
  expect?: { master: NodeId; epoch: number | null };
}

export interface SwitchoverResult extends Moved {
  cluster: string;
  from: NodeId;
  to: NodeId;
  epochBefore: number | null;
  reason: string | null;
  /** From the first change to a whole cluster: ms. */
  totalMs: number;
}

/** Of those who ask whether a switchover is allowed. */
interface Asker {
  expect?: SwitchoverRequest["expect"];
  /** The operation that is under way is their own. */
  leased?: boolean;
  /** They do not mean to move anything now: how long ago the last move was does not matter. */
  onlyAsks?: boolean;
}

/** The plan that a switchover would carry out now. Throws when it is not allowed; nothing was touched. */
export async function beforeSwitchover(
  ctx: Context,
  to: NodeId | null,
  { expect, leased = false, onlyAsks = false }: Asker = {},
): Promise<SwitchoverPlan> {
  const doing = `switching over ${ctx.topology.name}`;
  const seen = await look(ctx);
  const snapshot = leased ? withoutOwnOperation(seen) : seen;
  const lastMoveAt = onlyAsks ? null : await lastMove(ctx);
  assertCan(ctx, snapshot, { operation: "switchover", to, lastMoveAt }, doing);
  const master = masterName(snapshot);
  if (expect && (expect.master !== master || expect.epoch !== snapshot.epoch)) {
    throw untouched(
      `${doing}: the master was ${expect.master} at config epoch ${expect.epoch ?? "-"} and is ${master ?? "nobody"} at ${snapshot.epoch ?? "-"} by now`,
      "look again: vedette status",
    );
  }
  const plan = planSwitchover(ctx.topology, snapshot, to);
  if (plan === null) throw new VedetteError(`${doing}: there is nobody to move it to; nothing was touched`);
  await refuseFullDisk(ctx, plan, doing);
  return plan;
}

export const switchoverVerb: Verb<
  Pick<SwitchoverRequest, "to" | "reason">,
  SwitchoverPlan,
  SwitchoverResult
> = {
  propose: async (ctx, { to }, isShown) => {
    const plan = isShown ? await beforeSwitchover(ctx, to, { onlyAsks: true }) : await planOnceCalm(ctx, to);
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
  wish: SwitchoverRequest,
  signal: AbortSignal,
): Promise<SwitchoverResult> {
  const move = (lease: Lease) => switchoverLeased(ctx, wish, lease, signal);
  return underLease(ctx, "switchover", "move-master", move, signal);
}

/** As `switchover`, for whoever holds the lease already. */
export async function switchoverLeased(
  own: Context,
  wish: SwitchoverRequest,
  lease: Lease,
  signal: AbortSignal,
): Promise<SwitchoverResult> {
  const ctx = await withGuest(own);
  await concludeLast(ctx);
  const plan = await beforeSwitchover(ctx, wish.to, { expect: wish.expect, leased: true });
  const begun = ctx.clock.monotonic();
  await ctx.runtime.store.write(SWITCHOVER, newRecord(ctx, plan, wish.reason));
  try {
    await run(ctx, "switchover", lease, plan.steps, ({ do: step }) => {
      if (step === "prefer" || step === "move-master") signal.throwIfAborted();
    });
  } catch (error) {
    return putBack(ctx, error);
  }
  const done = await ctx.runtime.store.read(SWITCHOVER);
  if (!done?.moved) throw new VedetteError(`switching over ${ctx.topology.name}: its record is gone`);
  await ctx.runtime.store.write(SWITCHOVER, { ...done, state: "done" });
  await ctx.runtime.releaseHold(plan.from);
  return remember(ctx, done, done.moved, ctx.clock.monotonic() - begun, wish.by);
}

/** A switchover that was cut short comes to its end first; its settings would be taken for the user's otherwise. */
async function concludeLast(ctx: Context): Promise<void> {
  const last = await ctx.runtime.store.read(SWITCHOVER);
  if (last?.state !== "running") return;
  const as = await concludeSwitchover(ctx);
  ctx.report(`the last switchover, from ${last.from} to ${last.to}, was cut short; it is ${as} now`);
}

/** Less than this is soon written, and a master that cannot write refuses its clients: bytes. */
const LEAST_ROOM = 16 * 2 ** 20;

/** A replica shows that its disk is full only when it has something to write. Where both share one nothing gets worse. */
async function refuseFullDisk(
  { runtime, topology }: Context,
  { from, to }: SwitchoverPlan,
  doing: string,
): Promise<void> {
  if (!runtime.runsHere) return; // a container would have to be started to look
  const then = await runtime.data.room(to);
  if (then.freeBytes >= LEAST_ROOM) return;
  const isOurs = findNode(topology, from) !== null; // it may be a foreign server that was promoted
  if (isOurs && (await runtime.data.room(from)).disk === then.disk) return;
  throw untouched(
    `${doing}: the disk of ${to} is full, and as master it would refuse writes`,
    `make room there, or choose another one with --to`,
  );
}

/**
 * Nobody has to be told to type it again in a second: after a move, and after one that was cut short, the Sentinels come to agree by
 * themselves. Where they will not, the refusal is told at once.
 */
async function planOnceCalm(ctx: Context, to: NodeId | null): Promise<SwitchoverPlan> {
  let refusal: unknown = null;
  let moving = false;
  const calm = async () => {
    moving ||= await isMoving(ctx); // its end leaves the Sentinels a moment behind
    try {
      return await beforeSwitchover(ctx, to);
    } catch (error) {
      if (!(error instanceof VedetteError) || !moving) throw error;
      if (refusal === null) ctx.report("the master was moved just now; waiting until the Sentinels are sure");
      refusal = error;
      return null;
    }
  };
  const deadlineMs = backMsOf(ctx.topology);
  const plan = await until(calm, { deadlineMs, everyMs: 200, clock: ctx.clock });
  if (plan === null) throw refusal;
  return plan;
}

/** Whether the last move is not over yet, and nobody is at work on it. */
async function isMoving(ctx: Context): Promise<boolean> {
  const { store } = ctx.runtime;
  const operation = await store.operation();
  if (operation !== null && operation.kind !== "repair") return false;
  const record = await store.read(SWITCHOVER);
  if (record?.state === "running") return true;
  // A switchover that was cut short gets into the history later, by the steward.
  const since = ctx.clock.now() - Math.max((await lastMove(ctx)) ?? 0, record?.startedAt ?? 0);
  return since >= 0 && since < calmMsOf(ctx.topology);
}

async function lastMove(ctx: Context): Promise<number | null> {
  const moves = (await ctx.runtime.store.history()).filter(
    ({ kind }) => kind === "failover" || kind === "switchover",
  );
  return moves.at(-1)?.time ?? null;
}

function newRecord(ctx: Context, plan: SwitchoverPlan, reason: string | null): SwitchoverRecord {
  const { from, to, epoch } = plan;
  const startedAt = ctx.clock.now();
  return { from, to, epoch, reason, startedAt, state: "running", asked: null, changed: [], moved: null };
}

/** Throws what went wrong and how things stand now. */
async function putBack(ctx: Context, error: unknown): Promise<never> {
  const doing = `switching over ${ctx.topology.name}`;
  let as;
  try {
    as = await concludeSwitchover(ctx);
  } catch (second) {
    throw new VedetteError(`${explain(error)}; then ${explain(second)}`, {
      cause: error,
      next: "vedette status",
    });
  }
  if (as !== "undone") {
    const master = masterName(await look(ctx));
    throw new VedetteError(
      `${doing}: ${explain(error)}; the master is ${master ?? "nobody"} now, settings are restored`,
      { cause: error, next: "vedette status" },
    );
  }
  const next = error instanceof VedetteError ? error.next : null;
  throw new VedetteError(`${explain(error)}; everything is as it was before`, {
    cause: error,
    next: next ?? "vedette status",
  });
}

async function remember(
  ctx: Context,
  record: SwitchoverRecord,
  moved: Moved,
  totalMs: number,
  by = "vedette switchover",
): Promise<SwitchoverResult> {
  const { from, to, reason } = record;
  const lost = moved.lost === 0 ? "0 acknowledged writes lost" : "that no write was lost could not be shown";
  await tellHistory(ctx, {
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
