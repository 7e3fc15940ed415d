import { isSentinelClockSetBack } from "../cluster/judge/timing.ts";
import type { SentinelStatus, Snapshot, PauseStatus } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import { withLease, type Context } from "../operations/context.ts";
import { applySentinelTiming } from "../operations/actions/sentinel-timing/sentinel-periods.ts";
import {
  getDesiredSentinelTiming,
  describeTimingStep,
  planSentinelTimingSteps,
} from "../cluster/sentinel-timing.ts";
import type { NodeId, SentinelNode, Topology } from "../topology/model.ts";
import { getActivePause } from "../cluster/pause.ts";
import { endExpiredPause } from "../operations/actions/sentinel-timing/pause-timing.ts";
import { PAUSE_RECORD } from "../runtimes/notes.ts";

/** ms. */
const STOP_TIMEOUT_MS = 10_000;

/** The Sentinels that do not run with the topology's periods and down-after. */
export function findSentinelsWithTimingDrift(topology: Topology, snapshot: Snapshot): SentinelNode[] {
  return topology.sentinel.nodes.filter((node) => {
    const status = snapshot.sentinels.find((each) => each.node === node.id);
    const desired = getDesiredSentinelTiming(topology.sentinel, snapshot.pause, snapshot.observedAt);
    return status !== undefined && status.up && planSentinelTimingSteps(desired, status).length > 0;
  });
}

/** The Sentinel to restart because its clock was set back: one at a time, while all others are there. */
export function findSentinelWithClockSetBack({ sentinels, pause }: Snapshot): SentinelStatus | null {
  if (pause !== null || sentinels.some(({ up }) => !up)) return null;
  return sentinels.find(isSentinelClockSetBack) ?? null;
}

/** Sets the Sentinels' timing again where a look shows that it has changed: by a restart, or by hand. */
export class SentinelTimingReconciler {
  /** Told once per Sentinel, not at every look. */
  private readonly failing = new Set<NodeId>();
  /** Whose clock the last look found set back. One that was frozen looks the same until its next PING. */
  private suspectedSentinel: NodeId | null = null;

  constructor(private readonly ctx: Context) {}

  async reconcile(snapshot: Snapshot): Promise<void> {
    await Promise.all(
      findSentinelsWithTimingDrift(this.ctx.topology, snapshot).map((node) => this.restoreTiming(node)),
    );
    const suspect = findSentinelWithClockSetBack(snapshot);
    const isConfirmed = suspect !== null && suspect.node === this.suspectedSentinel;
    this.suspectedSentinel = suspect?.node ?? null;
    if (isConfirmed) await this.restart(suspect);
  }

  /** It forgets the times that lie in its future. It stays wanted: whoever looks after us starts it, should we die. */
  private async restart({ node }: SentinelStatus): Promise<void> {
    const { runtime } = this.ctx;
    const lease = await runtime.acquireLease(`restart of ${node}`, "repair").catch(() => null);
    if (lease === null) return; // an operation has just begun; we look again at the next pass
    try {
      this.ctx.report(`${node}: its clock was set back; restarts it`);
      await runtime.stop(node, "graceful", STOP_TIMEOUT_MS);
      await runtime.start(node);
    } finally {
      await lease.release();
    }
  }

  private async restoreTiming(node: SentinelNode): Promise<void> {
    try {
      const steps = await applySentinelTiming(this.ctx, node);
      this.failing.delete(node.id);
      for (const step of steps) this.ctx.report(`${node.id}: ${describeTimingStep(step)}`);
    } catch (error) {
      if (!this.failing.has(node.id))
        this.ctx.report(`${node.id}: could not be timed: ${describeError(error)}`);
      this.failing.add(node.id);
    }
  }
}

/** The pause in force. One that is over is put back here, unless an operation is at work, which does so itself. */
export async function reconcilePause(ctx: Context): Promise<PauseStatus | null> {
  const { runtime, clock } = ctx;
  const record = await runtime.store.read(PAUSE_RECORD);
  if (record === null) return null;
  const activePause = getActivePause(record, clock.now());
  if (activePause !== null) return activePause;
  if ((await runtime.store.getOperation()) !== null) return null;
  try {
    await withLease(ctx, "resume", "change", () => endExpiredPause(ctx, "steward"));
  } catch (error) {
    ctx.report(`could not end the pause yet: ${describeError(error)}`);
  }
  return null;
}
