import { pollLastValue } from "../../base/clock.ts";
import { createRefusalError, type VedetteError } from "../../base/errors.ts";
import { advise, vedette, type Advice } from "../../base/remedy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { observeBeforeStop } from "../../engine/preconditions.ts";
import { findPendingFailover, type PendingFailover } from "./pending-failover-decision.ts";

/** The longest wait for a failover when systemd stops the cluster, in ms. */
const SERVICE_STOP_WAIT_MS = 30_000;

/** Waits while the Sentinels can replace a master that has exited, for two of their attempts. Returns the last snapshot. */
export async function waitForPendingFailover(
  ctx: Context,
  snapshot: Snapshot,
  isServiceStop = false,
): Promise<Snapshot> {
  const { topology, clock, report } = ctx;
  const pending = findPendingFailover(topology, snapshot);
  if (pending?.blocker !== null) return snapshot;
  report(`waiting for the failover, because ${pending.master} is down`);
  const attemptsMs = topology.sentinel.downAfterMs + 3 * topology.sentinel.failoverTimeoutMs;
  const timeoutMs = isServiceStop ? Math.min(attemptsMs, SERVICE_STOP_WAIT_MS) : attemptsMs;
  // The Sentinels briefly have no majority while they learn the new master.
  const isOver = (last: Snapshot): boolean =>
    last.master !== null && findPendingFailover(topology, last)?.blocker !== null;
  const options = { timeoutMs, stretches: !isServiceStop, intervalMs: 200, clock };
  return pollLastValue(() => observeBeforeStop(ctx), isOver, options);
}

/**
 * Creates the refusal of a stop that would prevent a failover.
 * @param override the command that stops anyway
 */
export function createPendingFailoverRefusal(
  activity: string,
  { master, candidates, blocker }: PendingFailover,
  override: Advice = vedette`down --accept lost-writes`,
): VedetteError {
  const remedies = {
    pause: advise`run ${vedette`resume`}`,
    quorum: advise`run ${vedette`up`} to start the Sentinels`,
    none: advise`wait until ${vedette`status`} shows a new master`,
  };
  return createRefusalError(
    `${activity}: the master ${master} has crashed and has not been replaced, so its last writes may exist only on ${candidates.join(", ")}`,
    advise`${remedies[blocker ?? "none"]}, then run the command again; to give up those writes, run ${override}`,
  );
}
