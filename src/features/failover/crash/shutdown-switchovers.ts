import { pollUntil } from "../../../base/clock.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { findNode, findNodeByAddress, type NodeId } from "../../../config/topology.ts";
import { canControlNodes, withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import { queryInfo } from "../../../redis/connection.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../../state/history-file.ts";
import type { ReceivedSentinelEvent } from "../../../engine/sentinel-subscription.ts";
import { hasBegunSwitchover, hasLosslessMarker } from "../shutdown-markers.ts";
import {
  applySentinelEvent,
  getFailoverWithSelectedReplica,
  INITIAL_SENTINEL_FAILOVER_PROGRESS,
  type SentinelFailoverProgress,
} from "./propagation-decision.ts";

/** How long to wait for the marker of an old master that may be rebooting, in ms. */
const MARKER_WAIT_MS = 3 * 60_000;

/**
 * Recognizes the failovers that a master requests when its host or pod shuts down, so that reboots and drains do not count as
 * failures. Such a failover was requested while the master's process still replied. After a crash, that process is gone.
 * A supervisor that was too slow to see that, or was not running, reads the marker that the master has left.
 */
export class ShutdownSwitchovers {
  private readonly progress = new Map<NodeId, SentinelFailoverProgress>();
  private readonly closing = new AbortController();
  /** The last failover that the Sentinels' events showed. */
  private last: { epoch: number; isForced: boolean; wasMasterRunning: Promise<boolean> } | null = null;

  constructor(
    private readonly ctx: ObservingContext,
    private readonly getLastSnapshot: () => Snapshot | null,
  ) {}

  onEvent({ sentinel, event }: ReceivedSentinelEvent): void {
    const { topology } = this.ctx;
    if (!RUNTIME_TRAITS[topology.runtime].switchesOverAtShutdown) return;
    const before = this.progress.get(sentinel) ?? INITIAL_SENTINEL_FAILOVER_PROGRESS;
    const progress = applySentinelEvent(before, topology.name, event);
    this.progress.set(sentinel, progress);
    const failover = getFailoverWithSelectedReplica(sentinel, progress);
    if (failover === null || failover.epoch === this.last?.epoch) return;
    const { epoch, forced, from } = failover;
    const wasMasterRunning = forced ? this.isSameProcess(from) : Promise.resolve(false);
    this.last = { epoch, isForced: forced, wasMasterRunning };
  }

  /** Returns a failover's event, marked if it is known to be planned. May wait for the old master's host to return. Never rejects. */
  async explain<T extends Pick<HistoryEvent, "from" | "to" | "epoch">>(event: T): Promise<T> {
    const { from, to = null, epoch = null } = event;
    if (from == null || !(await this.isPlanned(from, to, epoch))) return event;
    const cause = `${from} was shutting down, and switched over first`;
    return { ...event, cause, isUnexplained: undefined, onRequest: true, atShutdown: true };
  }

  /** Ends the waits of `explain`. */
  close(): void {
    this.closing.abort();
  }

  private async isPlanned(from: NodeId, to: NodeId | null, epoch: number | null): Promise<boolean> {
    const { ctx, last } = this;
    if (!RUNTIME_TRAITS[ctx.topology.runtime].switchesOverAtShutdown) return false;
    if (last?.epoch === epoch && (!last.isForced || (await last.wasMasterRunning))) return last.isForced;
    if (!canControlNodes(ctx) || findNode(ctx.topology, from) === null) return false;
    const readMarkers = async () => {
      const successor = this.getLastSnapshot()?.nodes.find(({ node }) => node === to);
      const endedHistory = successor?.role === "master" ? successor.replId2 : successor?.replId;
      const { data } = ctx.runtime;
      if (await hasLosslessMarker(data, from, epoch)) return { isPlanned: true };
      return endedHistory == null ? null : { isPlanned: await hasBegunSwitchover(data, from, endedHistory) };
    };
    const options = {
      timeoutMs: MARKER_WAIT_MS,
      intervalMs: 1_000,
      clock: ctx.clock,
      signal: this.closing.signal,
    };
    return (await pollUntil(() => readMarkers().catch(() => null), options))?.isPlanned ?? false;
  }

  /** Returns true if the node at this address still has the run ID of the last snapshot. */
  private async isSameProcess({ host, port }: { host: string; port: number }): Promise<boolean> {
    const master = findNodeByAddress(this.ctx.topology, host, port);
    const runId = this.getLastSnapshot()?.nodes.find(({ node }) => node === master?.id)?.runId;
    if (master === null || runId == null) return false;
    const query = () => withNodeConnection(this.ctx, master, (redis) => queryInfo(redis, "server"));
    // The demotion closes the master's connections.
    const info = await query()
      .catch(query)
      .catch(() => null);
    return info?.get("server")?.get("run_id") === runId;
  }
}
