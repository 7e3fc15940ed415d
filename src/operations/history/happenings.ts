import type { Failover } from "./failovers.ts";
import type { HistoryEvent } from "../../runtimes/history.ts";
import { companions } from "../../topology/companions.ts";
import type { NodeId, Topology } from "../../topology/model.ts";
import { withoutMoves } from "./gaps.ts";

/** An entry that `vedette history` shows: a failover is put together from many sources, the rest is as it was written down. */
export type Happening = { time: number } & ({ failover: Failover } | { event: HistoryEvent });

/** All from `since` on (wall clock ms), oldest first. */
export function happenings(
  failovers: readonly Failover[],
  events: readonly HistoryEvent[],
  since: number,
): Happening[] {
  return [
    ...failovers.map((failover): Happening => ({ time: failover.time, failover })),
    ...events.map((event): Happening => ({ time: event.time, event })),
  ]
    .filter(({ time }) => time >= since)
    .sort((a, b) => a.time - b.time);
}

export function failoversOf(shown: readonly Happening[]): Failover[] {
  return shown.flatMap((each) => ("failover" in each ? [each.failover] : []));
}

/** `vedette history --json`, as docs/json-output.md has it. */
export function historyJson(cluster: string, shown: readonly Happening[]): string {
  const failovers = failoversOf(shown).map((each) => ({ ...each, time: new Date(each.time).toISOString() }));
  const events = shown.flatMap((each) => ("event" in each ? [eventFields(each.event)] : []));
  return JSON.stringify({ schema: 2, cluster, failovers, events }, null, 2);
}

/** One event of history.jsonl, the same keys always there. */
export function eventFields(event: HistoryEvent): { by: string } & Record<string, unknown> {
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
export function worthReading(topology: Topology, events: readonly HistoryEvent[]): HistoryEvent[] {
  const beside = new Set<NodeId>(companions(topology).map(({ id }) => id));
  const ended = new Set<NodeId>();
  return withoutMoves(events).filter(({ kind, node }) => {
    if (node === undefined || (kind !== "node-down" && kind !== "node-up")) return true;
    if (kind === "node-up") return ended.delete(node) && !beside.has(node);
    ended.add(node);
    return !beside.has(node);
  });
}

/** A line about what happened: texts are "" where there is nothing to say. */
export interface InWords {
  what: string;
  where: string;
  epoch: string;
  /** With what it took, and who wanted it. */
  why: string;
}

export function inWords(happening: Happening): InWords {
  return "failover" in happening ? ofFailover(happening.failover) : ofEvent(happening.event);
}

function ofFailover({ kind, from, to, epoch, cause, askedBy, durationsMs }: Failover): InWords {
  const { promoted, firstWrite, reconfigured } = durationsMs;
  const times: [string, number | null][] = [
    firstWrite === null ? ["new master after", promoted] : ["writable after", firstWrite],
    ["all linked after", reconfigured],
  ];
  const known = times.flatMap(([what, ms]) => (ms === null ? [] : [`${what} ${Math.round(ms)} ms`]));
  const by = askedBy?.startsWith("vedette") === true ? `by ${askedBy}` : "";
  return {
    what: kind,
    where: `${from ?? "?"} → ${to ?? "?"}`,
    epoch: epoch === null ? "" : String(epoch),
    why: all([known.join(", "), cause, by]),
  };
}

function ofEvent({ kind, node, from, to, epoch, cause, durationsMs, by }: HistoryEvent): InWords {
  const times = Object.entries(durationsMs ?? {}).map(([what, ms]) => `${what} ${Math.round(ms)} ms`);
  return {
    what: kind,
    where: from !== undefined && to !== undefined ? `${from ?? "?"} → ${to ?? "?"}` : (node ?? ""),
    epoch: epoch === undefined || epoch === null ? "" : String(epoch),
    why: all([
      kind === "node-up" ? "runs again" : (cause?.split("\n")[0] ?? ""),
      times.join(", "),
      by === "steward" ? "" : `by ${by}`,
    ]),
  };
}

function all(parts: readonly string[]): string {
  return parts.filter((part) => part !== "").join("; ");
}
