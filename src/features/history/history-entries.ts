import type { JsonHeader } from "../../base/json-header.ts";
import type { ReconstructedFailover } from "./failover-history.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { listAuxServices } from "../../config/aux-services.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import {
  findFirstStartup,
  findPlannedOutage,
  findShutdownPeriods,
  listPlannedOutages,
  type AvailabilityPeriods,
} from "./availability-periods.ts";
import { dropSupersededProgress } from "../../engine/operation-progress.ts";
import { formatSpanDuration, toAvailabilityJson, type AvailabilityJson } from "./write-gaps.ts";

/**
 * An entry shown by `vedette history`: either a failover reconstructed from several sources, or an event as
 * it was recorded.
 */
export type HistoryEntry = { time: number } & ({ failover: ReconstructedFailover } | { event: HistoryEvent });

/** Merges failovers and events into one list that starts at `since` (Unix ms), oldest first. */
export function mergeHistoryEntries(
  failovers: readonly ReconstructedFailover[],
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

/** Returns the failovers and switchovers among the history entries. */
export function extractFailovers(entries: readonly HistoryEntry[]): ReconstructedFailover[] {
  return entries.flatMap((each) => ("failover" in each ? [each.failover] : []));
}

/** The output of `vedette history --json`. */
export interface HistoryJson extends JsonHeader<2> {
  failovers: (Omit<ReconstructedFailover, "time"> & {
    /** When it started. */
    time: string;
  })[];
  /** All kinds except `failover` and `switchover`. Empty with `--failovers`. */
  events: (HistoryEventJson & Pick<HistoryEvent, "by">)[];
  /** For the time that `--since` selects. Not in the HTTP API. */
  availability: AvailabilityJson | undefined;
}

/** A recorded event in `--json` output, without its source. */
export interface HistoryEventJson {
  time: string;
  /** `availability` is a checkpoint, or means that the state of writes, discovery or failover became unknown. */
  kind: HistoryEvent["kind"];
  /** The affected node. */
  node: string | null;
  /** The old master, for an event that concerns a master change. */
  from: string | null;
  /** The new master. */
  to: string | null;
  /** The config epoch of that change. */
  epoch: number | null;
  /** A description of the event. */
  cause: string | null;
  /** The ID of the incident that the event announces or acknowledges. */
  incident: string | null;
  /** The steps, nodes or hosts that remain of an operation that has not finished. Otherwise empty. */
  remaining: string[];
  /** The measured durations, by name. May be empty. */
  durationsMs: Record<string, number>;
}

/** Formats the output of `vedette history --json`. */
export function formatHistoryJson(
  cluster: string,
  entries: readonly HistoryEntry[],
  periods?: AvailabilityPeriods,
): string {
  const failovers = extractFailovers(entries).map((each) => ({
    ...each,
    time: new Date(each.time).toISOString(),
  }));
  const events = entries.flatMap((each) => ("event" in each ? [toHistoryEventJson(each.event)] : []));
  const availability = periods && toAvailabilityJson(periods);
  return JSON.stringify(
    { schema: 2, cluster, failovers, events, availability } satisfies HistoryJson,
    null,
    2,
  );
}

/** Converts an event from `history.jsonl` to its JSON output form, in which every key is always present. */
export function toHistoryEventJson(event: HistoryEvent): HistoryJson["events"][number] {
  const { time, kind, node, from, to, epoch, cause, incident, remaining, durationsMs, by } = event;
  return {
    time: new Date(time).toISOString(),
    kind,
    node: node ?? null,
    from: from ?? null,
    to: to ?? null,
    epoch: epoch ?? null,
    cause: cause ?? null,
    incident: incident ?? null,
    remaining: remaining ?? [],
    durationsMs: durationsMs ?? {},
    by,
  };
}

/**
 * Filters history events for human-readable output; `--json` shows all of them.
 *
 * Omits node starts that an operation's entry already covers, routine starts and stops of auxiliary services
 * such as exporters, superseded progress, the supervisor's availability checkpoints, failed checks of a cluster that was still
 * starting, and the write outage of a successful switchover or restore.
 */
export function filterNotableEvents(topology: Topology, events: readonly HistoryEvent[]): HistoryEvent[] {
  const auxServiceIds = new Set<NodeId>(listAuxServices(topology).map(({ id }) => id));
  const downNodes = new Set<NodeId>();
  const stopped = [findFirstStartup(events, Infinity) ?? [], findShutdownPeriods(events, Infinity)].flat();
  const isStopped = (time: number) => stopped.some(({ fromMs, toMs }) => time >= fromMs && time <= toMs);
  const planned = findPlannedOutageEvents(events);
  return dropSupersededProgress(events).filter((event) => {
    const { kind, node, time, periods } = event;
    if (periods !== undefined) return kind !== "availability" && !isStopped(time) && !planned.has(event);
    if (node === undefined || (kind !== "node-down" && kind !== "node-up")) return true;
    if (kind === "node-up") return downNodes.delete(node) && !auxServiceIds.has(node);
    downNodes.add(node);
    return !auxServiceIds.has(node);
  });
}

/** Returns the events of the write outages that are planned from start to end. A longer outage keeps all its events. */
function findPlannedOutageEvents(events: readonly HistoryEvent[]): Set<HistoryEvent> {
  const outages = listPlannedOutages(events);
  const planned = new Set<HistoryEvent>();
  let outage: HistoryEvent[] = [];
  for (const event of events) {
    if (event.kind !== "writes-stopped" && event.kind !== "writes-resumed") continue;
    outage.push(event);
    if (event.kind === "writes-stopped") continue;
    const failing = outage.flatMap(({ periods }) => periods ?? []).filter(({ ok }) => !ok);
    // Without its last period, the end of the outage was not observed.
    const isComplete = failing.length === outage.length - 1 && failing.length > 0;
    if (isComplete && failing.every((period) => findPlannedOutage(period, outages) !== undefined))
      for (const each of outage) planned.add(each);
    outage = [];
  }
  return planned;
}

/** The display columns of a history entry. A column that does not apply is an empty string. */
export interface HistoryRow {
  kind: string;
  nodes: string;
  epoch: string;
  /** The cause, the durations and the initiator. */
  details: string;
}

/** Formats a history entry as display columns. */
export function formatHistoryRow(entry: HistoryEntry): HistoryRow {
  return "failover" in entry ? formatFailoverRow(entry.failover) : formatEventRow(entry.event);
}

function formatFailoverRow({
  kind,
  from,
  to,
  epoch,
  cause,
  initiator,
  durationsMs,
}: ReconstructedFailover): HistoryRow {
  const { promoted, reconfigured } = durationsMs;
  const times: [string, number | null][] = [
    ["new master after", promoted],
    ["replicas reconnected after", reconfigured],
  ];
  const timeTexts = times.flatMap(([label, ms]) =>
    ms === null ? [] : [`${label} ${formatMeasuredTime(ms)}`],
  );
  const by = initiator?.startsWith("vedette") === true ? `by ${initiator}` : "";
  return {
    kind,
    nodes: `${from ?? "?"} → ${to ?? "?"}`,
    epoch: epoch === null ? "" : String(epoch),
    details: joinNonEmpty([timeTexts.join(", "), cause, by]),
  };
}

function formatEventRow(event: HistoryEvent): HistoryRow {
  const { kind, node, from, to, epoch, cause, incident, remaining = [], durationsMs, by } = event;
  const times = Object.entries(durationsMs ?? {}).map(([label, ms]) => `${label} ${formatMeasuredTime(ms)}`);
  return {
    kind,
    nodes: from !== undefined && to !== undefined ? `${from ?? "?"} → ${to ?? "?"}` : (node ?? ""),
    epoch: epoch === undefined || epoch === null ? "" : String(epoch),
    details: joinNonEmpty([
      kind === "node-up" ? "running again" : (cause?.split("\n")[0] ?? ""),
      incident === undefined ? "" : `incident ${incident}`,
      remaining.length === 0 ? "" : `remaining: ${remaining.join(", ")}`,
      times.join(", "),
      by === "supervisor" ? "" : `by ${by}`,
    ]),
  };
}

/** Formats a short duration in ms, so that the phases of a failover can be compared, and a long one in larger units. */
function formatMeasuredTime(ms: number): string {
  return ms < 10_000 ? `${Math.round(ms)} ms` : formatSpanDuration({ fromMs: 0, toMs: ms });
}

function joinNonEmpty(parts: readonly string[]): string {
  return parts.filter((part) => part !== "").join("; ");
}
