import { isHiddenNode, type NodeId, type Topology } from "../config/topology.ts";
import type { AuxServiceKind } from "../config/aux-services.ts";
import type { Finding } from "./finding.ts";
import type {
  Address,
  NodeState,
  FailoverPauseStatus,
  Progress,
  RedisStatus,
  SentinelStatus,
  Snapshot,
} from "./snapshot.ts";
import { findRedisNodeIdAt } from "./cluster-view.ts";

/**
 * The output of `vedette status --json`. Within one `schema` version, fields may be added but are never
 * renamed or removed.
 */
export interface StatusJson {
  schema: 1;
  cluster: string;
  /** When the status was observed, as an ISO 8601 time in UTC. */
  observedAt: string;
  master: NamedAddress | null;
  epoch: number | null;
  quorum: { ok: boolean; needed: number; reachable: number };
  nodes: NodeJson[];
  sentinels: SentinelJson[];
  /** The active failover pause, or null. Times are ISO 8601 in UTC. */
  pause: { by: string; reason: string; since: string; until: string } | null;
  /** The auxiliary services, in startup order. */
  monitoring: { name: string; kind: AuxServiceKind; state: "up" | "down" | "missing"; url: string }[];
  findings: Finding[];
}

/** An address and the node that it belongs to. `node` is null if the address is not in the topology. */
export interface NamedAddress {
  node: NodeId | null;
  host: string;
  port: number;
}

export interface NodeJson {
  node: NodeId;
  host: string;
  port: number;
  state: NodeState;
  role: "master" | "replica" | null;
  /** True if the Sentinels do not announce this replica to clients (`replica-announced no`). */
  hidden: boolean;
  link: "up" | "sync" | "down" | null;
  offset: number | null;
  lagBytes: number | null;
  lagSeconds: number | null;
  memoryBytes: number | null;
  clients: number | null;
  opsPerSecond: number | null;
  version: string | null;
  uptimeSeconds: number | null;
  /** Null unless the node is loading, syncing or saving its data set. */
  progress: Progress | null;
}

export interface SentinelJson {
  node: NodeId;
  host: string;
  port: number;
  up: boolean;
  master: NamedAddress | null;
  epoch: number | null;
  flags: string[];
}

/** Converts a snapshot and its findings to the output of `vedette status --json`. */
export function toStatusJson(
  topology: Topology,
  snapshot: Snapshot,
  findings: readonly Finding[],
): StatusJson {
  return {
    schema: 1,
    cluster: snapshot.cluster,
    observedAt: new Date(snapshot.observedAt).toISOString(),
    master: snapshot.master === null ? null : toNamedAddress(topology, snapshot.master),
    epoch: snapshot.epoch,
    quorum: {
      ok: snapshot.quorum.ok,
      needed: snapshot.quorum.needed,
      reachable: snapshot.quorum.reachable,
    },
    nodes: snapshot.nodes.map((node) => toNodeJson(topology, node)),
    sentinels: snapshot.sentinels.map((sentinel) => toSentinelJson(topology, sentinel)),
    pause: toPauseJson(snapshot.pause),
    monitoring: snapshot.auxServices.map(({ node, kind, state, url, unavailableReason }) => ({
      name: node,
      kind,
      state: state === "running" ? "up" : unavailableReason === null ? "down" : "missing",
      url,
    })),
    findings: findings.map(({ code, severity, node, message, action }) => ({
      code,
      severity,
      node,
      message,
      action,
    })),
  };
}

function toPauseJson(pause: FailoverPauseStatus | null): StatusJson["pause"] {
  if (pause === null) return null;
  const { by, reason, since, until } = pause;
  return { by, reason, since: new Date(since).toISOString(), until: new Date(until).toISOString() };
}

function toNodeJson(topology: Topology, node: RedisStatus): NodeJson {
  return {
    node: node.node,
    host: node.host,
    port: node.port,
    state: node.state,
    role: node.role,
    hidden: isHiddenNode(topology, node.node),
    link: node.link,
    offset: node.offset,
    lagBytes: node.lagBytes,
    lagSeconds: node.lagSeconds,
    memoryBytes: node.memoryBytes,
    clients: node.clients,
    opsPerSecond: node.opsPerSecond,
    version: node.version,
    uptimeSeconds: node.uptimeSeconds,
    progress: node.progress,
  };
}

function toSentinelJson(topology: Topology, sentinel: SentinelStatus): SentinelJson {
  return {
    node: sentinel.node,
    host: sentinel.host,
    port: sentinel.port,
    up: sentinel.up,
    master: sentinel.master === null ? null : toNamedAddress(topology, sentinel.master),
    epoch: sentinel.epoch,
    flags: sentinel.flags,
  };
}

function toNamedAddress(topology: Topology, { host, port }: Address): NamedAddress {
  return { node: findRedisNodeIdAt(topology, { host, port }), host, port };
}
