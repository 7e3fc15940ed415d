import { UsageError } from "../errors.ts";
import { CONSOLE_ID, getConsoleUrl } from "./console.ts";
import type { MonitoringSettings } from "./monitoring.ts";
import { getLocalConnectHost } from "./names.ts";
import { PROXY_ID, getProxyHost, listProxyPorts } from "./proxy.ts";
import { findNode, type ClusterNode, type NodeId, type Topology } from "./model.ts";

export const AUX_SERVICE_KINDS = [
  "proxy",
  "console",
  "exporter",
  "prometheus",
  "alertmanager",
  "grafana",
] as const;
export type AuxServiceKind = (typeof AUX_SERVICE_KINDS)[number];

/** A process beside the nodes that watches them, shows them, or leads clients. It takes no part in the cluster and may be missing. */
export interface AuxService {
  id: NodeId;
  kind: AuxServiceKind;
  port: number;
  /** The node that an exporter asks; null for all others. */
  target: ClusterNode | null;
}

/** A companion that watches, and is there with `monitoring` alone. */
export interface MonitoringService extends AuxService {
  kind: Exclude<AuxServiceKind, "proxy" | "console">;
}

/** A companion that is in a container where the nodes are: all but the console, which is a program of ours and has no image. */
export interface ContainerAuxService extends AuxService {
  kind: Exclude<AuxServiceKind, "console">;
}

/** Everything listens here: none of it asks who is there, except Grafana. */
export const MONITORING_HOST = "127.0.0.1";

/** The companions that a topology wants, in the order in which they start: for the proxy clients wait. */
export function listAuxServices(topology: Topology): AuxService[] {
  const { console: consoleSettings, runtime } = topology;
  const consoleServices: AuxService[] =
    consoleSettings === null || runtime !== "local"
      ? []
      : [{ id: CONSOLE_ID, kind: "console", port: consoleSettings.port, target: null }];
  return [...listProxyServices(topology), ...consoleServices, ...listMonitoringServices(topology)];
}

/** Of those, what has a container with `runtime: docker`. */
export function listContainerAuxServices(topology: Topology): ContainerAuxService[] {
  return [...listProxyServices(topology), ...listMonitoringServices(topology)];
}

function listProxyServices({ proxy }: Topology): ContainerAuxService[] {
  return proxy === null ? [] : [{ id: PROXY_ID, kind: "proxy", port: proxy.writePort, target: null }];
}

/** Of those, what watches. */
export function listMonitoringServices({ monitoring, redis, sentinel }: Topology): MonitoringService[] {
  if (monitoring === null) return [];
  const { prometheus, alertmanager, grafana, exporterPort } = monitoring;
  const nodes: ClusterNode[] = [...redis.nodes, ...sentinel.nodes];
  const listIfEnabled = (
    kind: MonitoringService["kind"],
    settings: { port: number } | null,
  ): MonitoringService[] =>
    settings === null ? [] : [{ id: `redis-${kind}`, kind, port: settings.port, target: null }];
  return [
    ...nodes.map((node, i): MonitoringService => ({
      id: getExporterId(node.id),
      kind: "exporter",
      port: exporterPort + i,
      target: node,
    })),
    ...listIfEnabled("alertmanager", alertmanager),
    ...listIfEnabled("prometheus", prometheus),
    ...listIfEnabled("grafana", grafana),
  ];
}

export function isMonitoringService(service: AuxService): service is MonitoringService {
  return service.kind !== "proxy" && service.kind !== "console";
}

/** Of a topology with something that watches. */
export function requireMonitoring({ monitoring }: Topology): MonitoringSettings {
  if (monitoring === null) throw new Error("what watches is there with `monitoring` alone");
  return monitoring;
}

/** `redis-slave-1` → `redis-exporter-slave-1` */
export function getExporterId(node: NodeId): NodeId {
  return node.replace(/^redis-/, "redis-exporter-");
}

/** The companion of that name, or a refusal. */
export function requireAuxService(topology: Topology, id: NodeId): AuxService {
  return requireServiceIn(listAuxServices(topology), topology, id);
}

/** The same of those in containers. */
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
  throw new UsageError(`looking for ${id}: cluster ${topology.name} has nothing of that name`, {
    next: "vedette ps lists what it has",
  });
}

/** Whether a topology has a node or a companion of that name. */
export function hasNodeOrAuxService(topology: Topology, id: NodeId): boolean {
  return findNode(topology, id) !== null || listAuxServices(topology).some((entry) => entry.id === id);
}

/** Every address on which a companion listens, as this machine reaches it. */
export function listAuxServiceAddresses(
  topology: Topology,
  { kind, port }: AuxService,
): { host: string; port: number }[] {
  if (kind === "console" && topology.console !== null)
    return [{ host: getLocalConnectHost(topology.console.bind), port }];
  if (kind !== "proxy") return [{ host: MONITORING_HOST, port }];
  return listProxyPorts(topology).map((entry) => ({ host: getProxyHost(entry), port: entry.port }));
}

/** Where people and programs of this machine reach a companion. */
export function getAuxServiceUrl(
  { proxy, console: consoleSettings, security }: Topology,
  service: AuxService,
): string {
  if (service.kind === "console" && consoleSettings !== null) return getConsoleUrl(consoleSettings);
  if (service.kind !== "proxy" || proxy === null) return getMonitoringUrl(service);
  const host = getProxyHost(proxy);
  return `redis${security.tls === null ? "" : "s"}://${host.includes(":") ? `[${host}]` : host}:${service.port}`;
}

/** Where what watches is reached: from this machine, unless another host is given. */
export function getMonitoringUrl({ port }: { port: number }, host: string = MONITORING_HOST): string {
  return `http://${host}:${port}`;
}
