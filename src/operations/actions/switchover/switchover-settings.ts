import { readUntil, type Clock } from "../../../clock.ts";
import { VedetteError } from "../../../errors.ts";
import type { NodeId } from "../../../topology/model.ts";
import type { Context } from "../../context.ts";
import { look } from "../../look.ts";
import { notConvinced, preferredPriorities } from "../../plans/plan-switchover.ts";
import { shortenInfoPeriod } from "../sentinel-timing/sentinel-periods.ts";
import { change } from "./switchover-record.ts";
import type { RedisConnection } from "../../../redis/client.ts";
import { parseInfo, replicationInfo } from "../../../redis/info.ts";

// Settings that a switchover changes for a while. `change` notes each, so that whoever ends it can give it back.

/** Stock Sentinels (6.2 knows no SENTINEL DEBUG) poll every 10 s: ms. */
const CONVINCED_DEADLINE_MS = 25_000;

/** Has every Sentinel that answers see `to` as the one to promote. Clients notice nothing of it. */
export async function preferReplica(ctx: Context, to: NodeId): Promise<void> {
  for (const [node, priority] of preferredPriorities(ctx.topology, await look(ctx), to)) {
    await change(ctx, node, "replica-priority", String(priority));
  }
  await shortenInfoPeriod(ctx);
  const doubt = async () => notConvinced(ctx.topology, await look(ctx), to);
  const patience = { deadlineMs: CONVINCED_DEADLINE_MS, everyMs: 100, clock: ctx.clock };
  const missing = await readUntil(doubt, (last) => last === null, patience);
  if (missing === null) return;
  throw new VedetteError(`preferring ${to}: after ${CONVINCED_DEADLINE_MS / 1000} s ${missing}`, {
    next: "vedette sentinel-status",
  });
}

// The settings that keep a master that is being replaced from taking writes that would be lost.

/** Redis' own default: s. */
const OWN_MAX_LAG = 10;

/**
 * With as many replicas demanded as acknowledge, one that is promoted and leaves ends the old master's writes. One that is
 * linked and silent must not be demanded: that would end them at once.
 *
 * @param line a connection to `from`
 */
export async function fenceAgainstDetachment(
  ctx: Context,
  from: string,
  line: RedisConnection,
): Promise<void> {
  const [replication, lag] = await line.callAll([
    ["INFO", "replication"],
    ["CONFIG", "GET", "min-replicas-max-lag"],
  ]);
  // A max-lag of 0 switches the whole rule off (refreshGoodSlavesCount).
  const given = Array.isArray(lag) ? Number(lag[1]) : 0;
  const maxLag = given || OWN_MAX_LAG;
  if (given === 0) await change(ctx, from, "min-replicas-max-lag", String(maxLag));
  const { replicas } = replicationInfo(parseInfo(String(replication)));
  const good = replicas.filter(({ state, lagSeconds }) => state === "online" && (lagSeconds ?? 0) <= maxLag);
  await change(ctx, from, "min-replicas-to-write", String(Math.max(1, good.length)));
}

/** After this share of the pause the old master is fenced, if nobody is promoted yet; the rest is the time for that. */
const FENCE_AT = 0.7;

/**
 * Closes the gap between the end of the pause of writes and a promotion that comes late: a write that the old master took in it would be
 * lost. `fence` is called near that end, unless `needless` has aborted.
 *
 * Throws when that moment has passed already: one write to a slow disk may outlast the pause. `assertInTime` throws when the pause is
 * over (`endsAt`: monotonic ms) and the fence did not stand by then. `over` never rejects.
 */
export function guardPause(
  clock: Clock,
  { from, endsAt, pauseMs }: { from: string; endsAt: number; pauseMs: number },
  fence: () => Promise<void>,
  needless: AbortSignal,
): { assertInTime: () => void; over: Promise<void> } {
  let cause: unknown;
  let isFenced = false;
  const leftMs = () => endsAt - clock.monotonic();
  const tooLate = () =>
    new VedetteError(`asking for the failover: too little is left of the pause of writes on ${from}`, {
      cause,
      next: cause === undefined ? "this machine or its disk was busy; try again" : "vedette status",
    });
  const fenceInMs = leftMs() - (1 - FENCE_AT) * pauseMs;
  if (fenceInMs < 0) throw tooLate();
  const fenceWhenDue = async () => {
    await clock.sleep(fenceInMs, needless);
    if (needless.aborted) return;
    await fence();
    isFenced = leftMs() > 0;
  };
  const assertInTime = () => {
    if (leftMs() <= 0 && !isFenced) throw tooLate();
  };
  return { assertInTime, over: fenceWhenDue().catch((error: unknown) => void (cause = error)) };
}
