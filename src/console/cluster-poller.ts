import { isDeepStrictEqual } from "node:util";
import { queryNodeBatch, type NodeBatchResult, type BatchCommand } from "../cluster/status/batch-query.ts";
import { evaluateFindings } from "../cluster/evaluate-findings.ts";
import type { Finding } from "../cluster/finding.ts";
import { listConvergenceIssues } from "../cluster/availability/convergence.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../engine/context.ts";
import type { EndpointWatcher } from "../engine/endpoint-watcher.ts";
import { observeCluster } from "../engine/observe-cluster.ts";
import { probeWriteAvailability } from "../engine/probe-availability.ts";
import {
  evaluateAvailability,
  type Availability,
  type WriteAvailability,
} from "../cluster/availability/availability.ts";
import { listAllNodes, type ClusterNode, type NodeId } from "../config/topology.ts";

/** One observation of the cluster: its snapshot, its findings and the three availability answers. */
export interface ClusterObservation extends Availability {
  snapshot: Snapshot;
  findings: Finding[];
  /** The median latency of recent write probes, in ms. Null if the latest probe measured no latency. */
  writeLatencyMs: number | null;
}

/**
 * A node that was up and has not replied for `ms` milliseconds. It is not known yet whether it hangs or is
 * only busy.
 */
export interface UnresponsiveNode {
  node: NodeId;
  ms: number;
}

/** Describes how long an unresponsive node has not replied. */
export const describeUnresponsiveNode = ({ ms }: UnresponsiveNode): string =>
  `has not responded for ${(ms / 1_000).toFixed(1)} s`;

/**
 * A node counts as unresponsive after this long without a reply. Even on a busy host, most replies are
 * faster.
 */
export const UNRESPONSIVE_AFTER_MS = 350;
/**
 * How long an observation is reused while the cluster's fingerprint is unchanged. Only its metrics can be
 * stale during that time.
 */
const OBSERVATION_MAX_AGE_MS = 15_000;
/** The number of recent write latencies from which the median is computed. */
const LATENCY_SAMPLE_COUNT = 60;

/**
 * Polls the cluster for the console.
 *
 * A full observation costs about 15 ms of CPU time and a fingerprint about 1 ms. Observations are reused
 * while the fingerprint is unchanged, so that watching an idle cluster costs almost nothing.
 */
export class ClusterPoller {
  private last: {
    at: number;
    fingerprint: string;
    isStable: boolean;
    observation: ClusterObservation;
  } | null = null;
  private writeLatenciesMs: number[] = [];
  private readonly pendingQueries = new Map<NodeId, { since: number; reply: Promise<NodeBatchResult> }>();

  constructor(
    private readonly ctx: Context,
    private readonly endpoints: EndpointWatcher,
  ) {}

  /**
   * Returns the current observation. If nothing has changed, it returns the same object as the previous call.
   */
  async poll(): Promise<ClusterObservation> {
    const { ctx, last } = this;
    // An unstable cluster is observed in any case, and a fingerprint would only wait for its hung nodes.
    if (last !== null && !last.isStable) return this.observeFully("");
    const at = ctx.clock.monotonic();
    const fingerprint = await this.getFingerprint();
    if (last?.fingerprint === fingerprint && at - last.at < OBSERVATION_MAX_AGE_MS) {
      const { ok, endpoints } = await this.probeWrites(last.observation.snapshot);
      if (ok === true && isDeepStrictEqual(endpoints, last.observation.writes.endpoints))
        return last.observation;
    }
    return this.observeFully(fingerprint);
  }

  /** Returns a snapshot that is at most `OBSERVATION_MAX_AGE_MS` old. */
  async getRecentSnapshot(): Promise<Snapshot> {
    const { last } = this;
    const isRecent = last !== null && this.ctx.clock.monotonic() - last.at < OBSERVATION_MAX_AGE_MS;
    return (isRecent ? last.observation : await this.observeFully()).snapshot;
  }

  /** Performs a full observation, so that all metrics are current. */
  async observeFully(fingerprint = this.last?.fingerprint ?? ""): Promise<ClusterObservation> {
    const { ctx } = this;
    const at = ctx.clock.monotonic();
    const snapshot = await observeCluster(ctx);
    const writes = await this.probeWrites(snapshot);
    const observation = {
      snapshot,
      findings: evaluateFindings(ctx.topology, snapshot),
      ...evaluateAvailability(ctx.topology, snapshot, writes),
      writeLatencyMs: this.getMedianLatency(writes),
    };
    const isStable =
      writes.ok === true &&
      snapshot.operation === null &&
      listConvergenceIssues(ctx.topology, snapshot).length === 0;
    this.last = { at, fingerprint, isStable, observation };
    return observation;
  }

