import { appendFileSync, mkdtempSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { rotateLog } from "./state/log-files.ts";
import { appendToHistoryFile, readHistoryFile, type HistoryEvent } from "./history.ts";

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

describe("history", () => {
  it("is empty before anything happened", () => expect(readHistoryFile(file)).toEqual([]));

  it("gives back what was written, oldest first, one line an event", () => {
    appendToHistoryFile(file, createEvent(1));
    appendToHistoryFile(file, createEvent(2));
    expect(readHistoryFile(file)).toEqual([createEvent(1), createEvent(2)]);
  });

  it("goes on over the file that was moved aside when it was full", () => {
    appendToHistoryFile(file, createEvent(1));
    expect(rotateLog(file, 10, 1)).toBe(true);
    appendToHistoryFile(file, createEvent(2));
    expect(readHistoryFile(file)).toEqual([createEvent(1), createEvent(2)]);
    rotateLog(file, 10, 1);
    expect(readHistoryFile(file), "the oldest goes").toEqual([createEvent(2)]);
  });

  it("is its owner's alone", () => {
    appendToHistoryFile(file, createEvent(1));
    expect(statSync(file).mode & 0o077).toBe(0);
  });

  it("passes over what is damaged or foreign, and loses nothing that is written after it", () => {
    appendToHistoryFile(file, createEvent(1));
    appendFileSync(file, '{"time":5}\n{"time":3,"ki'); // a power cut
    appendToHistoryFile(file, createEvent(4));
    expect(readHistoryFile(file)).toEqual([createEvent(1), createEvent(4)]);
  });
});
