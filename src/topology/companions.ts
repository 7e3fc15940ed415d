import { UsageError } from "../errors.ts";
import { CONSOLE, consoleUrl } from "./console.ts";
import type { Monitoring } from "./monitoring.ts";
import { hostHere } from "./names.ts";
import { PROXY, proxyHost, proxyPorts } from "./proxy.ts";
import { findNode, type ClusterNode, type NodeId, type Topology } from "./model.ts";

export const COMPANION_KINDS = [
  "proxy",
  "console",
  "exporter",
  "prometheus",
  "alertmanager",
  "grafana",
] as const;
export type CompanionKind = (typeof COMPANION_KINDS)[number];

/** A process beside the nodes that watches them, shows them, or leads clients. It takes no part in the cluster and may be missing. */
export interface Companion {
  id: NodeId;
  kind: CompanionKind;
  port: number;
  /** The node that an exporter asks; null for all others. */
  of: ClusterNode | null;
}

/** A companion that watches, and is there with `monitoring` alone. */
export interface Watcher extends Companion {
  kind: Exclude<CompanionKind, "proxy" | "console">;
}

/** A companion that is in a container where the nodes are: all but the console, which is a program of ours and has no image. */
export interface Contained extends Companion {
  kind: Exclude<CompanionKind, "console">;
}

/** Everything listens here: none of it asks who is there, except Grafana. */
export const COMPANION_HOST = "127.0.0.1";

/** The companions that a topology wants, in the order in which they start: for the proxy clients wait. */
export function companions(topology: Topology): Companion[] {
  const { console: page, runtime } = topology;
  const shown: Companion[] =
    page === null || runtime !== "local" ? [] : [{ id: CONSOLE, kind: "console", port: page.port, of: null }];
  return [...leading(topology), ...shown, ...watchers(topology)];
}

/** Of those, what has a container with `runtime: docker`. */
export function contained(topology: Topology): Contained[] {
  return [...leading(topology), ...watchers(topology)];
}

function leading({ proxy }: Topology): Contained[] {
  return proxy === null ? [] : [{ id: PROXY, kind: "proxy", port: proxy.writePort, of: null }];
}

/** Of those, what watches. */
export function watchers({ monitoring, redis, sentinel }: Topology): Watcher[] {
  if (monitoring === null) return [];
  const { prometheus, alertmanager, grafana, exporterPort } = monitoring;
  const nodes: ClusterNode[] = [...redis.nodes, ...sentinel.nodes];
  const one = (kind: Watcher["kind"], settings: { port: number } | null): Watcher[] =>
    settings === null ? [] : [{ id: `redis-${kind}`, kind, port: settings.port, of: null }];
  return [
    ...nodes.map((node, i): Watcher => ({
      id: exporterId(node.id),
      kind: "exporter",
      port: exporterPort + i,
      of: node,
    })),
    ...one("alertmanager", alertmanager),
    ...one("prometheus", prometheus),
    ...one("grafana", grafana),
  ];
}

export function isWatcher(companion: Companion): companion is Watcher {
  return companion.kind !== "proxy" && companion.kind !== "console";
}

/** Of a topology with something that watches. */
export function monitoringOf({ monitoring }: Topology): Monitoring {
  if (monitoring === null) throw new Error("what watches is there with `monitoring` alone");
  return monitoring;
}

/** `redis-slave-1` → `redis-exporter-slave-1` */
export function exporterId(node: NodeId): NodeId {
  return node.replace(/^redis-/, "redis-exporter-");
}

/** The companion of that name, or a refusal. */
export function requireCompanion(topology: Topology, id: NodeId): Companion {
  return requireOf(companions(topology), topology, id);
}

/** The same of those in containers. */
export function requireContained(topology: Topology, id: NodeId): Contained {
  return requireOf(contained(topology), topology, id);
}

function requireOf<Of extends Companion>(all: readonly Of[], topology: Topology, id: NodeId): Of {
  const companion = all.find((each) => each.id === id);
  if (companion !== undefined) return companion;
  throw new UsageError(`looking for ${id}: cluster ${topology.name} has nothing of that name`, {
    next: "vedette ps lists what it has",
  });
}

/** Whether a topology has a node or a companion of that name. */
export function isOurs(topology: Topology, id: NodeId): boolean {
  return findNode(topology, id) !== null || companions(topology).some((each) => each.id === id);
}

/** Every address on which a companion listens, as this machine reaches it. */
export function listensAt(topology: Topology, { kind, port }: Companion): { host: string; port: number }[] {
  if (kind === "console" && topology.console !== null)
    return [{ host: hostHere(topology.console.bind), port }];
  if (kind !== "proxy") return [{ host: COMPANION_HOST, port }];
  return proxyPorts(topology).map((each) => ({ host: proxyHost(each), port: each.port }));
}

/** Where people and programs of this machine reach a companion. */
export function urlOf({ proxy, console: page, security }: Topology, companion: Companion): string {
  if (companion.kind === "console" && page !== null) return consoleUrl(page);
  if (companion.kind !== "proxy" || proxy === null) return companionUrl(companion);
  const host = proxyHost(proxy);
  return `redis${security.tls === null ? "" : "s"}://${host.includes(":") ? `[${host}]` : host}:${companion.port}`;
}

/** Where what watches is reached: from this machine, unless another host is given. */
export function companionUrl({ port }: { port: number }, host: string = COMPANION_HOST): string {
  return `http://${host}:${port}`;
}
