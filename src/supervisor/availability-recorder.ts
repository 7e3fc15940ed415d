import prettyMs from "pretty-ms";
import type { Availability, AvailabilityAnswer } from "../cluster/availability/availability.ts";
import {
  MAX_PROBE_GAP_MS,
  type RecordedCheck,
  type RecordedPeriod,
} from "../cluster/availability/recorded-availability.ts";
import type { RedisStatus } from "../cluster/snapshot.ts";
import type { HistoryEvent } from "../state/history-file.ts";

/** A history event about availability. */
export type AvailabilityEvent = Omit<HistoryEvent, "by">;

/** The events for the start and end of a check's failure, and how long (ms) a failure must last to be recorded. */
const CHECKS = {
  writes: { failed: "writes-stopped", recovered: "writes-resumed", delayMs: 0 },
  // In an ordinary failover, the Sentinels briefly disagree and the replicas are not yet eligible.
  discovery: { failed: "discovery-lost", recovered: "discovery-restored", delayMs: 10_000 },
  failover: { failed: "protection-lost", recovered: "protection-restored", delayMs: 10_000 },
  responsive: { failed: "node-unresponsive", recovered: "node-responsive", delayMs: 1_500 },
} as const;

/** How long a failure must have a new cause before that is recorded, in ms. A failover passes through several. */
const CAUSE_CHANGE_DELAY_MS = 5_000;

/**
 * The rate limit for each check, as a token bucket. It keeps a flapping check to about 60 kB of history per
 * day, so that it does not displace other events.
 */
const MAX_BURST_CHANGES = 100;
const CHANGE_REFILL_MS = 10 * 60_000;

/** How often the open periods are copied to the history, in ms. A power failure may destroy the heartbeat. */
const CHECKPOINT_INTERVAL_MS = 6 * 3_600_000;

type Answer = AvailabilityAnswer & { node?: string | null; cause?: string | null };

const NOT_PROBED: Answer = {
  ok: null,
  reason: "the supervisor was suspended or starved, or the clock jumped",
};

/** Turns a series of availability answers into history events. It performs no I/O. */
export class AvailabilityRecorder {
  private readonly trackers = new Map<string, AnswerTracker>();
  private lastAt: number | null = null;
  private checkpointAt: number | null = null;

  /**
   * Adds the answers at one time (Unix ms), and returns the events to append.
   * @param nodes the data nodes' status in the latest observation
   */
  record(at: number, availability: Availability, nodes: readonly RedisStatus[]): AvailabilityEvent[] {
    const events = this.handleTimeGap(at);
    this.lastAt = at;
    for (const check of ["writes", "discovery", "failover"] as const)
      events.push(...this.getTracker(check, null).update(availability[check], at));
    for (const status of nodes)
      events.push(...this.getTracker("responsive", status.node).update(toResponsiveness(status), at));
    this.checkpointAt ??= at;
    if (at - this.checkpointAt < CHECKPOINT_INTERVAL_MS) return events;
    return [...events, this.createCheckpoint(at, "checkpoint")];
  }

  /** Takes the previous supervisor's last periods, oldest first, so that a failure among them gets its end event. */
  continueAfter(periods: readonly RecordedPeriod[]): void {
    for (const { check, ok } of periods)
      if (check !== "responsive") this.getTracker(check, null).isFailureOpen = !ok;
  }

  /** Returns the periods that have not ended, up to the last answer that confirmed each. */
  listOpenPeriods(): RecordedPeriod[] {
    return [...this.trackers.values()].flatMap((tracker) => tracker.listOpenPeriod());
  }

  private handleTimeGap(at: number): AvailabilityEvent[] {
    const { lastAt } = this;
    if (lastAt === null || (at >= lastAt && at - lastAt <= MAX_PROBE_GAP_MS)) return [];
    if (at > lastAt) return [...this.trackers.values()].flatMap((each) => each.update(NOT_PROBED, lastAt));
    const event = this.createCheckpoint(at, "the clock was set back");
    this.trackers.clear();
    return [event];
  }

  private createCheckpoint(time: number, cause: string): AvailabilityEvent {
    this.checkpointAt = time;
    return { time, kind: "availability", cause, periods: this.listOpenPeriods() };
  }

  private getTracker(check: RecordedCheck, node: string | null): AnswerTracker {
    return this.trackers.getOrInsertComputed(`${check} ${node}`, () => new AnswerTracker(check, node));
  }
}

