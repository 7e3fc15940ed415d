import { parsePositions, type HistoryPosition } from "../../cluster/failover/reverted-master-decision.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { detectOnDiskDataFormat, type OnDiskDataFormat } from "../shared/node-data/data-format.ts";
import { findLastDataFile, type LastDataFile } from "../shared/node-data/last-data-file.ts";
import {
  findDataOrphaningSettingChange,
  parsePersistenceMode,
  type DataOrphaningSettingChange,
  type DataFileProbes,
} from "../shared/node-data/orphaned-data.ts";
import { getDirectiveValue, type NodeId, type RedisNode } from "../../config/topology.ts";

/**
 * The cluster state that is persisted on disk and can be read while the cluster is down. It excludes live
 * replication offsets, because they restart at 1.
 */
export interface ClusterOnDiskState {
  redis: RedisOnDiskState[];
  sentinels: SentinelOnDiskState[];
  positions: ReplicationPositions | null;
  /** The nodes whose files could not be read. Their records are empty, although they may have state and data. */
  unknownNodes?: NodeId[];
}

export interface RedisOnDiskState {
  node: NodeId;
  /** False if the node has never been prepared or its state was wiped. */
  hasConfig: boolean;
  /** The master in the node's `replicaof` directive, or null if the node is configured as master. */
  replicaOf: Address | null;
  hasData: boolean;
  /** True if the node has run before, and its separate data directory is now missing or empty. */
  isDataDirMissing?: boolean;
  /** Data that the node has written but would not load with its current settings. */
  orphanedData: DataOrphaningSettingChange | null;
  /** The format of the node's data, or null if it has none. */
  format: OnDiskDataFormat | null;
  /** Absent if the node has no such file, or if a changed setting leads away from its data. */
  lastFile?: LastDataFile;
  /** How far its files reach in the history of its last process, and in earlier ones. Absent without such a record. */
  positions?: { current: HistoryPosition | null; ended: HistoryPosition[] };
  /** True if the node last started in the present boot of the host that reads its files. */
  isSameBoot?: true;
  /**
   * The ID of the data set in the node's directory, which changes after a wipe. Null before the first start.
   */
  dataId: string | null;
  /**
   * A lower bound on the config epoch that this node has reached. Null if its start record is empty or
   * corrupt.
   */
  epoch: number | null;
}

export interface SentinelOnDiskState {
  node: NodeId;
  hasConfig: boolean;
  master: Address | null;
  epoch: number;
}

/** The replication positions of all nodes, which the supervisor records periodically. */
export interface ReplicationPositions {
  /** When the positions were recorded (Unix ms). */
  at: number;
  epoch: number;
  /** The master that a majority of the Sentinels reported. */
  master: NodeId | null;
  nodes: Record<NodeId, ReplicationPosition>;
}

export interface ReplicationPosition {
  at: number;
  role: "master" | "replica";
  replId: string;
  /** The replication offset, in bytes. */
  offset: number;
  /** The number of keys in all databases. */
  keys: number;
  dataId: string | null;
  /** For a master, the AOF size at that time and the size after its last rewrite, in bytes. */
  aofSize?: { bytes: number; baseBytes: number };
}

/** The contents of the files in a Redis node's directories. A missing file is null. */
export interface RedisNodeFileContents extends DataFileProbes {
  conf: string | null;
  /** The configuration that the node would start with now. Null if `conf` is null. */
  nextConf: string | null;
  startRecord: string | null;
  dataId: string | null;
  isSameBoot?: boolean;
}

/** Builds a Redis node's record of its role and data from its files. */
export function buildRedisOnDiskState(
  node: RedisNode,
  { conf, nextConf, startRecord, dataId, isSameBoot, ...probes }: RedisNodeFileContents,
): RedisOnDiskState {
  const replicaOf = conf === null ? null : parseReplicaOf(conf);
  const orphanedData =
    conf === null || nextConf === null ? null : findDataOrphaningSettingChange(conf, nextConf, probes);
  const isOrphaned = orphanedData?.hasData === true && orphanedData.setting !== "appendonly";
  const lastFile =
    conf === null || nextConf === null || isOrphaned ? null : findLastDataFile(conf, nextConf, probes);
  const readPositions = (name: string) =>
    lastFile === null ? [] : parsePositions(probes.readHead(`${node.dataDir}/held/current/${name}`));
  const [[current = null], ended] = [readPositions("position"), readPositions("histories")];
  return {
    node: node.id,
    hasConfig: conf !== null,
    replicaOf,
    hasData: listDataFileNames(node, conf).some((name) => probes.getSize(`${node.dataDir}/${name}`) > 0),
    orphanedData,
    ...(lastFile !== null && { lastFile }),
    ...((current !== null || ended.length > 0) && { positions: { current, ended } }),
    ...(isSameBoot === true && { isSameBoot }),
    format: conf === null ? null : detectOnDiskDataFormat(conf, probes),
    dataId: dataId?.trim() || null,
    epoch: computeReachedEpoch(startRecord, replicaOf),
  };
}

