import { html } from "hono/html";
import prettyMs from "pretty-ms";
import { renderRemedy } from "../remedy-html.ts";
import { vedette } from "../../base/remedy.ts";
import { formatBytes, pluralize } from "../../base/units.ts";
import { formatRoughDuration } from "../../base/durations.ts";
import { formatDateAndSecond } from "../../base/time-format.ts";
import { getChainExpiry } from "../../certificates/certificate-expiry.ts";
import { formatNodeOrAddress } from "../../cluster/cluster-view.ts";
import type { Address, RedisStatus, SentinelStatus } from "../../cluster/snapshot.ts";
import { findNode, type Topology } from "../../config/topology.ts";
import { createNumberCell, renderHeaderRow, renderTableRow, type Html } from "../../html/html.ts";
import { parseLogLine } from "../../runtimes/shared/logs/log-lines.ts";
import { getLoadedValue } from "../background-data.ts";
import type { ConsolePageModel } from "../cluster-watcher.ts";
import { renderNodeActions } from "../job-pages.ts";
import type { NodeActivity } from "../node-activity.ts";
import {
  describeNodeHost,
  linkNodes,
  PageInputError,
  renderBadge,
  renderCard,
  renderDataTable,
  renderFacts,
  renderLoaded,
  type PageInput,
} from "./components.ts";
import { renderProblemsCard } from "./findings.ts";
import { canBeRunning } from "../../cluster/status/host-status.ts";
import { getExpectations } from "../../cluster/expectations.ts";
import { formatPreciseTimestamp } from "../../terminal/text-format.ts";

type NodeStatus = RedisStatus | SentinelStatus;

/** Shown for a value that the node did not report. */
const UNKNOWN = "–";

/** Renders the tables of all data nodes and Sentinels. */
export function renderNodeListPage({ topology, view }: PageInput): Html {
  const { nodes, sentinels } = view.snapshot;
  const hostTitle = topology.redis.nodes.some(({ hostName }) => hostName !== undefined) ? ["Host"] : [];
  const getHostCell = ({ node }: NodeStatus) =>
    hostTitle.map(() => describeNodeHost(topology, view.snapshot, node) ?? UNKNOWN);
  const nodeHeader = renderHeaderRow(
    "Node",
    ...hostTitle,
    "State",
    "Role",
    "Address",
    "Version",
    "Replication",
    ...["Memory", "Clients", "Commands/s"].map(createNumberCell),
  );
  const nodeRows = nodes.map((status) =>
    renderTableRow(
      linkNodes(topology, status.node),
      ...getHostCell(status),
      renderStateBadge(view, status),
      renderRoleBadge(view, status) ?? UNKNOWN,
      formatAddress(status),
      formatVersion(status),
      describeReplication(status),
      ...[formatMemory(status.memoryBytes), status.clients ?? UNKNOWN, status.opsPerSecond ?? UNKNOWN].map(
        createNumberCell,
      ),
    ),
  );
  const sentinelHeader = renderHeaderRow(
    "Node",
    ...hostTitle,
    "State",
    "Address",
    "Version",
    "Reported master",
    ...["Epoch", "Clients"].map(createNumberCell),
  );
  const sentinelRows = sentinels.map((status) =>
    renderTableRow(
      linkNodes(topology, status.node),
      ...getHostCell(status),
      renderStateBadge(view, status),
      formatAddress(status),
      formatVersion(status),
      linkAddress(topology, status.master),
      ...[status.epoch ?? UNKNOWN, status.clients ?? UNKNOWN].map(createNumberCell),
    ),
  );
  return html`<div class="heading"><h1>Nodes</h1></div>
    ${renderExpiryNote(view)}
    ${renderCard("data-nodes", "Data nodes", renderDataTable("Data nodes", nodeHeader, nodeRows))}
    ${getExpectations(view.snapshot).sentinels ? renderCard("sentinels", "Sentinels", renderDataTable("Sentinels", sentinelHeader, sentinelRows)) : null}`;
}

