import prettyBytes from "pretty-bytes";
import { html } from "hono/html";
import { heir } from "../cluster/outlook.ts";
import type { RedisSeen, Snapshot } from "../cluster/snapshot.ts";
import { nameAt } from "../cluster/view.ts";
import { isBridged, type NodeId, type Topology } from "../topology/model.ts";
import { noAnswer, type Late } from "./looks.ts";
import type { Html } from "./html.ts";

/** Beyond so many beside each other names would be too small to be read. */
const MANY = 5;

/** The facts shown of a node in its box. */
interface Box {
  node: string;
  tone: "good" | "poor" | "bad" | "sentinel";
  words: string;
  /** Where there are several. */
  machine: string | null;
}

/**
 * The replication tree, with how far each node is behind; beside it the Sentinels and the master each names. The stylesheet draws the links: a row below
 * the master where there is room for one, otherwise a tree.
 */
export function clusterDrawing(topology: Topology, snapshot: Snapshot, late: readonly Late[]): Html {
  const { nodes, sentinels, master, quorum } = snapshot;
  const top = nodes.find(({ node }) => node === master?.node) ?? null;
  const others = nodes.filter((each) => each !== top);
  const isMany = Math.max(others.length, sentinels.length) > MANY;
  const machines = new Set([...nodes, ...sentinels].map(({ host }) => host));
  const isSpread = machines.size > 1 && !isBridged(topology);
  const machine = ({ host }: { host: string }) => (isSpread ? host : null);
  const next = heir(topology, snapshot);
  const boxOf = (seen: RedisSeen): Box => ({
    node: seen.node,
    tone: tone(seen),
    words: wordsOf(seen, seen === top, next),
    machine: machine(seen),
  });
  const first: Box =
    top === null
      ? {
          node: master === null ? "no master" : nameAt(topology, master),
          tone: master === null ? "bad" : "sentinel",
          words: master === null ? "the Sentinels name none" : "master, and no node of this cluster",
          machine: master === null ? null : machine(master),
        }
      : boxOf(top);
  return html`<div class="${isMany ? "cluster many" : "cluster"}">
    <div class="copies">
      ${box(first, late)}
      <ul>
        ${others.map(
          (each) =>
            html`<li class="${isLinked(each) ? "" : "broken"}">
              <small>${lag(each)}</small>
              ${box(boxOf(each), late)}
            </li>`,
        )}
      </ul>
    </div>
    <div class="votes">
      <p>${quorum.reachable} of ${sentinels.length} Sentinels answer, ${quorum.needed} needed</p>
      <ul>
        ${sentinels.map((each) => {
          const named = each.master === null ? "nobody" : nameAt(topology, each.master);
          const words = each.up ? `names ${named}` : "does not answer";
          return html`<li>
            ${box({ node: each.node, tone: each.up ? "sentinel" : "bad", words, machine: machine(each) }, late)}
          </li>`;
        })}
      </ul>
    </div>
  </div>`;
}

function tone({ state, fenced, link }: RedisSeen): Box["tone"] {
  if (state !== "up" || fenced) return "bad";
  return link === null || link === "up" ? "good" : "poor";
}

function wordsOf(
  { node, state, fenced, link, role }: RedisSeen,
  isMaster: boolean,
  next: NodeId | null,
): string {
  if (state !== "up") return state;
  if (isMaster) return fenced ? "master, refuses writes" : "master";
  if (role !== "replica") return "master, and not the named one";
  if (link !== "up") return link === "sync" ? "replica, copies all data" : "replica without a link";
  return node === next ? "replica, next in line" : "replica";
}

const isLinked = ({ state, link }: RedisSeen): boolean => state === "up" && link === "up";

function lag(seen: RedisSeen): string {
  if (!isLinked(seen)) return "no copy";
  return seen.lagBytes === null ? "copies" : `${prettyBytes(seen.lagBytes)} behind`;
}

function box({ node, tone, words, machine }: Box, late: readonly Late[]): Html {
  const owing = late.find((each) => each.node === node);
  return html`<div class="box ${owing === undefined ? tone : "poor"}">
    <b>${node}</b> <span>${owing === undefined ? words : noAnswer(owing)}</span>
    ${machine === null ? null : html`<span>${machine}</span>`}
  </div>`;
}
