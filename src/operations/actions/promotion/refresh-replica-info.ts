import { pollUntil } from "../../../clock.ts";
import { evaluateSentinelChoice } from "../../../cluster/candidates.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { describeError } from "../../../errors.ts";
import type { NodeId } from "../../../topology/model.ts";
import { withNode, type Context } from "../../context.ts";
import { observeWithoutLogs } from "../../look.ts";
import { FAILOVER_COMMAND_TIMEOUT_MS } from "./spread.ts";
import type { RedisConnection } from "../../../redis/client.ts";

/** Short enough that the next of Sentinel's ticks polls every replica: ms. */
const IMMEDIATE_INFO_PERIOD_MS = 50;
/**
 * A poll takes some 0.1 s, more where the machine is busy, and a bad choice loses writes for good. What is not better after
 * this long is left as it is: Sentinel alone, which begins after its down-after, would do no better. ms.
 */
const REFRESH_TIMEOUT_MS = 1_500;

/**
 * Lets a Sentinel poll the replicas before it is asked for a failover, if by its last poll it would promote one that
 * has less data than another (measured: polls are up to 10 s old, so even a write confirmed by WAIT 1 may be passed
 * over). Costs nothing while the replicas are equal, which they nearly always are: then `first` comes back. Null: it may
 * still choose badly.
 */
export async function refreshReplicaInfo(
  ctx: Context,
  sentinel: NodeId,
  initial: Snapshot,
): Promise<Snapshot | null> {
  let isPeriodShortened = false;
  let next: Snapshot | null = initial;
  try {
    return await pollUntil(
      async () => {
        const snapshot = next ?? (await observeWithoutLogs(ctx));
        next = null;
        const status = snapshot.sentinels.find((each) => each.node === sentinel);
        if (status?.up !== true) return null;
        const choice = evaluateSentinelChoice(ctx.topology, status, snapshot);
        if (choice === "stale" && !isPeriodShortened) {
          isPeriodShortened = true;
          ctx.report(`${sentinel} does not know yet which replica has the most data: it polls them first`);
          await setInfoPeriod(ctx, sentinel, IMMEDIATE_INFO_PERIOD_MS);
        }
        return choice === "good" ? snapshot : null;
      },
      { timeoutMs: REFRESH_TIMEOUT_MS, intervalMs: 10, clock: ctx.clock },
    );
  } catch (error) {
    ctx.report(`${sentinel} was not made to poll: ${describeError(error)}`); // 6.2 has no SENTINEL DEBUG
    return null;
  } finally {
    if (isPeriodShortened)
      await setInfoPeriod(ctx, sentinel, ctx.topology.sentinel.periods.info).catch(() => {});
  }
}

async function setInfoPeriod(ctx: Context, sentinel: NodeId, periodMs: number): Promise<void> {
  const set = (redis: RedisConnection) => redis.call("SENTINEL", "DEBUG", "info-period", periodMs);
  await withNode(ctx, sentinel, set, FAILOVER_COMMAND_TIMEOUT_MS);
}
