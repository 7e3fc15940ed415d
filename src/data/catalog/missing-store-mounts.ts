import { readFile, realpath } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { isWithin } from "../../config/rules/data-rules.ts";

/** The files that list a host's configured and present mounts. */
const MOUNT_TABLES = { configured: "/etc/fstab", present: "/proc/self/mounts" };

/**
 * Returns a mount point from /etc/fstab that contains `dir` and is not mounted, or null. Ignores one that also contains the state
 * directory, because the cluster evidently runs without that disk.
 */
export async function findUnmountedParent(
  dir: string,
  stateDir: string,
  tables: typeof MOUNT_TABLES = MOUNT_TABLES,
): Promise<string | null> {
  const present = await readMountPoints(tables.present);
  if (present.length === 0) return null;
  const [path, statePath] = [await resolveLinks(dir), await resolveLinks(stateDir)];
  for (const entry of await readMountPoints(tables.configured)) {
    // Resolving a mounted path could block on an unrelated network file system.
    if (present.includes(entry)) continue;
    const mountPoint = await resolveLinks(entry);
    if (isWithin(path, mountPoint) && !isWithin(statePath, mountPoint) && !present.includes(mountPoint))
      return mountPoint;
  }
  return null;
}

/** Reads a file in the format of fstab(5). Returns an empty list on a system without it. */
async function readMountPoints(file: string): Promise<string[]> {
  const content = await readFile(file, "utf8").catch(() => "");
  return [...content.matchAll(/^[ \t]*[^#\s]\S*[ \t]+(\/\S*)/gm)].map(([, path = ""]) =>
    path.replaceAll(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8))),
  );
}

/** Resolves the symbolic links in the part of a path that exists. */
async function resolveLinks(path: string): Promise<string> {
  return realpath(path).catch(async () =>
    dirname(path) === path ? path : join(await resolveLinks(dirname(path)), basename(path)),
  );
}