/** Renders the page of the data node or Sentinel that the `id` parameter names. */
export function renderNodePage(input: PageInput): Html {
  const { topology, view } = input;
  const { id = "" } = input.params;
  const node = findNode(topology, id);
  const status = [...view.snapshot.nodes, ...view.snapshot.sentinels].find((each) => each.node === id);
  if (node === null || status === undefined)
    throw new PageInputError(
      404,
      "Unknown node",
      html`The cluster has no node named "${id}"; choose one from the <a href="/nodes">list of nodes</a>.`,
    );
  const activity = view.getNodeActivity(node);
  const loaded = getLoadedValue(activity);
  return html`<div class="heading" id="node">
      <h1>${id}</h1>
      ${renderRoleBadge(view, status)} ${renderStateBadge(view, status)}
      <a href="/events?node=${encodeURIComponent(id)}">Events</a>
    </div>
    ${renderExpiryNote(view)}
    ${renderProblemsCard(
      input,
      view.findings.filter((finding) => finding.node === id),
    )}
    <div class="columns" id="facts">
      ${renderServerCard(status, describeNodeHost(topology, view.snapshot, id))}
      ${"state" in status ? renderDataNodeCards(input, status) : renderSentinelCard(topology, status)}
    </div>
    ${renderCard("actions", "Actions", renderNodeActions(id, input))}
    ${node.kind === "redis" && loaded !== null ? renderCard("slow-log", "Slow log", renderSlowLog(id, loaded)) : null}
    ${renderCard(
      "log",
      "Recent log lines",
      renderLoaded("the log", activity, (value) => renderLog(id, value)),
    )}`;
}

function renderServerCard(status: NodeStatus, host: string | null): Html {
  const { uptimeSeconds, pid, reason, clients, maxClients, certificateChain } = status;
  const facts = renderFacts([
    ["Host", host],
    ["Address", formatAddress(status)],
    ["Version", formatVersion(status)],
    ["Uptime", uptimeSeconds === null ? UNKNOWN : formatRoughDuration(uptimeSeconds * 1_000)],
    ["Process ID", `${pid ?? UNKNOWN}`],
    ["Clients", clients === null ? UNKNOWN : `${clients}${maxClients === null ? "" : ` of ${maxClients}`}`],
    ["Certificate expires", certificateChain && formatDateAndSecond(getChainExpiry(certificateChain))],
    ["Problem", reason],
  ]);
  return renderCard("server", "Server", facts);
}

function renderDataNodeCards({ topology }: PageInput, status: RedisStatus): Html {
  const { maxMemoryBytes, keys, persistence, minReplicas, role } = status;
  const keyCounts = Object.entries(keys ?? {}).map(([db, count]) => `${count} in ${db}`);
  const memory = renderFacts([
    ["Used", formatMemory(status.memoryBytes)],
    ["Limit", maxMemoryBytes === 0 ? "none" : formatMemory(maxMemoryBytes)],
    ["Eviction policy", status.evictionPolicy ?? UNKNOWN],
    ["Keys", keys === null ? UNKNOWN : keyCounts.join(", ") || "none"],
    [
      "AOF",
      persistence === null
        ? UNKNOWN
        : !persistence.aofEnabled
          ? "off"
          : persistence.lastAofWriteOk
            ? "on"
            : "failing",
    ],
  ]);
  const replication = renderFacts([
    ["Role", role ?? UNKNOWN],
    ["Master", role === "replica" ? linkAddress(topology, status.replicaOf) : null],
    ["State", describeReplication(status)],
    ["Required replicas", role === "master" ? `${minReplicas?.toWrite ?? "none"}` : null],
    ["Offset", `${status.offset ?? UNKNOWN}`],
    ["Priority", status.priority === 0 ? "0 (never promoted)" : `${status.priority ?? UNKNOWN}`],
  ]);
  return html`${renderCard("memory", "Memory and data", memory)}
  ${renderCard("replication", "Replication", replication)}`;
}

function renderSentinelCard(topology: Topology, status: SentinelStatus): Html {
  const { up, quorumOk, peers, replicas, downAfterMs } = status;
  const facts = renderFacts([
    ["Reported master", linkAddress(topology, status.master)],
    ["Epoch", `${status.epoch ?? UNKNOWN}`],
    ["Quorum", quorumOk === null ? UNKNOWN : quorumOk ? "reachable" : "not reachable"],
    [
      "Other Sentinels",
      up ? `${peers.filter((peer) => peer.up).length} of ${peers.length} reachable` : UNKNOWN,
    ],
    ["Known replicas", up ? `${replicas.length}` : UNKNOWN],
    ["Down after", downAfterMs === null ? UNKNOWN : prettyMs(downAfterMs)],
  ]);
  return renderCard("monitoring", "Monitoring", facts);
}

