import prettyBytes from "pretty-bytes";
import type { Finding } from "../../cluster/finding.ts";
import { isGuest } from "../../cluster/guest.ts";
import type { RedisSeen, SentinelSeen, Snapshot } from "../../cluster/snapshot.ts";
import { pauseSentence } from "../../cluster/pause.ts";
import { percent } from "../../cluster/progress.ts";
import { nameAt } from "../../cluster/view.ts";
import { writesWords, type Writes } from "../../operations/inspect/writes.ts";
import { isHiddenNode, type Topology } from "../../topology/model.ts";
import type { Colours } from "./colours.ts";
import { findingLines } from "./findings.ts";
import { table, right, orDash } from "./table.ts";
import { showBytes } from "../../topology/units.ts";
import { companionLines } from "./companions.ts";
import { age } from "./text.ts";

/** `vedette status`: who is what now, what the Sentinels think, and what to do. One screen, 100 columns. */
export function printStatus(
  topology: Topology,
  snapshot: Snapshot,
  findings: readonly Finding[],
  writes: Writes,
  colours: Colours,
): string {
  const nothing = findings.some(({ code }) => code === "NOT_STARTED" || code === "ALL_DOWN");
  return [
    `${colours.bold(snapshot.cluster)}  ${firstLine(snapshot, writes, colours)}`,
    ...headline(snapshot, colours),
    ...(nothing
      ? []
      : ["", ...nodeTable(topology, snapshot, colours), "", ...sentinelTable(topology, snapshot, colours)]),
    "",
    ...stewardLines(topology, snapshot, colours),
    ...companionLines(snapshot, colours),
    "",
    ...(findings.length > 0 ? findingLines(findings, colours) : [colours.green("nothing to report")]),
    "",
  ].join("\n");
}

/** First, since it is what people ask in the middle of the night. */
function firstLine({ observedAt }: Snapshot, writes: Writes, colours: Colours): string {
  const words = writesWords(writes, observedAt);
  if (writes.ok === true) return colours.green(words);
  return `${writes.ok === null ? words : colours.red(words)}: ${writes.reason}`;
}

function headline(snapshot: Snapshot, colours: Colours): string[] {
  const { master, epoch, quorum } = snapshot;
  const who =
    master === null
      ? colours.red("no master named")
      : isGuest(snapshot, master)
        ? `master ${colours.bold(`${master.host}:${master.port}`)}, whose place ${snapshot.cluster} is to take`
        : master.node === null
          ? colours.red(`master ${master.host}:${master.port}, which is no node of this cluster`)
          : `master ${colours.bold(master.node)} at ${master.host}:${master.port}`;
  const votes = `${quorum.reachable} of ${snapshot.sentinels.length} Sentinels answer, ${quorum.needed} needed`;
  const state = quorum.ok ? "quorum ok" : colours.red("no quorum");
  const { pause, observedAt } = snapshot;
  return [
    who,
    `epoch ${epoch ?? "-"}, ${state} (${votes})`,
    ...(pause === null ? [] : [colours.yellow(pauseSentence(pause, observedAt))]),
  ];
}

function nodeTable(topology: Topology, { nodes, master }: Snapshot, colours: Colours): string[] {
  const rows = nodes.map((node) => [
    node.node,
    roleCell(node, { named: master?.node === node.node, hidden: isHiddenNode(topology, node.node) }, colours),
    `${node.host}:${node.port}`,
    stateCell(node, colours),
    linkCell(node, colours),
    orDash(node.lagBytes, prettyBytes),
    orDash(node.lagSeconds, (seconds) => `${seconds} s`),
    orDash(node.memoryBytes, showBytes),
    orDash(node.clients),
    orDash(node.opsPerSecond),
  ]);
  const columns = [
    "NODE",
    "ROLE",
    "ADDRESS",
    "STATE",
    "LINK",
    right("LAG"),
    right("LAST CONTACT"),
    right("MEMORY"),
    { ...right("CLIENTS"), optional: true },
    { ...right("OPS/S"), optional: true },
  ];
  const note = colours.dim("A node's name is an address. Its role is what the ROLE column says now.");
  return [...table(columns, rows), note];
}

