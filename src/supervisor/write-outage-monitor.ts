import prettyMs from "pretty-ms";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ObservingContext } from "../engine/context.ts";
import { probeAvailability } from "../engine/probe-availability.ts";
import type { Availability, WriteAvailability } from "../cluster/availability.ts";
import type { HistoryEvent } from "../state/history-file.ts";
import { WRITE_OUTAGE_RECORD, type WriteOutage } from "../state/state-records.ts";
import type { SupervisorTask } from "../engine/supervisor-task.ts";

/**
 * Maximum gap between observations of the same outage, in ms. After a longer gap, the outage counts as ended
 * at its last observation.
 */
const MAX_OBSERVATION_GAP_MS = 60_000;

/** The result of one observation: the history events to append, and the new outage state. */
interface OutageUpdate {
  events: Pick<HistoryEvent, "time" | "kind" | "cause">[];
  outage: WriteOutage | null;
}

/**
 * Updates the write outage state with one observation. An outage starts only at the second failed
 * observation, because a single one may be due to a busy host or a switchover.
 *
 * @param firstFailure when and why writes were first found to fail; null if they succeed
 * @param now Unix time in ms
 */
export function trackWriteOutage(
  outage: WriteOutage | null,
  firstFailure: { at: number; reason: string } | null,
  now: number,
): OutageUpdate {
  const hasObservationGap = outage !== null && now - outage.observedAt > MAX_OBSERVATION_GAP_MS;
  if (outage !== null && (firstFailure === null || hasObservationGap)) {
    const formatElapsed = (until: number) =>
      `after ${prettyMs(Math.max(0, until - outage.since), { compact: true })}`;
    const [time, cause] = hasObservationGap
      ? [
          outage.observedAt,
          `${formatElapsed(outage.observedAt)} or later (the supervisor was not monitoring the cluster after that)`,
        ]
      : [now, formatElapsed(now)];
    const endEvent: OutageUpdate["events"][number] = { time, kind: "writes-resumed", cause };
    const next =
      firstFailure === null
        ? { events: [], outage: null }
        : trackWriteOutage(null, { ...firstFailure, at: now }, now);
    return { ...next, events: [endEvent, ...next.events] };
  }
  if (firstFailure === null || firstFailure.at === now) return { events: [], outage };
  if (outage !== null) return { events: [], outage: { ...outage, observedAt: now } };
  return {
    events: [{ time: firstFailure.at, kind: "writes-stopped", cause: firstFailure.reason }],
    outage: { since: firstFailure.at, observedAt: now },
  };
}

/** Appends a history event when writes start failing, for any reason, and another when they succeed again. */
export class WriteOutageMonitor implements SupervisorTask {
  readonly name = "write-outage";
  readonly timeoutMs = 30_000;
  private outage: WriteOutage | null | undefined;
  private firstFailure: { at: number; reason: string } | null = null;
  private hasSucceeded = false;

  /**
   * @param holdsLock returns false once the state directory was deleted, so that a history write does not
   *   recreate it
   */
  constructor(
    private readonly ctx: ObservingContext,
    private readonly holdsLock: () => boolean,
    private readonly onAvailability: (availability: Availability) => void,
  ) {}

  async run(snapshot: Snapshot): Promise<void> {
    const availability = await probeAvailability(this.ctx, snapshot);
    this.onAvailability(availability);
    await this.recordResult(snapshot, availability.writes);
  }

  private async recordResult({ operation }: Snapshot, { ok, reason }: WriteAvailability): Promise<void> {
    const { runtime, clock } = this.ctx;
    const { store } = runtime;
    this.hasSucceeded ||= ok === true;
    // Failed writes are not an outage while the cluster is starting or being stopped on request.
    if (ok === null || (!ok && operation !== null && (operation.kind === "stop" || !this.hasSucceeded)))
      return;
    if (!this.holdsLock()) return;
    const now = clock.now();
    this.firstFailure = ok ? null : (this.firstFailure ?? { at: now, reason: reason ?? "" });
    const before = this.outage ?? (await store.read(WRITE_OUTAGE_RECORD));
    const { events, outage } = trackWriteOutage(before, this.firstFailure, now);
    for (const event of events) await store.appendEvent({ ...event, by: "supervisor" });
    if (outage !== before) await store.write(WRITE_OUTAGE_RECORD, outage, { synced: false });
    if (before !== null && outage === null) this.firstFailure = null;
    this.outage = outage;
  }
}
