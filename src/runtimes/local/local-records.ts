import { readdirSync, statSync, existsSync, readSync } from "node:fs";
import { dirname, join } from "node:path";
import { getErrorCode } from "../../base/errors.ts";
import type { NodeId, RedisNode, SentinelNode, Topology, ClusterNode } from "../../config/topology.ts";
import { FILE_HEAD_BYTES } from "../shared/node-data/data-format.ts";
import {
  buildRedisOnDiskState,
  parseSentinelOnDiskState,
  type ClusterOnDiskState,
} from "../interface/node-records.ts";
import type { NodeAddress } from "../shared/node-config/address-rewrite.ts";
import { readText } from "../../state/state-files.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { readRecordedPositions } from "../control-plane/supervisor/supervisor-records.ts";
import { getPreviousStateDir, readStateDirMarker, resolveRealPath } from "../../state/state-marker.ts";
import { withOpenFile, readBytesAt } from "../../base/file-reads.ts";
import { LocalWorkingConfig } from "./local-working-copy.ts";
import { NO_SECRETS } from "../interface/credentials.ts";
import type { DataFileProbes } from "../shared/node-data/orphaned-data.ts";

const LOCAL_FILE_PROBES: DataFileProbes = {
  getSize: getPathSize,
  resolvePath: resolveRealPath,
  readHead: readFileHead,
  containsCommand: aofContainsCommand,
};

/** Reads the roles and epochs that the local data nodes and Sentinels have recorded on disk. */
export function readLocalClusterOnDiskState(
  topology: Topology,
  paths: StatePaths,
  lastAddresses: readonly NodeAddress[],
): ClusterOnDiskState {
  // No secrets are needed, because passwords do not affect roles or data.
  const getWorkingCopy = (node: ClusterNode) =>
    new LocalWorkingConfig({ topology, paths, secrets: NO_SECRETS }, node);
  const relocate = (conf: string | null) =>
    conf === null ? null : relocateDirDirective(conf, topology, paths);
  const readRedis = (node: RedisNode) => {
    const copy = getWorkingCopy(node);
    const { conf, startRecord } = copy.getReaddressedState(lastAddresses);
    return buildRedisOnDiskState(node, {
      conf: relocate(conf),
      nextConf: relocate(copy.renderNextConf()),
      startRecord,
      dataId: readDataId(node),
      ...LOCAL_FILE_PROBES,
    });
  };
  const readSentinel = (node: SentinelNode) =>
    parseSentinelOnDiskState(
      node.id,
      topology.name,
      getWorkingCopy(node).getReaddressedState(lastAddresses).conf,
    );
  return {
    redis: topology.redis.nodes.map(readRedis),
    sentinels: topology.sentinel.nodes.map(readSentinel),
    positions: readRecordedPositions(paths),
  };
}

/** Returns the ID of the data set that each local Redis node holds. */
export function readLocalDataSetIds(topology: Topology): Record<NodeId, string | null> {
  return Object.fromEntries(topology.redis.nodes.map((node) => [node.id, readDataId(node)?.trim() || null]));
}

function readDataId({ dataDir }: RedisNode): string | null {
  return readText(join(dataDir, "vedette-data-id"));
}

/**
 * Updates the `dir` directive after the project was moved or copied, because the old path may belong to
 * another cluster.
 */
function relocateDirDirective(conf: string, { baseDir }: Topology, paths: StatePaths): string {
  const oldRoot = getPreviousStateDir(paths);
  const file = readStateDirMarker(paths)?.topology;
  if (oldRoot === null || file === undefined) return conf;
  const moves: [from: string, to: string][] = [
    [oldRoot, paths.root],
    [dirname(join(oldRoot, file)), baseDir],
  ];
  return conf.replace(/^dir "?([^"\n]*)"?$/m, (line, dir: string) => {
    const [from, to] = moves.find(([old]) => dir.startsWith(`${old}/`)) ?? [];
    return from === undefined ? line : `dir "${to}${dir.slice(from.length)}"`;
  });
}

function getPathSize(path: string): number {
  try {
    const stat = statSync(path, { throwIfNoEntry: false });
    return stat?.isDirectory() ? readdirSync(path).length : (stat?.size ?? 0);
  } catch (error) {
    if (getErrorCode(error) === "ENOTDIR") return 0; // a parent in the path is a file
    throw error;
  }
}

function readFileHead(path: string): string {
  try {
    return withOpenFile(path, (fd) => readBytesAt(fd, 0, FILE_HEAD_BYTES)).toString("latin1");
  } catch (error) {
    if (["ENOENT", "ENOTDIR"].includes(getErrorCode(error) ?? "")) return "";
    throw error;
  }
}

const CHUNK_BYTES = 4 * 1024 * 1024;

/**
 * Returns true if an AOF in the directory contains the command. A server that does not know the command
 * cannot load that AOF.
 */
export function aofContainsCommand(dir: string, command: string): boolean {
  if (!existsSync(dir)) return false;
  const files = readdirSync(dir).filter((name) => name.endsWith(".aof"));
  const needle = `\r\n${command.toLowerCase()}\r\n`;
  return files.some((name) => withOpenFile(join(dir, name), (fd) => fileContains(fd, needle)));
}

function fileContains(fd: number, needle: string): boolean {
  const chunk = Buffer.alloc(CHUNK_BYTES);
  let overlap = "";
  for (;;) {
    const bytes = readSync(fd, chunk);
    if (bytes === 0) return false;
    const text = overlap + chunk.toString("latin1", 0, bytes).toLowerCase();
    if (text.includes(needle)) return true;
    overlap = text.slice(-needle.length); // a match may span two chunks
  }
}
