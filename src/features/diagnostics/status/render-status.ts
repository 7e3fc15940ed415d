import prettyBytes from "pretty-bytes";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import {
  areEndpointsAvailable,
  listEndpointProblems,
} from "../../../cluster/availability/endpoint-availability.ts";
import { formatBytes } from "../../../base/units.ts";
import { formatAge } from "../../../base/durations.ts";
import { isQuorumUnknown } from "../../../cluster/resources/client-limits.ts";
import { formatList, formatNodeOrAddress, describeUnknownAddress } from "../../../cluster/cluster-view.ts";
import { isExternalMaster } from "../../../cluster/status/external-master.ts";
import type { Finding } from "../../../cluster/finding.ts";
import { formatProgressPercent } from "../../../cluster/status/node-progress.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../../../cluster/snapshot.ts";
import { formatHostSuffix, isHiddenNode, listAllNodes, type Topology } from "../../../config/topology.ts";
import { getMasterMemory, isCensusOutdated } from "../../../cluster/resources/memory-usage.ts";
import type { Colors } from "../../../terminal/colors.ts";
import { renderAuxServiceLines } from "../../../terminal/render-aux-services.ts";
import { renderFindingLines } from "../../../terminal/render-findings.ts";
import { renderTable, alignRight, formatOrDash, wrapText, TERMINAL_WIDTH } from "../../../terminal/table.ts";
import { canBeRunning, getNodeSupervisor } from "../../../cluster/status/host-status.ts";
import { isParked, summarizeStandby } from "../../../cluster/standby/standby-summary.ts";
import { toHostsJson } from "../../../cluster/status/status-json.ts";
import { describeActiveSchedule } from "../../../cluster/failover/switchover-schedule.ts";
import {
  areWritesAsExpected,
  describeIsolation,
  findServingMaster,
  formatWriteAvailability,
  type Availability,
} from "../../../cluster/availability/availability.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import type { FindingCode } from "../../../cluster/finding-codes/finding-table.ts";
import { listOpenIncidents } from "../../../cluster/incident.ts";
import { getExpectations } from "../../../cluster/expectations.ts";
import { renderIncidentCount } from "../../incidents/render-incidents.ts";

/**
 * Renders `vedette status`: the availability answers, each node's current role, the Sentinels' views, the
 * findings and the number of open incidents. Designed for one screen of 100 columns. A standby shows its lag instead of the
 * answers and the Sentinels.
 */
export function renderClusterStatus(
  topology: Topology,
  snapshot: Snapshot,
  findings: readonly Finding[],
  availability: Availability,
  colors: Colors,
): string {
  const isClusterDown = findings.some(({ code }) => code === "NOT_STARTED" || code === "ALL_DOWN");
  const incidents = listOpenIncidents(snapshot);
  const { standby, cluster, observedAt } = snapshot;
  const { sentinels } = getExpectations(snapshot);
  const sentinelTable = sentinels ? ["", ...renderSentinelTable(topology, snapshot, colors)] : [];
  return [
    ...(standby === undefined
      ? [...renderAvailability(snapshot, availability, colors), ...renderConsensusLines(snapshot, colors)]
      : `${colors.bold(cluster)}  ${summarizeStandby(standby, observedAt)}`.split("; ")),
    ...(isClusterDown ? [] : ["", ...renderNodeTable(topology, snapshot, colors), ...sentinelTable]),
    "",
    ...(RUNTIME_TRAITS[topology.runtime].hasServicesPerHost
      ? renderHostLines(topology, snapshot, colors)
      : [formatSupervisorLine(topology, snapshot, colors)]),
    ...renderMemoryLine(snapshot),
    ...renderOperationLines(snapshot, colors),
    ...renderScheduleLines(snapshot, colors),
    ...renderAuxServiceLines(snapshot, colors),
    "",
    ...renderFindingLines(findings, colors),
    ...(findings.length === 0 && areWritesAsExpected(snapshot, availability.writes)
      ? [colors.green(incidents.length === 0 ? "no problems found" : "no current problems")]
      : []),
    ...renderIncidentCount(incidents, colors),
    "",
  ].join("\n");
}

