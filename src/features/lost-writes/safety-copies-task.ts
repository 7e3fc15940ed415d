import { isDeepStrictEqual } from "node:util";
import { assessSafetyCopy, type AssessedSafetyCopy } from "../../cluster/safety-copy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import { appendHistory, type Context } from "../../engine/context.ts";
import {
  deleteSafetyCopy,
  forgetDroppedCopy,
  listDroppedCopies,
  listSafetyCopies,
} from "../../engine/safety-copies.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { readFailoverLog } from "../../state/failover-log.ts";
import { SAFETY_COPIES_RECORD } from "../../state/state-records.ts";
import { recordIncident } from "../../state/incident-record.ts";
import { toCopyIncident } from "./copy-incident.ts";

/** How long after a change in replication to look for new copies, in ms. It covers the wait for a lost-writes answer. */
const SETTLE_MS = 30_000;
/** How often to list the copies during that time, and otherwise, in ms. Listing runs commands in each container. */
const INTERVAL_MS = { active: 3_000, idle: 10 * 60_000 };

/**
 * A supervisor task that deletes expired safety copies, and records an incident for each one that needs a review. Its record
 * of the copies permits no deletion, so it may be missing or outdated.
 */
export class SafetyCopiesTask implements SupervisorTask {
  readonly name = "safety-copies";
  readonly timeoutMs = 120_000;
  private replication = { key: "", changedAt: 0 };
  private listedAt = -Infinity;

  constructor(private readonly ctx: Context) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { nodes, operation, observedAt, safetyCopies, incidents } = snapshot;
    if (operation !== null) return;
    const states = nodes.map(({ runId, replId, link, persistence }) => [
      runId,
      replId,
      link,
      persistence?.firstAofPending,
    ]);
    const key = JSON.stringify([states, incidents?.length]);
    if (key !== this.replication.key || observedAt < this.replication.changedAt)
      this.replication = { key, changedAt: observedAt };
    const isActive = this.listedAt < this.replication.changedAt + SETTLE_MS;
    const recorded = safetyCopies ?? [];
    const pace = isActive ? "active" : "idle";
    if (Math.abs(observedAt - this.listedAt) < INTERVAL_MS[pace]) return;
    const copies: AssessedSafetyCopy[] = [];
    const errors: unknown[] = [];
    for (const { node, state } of nodes) {
      const found =
        state === "up"
          ? await this.reviewNode(node, snapshot).catch((error: unknown) => void errors.push(error))
          : null;
      copies.push(...(found ?? recorded.filter((each) => each.node === node)));
    }
    if (!isDeepStrictEqual(copies, recorded))
      await this.ctx.runtime.store.write(SAFETY_COPIES_RECORD, copies.length === 0 ? null : copies);
    this.listedAt = observedAt;
    if (errors.length > 0) throw errors[0];
  }

  /** Deletes the expired copies of a node, and returns the others. Records each deletion that may have lost writes. */
  private async reviewNode(node: NodeId, snapshot: Snapshot): Promise<AssessedSafetyCopy[]> {
    const { observedAt: now, epoch, incidents } = snapshot;
    const { runtime, topology } = this.ctx;
    const record = (cause: string) =>
      appendHistory(this.ctx, { kind: "safety-copy-deleted", node, cause, by: "supervisor" });
    for (const dropped of await listDroppedCopies(runtime.data, node)) {
      await record(`the node deleted ${dropped.id} early, to limit the disk space of its safety copies`);
      await forgetDroppedCopy(runtime.data, dropped);
    }
    const stored = await listSafetyCopies(runtime.data, node);
    const failovers = stored.length === 0 ? [] : await readFailoverLog(runtime.store);
    const copies = stored.map((copy) => assessSafetyCopy(copy, failovers, topology.lostWrites.keepMs));
    for (const copy of copies) {
      const incident = toCopyIncident(copy, failovers);
      // The copy's incident keeps its ID when a failover entry appears or closes.
      const id = incidents?.find(({ safetyCopy }) => safetyCopy === copy.id)?.id ?? incident?.id;
      if (incident === null || id === undefined) continue;
      const kind = incident.kind === "lost-writes" ? "lost-writes" : "lost-writes-unknown";
      await recordIncident(runtime.store, { ...incident, id }, { kind, epoch, by: "supervisor" });
    }
    for (const copy of copies.filter(({ expiresAt }) => expiresAt <= now)) {
      if (copy.evidence !== null) await record(`${copy.id} has expired`);
      await deleteSafetyCopy(runtime, copy);
    }
    return copies.filter(({ expiresAt }) => expiresAt > now);
  }
}
