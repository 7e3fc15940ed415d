import { findNode, isHiddenNode, type NodeId, type Topology } from "../config/topology.ts";
import type { AuxServiceKind } from "../config/aux-services.ts";
import type { Availability, AvailabilityAnswer, WriteAvailability } from "./availability.ts";
import type { Finding } from "./finding.ts";
import { listUnreachableHosts } from "./host-status.ts";
import type {
  Address,
  NodeState,
  FailoverPauseStatus,
  Progress,
  RedisStatus,
  SentinelStatus,
  Snapshot,
  SupervisorStatus,
} from "./snapshot.ts";
import { findRedisNodeIdAt } from "./cluster-view.ts";
import { toSwitchoverScheduleJson, type SwitchoverScheduleJson } from "./switchover-schedule.ts";
import { listOpenIncidents, toIncidentJson, type IncidentJson } from "./incident.ts";

/**
 * The output of `vedette status --json`. Within one `schema` version, fields may be added but are never
 * renamed or removed.
 */
export interface StatusJson {
  schema: 1;
  cluster: string;
  /** When the status was observed, as an ISO 8601 time in UTC. */
  observedAt: string;
  /** Whether the master accepts writes. `since` is an ISO 8601 time in UTC. */
  writes: Required<Omit<WriteAvailability, "since">> & { since: string | null };
  /** Whether a new client can discover the master through a Sentinel. */
  discovery: AvailabilityAnswer;
  /** Whether the Sentinels would promote a replica if the master failed now. */
  failover: AvailabilityAnswer;
  /** The master that a majority of the Sentinels reports. Without a majority, see `writes.node`. */
  master: NamedAddress | null;
  epoch: number | null;
  quorum: { ok: boolean; needed: number; reachable: number };
  /** The entries in `hosts`. Empty with other runtimes. */
  hosts: HostJson[];
  nodes: NodeJson[];
  sentinels: SentinelJson[];
  /** The active failover pause, or null. Times are ISO 8601 in UTC. */
  pause: { by: string; reason: string; since: string; until: string } | null;
  /** The scheduled switchover, or the last one if it was dropped or failed. */
  scheduledSwitchover: SwitchoverScheduleJson | null;
  /** The auxiliary services, in startup order. */
  monitoring: { name: string; kind: AuxServiceKind; state: "up" | "down" | "missing"; url: string }[];
  findings: Finding[];
  /** The incidents that nobody has acknowledged, oldest first. */
  incidents: IncidentJson[];
}

/** An address and the node that it belongs to. `node` is null if the address is not in the topology. */
export interface NamedAddress {
  node: NodeId | null;
  host: string;
  port: number;
}

export interface HostJson {
  name: string;
  address: string;
  /** `agent-down` if only the host's data node or Sentinel replies. */
  state: "up" | "agent-down" | "unreachable";
  /** Why the agent does not reply, or null. */
  reason: string | null;
  supervisor: "running" | "stopped" | "hung" | "unknown";
}

/** The process of a data node or Sentinel. */
interface ProcessJson {
  pid: number | null;
  /** True if the user started the process and has not stopped it since. */
  shouldRun: boolean;
  uptimeSeconds: number | null;
}

export interface NodeJson extends ProcessJson {
  node: NodeId;
  /** The name of the node's entry in `hosts`. Null with other runtimes. */
  hostName: string | null;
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
  /** Null unless the node is loading, syncing or saving its data set. */
  progress: Progress | null;
}

export interface SentinelJson extends ProcessJson {
  node: NodeId;
  hostName: string | null;
  host: string;
  port: number;
  up: boolean;
  master: NamedAddress | null;
  epoch: number | null;
  flags: string[];
}

