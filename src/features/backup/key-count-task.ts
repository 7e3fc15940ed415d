import { detectMasterKeyCountDrop } from "../../cluster/key-count-drop.ts";
import type { KeyCountBaseline } from "../../cluster/maintenance-status.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { Topology } from "../../config/topology.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import { recordIncident } from "../../state/incident-record.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import { toDeletionIncident } from "./catalog/key-drop-decision.ts";

/**
 * A supervisor task that records a large drop in the key count as an incident. New keys could hide the drop by the time of
 * the next backup, and the last backup that has the lost keys would then be pruned.
 */
export class KeyCountDropMonitor implements SupervisorTask {
  readonly name = "key-count-drop";
  readonly timeoutMs = 30_000;
  /**
   * The time of the key count record for which a drop was seen once. A drop must be seen twice, because a
   * Vedette command that deletes keys on purpose updates the record a moment later.
   */
  private suspectedDrop: KeyCountBaseline["time"] | null = null;
  /** The last two observations in which the master had its keys (Unix ms). */
  private intactTimes: number[] = [];

  constructor(private readonly ctx: { topology: Topology; runtime: Pick<Runtime, "store"> }) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { keyBaseline, operation, master, nodes, observedAt } = snapshot;
    const drop = detectMasterKeyCountDrop(snapshot, this.ctx.topology.backup.cacheDatabases);
    const isCounted = nodes.some(
      ({ node, state, keys }) => node === master?.node && state === "up" && keys !== null,
    );
    if (drop === null && isCounted) this.intactTimes = [...this.intactTimes.slice(-1), observedAt];
    if (keyBaseline?.id == null || keyBaseline.drop !== null || drop === null || operation !== null) {
      this.suspectedDrop = null;
      return;
    }
    const isConfirmed = this.suspectedDrop === keyBaseline.time;
    this.suspectedDrop = keyBaseline.time;
    if (!isConfirmed) return;
    const { store } = this.ctx.runtime;
    // An observation's time can be later than the master's reply, so only the one before it is certain to precede the deletion.
    const intactAt = this.intactTimes.at(-2);
    const incident = toDeletionIncident(
      { id: keyBaseline.id, location: keyBaseline.location },
      drop,
      observedAt,
    );
    await recordIncident(
      store,
      { ...incident, node: master?.node ?? null, ...(intactAt !== undefined && { intactAt }) },
      { kind: "flush", by: "supervisor" },
    );
    await store.write(KEY_COUNT_BASELINE_RECORD, {
      ...keyBaseline,
      drop: { time: observedAt, keys: drop.actual },
    });
  }
}
