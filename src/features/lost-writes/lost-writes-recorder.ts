import { pollUntil } from "../../base/clock.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { findNode, isOnLocalHost, type NodeId, type RedisNode } from "../../config/topology.ts";
import type { ObservingContext } from "../../engine/context.ts";
import {
  hasFinishedResync,
  hasTemporaryIncrement,
  isRestartedReplica,
  preserveAof,
} from "../../engine/preserve-aof.ts";
import { ErrorDeduplicator, type SupervisorTask } from "../../engine/supervisor-task.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import { encodeRespCommand, type ReplicationRange } from "../../redis/replication-stream.ts";
import type { ReplicationPositions } from "../../runtimes/interface/node-records.ts";
import {
  getSavedReplicationStreamBlob,
  readFailoverLog,
  updateFailoverLog,
} from "../../state/failover-log.ts";
import type { PreserveWrites } from "../failover/split-brain-guard.ts";
import { getSentinelMajorityMaster, type SentinelMajorityMaster } from "../failover/stale-master-decision.ts";
import { SWITCHOVER_RECORD, type SwitchoverRecord } from "../failover/switchover/switchover-record.ts";
import {
  addMasterChange,
  addResyncEvidence,
  addUnobservedFailovers,
  EVIDENCE_WAIT_MS,
  type MasterChange,
  LOSSLESS_SWITCHOVER,
} from "./failover-evidence.ts";
import { appendOffsetCheckpoint, type OffsetCheckpointLog } from "./offset-checkpoints.ts";
import {
  fetchDivergence,
  fetchReplicationInfo,
  getNumericReplicationField,
  readBacklog,
  readSharedCommands,
} from "./record-divergence.ts";
import { END_OF_WRITES } from "./save-lost-writes.ts";
import type { FailoverEntry } from "../../state/failover-entries.ts";

/** A longer time between two observations of a master is a gap, in which anything may have happened. In ms. */
const MAX_OBSERVATION_GAP_MS = 15_000;

/**
 * Preserves the data needed to recover the writes that a failover drops. Works in the background.
 *
 * Records where each new master's history diverges from the old master's, and sets aside the files of a
 * still-running old master before it becomes a replica. For an old master that exited, the start script does
 * this.
 *
 * On plain hosts, every supervisor keeps checkpoints and sets files aside, but only the one on the new master's host
 * records the divergence. One that learns of a failover late would replace the record with a less precise one.
 */
export class LostWritesRecorder {
  readonly tasks: SupervisorTask[] = [
    {
      name: "lost-writes-divergence",
      timeoutMs: 5 * 60_000,
      observe: (snapshot) => this.observe(snapshot),
      run: (snapshot) => this.recordMasterChange(snapshot),
    },
    { name: "lost-writes-resync", timeoutMs: 30_000, run: (snapshot) => this.recordResyncs(snapshot) },
  ];
  /** The master that was last observed, and its offset checkpoints. */
  private decision: SentinelMajorityMaster | null = null;
  private checkpoints: OffsetCheckpointLog | null = null;
  /** The last change of master with the old master's checkpoints, kept until its divergence point is recorded. */
  private change: (MasterChange & { checkpoints: OffsetCheckpointLog; at: number }) | null = null;
  /** The config epochs in which a master was replaced, including those between two observations. */
  private readonly announcedEpochs = new Set<number>();
  /** The master at the first observation after a gap, until the failovers in that gap are logged. */
  private afterGap: SentinelMajorityMaster | null = null;
  /** The start and end of the current period of observations without a gap (Unix ms). */
  private watched = { since: Infinity, until: -Infinity };
  /** The state of each node when it was last observed as master. */
  private readonly lastMasterStates = new Map<NodeId, { aofEnabled: boolean; runId: string | null }>();
  private readonly errors = new ErrorDeduplicator((reason) =>
    this.ctx.report(`saving the writes lost in a failover: ${reason}`, { level: "error" }),
  );

  constructor(
    private readonly ctx: ObservingContext,
    recorded: ReplicationPositions | null,
  ) {
    const last = recorded?.nodes[recorded.master ?? ""];
    if (last === undefined || recorded?.master == null) return;
    const { master, epoch } = recorded;
    const checkpoints = [{ at: last.at, offset: last.offset, appended: last.aofSize ?? null }];
    this.decision = { master, epoch };
    this.checkpoints = { master, replId: last.replId, runId: null, checkpoints };
  }

