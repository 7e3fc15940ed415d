import { appendFileSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { getErrorCode } from "../base/errors.ts";
import type { RecordedPeriod } from "../cluster/availability/recorded-availability.ts";
import type { NodeId } from "../config/topology.ts";
import { tryParseJson, withOpenFile, readBytesAt } from "../base/file-reads.ts";

/** The size at which a history file is rotated, in bytes. One rotated file is kept. */
export const HISTORY_MAX_BYTES = 10_000_000;

/** A replica that Sentinel could promote, as last observed before the selection. Unknown values are null. */
export interface RecordedPromotionCandidate {
  node: NodeId;
  /**
   * The `replica-priority`.
   *
   * Sentinel prefers the lowest value above 0 and never promotes a replica with 0.
   */
  priority: number | null;
  /** The replication offset. */
  offset: number | null;
  runId: string | null;
  /** True if the replication link to the old master was up. */
  linked: boolean | null;
  /**
   * The approximate lag behind the old master, whose offset was observed up to 2 s before it failed.
   *
   * Later writes are not counted.
   */
  lagBytes: number | null;
}

/** One line of `history.jsonl`: what happened to the cluster, when, and who initiated it. */
export interface HistoryEvent {
  /** The time of the event (Unix ms). */
  time: number;
  kind:
    | "supervisor"
    | "node-down"
    | "node-up"
    | "node-unresponsive"
    | "node-responsive"
    | "crash-loop"
    | "failover"
    | "slow-command"
    | "lost-writes"
    | "lost-writes-unknown"
    | "safety-copy-deleted"
    | "archive-gap"
    | "archive-damage"
    | "acknowledged"
    | "writes-stopped"
    | "writes-resumed"
    | "discovery-lost"
    | "discovery-restored"
    | "protection-lost"
    | "protection-restored"
    /** Only stores `periods`: an answer became unknown, or the supervisor wrote a checkpoint. */
    | "availability"
    | "switchover"
    | "switchover-scheduled"
    | "switchover-canceled"
    | "switchover-dropped"
    | "switchover-failed"
    | "drill"
    | "backup"
    | "backup-failed"
    | "missing-backups"
    | "restore-started"
    | "restore"
    | "config"
    | "flush"
    | "pause"
    | "resume"
    | "operation";
  node?: NodeId;
  from?: NodeId | null;
  to?: NodeId | null;
  epoch?: number | null;
  /** The reason for the event, as a sentence. It is only for display: code reads the other fields. */
  cause?: string;
  /** The ID of the incident that this event announces or acknowledges. */
  incident?: string;
  /** For an operation or a drill, whether it succeeded. */
  ok?: boolean;
  /** For an operation, its name, such as `up`. */
  operation?: string;
  /** For an operation that has not finished, the steps, nodes or hosts that remain. Without `ok`, it reports progress. */
  remaining?: string[];
  /** For a drill, its scenario. */
  scenario?: string;
  /** The backup that was created. */
  backup?: { id: string; bytes: number; isVerified: boolean };
  /** For a failover that the supervisor propagated, the Sentinel that led it. */
  leader?: NodeId;
  /** For a failover, set if the supervisor only saw the new master, and knows nothing about the cause. */
  isUnexplained?: true;
  /** For a failover, the time of each phase in ms since `HistoryEvent.requestedAt`. */
  durationsMs?: Record<string, number>;
  /** When a failover was requested from a Sentinel (Unix ms). */
  requestedAt?: number;
  /** The replicas that could be promoted, as last observed before the promotion. */
  candidates?: RecordedPromotionCandidate[];
  /** For a slow command, when it blocked the node (Unix ms, to about a second). */
  blocked?: { fromMs: number; toMs: number };
  /** Set if an operator had explicitly stopped the node or, in a failover, the old master. */
  onRequest?: true;
  /** For a failover, set if the old master requested it because its host or pod was shutting down. */
  atShutdown?: true;
  /** The availability periods that this event ends or saves. */
  periods?: RecordedPeriod[];
  /** The command or process that recorded the event, such as `vedette up` or `supervisor`. */
  by: string;
}

/**
 * Appends an event to a history file as one line. Appends smaller than a page are atomic even with concurrent
 * writers.
 */
export function appendToHistoryFile(file: string, event: HistoryEvent): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  appendFileSync(file, `${getLineStart(file)}${JSON.stringify(event)}\n`, { mode: 0o600 });
}

/** Returns a newline if a power failure has left a partial last line, so that the next event stays readable. */
export function getLineStart(file: string): string {
  const size = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  const endsMidLine =
    size > 0 && withOpenFile(file, (fd) => readBytesAt(fd, size - 1, 1)).toString() !== "\n";
  return endsMidLine ? "\n" : "";
}

/**
 * Returns the rotated and the current history file, in that order. The supervisor rotates the file when it is
 * full.
 */
export function listHistoryFiles(file: string): string[] {
  return [`${file}.1`, file];
}

/** Reads all events, oldest first. Skips corrupt lines, such as a last line truncated by a power failure. */
export function readHistoryFile(file: string): HistoryEvent[] {
  return listHistoryFiles(file)
    .flatMap((each) => readTextOrEmpty(each).split("\n"))
    .flatMap((line) => parseHistoryLine(line) ?? []);
}

/** Parses a line of the history file. Returns null if it is not a valid event. */
export function parseHistoryLine(line: string): HistoryEvent | null {
  const event = line === "" ? null : tryParseJson(line);
  return isEvent(event) ? event : null;
}

function readTextOrEmpty(file: string): string {
  try {
    return readFileSync(file, "utf8");
  } catch (error) {
    if (getErrorCode(error) === "ENOENT") return "";
    throw error;
  }
}

function isEvent(value: unknown): value is HistoryEvent {
  return typeof value === "object" && value !== null && "time" in value && "kind" in value && "by" in value;
}

/** The user on whose behalf this process was started, and the reason. The console sets both for its jobs. */
export interface Attribution {
  user: string | null;
  reason: string | null;
}

/** Reads the attribution from the `VEDETTE_FOR` and `VEDETTE_REASON` environment variables. */
export function readAttribution({
  VEDETTE_FOR: user,
  VEDETTE_REASON: reason,
}: NodeJS.ProcessEnv): Attribution {
  return { user: user || null, reason: reason || null };
}

/** Returns the event with the user and reason added, as in `by vedette restart for Anna`. */
export function withAttribution(event: HistoryEvent, { user, reason }: Attribution): HistoryEvent {
  if (user === null) return event;
  const cause = [event.cause, reason].filter((part) => part != null).join("; ");
  return { ...event, by: `${event.by} for ${user}`, ...(cause !== "" && { cause }) };
}
