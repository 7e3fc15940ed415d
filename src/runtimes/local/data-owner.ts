import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { existsSync } from "node:fs";
import * as z from "zod";
import type { RedisNode, Topology } from "../../topology/model.ts";
import { readJson, replaceJson } from "../state/files.ts";
import { findClusterByPath, formatClusterSuffix } from "../state/other-clusters.ts";
import type { StatePaths } from "../state/paths.ts";
import { isInsideDir, readStateMarker, resolveRealPath } from "../state/state-dir.ts";

/** Beside the data: whose it is. Two topology files may name the same directory. */
const OWNER_FILE = "vedette-owner";

const ownerSchema = z.object({ id: z.string(), root: z.string() });

/** Marks a node's data as this cluster's, where it does not lie in the cluster's own state. */
export function markDataOwner({ dataDir }: RedisNode, paths: StatePaths): void {
  const id = readStateMarker(paths)?.id;
  if (id === undefined || isInsideDir(dataDir, paths.root)) return;
  const file = join(dataDir, OWNER_FILE);
  const owner = { id, root: resolveRealPath(paths.root) };
  // Nothing is written for nothing: on a full disk it would fail, and keep all others from being started.
  if (!isDeepStrictEqual(readJson(file), owner)) replaceJson(file, owner);
}

/**
 * Whose a data directory is, as ` of cluster NAME in DIRECTORY`, when it is not ours; null when it is, or nobody's. What we
 * have made before our directory was moved is ours, but not what the original of a copy has made.
 */
export function describeForeignDataOwner(dataDir: string, paths: StatePaths): string | null {
  const file = join(dataDir, OWNER_FILE);
  const owner = ownerSchema.safeParse(readJson(file)).data;
  if (owner === undefined || owner.root === resolveRealPath(paths.root)) return null;
  const cluster = findClusterByPath(owner.root);
  const copyHint =
    owner.id === readStateMarker(paths)?.id ? ` (if this is a copy of it, delete ${file})` : "";
  if (cluster?.marker.id === owner.id) return `${formatClusterSuffix(cluster)}${copyHint}`;
  if (owner.id === readStateMarker(paths)?.id) return null;
  return ` of a cluster that was in ${owner.root} (if that one is gone for good, delete ${file})`;
}

/** Nodes that would use another cluster's data, as sentences. */
export function findDataDirConflicts({ redis }: Topology, paths: StatePaths): string[] {
  return redis.nodes.flatMap(({ id, dataDir }) => {
    const owner = describeForeignDataOwner(dataDir, paths);
    return owner === null ? [] : [`${id} would use ${dataDir}, the data${owner}: set another redis.dataDir`];
  });
}

/** Everything of a cluster on this machine, as absolute paths that exist; none inside another, and nobody else's data. */
export function listOwnedDirs(topology: Topology, paths: StatePaths): string[] {
  const dirs = [paths.root, ...topology.redis.nodes.map((node) => node.dataDir)];
  return [...new Set(dirs)].filter(
    (dir) =>
      existsSync(dir) && !isInsideDir(dir, paths.root) && describeForeignDataOwner(dir, paths) === null,
  );
}
