import type { Snapshot } from "../cluster/snapshot.ts";
import type { Context } from "../operations/context.ts";
import { SentinelSubscription, type HeardEvent } from "../operations/events/sentinel-events.ts";
import type { Decision } from "./rival-masters.ts";
import { SplitBrainGuard, type GuardEvents } from "./split-brain.ts";
import { Spreader, type SpreaderEvents } from "./spreader.ts";

export interface DecisionEvents extends SpreaderEvents, GuardEvents {
  /** A Sentinel has announced another master. */
  announced(): void;
}

/** Hears what the Sentinels decide, and carries it to those who have not heard: Sentinels, replicas, an old master. */
export class Decisions {
  private readonly subscriptions: readonly SentinelSubscription[];
  private readonly guard: SplitBrainGuard;

  constructor(ctx: Context, recorded: Decision | null, events: DecisionEvents) {
    this.guard = new SplitBrainGuard(ctx, recorded, events);
    const spreader = new Spreader(ctx, {
      ...events,
      spreading: (to, epoch) => {
        this.guard.decide({ master: to, epoch }, null);
        events.spreading(to, epoch);
      },
    });
    const hear = (heard: HeardEvent) => {
      if (heard.event.kind === "switch-master") {
        void this.guard.announced();
        events.announced();
      }
      if (ctx.topology.failover.spread) spreader.hear(heard);
    };
    this.subscriptions = ctx.topology.sentinel.nodes.map(
      (node) => new SentinelSubscription(ctx, node, { event: hear, lost: () => spreader.forget(node.id) }),
    );
  }

  note(snapshot: Snapshot): void {
    for (const each of this.subscriptions) each.follow(snapshot);
    this.guard.note(snapshot);
  }

  close(): void {
    for (const each of this.subscriptions) each.close();
    this.guard.close();
  }
}
