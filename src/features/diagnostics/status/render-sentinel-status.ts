import type { Finding, FindingCode } from "../../../cluster/finding.ts";
import type { SentinelStatus, Snapshot } from "../../../cluster/snapshot.ts";
import { formatNodeOrAddress } from "../../../cluster/cluster-view.ts";
import type { Topology } from "../../../config/topology.ts";
import type { Colors } from "../../../terminal/colors.ts";
import { renderFindingLines } from "../../../terminal/render-findings.ts";
import { formatAge } from "../../../terminal/text-format.ts";
import { formatReportedMaster, formatSentinelState } from "./render-status.ts";
import { renderTable, alignRight } from "../../../terminal/table.ts";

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
  return [
    `${colors.bold(snapshot.cluster)}  the Sentinel majority reports ${masterName} as master, highest epoch ${epoch ?? "-"}`,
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
  const title = `${colors.bold(node)}  ${host}:${port}  ${formatSentinelState(sentinel, colors)}${uptime}`;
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
  "NO_QUORUM",
  "NO_MASTER",
  "MASTER_UNKNOWN",
  "FAILOVER_IN_PROGRESS",
  "SENTINELS_DISAGREE",
  "FEW_SENTINELS",
  "SENTINELS_COLOCATED",
];