  private observe(snapshot: Snapshot): void {
    for (const { node, role, persistence, runId } of snapshot.nodes)
      if (role === "master" && persistence !== null)
        this.lastMasterStates.set(node, { aofEnabled: persistence.aofEnabled, runId });
    const after = getSentinelMajorityMaster(this.ctx.topology, snapshot.sentinels);
    if (after === null) return;
    const at = snapshot.observedAt;
    const isWatched = at - this.watched.until <= MAX_OBSERVATION_GAP_MS;
    this.watched = { since: isWatched ? this.watched.since : at, until: at };
    if (!isWatched && this.isLocalNode(after.master)) this.afterGap = after;
    const { decision: before, checkpoints } = this;
    if (before !== null && after.epoch > before.epoch) {
      const announcedEpochs = isWatched ? this.announcedEpochs : null;
      const canRecord = checkpoints?.master === before.master && this.isLocalNode(after.master);
      this.change = canRecord ? { before, after, announcedEpochs, checkpoints, at } : null;
      this.checkpoints = null;
    }
    this.decision = after;
    this.checkpoints = appendOffsetCheckpoint(this.checkpoints, snapshot);
  }

  private isLocalNode(id: NodeId | null | undefined): boolean {
    const { topology } = this.ctx;
    return isOnLocalHost(topology, findNode(topology, id ?? "") ?? {});
  }

  /** Records the last change of master. Each observation retries until the evidence is complete or overdue. */
  private async recordMasterChange(snapshot: Snapshot): Promise<void> {
    const { afterGap, change, ctx } = this;
    const { store } = ctx.runtime;
    if (afterGap !== null) {
      await updateFailoverLog(store, (log) => addUnobservedFailovers(log, afterGap, snapshot.observedAt));
      this.afterGap = null;
    }
    if (change === null) return;
    const { before, after, checkpoints } = change;
    const save = (evidence: Partial<FailoverEntry>) =>
      updateFailoverLog(store, (log) => addMasterChange(log, change, evidence, change.at));
    let isComplete = ctx.clock.now() - change.at >= EVIDENCE_WAIT_MS;
    try {
      const divergence = await fetchDivergence(ctx, after.master, checkpoints).catch(() => null);
      if (divergence === null) return void (await save({}));
      // A corrupt switchover record proves nothing, so the backlog is read.
      const record = await store.read(SWITCHOVER_RECORD).catch(() => null);
      const move = { from: before.master, to: after.master, epoch: after.epoch, offset: divergence.offset };
      const outcome = classifyMasterChangeWriteLoss(record, move, ctx.clock.now());
      const shared =
        outcome === "may-have-lost"
          ? await readSharedCommands(ctx, snapshot, divergence, checkpoints).catch((error: unknown) => {
              this.errors.reportOnce(describeError(error));
              return null;
            })
          : null;
      await save({
        divergence: { ...divergence, ...shared },
        ...(outcome === "lossless" && LOSSLESS_SWITCHOVER),
      });
      isComplete ||= outcome === "lossless" || shared !== null;
    } finally {
      if (isComplete && this.change === change) this.change = null;
    }
  }

  /** Records how old masters rejoined. After the next failover, the nodes no longer show it. */
  private async recordResyncs(snapshot: Snapshot): Promise<void> {
    if (!this.isLocalNode(snapshot.master?.node)) return;
    await updateFailoverLog(this.ctx.runtime.store, (log) =>
      addResyncEvidence(log, snapshot, this.watched.since),
    );
  }

  /**
   * Starts to preserve the writes of a still-running old master that is about to become a replica.
   *
   * @returns a function that completes this work and logs any failure, or null if the writes cannot be preserved
   */
  onMasterReplaced(id: NodeId, epoch: number): PreserveWrites | null {
    const node = this.ctx.topology.redis.nodes.find((each) => each.id === id);
    if (node === undefined) return null;
    this.announcedEpochs.add(epoch);
    const reportError = (error: unknown) => this.errors.reportOnce(describeError(error));
    const { aofEnabled, runId } = this.lastMasterStates.get(id) ?? {
      aofEnabled: node.appendOnly,
      runId: null,
    };
    const saveBacklog = () => saveUnreplicatedBacklog(this.ctx, node).catch(reportError);
    if (!aofEnabled) return (paused) => paused.then(saveBacklog);
    const { data } = this.ctx.runtime;
    if (data === null) return null; // the watch-only supervisor cannot reach the files
    const preserve = () => this.preserveAofFiles(node, epoch);
    const firstAttempt = preserve().catch(() => null);
    return async (paused) => {
      // The node can open a new file until it confirms the pause. The files of a paused container or an unreachable
      // host are accessible only then.
      await paused;
      const first = await firstAttempt;
      // A new process may have other data, as after a restore.
      if (first !== null && (await isRestartedReplica(this.ctx, node, { ...first, runId }))) return;
      await preserve().catch(reportError);
      if (await hasTemporaryIncrement(data, node).catch(() => true)) await saveBacklog();
    };
  }

