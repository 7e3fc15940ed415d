import { formatS3Url } from "./s3-url.ts";
import type { ConfigProblem } from "./config-problems.ts";
import type { ClusterSettings } from "./settings/cluster-settings.ts";
import type { SettingOrigin } from "./value-resolver.ts";
import { parseSize } from "../base/units.ts";
import type { SentinelSettings } from "./settings/node-settings.ts";
import { RUNTIME_TRAITS } from "./runtime-traits.ts";
import type { Durability } from "./settings/durability.ts";
import type { BundledModule } from "./bundled-modules.ts";
import { ACL_USERS, getAclUserName } from "./acl-users.ts";

/**
 * The topology: the desired state of a cluster after defaults, profiles and units have been resolved.
 *
 * It is plain data. Paths are absolute, durations are in ms, and sizes are in bytes. Directive arguments keep
 * their Redis notation.
 */

/**
 * The name of one process, such as `redis-slave-1`. It is a fixed identifier and does not indicate the node's
 * current role.
 */
export type NodeId = string;

/** One line of a redis.conf or sentinel.conf: `args` are unquoted. */
export interface Directive {
  name: string;
  args: string[];
  origin: SettingOrigin;
  /** Marks a user from `security.users`. Rendered files omit the line, and the runtime adds it with the password's hash. */
  needsPassword?: true;
}

interface NodeBase {
  id: NodeId;
  /** The name of the entry in `hosts` that runs the node. Absent with other runtimes. */
  hostName?: string;
  /** Addresses the process listens on. */
  bind: string[];
  /**
   * The address that peers, Sentinels and clients use: the announce address if set, otherwise the first bind
   * address.
   */
  host: string;
  port: number;
  /**
   * The address at which this host connects to the node. On a Docker bridge network, this is the published
   * port.
   */
  connectAddress: { host: string; port: number };
  /**
   * The reason why the node must announce its address explicitly; null if its peers can detect the address.
   */
  announceOrigin: SettingOrigin | null;
  directives: Directive[];
}

export interface RedisNode extends NodeBase {
  kind: "redis";
  /** The absolute path of the directory that holds the RDB and AOF files. */
  dataDir: string;
  /** The `replica-priority` after the node has synced. A node with priority 0 is never promoted. */
  priority: number;
  /**
   * The values of `min-replicas-to-write` and `min-replicas-max-lag` (seconds) after the start fence is
   * lifted.
   */
  minReplicas: { toWrite: number; maxLag: number };
  /**
   * True with `replica-announced no`. While the node is a replica, Sentinels do not list it to any client,
   * including Vedette. It is never promoted.
   */
  hidden: boolean;
  /** Whether the append-only file is enabled. */
  appendOnly: boolean;
}

export interface SentinelNode extends NodeBase {
  kind: "sentinel";
}

export type ClusterNode = RedisNode | SentinelNode;

/** How nodes run: as local processes, Docker containers, Kubernetes pods, or systemd units on several hosts. */
export type RuntimeKind = ClusterSettings["runtime"];

/** The settings that are resolved into the nodes, and so are not copied to the topology. */
type AbsorbedSettingKey = "naming" | "profile" | "size" | "bind" | "announce" | "agentPort" | "durability";

/**
 * A cluster's resolved configuration: the top-level `ClusterSettings` and the values derived from them. A
 * disabled section is null.
 */
export interface Topology extends Omit<ClusterSettings, AbsorbedSettingKey> {
  /** True if the file does not set `images.redis`, so that a new version of Vedette can change it. */
  usesDefaultImage?: boolean;
  durability: Durability;
  /** Which of these settings the file leaves to the general default. */
  usesDefault: { auth: boolean; durability: boolean; backupSchedule: boolean };
  /** Absolute path of vedette.yaml, or null for the built-in defaults. */
  file: string | null;
  /** The absolute directory against which relative paths in the configuration file are resolved. */
  baseDir: string;
  /** The absolute path of the cluster's state directory, by default `.vedette/<name>`. */
  stateDir: string;
  /** The name of the entry in `hosts` on which this process runs. Null on a workstation and with other runtimes. */
  localHost: string | null;
  /** The port of every host's agent. Only the `hosts` runtime has agents. */
  agentPort: number;
  /** The modules that `redis.modules` names. The data nodes have their `loadmodule` directives. */
  bundledModules: BundledModule[];
  redis: {
    /** The data nodes. The first is the initial master; after that, Sentinel assigns the roles. */
    nodes: [RedisNode, ...RedisNode[]];
  };
  sentinel: Omit<SentinelSettings, "count" | "port" | "quorum" | "config" | "nodes"> & {
    nodes: [SentinelNode, ...SentinelNode[]];
    quorum: number;
    /**
     * The down-after stored in sentinel.conf, which is safe with the periods that a Sentinel starts with.
     * Never less than `downAfterMs`.
     */
    startDownAfterMs: number;
  };
  /** On Kubernetes, the address of the Service that selects the master. */
  masterService?: { host: string; port: number };
  /** The data nodes that the proxy checks during an adoption: the managed nodes and the external master. */
  proxyBackends?: Pick<Topology, "redis">;
}

