import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { NodeId } from "../../../config/topology.ts";
import type { ObservingContext } from "../../../engine/context.ts";
import { SentinelSubscription, type ReceivedSentinelEvent } from "../../../engine/sentinel-subscription.ts";
import type { SentinelMajorityMaster } from "../stale-master-decision.ts";
import { SplitBrainGuard, type SplitBrainGuardEvents } from "../split-brain-guard.ts";
import { EarlyWritePause } from "./early-pause.ts";
import { FailoverPropagator, type FailoverPropagatorEvents } from "./failover-propagator.ts";
import { ShutdownSwitchovers } from "./shutdown-switchovers.ts";

export interface FailoverListenerEvents extends FailoverPropagatorEvents, SplitBrainGuardEvents {
  /** Called when a Sentinel announces a new master (`+switch-master`). */
  onMasterAnnounced(): void;
}

/**
 * Subscribes to the Sentinels' events. Pauses the old master when a failover starts, and propagates the decision to the
 * other Sentinels, the replicas and the old master.
 */
export class FailoverListener {
  readonly shutdowns: ShutdownSwitchovers;
  private readonly subscriptions: readonly SentinelSubscription[];
  private readonly guard: SplitBrainGuard;
  private readonly earlyPause: EarlyWritePause;

  constructor(
    ctx: ObservingContext,
    recorded: SentinelMajorityMaster | null,
    events: FailoverListenerEvents,
  ) {
    this.guard = new SplitBrainGuard(ctx, recorded, events);
    this.earlyPause = new EarlyWritePause(ctx, this.guard);
    this.shutdowns = new ShutdownSwitchovers(ctx, () => events.getLastSnapshot());
    const propagator = new FailoverPropagator(ctx, {
      ...events,
      onPropagating: (to, epoch) => {
        this.guard.enforceDecision({ master: to, epoch }, null);
        events.onPropagating(to, epoch);
      },
    });
    const onEvent = (received: ReceivedSentinelEvent) => {
      this.earlyPause.onEvent(received);
      this.shutdowns.onEvent(received);
      if (received.event.kind === "switch-master") {
        void this.guard.onMasterAnnounced();
        events.onMasterAnnounced();
      }
      if (ctx.topology.failover.propagate) propagator.onEvent(received);
    };
    const onLost = (sentinel: NodeId) => {
      this.earlyPause.resetProgress(sentinel);
      propagator.resetProgress(sentinel);
    };
    this.subscriptions = ctx.topology.sentinel.nodes.map(
      (node) => new SentinelSubscription(ctx, node, { onEvent, onLost: () => onLost(node.id) }),
    );
  }

  onSnapshot(snapshot: Snapshot): void {
    for (const subscription of this.subscriptions) subscription.updateFromSnapshot(snapshot);
    this.earlyPause.onSnapshot(snapshot);
    this.guard.onSnapshot(snapshot);
  }

  close(): void {
    for (const subscription of this.subscriptions) subscription.close();
    this.earlyPause.close();
    this.guard.close();
    this.shutdowns.close();
  }
}
