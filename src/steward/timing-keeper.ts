import { isSetBack } from "../cluster/judge/timing.ts";
import type { SentinelSeen, Snapshot, PauseSeen } from "../cluster/snapshot.ts";
import { explain } from "../errors.ts";
import { underLease, type Context } from "../operations/context.ts";
import { applyTiming } from "../operations/actions/sentinel-timing/sentinel-periods.ts";
import { timingNow, timingSentence, timingSteps } from "../cluster/sentinel-timing.ts";
import type { NodeId, SentinelNode, Topology } from "../topology/model.ts";
import { pauseInForce } from "../cluster/pause.ts";
import { endPause } from "../operations/actions/sentinel-timing/pause-timing.ts";
import { PAUSE } from "../runtimes/notes.ts";

/** ms. */
const STOP_DEADLINE_MS = 10_000;

/** The Sentinels that do not run with the topology's periods and down-after. */
export function drifted(topology: Topology, snapshot: Snapshot): SentinelNode[] {
  return topology.sentinel.nodes.filter((node) => {
    const seen = snapshot.sentinels.find((each) => each.node === node.id);
    const wanted = timingNow(topology.sentinel, snapshot.pause, snapshot.observedAt);
    return seen !== undefined && seen.up && timingSteps(wanted, seen).length > 0;
  });
}

/** The Sentinel to restart because its clock was set back: one at a time, while all others are there. */
export function setBack({ sentinels, pause }: Snapshot): SentinelSeen | null {
  if (pause !== null || sentinels.some(({ up }) => !up)) return null;
  return sentinels.find(isSetBack) ?? null;
}

/** Sets the Sentinels' timing again where a look shows that it has changed: by a restart, or by hand. */
export class TimingKeeper {
  /** Told once per Sentinel, not at every look. */
  private readonly failing = new Set<NodeId>();
  /** Whose clock the last look found set back. One that was frozen looks the same until its next PING. */
  private late: NodeId | null = null;

  constructor(private readonly ctx: Context) {}

  async keep(snapshot: Snapshot): Promise<void> {
    await Promise.all(drifted(this.ctx.topology, snapshot).map((node) => this.correct(node)));
    const late = setBack(snapshot);
    const again = late !== null && late.node === this.late;
    this.late = late?.node ?? null;
    if (again) await this.restart(late);
  }

  /** It forgets the times that lie in its future. It stays wanted: whoever looks after us starts it, should we die. */
  private async restart({ node }: SentinelSeen): Promise<void> {
    const { runtime } = this.ctx;
    const lease = await runtime.lease(`restart of ${node}`, "repair").catch(() => null);
    if (lease === null) return; // an operation has just begun; we look again at the next pass
    try {
      this.ctx.report(`${node}: its clock was set back; restarts it`);
      await runtime.stop(node, "graceful", STOP_DEADLINE_MS);
      await runtime.start(node);
    } finally {
      await lease.release();
    }
  }

  private async correct(node: SentinelNode): Promise<void> {
    try {
      const steps = await applyTiming(this.ctx, node);
      this.failing.delete(node.id);
      for (const step of steps) this.ctx.report(`${node.id}: ${timingSentence(step)}`);
    } catch (error) {
      if (!this.failing.has(node.id)) this.ctx.report(`${node.id}: could not be timed: ${explain(error)}`);
      this.failing.add(node.id);
    }
  }
}

/** The pause in force. One that is over is put back here, unless an operation is at work, which does so itself. */
export async function currentPause(ctx: Context): Promise<PauseSeen | null> {
  const { runtime, clock } = ctx;
  const record = await runtime.store.read(PAUSE);
  if (record === null) return null;
  const inForce = pauseInForce(record, clock.now());
  if (inForce !== null) return inForce;
  if ((await runtime.store.operation()) !== null) return null;
  try {
    await underLease(ctx, "resume", "change", () => endPause(ctx, "steward"));
  } catch (error) {
    ctx.report(`could not end the pause yet: ${explain(error)}`);
  }
  return null;
}
