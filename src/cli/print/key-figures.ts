import prettyBytes from "pretty-bytes";
import type { Prefixes } from "../../operations/examine/key-sample.ts";
import type { KeyFigures, NodeFigures } from "../../operations/monitoring/key-figures.ts";
import type { Colours } from "./colours.ts";
import { table, right, orDash } from "./table.ts";
import { harmless } from "./text.ts";
import { showBytes } from "../../topology/units.ts";

/** `vedette metrics`: how much, how well, how far behind. */
export function printKeyFigures(figures: KeyFigures, colours: Colours): string {
  const rows = figures.nodes.map((node) => [
    node.node,
    node.role ?? "-",
    rate(node.commandsPerSecond),
    percent(node.hitRatio),
    bytesPerSecond(node.inBytesPerSecond),
    bytesPerSecond(node.outBytesPerSecond),
    memory(node),
    orDash(node.lagBytes, prettyBytes),
    orDash(node.clients),
  ]);
  const titles = ["COMMANDS/S", "HIT RATE", "IN", "OUT", "MEMORY", "LAG", "CLIENTS"];
  return [
    ...summary(figures, colours),
    "",
    ...table(["NODE", "ROLE", ...titles.map(right)], rows),
    "",
    colours.dim(origin(figures)),
  ].join("\n");
}

/** `vedette metrics --prefixes`. */
export function printPrefixes({ node, sampled, prefixes }: Prefixes, colours: Colours): string {
  const columns = ["KEYS LIKE", right("ABOUT"), right("MEMORY")];
  const rows = prefixes.map(({ prefix, keys, bytes }) => [
    prefix === null ? "others" : `${harmless(prefix)}*`,
    String(keys),
    showBytes(bytes),
  ]);
  const origin = colours.dim(`From ${sampled} keys of ${node}.`);
  return [...(rows.length === 0 ? ["there are no keys"] : table(columns, rows)), "", origin].join("\n");
}

function summary({ whole }: KeyFigures, colours: Colours): string[] {
  const { masters, replicas, quorum } = whole;
  const good = (well: boolean, text: string) => (well ? text : colours.red(text));
  return [
    `commands/s  ${rate(whole.commandsPerSecond)}`,
    `hit rate    ${percent(whole.hitRatio)}`,
    `master      ${good(masters === 1, masters === 1 ? "up" : `${masters} of them`)}`,
    `replicas    ${replicas ?? "-"} linked`,
    `Sentinels   ${good(quorum, quorum ? "can agree on a failover" : "cannot agree on a failover")}`,
  ];
}

function origin({ source, overSeconds }: KeyFigures): string {
  const over = `rates over ${Math.round(overSeconds)} s`;
  return source === "prometheus"
    ? `From Prometheus; ${over}. Commands are those of clients: none counts twice.`
    : `Straight from the nodes; ${over}. A replica's commands include those that its master sends on.`;
}

function memory({ memoryBytes, maxMemoryBytes }: NodeFigures): string {
  if (memoryBytes === null) return "-";
  const used = showBytes(memoryBytes);
  return maxMemoryBytes ? `${used} (${percent(memoryBytes / maxMemoryBytes)})` : used;
}

function rate(value: number | null): string {
  return value === null ? "-" : value.toFixed(value < 10 ? 1 : 0);
}

function percent(value: number | null): string {
  return value === null ? "-" : `${(value * 100).toFixed(1)} %`;
}

function bytesPerSecond(value: number | null): string {
  return value === null ? "-" : `${prettyBytes(Math.round(value))}/s`;
}
