import type { Snapshot } from "../cluster/snapshot.ts";
import type { Context } from "../operations/context.ts";
import type { HeardEvent } from "../operations/events/sentinel-events.ts";
import { SentinelSubscription } from "../operations/events/sentinel-subscription.ts";
import type { NodeId } from "../topology/model.ts";
import type { Decision } from "./decision.ts";
import { SplitBrainGuard } from "./split-brain.ts";
import { Spreader, type Spread } from "./spreader.ts";

export interface DecisionEvents {
  lastLook(): Snapshot | null;
  isAsking(): boolean;
  /** A Sentinel has announced another master. */
  announced(): void;
  /** Right before others are told of a failover: from now on a look may show the new master. */
  spreading(to: NodeId): void;
  spread(done: Spread): void;
  /** A master that lives was replaced, and is about to be told. */
  replaced(node: NodeId, epoch: number): (() => Promise<void>) | null;
  /** A master that had been replaced has woken, or come back into reach, and follows the new one. */
  obeyed(node: NodeId, decision: Decision): void;
}

/** Hears what the Sentinels decide, and carries it to those who have not heard: Sentinels, replicas, an old master. */
export class Decisions {
  private readonly subscriptions: readonly SentinelSubscription[];
  private readonly guard: SplitBrainGuard;

  constructor(ctx: Context, recorded: Decision | null, events: DecisionEvents) {
    this.guard = new SplitBrainGuard(ctx, recorded, events);
    const spreader = new Spreader(ctx, {
      lastLook: () => events.lastLook(),
      isAsking: () => events.isAsking(),
      spreading: (to, epoch) => {
        this.guard.decide({ master: to, epoch }, null);
        events.spreading(to);
      },
      spread: (done) => events.spread(done),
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
