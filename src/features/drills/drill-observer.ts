import { randomUUID } from "node:crypto";
import { setMaxListeners } from "node:events";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { queryNodeBatch } from "../../cluster/status/batch-query.ts";
import { formatNodeOrAddress } from "../../cluster/cluster-view.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { formatHostPort, isSameAddress } from "../../config/names-and-addresses.ts";
import {
  listAllNodes,
  type NodeId,
  type RedisNode,
  getSentinelMajority,
  type SentinelNode,
} from "../../config/topology.ts";
import { SLOW_QUERY_TIMEOUT_MS, type Context } from "../../engine/context.ts";
import { getProxyWriteAddress } from "../../engine/proxy-probe.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";
import { ConnectionPool } from "../../redis/connection-pool.ts";
import { parseMasterAddress } from "../../redis/sentinel-replies.ts";
import {
  isEventForCluster,
  SentinelSubscription,
  type ReceivedSentinelEvent,
} from "../../engine/sentinel-subscription.ts";
import type { SwitchMasterEvent } from "./drill-metrics.ts";
import type { DrillEvent, DrillClientRouting } from "./drill-results.ts";
import { DrillWorkload } from "./drill-workload.ts";
import { createProxyDiscoveryStrategy, createSentinelDiscoveryStrategy } from "./drill-writer.ts";
import { roundToTenths } from "./failover-timings.ts";
import { NodeRoleRecorder, type AcceptedWrite } from "./role-timeline.ts";
import { FixedAddressWriters } from "./sticky-clients.ts";
import { TEST_KEY_PREFIX } from "./test-replication.ts";

/** The time without an acknowledged write that counts as an outage, in ms. */
const OUTAGE_THRESHOLD_MS = 200;
const OUTAGE_CHECK_INTERVAL_MS = 20;
/**
 * The interval for resubscribing to a Sentinel, in ms. A drill may kill a Sentinel, and its events after the
 * restart must be recorded.
 */
const RESUBSCRIBE_INTERVAL_MS = 50;
/** The number of clients that keep writing to the original master for as long as it accepts writes. */
const STICKY_CLIENT_COUNT = 4;

/** The settings of the clients that observe a drill run. */
export interface DrillObserverOptions {
  /** The number of replicas that must confirm a write before it counts as acknowledged; 0 for none. */
  requiredReplicas: number;
  through: DrillClientRouting;
}

/** Observes a drill run: runs the clients, and records Sentinel events and each node's role over time. */
export class DrillObserver {
  readonly masterPoller: MasterAddressPoller;
  readonly workload: DrillWorkload;
  readonly timelines: NodeRoleRecorder[];
  private readonly sticky: FixedAddressWriters;
  readonly sentinelEvents: ReceivedSentinelEvent[] = [];
  readonly events: { at: number; event: Omit<DrillEvent, "ms"> }[] = [];
  /** The time of the first fault on the monotonic clock, in ms. Timeline times are relative to it. */
  firstFaultAt = Infinity;
  private readonly abortController = new AbortController();
  private loops: Promise<void>[] = [];

  constructor(
    private readonly ctx: Context,
    master: RedisNode,
    { requiredReplicas, through }: DrillObserverOptions,
    listAccessOptions: () => readonly ConnectionCredentials[],
    private readonly onEvent: (event: DrillEvent) => void,
  ) {
    this.masterPoller = new MasterAddressPoller(ctx);
    const { topology } = ctx;
    const proxy = through === "proxy" ? getProxyWriteAddress(ctx) : null;
    const listMasterCandidates = () => this.masterPoller.listCandidates();
    const route =
      proxy === null
        ? createSentinelDiscoveryStrategy(topology, listMasterCandidates)
        : createProxyDiscoveryStrategy(topology, proxy);
    const prefix = `${TEST_KEY_PREFIX}drill:${randomUUID().slice(0, 8)}:`;
    this.workload = new DrillWorkload(ctx, prefix, route, listAccessOptions, requiredReplicas);
    this.sticky = new FixedAddressWriters(ctx, master, this.workload.roleKey, STICKY_CLIENT_COUNT);
    this.timelines = listAllNodes(topology).map(
      (node) =>
        new NodeRoleRecorder(ctx, node, this.workload.roleKey, (id, state, at) =>
          this.recordEvent({ node: id, kind: "state", text: state, channel: null }, at),
        ),
    );
  }

