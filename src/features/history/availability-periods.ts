import type { Availability } from "../../cluster/availability/availability.ts";
import {
  HEARTBEAT_INTERVAL_MS,
  MAX_PROBE_GAP_MS,
  type AvailabilityHeartbeat,
  type RecordedPeriod,
} from "../../cluster/availability/recorded-availability.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { HistoryEvent } from "../../state/history-file.ts";
import { isMasterChange } from "./failover-correlation.ts";
import { clipPeriods, overlayPeriods, type TimeSpan } from "./time-periods.ts";

/** A period with one answer to an availability question. `stopped` means that the cluster was stopped on request. */
export interface AvailabilityPeriod extends TimeSpan {
  state: "ok" | "failing" | "unknown" | "stopped";
  /** The failing node. */
  node: string | null;
  /**
   * Why it failed, as a code.
   *
   * A `WriteFailureCause`, or null if it is not known.
   */
  cause: string | null;
  /** The same as text. */
  reason: string | null;
}

/** For each question, consecutive periods that cover all of `span`, oldest first. */
export type AvailabilityPeriods = { span: TimeSpan } & Record<keyof Availability, AvailabilityPeriod[]>;

/** The parts of a snapshot that tell how far the record reaches. */
export type RecordingStatus = Pick<Snapshot, "observedAt" | "supervisor" | "availabilityHeartbeat">;

/**
 * Returns when the cluster accepted writes, could be discovered and could fail over, according to the
 * supervisor's record. Time that the supervisor did not record is `unknown`.
 *
 * The returned `span` is the part of `range` (Unix ms) from the start of the history, or from the first
 * accepted write of a new cluster, until now. While a supervisor is probing, it ends at the last heartbeat, about
 * a second earlier.
 */
export function getAvailabilityPeriods(
  status: RecordingStatus,
  history: readonly HistoryEvent[],
  range: TimeSpan,
): AvailabilityPeriods {
  const recorded = listRecordedPeriods(history, status.availabilityHeartbeat ?? null);
  const toMs = Math.min(range.toMs, getRecordEnd(status));
  const startedAt = findFirstStartup(history, toMs, recorded)?.toMs ?? -Infinity;
  const fromMs = Math.max(range.fromMs, findHistoryStart(history, recorded), startedAt);
  const span = { fromMs: Math.min(toMs, fromMs), toMs };
  const shutdowns = findShutdownPeriods(history, toMs, recorded).map((each) => createPeriod(each, "stopped"));
  const restores = findRestorePeriods(history, toMs, recorded);
  const planned = listPlannedOutages(history);
  const listPeriods = (check: keyof Availability) => {
    const periods = clipPeriods(recorded, span).filter((each) => each.check === check);
    const ok = periods.filter((each) => each.ok).map((each) => createPeriod(each, "ok"));
    const failing = periods
      .filter((each) => !each.ok)
      .map((each) => createPeriod(explainPlannedOutage(each, planned), "failing"));
    const shortGaps = check === "writes" ? findShortWriteGaps(history, ok, failing) : [];
    // Periods overlap after the clock was set back. A failure then takes precedence.
    const overlays = [...restores, ...ok, ...failing, ...shortGaps, ...shutdowns];
    return overlayPeriods(createPeriod(span, "unknown"), overlays, isSameAnswer);
  };
  return {
    span,
    writes: listPeriods("writes"),
    discovery: listPeriods("discovery"),
    failover: listPeriods("failover"),
  };
}

/** Returns the periods in the history and the heartbeat. They may overlap, and are not sorted. */
export function listRecordedPeriods(
  history: readonly HistoryEvent[],
  heartbeat: AvailabilityHeartbeat | null,
): RecordedPeriod[] {
  let recorded: RecordedPeriod[] = [];
  for (const { time, periods } of history) {
    if (!Array.isArray(periods)) continue;
    const valid = periods.filter((each) => Number.isFinite(each?.fromMs) && Number.isFinite(each.toMs));
    recorded.push(...valid);
    // The clock was set back. The times ahead of it will occur again, and nothing is known about them yet.
    if (valid.some(({ toMs }) => toMs > time))
      recorded = recorded.flatMap((each) =>
        each.ok ? clipPeriods([each], { ...each, toMs: time }) : [each],
      );
  }
  return [...recorded, ...(heartbeat?.periods ?? [])];
}

function findHistoryStart(history: readonly HistoryEvent[], recorded: readonly RecordedPeriod[]): number {
  const times = [...history.map(({ time }) => time), ...recorded.map(({ fromMs }) => fromMs)];
  return times.reduce((earliest, time) => Math.min(earliest, time), Infinity);
}

function getRecordEnd({ observedAt, supervisor, availabilityHeartbeat: heartbeat }: RecordingStatus): number {
  if (heartbeat == null || !supervisor.running) return observedAt;
  const isProbing = observedAt - heartbeat.at <= HEARTBEAT_INTERVAL_MS + MAX_PROBE_GAP_MS;
  return isProbing ? Math.min(heartbeat.at, observedAt) : observedAt;
}

function createPeriod(
  { fromMs, toMs, node, cause, reason }: TimeSpan & Pick<RecordedPeriod, "node" | "cause" | "reason">,
  state: AvailabilityPeriod["state"],
): AvailabilityPeriod {
  return { fromMs, toMs, state, node: node ?? null, cause: cause ?? null, reason: reason ?? null };
}

