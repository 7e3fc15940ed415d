import type { Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import { SWITCHOVER_RECORD } from "../operations/actions/switchover/switchover-record.ts";
import type { Context } from "../operations/context.ts";
import { getAofDir } from "../operations/lost-writes/collect.ts";
import { recordDivergence } from "../operations/lost-writes/parting.ts";
import { hasFullyResynced } from "../operations/lost-writes/remains.ts";
import { saveUnreplicatedBacklog } from "../operations/lost-writes/take-from-memory.ts";
import { appendCheckpoint, type CheckpointLog } from "../operations/lost-writes/trail.ts";
import {
  updateDivergencePoints,
  readDivergencePoints,
  type DivergencePoint,
} from "../runtimes/lost-writes.ts";
import { NO_DATA_ACCESS } from "../runtimes/node-data.ts";
import type { ReplicationPositions } from "../runtimes/records.ts";
import type { NodeId, RedisNode } from "../topology/model.ts";
import { BackgroundTask, ErrorDeduplicator } from "./chore.ts";
import { classifyMasterChange } from "./classify-move.ts";

/**
 * Sees to it that writes which a failover drops can be kept: notes where the history of each new master leaves the old one's, and
 * has the files of an old one that lives set aside before it follows (the start script does that for one that ended). Nothing of it
 * is waited for.
 */
export class LostWritesRecorder {
  private checkpoints: CheckpointLog | null;
  /** Of a master that was replaced, until it is noted where its successor left it. */
  private oldMasterCheckpoints: CheckpointLog | null = null;
  /** Old masters whose files could not be set aside while they did not answer, and the epoch since which they are. */
  private readonly pendingPreservation = new Map<NodeId, number>();
  /** Whether each node wrote an append-only file when it was last seen as master. */
  private readonly aofEnabled = new Map<NodeId, boolean>();
  /** An old master has not been seen to follow yet. */
  private awaitingRejoin = true;
  private readonly errors = new ErrorDeduplicator((reason) =>
    this.ctx.report(`keeping the writes that a failover dropped: ${reason}`),
  );
  private readonly divergenceTask = new BackgroundTask((reason) => this.errors.reportOnce(reason));
  private readonly rejoinTask = new BackgroundTask((reason) => {
    this.awaitingRejoin = true;
    this.errors.reportOnce(reason);
  });

  constructor(
    private readonly ctx: Context,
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
              { at: last.at, offset: last.offset, appended: last.appended ?? null, changed: null },
            ],
          };
  }

  onSnapshot(snapshot: Snapshot): void {
    for (const { node, role, persistence } of snapshot.nodes)
      if (role === "master" && persistence !== null) this.aofEnabled.set(node, persistence.aofEnabled);
    if (this.awaitingRejoin) void this.rejoinTask.run(async () => this.recordFullResyncs(snapshot));
    const before = this.checkpoints;
    this.checkpoints = appendCheckpoint(before, snapshot);
    if (this.checkpoints?.master !== before?.master) this.oldMasterCheckpoints = before;
    const { oldMasterCheckpoints } = this;
    if (oldMasterCheckpoints === null) return;
    void this.divergenceTask.run(async () => {
      const isComplete = await recordDivergence(this.ctx, snapshot, oldMasterCheckpoints, async (move) => {
        // A damaged switchover record proves nothing, so the backlog is read.
        const record = await this.ctx.runtime.store.read(SWITCHOVER_RECORD).catch(() => null);
        return classifyMasterChange(record, move, this.ctx.clock.now());
      });
      if (isComplete && this.oldMasterCheckpoints === oldMasterCheckpoints) this.oldMasterCheckpoints = null;
      this.awaitingRejoin = true;
    });
  }

  /** With the first look at an old master that follows: after the next failover nobody could tell. */
  private async recordFullResyncs({ nodes }: Snapshot): Promise<void> {
    const { store } = this.ctx.runtime;
    const withResyncResults = (divergences: DivergencePoint[]) =>
      divergences.map((divergence, index) => {
        const isLast = !divergences
          .slice(index + 1)
          .some(({ from, to }) => from === divergence.from || to === divergence.from);
        const status = isLast ? nodes.find(({ node }) => node === divergence.from) : undefined;
        return { ...divergence, copied: hasFullyResynced(divergence, status) };
      });
    this.awaitingRejoin = false; // first: a parting that is noted meanwhile sets it again
    const divergences = await readDivergencePoints(store);
    const next = withResyncResults(divergences);
    if (next.some(({ copied }, index) => copied !== divergences[index]?.copied))
      await updateDivergencePoints(store, withResyncResults);
    this.awaitingRejoin ||= next.some(({ copied }) => copied === null);
  }

  /**
   * A master that lives still, and is about to be told whom to follow. What is given back must be done first, while it takes no
   * writes: one without an append-only file has its last writes in memory alone, and forgets them when it follows.
   */
  onMasterReplaced(id: NodeId, epoch: number): (() => Promise<void>) | null {
    const node = this.ctx.topology.redis.nodes.find((each) => each.id === id);
    if (node === undefined) return null;
    if (this.aofEnabled.get(id) ?? node.appendOnly) {
      if (this.ctx.runtime.data !== NO_DATA_ACCESS)
        this.preserveAofFiles(node, epoch).catch(() => this.pendingPreservation.set(id, epoch));
      return null;
    }
    return async () =>
      saveUnreplicatedBacklog(this.ctx, node).catch((error: unknown) =>
        this.errors.reportOnce(describeError(error)),
      );
  }

  /** It follows now. The engine gives nobody a hand on the files of a container that is paused: there is a moment left. */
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
    const process = (await runtime.inspect()).find((each) => each.node === node.id);
    if (process?.pid != null)
      await runtime.data.pinAofFiles(node.id, "lost-writes", getAofDir(node), `${epoch}.`);
  }
}