function toResponsiveness({ state, reason, cause, authError, mayBeSlow }: RedisStatus): Answer {
  const isUnresponsive = state === "unreachable" && !authError && !mayBeSlow && cause !== "starting";
  return { ok: isUnresponsive ? false : state === "up" ? true : null, reason };
}

interface AnswerSince {
  answer: Answer;
  since: number;
}

/** Debounces and rate-limits the answers to one check. A delayed change is recorded with its original time. */
class AnswerTracker {
  /** True if the history has the start of a failure, but not its end. */
  isFailureOpen = false;
  private current: AnswerSince = { answer: NOT_PROBED, since: 0 };
  /** A different answer that is not recorded yet. */
  private pending: AnswerSince | null = null;
  /** True if the rate limit has merged several failures into the current period. */
  private isIntermittent = false;
  private lastAt = 0;
  private tokens = MAX_BURST_CHANGES;

  constructor(
    private readonly check: RecordedCheck,
    private readonly node: string | null,
  ) {}

  update(answer: Answer, at: number): AvailabilityEvent[] {
    this.tokens = Math.min(MAX_BURST_CHANGES, this.tokens + (at - this.lastAt) / CHANGE_REFILL_MS);
    this.lastAt = at;
    const before = this.current.answer;
    if (isSameAnswer(before, answer)) {
      this.isIntermittent ||= this.pending?.answer.ok === true;
      this.pending = null;
      return [];
    }
    if (this.pending === null || !isSameAnswer(this.pending.answer, answer))
      this.pending = { answer, since: at };
    const failureDelayMs = before.ok === false ? CAUSE_CHANGE_DELAY_MS : CHECKS[this.check].delayMs;
    if (answer.ok === false && at - this.pending.since < failureDelayMs) return [];
    // The end of a healthy period and the start of a failure are always recorded, so the limit hides no failure.
    if (before.ok === false || answer.ok === true) {
      if (this.tokens < 1) return [];
      this.tokens -= 1;
    }
    return this.commit(this.pending);
  }

  listOpenPeriod(): RecordedPeriod[] {
    const { pending, current } = this;
    const isInDoubt = pending !== null && pending.answer.ok !== current.answer.ok;
    return this.listPeriodUntil(isInDoubt ? pending.since : this.lastAt);
  }

  private listPeriodUntil(toMs: number): RecordedPeriod[] {
    const { check, current } = this;
    const { ok, reason, node, cause } = current.answer;
    const period = { check, fromMs: current.since, toMs };
    if (ok !== false) return ok === null || check === "responsive" ? [] : [{ ...period, ok }];
    return [
      {
        ...period,
        ok,
        node: this.node ?? node ?? undefined,
        cause: cause ?? undefined,
        reason: `${reason ?? ""}${this.isIntermittent ? " (intermittently)" : ""}`,
      },
    ];
  }

  private commit(next: AnswerSince): AvailabilityEvent[] {
    const { check, current } = this;
    const { answer, since: time } = next;
    const periods = this.listPeriodUntil(time);
    const node = this.node ?? answer.node ?? null;
    const event = { time, ...(node !== null && { node }), periods };
    [this.current, this.pending, this.isIntermittent] = [next, null, false];
    const wasFailureOpen = this.isFailureOpen;
    if (answer.ok !== null) this.isFailureOpen = !answer.ok;
    if (answer.ok === false) return [{ ...event, kind: CHECKS[check].failed, cause: answer.reason ?? "" }];
    if (answer.ok === true && current.answer.ok === false)
      return [{ ...event, kind: CHECKS[check].recovered, cause: `after ${prettyMs(time - current.since)}` }];
    if (answer.ok === true && wasFailureOpen && check !== "responsive")
      return [
        {
          ...event,
          kind: CHECKS[check].recovered,
          cause: "at this time or earlier; the supervisor did not observe the recovery",
        },
      ];
    if (periods.length === 0) return [];
    const cause = `${check} unknown${answer.reason === null ? "" : `: ${answer.reason}`}`;
    return [{ ...event, kind: "availability", cause }];
  }
}

function isSameAnswer(one: Answer, other: Answer): boolean {
  return one.ok === other.ok && (one.ok !== false || (one.cause === other.cause && one.node === other.node));
}
