import { advise, joinAdvice, vedette, type Advice } from "../../base/remedy.ts";
import type { NodeId } from "../../config/topology.ts";
import type { FileSizes } from "../../runtimes/interface/node-data.ts";
import type { PreviousData, RestoreRecord } from "../../state/restore-record.ts";

/** The node whose copy of the previous data a rollback loads. */
export interface RollbackSource {
  node: NodeId;
  /** True if the node was the running master, or in sync with it, when the restore stopped the cluster. */
  isCurrent: boolean;
  /** The nodes that had data, and still have all of it. */
  intactNodes: NodeId[];
}

/** The reason why a rollback cannot choose a copy, with one line of evidence for each node. */
export interface RollbackRefusal {
  reason: string;
  evidence: string[];
  next: Advice;
}

/**
 * Chooses the copy that a rollback loads: that of the previous master, or else that of a replica that was in sync
 * with it. A copy counts only if it has every recorded file, with the recorded size.
 *
 * @param found the files that each data node of the topology still has of its previous data
 * @param requested the node that the operator chose, whose copy may lack writes, or null
 */
export function chooseRollbackSource(
  record: Pick<RestoreRecord, "phase" | "previousMaster"> & { previousData: PreviousData },
  found: Record<NodeId, FileSizes>,
  requested: NodeId | null,
): RollbackSource | RollbackRefusal {
  const { currentNodes, files } = record.previousData;
  const nodes = Object.keys(found);
  const findDefect = (id: NodeId) => findCopyDefect(files[id] ?? {}, found[id] ?? {});
  const intactNodes = listIntactNodes(record.previousData, found);
  const trusted = currentNodes.length > 0 ? currentNodes : [record.previousMaster];
  const node = (requested === null ? trusted : [requested]).find(
    (id) => id !== null && intactNodes.includes(id),
  );
  if (node != null) return { node, isCurrent: currentNodes.includes(node), intactNodes };

  const describeIntactCopy = (id: NodeId) =>
    currentNodes.includes(id) ? "has a complete copy" : "has a copy that may lack recent writes";
  const evidence = nodes.map((id) => `${id}: ${findDefect(id) ?? describeIntactCopy(id)}`);
  if (intactNodes.length === 0) {
    const next =
      record.phase === "done"
        ? advise`run ${vedette`restore --commit`} to keep the restored data; you can then restore another backup`
        : advise`run ${vedette`restore --resume`}; if that is refused too, run ${vedette`restore --commit --force`}, and then restore a backup`;
    return { reason: "no node has a complete copy of the previous data", evidence, next };
  }
  const commands = intactNodes.map((id) => vedette`restore --rollback --node ${id}`);
  return {
    reason:
      requested === null
        ? "no remaining copy is known to have all of the previous data"
        : `${requested} has no complete copy of the previous data`,
    evidence,
    next: advise`run ${joinAdvice(commands, " or ")} to load that node's copy`,
  };
}

/** Lists the nodes that had data before the restore, and whose `found` files still include all of it. */
export function listIntactNodes({ files }: PreviousData, found: Record<NodeId, FileSizes>): NodeId[] {
  return Object.keys(found).filter((id) => findCopyDefect(files[id] ?? {}, found[id] ?? {}) === null);
}

function findCopyDefect(recorded: FileSizes, found: FileSizes): string | null {
  if (Object.keys(recorded).length === 0) return "had no data files before the restore";
  if (Object.keys(found).length === 0) return "its copy is missing";
  const [path, bytes] = Object.entries(recorded).find(([each, size]) => found[each] !== size) ?? [];
  if (path === undefined) return null;
  return path in found ? `${path} has ${found[path]} bytes instead of ${bytes}` : `${path} is missing`;
}