  /** Sends only a `PING` to each node that was up in the last observation. */
  async pingNodes(): Promise<void> {
    const up = this.getLastUpNodes();
    const targets = listAllNodes(this.ctx.topology).filter(({ id }) => up.has(id));
    await Promise.all(targets.map((node) => this.query(node, ["PING"])));
  }

  /** Returns the nodes that were up and have had a query pending for at least `UNRESPONSIVE_AFTER_MS`. */
  listUnresponsiveNodes(): UnresponsiveNode[] {
    const up = this.getLastUpNodes();
    const now = this.ctx.clock.monotonic();
    return [...this.pendingQueries]
      .map(([node, { since }]) => ({ node, ms: now - since }))
      .filter(({ node, ms }) => up.has(node) && ms >= UNRESPONSIVE_AFTER_MS);
  }

  private getLastUpNodes(): Set<NodeId> {
    const { nodes = [], sentinels = [] } = this.last?.observation.snapshot ?? {};
    const up = [...nodes.filter(({ state }) => state === "up"), ...sentinels.filter((each) => each.up)];
    return new Set(up.map(({ node }) => node));
  }

  /**
   * Returns a string that changes when the cluster's state changes, using one cheap query per node.
   *
   * It covers the roles, the replication links with their approximate lag, the master that each Sentinel
   * reports, the running operation and the supervisor.
   */
  private async getFingerprint(): Promise<string> {
    const { topology, runtime } = this.ctx;
    const getMasterCommand: BatchCommand = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name];
    const replies = listAllNodes(topology).map(async (node) => {
      const reply = await this.query(node, node.kind === "redis" ? ["ROLE"] : getMasterCommand);
      return "error" in reply ? reply.error.kind : stripOffsets(reply.replies[0]);
    });
    const runtimeState = [runtime.store.getOperation(), runtime.supervisor.getStatus()];
    return JSON.stringify([await Promise.all(replies), await Promise.all(runtimeState)]);
  }

  /**
   * Sends one command to a node. If a query to that node is pending, waits until it completes or times out,
   * and returns its error if it failed.
   */
  private async query(node: ClusterNode, command: BatchCommand): Promise<NodeBatchResult> {
    const previous = await this.pendingQueries.get(node.id)?.reply;
    if (previous !== undefined && "error" in previous) return previous;
    const { access, clock, pool } = this.ctx;
    const options = { access, clock, timeoutMs: QUERY_TIMEOUT_MS, ...(pool && { pool }) };
    const reply = queryNodeBatch(node, [command], options);
    this.pendingQueries.set(node.id, { since: clock.monotonic(), reply });
    return reply.finally(() => this.pendingQueries.delete(node.id));
  }

  private async probeWrites(snapshot: Snapshot): Promise<WriteAvailability> {
    const writes = await probeWriteAvailability(this.ctx, snapshot);
    if (writes.latencyMs !== null)
      this.writeLatenciesMs = [...this.writeLatenciesMs.slice(1 - LATENCY_SAMPLE_COUNT), writes.latencyMs];
    return { ...writes, endpoints: await this.endpoints.query(snapshot, writes) };
  }

  /**
   * Returns the median of recent write latencies. A single sample mostly reflects other load on this host.
   */
  private getMedianLatency({ latencyMs }: WriteAvailability): number | null {
    const sorted = this.writeLatenciesMs.toSorted((a, b) => a - b);
    return latencyMs === null ? null : (sorted[Math.floor(sorted.length / 2)] ?? null);
  }
}

/**
 * The smallest replica lag that changes the fingerprint. It is larger than the data normally in transit to a
 * replica.
 */
const LAG_THRESHOLD_BYTES = 100_000;

/**
 * Removes the constantly changing offsets from a `ROLE` reply (see `roleCommand` in the Redis source). Each
 * replica's lag is kept as a logarithmic bucket.
 */
function stripOffsets(reply: unknown): unknown {
  if (!Array.isArray(reply)) return reply;
  const [role, offset, replicas]: unknown[] = reply;
  if (role === "slave") return reply.slice(0, 4);
  if (role !== "master" || !Array.isArray(replicas)) return reply;
  const getLagBucket = (replicaOffset: unknown) =>
    Math.ceil(Math.log2(Math.max(1, (Number(offset) - Number(replicaOffset)) / LAG_THRESHOLD_BYTES)));
  return [
    role,
    ...replicas.map(([host, port, replicaOffset]: unknown[]) => [host, port, getLagBucket(replicaOffset)]),
  ];
}
