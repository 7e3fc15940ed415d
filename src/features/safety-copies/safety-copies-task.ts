import { isDeepStrictEqual } from "node:util";
import type { AssessedSafetyCopy } from "../../cluster/recovery/safety-copy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import { appendHistory, type Context } from "../../engine/context.ts";
import { deleteSafetyCopy, forgetDroppedCopy, listDroppedCopies } from "../../data/copies/stored-copies.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { SAFETY_COPIES_RECORD } from "../../state/state-records.ts";

/** How long after a change in replication to look for new copies, in ms. It covers the wait for a lost-writes answer. */
const SETTLE_MS = 30_000;
/** How often to list the copies during that time, and otherwise, in ms. Listing runs commands in each container. */
const INTERVAL_MS = { active: 3_000, idle: 10 * 60_000 };

/** Lists the safety copies, and records the verdicts that name them and so extend their retention. */
type CopyReviewer = (
  ctx: Context,
  snapshot: Snapshot,
  by: string,
) => Promise<{ copies: AssessedSafetyCopy[]; errors: unknown[] }>;

/** A supervisor task that deletes expired safety copies. Its record of the copies permits no deletion, so it may be missing or outdated. */
export class SafetyCopiesTask implements SupervisorTask {
  readonly name = "safety-copies";
  readonly timeoutMs = 120_000;
  private replication = { key: "", changedAt: 0 };
  private listedAt = -Infinity;

  constructor(
    private readonly ctx: Context,
    private readonly review: CopyReviewer,
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { nodes, epoch, operation, observedAt, safetyCopies, incidents } = snapshot;
    if (operation !== null) return;
    const states = nodes.map(({ runId, replId, link, persistence }) => [
      runId,
      replId,
      link,
      persistence?.firstAofPending,
    ]);
    const key = JSON.stringify([states, epoch, incidents?.length]);
    if (key !== this.replication.key || observedAt < this.replication.changedAt)
      this.replication = { key, changedAt: observedAt };
    const isActive = this.listedAt < this.replication.changedAt + SETTLE_MS;
    const pace = isActive ? "active" : "idle";
    if (Math.abs(observedAt - this.listedAt) < INTERVAL_MS[pace]) return;
    const { copies, errors } = await this.review(this.ctx, snapshot, "supervisor");
    for (const { node } of nodes.filter(({ state }) => state === "up"))
      await this.cleanUpNode(node, copies, observedAt).catch((error: unknown) => errors.push(error));
    const remaining = copies.filter(
      ({ node, expiresAt }) =>
        expiresAt > observedAt || nodes.some((each) => each.node === node && each.state !== "up"),
    );
    if (!isDeepStrictEqual(remaining, safetyCopies ?? []))
      await this.ctx.runtime.store.write(SAFETY_COPIES_RECORD, remaining.length === 0 ? null : remaining);
    this.listedAt = observedAt;
    if (errors.length > 0) throw errors[0];
  }

  /** Deletes the expired copies of a node. Records each deletion that may have lost writes. */
  private async cleanUpNode(node: NodeId, copies: readonly AssessedSafetyCopy[], now: number): Promise<void> {
    const { runtime } = this.ctx;
    const record = (cause: string) =>
      appendHistory(this.ctx, { kind: "safety-copy-deleted", node, cause, by: "supervisor" });
    for (const dropped of await listDroppedCopies(runtime.data, node)) {
      await record(`the node deleted ${dropped.id} early, to limit the disk space of its safety copies`);
      await forgetDroppedCopy(runtime.data, dropped);
    }
    for (const copy of copies.filter((each) => each.node === node && each.expiresAt <= now)) {
      if (copy.evidence !== null) await record(`${copy.id} has expired`);
      await deleteSafetyCopy(runtime, copy);
    }
  }
}
