import type { KeptFiles } from "../../../cluster/maintenance-status.ts";
import { compareKeptFiles, type Comparison, type KeptSet, type ServedFiles } from "./compare-files.ts";
import type { HistoryOrigin, PromotionOrigin } from "./history-origins.ts";

type Origins = ReadonlyMap<string, HistoryOrigin>;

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
  origins: Origins,
): KeptSetDecision {
  if (kept === null) return { verdict: "unknown", master: null };
  if (isContainedInHistory(kept, masterId, origins)) return "delete";
  for (const origin of origins.values())
    if (origin.kind === "files" && origin.files !== null && compareWithStart(kept, origin.files) === "newer")
      return { verdict: "newer", master: origin.files.node };
  return { verdict: "unknown", master: null };
}

function isContainedInHistory(kept: KeptSet, masterId: string, origins: Origins): boolean {
  const ancestors = listAncestors(masterId, origins);
  // The node may have followed another master since its last record.
  const recordedId = kept.position === null || ancestors.has(kept.position.replId) ? kept.historyId : null;
  for (const id of ancestors) {
    if (id === recordedId || id === kept.position?.replId) return true;
    const origin = origins.get(id);
    if (origin === undefined) return false;
    const comparison = compareWithOrigin(kept, origin, origins);
    if (comparison !== "not-newer") return comparison === "contained";
  }
  return false;
}

/** Returns a replication ID, followed by those that it descends from. A cycle in damaged records ends the list. */
function listAncestors(lastId: string, origins: Origins): Set<string> {
  const ids = new Set([lastId]);
  for (const id of ids) ids.add(origins.get(id)?.previousId ?? id);
  return ids;
}

function compareWithOrigin(kept: KeptSet, origin: HistoryOrigin, origins: Origins): Comparison {
  switch (origin.kind) {
    case "files":
      return origin.files === null ? "unknown" : compareWithStart(kept, origin.files);
    case "promotion":
      return compareWithPromotion(kept, origin, origins);
    case "rename":
      return "not-newer";
  }
}

function compareWithStart(kept: KeptSet, master: ServedFiles): Comparison {
  // A master that stops cleanly persists everything that it has sent to its replicas.
  if (kept.cleanStopRole === "replica" && master.cleanStopRole === "master" && master.isCurrent)
    return "not-newer";
  return compareKeptFiles(kept, master);
}

/**
 * A promoted replica has all the data with which a master last started from its files, but may lack any write since. It
 * even takes a new master's ID before it has caught up (slaveTryPartialResynchronization in the Redis source). Files from
 * after that start therefore need an offset, and every promotion must have reached it.
 */
function compareWithPromotion(kept: KeptSet, promotion: PromotionOrigin, origins: Origins): Comparison {
  const { startedAt, idsSince } = findLastStart(promotion.previousId, origins);
  // A master's offset also grows without writes, so a higher one does not prove a loss.
  if (kept.position !== null && idsSince.includes(kept.position.replId))
    return kept.position.offset < promotion.firstOffset ? "not-newer" : "unknown";
  // `vedette lost-writes` has its own links to a replaced master's AOF, and looks there for the unreplicated writes.
  if (kept.isPreserved) return "not-newer";
  if (startedAt === null || idsSince.some((id) => id === kept.historyId)) return "unknown";
  return kept.lastWriteAt < startedAt ? "not-newer" : "unknown";
}

/**
 * Follows a replication ID back to the last time that a master started from its files. Returns that time (Unix ms; null if
 * unknown) and the IDs on the way.
 */
function findLastStart(lastId: string, origins: Origins): { startedAt: number | null; idsSince: string[] } {
  const idsSince: string[] = [];
  for (const id of listAncestors(lastId, origins)) {
    idsSince.push(id);
    const origin = origins.get(id);
    if (origin?.kind === "files") return { startedAt: origin.files?.startedAt ?? null, idsSince };
  }
  return { startedAt: null, idsSince };
}
