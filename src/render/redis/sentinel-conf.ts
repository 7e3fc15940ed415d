import path from "node:path";
import { CONTAINER_DATA_DIR } from "../../config/container-view.ts";
import type { Directive, SentinelNode, Topology } from "../../config/topology.ts";
import type { ConfLine } from "../../config/conf-parser.ts";
import {
  renderConfHeader,
  renderConfSections,
  createConfLine,
  listCommonConfLines,
  formatConfPath,
  TLS_DIRECTIVE_NAMES,
  type ConfRenderOptions,
} from "./conf-layout.ts";

/**
 * Renders the sentinel.conf for a Sentinel's first start. The Sentinel then stores its state in its working
 * copy, which must never be replaced with this file.
 */
export function renderSentinelConf(
  topology: Topology,
  node: SentinelNode,
  options: ConfRenderOptions = {},
): string {
  const title = `${node.id}: sentinel.conf of a Sentinel of cluster ${topology.name}`;
  const lines = listSentinelConfLines(topology, node, options);
  return renderConfSections(renderConfHeader(topology, title, options), lines, SECTIONS, DIRECTIVE_COMMENTS);
}

/** Returns the directives of a Sentinel's sentinel.conf, without comments or sections. */
export function listSentinelConfLines(
  topology: Topology,
  node: SentinelNode,
  options: ConfRenderOptions = {},
): ConfLine[] {
  const { name, sentinel } = topology;
  const [master] = topology.redis.nodes;
  const selectLines = (predicate: (directive: Directive) => boolean): ConfLine[] =>
    node.directives.filter(predicate).map((directive) => createConfLine(directive.name, ...directive.args));
  const createMasterSetting = (key: string, value: number) =>
    createConfLine("sentinel", key, name, String(value));
  const announcement = [
    createConfLine("sentinel", "announce-ip", node.host),
    createConfLine("sentinel", "announce-port", String(node.port)),
  ];
  return [
    ...listCommonConfLines(topology, node, options),
    createConfLine("dir", formatWorkingDir(topology, node, options)),
    ...selectLines((directive) => directive.name !== "sentinel"),
    ...selectLines((directive) => directive.name === "sentinel" && !isPerMasterDirective(directive, name)),
    ...(node.announceOrigin ? announcement : []),
    createConfLine("sentinel", "monitor", name, master.host, String(master.port), String(sentinel.quorum)),
    createMasterSetting("down-after-milliseconds", sentinel.startDownAfterMs),
    createMasterSetting("failover-timeout", sentinel.failoverTimeoutMs),
    createMasterSetting("parallel-syncs", sentinel.parallelSyncs),
    ...selectLines((directive) => directive.name === "sentinel" && isPerMasterDirective(directive, name)),
  ];
}

function formatWorkingDir(topology: Topology, node: SentinelNode, options: ConfRenderOptions): string {
  if (options.paths === "container") return CONTAINER_DATA_DIR;
  return formatConfPath(topology, getSentinelDir(topology, node), options);
}

/** Returns a Sentinel's working directory in the state directory. */
export function getSentinelDir(topology: Topology, node: SentinelNode): string {
  return path.join(topology.stateDir, "sentinel", node.id);
}

/**
 * Returns true for a directive of the form `sentinel KEY <master> …`, which must come after
 * `sentinel monitor <master>`.
 */
function isPerMasterDirective(directive: Directive, master: string): boolean {
  return directive.args.length > 2 && directive.args[1] === master;
}

const SECTIONS = [
  ["network", `bind port ${TLS_DIRECTIVE_NAMES} protected-mode`],
  ["process", "daemonize dir loglevel"],
  ["clients", "maxclients maxmemory-clients client-output-buffer-limit"],
  ["other directives of the topology file", ""],
  ["what it watches", "sentinel"],
] as const;

const DIRECTIVE_COMMENTS: Record<string, string> = {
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
