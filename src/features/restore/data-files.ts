import { basename } from "node:path";
import type { FileSizes, FileToInstall } from "../../runtimes/interface/node-data.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import type { RedisNode } from "../../config/topology.ts";
import { formatAofManifest } from "../../redis/aof-manifest.ts";

/**
 * Tells safe start that the files were installed on purpose and completely (`has_current_files` in
 * assets/lib/file-evidence.sh), and that nothing follows the RDB data (`check_aof_base`). It must be the last file.
 */
const INSTALLED_MARKER: FileToInstall = { path: "vedette-installed", content: { text: "restore\n" } };

/**
 * Returns the files to install so that a node loads the given RDB at startup.
 *
 * With AOF enabled, Redis loads only the AOF and ignores `dump.rdb`. Without an AOF it would start empty and,
 * as master, wipe its replicas. Since Redis 7, the AOF starts with a base file in RDB format that is listed
 * in a manifest. In earlier versions it is a single file, which may start with an RDB preamble.
 *
 * @param rdb a file that has passed `checkRdbIntegrity`
 * @param version the server version, such as `7.0.15`; null is treated as Redis 7 or later
 */
export function planRdbInstallFiles(node: RedisNode, version: string | null, rdb: string): FileToInstall[] {
  const { file, dir } = getDataLocation(node.directives);
  if (dir === null || Number.parseInt(version ?? "7", 10) < 7)
    return [{ path: file, content: { from: rdb } }, INSTALLED_MARKER];
  const base = `${file}.1.base.rdb`;
  return [
    { path: `${dir}/${base}`, content: { from: rdb } },
    { path: `${dir}/${file}.manifest`, content: { text: formatAofManifest({ base, increments: [] }) } },
    INSTALLED_MARKER,
  ];
}

/**
 * Returns the path, relative to the data directory, of the data that a node with these settings loads at
 * startup: the RDB file, or the common prefix of the append-only files.
 */
export function getStartupDataPath(settings: readonly ConfLine[]): string {
  const { file, dir } = getDataLocation(settings);
  return dir === null ? file : `${dir}/${file}`;
}

/**
 * Returns the files that a node loads from `dataPath`, a result of `getStartupDataPath`. Before Redis 7, the AOF
 * is not in a directory.
 */
export function selectLoadedFiles(files: FileSizes, dataPath: string): FileSizes {
  const isLoaded = (path: string) =>
    path === basename(dataPath) || (dataPath.includes("/") && path.startsWith(`${dataPath}.`));
  return Object.fromEntries(Object.entries(files).filter(([path]) => isLoaded(path)));
}

/** Returns the name of the data file and the AOF directory. `dir` is null if AOF is disabled. */
function getDataLocation(settings: readonly ConfLine[]): { file: string; dir: string | null } {
  const getSetting = (name: string, fallback: string) =>
    settings.findLast((each) => each.name === name)?.args[0] ?? fallback;
  if (getSetting("appendonly", "no").toLowerCase() !== "yes")
    return { file: getSetting("dbfilename", "dump.rdb"), dir: null };
  return {
    file: getSetting("appendfilename", "appendonly.aof"),
    dir: getSetting("appenddirname", "appendonlydir"),
  };
}
