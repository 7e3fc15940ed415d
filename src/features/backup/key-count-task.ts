import { detectMasterKeyCountDrop } from "../../cluster/key-count-drop.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { KeyCountBaseline } from "../../cluster/maintenance-status.ts";
import { KEY_COUNT_BASELINE_RECORD } from "../../state/state-records.ts";
import type { Runtime } from "../../runtimes/runtime.ts";
import type { SupervisorTask } from "../../engine/supervisor-task.ts";

/**
 * A supervisor task that records a large drop in the key count. New keys could hide the drop by the time of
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

  constructor(private readonly runtime: Pick<Runtime, "store">) {}

  async run(snapshot: Snapshot): Promise<void> {
    const { keyBaseline, operation, master, observedAt } = snapshot;
    const drop = operation === null ? detectMasterKeyCountDrop(snapshot) : null;
    if (!keyBaseline || keyBaseline.drop !== null || drop === null) {
      this.suspectedDrop = null;
      return;
    }
    const isConfirmed = this.suspectedDrop === keyBaseline.time;
    this.suspectedDrop = keyBaseline.time;
    if (!isConfirmed) return;
    const cause = `the key count dropped to ${drop.actual}; ${drop.expected} keys were expected based on backup ${keyBaseline.id}`;
    const { store } = this.runtime;
    const nodeField = master?.node == null ? {} : { node: master.node };
    await store.write(KEY_COUNT_BASELINE_RECORD, {
      ...keyBaseline,
      drop: { time: observedAt, keys: drop.actual },
    });
    await store.appendEvent({ time: observedAt, kind: "flush", ...nodeField, cause, by: "supervisor" });
  }
}
