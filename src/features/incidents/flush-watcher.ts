import { createEmptyKeyCountBaseline } from "../../cluster/recovery/key-count-drop.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { getScheduledRunRecord, KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import { recordMassDeletion } from "./key-baseline.ts";
import { detectFlush, type KeyCountSample, type MassDeletion } from "./mass-deletion-decision.ts";

/** A sample of one server process, with the counts of the keys that have no TTL. */
interface MasterSample extends KeyCountSample {
  node: NodeId;
  runId: string | null;
  lasting: Record<string, number>;
}

/** Records the flushes that a comparison with the last backup cannot show, because the keys are newer than any backup. */
export class FlushWatcher {
  private previous: MasterSample | null = null;
  /** A flush that is recorded after a later sample, once `vedette flush-all` would have reset the baseline. */
  private pending: { deletion: MassDeletion; sample: MasterSample } | null = null;

  /** @param pinBackups pins the backups of the open incidents in the store at that location */
  constructor(
    private readonly ctx: Context,
    private readonly pinBackups: (location: string) => Promise<void>,
  ) {}

  /** @param shown the databases in which the comparison with the last backup shows a deletion */
  async observe(sample: MasterSample, { operation }: Snapshot, shown: readonly string[]): Promise<void> {
    const { schedule, cacheDatabases } = this.ctx.topology.backup;
    const { previous } = this;
    this.previous = sample;
    // The file declares a cache, or has turned the protection off.
    if (schedule === null) return;
    const flush = previous?.runId === sample.runId ? detectFlush(previous, sample, cacheDatabases) : null;
    const deletion = flush?.databases.some((db) => shown.includes(db)) ? null : flush;
    try {
      if (operation === null) await this.recordPending();
    } finally {
      this.pending ??= deletion && { deletion, sample };
    }
  }

  private async recordPending(): Promise<void> {
    if (this.pending === null) return;
    const { deletion, sample } = this.pending;
    const { store } = this.ctx.runtime;
    // A running backup may have the keys, and the incident must then name it.
    if ((await store.read(getScheduledRunRecord("backup")))?.running && (await store.isLocked("backup")))
      return;
    const baseline = await store.read(KEY_COUNT_BASELINE_RECORD);
    const intactAt = deletion.intactAt ?? 0;
    const isDeliberate = baseline?.id === null && baseline.time >= intactAt;
    const isReportedByBackup = (baseline?.drop?.time ?? 0) > sample.time;
    const source = deletion.databases.some((db) => baseline?.keys[db]) ? baseline : null;
    if (!isDeliberate && !isReportedByBackup)
      await recordMassDeletion(this.ctx, source ?? createEmptyKeyCountBaseline(0), deletion, {
        time: sample.time,
        node: sample.node,
        by: "supervisor",
      });
    this.pending = null;
    if (source !== null) await this.pinBackups(source.location);
  }
}