/** Converts a snapshot, its findings and its availability to the output of `vedette status --json`. */
export function toStatusJson(
  topology: Topology,
  snapshot: Snapshot,
  findings: readonly Finding[],
  { writes, discovery, failover }: Availability,
): StatusJson {
  return {
    schema: 1,
    cluster: snapshot.cluster,
    observedAt: new Date(snapshot.observedAt).toISOString(),
    writes: {
      ...writes,
      since: writes.since === null ? null : new Date(writes.since).toISOString(),
      endpoints: writes.endpoints ?? [],
    },
    discovery,
    failover,
    master: snapshot.master === null ? null : toNamedAddress(topology, snapshot.master),
    epoch: snapshot.epoch,
    quorum: {
      ok: snapshot.quorum.ok,
      needed: snapshot.quorum.needed,
      reachable: snapshot.quorum.reachable,
    },
    hosts: toHostsJson(topology, snapshot),
    nodes: snapshot.nodes.map((node) => toNodeJson(topology, node)),
    sentinels: snapshot.sentinels.map((sentinel) => toSentinelJson(topology, sentinel)),
    pause: toPauseJson(snapshot.pause),
    scheduledSwitchover: snapshot.switchoverSchedule
      ? toSwitchoverScheduleJson(snapshot.switchoverSchedule)
      : null,
    monitoring: snapshot.auxServices.map(({ node, kind, state, url, unavailableReason }) => ({
      name: node,
      kind,
      state: state === "running" ? "up" : unavailableReason === null ? "down" : "missing",
      url,
    })),
    findings: findings.map(({ code, severity, node, message, action, remedy }) => ({
      code,
      severity,
      node,
      message,
      action,
      remedy,
    })),
    incidents: listOpenIncidents(snapshot).map((incident) => toIncidentJson(topology, incident)),
  };
}

/** Converts a snapshot to the output of `vedette sentinel-status --json`. */
export function toSentinelStatusJson(topology: Topology, snapshot: Snapshot) {
  const { cluster, observedAt, master, epoch, quorum, sentinels } = snapshot;
  return {
    schema: 1,
    cluster,
    observedAt: new Date(observedAt).toISOString(),
    master: master === null ? null : toNamedAddress(topology, master),
    epoch,
    quorum,
    sentinels: sentinels.map((sentinel) => ({
      ...toSentinelJson(topology, sentinel),
      reason: sentinel.reason,
      quorumOk: sentinel.quorumOk,
      quorumMessage: sentinel.quorumMessage,
      tilt: sentinel.tilt,
      downAfterMs: sentinel.downAfterMs,
      replicas: sentinel.replicas.map(({ host, port, flags, linkUp, priority, offset }) => ({
        ...toNamedAddress(topology, { host, port }),
        flags,
        linkUp,
        priority,
        offset,
      })),
      peers: sentinel.peers.map(({ host, port, up, lastPingReplyMs }) => ({
        host,
        port,
        up,
        lastPingReplyMs,
      })),
    })),
  };
}

/** Summarizes each entry in `hosts`. */
export function toHostsJson({ hosts }: Topology, snapshot: Snapshot): HostJson[] {
  const unreachable = listUnreachableHosts(snapshot);
  return hosts.map(({ name, address }) => {
    const { condition, reason = null } = unreachable.find((host) => host.name === name) ?? {};
    const supervisor = snapshot.supervisor.perHost?.find(({ hostName }) => hostName === name);
    const state = condition === undefined ? "up" : condition === "agent-down" ? condition : "unreachable";
    return { name, address, state, reason, supervisor: toSupervisorState(supervisor) };
  });
}

function toSupervisorState(status: SupervisorStatus | undefined): HostJson["supervisor"] {
  if (status === undefined) return "unknown";
  return status.running ? "running" : status.hungSince === undefined ? "stopped" : "hung";
}

function toPauseJson(pause: FailoverPauseStatus | null): StatusJson["pause"] {
  if (pause === null) return null;
  const { by, reason, since, until } = pause;
  return { by, reason, since: new Date(since).toISOString(), until: new Date(until).toISOString() };
}

function toNodeJson(topology: Topology, node: RedisStatus): NodeJson {
  return {
    node: node.node,
    hostName: findNode(topology, node.node)?.hostName ?? null,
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
    ...toProcessJson(node),
    progress: node.progress,
  };
}

function toSentinelJson(topology: Topology, sentinel: SentinelStatus): SentinelJson {
  return {
    node: sentinel.node,
    hostName: findNode(topology, sentinel.node)?.hostName ?? null,
    host: sentinel.host,
    port: sentinel.port,
    up: sentinel.up,
    master: sentinel.master === null ? null : toNamedAddress(topology, sentinel.master),
    epoch: sentinel.epoch,
    flags: sentinel.flags,
    ...toProcessJson(sentinel),
  };
}

function toProcessJson({ pid, shouldRun, uptimeSeconds }: RedisStatus | SentinelStatus): ProcessJson {
  return { pid, shouldRun, uptimeSeconds };
}

function toNamedAddress(topology: Topology, { host, port }: Address): NamedAddress {
  return { node: findRedisNodeIdAt(topology, { host, port }), host, port };
}
