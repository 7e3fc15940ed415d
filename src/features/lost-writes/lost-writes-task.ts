import type { RedisStatus, Snapshot } from "../../cluster/snapshot.ts";
import type { Context } from "../../engine/context.ts";
import { findMasterPowerCuts } from "./power-cuts.ts";
import { findUnreplicatedTails } from "./unreplicated-tail.ts";
import { readDivergencePoints } from "../../state/lost-writes-store.ts";
import type { NodeId } from "../../config/topology.ts";
import { runDetachedCliCommand } from "../../engine/cli-subprocess.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { SupervisableRuntime } from "../../runtimes/runtime.ts";

/**
 * How long to wait for the divergence point to be recorded, and the delay before a retry after a failure, in
 * ms.
 */
const WAIT_TIMEOUT_MS = 30_000;
/**
 * How long to keep checking a node after its role changes, in ms. Its files may still be moving, the
 * divergence point may not be recorded yet, and on a busy host the command may not have reached any node.
 */
const ROLE_SETTLE_MS = 20_000;

/**
 * A supervisor task that runs `vedette lost-writes` to extract an old master's unreplicated writes once that
 * node is a replica. Uses a separate process, because there may be gigabytes to read and the supervisor must
 * stay ready for the next failover.
 */
export class LostWritesExtractionTask implements SupervisorTask {
  readonly name = "lost-writes-extraction";
  readonly timeoutMs = 3_600_000;
  /**
   * For each node: its role and run ID, when they last changed, and whether all of its saved files have been
   * processed.
   */
  private readonly nodeStates = new Map<NodeId, { key: string; since: number; isDone: boolean }>();
  private waitingSince: number | null = null;
  private nextAttemptAt = 0;

  constructor(
    private readonly ctx: Context,
    private readonly runtime: SupervisableRuntime,
    private readonly runCommand: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    if (snapshot.observedAt < this.nextAttemptAt) return;
    const pending = snapshot.nodes.flatMap((status) => this.trackPendingNode(status, snapshot.observedAt));
    if (pending.length === 0) return;
    try {
      const isComplete = await this.collect(snapshot);
      for (const state of pending)
        state.isDone = isComplete && snapshot.observedAt - state.since >= ROLE_SETTLE_MS;
    } catch (error) {
      this.nextAttemptAt = snapshot.observedAt + WAIT_TIMEOUT_MS;
      throw error;
    }
  }

  private trackPendingNode(
    { node, role, link, runId }: RedisStatus,
    now: number,
  ): { since: number; isDone: boolean }[] {
    if (role !== "master" && (role !== "replica" || link !== "up")) return [];
    const key = `${role} ${runId}`;
    const previous = this.nodeStates.get(node);
    const state = previous?.key === key ? previous : { key, since: now, isDone: false };
    this.nodeStates.set(node, state);
    return state.isDone ? [] : [state];
  }

  /**
   * Returns true if the divergence point for the current master is recorded, or if the wait for it has timed
   * out.
   */
  private async isDivergenceRecorded({ master, epoch, observedAt }: Snapshot): Promise<boolean> {
    const last = (await readDivergencePoints(this.runtime.store)).at(-1);
    if (last === undefined ? epoch === 0 : last.to === master?.node) {
      this.waitingSince = null;
      return true;
    }
    this.waitingSince ??= observedAt;
    return observedAt - this.waitingSince > WAIT_TIMEOUT_MS;
  }

  /**
   * Runs `vedette lost-writes` if any node has an unreplicated tail or lost power as master. Returns true if there
   * was nothing to process.
   */
  private async collect(snapshot: Snapshot): Promise<boolean> {
    if ((await findMasterPowerCuts(this.ctx, snapshot)).length === 0) {
      if (!(await this.isDivergenceRecorded(snapshot))) return false;
      if ((await findUnreplicatedTails(this.ctx, snapshot)).length === 0) return true;
    }
    const logFile = `${this.runtime.paths.logs}/lost-writes.log`;
    const failure = await this.runCommand(this.ctx.topology, logFile, "lost-writes");
    if (failure !== null) throw new Error(failure);
    return false;
  }
}
