import { appendFileSync, mkdtempSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { rotateLog } from "./log-files.ts";
import { appendToHistoryFile, readHistoryFile, type HistoryEvent } from "./history-file.ts";

const createEvent = (time: number): HistoryEvent => ({
  time,
  kind: "operation",
  cause: "up\ndone",
  by: "vedette up",
});

let file: string;
beforeEach(() => {
  file = join(mkdtempSync(join(tmpdir(), "vedette-history-")), "state", "history.jsonl");
});

describe("history file", () => {
  it("returns no events before any is written", () => expect(readHistoryFile(file)).toEqual([]));

  it("returns the appended events oldest first, even if one contains a newline", () => {
    appendToHistoryFile(file, createEvent(1));
    appendToHistoryFile(file, createEvent(2));
    expect(readHistoryFile(file)).toEqual([createEvent(1), createEvent(2)]);
  });

  it("includes the events of the rotated file", () => {
    appendToHistoryFile(file, createEvent(1));
    expect(rotateLog(file, 10, 1)).toBe(true);
    appendToHistoryFile(file, createEvent(2));
    expect(readHistoryFile(file)).toEqual([createEvent(1), createEvent(2)]);
    rotateLog(file, 10, 1);
    expect(readHistoryFile(file), "the oldest file is dropped").toEqual([createEvent(2)]);
  });

  it("creates the file with owner-only permissions", () => {
    appendToHistoryFile(file, createEvent(1));
    expect(statSync(file).mode & 0o077).toBe(0);
  });

  it("skips corrupt and unrecognized lines without losing later events", () => {
    appendToHistoryFile(file, createEvent(1));
    appendFileSync(file, '{"time":5}\n{"time":3,"ki'); // truncated by a power failure
    appendToHistoryFile(file, createEvent(4));
    expect(readHistoryFile(file)).toEqual([createEvent(1), createEvent(4)]);
  });
});
