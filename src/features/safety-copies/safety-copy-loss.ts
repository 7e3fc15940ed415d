import type { NodeId } from "../../config/topology.ts";
import { findCopyIds } from "../../data/copies/stored-copies.ts";
import type { NodeDataFileManager } from "../../runtimes/interface/node-data.ts";

/**
 * Names the safety copies that are deleted together with a node's data, as an impact that the operator must confirm. Returns
 * an empty list if there are none. Reads the disk, because the supervisor records only the copies of running nodes.
 * @param stamps the data to be deleted: null for the current data, or the stamp of data that was set aside
 */
export async function listSafetyCopyLosses(
  data: Pick<NodeDataFileManager, "listFileSizes">,
  node: NodeId,
  stamps: readonly (number | null)[],
): Promise<string[]> {
  const ids: string[] = [];
  for (const stamp of stamps)
    ids.push(...findCopyIds(node, Object.keys(await data.listFileSizes(node, stamp))));
  if (ids.length === 0) return [];
  return [
    `this deletes the safety copies of ${node} (${[...new Set(ids)].join(" and ")}), which may be the last copy of some writes`,
  ];
}
