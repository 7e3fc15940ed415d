import type { KeyCountBaseline } from "../../cluster/status/maintenance-status.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { NodeId } from "../../config/topology.ts";
import { queryNode, type Context } from "../../engine/context.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import { getKeyspaceInfo, getLastingKeyCounts, parseInfo } from "../../redis/info.ts";
import { parseFlushCounts } from "./flush-counts.ts";
import { FlushWatcher } from "./flush-watcher.ts";
import { recordMassDeletion, updateKeyBaseline } from "./key-baseline.ts";
import {
  detectMassDeletion,
  detectWatchedDrop,
  listReportedDatabases,
  SAMPLE_WINDOW_MS,
  withoutDatabases,
  type FlushCounts,
  type KeyCountSample,
  type MassDeletion,
} from "./mass-deletion-decision.ts";

/** The flushes that a server process has executed since its start. */
interface CountedFlushes {
  runId: string | null;
  flushes: FlushCounts;
}

/**
 * A supervisor task that records a mass deletion as an incident. New keys could hide it by the time of the next backup,
 * and the last backup that has the lost keys would then be pruned.
 */
export class KeyCountDropMonitor implements SupervisorTask {
  readonly name = "key-count-drop";
  readonly timeoutMs = 30_000;
  /**
   * A deletion that was seen once, and the times in its key count record. It must be seen twice, because a Vedette command
   * that deletes keys on purpose updates the record a moment later.
   */
  private suspected: { deletion: MassDeletion; baselineTime: number; dropTime: number | undefined } | null =
    null;
  private samples: KeyCountSample[] = [];
  private counted: CountedFlushes | null = null;
  private readonly flushWatcher: FlushWatcher;

  /**
   * @param pinBackups pins the backups of the open incidents in the store at that location
   * @param readInfo returns the key counts and the command counts of one moment
   */
  constructor(
    private readonly ctx: Context,
    private readonly pinBackups: (location: string) => Promise<void>,
    private readonly readInfo = (node: NodeId) =>
      queryNode(
        { ...ctx, ...(ctx.pool && { connections: ctx.pool }) },
        node,
        "INFO",
        "keyspace",
        "commandstats",
      ),
  ) {
    this.flushWatcher = new FlushWatcher(ctx, pinBackups);
  }

  async run(snapshot: Snapshot): Promise<void> {
    const { keyBaseline: baseline, master, nodes } = snapshot;
    const status = nodes.find(({ node, state }) => node === master?.node && state === "up");
    if (baseline?.id == null) [this.samples, this.suspected] = [[], null];
    if (status === undefined || (baseline?.id == null && this.ctx.topology.backup.schedule === null)) return;
    const now = await this.takeSample(status);
    if (now === null) return;
    const { cacheDatabases } = this.ctx.topology.backup;
    const shown =
      baseline?.id == null ? null : detectMassDeletion(baseline, this.samples, now, cacheDatabases);
    if (baseline?.id == null) this.counted = now.counted;
    else await this.compareWithBackup(baseline, now, snapshot);
    await this.flushWatcher.observe(now, snapshot, shown?.databases ?? []);
  }

  private async compareWithBackup(
    baseline: KeyCountBaseline,
    now: KeyCountSample & { node: NodeId; counted: CountedFlushes },
    { operation }: Snapshot,
  ): Promise<void> {
    const { cacheDatabases } = this.ctx.topology.backup;
    const dropped = detectWatchedDrop(baseline, now, cacheDatabases)?.databases ?? [];
    const { suspected } = this;
    const { drop, drained = [] } = baseline;
    const reported = listReportedDatabases(baseline);
    // A backup may have reported the suspected deletion first.
    const isConfirmed =
      suspected?.baselineTime === baseline.time &&
      suspected.dropTime === drop?.time &&
      suspected.deletion.databases.some((db) => dropped.includes(db));
    if (isConfirmed) {
      if (operation !== null) return;
      const { deletion } = suspected;
      await recordMassDeletion(this.ctx, baseline, deletion, {
        time: now.time,
        node: now.node,
        by: "supervisor",
      });
      // The other counts stay, so that a deletion in another database is found afterward.
      this.forgetCounts(deletion.databases, now.time);
      this.suspected = null;
      return this.pinBackups(baseline.location);
    }
    if (drop !== null) this.forgetCounts(reported, drop.time);
    const deletion = detectMassDeletion(baseline, this.samples, now, cacheDatabases);
    this.suspected = deletion && { deletion, baselineTime: baseline.time, dropTime: drop?.time };
    this.samples = [...this.samples.filter(({ time }) => Math.abs(now.time - time) <= SAMPLE_WINDOW_MS), now];
    this.counted = now.counted;
    const explained = [...drained, ...reported, ...(deletion?.databases ?? [])];
    const newlyDrained = dropped.filter((db) => !explained.includes(db));
    if (newlyDrained.length > 0)
      await updateKeyBaseline(this.ctx, baseline, { drained: [...drained, ...newlyDrained] });
    // Once the keys are back, a backup or a restarted supervisor must report their next deletion.
    const missing = reported.filter((db) => dropped.includes(db));
    if (drop !== null && missing.length < reported.length)
      await updateKeyBaseline(this.ctx, baseline, { drop: { ...drop, databases: missing } });
  }

  private forgetCounts(databases: readonly string[], before: number): void {
    this.samples = this.samples.map((each) =>
      each.time < before ? withoutDatabases(each, databases) : each,
    );
  }

  /** Returns null if the master does not respond, which the findings report. */
  private async takeSample({ node, runId }: { node: NodeId; runId: string | null }) {
    const time = this.ctx.clock.now();
    const reply = await this.readInfo(node).catch(() => null);
    if (typeof reply !== "string") return null;
    const info = parseInfo(reply);
    const total = parseFlushCounts(info);
    const before = this.counted?.runId === runId ? this.counted.flushes : { all: 0, database: 0 };
    // CONFIG RESETSTAT sets the counts back.
    const countNew = (kind: keyof FlushCounts) =>
      total[kind] - (total[kind] < before[kind] ? 0 : before[kind]);
    const flushes = { all: countNew("all"), database: countNew("database") };
    const [keys, lasting] = [getKeyspaceInfo(info), getLastingKeyCounts(info)];
    return { time, node, runId, keys, lasting, flushes, counted: { runId, flushes: total } };
  }
}