/** A topology with the origin of each setting, indexed by dotted key such as `redis.port`. */
export interface ResolvedTopology {
  topology: Topology;
  origins: Map<string, SettingOrigin>;
  /** Advice about settings that are valid but may be unintended. Every item has level `info`. */
  advice: ConfigProblem[];
}

type NodeWithDirectives = Pick<ClusterNode, "directives">;

/** Returns the first argument of a node's directive. As in Redis, the last occurrence wins. */
export function getDirectiveValue({ directives }: NodeWithDirectives, directive: string): string | undefined {
  return directives.findLast(({ name }) => name === directive)?.args[0];
}

/** Returns true if the configuration chooses an `allkeys-*` policy, as `profile: cache` does. Such a cluster is meant to be full. */
export function isCacheByDesign({ redis }: Topology): boolean {
  return redis.nodes.every((node) => /^allkeys-/i.test(getDirectiveValue(node, "maxmemory-policy") ?? ""));
}

/**
 * Returns a node's configured `maxclients`. Redis may lower the limit at startup if too few file descriptors
 * are available.
 */
export function getMaxClients(node: NodeWithDirectives): number {
  const configured = Number(getDirectiveValue(node, "maxclients"));
  return configured > 0 ? configured : 10_000;
}

/** Returns a node's configured `maxmemory` in bytes, or 0 if it is unlimited. */
export function getMaxMemory(node: NodeWithDirectives): number {
  return parseSize(getDirectiveValue(node, "maxmemory") ?? "0") ?? 0;
}

/** Returns the data nodes followed by the Sentinels. */
export function listAllNodes(topology: Topology): ClusterNode[] {
  return [...topology.redis.nodes, ...topology.sentinel.nodes];
}

/** Returns a copy of the topology with a function applied to every data node and Sentinel. */
export function mapNodes(topology: Topology, transform: <T extends ClusterNode>(node: T) => T): Topology {
  const [redis, ...replicas] = topology.redis.nodes;
  const [sentinel, ...sentinels] = topology.sentinel.nodes;
  return {
    ...topology,
    redis: { nodes: [transform(redis), ...replicas.map(transform)] },
    sentinel: { ...topology.sentinel, nodes: [transform(sentinel), ...sentinels.map(transform)] },
  };
}

/** Returns the data node or Sentinel with this ID, or null if there is none. */
export function findNode(topology: Topology, id: NodeId): ClusterNode | null {
  return listAllNodes(topology).find((node) => node.id === id) ?? null;
}

/**
 * Returns whether the supervisor in this process is responsible for a node's process. On plain hosts, each
 * supervisor handles only the processes of its own host.
 */
export function isOnLocalHost({ localHost }: Topology, { hostName }: { hostName?: string }): boolean {
  return localHost === null || hostName === localHost;
}

/**
 * Returns the directory that contains the cluster's backups unless they are in S3. On plain hosts, each cluster has
 * its own, because it copies all files in it to its other hosts.
 */
export function getBackupDir({ backup, hosts, name }: Topology): string {
  return hosts.length === 0 ? backup.dir : `${backup.dir}/${name}`;
}

/** Returns the location of the configured backup store, as `BackupStore.location` has it. */
export function getBackupStoreLocation(topology: Topology): string {
  const { s3 } = topology.backup;
  return s3 === null ? getBackupDir(topology) : formatS3Url(s3);
}

/** Returns ` on host NAME` for a message about a node's files or process, or an empty string without `hosts`. */
export function formatHostSuffix(topology: Topology, id: NodeId): string {
  const hostName = findNode(topology, id)?.hostName;
  return hostName === undefined ? "" : ` on host ${hostName}`;
}

