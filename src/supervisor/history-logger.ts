import type { LogLevel } from "../base/reporter.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { ObservingContext } from "../engine/context.ts";
import type { SupervisorTask } from "../engine/supervisor-task.ts";
import type { HistoryReader } from "../state/cluster-store.ts";
import type { HistoryEvent } from "../state/history-file.ts";

/** The most events that are expected between two runs. */
const MAX_RECENT_EVENTS = 100;

/** The level of each kind of event that is not part of normal operation. */
const EVENT_LEVELS: Partial<Record<HistoryEvent["kind"], LogLevel>> = {
  "node-down": "warn",
  failover: "warn",
  "slow-command": "warn",
  "lost-writes": "warn",
  "lost-writes-unknown": "warn",
  "safety-copy-deleted": "warn",
  "archive-gap": "warn",
  "archive-damage": "warn",
  "missing-backups": "warn",
  "node-unresponsive": "warn",
  "protection-lost": "warn",
  "switchover-dropped": "warn",
  "switchover-failed": "error",
  "crash-loop": "error",
  "backup-failed": "error",
  "discovery-lost": "error",
  "writes-stopped": "error",
};

/**
 * Copies history events to the supervisor's log, with their fields. It follows the history file, so the log also
 * has the events that tasks and commands record.
 */
export class HistoryLogger implements SupervisorTask {
  readonly name = "history-log";
  readonly timeoutMs = 30_000;
  private readonly startedAt: number;
  private reader: HistoryReader | null = null;
  /** Identifies the recent events that `logNow` has logged. */
  private loggedKeys: string[] = [];
  /** The time of the first observation without an operation, such as the `up` that started the supervisor (Unix ms). */
  private startupEndedAt: number | null = null;

  constructor(private readonly ctx: ObservingContext) {
    this.startedAt = ctx.clock.now();
  }

  observe({ operation, observedAt }: Snapshot): void {
    if (operation === null) this.startupEndedAt ??= observedAt;
  }

  /** Logs an event without waiting for the next run, and even if the history cannot be written. */
  logNow(event: HistoryEvent): void {
    this.loggedKeys = [...this.loggedKeys.slice(-MAX_RECENT_EVENTS), getEventKey(event)];
    this.logEvent(event);
  }

  async run(): Promise<void> {
    for (const event of await this.readNewEvents())
      if (!this.loggedKeys.includes(getEventKey(event))) this.logEvent(event);
  }

  private async readNewEvents(): Promise<HistoryEvent[]> {
    if (this.reader !== null) return this.reader.readNew();
    const reader = this.ctx.runtime.store.followHistory();
    const recent = await reader.tail(MAX_RECENT_EVENTS);
    this.reader = reader;
    return recent.filter(({ time }) => time >= this.startedAt);
  }

  private logEvent(event: HistoryEvent): void {
    const { time, kind, cause, candidates: _, backup: __, blocked: ___, periods, ...fields } = event;
    // `up` starts the supervisor before the master. During a slow start, writes fail for several causes in turn.
    const followsNoSuccess = periods?.every(({ ok }) => !ok) === true;
    const isStartup =
      kind === "writes-stopped" && followsNoSuccess && time < (this.startupEndedAt ?? Infinity);
    const line = [kind, event.node, event.from && `${event.from} -> ${event.to}`, cause];
    this.ctx.report(line.filter(Boolean).join(" "), {
      event: kind,
      ...fields,
      eventTime: new Date(time).toISOString(),
      level: isStartup ? "info" : getEventLevel(event),
    });
  }
}

function getEventKey({ time, kind, node }: HistoryEvent): string {
  return `${time} ${kind} ${node}`;
}

function getEventLevel({ kind, incident, ok, onRequest }: HistoryEvent): LogLevel {
  // A flush by a Vedette command is no incident.
  if (kind === "flush" && incident !== undefined) return "warn";
  if (kind === "operation" && ok === false) return "warn";
  return onRequest === true ? "info" : (EVENT_LEVELS[kind] ?? "info");
}
