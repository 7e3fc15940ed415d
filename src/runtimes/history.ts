import { appendFileSync, mkdirSync, readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { getErrorCode } from "../errors.ts";
import type { NodeId } from "../topology/model.ts";
import { tryParseJson, withOpenFile, readBytesAt } from "./file-reads.ts";

/** A replica that Sentinel could choose, as it was last seen before it chose. Null is what nobody knew. */
export interface HistoryCandidate {
  node: NodeId;
  /** `replica-priority`: the lowest above 0 is chosen first, 0 is never chosen. */
  priority: number | null;
  /** Replication offset: bytes. */
  offset: number | null;
  runId: string | null;
  /** Its link to the old master was up. */
  linked: boolean | null;
  /**
   * Behind the old master: bytes. Approximate: the old master's offset is that of the last look at it, up to 2 s
   * before it failed, and what it took in meanwhile is not in it.
   */
  lagBytes: number | null;
}

/** One line of history.jsonl: what happened to the cluster, when, and who wanted it. */
export interface HistoryEvent {
  /** Wall clock ms. */
  time: number;
  kind:
    | "steward"
    | "node-down"
    | "node-up"
    | "gave-up"
    | "failover"
    | "lost-writes"
    | "writes-stopped"
    | "writes-again"
    | "switchover"
    | "drill"
    | "backup"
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
  /** Why, as a sentence. */
  cause?: string;
  /** Of a failover: ms since `faultAt`, or else since `askedAt`. */
  durationsMs?: Record<string, number>;
  /** When the fault was caused, by a test or a drill: wall clock ms. */
  faultAt?: number;
  /** When a Sentinel was asked for a failover: wall clock ms. */
  askedAt?: number;
  /** The replicas that could be promoted, as last seen before one of them was. */
  candidates?: HistoryCandidate[];
  /** Of a failover: somebody had stopped the old master by name. */
  onRequest?: true;
  /** The asker: `vedette up`, `steward`, … */
  by: string;
}

/** Appends one line; appends of less than a page are whole even with several writers. */
export function appendToHistoryFile(file: string, event: HistoryEvent): void {
  mkdirSync(dirname(file), { recursive: true, mode: 0o700 });
  // After a power cut the last line may be half: what follows must not be lost with it.
  const prefix = endsMidLine(file) ? "\n" : "";
  appendFileSync(file, `${prefix}${JSON.stringify(event)}\n`, { mode: 0o600 });
}

function endsMidLine(file: string): boolean {
  const size = statSync(file, { throwIfNoEntry: false })?.size ?? 0;
  return size > 0 && withOpenFile(file, (fd) => readBytesAt(fd, size - 1, 1)).toString() !== "\n";
}

/** The files that hold a history, oldest first: the steward moves a full one aside. */
export function listHistoryFiles(file: string): string[] {
  return [`${file}.1`, file];
}

/** All events, oldest first. A damaged last line (power cut) is passed over. */
export function readHistoryFile(file: string): HistoryEvent[] {
  return listHistoryFiles(file)
    .flatMap((each) => readTextOrEmpty(each).split("\n"))
    .flatMap((line) => parseHistoryLine(line) ?? []);
}

/** Null for what is no event. */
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

/** For whom, and why, somebody has had this process started: the console says it of orders that people give there. */
export interface Attribution {
  user: string | null;
  reason: string | null;
}

export function readAttribution({
  VEDETTE_FOR: user,
  VEDETTE_REASON: reason,
}: NodeJS.ProcessEnv): Attribution {
  return { user: user || null, reason: reason || null };
}

/** The event with that in it: `by vedette restart for Anna`. */
export function withAttribution(event: HistoryEvent, { user, reason }: Attribution): HistoryEvent {
  if (user === null) return event;
  const cause = [event.cause, reason].filter((part) => part != null).join("; ");
  return { ...event, by: `${event.by} for ${user}`, ...(cause !== "" && { cause }) };
}