/**
 * Parses the master and config epoch from a Sentinel's rewritten configuration. `cluster` is the master name.
 */
export function parseSentinelOnDiskState(
  node: NodeId,
  cluster: string,
  conf: string | null,
): SentinelOnDiskState {
  const lines = stripQuotes(conf ?? "")
    .split("\n")
    .map((line) => line.trim().split(/\s+/));
  // The first line counts, as in assets/lib/rebuild-config.sh.
  const findArguments = (option: string) =>
    lines.find((words) => words[0] === "sentinel" && words[1] === option && words[2] === cluster)?.slice(3) ??
    [];
  const [host, port = "", quorum] = findArguments("monitor");
  const [epoch = ""] = findArguments("config-epoch");
  const hasMaster = host !== undefined && /^\d+$/.test(port) && quorum !== undefined;
  return {
    node,
    hasConfig: conf !== null,
    master: hasMaster ? { host, port: Number(port) } : null,
    epoch: /^\d+$/.test(epoch) ? Number(epoch) : 0,
  };
}

/** Returns the record of a Redis node that has no files. */
export function createEmptyRedisOnDiskState(node: NodeId): RedisOnDiskState {
  return {
    node,
    hasConfig: false,
    replicaOf: null,
    hasData: false,
    orphanedData: null,
    format: null,
    dataId: null,
    epoch: 0,
  };
}

/** Returns the record of a Sentinel that has no files. */
export function createEmptySentinelOnDiskState(node: NodeId): SentinelOnDiskState {
  return { node, hasConfig: false, master: null, epoch: 0 };
}

const START_RECORD_PATTERN = /^(0|[1-9]\d*) (master|forced|replica)(?: (\S+) (\d+))? *\n/;

/** Formats a start record that holds an epoch and no role, so that it is valid with any configuration. */
export function formatEpochOnlyStartRecord(epoch: number): string {
  return `${epoch} forced \n`;
}

/**
 * Returns a lower bound on the config epoch that a node has reached: the epoch in its start record, plus one
 * if its role or master has changed since. Returns null if the record is corrupt.
 *
 * Must match `read_min_epoch` in assets/lib/node-data.sh, which writes the `started` file as "EPOCH ROLE [HOST
 * PORT]".
 */
export function computeReachedEpoch(startRecord: string | null, replicaOf: Address | null): number | null {
  if (startRecord === null) return 0;
  const [, epoch, role, host, port] = START_RECORD_PATTERN.exec(startRecord) ?? [];
  if (epoch === undefined) return null;
  if (role === "forced") return Number(epoch);
  const unchanged =
    role === "master" ? replicaOf === null : replicaOf?.host === host && String(replicaOf?.port) === port;
  return Number(epoch) + (unchanged ? 0 : 1);
}

/**
 * Returns the names of a node's data files. With `appendonly` on, Redis loads only the AOF, so a `dump.rdb`
 * next to it does not count as data.
 */
function listDataFileNames(node: RedisNode, conf: string | null): string[] {
  const getSetting = (name: string, fallback: string) => getDirectiveValue(node, name) ?? fallback;
  const loadsAof = conf === null ? node.appendOnly : parsePersistenceMode(conf).aofName !== null;
  if (!loadsAof) return [getSetting("dbfilename", "dump.rdb")];
  return [getSetting("appendfilename", "appendonly.aof"), getSetting("appenddirname", "appendonlydir")];
}

/**
 * Returns the master in a configuration's last `replicaof` directive, or null if the node is configured as
 * master.
 */
export function parseReplicaOf(conf: string): Address | null {
  const line = [...stripQuotes(conf).matchAll(/^(?:replicaof|slaveof) (\S+) (\d+)\s*$/gm)].at(-1);
  return line?.[1] === undefined ? null : { host: line[1], port: Number(line[2]) };
}

/** Removes the quotes that Redis adds around some arguments. Names and addresses never contain a quote. */
function stripQuotes(conf: string): string {
  return conf.replaceAll('"', "");
}
