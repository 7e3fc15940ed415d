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
import { getServerDir } from "../../config/server-user.ts";
import { listStaticDirectives } from "../../config/additional-users.ts";

/**
 * Renders the sentinel.conf for a Sentinel's first start. The Sentinel then stores its state in its working
 * copy, which must never be replaced with this file.
 */
export function renderSentinelConf(
  topology: Topology,
  node: SentinelNode,
  options: ConfRenderOptions = {},
): string {
  const title = `${node.id}: sentinel.conf for a Sentinel of cluster ${topology.name}`;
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
    listStaticDirectives(node)
      .filter(predicate)
      .map((directive) => createConfLine(directive.name, ...directive.args));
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
  return path.join(getServerDir(topology), "sentinel", node.id);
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
  ["other directives from vedette.yaml", ""],
  ["monitored master", "sentinel"],
] as const;

const DIRECTIVE_COMMENTS: Record<string, string> = {
  "maxmemory-clients":
    "The memory limit for all clients combined. Above it, the largest client is disconnected.",
  "sentinel deny-scripts-reconfig": "Prevent clients from configuring scripts at runtime with SENTINEL SET.",
  "sentinel resolve-hostnames": "Nodes are addressed by hostname.",
  "sentinel monitor":
    "The initial master, and the quorum: how many Sentinels must agree that it is down to start a failover.",
  "sentinel down-after-milliseconds":
    "How long a node must be unreachable before this Sentinel marks it as down.",
  "sentinel failover-timeout":
    "The timeout for each failover phase. A failed failover is retried after twice this time.",
  "sentinel parallel-syncs": "How many replicas resync with a new master at the same time.",
};
