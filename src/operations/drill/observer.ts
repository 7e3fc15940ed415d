import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import type { ConnectionCredentials } from "../../redis/access.ts";
import { formatNodeOrAddress } from "../../cluster/view.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { listAllNodes, type NodeId, type RedisNode } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import {
  isEventForCluster,
  SentinelSubscription,
  type ReceivedSentinelEvent,
} from "../events/sentinel-events.ts";
import { getProxyWriteAddress } from "../inspect/proxied.ts";
import { TEST_KEY_PREFIX } from "../test-replication.ts";
import { roundToTenths } from "./failover-marks.ts";
import type { MasterSwitch } from "./figures.ts";
import { MasterAddressPoller } from "./named-master.ts";
import { RoleTimeline, type AcceptedWrite } from "./role-timeline.ts";
import type { DrillEvent, DrillClientRouting } from "./record.ts";
import { StickyClients } from "./sticky-clients.ts";
import { DrillWorkload } from "./workload.ts";
import { createProxyRoute, createSentinelRoute } from "./writer.ts";

/** Without an acknowledged write for so long clients notice: ms. */
const OUTAGE_THRESHOLD_MS = 200;
const OUTAGE_CHECK_INTERVAL_MS = 20;
/** A drill may end a Sentinel, and what it says when it is back is part of what is seen: ms. */
const RESUBSCRIBE_INTERVAL_MS = 50;
/** The number of clients that write to the master of old for as long as it lets them. */
const STICKY_CLIENT_COUNT = 4;

/** The settings of the clients that watch a run. */
export interface DrillObserverOptions {
  /** The name of its keys, behind the beginning that all tests have. */
  keyNamespace: string;
  /**
   * Many clients write and read, also to the master of old, and every node is asked what it is. Else one client writes: it sees
   * what a failover costs, and is no load.
   */
  isDetailed: boolean;
  /** So many replicas must confirm a write before it counts as acknowledged; 0 for none. */
  requiredReplicas: number;
  through: DrillClientRouting;
}

/** Everything that watches a run: clients, the Sentinels' events, and what every node is from moment to moment. */
export class DrillObserver {
  readonly masterPoller: MasterAddressPoller;
  readonly workload: DrillWorkload;
  readonly timelines: RoleTimeline[];
  private readonly sticky: StickyClients;
  readonly sentinelEvents: ReceivedSentinelEvent[] = [];
  readonly events: { at: number; event: Omit<DrillEvent, "ms"> }[] = [];
  /** Monotonic ms of the first fault: where the timeline counts from. */
  firstFaultAt = Infinity;
  private readonly abortController = new AbortController();
  private loops: Promise<void>[] = [];

  constructor(
    private readonly ctx: Context,
    master: RedisNode,
    { keyNamespace, isDetailed, requiredReplicas, through }: DrillObserverOptions,
    listAccessOptions: () => readonly ConnectionCredentials[],
    private readonly onEvent: (event: DrillEvent) => void,
  ) {
    this.masterPoller = new MasterAddressPoller(ctx);
    const { topology } = ctx;
    const proxy = through === "proxy" ? getProxyWriteAddress(ctx) : null;
    const listMasterCandidates = () => this.masterPoller.listCandidates();
    const route =
      proxy === null
        ? createSentinelRoute(topology, listMasterCandidates)
        : createProxyRoute(topology, proxy);
    const prefix = `${TEST_KEY_PREFIX}${keyNamespace}:${randomUUID().slice(0, 8)}:`;
    this.workload = new DrillWorkload(ctx, prefix, isDetailed, route, listAccessOptions, requiredReplicas);
    this.sticky = new StickyClients(ctx, master, this.workload.roleKey, isDetailed ? STICKY_CLIENT_COUNT : 0);
    this.timelines = (isDetailed ? listAllNodes(topology) : []).map(
      (node) =>
        new RoleTimeline(ctx, node, this.workload.roleKey, (id, state, at) =>
          this.recordEvent({ node: id, kind: "state", text: state, channel: null }, at),
        ),
    );
  }

