import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import { describeError } from "../errors.ts";
import type { Context } from "../operations/context.ts";
import { findUnreplicatedTails } from "../operations/lost-writes/remains.ts";
import { readDivergencePoints } from "../runtimes/lost-writes.ts";
import type { NodeId } from "../topology/model.ts";
import type { ManagedRuntime } from "./open-runtime.ts";
import { runDetachedCliCommand } from "./steward-child.ts";
import { ErrorDeduplicator } from "../steward/chore.ts";

/** For so long it is waited for that somebody notes where the histories part, and after a failure: ms. */
const WAIT_TIMEOUT_MS = 30_000;
/**
 * After a node has changed its role its files may still be on their way aside, nobody may know yet where its last writes begin, and on a
 * busy machine a command may have seen no node that it could ask: ms.
 */
const ROLE_SETTLE_MS = 20_000;

/**
 * Has what nodes have set aside of their last writes as master read once they follow: in a process of its own, for there may be
 * gigabytes, and the steward must be there for the next failover.
 */
export class LostWritesTask {
  private busy = false;
  /** The process and role of each node, since when it has them, and whether there is nothing left to be read of it. */
  private readonly nodeStates = new Map<NodeId, { key: string; since: number; isDone: boolean }>();
  private waitingSince: number | null = null;
  private nextAttemptAt = 0;
  private readonly failureLog = new ErrorDeduplicator((reason) =>
    this.log(`could not keep the writes that a failover dropped: ${reason}`),
  );

  constructor(
    private readonly ctx: Context,
    private readonly runtime: ManagedRuntime,
    private readonly log: (line: string) => void,
    private readonly run: typeof runDetachedCliCommand = runDetachedCliCommand,
  ) {}

  onObservation(snapshot: Snapshot): void {
    if (this.busy || snapshot.observedAt < this.nextAttemptAt) return;
    const pending = snapshot.nodes.flatMap((status) => this.trackPendingNode(status, snapshot.observedAt));
    if (pending.length === 0) return;
    this.busy = true;
    this.collect(snapshot)
      .then((isComplete) => {
        for (const state of pending)
          state.isDone = isComplete && snapshot.observedAt - state.since >= ROLE_SETTLE_MS;
      })
      .catch((error: unknown) => {
        this.nextAttemptAt = snapshot.observedAt + WAIT_TIMEOUT_MS;
        this.failureLog.reportOnce(describeError(error));
      })
      .finally(() => (this.busy = false));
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

  /** Whether it is written down where the history of this master begins, or will not be any more. */
  private async isDivergenceRecorded({ master, epoch, observedAt }: Snapshot): Promise<boolean> {
    const last = (await readDivergencePoints(this.runtime.store)).at(-1);
    if (last === undefined ? epoch === 0 : last.to === master?.node) {
      this.waitingSince = null;
      return true;
    }
    this.waitingSince ??= observedAt;
    return observedAt - this.waitingSince > WAIT_TIMEOUT_MS;
  }

  /** Whether there was nothing to be read. */
  private async collect(snapshot: Snapshot): Promise<boolean> {
    if (!(await this.isDivergenceRecorded(snapshot))) return false;
    if ((await findUnreplicatedTails(this.ctx, snapshot)).length === 0) return true;
    const logFile = `${this.runtime.paths.logs}/lost-writes.log`;
    const failure = await this.run(this.ctx.topology, logFile, "lost-writes");
    if (failure !== null) throw new Error(failure);
    this.failureLog.reset();
    return false;
  }
}
