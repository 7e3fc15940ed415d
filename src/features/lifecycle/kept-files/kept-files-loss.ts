import type { NodeId } from "../../../config/topology.ts";
import { getTaskHardLinkDir, type NodeDataFileManager } from "../../../runtimes/interface/node-data.ts";

/**
 * Names the kept files that are deleted together with a node's data, as an impact that the operator must confirm. Returns
 * an empty list if there are none. Reads the disk, because the supervisor records only the sets of running nodes.
 * @param stamps the data to be deleted: null for the current data, or the stamp of data that was set aside
 */
export async function listKeptFilesLosses(
  data: Pick<NodeDataFileManager, "listFileSizes">,
  node: NodeId,
  stamps: readonly (number | null)[],
): Promise<string[]> {
  const setDirPattern = new RegExp(`^${getTaskHardLinkDir("unclean-stop")}/\\d+(?=/)`);
  const found: string[] = [];
  for (const stamp of stamps) {
    const files = await data.listFileSizes(node, stamp);
    const dirs = [
      ...new Set(Object.keys(files).flatMap((path) => setDirPattern.exec(path) ?? [])),
    ].toSorted();
    found.push(...dirs.map((dir) => (stamp === null ? dir : `aside-${stamp}/${dir}`)));
  }
  if (found.length === 0) return [];
  return [
    `this deletes the files that ${node} kept after an unclean stop (${found.join(" and ")} in its data directory), which may be the last copy of some writes`,
  ];
}
