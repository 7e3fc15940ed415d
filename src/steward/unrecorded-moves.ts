import type { Snapshot } from "../cluster/snapshot.ts";
import { wantedByNode } from "../cluster/view.ts";
import { SWITCHOVER } from "../operations/actions/switchover/switchover-record.ts";
import type { ClusterStore } from "../runtimes/cluster-store.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import type { NodeId } from "../topology/model.ts";

/** Stopping the master by name is a request for the failover, which nobody need be told of. */
export function onRequest(
  { kind, from }: Pick<HistoryEvent, "kind" | "from">,
  seen: Snapshot | null,
): Pick<HistoryEvent, "onRequest"> {
  if (kind !== "failover" || from == null || seen === null) return {};
  return wantedByNode(seen)?.get(from) === false ? { onRequest: true } : {};
}

/** A move that stands in the history, or is about to, with its config epoch. */
interface Told {
  promoted: NodeId;
  epoch: number;
}

/** Finds the moves of the master that nobody else writes down, so that each stands in the history once. */
export class UnrecordedMoves {
  /** A failover that we have told of already. */
  private told: Told | null = null;
  /** The node that the master has left, while a switchover is at work that may have moved it. */
  private left: NodeId | null = null;

  constructor(private readonly store: ClusterStore) {}

  /** The move to this node is told of by somebody else of us. */
  tell(promoted: NodeId, epoch: number): void {
    this.told = { promoted, epoch };
  }

  /** The move that a look shows and that is to be told of; null for none. `last` was master before. */
  async notice(
    last: NodeId | null,
    { master, epoch, operation }: Snapshot,
  ): Promise<{ from: NodeId; to: NodeId } | null> {
    const from = this.left ?? last;
    const to = master?.node ?? null;
    if (from === null || to === null) return null;
    this.left = null;
    if (from === to) return null;
    // A later failover may go the same way as one that was told of, and is another one.
    const isThis = (told: Told) => told.promoted === to && (epoch === null || epoch <= told.epoch);
    const owner = await this.ownerOfMove(from, isThis, operation !== null);
    if (owner === "open") this.left = from;
    if (owner !== "nobody's") return null;
    if (this.told === null || !isThis(this.told)) return { from, to };
    this.told = null;
    return null;
  }

  /**
   * A switchover writes its own event once all Sentinels were told, and we hear of the move from the first. It may still
   * fail in between: then nobody else tells.
   */
  private async ownerOfMove(
    from: NodeId,
    isThis: (told: Told) => boolean,
    atWork: boolean,
  ): Promise<"switchover's" | "open" | "nobody's"> {
    const record = await this.store.read(SWITCHOVER);
    if (record?.from !== from) return "nobody's";
    if (record.moved !== null) return isThis(record.moved) ? "switchover's" : "nobody's";
    return atWork && record.state === "running" && record.asked !== null ? "open" : "nobody's";
  }
}
