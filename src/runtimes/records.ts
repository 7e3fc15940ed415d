import type { Address } from "../cluster/snapshot.ts";
import { detectDataFormat, type DataFormat } from "./data-format.ts";
import { findOrphanedData, type OrphanedData, type DataFileProbes } from "./unread-data.ts";
import { getDirectiveValue, type NodeId, type RedisNode } from "../topology/model.ts";

/**
 * The cluster's written record of itself, read while it may be down. Live replication offsets are no part
 * of it: they restart at 1.
 */
export interface NodeRecords {
  redis: RedisRecord[];
  sentinels: SentinelRecord[];
  positions: ReplicationPositions | null;
}

export interface RedisRecord {
  node: NodeId;
  /** False before the node's first preparation, or when its state was wiped. */
  known: boolean;
  /** The master that its configuration follows; null = its configuration says that it is one. */
  follows: Address | null;
  hasData: boolean;
  /** Data that it has written and would not read with its present settings. */
  unread: OrphanedData | null;
  /** In what its data is written; null without any. */
  format: DataFormat | null;
  /** The name of the data set in the node's directory: another one after a wipe. Null before its first start. */
  dataId: string | null;
  /** The lowest config epoch that this node has certainly lived through; null if its start record is empty or damaged. */
  epoch: number | null;
}

export interface SentinelRecord {
  node: NodeId;
  known: boolean;
  master: Address | null;
  epoch: number;
}

/** Written regularly by the steward. */
export interface ReplicationPositions {
  /** Wall clock ms of the record. */
  at: number;
  epoch: number;
  /** The node that a majority of Sentinels named. */
  master: NodeId | null;
  nodes: Record<NodeId, ReplicationPosition>;
}

export interface ReplicationPosition {
  at: number;
  role: "master" | "replica";
  replId: string;
  /** Bytes. */
  offset: number;
  /** Keys over all databases. */
  keys: number;
  dataId: string | null;
  /** Of a master: how far its append-only files went at that moment, and when they were last written anew. Bytes. */
  appended?: { bytes: number; rewritten: number };
}

/** The files in a Redis node's directories; null for one that is not there. */
export interface RedisFiles extends DataFileProbes {
  conf: string | null;
  /** The configuration with which it would start now; null as `conf`. */
  nextConf: string | null;
  startRecord: string | null;
  dataId: string | null;
}

/** A Redis node's own notes of its role. */
export function buildRedisRecord(
  node: RedisNode,
  { conf, nextConf, startRecord, dataId, ...probes }: RedisFiles,
): RedisRecord {
  const replicaOf = conf === null ? null : parseReplicaOf(conf);
  return {
    node: node.id,
    known: conf !== null,
    follows: replicaOf,
    hasData: listDataFileNames(node).some((name) => probes.getSize(`${node.dataDir}/${name}`) > 0),
    unread: conf === null || nextConf === null ? null : findOrphanedData(conf, nextConf, probes),
    format: conf === null ? null : detectDataFormat(conf, probes),
    dataId: dataId?.trim() || null,
    epoch: computeReachedEpoch(startRecord, replicaOf),
  };
}

/** A Sentinel's configuration as it has rewritten it; `cluster` is the master's name. */
export function parseSentinelRecord(node: NodeId, cluster: string, conf: string | null): SentinelRecord {
  const monitor = /^sentinel monitor (\S+) (\S+) (\d+) \d+/m.exec(stripQuotes(conf ?? ""));
  const epoch = /^sentinel config-epoch \S+ (\d+)/m.exec(stripQuotes(conf ?? ""));
  const host = monitor?.[2];
  return {
    node,
    known: conf !== null,
    master: monitor?.[1] === cluster && host !== undefined ? { host, port: Number(monitor[3]) } : null,
    epoch: Number(epoch?.[1] ?? 0),
  };
}

/** Of a node of which nothing is there. */
export function createEmptyRedisRecord(node: NodeId): RedisRecord {
  return {
    node,
    known: false,
    follows: null,
    hasData: false,
    unread: null,
    format: null,
    dataId: null,
    epoch: 0,
  };
}

export function createEmptySentinelRecord(node: NodeId): SentinelRecord {
  return { node, known: false, master: null, epoch: 0 };
}

const START_RECORD_PATTERN = /^(0|[1-9]\d*) (master|forced|replica)(?: (\S+) (\d+))? *\n/;

/** Formats a start record that holds an epoch and no role, so that it is valid with any configuration. */
export function formatEpochRecord(epoch: number): string {
  return `${epoch} forced \n`;
}

/** The same rule as `lived_epoch` of assets/node-start.sh, which writes `started`: "EPOCH ROLE [HOST PORT]". Null if the record is damaged. */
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
 * Where a node's data is. With appendonly on, Redis reads the append-only files alone: a dump.rdb beside them is not
 * data (trap T1).
 */
function listDataFileNames(node: RedisNode): string[] {
  const getSetting = (name: string, fallback: string) => getDirectiveValue(node, name) ?? fallback;
  if (!node.appendOnly) return [getSetting("dbfilename", "dump.rdb")];
  return [getSetting("appendfilename", "appendonly.aof"), getSetting("appenddirname", "appendonlydir")];
}

/** The master that a configuration follows; null = it says that its node is one. */
export function parseReplicaOf(conf: string): Address | null {
  const line = [...stripQuotes(conf).matchAll(/^(?:replicaof|slaveof) (\S+) (\d+)\s*$/gm)].at(-1);
  return line?.[1] === undefined ? null : { host: line[1], port: Number(line[2]) };
}

/** Redis quotes arguments that need it; names and addresses never hold a quote themselves. */
function stripQuotes(conf: string): string {
  return conf.replaceAll('"', "");
}
