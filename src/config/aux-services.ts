import { UsageError } from "../base/errors.ts";
import { advise, vedette } from "../base/remedy.ts";
import { CONSOLE_ID, getConsoleUrl } from "./settings/console-settings.ts";
import { getHostProcessId } from "./settings/host-settings.ts";
import type { MonitoringSettings } from "./settings/monitoring-settings.ts";
import { getLocalConnectHost, parseBindEntry } from "./names-and-addresses.ts";
import { PROXY_ID, getProxyClientHost, getProxyHost, listProxyPorts } from "./settings/proxy-settings.ts";
import {
  findNode,
  isOnLocalHost,
  type ClusterNode,
  type NodeId,
  type Topology,
  type RuntimeKind,
} from "./topology.ts";

export const AUX_SERVICE_KINDS = [
  "proxy",
  "console",
  "exporter",
  "prometheus",
  "alertmanager",
  "grafana",
] as const;
export type AuxServiceKind = (typeof AUX_SERVICE_KINDS)[number];

/**
 * An auxiliary service: the proxy, the web console or a monitoring process. It takes no part in replication
 * or failover, and the cluster works without it.
 */
export interface AuxService {
  id: NodeId;
  kind: AuxServiceKind;
  port: number;
  /** The name of the entry in `hosts` that runs the service. Absent with other runtimes. */
  hostName?: string;
  /** The node that an exporter scrapes; null for all other services. */
  target: ClusterNode | null;
}

/**
 * An exporter, Prometheus, Alertmanager or Grafana. These services exist only when `monitoring` is enabled.
 */
export interface MonitoringService extends AuxService {
  kind: Exclude<AuxServiceKind, "proxy" | "console">;
}

/**
 * An auxiliary service that runs in a container when the nodes do. This excludes the console, which is part
 * of Vedette and has no image.
 */
export interface ContainerAuxService extends AuxService {
  kind: Exclude<AuxServiceKind, "console">;
}

/**
 * The address on which all monitoring services listen. It is loopback because only Grafana requires
 * authentication.
 */
export const MONITORING_HOST = "127.0.0.1";

/** The readiness endpoint of each auxiliary service that serves HTTP. */
export const READY_PATHS: Record<Exclude<AuxServiceKind, "proxy">, string> = {
  console: "/liveness",
  exporter: "/health",
  prometheus: "/-/ready",
  alertmanager: "/-/ready",
  grafana: "/api/health",
};

/** Whether the runtime can run the console as an auxiliary service. */
const HAS_CONSOLE_SERVICE: Record<RuntimeKind, boolean> = {
  local: true,
  docker: false,
  kubernetes: false,
  hosts: false,
};

/**
 * Returns the configured auxiliary services in start order. The proxy comes first because clients are waiting
 * for it.
 */
export function listAuxServices(topology: Topology): AuxService[] {
  const { console: consoleSettings, runtime } = topology;
  const consoleServices: AuxService[] =
    consoleSettings === null || !HAS_CONSOLE_SERVICE[runtime]
      ? []
      : [{ id: CONSOLE_ID, kind: "console", port: consoleSettings.port, target: null }];
  return [...listProxyServices(topology), ...consoleServices, ...listMonitoringServices(topology)];
}

/** Returns the auxiliary services that run on this host. With one host, these are all of them. */
export function listLocalAuxServices(topology: Topology): AuxService[] {
  return listAuxServices(topology).filter((service) => isOnLocalHost(topology, service));
}

/** Returns the auxiliary services that get a container with `runtime: docker`. */
export function listContainerAuxServices(topology: Topology): ContainerAuxService[] {
  return [...listProxyServices(topology), ...listMonitoringServices(topology)];
}

/** Returns the proxy, or on plain hosts the proxy of each host. Empty if the proxy is off. */
export function listProxyServices(topology: Topology): ContainerAuxService[] {
  const { proxy } = topology;
  if (proxy === null) return [];
  return placeOnEachHost(topology, { id: PROXY_ID, kind: "proxy", port: proxy.writePort, target: null });
}

/** Returns one instance of a service for each entry in `hosts`, or the service itself with other runtimes. */
function placeOnEachHost<Of extends AuxService>({ hosts }: Topology, service: Of): Of[] {
  if (hosts.length === 0) return [service];
  return hosts.map(({ name }) => ({ ...service, id: getHostProcessId(service.id, name), hostName: name }));
}

/**
 * Returns the exporters, followed by Alertmanager, Prometheus and Grafana if they are enabled. Empty when
 * monitoring is off.
 */
