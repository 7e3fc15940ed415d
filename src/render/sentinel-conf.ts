import path from "node:path";
import { INSIDE_DATA } from "../topology/container-view.ts";
import type { Directive, SentinelNode, Topology } from "../topology/model.ts";
import type { ConfLine } from "../topology/conf-lines.ts";
import { header, layOut, line, opening, renderedPath, TLS_LINES, type RenderOptions } from "./conf-file.ts";

/**
 * The sentinel.conf of a Sentinel, for its first start. From then on it rewrites its own working copy, which
 * holds what it has learned and must never be replaced by this.
 */
export function renderSentinelConf(
  topology: Topology,
  node: SentinelNode,
  options: RenderOptions = {},
): string {
  const what = `${node.id}: sentinel.conf of a Sentinel of cluster ${topology.name}`;
  const lines = sentinelConfLines(topology, node, options);
  return layOut(header(topology, what, options), lines, SECTIONS, NOTES);
}

/** The same as plain directives, in the order of the file. */
export function sentinelConfLines(
  topology: Topology,
  node: SentinelNode,
  options: RenderOptions = {},
): ConfLine[] {
  const { name, sentinel } = topology;
  const [master] = topology.redis.nodes;
  const of = (predicate: (directive: Directive) => boolean): ConfLine[] =>
    node.directives.filter(predicate).map((directive) => line(directive.name, ...directive.args));
  const setting = (key: string, value: number) => line("sentinel", key, name, String(value));
  const announcement = [
    line("sentinel", "announce-ip", node.host),
    line("sentinel", "announce-port", String(node.port)),
  ];
  return [
    ...opening(topology, node, options),
    line("dir", workingDir(topology, node, options)),
    ...of((directive) => directive.name !== "sentinel"),
    ...of((directive) => directive.name === "sentinel" && !aboutMaster(directive, name)),
    ...(node.announced ? announcement : []),
    line("sentinel", "monitor", name, master.host, String(master.port), String(sentinel.quorum)),
    setting("down-after-milliseconds", sentinel.startDownAfterMs),
    setting("failover-timeout", sentinel.failoverTimeoutMs),
    setting("parallel-syncs", sentinel.parallelSyncs),
    ...of((directive) => directive.name === "sentinel" && aboutMaster(directive, name)),
  ];
}

function workingDir(topology: Topology, node: SentinelNode, options: RenderOptions): string {
  if (options.paths === "container") return INSIDE_DATA;
  return renderedPath(topology, sentinelDir(topology, node), options);
}

/** A Sentinel's working directory. */
export function sentinelDir(topology: Topology, node: SentinelNode): string {
  return path.join(topology.stateDir, "sentinel", node.id);
}

/** `sentinel KEY <master> …` can only follow `sentinel monitor <master>`. */
function aboutMaster(directive: Directive, master: string): boolean {
  return directive.args.length > 2 && directive.args[1] === master;
}

const SECTIONS = [
  ["network", `bind port ${TLS_LINES} protected-mode`],
  ["process", "daemonize dir loglevel"],
  ["clients", "maxclients maxmemory-clients client-output-buffer-limit"],
  ["other directives of the topology file", ""],
  ["what it watches", "sentinel"],
] as const;

const NOTES: Record<string, string> = {
  "maxmemory-clients": "What all clients together may take: the greediest is ended.",
  "sentinel deny-scripts-reconfig": "Nobody sets a script to run through the network.",
  "sentinel resolve-hostnames": "Host names are used for nodes.",
  "sentinel monitor":
    "The initial master, and how many Sentinels must find it down before a failover starts.",
  "sentinel down-after-milliseconds": "Silence after which this Sentinel takes a node for down.",
  "sentinel failover-timeout":
    "Bounds each phase of a failover; after a failed attempt the next one waits twice as long.",
  "sentinel parallel-syncs": "Replicas that follow a new master at the same time.",
};
