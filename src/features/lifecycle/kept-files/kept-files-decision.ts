import { LAST_WRITE_TOLERANCE_MS } from "../../../cluster/data-choice.ts";
import type { KeptFiles } from "../../../cluster/maintenance-status.ts";
import { compareKeptFiles, type Comparison, type KeptSet, type ServedFiles } from "./compare-files.ts";
import type { HistoryOrigin, PromotionOrigin } from "./history-origins.ts";

/** Why a set of kept files must stay, or `delete`. */
export type KeptSetDecision = Pick<KeptFiles, "verdict" | "master"> | "delete";

/**
 * Decides about a set of kept files. It is deleted only if the master's data descends from it, through starts and promotions
 * that are each shown to have lost none of its writes. A missing origin therefore keeps the set.
 *
 * @param kept null if the set's description is lost or damaged
 * @param masterId the replication ID that the master reports now
 * @param origins the origins that the running nodes have recorded, by replication ID
 */
export function decideAboutKeptSet(
  kept: KeptSet | null,
  masterId: string,
  origins: ReadonlyMap<string, HistoryOrigin>,
): KeptSetDecision {
  if (kept === null) return { verdict: "unknown", master: null };
  if (isContainedInHistory(kept, masterId, origins)) return "delete";
  for (const origin of origins.values())
    if (origin.kind === "files" && origin.files !== null && compareWithStart(kept, origin.files) === "newer")
      return { verdict: "newer", master: origin.files.node };
  return { verdict: "unknown", master: null };
}

function isContainedInHistory(
  kept: KeptSet,
  masterId: string,
  origins: ReadonlyMap<string, HistoryOrigin>,
): boolean {
  let id: string | null = masterId;
  // The limit ends a cycle in damaged records.
  for (let steps = 0; id !== null && steps <= origins.size; steps++) {
    if (id === kept.historyId) return true;
    const origin = origins.get(id);
    if (origin === undefined) return false;
    if (isUnrecordedContinuation(kept, origin, origins)) return true;
    const comparison = compareWithOrigin(kept, origin);
    if (comparison !== "not-newer") return comparison === "contained";
    id = origin.previousId;
  }
  return false;
}

function compareWithOrigin(kept: KeptSet, origin: HistoryOrigin): Comparison {
  switch (origin.kind) {
    case "files":
      return origin.files === null ? "unknown" : compareWithStart(kept, origin.files);
    case "promotion":
      return compareWithPromotion(kept, origin);
    case "rename":
      return "not-newer";
  }
}

/**
 * Returns true if a cleanly stopped replica was still writing after this start of a master, in a history that no node has
 * recorded. That happens if the cluster stops within seconds after the master has changed its replication ID.
 */
function isUnrecordedContinuation(
  kept: KeptSet,
  origin: HistoryOrigin,
  origins: ReadonlyMap<string, HistoryOrigin>,
): boolean {
  if (kept.cleanStopRole !== "replica" || origin.kind !== "files" || origin.files === null) return false;
  const isRecorded =
    kept.historyId !== null && (origins.has(kept.historyId) || kept.historyId === origin.previousId);
  return !isRecorded && kept.lastWriteAt >= origin.files.startedAt;
}

function compareWithStart(kept: KeptSet, master: ServedFiles): Comparison {
  // A master that stops cleanly persists everything that it has sent to its replicas.
  if (kept.cleanStopRole === "replica" && master.cleanStopRole === "master" && master.isCurrent)
    return "not-newer";
  return compareKeptFiles(kept, master);
}

function compareWithPromotion(kept: KeptSet, promotion: PromotionOrigin): Comparison {
  // A master's offset also grows without writes, so a higher one does not prove a loss.
  if (kept.position?.replId === promotion.previousId)
    return kept.position.offset < promotion.firstOffset ? "contained" : "unknown";
  // Its RDB file shows that it followed another history, even if it stopped before it had recorded that.
  if (kept.cleanStopRole === "replica" && kept.position !== null) return "not-newer";
  // `vedette lost-writes` has its own links to a replaced master's AOF, and looks there for the unreplicated writes.
  if (kept.isPreserved) return "not-newer";
  // A replica that receives data can still lag by any amount, so times say nothing about the history that it was following.
  if (kept.historyId === promotion.previousId) return "unknown";
  // It received nothing from a later history. The step that ended its own history is compared separately.
  if (kept.cleanStopRole === "replica" && kept.historyId !== null) return "not-newer";
  return kept.lastWriteAt <= promotion.receivedAt - LAST_WRITE_TOLERANCE_MS ? "not-newer" : "unknown";
}