/** Returns ` on host NAME` for a message about this process or its files, or an empty string without `hosts`. */
export function formatLocalHostSuffix({ localHost }: Topology): string {
  return localHost === null ? "" : ` on host ${localHost}`;
}

/** Returns `-NAME` for the name of a file that another host may create at the same time, or an empty string without `hosts`. */
export function getLocalHostIdSuffix({ localHost }: Topology): string {
  return localHost === null ? "" : `-${localHost}`;
}

/** Returns true if the cluster runs on plain hosts and this process does not. The cluster's paths then refer to the hosts. */
export function isOnWorkstation({ hosts, localHost }: Topology): boolean {
  return hosts.length > 0 && localHost === null;
}

/** Returns whether a node is configured to be hidden from Sentinel clients (`replica-announced no`). */
export function isHiddenNode(topology: Topology, id: NodeId): boolean {
  return topology.redis.nodes.some((node) => node.id === id && node.hidden);
}

/** Returns the node that listens on this address, or null if the address belongs to no managed node. */
export function findNodeByAddress(topology: Topology, host: string, port: number): ClusterNode | null {
  return (
    listAllNodes(topology).find(
      (node) =>
        (node.port === port && (node.host === host || node.bind.includes(host))) ||
        (node.connectAddress.port === port && node.connectAddress.host === host),
    ) ?? null
  );
}

/** The fields needed to connect to a server. */
export type ServerEndpoint = Pick<ClusterNode, "host" | "port" | "connectAddress">;

/**
 * Returns a node's connection target: the address that identifies it and, as `via`, the address to connect
 * to.
 */
export function getConnectTarget({ host, port, connectAddress }: ServerEndpoint) {
  return { host, port, via: connectAddress };
}

/**
 * Returns the connection target for an address that a Sentinel reported. A managed node's address is mapped
 * to the one that this host can reach.
 */
export function resolveConnectTarget(topology: Topology, { host, port }: { host: string; port: number }) {
  return { host, port, via: findNodeByAddress(topology, host, port)?.connectAddress ?? { host, port } };
}

/**
 * Returns a `natMap` from announced `host:port` to the address reachable from this host, for the nodes where
 * the two differ.
 */
export function createNatMap(topology: Topology): Record<string, { host: string; port: number }> {
  const translated = listAllNodes(topology).filter(
    ({ host, port, connectAddress }) => connectAddress.host !== host || connectAddress.port !== port,
  );
  return Object.fromEntries(
    translated.map(({ host, port, connectAddress }) => [`${host}:${port}`, connectAddress]),
  );
}

/** Returns whether the nodes run on a Docker bridge network, whose addresses other hosts cannot reach. */
export function usesBridgeNetwork({ runtime, docker }: Pick<Topology, "runtime" | "docker">): boolean {
  return RUNTIME_TRAITS[runtime].usesDockerNetwork && docker.network === "bridge";
}

/** Returns whether each node has its own network namespace, in which it listens on all interfaces. */
export function hasIsolatedNetwork(topology: Topology): boolean {
  return RUNTIME_TRAITS[topology.runtime].hasAddressPerNode || usesBridgeNetwork(topology);
}

/** Returns the number of Sentinels that form a majority, which a Sentinel needs to lead a failover. */
export function getSentinelMajority(topology: Topology): number {
  return getMajority(topology.sentinel.nodes.length);
}

/** Returns the smallest number that is more than half of `count`. */
export function getMajority(count: number): number {
  return Math.floor(count / 2) + 1;
}

/**
 * Returns whether a node has neither an append-only file nor a save point, so that by default it loses all
 * data when it exits.
 */
export function isPersistenceDisabled(node: RedisNode): boolean {
  const saves = node.directives.filter((directive) => directive.name === "save");
  // Only the last line matters, because `save ""` clears all earlier save points.
  return !node.appendOnly && saves.at(-1)?.args.join("") === "";
}

/** Returns true if every data node has Valkey's `rdb-version-check relaxed`, with which it can load RDB files of Redis 7.4 or later. */
export function hasRelaxedRdbCheck({ redis }: Topology): boolean {
  return redis.nodes.every((node) => getDirectiveValue(node, "rdb-version-check") === "relaxed");
}

/** Returns the names of the ACL users that Vedette manages, including `default`. */
export function listManagedUserNames({ security }: Topology): string[] {
  return ["default", ...ACL_USERS.map((user) => getAclUserName(user, security.application))];
}
