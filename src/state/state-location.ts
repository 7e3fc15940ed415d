import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { createRefusalError, tryOrNull } from "../base/errors.ts";
import { tryReadText } from "../base/file-reads.ts";
import { advise, vedette } from "../base/remedy.ts";
import { RUNTIME_TRAITS } from "../config/runtime-traits.ts";
import type { Topology } from "../config/topology.ts";
import { createPrivateDir, replaceFileIfChanged } from "./state-files.ts";
import { getStatePaths } from "./state-paths.ts";
import { ignoreInGit } from "./git-ignore.ts";

// A state directory on a disk that is not mounted looks like that of a new cluster. If `stateDir` is set, a file next to
// the default location therefore records that the cluster has run there.

function getLocationFile({ baseDir, name }: Topology): string {
  return join(baseDir, ".vedette", `${name}.location`);
}

/** Records a custom state directory that holds the nodes' records. Does nothing if the file cannot be written. */
export function recordStateLocation(topology: Topology): void {
  const { spansHosts, usesImages } = RUNTIME_TRAITS[topology.runtime];
  const file = getLocationFile(topology);
  if (spansHosts || usesImages || dirname(topology.stateDir) === dirname(file)) return;
  tryOrNull(() => {
    createPrivateDir(dirname(file));
    ignoreInGit(dirname(file));
    replaceFileIfChanged(file, `${topology.stateDir}\n`);
  });
}

/** Returns the path of the file that records this cluster's state directory, or null if there is none. */
export function findStateLocationFile(topology: Topology): string | null {
  const file = getLocationFile(topology);
  return tryReadText(file) === `${topology.stateDir}\n` ? file : null;
}

/** Throws if the cluster has run in its state directory, which is now missing or empty. */
export function assertStateDirPresent(topology: Topology, activity: string): void {
  const file = findStateLocationFile(topology);
  if (file === null || existsSync(getStatePaths(topology).marker)) return;
  throw createRefusalError(
    `${activity}: the cluster has run before, but its state directory ${topology.stateDir} is missing or empty`,
    advise`mount the disk, and run the command again; if the directory is permanently gone, delete ${file}, then run ${vedette`restore latest`}, or ${vedette`clean`} and ${vedette`up`} for a new cluster`,
  );
}
