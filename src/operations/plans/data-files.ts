import type { FileToInstall } from "../../runtimes/node-data.ts";
import type { ConfLine } from "../../topology/conf-lines.ts";
import type { RedisNode } from "../../topology/model.ts";

/**
 * An RDB as the files from which a node really reads it.
 *
 * With an append-only file switched on, Redis reads nothing else: a dump.rdb is ignored, and with neither it starts empty,
 * as a master that then empties its replicas. Since Redis 7 that file begins with a base, which is an RDB, named in a
 * manifest; before, it is one file, which may begin with an RDB.
 *
 * @param version of the server, such as `7.0.15`; null is taken for a new one
 */
export function planRdbInstallFiles(node: RedisNode, version: string | null, rdb: string): FileToInstall[] {
  const { file, dir } = getDataLocation(node.directives);
  if (dir === null || Number.parseInt(version ?? "7", 10) < 7)
    return [{ path: file, content: { from: rdb } }];
  const base = `${file}.1.base.rdb`;
  return [
    { path: `${dir}/${base}`, content: { from: rdb } },
    { path: `${dir}/${file}.manifest`, content: { text: `file ${base} seq 1 type b\n` } },
  ];
}

/** The data that a node with these settings reads at its start, as a path below its data directory: its RDB, or the stem of its append-only files. */
export function getStartupDataPath(settings: readonly ConfLine[]): string {
  const { file, dir } = getDataLocation(settings);
  return dir === null ? file : `${dir}/${file}`;
}

/** `dir`: null for an RDB. */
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