function roleCell(
  { role, fenced }: RedisSeen,
  { named, hidden }: { named: boolean; hidden: boolean },
  colours: Colours,
): string {
  if (role === null) return "-";
  if (role === "replica") return hidden ? `${role}, hidden` : role;
  return named && !fenced ? colours.green(role) : colours.red(role);
}

function stateCell(node: RedisSeen, colours: Colours): string {
  const { state, fenced, authError, gaveUp } = node;
  if (state === "up") return fenced ? colours.yellow("fenced") : colours.green(state);
  if (authError) return colours.red("no auth");
  if (gaveUp) return colours.red("failing");
  if (state === "loading") return colours.yellow(withShare(state, node));
  return state === "down" || state === "unreachable" ? colours.red(state) : colours.yellow(state);
}

function linkCell(node: RedisSeen, colours: Colours): string {
  const { link } = node;
  if (link === null) return "-";
  if (link === "up") return link;
  return link === "sync" ? colours.yellow(withShare(link, node)) : colours.red(link);
}

function withShare(word: string, { progress }: RedisSeen): string {
  return progress === null || progress.total === null ? word : `${word} ${percent(progress)}`;
}

function sentinelTable(topology: Topology, { sentinels, master }: Snapshot, colours: Colours): string[] {
  const rows = sentinels.map((sentinel) => [
    sentinel.node,
    `${sentinel.host}:${sentinel.port}`,
    sentinelState(sentinel, colours),
    opinion(topology, sentinel, master, colours),
    orDash(sentinel.epoch),
    orDash(sentinel.otherSentinels),
    sentinel.up ? String(sentinel.replicas.length) : "-",
    sentinel.flags.join(",") || "-",
  ]);
  const columns = [
    "SENTINEL",
    "ADDRESS",
    "STATE",
    "SAYS MASTER IS",
    right("EPOCH"),
    right("PEERS"),
    { ...right("REPLICAS"), optional: true },
    "FLAGS",
  ];
  return table(columns, rows);
}

export function sentinelState({ up, authError, gaveUp, tilt, pid }: SentinelSeen, colours: Colours): string {
  if (tilt) return colours.yellow("tilt");
  if (up) return colours.green("up");
  if (authError) return colours.red("no auth");
  if (gaveUp) return colours.red("failing");
  return colours.red(pid === null ? "down" : "unreachable");
}

/** The master that a Sentinel sends clients to, red where that is not the one that the majority names. */
export function opinion(
  topology: Topology,
  { up, master }: SentinelSeen,
  named: Snapshot["master"],
  colours: Colours,
): string {
  if (!up) return "-";
  if (master === null) return colours.red("nobody");
  const name = nameAt(topology, master);
  return named !== null && nameAt(topology, named) === name ? name : colours.red(name);
}

function stewardLines(topology: Topology, snapshot: Snapshot, colours: Colours): string[] {
  const { steward, operation, observedAt } = snapshot;
  const pace = steward.running && topology.failover.fast && snapshot.pause === null ? "on" : "off";
  const up = steward.startedAt === null ? "" : `, up ${age(observedAt - steward.startedAt)}`;
  const pid = steward.pid === null ? "" : ` (process ${steward.pid}${up})`;
  const line = steward.running
    ? `supervisor (steward) running${pid}`
    : `supervisor (steward) ${colours.yellow("not running")}`;
  const { profile } = topology.failover;
  const lines = [`${line}, fast failover ${pace}${profile === "standard" ? "" : `, failover: ${profile}`}`];
  if (operation === null) return lines;
  const since = age(observedAt - operation.since);
  return [...lines, `${colours.cyan(operation.name)} under way for ${since} (process ${operation.pid})`];
}
