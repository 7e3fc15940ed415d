import { createRefusalError } from "../base/errors.ts";
import { advise, CONFIG_FILE, setting } from "../base/remedy.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import { formatHostSuffix, type NodeId } from "../config/topology.ts";
import {
  describeMissingFeature,
  FILE_SYSTEM_FEATURES,
  findMissingFileSystemFeature,
} from "../state/file-system-features.ts";
import type { Context } from "./context.ts";
import { assertStateDirPresent } from "../state/state-location.ts";

const MOVE_ADVICE = advise`in ${CONFIG_FILE} to a directory on a file system such as ext4 or XFS, and move any existing files there while the cluster is stopped`;

/**
 * Throws if the state directory is missing, or if it or a node's data is on a file system that lacks a required feature. Call it before
 * taking the lease, whose lock is a hard link.
 *
 * @param only the node to check; by default all
 */
export async function assertFileSystemsSupported(
  { topology, runtime }: Context,
  activity: string,
  only?: NodeId,
): Promise<void> {
  assertStateDirPresent(topology, activity);
  const missing = await findMissingFileSystemFeature(topology.stateDir, FILE_SYSTEM_FEATURES);
  if (missing !== null)
    throw createRefusalError(
      `${activity}: ${describeMissingFeature(topology.stateDir, missing)}`,
      advise`set ${setting("stateDir")} ${MOVE_ADVICE}`,
    );
  const nodes = topology.redis.nodes.filter(({ id }) => id === (only ?? id));
  // An unreachable host has its own refusal, or is excluded.
  const results = await Promise.all(
    nodes.map(({ id }) => runtime.data.findMissingFeature(id).catch(() => null)),
  );
  const { usesImages } = RUNTIME_TRAITS[topology.runtime];
  for (const [index, { id, dataDir }] of nodes.entries()) {
    const feature = results[index];
    if (feature == null) continue;
    const location = usesImages ? `the volume of ${id}` : `${dataDir}${formatHostSuffix(topology, id)}`;
    throw createRefusalError(
      `${activity}: ${describeMissingFeature(location, feature)}`,
      usesImages
        ? "replace that volume with one on a file system such as ext4 or XFS"
        : advise`set ${setting("redis.dataDir")} ${MOVE_ADVICE}`,
    );
  }
}