  /** Resolves once it hears every Sentinel that answers. `others` watch as long as this does. */
  async start(extraWatchers: readonly { run(signal: AbortSignal): Promise<void> }[]): Promise<void> {
    const { signal } = this.abortController;
    // One listener a loop, which is no leak.
    setMaxListeners(0, signal);
    const sentinels = this.ctx.topology.sentinel.nodes.map(
      (node) =>
        new SentinelSubscription(this.ctx, node, { onEvent: (received) => this.onSentinelEvent(received) }),
    );
    await Promise.all(sentinels.map((subscription) => subscription.open()));
    const timelines = this.timelines.map((timeline) => timeline.run(signal));
    this.workload.start();
    this.loops = [
      this.masterPoller.run(signal),
      this.sticky.run(signal),
      ...sentinels.map((subscription) => subscription.run(signal, RESUBSCRIBE_INTERVAL_MS)),
      ...timelines,
      ...extraWatchers.map((watcher) => watcher.run(signal)),
      this.detectOutages(signal),
    ];
  }

  async stop(): Promise<void> {
    await this.workload.stop();
    this.abortController.abort();
    await Promise.all(this.loops);
  }

  get accepted(): AcceptedWrite[] {
    return [...this.timelines, this.sticky].flatMap((each) => each.accepted);
  }

  /** The nodes that Sentinels announced as master, and when. */
  get switches(): MasterSwitch[] {
    return this.sentinelEvents.flatMap(({ sentinel, at, event }) =>
      event.kind === "switch-master" && at >= this.firstFaultAt
        ? [{ sentinel, at, to: this.getNodeName(event.to) }]
        : [],
    );
  }

  /** Monotonic ms at which the first fault was taken back; Infinity before. */
  get healedAt(): number {
    return Math.min(...this.events.filter(({ event }) => event.kind === "heal").map(({ at }) => at));
  }

  /** Puts a line on the timeline, and tells it at once when the fault has been made. */
  recordEvent(event: Omit<DrillEvent, "ms">, at = this.ctx.clock.monotonic()): void {
    this.events.push({ at, event });
    if (at >= this.firstFaultAt) this.onEvent({ ms: this.toTimelineMs(at), ...event });
  }

  toTimelineMs(at: number): number {
    return roundToTenths(at - this.firstFaultAt);
  }

  /** Tells when writes stop being acknowledged, and when they go on. */
  private async detectOutages(signal: AbortSignal): Promise<void> {
    let outageStart: number | null = null;
    while (!signal.aborted) {
      const last = this.workload.lastAcknowledged();
      const now = this.ctx.clock.monotonic();
      if (last !== null && outageStart === null && now - last.at > OUTAGE_THRESHOLD_MS) {
        outageStart = last.at;
        this.recordEvent(
          { node: null, kind: "client", text: "no write is acknowledged from here on", channel: null },
          outageStart,
        );
      } else if (last !== null && outageStart !== null && last.at > outageStart) {
        const first = this.workload.firstAcknowledgedAfter(outageStart) ?? last;
        const text = `writes are acknowledged again, after ${Math.round(first.at - outageStart)} ms`;
        this.recordEvent(
          { node: this.getNodeName(first.master), kind: "client", text, channel: null },
          first.at,
        );
        outageStart = null;
      }
      await this.ctx.clock.sleep(OUTAGE_CHECK_INTERVAL_MS, signal);
    }
  }

  private onSentinelEvent(received: ReceivedSentinelEvent): void {
    const { event, sentinel } = received;
    if (!isEventForCluster(this.ctx.topology, event)) return;
    this.sentinelEvents.push(received);
    if (event.kind === "switch-master") {
      this.masterPoller.record(sentinel, event.to);
      this.workload.switchTo(event.to);
    }
    this.recordEvent(
      { node: sentinel, kind: "sentinel", text: event.raw, channel: event.channel },
      received.at,
    );
  }

  private getNodeName(address: Address): NodeId {
    return formatNodeOrAddress(this.ctx.topology, address);
  }
}