/**
 * Renders the three availability answers, followed by the reason for each that is not yes. They come first,
 * because they are the first questions in an incident.
 */
function renderAvailability(
  { cluster, observedAt }: Snapshot,
  availability: Availability,
  colors: Colors,
): string[] {
  const { endpoints } = availability.writes;
  const formatLabel = (name: keyof Availability) => {
    const isPartial = name === "writes" && areEndpointsAvailable(endpoints) === false;
    const ok = isPartial ? false : availability[name].ok;
    const text =
      name === "writes"
        ? formatWriteAvailability(availability.writes, observedAt)
        : `${name} ${ok === null ? "unknown" : ok ? "OK" : "unavailable"}`;
    if (ok === true) return colors.green(text);
    return ok === false && name === "writes" ? colors.red(text) : colors.yellow(text);
  };
  const names = ["writes", "failover", "discovery"] as const;
  const reasons = new Set(names.flatMap((name) => availability[name].reason ?? []));
  const explanations = [...reasons].map((reason) => {
    const affected = names.filter((name) => availability[name].reason === reason);
    return `${formatList(affected)}: ${reason}`;
  });
  const endpointProblems = listEndpointProblems(endpoints);
  if (endpointProblems.length > 0)
    endpointProblems.push(formatAdvice(advise`if no finding below explains this, run ${vedette`doctor`}`));
  const reasonLines = [...endpointProblems, ...explanations]
    .flatMap((text) => wrapText(text, TERMINAL_WIDTH - 2))
    .map((line) => `  ${line}`);
  return [`${colors.bold(cluster)}  ${names.map(formatLabel).join(", ")}`, ...reasonLines];
}

function renderConsensusLines(snapshot: Snapshot, colors: Colors): string[] {
  return describeIsolation(snapshot) === null
    ? [formatMasterLine(snapshot, colors), formatQuorumLine(snapshot, colors)]
    : [colors.yellow("master and quorum unknown; the tables show only what this host can reach")];
}

function formatMasterLine(snapshot: Snapshot, colors: Colors): string {
  const { master, nodes, cluster } = snapshot;
  if (master === null) {
    const serving = nodes.find(({ node }) => node === findServingMaster(snapshot));
    return serving === undefined
      ? colors.red("no master found")
      : `master ${colors.bold(serving.node)} at ${serving.host}:${serving.port}, not confirmed by a majority of the Sentinels`;
  }
  const address = `${master.host}:${master.port}`;
  if (isExternalMaster(snapshot, master))
    return `external master ${colors.bold(address)}, to be replaced by ${cluster}`;
  return master.node === null
    ? colors.red(`master ${address}, which is ${describeUnknownAddress(snapshot, master.host)}`)
    : `master ${colors.bold(master.node)} at ${address}`;
}

function formatQuorumLine({ epoch, quorum, sentinels }: Snapshot, colors: Colors): string {
  const votes = `${quorum.reachable} of ${sentinels.length} Sentinels reachable, ${quorum.needed} needed`;
  const missing = isQuorumUnknown({ quorum, sentinels })
    ? colors.yellow("quorum unknown")
    : colors.red("no quorum");
  return `epoch ${epoch ?? "-"}, ${quorum.ok ? "quorum ok" : missing} (${votes})`;
}

