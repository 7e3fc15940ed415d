import { pollUntil } from "../../base/clock.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { findNode, isOnLocalHost, type NodeId, type RedisNode } from "../../config/topology.ts";
import { type ObservingContext, withNodeConnection } from "../../engine/context.ts";
import { ErrorDeduplicator, type SupervisorTask } from "../../engine/supervisor-task.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import { encodeRespCommand, type ReplicationRange } from "../../redis/replication-stream.ts";
import type { ReplicationPositions } from "../../runtimes/node-records.ts";
import {
  updateDivergencePoints,
  readDivergencePoints,
  type DivergencePoint,
  getSavedReplicationStreamBlob,
} from "../../state/lost-writes-store.ts";
import { SWITCHOVER_RECORD, type SwitchoverRecord } from "../failover/switchover/switchover-record.ts";
import { getAofDir } from "./collect-lost-writes.ts";
import { appendOffsetCheckpoint, type OffsetCheckpointLog } from "./offset-checkpoints.ts";
import {
  recordDivergence,
  type MasterChange,
  type MasterChangeWriteLoss,
  getNumericReplicationField,
  readBacklog,
  fetchReplicationInfo,
} from "./record-divergence.ts";
import { hasFullyResynced } from "./unreplicated-tail.ts";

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
    { name: "lost-writes-resync", timeoutMs: 30_000, run: (snapshot) => this.checkRejoinedMasters(snapshot) },
    {
      name: "lost-writes-divergence",
      timeoutMs: 5 * 60_000,
      observe: (snapshot) => this.observe(snapshot),
      run: (snapshot) => this.recordPendingDivergence(snapshot),
    },
  ];
  private checkpoints: OffsetCheckpointLog | null;
  /** The offset checkpoints of a replaced master, kept until its divergence point is recorded. */
  private oldMasterCheckpoints: OffsetCheckpointLog | null = null;
  /**
   * Old masters whose files could not be set aside while they were unreachable, with the epoch in which they
   * were replaced.
   */
  private readonly pendingPreservation = new Map<NodeId, number>();
  /** Whether each node had AOF enabled when it was last observed as master. */
  private readonly aofEnabled = new Map<NodeId, boolean>();
  /** True while an old master has not yet been observed as a replica. */
  private awaitingRejoin = true;
  private readonly errors = new ErrorDeduplicator((reason) =>
    this.ctx.report(`saving the writes lost in a failover: ${reason}`, { level: "error" }),
  );

  constructor(
    private readonly ctx: ObservingContext,
    recorded: ReplicationPositions | null,
  ) {
    const last = recorded?.nodes[recorded.master ?? ""];
    this.checkpoints =
      last === undefined || recorded?.master == null
        ? null
        : {
            master: recorded.master,
            replId: last.replId,
            checkpoints: [
              { at: last.at, offset: last.offset, appended: last.aofSize ?? null, changed: null },
            ],
          };
  }

  private observe(snapshot: Snapshot): void {
    for (const { node, role, persistence } of snapshot.nodes)
      if (role === "master" && persistence !== null) this.aofEnabled.set(node, persistence.aofEnabled);
    const before = this.checkpoints;
    this.checkpoints = appendOffsetCheckpoint(before, snapshot);
    if (this.checkpoints?.master !== before?.master)
      this.oldMasterCheckpoints = this.isLocalNode(this.checkpoints?.master) ? before : null;
  }

  private isLocalNode(id: NodeId | null | undefined): boolean {
    const { topology } = this.ctx;
    return isOnLocalHost(topology, findNode(topology, id ?? "") ?? {});
  }

  private async recordPendingDivergence(snapshot: Snapshot): Promise<void> {
    const { oldMasterCheckpoints } = this;
    if (oldMasterCheckpoints === null) return;
    const isComplete = await recordDivergence(this.ctx, snapshot, oldMasterCheckpoints, async (move) => {
      // A corrupt switchover record proves nothing, so the backlog is read.
      const record = await this.ctx.runtime.store.read(SWITCHOVER_RECORD).catch(() => null);
      return classifyMasterChangeWriteLoss(record, move, this.ctx.clock.now());
    });
    if (isComplete && this.oldMasterCheckpoints === oldMasterCheckpoints) this.oldMasterCheckpoints = null;
    this.awaitingRejoin = true;
  }

  private async checkRejoinedMasters(snapshot: Snapshot): Promise<void> {
    if (!this.awaitingRejoin || !this.isLocalNode(snapshot.master?.node)) return;
    try {
      await this.recordFullResyncs(snapshot);
    } catch (error) {
      this.awaitingRejoin = true;
      throw error;
    }
  }

  /**
   * Records whether each old master did a full resync, at the first observation of it as a replica. After the
   * next failover this can no longer be determined.
   */
  private async recordFullResyncs({ nodes }: Snapshot): Promise<void> {
    const { store } = this.ctx.runtime;
    const withResyncResults = (divergences: DivergencePoint[]) =>
      divergences.map((divergence, index) => {
        const isLast = !divergences
          .slice(index + 1)
          .some(({ from, to }) => from === divergence.from || to === divergence.from);
        const status = isLast ? nodes.find(({ node }) => node === divergence.from) : undefined;
        return { ...divergence, didFullResync: hasFullyResynced(divergence, status) };
      });
    this.awaitingRejoin = false; // clear first, so that a concurrently recorded divergence sets it again
    const divergences = await readDivergencePoints(store);
    const next = withResyncResults(divergences);
    if (next.some(({ didFullResync }, index) => didFullResync !== divergences[index]?.didFullResync))
      await updateDivergencePoints(store, withResyncResults);
    this.awaitingRejoin ||= next.some(({ didFullResync }) => didFullResync === null);
  }

  /**
   * Preserves the writes of a still-running old master that is about to become a replica.
   *
   * @returns null, or a function that must run first, while the node accepts no writes. A node without AOF
   *   has its last writes only in memory and loses them when it resyncs.
   */
  onMasterReplaced(id: NodeId, epoch: number): (() => Promise<void>) | null {
    const node = this.ctx.topology.redis.nodes.find((each) => each.id === id);
    if (node === undefined) return null;
    if (this.aofEnabled.get(id) ?? node.appendOnly) {
      this.preserveAofFiles(node, epoch).catch(() => this.pendingPreservation.set(id, epoch));
      return null;
    }
    return async () =>
      saveUnreplicatedBacklog(this.ctx, node).catch((error: unknown) =>
        this.errors.reportOnce(describeError(error)),
      );
  }

  /**
   * Retries setting aside the files of an old master that has just become a replica. Docker gives no access
   * to a paused container's files, so this is the last chance.
   */
  onDemoted(id: NodeId): void {
    const node = this.ctx.topology.redis.nodes.find((each) => each.id === id);
    const epoch = this.pendingPreservation.get(id);
    if (node === undefined || epoch === undefined) return;
    this.pendingPreservation.delete(id);
    this.preserveAofFiles(node, epoch).catch((error: unknown) =>
      this.errors.reportOnce(describeError(error)),
    );
  }

  private async preserveAofFiles(node: RedisNode, epoch: number): Promise<void> {
    const { runtime } = this.ctx;
    if (runtime.data === null) return; // the watch-only supervisor cannot reach the files
    const process = (await runtime.nodes.inspect()).find((each) => each.node === node.id);
    if (process?.state === "unknown")
      throw new VedetteError(`preserving the AOF of ${node.id}: host ${process.hostName} is unreachable`);
    if (process?.pid != null)
      await runtime.data.pinAofFiles(node.id, "lost-writes", getAofDir(node), `${epoch}.`);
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
  move: MasterChange,
  now: number,
): MasterChangeWriteLoss {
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
 * Saves the writes that a former master without AOF accepted and its successor never received. They stay in
 * its replication backlog until it becomes a replica. The node must already be rejecting writes.
 *
 * @throws {VedetteError} if the divergence point is unknown or the backlog does not reach back to it
 */
async function saveUnreplicatedBacklog(ctx: ObservingContext, node: RedisNode): Promise<void> {
  const { clock, runtime } = ctx;
  const findDivergence = async () =>
    (await readDivergencePoints(runtime.store)).findLast(({ from }) => from === node.id);
  const divergence = await pollUntil(findDivergence, { timeoutMs: BACKLOG_SAVE_TIMEOUT_MS, clock });
  if (divergence === null)
    throw new VedetteError(
      `reading the last writes of ${node.id}: the point at which the new master diverged from it was not recorded`,
    );
  const info = await fetchReplicationInfo(ctx, node.id);
  // On plain hosts, another supervisor may have saved the backlog and demoted the node already.
  if (getReplicationInfo(info).role !== "master") return;
  const replId = getReplicationInfo(info).replId ?? "";
  const range = {
    replId,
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
  const commands = readBacklogWithinLimits(
    ctx,
    node,
    range,
    divergence.db ?? (await findFirstUsedDatabase(ctx, node)),
  );
  // skip fsync: the node's clients are waiting
  await getSavedReplicationStreamBlob(runtime.store, divergence).write(commands, { synced: false });
}

async function* readBacklogWithinLimits(
  ctx: ObservingContext,
  node: RedisNode,
  range: ReplicationRange,
  db: number,
): AsyncGenerator<Buffer> {
  const { clock, topology } = ctx;
  const deadline = clock.monotonic() + BACKLOG_SAVE_TIMEOUT_MS;
  let bytes = 0;
  yield encodeRespCommand(["SELECT", String(db)]);
  for await (const chunk of readBacklog(ctx, node.id, range, BACKLOG_SAVE_TIMEOUT_MS)) {
    yield chunk;
    bytes += chunk.length;
    if (bytes > topology.lostWrites.maxBytes || clock.monotonic() > deadline) return;
  }
}

/**
 * Returns the first database that has keys. The replication stream contains `SELECT` only when the database
 * changes, so with a single database the backlog may no longer contain one.
 */
async function findFirstUsedDatabase(ctx: ObservingContext, node: RedisNode): Promise<number> {
  const text = String(await withNodeConnection(ctx, node, (redis) => redis.call("INFO", "keyspace")));
  return Number(/^db(\d+):/m.exec(text)?.[1] ?? 0);
}
