import { pollUntil } from "../../../base/clock.ts";
import { evaluateSentinelReplicaChoice } from "../../../cluster/failover/failover-candidates.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { describeError } from "../../../base/errors.ts";
import type { NodeId } from "../../../config/topology.ts";
import { withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import { observeServers } from "../../../engine/observe-cluster.ts";
import { FAILOVER_COMMAND_TIMEOUT_MS } from "./propagate-failover.ts";
import type { RedisConnection } from "../../../redis/connection.ts";

/** An `INFO` period that is short enough for Sentinel to poll every replica on its next tick. */
const IMMEDIATE_INFO_PERIOD_MS = 50;
/**
 * How long to wait for the Sentinel's replica information to improve. A poll takes about 0.1 s, more on a
 * busy host, and a bad choice loses writes permanently. Waiting longer is pointless: Sentinel alone, which
 * starts after its down-after time, would do no better.
 */
const REFRESH_TIMEOUT_MS = 1_500;

/**
 * Makes a Sentinel poll the replicas before a failover request if its stale information would promote a
 * replica with less data than another.
 *
 * Polls were measured to be up to 10 s old, so even a write confirmed by `WAIT 1` could be lost. The replicas
 * are nearly always equal, in which case this returns immediately.
 * @returns the snapshot in which the Sentinel's choice is good (`initial` if no poll was needed), or null if
 *   it may still choose badly
 */
export async function forceSentinelToPollReplicas(
  ctx: ObservingContext,
  sentinel: NodeId,
  initial: Snapshot,
): Promise<Snapshot | null> {
  let isPeriodShortened = false;
  let next: Snapshot | null = initial;
  try {
    return await pollUntil(
      async () => {
        const snapshot = next ?? (await observeServers(ctx));
        next = null;
        const status = snapshot.sentinels.find((each) => each.node === sentinel);
        if (status?.up !== true) return null;
        const choice = evaluateSentinelReplicaChoice(ctx.topology, status, snapshot);
        if (choice === "stale" && !isPeriodShortened) {
          isPeriodShortened = true;
          ctx.report(`${sentinel} has outdated replication offsets; refreshing them before the failover`, {
            node: sentinel,
          });
          await setInfoPeriod(ctx, sentinel, IMMEDIATE_INFO_PERIOD_MS);
        }
        return choice === "good" ? snapshot : null;
      },
      { timeoutMs: REFRESH_TIMEOUT_MS, intervalMs: 10, clock: ctx.clock },
    );
  } catch (error) {
    ctx.report(`could not refresh the replication offsets on ${sentinel}: ${describeError(error)}`, {
      level: "warn",
      node: sentinel,
      err: error,
    }); // Redis 6.2 has no `SENTINEL DEBUG`
    return null;
  } finally {
    if (isPeriodShortened)
      await setInfoPeriod(ctx, sentinel, ctx.topology.sentinel.periods.info).catch(() => {});
  }
}

async function setInfoPeriod(ctx: ObservingContext, sentinel: NodeId, periodMs: number): Promise<void> {
  const set = (redis: RedisConnection) => redis.call("SENTINEL", "DEBUG", "info-period", periodMs);
  await withNodeConnection(ctx, sentinel, set, FAILOVER_COMMAND_TIMEOUT_MS);
}