function renderNodeTable(topology: Topology, snapshot: Snapshot, colors: Colors): string[] {
  const master = findServingMaster(snapshot);
  const rows = snapshot.nodes.map((node) => [
    node.node,
    formatRole(node, { isServing: master === node.node, hidden: isHiddenNode(topology, node.node) }, colors),
    `${node.host}:${node.port}`,
    formatNodeState(node, colors),
    formatLinkState(node, colors),
    formatOrDash(node.lagBytes, prettyBytes),
    formatOrDash(node.lagSeconds, (seconds) => `${seconds} s`),
    formatOrDash(node.memoryBytes, formatBytes),
    formatOrDash(node.clients),
    formatOrDash(node.opsPerSecond),
  ]);
  const columns = [
    "NODE",
    "ROLE",
    "ADDRESS",
    "STATE",
    "LINK",
    alignRight("LAG"),
    alignRight("LAST CONTACT"),
    alignRight("MEMORY"),
    { ...alignRight("CLIENTS"), optional: true },
    { ...alignRight("OPS/S"), optional: true },
  ];
  const footnote = colors.dim(
    "Node names do not change on failover. The ROLE column shows the current role.",
  );
  const hasRoleInName = snapshot.nodes.some(({ node }) => /master|slave|replica/.test(node));
  return [...renderTable(columns, rows), ...(hasRoleInName ? [footnote] : [])];
}

function formatRole(
  { role, fenced }: RedisStatus,
  { isServing, hidden }: { isServing: boolean; hidden: boolean },
  colors: Colors,
): string {
  if (role === null) return "-";
  if (role === "replica") return hidden ? `${role}, hidden` : role;
  return isServing && !fenced ? colors.green(role) : colors.red(role);
}

function formatNodeState(node: RedisStatus, colors: Colors): string {
  const { state, fenced, authError, isInBackoff } = node;
  if (state === "up") return fenced ? colors.yellow("fenced") : colors.green(state);
  if (authError) return colors.red("no auth");
  if (isInBackoff) return colors.red("failing");
  if (state === "loading") return colors.yellow(withProgress(state, node));
  return state === "down" || state === "unreachable" ? colors.red(state) : colors.yellow(state);
}

function formatLinkState(node: RedisStatus, colors: Colors): string {
  const { link } = node;
  if (link === null) return "-";
  if (link === "up") return link;
  if (isParked(node)) return "parked";
  return link === "sync" ? colors.yellow(withProgress(link, node)) : colors.red(link);
}

function withProgress(label: string, { progress }: RedisStatus): string {
  return progress === null || progress.total === null ? label : `${label} ${formatProgressPercent(progress)}`;
}

function renderSentinelTable(topology: Topology, { sentinels, master }: Snapshot, colors: Colors): string[] {
  const rows = sentinels.map((sentinel) => [
    sentinel.node,
    `${sentinel.host}:${sentinel.port}`,
    formatSentinelState(sentinel, colors),
    formatReportedMaster(topology, sentinel, master, colors),
    formatOrDash(sentinel.epoch),
    formatOrDash(sentinel.otherSentinels),
    sentinel.up ? String(sentinel.replicas.length) : "-",
    sentinel.flags.join(",") || "-",
  ]);
  const columns = [
    "SENTINEL",
    "ADDRESS",
    "STATE",
    "REPORTED MASTER",
    alignRight("EPOCH"),
    alignRight("PEERS"),
    { ...alignRight("REPLICAS"), optional: true },
    "FLAGS",
  ];
  return renderTable(columns, rows);
}

/** Formats a Sentinel's state, such as `up`, `tilt` or `unreachable`, with a color for its severity. */
export function formatSentinelState(sentinel: SentinelStatus, colors: Colors): string {
  const { up, authError, isInBackoff, tilt } = sentinel;
  if (tilt) return colors.yellow("tilt");
  if (up) return colors.green("up");
  if (authError) return colors.red("no auth");
  if (isInBackoff) return colors.red("failing");
  return colors.red(canBeRunning(sentinel) ? "unreachable" : "down");
}

