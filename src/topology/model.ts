import type { FailoverProfile } from "./failover-profiles.ts";
import type { ConfigProblem } from "./problems.ts";
import type { SecuritySettings } from "./security.ts";
import type { ClusterSettings } from "./settings.ts";
import type { SettingOrigin } from "./values-with-origin.ts";
import { parseSize } from "./units.ts";
import type { SentinelSettings } from "./node-keys.ts";

/**
 * The topology: what the user wants, after defaults, profiles and units have been worked out.
 *
 * Everything here is a value. Paths are absolute, durations are milliseconds, sizes are bytes unless they
 * stand in a directive (where they stay as Redis reads them).
 */

/** The name of one process, as the seed names it. It is an address, never a role. */
export type NodeId = string;

/** One line of a redis.conf or sentinel.conf: `args` are unquoted. */
export interface Directive {
  name: string;
  args: string[];
  origin: SettingOrigin;
}

interface NodeBase {
  id: NodeId;
  /** Addresses the process listens on. */
  bind: string[];
  /** The address that peers, Sentinels and clients use: the announced one, else the first bound one. */
  host: string;
  port: number;
  /** Where this machine reaches it: in a container's own network that is a published port. */
  reach: { host: string; port: number };
  /** Why the node must be told its own address; null where peers find out by themselves. */
  announced: SettingOrigin | null;
  directives: Directive[];
}

export interface RedisNode extends NodeBase {
  kind: "redis";
  /** Absolute. RDB and AOF live here. */
  dataDir: string;
  /** `replica-priority` once the node has synced; 0 means never to be promoted. */
  priority: number;
  /** `min-replicas-to-write` and `min-replicas-max-lag` (s) once the start fence is lifted. */
  minReplicas: { toWrite: number; maxLag: number };
  /** `replica-announced no`: Sentinels tell nobody of it while it is a replica, us included, and never promote it. */
  hidden: boolean;
  /** False when the node keeps no append-only file. */
  appendOnly: boolean;
}

export interface SentinelNode extends NodeBase {
  kind: "sentinel";
}

export type ClusterNode = RedisNode | SentinelNode;

/** Where nodes run: as plain processes, in containers, or as pods. */
export type RuntimeKind = ClusterSettings["runtime"];

/** Keys that are worked into the nodes, or into `failover`. */
type AbsorbedSettingKey =
  | "naming"
  | "profile"
  | "size"
  | "bind"
  | "announce"
  | "failover"
  | "fastFailover"
  | "spreadDecision";

/** The keys of settings.ts under their own names, a section that is off as null, and what follows from them. */
export interface Topology extends Omit<ClusterSettings, AbsorbedSettingKey> {
  failover: {
    /** Where the settings of `sentinel` come from that the file does not give. */
    profile: FailoverProfile;
    /** Ask Sentinel for a failover as soon as the runtime reports that the master's process has ended. */
    fast: boolean;
    /** Spread what the asked Sentinel decided to the others, instead of waiting for its next poll. */
    spread: boolean;
  };
  /** Absolute path of vedette.yaml, or null for the built-in defaults. */
  file: string | null;
  /** Absolute directory that relative paths of the file start from. */
  baseDir: string;
  /** Absolute: `.vedette/<name>`. */
  stateDir: string;
  redis: {
    /** The first one is the initial master; later roles are Sentinel's business. */
    nodes: [RedisNode, ...RedisNode[]];
  };
  sentinel: Omit<SentinelSettings, "count" | "port" | "quorum" | "config" | "nodes"> & {
    nodes: [SentinelNode, ...SentinelNode[]];
    quorum: number;
    /** The down-after that stands on disk: safe with the periods that a Sentinel starts with. Never below `downAfterMs`. */
    startDownAfterMs: number;
  };
  /** The data nodes that the proxy checks during an adoption: the managed nodes and the external master. */
  proxied?: Pick<Topology, "redis">;
  /** The proxy takes both plain text and this TLS: while clients may still come in the old way. */
  proxiesBothWays?: SecuritySettings["tls"];
}

/** A topology together with the origin of each key, `redis.port` → where it came from. */
export interface ResolvedTopology {
  topology: Topology;
  origins: Map<string, SettingOrigin>;
  /** Advice on settings that the file allows but its author may not have meant; every item has level `info`. */
  advice: ConfigProblem[];
}

type NodeWithDirectives = Pick<ClusterNode, "directives">;