function isSameAnswer(one: AvailabilityPeriod, other: AvailabilityPeriod): boolean {
  return one.state === other.state && one.reason === other.reason;
}

/**
 * Returns the write gaps that the probe is too slow to measure: the pause of each switchover, of which it sees
 * only a part, and each fast failover that fell between two successful probes.
 */
function findShortWriteGaps(
  history: readonly HistoryEvent[],
  ok: readonly TimeSpan[],
  failing: readonly TimeSpan[],
): AvailabilityPeriod[] {
  return history.filter(isMasterChange).flatMap(({ kind, from, to, requestedAt, durationsMs }) => {
    const { paused, propagated, caughtUp = 0 } = durationsMs ?? {};
    const durationMs = paused ?? propagated;
    if (requestedAt === undefined || durationMs === undefined) return [];
    // A switchover pauses writes before it waits for the replica and requests the failover.
    const fromMs = Math.round(requestedAt - caughtUp);
    const gap = {
      fromMs,
      toMs: fromMs + Math.ceil(durationMs),
      reason: `${kind} from ${from ?? "?"} to ${to}`,
    };
    const overlaps = (other: TimeSpan) => other.fromMs <= gap.toMs && other.toMs >= gap.fromMs;
    const isMeasured = paused === undefined && failing.some(overlaps);
    return ok.some(overlaps) && !isMeasured ? [createPeriod(gap, "failing")] : [];
  });
}

/** The time in which a successful switchover or restore may have interrupted writes. */
export interface PlannedOutage extends TimeSpan {
  /** The only node whose failures are planned, or null for all nodes. */
  node: string | null;
  reason: string;
}

/**
 * Lists the planned write outages. Each lasts until the next probe after its operation, so that the part of an
 * outage that the probe measures is within it.
 */
export function listPlannedOutages(history: readonly HistoryEvent[]): PlannedOutage[] {
  return history.flatMap((event): PlannedOutage[] => {
    const { kind, time, from = null, to, cause } = event;
    if (kind !== "switchover" && kind !== "restore") return [];
    const span = { fromMs: getOperationStart(event), toMs: time + MAX_PROBE_GAP_MS };
    if (kind === "restore") return [{ ...span, node: null, reason: `restore (${cause})` }];
    return from === null ? [] : [{ ...span, node: from, reason: `switchover from ${from} to ${to}` }];
  });
}

/** Returns the planned outage that covers all of a failing write period. */
export function findPlannedOutage(
  { check, ok, fromMs, toMs, node }: RecordedPeriod,
  planned: readonly PlannedOutage[],
): PlannedOutage | undefined {
  if (check !== "writes" || ok) return undefined;
  return planned.find((each) => each.fromMs <= fromMs && toMs <= each.toMs && (each.node ?? node) === node);
}

/** Names the operation instead of its symptom, such as the fence on the old master. */
function explainPlannedOutage(period: RecordedPeriod, planned: readonly PlannedOutage[]): RecordedPeriod {
  const outage = findPlannedOutage(period, planned);
  return outage === undefined ? period : { ...period, reason: outage.reason };
}

/** Returns the period from the first `vedette up` until the new cluster accepted writes, or null if the history begins later. */
export function findFirstStartup(
  history: readonly HistoryEvent[],
  now: number,
  recorded: readonly RecordedPeriod[] = listRecordedPeriods(history, null),
): TimeSpan | null {
  const up = history.find((event) => event.operation === "up");
  if (up === undefined) return null;
  const fromMs = getOperationStart(up);
  if (fromMs > findHistoryStart(history, recorded)) return null;
  return { fromMs, toMs: findRestartTime(fromMs, [up], recorded, now) };
}

/** Returns the periods in which the cluster was stopped on request: from `vedette down` until it accepts writes again. */
export function findShutdownPeriods(
  history: readonly HistoryEvent[],
  now: number,
  recorded: readonly RecordedPeriod[] = listRecordedPeriods(history, null),
): TimeSpan[] {
  return history.flatMap((event, index) => {
    if (event.operation !== "down" || event.ok !== true) return [];
    const toMs = findRestartTime(event.time, history.slice(index), recorded, now);
    return [{ fromMs: getOperationStart(event), toMs }];
  });
}

function getOperationStart({ time, durationsMs }: HistoryEvent): number {
  return time - (durationsMs?.["total"] ?? 0);
}

/** Returns the periods in which a restore had stopped the nodes. It stops the supervisor too, so it records them itself. */
export function findRestorePeriods(
  history: readonly HistoryEvent[],
  now: number,
  recorded: readonly RecordedPeriod[],
): AvailabilityPeriod[] {
  return history.flatMap(({ kind, time, cause }, index) => {
    if (kind !== "restore-started") return [];
    const toMs = findRestartTime(time, history.slice(index), recorded, now);
    return [createPeriod({ fromMs: time, toMs, cause: "down", reason: cause }, "failing")];
  });
}

/** Returns when a stopped cluster first accepted a write, or else when the command that started it finished. */
function findRestartTime(
  stoppedAt: number,
  laterEvents: readonly HistoryEvent[],
  recorded: readonly RecordedPeriod[],
  now: number,
): number {
  const start = laterEvents.find((event) => event.kind === "restore" || event.operation === "up");
  return recorded
    .filter(({ check, ok, fromMs }) => check === "writes" && ok && fromMs >= stoppedAt)
    .reduce((earliest, { fromMs }) => Math.min(earliest, fromMs), start?.time ?? now);
}
