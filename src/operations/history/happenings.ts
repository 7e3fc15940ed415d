import type { FailoverRecord } from "./failovers.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import { listAuxServices } from "../../topology/companions.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { omitFailoverOutages } from "./gaps.ts";

/** An entry that `vedette history` shows: a failover is put together from many sources, the rest is as it was written down. */
export type HistoryEntry = { time: number } & ({ failover: FailoverRecord } | { event: HistoryEvent });

/** All from `since` on (wall clock ms), oldest first. */
export function mergeHistoryEntries(
  failovers: readonly FailoverRecord[],
  events: readonly HistoryEvent[],
  since: number,
): HistoryEntry[] {
  return [
    ...failovers.map((failover): HistoryEntry => ({ time: failover.time, failover })),
    ...events.map((event): HistoryEntry => ({ time: event.time, event })),
  ]
    .filter(({ time }) => time >= since)
    .sort((a, b) => a.time - b.time);
}

export function extractFailovers(entries: readonly HistoryEntry[]): FailoverRecord[] {
  return entries.flatMap((each) => ("failover" in each ? [each.failover] : []));
}

/** `vedette history --json`, as docs/json-output.md has it. */
export function formatHistoryJson(cluster: string, entries: readonly HistoryEntry[]): string {
  const failovers = extractFailovers(entries).map((each) => ({
    ...each,
    time: new Date(each.time).toISOString(),
  }));
  const events = entries.flatMap((each) => ("event" in each ? [toHistoryEventJson(each.event)] : []));
  return JSON.stringify({ schema: 2, cluster, failovers, events }, null, 2);
}

/** One event of history.jsonl, the same keys always there. */
export function toHistoryEventJson(event: HistoryEvent): { by: string } & Record<string, unknown> {
  const { time, kind, node, from, to, epoch, cause, durationsMs, by } = event;
  return {
    time: new Date(time).toISOString(),
    kind,
    node: node ?? null,
    from: from ?? null,
    to: to ?? null,
    epoch: epoch ?? null,
    cause: cause ?? null,
    durationsMs: durationsMs ?? {},
    by,
  };
}

/**
 * The events that a person reads: without the starts that an operation has a line for, without exporters, unless one does not
 * stay up, and without times without writes that a failover tells of. `--json` has everything.
 */
export function filterNotableEvents(topology: Topology, events: readonly HistoryEvent[]): HistoryEvent[] {
  const auxServiceIds = new Set<NodeId>(listAuxServices(topology).map(({ id }) => id));
  const downNodes = new Set<NodeId>();
  return omitFailoverOutages(events).filter(({ kind, node }) => {
    if (node === undefined || (kind !== "node-down" && kind !== "node-up")) return true;
    if (kind === "node-up") return downNodes.delete(node) && !auxServiceIds.has(node);
    downNodes.add(node);
    return !auxServiceIds.has(node);
  });
}

/** A line about what happened: texts are "" where there is nothing to say. */
export interface HistoryRow {
  kind: string;
  nodes: string;
  epoch: string;
  /** With what it took, and who wanted it. */
  details: string;
}

export function formatHistoryRow(entry: HistoryEntry): HistoryRow {
  return "failover" in entry ? formatFailoverRow(entry.failover) : formatEventRow(entry.event);
}

function formatFailoverRow({
  kind,
  from,
  to,
  epoch,
  cause,
  askedBy,
  durationsMs,
}: FailoverRecord): HistoryRow {
  const { promoted, firstWrite, reconfigured } = durationsMs;
  const times: [string, number | null][] = [
    firstWrite === null ? ["new master after", promoted] : ["writable after", firstWrite],
    ["all linked after", reconfigured],
  ];
  const timeTexts = times.flatMap(([label, ms]) => (ms === null ? [] : [`${label} ${Math.round(ms)} ms`]));
  const by = askedBy?.startsWith("vedette") === true ? `by ${askedBy}` : "";
  return {
    kind,
    nodes: `${from ?? "?"} → ${to ?? "?"}`,
    epoch: epoch === null ? "" : String(epoch),
    details: joinNonEmpty([timeTexts.join(", "), cause, by]),
  };
}

function formatEventRow({ kind, node, from, to, epoch, cause, durationsMs, by }: HistoryEvent): HistoryRow {
  const times = Object.entries(durationsMs ?? {}).map(([label, ms]) => `${label} ${Math.round(ms)} ms`);
  return {
    kind,
    nodes: from !== undefined && to !== undefined ? `${from ?? "?"} → ${to ?? "?"}` : (node ?? ""),
    epoch: epoch === undefined || epoch === null ? "" : String(epoch),
    details: joinNonEmpty([
      kind === "node-up" ? "runs again" : (cause?.split("\n")[0] ?? ""),
      times.join(", "),
      by === "steward" ? "" : `by ${by}`,
    ]),
  };
}

function joinNonEmpty(parts: readonly string[]): string {
  return parts.filter((part) => part !== "").join("; ");
}