  private async preserveAofFiles(node: RedisNode, epoch: number): Promise<{ hadExited: boolean }> {
    const { runtime } = this.ctx;
    const process = (await runtime.nodes.inspect()).find((each) => each.node === node.id);
    if (process?.state === "unknown")
      throw new VedetteError(`preserving the AOF of ${node.id}: host ${process.hostName} is unreachable`);
    const hadExited = process?.pid == null;
    if (!hadExited && !(await hasFinishedResync(this.ctx, node))) await preserveAof(this.ctx, node, epoch);
    return { hadExited };
  }
}

/**
 * How long after its start a switchover may delay reading the backlog, in ms. The backlog is overwritten
 * during the wait.
 */
const SWITCHOVER_WAIT_MS = 10_000;

/**
 * Decides from the last switchover's record whether a change of master can have lost writes.
 *
 * @param now Unix time in ms
 * @returns `undecided` while a switchover from that master has not recorded its result yet
 */
export function classifyMasterChangeWriteLoss(
  record: SwitchoverRecord | null,
  move: { from: NodeId; to: NodeId; epoch: number; offset: number },
  now: number,
): "lossless" | "undecided" | "may-have-lost" {
  if (record?.from !== move.from) return "may-have-lost";
  const { moved, state, startedAt } = record;
  if (!moved) {
    const isRecent = Math.abs(now - startedAt) < SWITCHOVER_WAIT_MS;
    return state === "running" && isRecent ? "undecided" : "may-have-lost";
  }
  const isSameMove = moved.epoch === move.epoch && moved.promoted === move.to;
  return isSameMove && moved.lost === 0 && move.offset >= moved.offset ? "lossless" : "may-have-lost";
}

/**
 * Timeout for each phase of saving the backlog. It is short because the node rejects writes and serves stale
 * reads in the meantime.
 */
const BACKLOG_SAVE_TIMEOUT_MS = 2_000;

/**
 * Saves the writes that a former master without a usable AOF accepted and its successor never received. They stay in
 * its replication backlog until it becomes a replica. The node must already be rejecting writes.
 *
 * @throws {VedetteError} if the divergence point is unknown or the backlog does not reach back to it
 */
async function saveUnreplicatedBacklog(ctx: ObservingContext, node: RedisNode): Promise<void> {
  const { clock, runtime } = ctx;
  const info = await fetchReplicationInfo(ctx, node.id);
  const { role, replId } = getReplicationInfo(info);
  // On plain hosts, another supervisor may have saved the backlog and demoted the node already.
  if (role !== "master") return;
  const findEntry = async () =>
    (await readFailoverLog(runtime.store)).findLast(({ divergence }) => divergence?.replId === replId);
  const entry = await pollUntil(findEntry, { timeoutMs: BACKLOG_SAVE_TIMEOUT_MS, clock });
  const divergence = entry?.divergence;
  if (!entry || !divergence)
    throw new VedetteError(
      `reading the last writes of ${node.id}: the point at which the new master diverged from it was not recorded`,
    );
  const range = {
    replId: divergence.replId,
    from: divergence.offset + 1,
    until: getNumericReplicationField(info, "master_repl_offset") + 1,
  };
  if (range.until <= range.from) return;
  const missingBytes = getNumericReplicationField(info, "repl_backlog_first_byte_offset") - range.from;
  if (missingBytes > 0)
    throw new VedetteError(
      `reading the last writes of ${node.id}: its replication backlog starts ${missingBytes} bytes after the first lost write`,
      { next: "increase repl-backlog-size so that the backlog holds more writes" },
    );
  const commands = readBacklogWithinLimits(ctx, node, range);
  // skip fsync: the node's clients are waiting
  await getSavedReplicationStreamBlob(runtime.store, entry).write(commands, { synced: false });
}

async function* readBacklogWithinLimits(
  ctx: ObservingContext,
  node: RedisNode,
  range: ReplicationRange,
): AsyncGenerator<Buffer> {
  const { clock, topology } = ctx;
  const deadline = clock.monotonic() + BACKLOG_SAVE_TIMEOUT_MS;
  let bytes = 0;
  for await (const chunk of readBacklog(ctx, node.id, range, BACKLOG_SAVE_TIMEOUT_MS)) {
    yield chunk;
    bytes += chunk.length;
    if (bytes > topology.lostWrites.maxBytes || clock.monotonic() > deadline) return;
  }
  yield encodeRespCommand([...END_OF_WRITES]);
}
