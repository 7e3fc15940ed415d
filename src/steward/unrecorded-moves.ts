import type { Snapshot } from "../cluster/snapshot.ts";
import { getDesiredRunStates } from "../cluster/view.ts";
import { SWITCHOVER_RECORD } from "../operations/actions/switchover/switchover-record.ts";
import type { ClusterStore } from "../runtimes/cluster-store.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import type { NodeId } from "../topology/model.ts";

/** Stopping the master by name is a request for the failover, which nobody need be told of. */
export function getRequestedFailoverFlag(
  { kind, from }: Pick<HistoryEvent, "kind" | "from">,
  snapshot: Snapshot | null,
): Pick<HistoryEvent, "onRequest"> {
  if (kind !== "failover" || from == null || snapshot === null) return {};
  return getDesiredRunStates(snapshot)?.get(from) === false ? { onRequest: true } : {};
}

/** A move that stands in the history, or is about to, with its config epoch. */
interface RecordedChange {
  promoted: NodeId;
  epoch: number;
}

/** Finds the moves of the master that nobody else writes down, so that each stands in the history once. */
export class MasterChangeDetector {
  /** A failover that we have told of already. */
  private recorded: RecordedChange | null = null;
  /** The node that the master has left, while a switchover is at work that may have moved it. */
  private pendingFrom: NodeId | null = null;

  constructor(private readonly store: ClusterStore) {}

  /** The move to this node is told of by somebody else of us. */
  markRecorded(promoted: NodeId, epoch: number): void {
    this.recorded = { promoted, epoch };
  }

  /** The move that a look shows and that is to be told of; null for none. `last` was master before. */
  async detect(
    last: NodeId | null,
    { master, epoch, operation }: Snapshot,
  ): Promise<{ from: NodeId; to: NodeId } | null> {
    const from = this.pendingFrom ?? last;
    const to = master?.node ?? null;
    if (from === null || to === null) return null;
    this.pendingFrom = null;
    if (from === to) return null;
    // A later failover may go the same way as one that was told of, and is another one.
    const isSameChange = (change: RecordedChange) =>
      change.promoted === to && (epoch === null || epoch <= change.epoch);
    const owner = await this.getChangeOwner(from, isSameChange, operation !== null);
    if (owner === "open") this.pendingFrom = from;
    if (owner !== "nobody's") return null;
    if (this.recorded === null || !isSameChange(this.recorded)) return { from, to };
    this.recorded = null;
    return null;
  }

  /**
   * A switchover writes its own event once all Sentinels were told, and we hear of the move from the first. It may still
   * fail in between: then nobody else tells.
   */
  private async getChangeOwner(
    from: NodeId,
    isSameChange: (change: RecordedChange) => boolean,
    isOperationRunning: boolean,
  ): Promise<"switchover's" | "open" | "nobody's"> {
    const record = await this.store.read(SWITCHOVER_RECORD);
    if (record?.from !== from) return "nobody's";
    if (record.moved !== null) return isSameChange(record.moved) ? "switchover's" : "nobody's";
    return isOperationRunning && record.state === "running" && record.requestedSentinel !== null
      ? "open"
      : "nobody's";
  }
}
