import { join } from "node:path";
import { isWithin } from "../../config/rules/data-rules.ts";
import { isOnLocalHost, type RedisNode, type Topology } from "../../config/topology.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { OWNER_FILE } from "./local-data.ts";
import type { ServerAccess } from "./server-access.ts";

// Records which cluster owns a data directory of the server user. `up` checks only the clusters that a host has now,
// but a removed host keeps its data. The servers can change the file, so its content is only compared.

/** Marks a data directory outside the servers' directory as owned by this cluster. */
export async function markServerDataDir(
  { dataDir }: RedisNode,
  paths: StatePaths,
  { files }: ServerAccess,
): Promise<void> {
  if (isWithin(dataDir, paths.serverRoot)) return;
  const file = join(dataDir, OWNER_FILE);
  // Write only on a change, because the disk may be full.
  if ((await files.read(file)) !== formatOwner(paths)) await files.replace(file, formatOwner(paths));
}

/** Returns one sentence for each node of this host whose data directory belongs to another cluster. */
export async function findServerDataDirConflicts(
  topology: Topology,
  paths: StatePaths,
  { files }: ServerAccess,
): Promise<string[]> {
  const conflicts: string[] = [];
  for (const { id, dataDir } of topology.redis.nodes.filter((node) => isOnLocalHost(topology, node))) {
    const file = join(dataDir, OWNER_FILE);
    const owner = await files.read(file);
    if (owner !== null && owner !== formatOwner(paths))
      conflicts.push(
        `${id} would use ${dataDir}, which holds the data of another cluster (to use that data, delete ${file}): set redis.dataDir to a different directory`,
      );
  }
  return conflicts;
}

function formatOwner({ root }: StatePaths): string {
  return `${root}\n`;
}
