import { statSync } from "node:fs";
import { parseHistoryLine, type HistoryEvent } from "../runtimes/history.ts";
import { withFile, bytesAt } from "../runtimes/file-reads.ts";

/** The last move of the master is looked for in so much of a history: bytes, some hundreds of events. */
const LAST_PART = 128 * 1024;

/** The last failover or switchover that a history tells of, unless much has happened since. */
export function lastMove(file: string): HistoryEvent | null {
  const size = sizeOf(file);
  const begin = Math.max(0, size - LAST_PART);
  const events = eventsIn(size === 0 ? "" : bytesOf(file, begin, size - begin));
  return (
    events.findLast(({ kind, to }) => to != null && (kind === "failover" || kind === "switchover")) ?? null
  );
}

/** Reads what is appended to a history from now on, by whomever. */
export class HistoryTail {
  private at: number;

  constructor(private readonly file: string) {
    this.at = sizeOf(file);
  }

  /** The events since the last call. A line that is not whole yet waits for its end. */
  read(): HistoryEvent[] {
    const size = sizeOf(this.file);
    if (size < this.at) this.at = 0; // it was moved aside, and begins anew
    if (size === this.at) return [];
    const text = bytesOf(this.file, this.at, size - this.at);
    const end = text.lastIndexOf("\n") + 1;
    this.at += Buffer.byteLength(text.slice(0, end));
    return eventsIn(text.slice(0, end));
  }
}

function eventsIn(text: string): HistoryEvent[] {
  return text.split("\n").flatMap((line) => parseHistoryLine(line) ?? []);
}

function bytesOf(file: string, from: number, length: number): string {
  return withFile(file, (fd) => bytesAt(fd, from, length)).toString();
}

function sizeOf(file: string): number {
  return statSync(file, { throwIfNoEntry: false })?.size ?? 0;
}
