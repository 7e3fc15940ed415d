import type { Clock } from "../base/clock.ts";
import type { WriteAvailability } from "../cluster/availability/availability.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import {
  describeUnresponsiveNode,
  UNRESPONSIVE_AFTER_MS,
  type ClusterObservation,
} from "./cluster-poller.ts";

/**
 * Probes writes between observations. An observation waits for its slowest node, so a hung Sentinel or replica
 * would otherwise delay the write answer.
 *
 * Probes are recorded with their node. After a failover, those of the old master no longer count.
 */
export class WriteWatcher {
  private pending: { node: string; since: number } | null = null;
  private last: { writes: WriteAvailability; endedAt: number } | null = null;

  constructor(
    private readonly clock: Clock,
    private readonly probeWrites: (snapshot: Snapshot) => Promise<WriteAvailability>,
  ) {}

  /** Probes the master of an observation, unless it has none or a probe is pending. */
  async probe({
    snapshot,
    writes: { node },
  }: Pick<ClusterObservation, "snapshot" | "writes">): Promise<void> {
    if (node === null || this.pending !== null) return;
    this.pending = { node, since: this.clock.monotonic() };
    try {
      this.last = { writes: await this.probeWrites(snapshot), endedAt: this.clock.monotonic() };
    } finally {
      this.pending = null;
    }
  }

  /** Returns true if the pending probe takes unusually long. */
  isOverdue(): boolean {
    return this.pending !== null && this.clock.monotonic() - this.pending.since >= UNRESPONSIVE_AFTER_MS;
  }

  /**
   * Returns the newest write answer. An earlier yes becomes unknown while a probe is overdue.
   * @param observed the answer of the last observation, which is returned unless a probe contradicts it
   * @param observedAt when that observation ended (monotonic ms)
   */
  getAnswer(observed: WriteAvailability, observedAt: number): WriteAvailability {
    const { last, pending } = this;
    const isNewer = last !== null && last.endedAt > observedAt && last.writes.node === observed.node;
    const answer = isNewer && last.writes.ok !== observed.ok ? last.writes : observed;
    if (answer.ok !== true || pending?.node !== answer.node || !this.isOverdue()) return answer;
    const delay = describeUnresponsiveNode({
      node: pending.node,
      ms: this.clock.monotonic() - pending.since,
    });
    return { ...answer, ok: null, reason: `the master ${pending.node} ${delay}`, latencyMs: null };
  }
}
