import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { Access } from "../../redis/access.ts";
import { nameAt } from "../../cluster/view.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { allNodes, type NodeId, type RedisNode } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { isAboutUs, SentinelSubscription, type HeardEvent } from "../events/sentinel-events.ts";
import { writeAddress } from "../inspect/proxied.ts";
import { TEST_PREFIX } from "../test-replication.ts";
import { tenths } from "./failover-marks.ts";
import type { Switched } from "./figures.ts";
import { NamedMasterPoll } from "./named-master.ts";
import { RoleTimeline, type Accepted } from "./role-timeline.ts";
import type { DrillEvent, Through } from "./record.ts";
import { StickyClients } from "./sticky-clients.ts";
import { Workload } from "./workload.ts";
import { byProxy, bySentinels } from "./writer.ts";

/** Without an acknowledged write for so long clients notice: ms. */
const OUTAGE_MS = 200;
const NOTICE_MS = 20;
/** A drill may end a Sentinel, and what it says when it is back is part of what is seen: ms. */
const RETRY_MS = 50;
/** The number of clients that write to the master of old for as long as it lets them. */
const STICKY_CLIENTS = 4;

/** The settings of the clients that watch a run. */
export interface Watch {
  /** The name of its keys, behind the beginning that all tests have. */
  keys: string;
  /**
   * Many clients write and read, also to the master of old, and every node is asked what it is. Else one client writes: it sees
   * what a failover costs, and is no load.
   */
  closely: boolean;
  /** So many replicas must confirm a write before it counts as acknowledged; 0 for none. */
  confirmBy: number;
  through: Through;
}

/** Everything that watches a run: clients, the Sentinels' events, and what every node is from moment to moment. */
export class DrillObserver {
  readonly namedMaster: NamedMasterPoll;
  readonly workload: Workload;
  readonly timelines: RoleTimeline[];
  private readonly sticky: StickyClients;
  readonly heard: HeardEvent[] = [];
  readonly events: { at: number; event: Omit<DrillEvent, "ms"> }[] = [];
  /** Monotonic ms of the first fault: where the timeline counts from. */
  zeroAt = Infinity;
  private readonly watching = new AbortController();
  private loops: Promise<void>[] = [];

  constructor(
    private readonly ctx: Context,
    master: RedisNode,
    { keys, closely, confirmBy, through }: Watch,
    ways: () => readonly Access[],
    private readonly onEvent: (event: DrillEvent) => void,
  ) {
    this.namedMaster = new NamedMasterPoll(ctx);
    const { topology } = ctx;
    const proxy = through === "proxy" ? writeAddress(ctx) : null;
    const named = () => this.namedMaster.candidates();
    const route = proxy === null ? bySentinels(topology, named) : byProxy(topology, proxy);
    const prefix = `${TEST_PREFIX}${keys}:${randomUUID().slice(0, 8)}:`;
    this.workload = new Workload(ctx, prefix, closely, route, ways, confirmBy);
    this.sticky = new StickyClients(ctx, master, this.workload.roleKey, closely ? STICKY_CLIENTS : 0);
    this.timelines = (closely ? allNodes(topology) : []).map(
      (node) =>
        new RoleTimeline(ctx, node, this.workload.roleKey, (id, state, at) =>
          this.tell({ node: id, kind: "state", text: state, channel: null }, at),
        ),
    );
  }

  /** Resolves once it hears every Sentinel that answers. `others` watch as long as this does. */
  async start(others: readonly { run(signal: AbortSignal): Promise<void> }[]): Promise<void> {
    const { signal } = this.watching;
    // One listener a loop, which is no leak.
    setMaxListeners(0, signal);
    const sentinels = this.ctx.topology.sentinel.nodes.map(
      (node) => new SentinelSubscription(this.ctx, node, { event: (heard) => this.hear(heard) }),
    );
    await Promise.all(sentinels.map((each) => each.open()));
    const timelines = this.timelines.map((each) => each.run(signal));
    this.workload.start();
    this.loops = [
      this.namedMaster.run(signal),
      this.sticky.run(signal),
      ...sentinels.map((each) => each.run(signal, RETRY_MS)),
      ...timelines,
      ...others.map((each) => each.run(signal)),
      this.noticeOutages(signal),
    ];
  }

  async end(): Promise<void> {
    await this.workload.stop();
    this.watching.abort();
    await Promise.all(this.loops);
  }

  get accepted(): Accepted[] {
    return [...this.timelines, this.sticky].flatMap((each) => each.accepted);
  }

  /** The nodes that Sentinels announced as master, and when. */
  get switches(): Switched[] {
    return this.heard.flatMap(({ sentinel, at, event }) =>
      event.kind === "switch-master" && at >= this.zeroAt
        ? [{ sentinel, at, to: this.nameOf(event.to) }]
        : [],
    );
  }

  /** Monotonic ms at which the first fault was taken back; Infinity before. */
  get healedAt(): number {
    return Math.min(...this.events.filter(({ event }) => event.kind === "heal").map(({ at }) => at));
  }

  /** Puts a line on the timeline, and tells it at once when the fault has been made. */
  tell(event: Omit<DrillEvent, "ms">, at = this.ctx.clock.monotonic()): void {
    this.events.push({ at, event });
    if (at >= this.zeroAt) this.onEvent({ ms: this.ms(at), ...event });
  }

  ms(at: number): number {
    return tenths(at - this.zeroAt);
  }

  /** Tells when writes stop being acknowledged, and when they go on. */
  private async noticeOutages(signal: AbortSignal): Promise<void> {
    let since: number | null = null;
    while (!signal.aborted) {
      const last = this.workload.lastAcknowledged();
      const now = this.ctx.clock.monotonic();
      if (last !== null && since === null && now - last.at > OUTAGE_MS) {
        since = last.at;
        this.tell(
          { node: null, kind: "client", text: "no write is acknowledged from here on", channel: null },
          since,
        );
      } else if (last !== null && since !== null && last.at > since) {
        const first = this.workload.firstAcknowledgedAfter(since) ?? last;
        const text = `writes are acknowledged again, after ${Math.round(first.at - since)} ms`;
        this.tell({ node: this.nameOf(first.by), kind: "client", text, channel: null }, first.at);
        since = null;
      }
      await this.ctx.clock.sleep(NOTICE_MS, signal);
    }
  }

  private hear(heard: HeardEvent): void {
    const { event, sentinel } = heard;
    if (!isAboutUs(this.ctx.topology, event)) return;
    this.heard.push(heard);
    if (event.kind === "switch-master") {
      this.namedMaster.note(sentinel, event.to);
      this.workload.switchTo(event.to);
    }
    this.tell({ node: sentinel, kind: "sentinel", text: event.raw, channel: event.channel }, heard.at);
  }

  private nameOf(address: Address): NodeId {
    return nameAt(this.ctx.topology, address);
  }
}
