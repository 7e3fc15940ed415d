import { html } from "hono/html";
import { formatBytes } from "../base/units.ts";
import { findServingMaster } from "../cluster/availability/availability.ts";
import { hasNoFreeSlot } from "../cluster/resources/client-limits.ts";
import { predictNextMaster } from "../cluster/failover/failover-candidates.ts";
import type { RedisStatus } from "../cluster/snapshot.ts";
import { isParked } from "../cluster/standby/standby-summary.ts";
import { formatNodeOrAddress } from "../cluster/cluster-view.ts";
import { usesBridgeNetwork, type NodeId, type Topology } from "../config/topology.ts";
import { describeUnresponsiveNode, type UnresponsiveNode } from "./cluster-poller.ts";
import type { ConsolePageModel } from "./cluster-watcher.ts";
import { getExpectations } from "../cluster/expectations.ts";
import type { Html } from "../html/html.ts";
import { describeNodeHost, getNodeUrl } from "./pages/components.ts";

/** The maximum number of boxes in one row. With more, the node names would be too small to read. */
const MAX_BOXES_PER_ROW = 5;

/** The content of a node's box in the cluster diagram. */
interface NodeBox {
  node: string;
  tone: "good" | "poor" | "bad" | "sentinel";
  statusText: string;
  /** The node's host. Null unless the cluster spans several hosts. */
  hostLabel: string | null;
  /** The URL of the node's page, or null for a box without a link. */
  href: string | null;
}

/**
 * Renders the replication tree with each replica's lag, next to the Sentinels and the master that each one
 * reports.
 *
 * The stylesheet draws the links: as a row below the master if there is enough space, otherwise as a tree.
 * @param hasLinks false for a display without a pointer or keyboard
 */
export function renderClusterDiagram(
  topology: Topology,
  { snapshot, writes, unresponsive }: ConsolePageModel,
  hasLinks: boolean,
): Html {
  const getHref = (id: NodeId) => (hasLinks ? getNodeUrl(id) : null);
  const { nodes, sentinels, master, quorum, standby } = snapshot;
  // The write answer has no node while it is unknown, but the last snapshot may still show the master.
  const servingMaster = writes.node ?? findServingMaster(snapshot);
  const masterNode = nodes.find(({ node }) => node === servingMaster) ?? null;
  const others = nodes.filter((each) => each !== masterNode);
  const hasManyNodes = Math.max(others.length, sentinels.length) > MAX_BOXES_PER_ROW;
  const hosts = new Set([...nodes, ...sentinels].map(({ host }) => host));
  const isMultiHost = hosts.size > 1 && !usesBridgeNetwork(topology);
  const getHostLabel = ({ node, host }: { node: NodeId | null; host: string }) =>
    describeNodeHost(topology, snapshot, node ?? "") ?? (isMultiHost ? host : null);
  const failoverCandidate = predictNextMaster(topology, snapshot);
  const toNodeBox = (status: RedisStatus): NodeBox => ({
    node: status.node,
    tone: getNodeTone(status),
    statusText: describeNodeState(status, status === masterNode, failoverCandidate),
    hostLabel: getHostLabel(status),
    href: getHref(status.node),
  });
  const masterBox: NodeBox =
    masterNode === null
      ? {
          node: master === null ? "no master" : formatNodeOrAddress(topology, master),
          tone: master === null ? "bad" : "sentinel",
          statusText:
            master === null ? "none reported by the Sentinels" : "master, not a node of this cluster",
          hostLabel: master === null ? null : getHostLabel(master),
          href: null,
        }
      : {
          ...toNodeBox(masterNode),
          ...(writes.ok === false &&
            masterNode.state === "up" && { tone: "bad", statusText: "master, writes fail" }),
        };
  const rootBox: NodeBox =
    standby === undefined || masterNode !== null
      ? masterBox
      : {
          node: standby.source,
          tone: "sentinel",
          statusText: "the source's archive",
          hostLabel: null,
          href: null,
        };
  const classes = hasManyNodes ? "cluster many" : "cluster";
  const copies = html`<div class="copies">
    ${renderNodeBox(rootBox, unresponsive)}
    <ul>
      ${others.map(
        (replica) =>
          html`<li class="${isLinked(replica) ? "" : "broken"}">
            <small>${formatLag(replica)}</small>
            ${renderNodeBox(toNodeBox(replica), unresponsive)}
          </li>`,
      )}
    </ul>
  </div>`;
  if (!getExpectations(snapshot).sentinels) return html`<div class="${classes}">${copies}</div>`;
  return html`<div class="${classes}">
    ${copies}
    <div class="votes">
      <p>${quorum.reachable} of ${sentinels.length} Sentinels reachable, ${quorum.needed} needed</p>
      <ul>
        ${sentinels.map((sentinel) => {
          const reportedMaster =
            sentinel.master === null ? "no node" : formatNodeOrAddress(topology, sentinel.master);
          const isFull = hasNoFreeSlot(sentinel);
          const silence = isFull ? "at maxclients" : "unreachable";
          const statusText = sentinel.up ? `reports ${reportedMaster} as master` : silence;
          const tone = sentinel.up ? "sentinel" : isFull ? "poor" : "bad";
          return html`<li>
            ${renderNodeBox({ node: sentinel.node, tone, statusText, hostLabel: getHostLabel(sentinel), href: getHref(sentinel.node) }, unresponsive)}
          </li>`;
        })}
      </ul>
    </div>
  </div>`;
}

function getNodeTone({ state, fenced, link }: RedisStatus): NodeBox["tone"] {
  if (state !== "up" || fenced) return "bad";
  return link === null || link === "up" ? "good" : "poor";
}

function describeNodeState(status: RedisStatus, isMaster: boolean, failoverCandidate: NodeId | null): string {
  const { node, state, fenced, link, role } = status;
  if (state !== "up") return state;
  if (isMaster) return fenced ? "master, rejects writes" : "master";
  if (role !== "replica") return "master, not confirmed by the Sentinels";
  if (isParked(status)) return "replica, parked";
  if (link !== "up") return link === "sync" ? "replica, full resync" : "replica, link down";
  return node === failoverCandidate ? "replica, failover candidate" : "replica";
}

const isLinked = ({ state, link }: RedisStatus): boolean => state === "up" && link === "up";

function formatLag(status: RedisStatus): string {
  if (!isLinked(status)) return "not in sync";
  return status.lagBytes === null ? "replicating" : `${formatBytes(status.lagBytes)} behind`;
}

function renderNodeBox(
  { node, tone, statusText, hostLabel, href }: NodeBox,
  unresponsive: readonly UnresponsiveNode[],
): Html {
  const pendingReply = unresponsive.find((each) => each.node === node);
  const classes = `box ${pendingReply === undefined ? tone : "poor"}`;
  const content = html`<b>${node}</b>
    <span>${pendingReply === undefined ? statusText : describeUnresponsiveNode(pendingReply)}</span>
    ${hostLabel === null ? null : html`<span>${hostLabel}</span>`}`;
  return href === null
    ? html`<div class="${classes}">${content}</div>`
    : html`<a class="${classes}" href="${href}" data-key="${node}">${content}</a>`;
}
