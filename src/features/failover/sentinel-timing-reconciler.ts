import { isSentinelClockSetBack } from "../../cluster/checks/sentinel-checks.ts";
import type { SentinelStatus, Snapshot, FailoverPauseStatus } from "../../cluster/snapshot.ts";
import { VedetteError, describeError } from "../../base/errors.ts";
import { advise, shell } from "../../base/remedy.ts";
import {
  getRecoveryLeaseKind,
  tryWithRepairLease,
  withLease,
  type ObservingContext,
} from "../../engine/context.ts";
import { applySentinelTiming } from "../../engine/actions/sentinel-periods.ts";
import {
  getDesiredSentinelTiming,
  describeSentinelTimingChange,
  planSentinelTimingChanges,
} from "../../cluster/failover/sentinel-timing.ts";
import {
  findNode,
  isOnLocalHost,
  type NodeId,
  type SentinelNode,
  type Topology,
} from "../../config/topology.ts";
import { shouldEndExpiredPause } from "../../cluster/status/lead-supervisor.ts";
import { readActivePause } from "../../engine/observe-cluster.ts";
import { endExpiredFailoverPause } from "../../engine/actions/pause-timing.ts";
import { FAILOVER_PAUSE_RECORD } from "../../state/state-records.ts";

const STOP_TIMEOUT_MS = 10_000;

/** Lists the reachable Sentinels whose periods or down-after differ from the desired values. */
export function findSentinelsWithTimingDrift(topology: Topology, snapshot: Snapshot): SentinelNode[] {
  return topology.sentinel.nodes.filter((node) => {
    const status = snapshot.sentinels.find((each) => each.node === node.id);
    const desired = getDesiredSentinelTiming(topology.sentinel, snapshot.pause, snapshot.observedAt);
    return status !== undefined && status.up && planSentinelTimingChanges(desired, status).length > 0;
  });
}

/**
 * Returns one Sentinel that needs a restart because its clock was set back. Returns null during a pause or
 * while any Sentinel is down.
 */
export function findSentinelWithClockSetBack({ sentinels, pause }: Snapshot): SentinelStatus | null {
  if (pause !== null || sentinels.some(({ up }) => !up)) return null;
  return sentinels.find(isSentinelClockSetBack) ?? null;
}

/**
 * Restores the Sentinels' timing settings when a restart or a manual change has altered them, and restarts
 * Sentinels whose clock was set back.
 */
export class SentinelTimingReconciler {
  /** Sentinels whose error has been reported, so that it is not repeated at every observation. */
  private readonly failing = new Set<NodeId>();

  constructor(private readonly ctx: ObservingContext) {}

  /** Restores the timing of all Sentinels. It is safe to repeat, because it sets only the configured values. */
  async restoreTimings(snapshot: Snapshot): Promise<void> {
    await Promise.all(
      findSentinelsWithTimingDrift(this.ctx.topology, snapshot).map((node) => this.restoreTiming(node)),
    );
  }

  /**
   * Restarts this host's Sentinel if its clock was set back. All supervisors select the same Sentinel, so only one
   * restarts at a time.
   */
  async restartIfClockSetBack(snapshot: Snapshot): Promise<void> {
    const { topology } = this.ctx;
    const suspect = findSentinelWithClockSetBack(snapshot);
    if (suspect !== null && isOnLocalHost(topology, findNode(topology, suspect.node) ?? {}))
      await this.restart(suspect);
  }

  /**
   * Restarts a Sentinel to clear its timestamps that now lie in the future. Its desired state stays "up", so
   * the next supervisor starts it if this one dies.
   */
  private async restart({ node }: SentinelStatus): Promise<void> {
    const { control } = this.ctx.runtime;
    if (control === null)
      throw new VedetteError(
        "managing a node: this supervisor runs in watch-only mode and cannot control containers",
        { next: advise`use ${shell`docker compose`}, or run Vedette directly on the host` },
      );
    await tryWithRepairLease(this.ctx, `restart of ${node}`, async () => {
      this.ctx.report(`${node}: restarting this Sentinel because its system clock was set back`, {
        level: "warn",
        node,
      });
      await control.stop(node, "graceful", STOP_TIMEOUT_MS);
      await control.start(node);
    });
  }

  private async restoreTiming(node: SentinelNode): Promise<void> {
    try {
      const steps = await applySentinelTiming(this.ctx, node);
      this.failing.delete(node.id);
      for (const step of steps)
        this.ctx.report(`${node.id}: ${describeSentinelTimingChange(step)}`, { node: node.id });
    } catch (error) {
      if (!this.failing.has(node.id))
        this.ctx.report(`${node.id}: could not apply the Sentinel timing settings: ${describeError(error)}`, {
          level: "warn",
          node: node.id,
          err: error,
        });
      this.failing.add(node.id);
    }
  }
}

/**
 * Returns the active pause, or null. Ends an expired pause and restores its settings, unless an operation is
 * running, which does that itself.
 *
 * @param snapshot the last observation, which decides whether it is this supervisor's turn
 */
export async function reconcileFailoverPause(
  ctx: ObservingContext,
  snapshot: Snapshot | null,
): Promise<FailoverPauseStatus | null> {
  const { runtime } = ctx;
  const activePause = await readActivePause(ctx);
  if (activePause !== null || (await runtime.store.read(FAILOVER_PAUSE_RECORD)) === null) return activePause;
  if (snapshot === null || !shouldEndExpiredPause(ctx.topology, snapshot)) return null;
  if ((await runtime.store.getOperation()) !== null) return null;
  try {
    const kind = getRecoveryLeaseKind(ctx.topology);
    await withLease(ctx, "resume", kind, () => endExpiredFailoverPause(ctx, "supervisor"));
  } catch (error) {
    ctx.report(`could not end the expired failover pause yet: ${describeError(error)}`, {
      level: "warn",
      err: error,
    });
  }
  return null;
}
