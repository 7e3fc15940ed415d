import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { existsSync } from "node:fs";
import * as z from "zod";
import type { RedisNode, Topology } from "../../config/topology.ts";
import { readJson, replaceJson } from "../../state/state-files.ts";
import { findClusterByPath, formatOwningClusterSuffix } from "../host/other-clusters.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { isInsideDir, readStateDirMarker, resolveRealPath } from "../../state/state-marker.ts";

/**
 * The file in a data directory that identifies the owning cluster. Two configuration files may specify the
 * same directory.
 */
const OWNER_FILE = "vedette-owner";

const ownerSchema = z.object({ id: z.string(), root: z.string() });

/**
 * Marks a node's data directory as owned by this cluster, unless it is inside the cluster's state directory.
 */
export function markDataDirOwnerCluster({ dataDir }: RedisNode, paths: StatePaths): void {
  const id = readStateDirMarker(paths)?.id;
  if (id === undefined || isInsideDir(dataDir, paths.root)) return;
  const file = join(dataDir, OWNER_FILE);
  const owner = { id, root: resolveRealPath(paths.root) };
  // Write only on a change. On a full disk the write would fail and prevent all other nodes from starting.
  if (!isDeepStrictEqual(readJson(file), owner)) replaceJson(file, owner);
}

/**
 * Describes the other cluster that owns a data directory, as ` of cluster NAME in DIRECTORY`. Returns null if
 * this cluster owns it or it has no owner. A moved state directory keeps its data, but a copy does not own
 * the original's data.
 */
export function describeForeignDataDirOwner(dataDir: string, paths: StatePaths): string | null {
  const file = join(dataDir, OWNER_FILE);
  const owner = ownerSchema.safeParse(readJson(file)).data;
  if (owner === undefined || owner.root === resolveRealPath(paths.root)) return null;
  const cluster = findClusterByPath(owner.root);
  const copyHint =
    owner.id === readStateDirMarker(paths)?.id
      ? ` (if this cluster is a copy of that one, delete ${file})`
      : "";
  if (cluster?.marker.id === owner.id) return `${formatOwningClusterSuffix(cluster)}${copyHint}`;
  if (owner.id === readStateDirMarker(paths)?.id) return null;
  return ` of a cluster that was previously in ${owner.root} (if that cluster no longer exists, delete ${file})`;
}

/** Returns one sentence for each node whose data directory belongs to another cluster. */
export function findDataDirConflicts({ redis }: Topology, paths: StatePaths): string[] {
  return redis.nodes.flatMap(({ id, dataDir }) => {
    const owner = describeForeignDataDirOwner(dataDir, paths);
    return owner === null
      ? []
      : [
          `${id} would use ${dataDir}, which holds the data${owner}: set redis.dataDir to a different directory`,
        ];
  });
}

/**
 * Returns the absolute paths of a cluster's existing local directories. Omits directories inside the state
 * directory, and other clusters' data.
 */
export function listOwnedDirs(topology: Topology, paths: StatePaths): string[] {
  const dirs = [paths.root, ...topology.redis.nodes.map((node) => node.dataDir)];
  return [...new Set(dirs)].filter(
    (dir) =>
      existsSync(dir) && !isInsideDir(dir, paths.root) && describeForeignDataDirOwner(dir, paths) === null,
  );
}
