import { existsSync } from "node:fs";
import { link, open, rm } from "node:fs/promises";
import { createRefusalError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { formatLocalHostSuffix, type Topology } from "../../../config/topology.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { isSafetyCopyId } from "../safety-copies/copy-catalog.ts";
import type { RestoreSource } from "./restore-source.ts";

/**
 * Keeps the data of a safety copy for `restore --resume`. The restore sets the copy aside with the node's other files,
 * and a stopped container or pod cannot be read. Any other source can be fetched again.
 */
export async function keepSourceForResume(topology: Topology, { source, rdb }: RestoreSource): Promise<void> {
  await discardSourceForResume(topology);
  if (!isSafetyCopyId(source)) return;
  const file = await open(rdb);
  try {
    await file.sync();
  } finally {
    await file.close();
  }
  await link(rdb, getStatePaths(topology).restoreSource);
}

/** Deletes the file of `keepSourceForResume`, if there is one. */
export function discardSourceForResume(topology: Topology): Promise<void> {
  return rm(getStatePaths(topology).restoreSource, { force: true });
}

/** Returns the source from which an interrupted restore continues. Throws if the data of a safety copy is gone. */
export function resolveSourceForResume(topology: Topology, source: string): string {
  if (!isSafetyCopyId(source)) return source;
  const path = getStatePaths(topology).restoreSource;
  if (existsSync(path)) return path;
  throw createRefusalError(
    `resuming the restore of ${source}: its data is not at ${path}${formatLocalHostSuffix(topology)}`,
    advise`run ${vedette`restore --rollback`}, which also returns the safety copy; then repeat the restore`,
  );
}