/** The first word of a directive, as the server would take it: the last line counts. */
export function getDirectiveValue({ directives }: NodeWithDirectives, directive: string): string | undefined {
  return directives.findLast(({ name }) => name === directive)?.args[0];
}

/** How many clients a node is to take (`maxclients`); its process may lower it when it starts, for want of open files. */
export function getMaxClients(node: NodeWithDirectives): number {
  const configured = Number(getDirectiveValue(node, "maxclients"));
  return configured > 0 ? configured : 10_000;
}

/** `maxmemory`: bytes, 0 for no limit. */
export function getMaxMemory(node: NodeWithDirectives): number {
  return parseSize(getDirectiveValue(node, "maxmemory") ?? "0") ?? 0;
}

export function listAllNodes(topology: Topology): ClusterNode[] {
  return [...topology.redis.nodes, ...topology.sentinel.nodes];
}

/** The same cluster with what `change` makes of each of its nodes. */
export function mapNodes(topology: Topology, transform: <T extends ClusterNode>(node: T) => T): Topology {
  const [redis, ...replicas] = topology.redis.nodes;
  const [sentinel, ...sentinels] = topology.sentinel.nodes;
  return {
    ...topology,
    redis: { nodes: [transform(redis), ...replicas.map(transform)] },
    sentinel: { ...topology.sentinel, nodes: [transform(sentinel), ...sentinels.map(transform)] },
  };
}

export function findNode(topology: Topology, id: NodeId): ClusterNode | null {
  return listAllNodes(topology).find((node) => node.id === id) ?? null;
}

/** Whether Sentinels keep a node from their clients, on purpose. */
export function isHiddenNode(topology: Topology, id: NodeId): boolean {
  return topology.redis.nodes.some((node) => node.id === id && node.hidden);
}

/** The node that listens on this address, or null for an address that is none of ours. */
export function findNodeByAddress(topology: Topology, host: string, port: number): ClusterNode | null {
  return (
    listAllNodes(topology).find(
      (node) =>
        (node.port === port && (node.host === host || node.bind.includes(host))) ||
        (node.reach.port === port && node.reach.host === host),
    ) ?? null
  );
}

/** The fields needed to connect to a server. */
export type ServerEndpoint = Pick<ClusterNode, "host" | "port" | "reach">;

/** How to connect to a node: under the address by which it is known, through the one at which it is reached. */
export function getConnectTarget({ host, port, reach }: ServerEndpoint) {
  return { host, port, via: reach };
}

/** The same for an address that a Sentinel told. */
export function resolveConnectTarget(topology: Topology, { host, port }: { host: string; port: number }) {
  return { host, port, via: findNodeByAddress(topology, host, port)?.reach ?? { host, port } };
}

/** Where this machine finds the nodes that are known under another address: `host:port` → address, as a natMap has it. */
export function createNatMap(topology: Topology): Record<string, { host: string; port: number }> {
  const translated = listAllNodes(topology).filter(
    ({ host, port, reach }) => reach.host !== host || reach.port !== port,
  );
  return Object.fromEntries(translated.map(({ host, port, reach }) => [`${host}:${port}`, reach]));
}

/** Nodes are in a network of their own, where each has an address that other machines do not see. */
export function usesBridgeNetwork(topology: Topology): boolean {
  return topology.runtime === "docker" && topology.docker.network === "bridge";
}

/** Nodes listen on all addresses of a container of their own, where nobody else does. */
export function hasIsolatedNetwork(topology: Topology): boolean {
  return topology.runtime === "kubernetes" || usesBridgeNetwork(topology);
}

/** Votes a Sentinel needs to lead a failover. */
export function getSentinelMajority(topology: Topology): number {
  return getMajority(topology.sentinel.nodes.length);
}

/** With which clients of the proxy may come; null for plain text alone. */
export function getProxyTls({ security, proxiesBothWays }: Topology): SecuritySettings["tls"] {
  return security.tls ?? proxiesBothWays ?? null;
}

/** More than half of `count` voters. */
export function getMajority(count: number): number {
  return Math.floor(count / 2) + 1;
}

/** Neither an append-only file nor a save point: without help such a node would lose everything at its end. */
export function isPersistenceDisabled(node: RedisNode): boolean {
  const saves = node.directives.filter((directive) => directive.name === "save");
  // The last line counts: `save ""` takes back all save points before it.
  return !node.appendOnly && saves.at(-1)?.args.join("") === "";
}