/** Formats the name of the master that one Sentinel reports, in red if it differs from the majority's. */
export function formatReportedMaster(
  topology: Topology,
  { up, master }: SentinelStatus,
  majorityMaster: Snapshot["master"],
  colors: Colors,
): string {
  if (!up) return "-";
  if (master === null) return colors.red("no node");
  const name = formatNodeOrAddress(topology, master);
  return majorityMaster !== null && formatNodeOrAddress(topology, majorityMaster) === name
    ? name
    : colors.red(name);
}

function formatSupervisorLine(topology: Topology, snapshot: Snapshot, colors: Colors): string {
  const { supervisor, observedAt } = snapshot;
  const uptime = supervisor.startedAt === null ? "" : `, up ${formatAge(observedAt - supervisor.startedAt)}`;
  const pid = supervisor.pid === null ? "" : ` (PID ${supervisor.pid}${uptime})`;
  const problem = supervisor.hungSince === undefined ? "not running" : "not responding";
  const line = `supervisor ${supervisor.running ? "running" : colors.yellow(problem)}${pid}`;
  return `${line}, ${describeFailoverMode(topology, snapshot)}`;
}

function describeFailoverMode({ failover: { onCrash, detection } }: Topology, snapshot: Snapshot): string {
  if (snapshot.standby !== undefined) return "read-only until a promotion";
  const { running } = getNodeSupervisor(snapshot, findServingMaster(snapshot));
  const fastFailover = running && onCrash && snapshot.pause === null ? "on" : "off";
  return `fast failover ${fastFailover}${detection === "standard" ? "" : `, failover.detection: ${detection}`}`;
}

function renderHostLines(topology: Topology, snapshot: Snapshot, colors: Colors): string[] {
  const rows = toHostsJson(topology, snapshot).map(({ name, address, state, supervisor }) => [
    name === topology.localHost ? `${name} (this host)` : name,
    address,
    state === "up" ? colors.green(state) : colors.red(state.replace("-", " ")),
    supervisor === "running" ? supervisor : colors.yellow(supervisor),
    listAllNodes(topology)
      .flatMap(({ id, hostName }) => (hostName === name ? id : []))
      .join(", "),
  ]);
  const columns = ["HOST", "ADDRESS", "STATE", "SUPERVISOR", { title: "NODES", optional: true }];
  const modeLines = describeIsolation(snapshot) === null ? [describeFailoverMode(topology, snapshot)] : [];
  // No empty line follows the table, so that the status of three hosts fits into 24 lines.
  return [...renderTable(columns, rows), ...modeLines];
}

/** Renders the largest group of the last key census, unless that census found no keys. */
function renderMemoryLine(snapshot: Snapshot): string[] {
  const { keyCensus: census, observedAt } = snapshot;
  const [largest] = census?.groups ?? [];
  if (census == null || largest === undefined) return [];
  const { pattern, database, bytes } = largest;
  const memory = getMasterMemory(snapshot);
  const isOutdated = memory !== null && isCensusOutdated(memory, census);
  const kind = census.stopReason !== null ? "incomplete " : isOutdated ? "outdated " : "";
  const age = formatAge(observedAt - census.time);
  return [`largest keys: ${pattern} in db ${database}, ${formatBytes(bytes)} (${kind}key census ${age} ago)`];
}

function renderOperationLines({ operation, observedAt }: Snapshot, colors: Colors): string[] {
  if (operation === null) return [];
  const onHost = operation.hostName === undefined ? "" : ` on host ${operation.hostName}`;
  const elapsed = formatAge(observedAt - operation.since);
  return [`${colors.cyan(operation.name)} in progress for ${elapsed} (PID ${operation.pid}${onHost})`];
}

function renderScheduleLines(snapshot: Snapshot, colors: Colors): string[] {
  const text = describeActiveSchedule(snapshot);
  return text === null ? [] : wrapText(text, TERMINAL_WIDTH).map((line) => colors.cyan(line));
}

