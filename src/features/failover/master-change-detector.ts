import type { Snapshot } from "../../cluster/snapshot.ts";
import { getDesiredRunStates } from "../../cluster/cluster-view.ts";
import { SWITCHOVER_RECORD } from "../../state/switchover-record.ts";
import type { ClusterStore } from "../../state/cluster-store.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { NodeId } from "../../config/topology.ts";
import { nullIfDamaged } from "../../engine/damaged-records.ts";

/**
 * Returns `{ onRequest: true }` for a failover whose old master was stopped on request. Such a failover is
 * intentional and needs no alert.
 */
export function getRequestedFailoverFlag(
  { kind, from }: Pick<HistoryEvent, "kind" | "from">,
  snapshot: Snapshot | null,
): Pick<HistoryEvent, "onRequest"> {
  if (kind !== "failover" || from == null || snapshot === null) return {};
  return getDesiredRunStates(snapshot)?.get(from) === false ? { onRequest: true } : {};
}

/** A master change that is or will shortly be in the history, with its config epoch. */
interface RecordedChange {
  promoted: NodeId;
  epoch: number;
}

/**
 * Detects master changes that no other component records, so that each appears in the history exactly once.
 */
export class MasterChangeDetector {
  /** Recorded failovers that no snapshot has shown yet, oldest first. A snapshot can arrive after the next one. */
  private readonly recorded: RecordedChange[] = [];
  /** The previous master, kept while a running switchover may be responsible for the change. */
  private pendingFrom: NodeId | null = null;

  constructor(private readonly store: ClusterStore) {}

  /** Marks a promotion as recorded by another part of the supervisor. */
  markRecorded(promoted: NodeId, epoch: number): void {
    this.recorded.push({ promoted, epoch });
  }

  /**
   * Returns the master change that a snapshot shows if it still needs to be recorded; otherwise null.
   * @param last the previous master
   */
  async detect(
    last: NodeId | null,
    { master, epoch, operation }: Snapshot,
  ): Promise<{ from: NodeId; to: NodeId } | null> {
    const from = this.pendingFrom ?? last;
    const to = master?.node ?? null;
    if (from === null || to === null) return null;
    this.pendingFrom = null;
    if (from === to) return null;
    // Compare epochs too, because a later failover may promote the same node as a recorded one.
    const isSameChange = (change: RecordedChange) =>
      change.promoted === to && (epoch === null || epoch <= change.epoch);
    const owner = await this.getChangeOwner(from, isSameChange, operation !== null);
    if (owner === "open") this.pendingFrom = from;
    if (owner !== "unrelated") return null;
    const index = this.recorded.findIndex(isSameChange);
    if (index === -1) return { from, to };
    this.recorded.splice(0, index + 1);
    return null;
  }

  /**
   * Determines whether a switchover is responsible for recording a master change.
   *
   * A switchover records its event after all Sentinels have the new master, but the supervisor sees the
   * change at the first one. If the switchover fails in between, the supervisor must record the change.
   */
  private async getChangeOwner(
    from: NodeId,
    isSameChange: (change: RecordedChange) => boolean,
    isOperationRunning: boolean,
  ): Promise<"switchover" | "open" | "unrelated"> {
    const record = await this.store.read(SWITCHOVER_RECORD).catch(nullIfDamaged);
    if (record?.from !== from) return "unrelated";
    if (record.moved !== null) return isSameChange(record.moved) ? "switchover" : "unrelated";
    return isOperationRunning && record.state === "running" && record.requestedSentinel !== null
      ? "open"
      : "unrelated";
  }
}
