import type { JsonHeader } from "../../base/json-header.ts";
import { findNode, isHiddenNode, type NodeId, type Topology } from "../../config/topology.ts";
import type { AuxServiceKind } from "../../config/aux-services.ts";
import type { Availability, AvailabilityAnswer, WriteAvailability } from "../availability/availability.ts";
import type { Finding } from "../finding.ts";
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
  Quorum,
} from "../snapshot.ts";
import { findRedisNodeIdAt } from "../cluster-view.ts";
import { toStandbyJson, type StandbyJson } from "../standby/standby-summary.ts";
import { toSwitchoverScheduleJson, type SwitchoverScheduleJson } from "../failover/switchover-schedule.ts";
import { listOpenIncidents, toIncidentJson, type IncidentJson } from "../incident.ts";

/** The fields that the outputs of `vedette status` and `vedette sentinel-status` share. */
export interface SentinelConsensusJson extends JsonHeader {
  observedAt: string;
  /**
   * The master that the Sentinels give to clients. Null unless a majority of the configured Sentinels reports the
   * same one.
   */
  master: NamedAddress | null;
  /** The highest config epoch that any Sentinel reports. Every failover increases it. */
  epoch: number | null;
  /** Whether the Sentinels can run a failover. */
  quorum: Quorum;
}

/** The output of `vedette status --json`. */
export interface StatusJson extends SentinelConsensusJson {
  /** Whether the master accepts writes. See [Availability](docs/concepts/how-it-works.md#availability). */
  writes: Required<Omit<WriteAvailability, "since">> & {
    /** The start of the outage, if the supervisor recorded it. */
    since: string | null;
  };
  /** Whether a new client can discover the master through a Sentinel. */
  discovery: AvailabilityAnswer;
  /** Whether the Sentinels would promote a replica if the master failed now. */
  failover: AvailabilityAnswer;
  /** Null unless the cluster is a standby. A healthy standby has no master, and answers no to the three questions above. */
  standby: StandbyJson | null;
  /** The entries in `hosts`. Empty with other runtimes. */
  hosts: HostJson[];
  /** All configured data nodes, running or not. */
  nodes: NodeJson[];
  /** All configured Sentinels, running or not. */
  sentinels: SentinelJson[];
  /** The active failover pause. */
  pause: { by: string; reason: string; since: string; until: string } | null;
  /** The scheduled switchover, or the last one if it was dropped or failed. */
  scheduledSwitchover: SwitchoverScheduleJson | null;
  /**
   * The proxy, the console and the monitoring services.
   *
   * They are in startup order.
   */
  monitoring: { name: string; kind: AuxServiceKind; state: "up" | "down" | "missing"; url: string }[];
  /** Errors come first. */
  findings: Finding[];
  /** The open incidents, oldest first. */
  incidents: IncidentJson[];
}

/** An address and the node that it belongs to. */
export interface NamedAddress {
  /** Null if the address is not a node of this cluster. */
  node: NodeId | null;
  host: string;
  port: number;
}

export interface HostJson {
  name: string;
  address: string;
  /** `agent-down` if only the host's data node or Sentinel replies. */
  state: "up" | "agent-down" | "unreachable";
  /** Why the agent does not reply. */
  reason: string | null;
  supervisor: "running" | "stopped" | "hung" | "unknown";
}

/** The process of a data node or Sentinel. */
interface ProcessJson {
  /** The process ID on its host. */
  pid: number | null;
  /** The process was started and has not been stopped since. */
  shouldRun: boolean;
  uptimeSeconds: number | null;
}

export interface NodeJson extends ProcessJson {
  /** A name is not a role: after a failover, `redis-master` may be a replica. */
  node: NodeId;
  /** The name of its entry in `hosts`. Null with other runtimes. */
  hostName: string | null;
  host: string;
  port: number;
  /** A `waiting` node is in [safe start](docs/concepts/how-it-works.md#safe-start). */
  state: NodeState;
  /** As the node reports it. */
  role: "master" | "replica" | null;
  /** True if the Sentinels do not announce this replica to clients (`replica-announced no`). */
  hidden: boolean;
  /** A replica's link to the master. */
  link: "up" | "sync" | "down" | null;
  /** The replication offset. */
  offset: number | null;
  /** How far the replica is behind the master. Null if the offsets are not comparable. */
  lagBytes: number | null;
  /** The time since the replica last received data from the master, or since its link went down. */
  lagSeconds: number | null;
  /** `used_memory` from `INFO`. */
  memoryBytes: number | null;
  /** The connected clients, including Vedette. */
  clients: number | null;
  /** Commands per second, including replicated ones. */
  opsPerSecond: number | null;
  /** The server version. */
  version: string | null;
  /** Null unless the node is loading, syncing or saving its data set. */
  progress: Progress | null;
}

export interface SentinelJson extends ProcessJson {
  node: NodeId;
  /** The name of its entry in `hosts`. Null with other runtimes. */
  hostName: string | null;
  host: string;
  port: number;
  /** The Sentinel replied. */
  up: boolean;
  /** The master that this Sentinel gives to clients. */
  master: NamedAddress | null;
  /** Its config epoch. */
  epoch: number | null;
  /** Its flags for the master, such as `s_down`, `o_down` and `failover_in_progress`. */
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
    standby: toStandbyJson(snapshot),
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

/** The output of `vedette sentinel-status --json`. */
export interface SentinelStatusJson extends SentinelConsensusJson {
  sentinels: SentinelDetailsJson[];
}

interface SentinelDetailsJson extends SentinelJson {
  /** Why it did not reply. */
  reason: string | null;
  /** The result of `SENTINEL CKQUORUM`. */
  quorumOk: boolean | null;
  /** The reply to `SENTINEL CKQUORUM`. */
  quorumMessage: string | null;
  /** The Sentinel is in TILT mode. */
  tilt: boolean;
  /** Its effective down-after. */
  downAfterMs: number | null;
  /** The replicas that it knows. */
  replicas: (NamedAddress & { flags: string[]; linkUp: boolean; priority: number; offset: number | null })[];
  /** The other Sentinels that it knows. */
  peers: { host: string; port: number; up: boolean; lastPingReplyMs: number | null }[];
}

/** Converts a snapshot to the output of `vedette sentinel-status --json`. */
export function toSentinelStatusJson(topology: Topology, snapshot: Snapshot): SentinelStatusJson {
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