function renderSlowLog(id: string, { slowLog }: NodeActivity): Html {
  if (slowLog === null) return html`<p class="soft">The node did not return its slow log.</p>`;
  if (slowLog.length === 0) return html`<p class="soft">The slow log is empty.</p>`;
  const header = renderHeaderRow(
    "Time",
    "Command",
    "Client",
    ...["Arguments", "Duration"].map(createNumberCell),
  );
  const rows = slowLog.map(({ time, command, client, arguments: count, durationMicros }) =>
    renderTableRow(
      formatDateAndSecond(time),
      command.toUpperCase(),
      client ?? UNKNOWN,
      ...[count - 1, `${(durationMicros / 1_000).toFixed(1)} ms`].map(createNumberCell),
    ),
  );
  return html`${renderDataTable("Slow log", header, rows)}
    <p class="soft">
      Arguments are application data and are not shown. ${renderRemedy(vedette`connect ${id} -- SLOWLOG GET`)}
      prints them.
    </p>`;
}

/** The time in a line of a Redis log, which has no zone. */
const REDIS_LOG_TIME = /\d\d \w{3} \d{4} \d\d:\d\d:\d\d\.\d{3}/;

function renderLog(id: string, { logLines }: NodeActivity): Html {
  if (logLines.length === 0) return html`<p class="soft">The log is empty.</p>`;
  // A line starts with its process ID and timestamp, which identify it well enough for live updates.
  const items = logLines.map((line) => {
    const { level, time } = parseLogLine(id, line, null);
    const text = time === null ? line : line.replace(REDIS_LOG_TIME, formatPreciseTimestamp(time));
    return html`<li class="${level}" data-key="${line.slice(0, 34)}">${text}</li>`;
  });
  return html`<div class="log" role="region" aria-label="Log" tabindex="0">
      <ol>
        ${items}
      </ol>
    </div>
    <p class="soft">
      Secrets and application data are redacted. ${renderRemedy(vedette`logs ${id}`)} prints the full log.
    </p>`;
}

function renderExpiryNote({ isExpired, snapshot }: ConsolePageModel): Html | null {
  if (!isExpired) return null;
  const time = formatDateAndSecond(snapshot.observedAt);
  return html`<p class="note" id="expired">
    The values below were last observed at ${time} and may be outdated.
  </p>`;
}

function renderStateBadge({ unresponsive, isExpired }: ConsolePageModel, status: NodeStatus): Html {
  if (isExpired) return renderBadge("neutral", "unknown");
  if (unresponsive.some(({ node }) => node === status.node)) return renderBadge("warn", "not responding");
  if (!("state" in status)) {
    if (!status.up) return renderBadge("bad", canBeRunning(status) ? "unreachable" : "down");
    return status.tilt ? renderBadge("warn", "TILT") : renderBadge("good", "up");
  }
  const { state, fenced } = status;
  if (state === "up") return fenced ? renderBadge("warn", "fenced") : renderBadge("good", "up");
  return renderBadge(state === "loading" || state === "waiting" ? "warn" : "bad", state);
}

function renderRoleBadge({ isExpired }: ConsolePageModel, status: NodeStatus): Html | null {
  if (!("role" in status)) return renderBadge("neutral", "Sentinel");
  return isExpired || status.role === null
    ? null
    : renderBadge(status.role === "master" ? "accent" : "neutral", status.role);
}

function describeReplication({ role, link, lagBytes, connectedReplicas }: RedisStatus): string {
  if (role === null) return UNKNOWN;
  if (role === "master")
    return connectedReplicas === null ? UNKNOWN : pluralize(connectedReplicas, "replica");
  if (link !== "up") return link === "sync" ? "full resync" : "link down";
  return lagBytes === null ? "replicating" : `${formatBytes(lagBytes)} behind`;
}

const linkAddress = (topology: Topology, address: Address | null) =>
  address === null ? UNKNOWN : linkNodes(topology, formatNodeOrAddress(topology, address));
const formatAddress = ({ host, port }: Address) => `${host}:${port}`;
const formatVersion = ({ product, version }: NodeStatus) =>
  version === null ? UNKNOWN : `${product ?? "Redis"} ${version}`;
const formatMemory = (bytes: number | null) => (bytes === null ? UNKNOWN : formatBytes(bytes));
