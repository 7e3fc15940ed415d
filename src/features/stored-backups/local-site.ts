import { hostname } from "node:os";
import type { Topology } from "../../config/topology.ts";
import { NO_SECRETS } from "../../runtimes/interface/credentials.ts";
import { findStateLocationFile } from "../../state/state-location.ts";
import { findAbandonedStateDir, resolveRealPath } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createCliContext } from "../../terminal/open-context.ts";
import { peekTopology } from "../../terminal/select-topology.ts";
import { DirectoryBackupStore } from "../../data/store/directory-store.ts";
import { openS3Store } from "../../data/store/open-store.ts";
import { runCleanCommand } from "../lifecycle/down-command.ts";
import {
  assertNoBackupsLeftBehind,
  recordClusterDeletion,
  STORE_TIMEOUT,
  type ClusterSite,
} from "./left-behind-backups.ts";

/** Returns the site of local processes or containers, as `getBackupOrigin` records it. */
function getLocalSite(topology: Topology): ClusterSite {
  const { s3, dir } = topology.backup;
  return {
    topology,
    host: hostname(),
    directory: resolveRealPath(topology.baseDir),
    openStore: async () => (s3 === null ? new DirectoryBackupStore(dir) : openS3Store(s3, STORE_TIMEOUT)),
  };
}

/** Applies `assertNoBackupsLeftBehind` to a cluster on this machine whose state directory has no marker. */
export async function assertNoLocalBackupsLeftBehind(
  invocation: Invocation,
  topology: Topology,
): Promise<void> {
  // The start refuses these itself, and knows where the state is.
  if ((findStateLocationFile(topology) ?? findAbandonedStateDir(topology, getStatePaths(topology))) !== null)
    return;
  await assertNoBackupsLeftBehind(invocation, getLocalSite(topology), async () => {
    const { runtime } = createCliContext(invocation.io, invocation.options, topology, NO_SECRETS);
    return (await runtime.nodeRecords.read()).redis.some(({ hasData }) => hasData);
  });
}

/** Implements `vedette clean` for a cluster on this machine, and records the deletion next to its backups. */
export async function runLocalCleanCommand(invocation: Invocation): Promise<number> {
  const site = getLocalSite(peekTopology(invocation.options));
  const code = await runCleanCommand(invocation);
  if (code === 0 && invocation.options.dryRun !== true) await recordClusterDeletion(invocation, site);
  return code;
}