/** Renders `vedette sentinel-status`: each Sentinel's view of the cluster, with disagreements highlighted. */
export function renderSentinelStatus(
  topology: Topology,
  snapshot: Snapshot,
  findings: readonly Finding[],
  colors: Colors,
): string {
  const { quorum, sentinels, master, epoch } = snapshot;
  const masterName =
    master === null ? colors.red("no node") : colors.bold(formatNodeOrAddress(topology, master));
  const ids = new Set(sentinels.map(({ node }) => node));
  const relevant = findings.filter(
    ({ code, node }) => SENTINEL_RELATED_CODES.includes(code) || (node !== null && ids.has(node)),
  );
  const summary =
    describeIsolation(snapshot) === null
      ? `the Sentinel majority reports ${masterName} as master, highest epoch ${epoch ?? "-"}`
      : colors.yellow("this host cannot reach a majority of the Sentinels");
  return [
    `${colors.bold(snapshot.cluster)}  ${summary}`,
    `${quorum.reachable} of ${sentinels.length} reachable, ${quorum.needed} must agree on a failover, quorum for o_down is ${topology.sentinel.quorum}`,
    ...sentinels.flatMap((sentinel) => ["", ...renderSentinelBlock(topology, snapshot, sentinel, colors)]),
    ...(relevant.length > 0 ? ["", ...renderFindingLines(relevant, colors)] : []),
    "",
  ].join("\n");
}

function renderSentinelBlock(
  topology: Topology,
  snapshot: Snapshot,
  sentinel: SentinelStatus,
  colors: Colors,
): string[] {
  const { node, host, port, version, uptimeSeconds, reason } = sentinel;
  const uptime =
    uptimeSeconds === null ? "" : ` for ${formatAge(uptimeSeconds * 1000)}, ${version ?? "unknown version"}`;
  const title = `${colors.bold(node)}${formatHostSuffix(topology, node)}  ${host}:${port}  ${formatSentinelState(sentinel, colors)}${uptime}`;
  if (!sentinel.up) return reason === null ? [title] : [title, `  ${reason}`];
  const masterName = formatReportedMaster(topology, sentinel, snapshot.master, colors);
  return [
    title,
    `  reports ${masterName} as master at epoch ${sentinel.epoch ?? "-"} (${sentinel.flags.join(",") || "no flags"})`,
    `  knows ${sentinel.otherSentinels ?? "-"} other Sentinels; ${sentinel.quorumMessage ?? "no reply to CKQUORUM"}`,
    ...renderReplicaTable(topology, sentinel, colors).map((line) => `  ${line}`),
  ];
}

function renderReplicaTable(topology: Topology, { replicas }: SentinelStatus, colors: Colors): string[] {
  if (replicas.length === 0) return [colors.dim("no known replicas")];
  const rows = replicas.map((replica) => [
    formatNodeOrAddress(topology, replica),
    `${replica.host}:${replica.port}`,
    replica.linkUp ? "up" : colors.red("down"),
    String(replica.priority),
    replica.flags.join(","),
  ]);
  rows.sort((one, other) => (one[0] ?? "").localeCompare(other[0] ?? ""));
  return renderTable(["REPLICA", "ADDRESS", "LINK", alignRight("PRIORITY"), "FLAGS"], rows);
}

/** Codes of cluster-wide findings that the Sentinels cause or can resolve. */
const SENTINEL_RELATED_CODES: readonly FindingCode[] = [
  "NOT_STARTED",
  "ALL_DOWN",
  "ALL_UNREACHABLE",
  "ROOT_CA_CHANGED",
  "HOST_OVERLOADED",
  "HOST_ISOLATED",
  "HOST_UNREACHABLE",
  "NO_QUORUM",
  "NO_MASTER",
  "MASTER_UNKNOWN",
  "FAILOVER_IN_PROGRESS",
  "SENTINELS_DISAGREE",
  "FEW_SENTINELS",
  "SENTINELS_COLOCATED",
];
