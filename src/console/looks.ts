import { queryNodeBatch, type NodeReply, type BatchCommand } from "../cluster/ask.ts";
import { evaluateFindings } from "../cluster/findings.ts";
import type { Finding } from "../cluster/finding.ts";
import { listConvergenceIssues } from "../cluster/settled.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { QUERY_TIMEOUT_MS, type Context } from "../operations/context.ts";
import { observeCluster } from "../operations/look.ts";
import { probeWriteAvailability, type WriteAvailability } from "../operations/inspect/writes.ts";
import { listAllNodes, type ClusterNode, type NodeId } from "../topology/model.ts";

/** The cluster itself, of one moment. */
export interface ClusterObservation {
  snapshot: Snapshot;
  findings: Finding[];
  writes: WriteAvailability;
  /** How long the master mostly takes to answer a write: ms; null where it did not. */
  answerMs: number | null;
}

/** A node that was up and owes an answer since so many ms. It may hang, or be busy for a moment: nobody knows yet. */
export interface UnresponsiveNode {
  node: NodeId;
  ms: number;
}

export const describeUnresponsiveNode = ({ ms }: UnresponsiveNode): string =>
  `has not answered for ${(ms / 1_000).toFixed(1)} s`;

/** A node on a busy machine mostly answers sooner: ms. */
const UNRESPONSIVE_AFTER_MS = 350;
const REPLY_READ_GRACE_MS = 10;
/** How long a look holds while a glance shows nothing new: ms. Only figures are older then. */
const OBSERVATION_MAX_AGE_MS = 15_000;
/** Answers of the master that are remembered. */
const LATENCY_SAMPLE_COUNT = 60;

/**
 * Looks at the cluster again and again. A whole look costs some 15 ms of a processor, a glance one: who watches a cluster in which nothing
 * happens is to cost nothing.
 */
export class ClusterPoller {
  private last: {
    at: number;
    fingerprint: string;
    isStable: boolean;
    observation: ClusterObservation;
  } | null = null;
  private writeLatenciesMs: number[] = [];
  private readonly pendingQueries = new Map<NodeId, { since: number; reply: Promise<NodeReply> }>();

  constructor(private readonly ctx: Context) {}

  /** The same object as last time where nothing has changed. */
  async poll(): Promise<ClusterObservation> {
    const { ctx, last } = this;
    const at = ctx.clock.monotonic();
    const fingerprint = await this.getFingerprint();
    if (
      last?.isStable === true &&
      last.fingerprint === fingerprint &&
      at - last.at < OBSERVATION_MAX_AGE_MS
    ) {
      const { ok } = this.recordLatency(await probeWriteAvailability(ctx, last.observation.snapshot));
      if (ok === true) return last.observation;
    }
    return this.observeFully(fingerprint);
  }

  /** With figures that are some seconds old, at most. */
  async getRecentSnapshot(): Promise<Snapshot> {
    const { last } = this;
    const isRecent = last !== null && this.ctx.clock.monotonic() - last.at < OBSERVATION_MAX_AGE_MS;
    return (isRecent ? last.observation : await this.observeFully()).snapshot;
  }

  /** With every figure as it is now. */
  async observeFully(fingerprint = this.last?.fingerprint ?? ""): Promise<ClusterObservation> {
    const { ctx } = this;
    const at = ctx.clock.monotonic();
    const snapshot = await observeCluster(ctx);
    const writes = this.recordLatency(await probeWriteAvailability(ctx, snapshot));
    const observation = {
      snapshot,
      findings: evaluateFindings(ctx.topology, snapshot),
      writes,
      answerMs: this.getMedianLatency(writes),
    };
    const isStable =
      writes.ok === true &&
      snapshot.operation === null &&
      listConvergenceIssues(ctx.topology, snapshot).length === 0;
    this.last = { at, fingerprint, isStable, observation };
    return observation;
  }

  /** Asks each node that was up for a sign of life, and nothing else. */
  async pingNodes(): Promise<void> {
    const up = this.getLastUpNodes();
    const targets = listAllNodes(this.ctx.topology).filter(({ id }) => up.has(id));
    await Promise.all(targets.map((node) => this.query(node, ["PING"])));
  }

  /** After a moment: who was up and has not answered in it. */
  async findUnresponsiveNodes(): Promise<UnresponsiveNode[]> {
    const { clock } = this.ctx;
    await clock.sleep(UNRESPONSIVE_AFTER_MS);
    // Should we have been the busy ones, the answers are here and only have to be read.
    if (this.pendingQueries.size > 0) await clock.sleep(REPLY_READ_GRACE_MS);
    if (this.pendingQueries.size === 0) return [];
    const up = this.getLastUpNodes();
    const now = clock.monotonic();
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
   * Each node's answer to one small question, as a text: who is master, who follows whom and about how closely, whom the Sentinels
   * name; and what is done to the cluster, and by whom it is looked after.
   */
  private async getFingerprint(): Promise<string> {
    const { topology, runtime } = this.ctx;
    const getMasterCommand: BatchCommand = ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", topology.name];
    const replies = listAllNodes(topology).map(async (node) => {
      const reply = await this.query(node, node.kind === "redis" ? ["ROLE"] : getMasterCommand);
      return "error" in reply ? reply.error.kind : stripOffsets(reply.replies[0]);
    });
    const runtimeState = [runtime.store.getOperation(), runtime.getSupervisorStatus()];
    return JSON.stringify([await Promise.all(replies), await Promise.all(runtimeState)]);
  }

  /** A node that owes an answer is asked nothing more before it has given that, or its time is over. */
  private async query(node: ClusterNode, command: BatchCommand): Promise<NodeReply> {
    const previous = await this.pendingQueries.get(node.id)?.reply;
    if (previous !== undefined && "error" in previous) return previous;
    const { access, clock, pool } = this.ctx;
    const options = { access, clock, timeoutMs: QUERY_TIMEOUT_MS, ...(pool && { pool }) };
    const reply = queryNodeBatch(node, [command], options);
    this.pendingQueries.set(node.id, { since: clock.monotonic(), reply });
    return reply.finally(() => this.pendingQueries.delete(node.id));
  }

  private recordLatency(writes: WriteAvailability): WriteAvailability {
    if (writes.tookMs !== null)
      this.writeLatenciesMs = [...this.writeLatenciesMs.slice(1 - LATENCY_SAMPLE_COUNT), writes.tookMs];
    return writes;
  }

  /** One answer alone tells more of this machine's other work. */
  private getMedianLatency({ tookMs }: WriteAvailability): number | null {
    const sorted = this.writeLatenciesMs.toSorted((a, b) => a - b);
    return tookMs === null ? null : (sorted[Math.floor(sorted.length / 2)] ?? null);
  }
}

/** More than is on its way to a replica at any moment: bytes. */
const LAG_THRESHOLD_BYTES = 100_000;

/** A reply without offsets, which never stand still (roleCommand). */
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