export function listMonitoringServices(topology: Topology): MonitoringService[] {
  const { monitoring, redis, sentinel } = topology;
  if (monitoring === null) return [];
  const { prometheus, alertmanager, grafana, exporterPort } = monitoring;
  const nodes: ClusterNode[] = [...redis.nodes, ...sentinel.nodes];
  const listIfEnabled = (
    kind: MonitoringService["kind"],
    settings: { port: number } | null,
  ): MonitoringService[] =>
    settings === null
      ? []
      : placeOnEachHost(topology, { id: `redis-${kind}`, kind, port: settings.port, target: null });
  return [
    ...nodes.map((node, i): MonitoringService => ({
      id: getExporterId(node.id),
      kind: "exporter",
      // All hosts use the same two ports, so that adding or removing a host changes no port.
      port: exporterPort + (node.hostName === undefined ? i : Number(node.kind === "sentinel")),
      ...(node.hostName !== undefined && { hostName: node.hostName }),
      target: node,
    })),
    ...listIfEnabled("alertmanager", alertmanager),
    ...listIfEnabled("prometheus", prometheus),
    ...listIfEnabled("grafana", grafana),
  ];
}

/** Returns whether an auxiliary service is an exporter, Prometheus, Alertmanager or Grafana. */
export function isMonitoringService(service: AuxService): service is MonitoringService {
  return service.kind !== "proxy" && service.kind !== "console";
}

/** Returns the monitoring settings. Throws if monitoring is off. */
export function requireMonitoring({ monitoring }: Topology): MonitoringSettings {
  if (monitoring === null) throw new Error("monitoring services require `monitoring` to be enabled");
  return monitoring;
}

/**
 * Returns the addresses on which this host's supervisor serves metrics to other hosts: `monitoring.metricsBind`, or
 * on plain hosts by default the host's own addresses.
 */
export function listMetricsBindAddresses({ monitoring, hosts, localHost }: Topology): string[] {
  if (monitoring === null) return [];
  if (monitoring.metricsBind !== null) return [monitoring.metricsBind];
  const bind = hosts.find(({ name }) => name === localHost)?.bind ?? [];
  return bind
    .map(parseBindEntry)
    .map((address) => (address === "*" ? "0.0.0.0" : address === "::*" ? "::" : address));
}

/** Returns the ID of a node's exporter: `redis-slave-1` → `redis-exporter-slave-1`. */
export function getExporterId(node: NodeId): NodeId {
  return node.replace(/^redis-/, "redis-exporter-");
}

/** Returns the auxiliary service with this ID, or null if there is none. */
export function findAuxService(topology: Topology, id: NodeId): AuxService | null {
  return listAuxServices(topology).find((service) => service.id === id) ?? null;
}

/**
 * Returns the auxiliary service with this ID.
 *
 * @throws UsageError if the cluster has no such service
 */
export function requireAuxService(topology: Topology, id: NodeId): AuxService {
  return requireServiceIn(listAuxServices(topology), topology, id);
}

/**
 * Returns the containerized auxiliary service with this ID.
 *
 * @throws UsageError if the cluster has no such service
 */
export function requireContainerAuxService(topology: Topology, id: NodeId): ContainerAuxService {
  return requireServiceIn(listContainerAuxServices(topology), topology, id);
}

function requireServiceIn<Of extends AuxService>(
  services: readonly Of[],
  topology: Topology,
  id: NodeId,
): Of {
  const service = services.find((entry) => entry.id === id);
  if (service !== undefined) return service;
  throw new UsageError(`looking up ${id}: cluster ${topology.name} has no service with that name`, {
    next: advise`run ${vedette`status`} to list the nodes and services`,
  });
}

/** Returns whether the ID belongs to one of the cluster's nodes or auxiliary services. */
export function hasNodeOrAuxService(topology: Topology, id: NodeId): boolean {
  return findNode(topology, id) !== null || findAuxService(topology, id) !== null;
}

/** Returns the address of every port on which an auxiliary service listens, as reached from its host. */
export function listAuxServiceAddresses(
  topology: Topology,
  { kind, port, hostName }: AuxService,
): { host: string; port: number }[] {
  if (kind === "console" && topology.console !== null)
    return [{ host: getLocalConnectHost(topology.console.bind), port }];
  if (kind !== "proxy") return [{ host: MONITORING_HOST, port }];
  return listProxyPorts(topology, hostName).map((entry) => ({ host: getProxyHost(entry), port: entry.port }));
}

/** Returns the URL at which an auxiliary service is reached from its host. */
export function getAuxServiceUrl(topology: Topology, service: AuxService): string {
  const { proxy, console: consoleSettings, security } = topology;
  if (service.kind === "console" && consoleSettings !== null) return getConsoleUrl(consoleSettings);
  if (service.kind !== "proxy" || proxy === null) return getMonitoringUrl(service);
  const host = getProxyClientHost(topology, service.hostName);
  return `redis${security.tls === null ? "" : "s"}://${host.includes(":") ? `[${host}]` : host}:${service.port}`;
}

/** Returns the HTTP URL of a monitoring service, on loopback unless another host is given. */
export function getMonitoringUrl({ port }: { port: number }, host: string = MONITORING_HOST): string {
  return `http://${host}:${port}`;
}