  /**
   * Starts the clients and watchers. Resolves once every reachable Sentinel is subscribed to.
   *
   * @param extraWatchers additional watchers that run until this observer stops
   */
  async start(extraWatchers: readonly { run(signal: AbortSignal): Promise<void> }[]): Promise<void> {
    const { signal } = this.abortController;
    // Each loop adds one listener, so the leak warning does not apply.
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

  /** The master changes that the Sentinels have announced since the first fault. */
  get switches(): SwitchMasterEvent[] {
    return this.sentinelEvents.flatMap(({ sentinel, at, event }) =>
      event.kind === "switch-master" && at >= this.firstFaultAt
        ? [{ sentinel, at, to: this.getNodeName(event.to) }]
        : [],
    );
  }

  /** When the first fault was reverted (monotonic clock, in ms); Infinity until then. */
  get healedAt(): number {
    return Math.min(...this.events.filter(({ event }) => event.kind === "heal").map(({ at }) => at));
  }

  /** Adds an event to the timeline, and emits it immediately if it happened at or after the first fault. */
  recordEvent(event: Omit<DrillEvent, "ms">, at = this.ctx.clock.monotonic()): void {
    this.events.push({ at, event });
    if (at >= this.firstFaultAt) this.onEvent({ ms: this.toTimelineMs(at), ...event });
  }

  toTimelineMs(at: number): number {
    return roundToTenths(at - this.firstFaultAt);
  }

  /** Adds a timeline event when writes stop being acknowledged, and another when they resume. */
  private async detectOutages(signal: AbortSignal): Promise<void> {
    let outageStart: number | null = null;
    while (!signal.aborted) {
      const last = this.workload.lastAcknowledged();
      const now = this.ctx.clock.monotonic();
      if (last !== null && outageStart === null && now - last.at > OUTAGE_THRESHOLD_MS) {
        outageStart = last.at;
        this.recordEvent(
          { node: null, kind: "client", ok: false, text: "no writes are being acknowledged", channel: null },
          outageStart,
        );
      } else if (last !== null && outageStart !== null && last.at > outageStart) {
        const first = this.workload.firstAcknowledgedAfter(outageStart) ?? last;
        const text = `writes are acknowledged again after ${Math.round(first.at - outageStart)} ms`;
        this.recordEvent(
          { node: this.getNodeName(first.master), kind: "client", ok: true, text, channel: null },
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

/** The interval and timeout for querying the Sentinels, in ms. */
const POLL_INTERVAL_MS = 25;
const QUERY_TIMEOUT_MS = 300;

/**
 * Tracks the master address that each Sentinel reports, by polling and from their announcements.
 *
 * It detects a change as fast as a client can. Unlike a full cluster observation, it does not wait for a hung
 * node.
 */
export class MasterAddressPoller {
  /** The address that each Sentinel reports, with the most recent change last. */
  private readonly reportedMasters = new Map<NodeId, Address>();
  private readonly pool = new ConnectionPool();

  constructor(private readonly ctx: Context) {}

  /** Polls the Sentinels until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      await Promise.all(this.ctx.topology.sentinel.nodes.map((sentinel) => this.poll(sentinel)));
      await this.ctx.clock.sleep(POLL_INTERVAL_MS, signal);
    }
    this.pool.close();
  }

  /** Records the master address that a Sentinel currently reports. */
  record(sentinel: NodeId, address: Address): void {
    if (isSameAddress(this.reportedMasters.get(sentinel) ?? null, address)) return;
    this.reportedMasters.delete(sentinel);
    this.reportedMasters.set(sentinel, address);
  }

  /** Returns the distinct addresses that the Sentinels report, most recent first. */
  listCandidates(): Address[] {
    const unique = new Map(
      [...this.reportedMasters.values()].map((reportedAddress) => [
        formatHostPort(reportedAddress),
        reportedAddress,
      ]),
    );
    return [...unique.values()].toReversed();
  }

  /** Returns the address that a majority of all configured Sentinels reports, or null. */
  getMajorityAddress(): Address | null {
    const reported = [...this.reportedMasters.values()];
    const countVotes = (address: Address) =>
      reported.filter((reportedAddress) => isSameAddress(reportedAddress, address)).length;
    return (
      this.listCandidates().find(
        (address) => countVotes(address) >= getSentinelMajority(this.ctx.topology),
      ) ?? null
    );
  }

  private async poll(sentinel: SentinelNode): Promise<void> {
    const { access, clock, topology } = this.ctx;
    // The first queries include TLS handshakes. On a busy host, repeating those would cause the next timeout.
    const timeoutMs = stretchTimeout(
      this.reportedMasters.size === 0 ? SLOW_QUERY_TIMEOUT_MS : QUERY_TIMEOUT_MS,
    );
    const options = { access, clock, timeoutMs, pool: this.pool };
    const result = await queryNodeBatch(
      sentinel,
      [["SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name]],
      options,
    );
    // Keep the last address of an unreachable Sentinel, because its clients do the same.
    const address = "error" in result ? null : parseMasterAddress(result.replies[0]);
    if (address !== null) this.record(sentinel.id, address);
  }
}
