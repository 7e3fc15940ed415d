import { dirname, join } from "node:path";
import {
  isOnLocalHost,
  type NodeId,
  type RedisNode,
  type SentinelNode,
  type Topology,
  type ClusterNode,
} from "../../config/topology.ts";
import { isWithin } from "../../config/rules/data-rules.ts";
import {
  buildRedisOnDiskState,
  parseSentinelOnDiskState,
  type ClusterOnDiskState,
} from "../interface/node-records.ts";
import type { NodeAddress } from "../shared/node-config/address-rewrite.ts";
import { getBootId } from "../../state/process-identity.ts";
import type { StatePaths } from "../../state/state-paths.ts";
import { readRecordedPositions } from "../control-plane/supervisor/supervisor-records.ts";
import { getPreviousStateDir, readStateDirMarker } from "../../state/state-marker.ts";
import type { ServerAccess } from "./server-access.ts";
import { LocalWorkingConfig } from "./local-working-copy.ts";
import { NO_SECRETS } from "../interface/credentials.ts";
import type { DataFileProbes } from "../shared/node-data/orphaned-data.ts";

/** Reads the roles and epochs that the local data nodes and Sentinels have recorded on disk. */
export async function readLocalClusterOnDiskState(
  topology: Topology,
  paths: StatePaths,
  servers: ServerAccess,
  lastAddresses: readonly NodeAddress[],
): Promise<ClusterOnDiskState> {
  // No secrets are needed, because passwords do not affect roles or data.
  const getWorkingCopy = (node: ClusterNode) =>
    new LocalWorkingConfig({ topology, paths, servers, secrets: NO_SECRETS }, node);
  const relocate = (conf: string | null) =>
    conf === null ? null : relocateDirDirective(conf, topology, paths);
  const readRedis = async (node: RedisNode) => {
    const copy = getWorkingCopy(node);
    const { conf, startRecord } = await copy.getReaddressedState(lastAddresses);
    const files = {
      conf: relocate(conf),
      nextConf: relocate(await copy.renderNextConf()),
      startRecord,
      dataId: await readDataId(node, servers),
      isSameBoot: (await servers.files.read(join(paths.nodeDir(node), "boot-id")))?.trim() === getBootId(),
    };
    const record = await withFileProbes(servers, (probes) =>
      buildRedisOnDiskState(node, { ...files, ...probes }),
    );
    const isMissing = !record.hasData && (await isDataDirMissing(node, paths, servers));
    return isMissing ? { ...record, isDataDirMissing: true } : record;
  };
  const readSentinel = async (node: SentinelNode) => {
    const { conf } = await getWorkingCopy(node).getReaddressedState(lastAddresses);
    return parseSentinelOnDiskState(node.id, topology.name, conf);
  };
  const isLocal = (node: ClusterNode) => isOnLocalHost(topology, node);
  return {
    redis: await Promise.all(topology.redis.nodes.filter(isLocal).map(readRedis)),
    sentinels: await Promise.all(topology.sentinel.nodes.filter(isLocal).map(readSentinel)),
    positions: readRecordedPositions(paths),
  };
}

/** Returns the ID of the data set that each local Redis node holds. */
export async function readLocalDataSetIds(
  topology: Topology,
  servers: ServerAccess,
): Promise<Record<NodeId, string | null>> {
  const nodes = topology.redis.nodes.filter((node) => isOnLocalHost(topology, node));
  const ids = await Promise.all(nodes.map((node) => readDataId(node, servers)));
  return Object.fromEntries(nodes.map(({ id }, index) => [id, ids[index]?.trim() || null]));
}

/**
 * Returns true if a node has run with a data directory outside its own directory, and the data ID is no longer there.
 * Must match `is_data_disk_missing` in assets/lib/node-data.sh, which also accepts data files without an ID.
 */
export async function isDataDirMissing(
  node: RedisNode,
  paths: StatePaths,
  servers: ServerAccess,
): Promise<boolean> {
  if (isWithin(node.dataDir, paths.nodeDir(node))) return false;
  return (await servers.files.exists(paths.lastSeen(node.id))) && (await readDataId(node, servers)) === null;
}

function readDataId({ dataDir }: RedisNode, { files }: ServerAccess): Promise<string | null> {
  return files.read(join(dataDir, "vedette-data-id"));
}

/**
 * Evaluates a pure function that probes files synchronously. Which probe it needs next depends on the previous
 * result, so it is evaluated again until no result is missing.
 */
async function withFileProbes<T>(
  { files }: ServerAccess,
  evaluate: (probes: DataFileProbes) => T,
): Promise<T> {
  let missing: (() => Promise<unknown>) | undefined;
  const memoize = <Args extends string[], Result>(
    probe: (...args: Args) => Promise<Result>,
    standIn: Result,
  ) => {
    const results = new Map<string, Result>();
    return (...args: Args): Result => {
      const key = args.join("\0");
      if (!results.has(key)) missing ??= async () => results.set(key, await probe(...args));
      return results.get(key) ?? standIn;
    };
  };
  const probes: DataFileProbes = {
    getSize: memoize((path: string) => files.getSize(path), 0),
    resolvePath: memoize((path: string) => files.resolvePath(path), ""),
    readHead: memoize((path: string) => files.readHead(path), ""),
    containsCommand: memoize((dir: string, command: string) => files.containsCommand(dir, command), false),
  };
  for (;;) {
    const result = evaluate(probes);
    if (missing === undefined) return result;
    await missing();
    missing = undefined;
  }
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
