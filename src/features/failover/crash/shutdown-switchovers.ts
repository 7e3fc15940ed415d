import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { findNodeByAddress, type NodeId } from "../../../config/topology.ts";
import { withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import { queryInfo } from "../../../redis/connection.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { ReceivedSentinelEvent } from "../../history/sentinel-subscription.ts";
import {
  applySentinelEvent,
  getFailoverWithSelectedReplica,
  INITIAL_SENTINEL_FAILOVER_PROGRESS,
  type SentinelFailoverProgress,
} from "./propagation-decision.ts";

/**
 * Recognizes the failovers that a master requests when its host or pod shuts down, so that reboots and drains do not count as
 * failures. Such a failover was requested while the master's process still replied. After a crash, that process is gone.
 */
export class ShutdownSwitchovers {
  private readonly progress = new Map<NodeId, SentinelFailoverProgress>();
  private lastEpoch = -1;
  private plannedEpoch: number | null = null;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly getLastSnapshot: () => Snapshot | null,
  ) {}

  /** Resolves when the event has been handled. Never rejects. */
  async onEvent({ sentinel, event }: ReceivedSentinelEvent): Promise<void> {
    const { topology } = this.ctx;
    if (!RUNTIME_TRAITS[topology.runtime].switchesOverAtShutdown) return;
    const before = this.progress.get(sentinel) ?? INITIAL_SENTINEL_FAILOVER_PROGRESS;
    const progress = applySentinelEvent(before, topology.name, event);
    this.progress.set(sentinel, progress);
    const failover = getFailoverWithSelectedReplica(sentinel, progress);
    if (failover?.forced !== true || failover.epoch === this.lastEpoch) return;
    this.lastEpoch = failover.epoch;
    const master = findNodeByAddress(topology, failover.from.host, failover.from.port);
    const runId = this.getLastSnapshot()?.nodes.find(({ node }) => node === master?.id)?.runId;
    if (master === null || runId == null) return;
    const query = () => withNodeConnection(this.ctx, master, (redis) => queryInfo(redis, "server"));
    // The demotion closes the master's connections.
    const info = await query()
      .catch(query)
      .catch(() => null);
    if (info?.get("server")?.get("run_id") === runId) this.plannedEpoch = failover.epoch;
  }

  /** Returns true if the failover with this config epoch is known to be planned. */
  isPlanned(epoch: number | null | undefined): boolean {
    return epoch != null && epoch === this.plannedEpoch;
  }
}
