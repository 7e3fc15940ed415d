import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { createRefusalError } from "../../base/errors.ts";
import { tryReadDir } from "../../base/file-reads.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, CONFIG_FILE, setting, vedette } from "../../base/remedy.ts";
import { getBackupStoreLocation, type Topology } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { isMarkerOfConfigFile, readStateDirMarker } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { AOF_ARCHIVE_POSITION_RECORD, BACKUP_INVENTORY_RECORD } from "../../state/state-records.ts";

// The name selects the state directory, and `backup` selects the store. After an edit, both would look new and empty.

/** Throws if `up` would create an empty cluster, because the configuration file has started one under another name. */
export function assertNameUnchanged(topology: Topology): void {
  const paths = getStatePaths(topology);
  if (readStateDirMarker(paths) !== null) return;
  for (const name of tryReadDir(dirname(paths.root))) {
    const dir = join(dirname(paths.root), name);
    const marker = readStateDirMarker({ ...paths, marker: join(dir, "cluster.json") });
    // A directory that was set aside under another name is no longer a cluster's.
    if (marker?.name !== name || !isMarkerOfConfigFile(topology, dir, marker)) continue;
    throw createRefusalError(
      `starting cluster ${topology.name}: this configuration has run under the name ${name}, whose state is in ${dir}, and the new name would start an empty cluster`,
      advise`set ${setting("name", name)} in ${CONFIG_FILE} again. To rename the cluster, then stop its clients, run ${vedette`backup`} and ${vedette`down`}, change the name, run ${vedette`restore ID`} with that backup, and give the clients the new name and credentials (${vedette`connect-info`}); to delete it, run ${vedette`clean`} before you change the name`,
    );
  }
}

/** Warns if the cluster's backups or archive are in another store than the configured one, until the new one has replaced it. */
export async function warnOfEarlierBackupStore({ topology, runtime, report }: Context): Promise<void> {
  const inventory = await runtime.store.read(BACKUP_INVENTORY_RECORD);
  const archive = await runtime.store.read(AOF_ARCHIVE_POSITION_RECORD);
  const location = getBackupStoreLocation(topology);
  // A directory that no longer exists has moved, perhaps with the project.
  const earlier = [inventory?.ids.length ? inventory.location : undefined, archive?.location].find(
    (each) => each !== undefined && each !== location && (each.includes("://") || existsSync(each)),
  );
  if (earlier === undefined) return;
  report(
    formatAdvice(
      advise`warning: the earlier backups stay in ${earlier}, where they are no longer pruned; run ${vedette`backup`} for a first one in ${location}, and ${vedette`backup list --store ${earlier}`} to see them`,
    ),
  );
}
