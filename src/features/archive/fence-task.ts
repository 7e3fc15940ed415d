import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeTakeover, getReplacement, type Takeover } from "../../cluster/recovery/takeover-status.ts";
import { FENCE_SETTINGS } from "../../cluster/failover/fence-settings.ts";
import { isArchivingCluster } from "../../cluster/expectations.ts";
import { isOnLocalHost, type NodeId } from "../../config/topology.ts";
import { queryNode, requireNode, type Context } from "../../engine/context.ts";
import { runTaskOnNodesConcurrently, type SupervisorTask } from "../../engine/supervisor-task.ts";
import { openBackupStore } from "../../data/store/open-store.ts";
import { isInterrupted, recordTakeoverCheck } from "../../data/archive/takeover/check-takeovers.ts";

/**
 * A supervisor task that keeps the data nodes of a replaced cluster fenced. Each host's supervisor runs it for its own nodes. After
 * its start, it also reads the takeover records, which is faster than to wait for the archiver.
 */
export class ReplacedClusterFence implements SupervisorTask {
  readonly name = "takeover";
  readonly timeoutMs = 60_000;
  private hasChecked = false;
  /** For each node, its process and whether it was last told to keep the fence. */
  private readonly marked = new Map<NodeId, string>();

  constructor(private readonly ctx: Context) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { topology, runtime, report } = this.ctx;
    const takeover = getReplacement(snapshot) ?? (await this.checkOnce(snapshot));
    // A node can have missed the end of a replacement.
    if (takeover === null && snapshot.takeoverClaim == null) return;
    const nodes = snapshot.nodes.filter(({ node }) => isOnLocalHost(topology, requireNode(topology, node)));
    const work = async (id: NodeId): Promise<void> => {
      const { runId, state, fenced, isFencedReplica } = nodes.find(({ node }) => node === id) ?? {};
      const mark = `${runId} ${takeover !== null}`;
      const isNew = this.marked.get(id) !== mark;
      const marking = isNew ? runtime.holds.keepFence(id, takeover !== null) : null;
      // The start script may be lifting its own fence, so the mark comes first. Its failure must not prevent the fence.
      await Promise.resolve(marking).finally(async () => {
        const isFenced = fenced === true || isFencedReplica === true;
        if (takeover === null || state !== "up" || (isFenced && !isNew)) return;
        await queryNode(this.ctx, id, "CONFIG", "SET", ...FENCE_SETTINGS);
        if (isNew)
          report(`${id} rejects writes: ${describeTakeover(takeover)}`, { level: "error", node: id });
      });
      this.marked.set(id, mark);
    };
    await runTaskOnNodesConcurrently(
      nodes.map(({ node }) => node),
      work,
    );
  }

  private async checkOnce(snapshot: Snapshot): Promise<Takeover | null> {
    const { topology } = this.ctx;
    if (this.hasChecked || !isArchivingCluster(topology, snapshot)) return null;
    this.hasChecked = true; // the archiver repeats a check that fails
    if (!(await isInterrupted(this.ctx, snapshot))) return null;
    return recordTakeoverCheck(this.ctx, await openBackupStore(this.ctx, null, topology.baseDir), true);
  }
}
