import {
  closeSync,
  existsSync,
  mkdtempSync,
  openSync,
  readFileSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it } from "vitest";
import { listLogFiles, rotateLog, rotateOpenLog } from "./log-files.ts";

let log: string;
beforeEach(() => {
  log = join(mkdtempSync(join(tmpdir(), "vedette-log-")), "a.log");
});

function readLogs(): string[] {
  return listLogFiles(log).map((file) => readFileSync(file, "utf8"));
}

describe("log rotation", () => {
  it("rotates an oversized log and deletes the oldest file", () => {
    for (const text of ["one", "two", "three", "four"]) {
      writeFileSync(log, text);
      expect(rotateLog(log, 2, 2)).toBe(true);
    }
    expect(readLogs()).toEqual(["three", "four"]);
    expect(existsSync(`${log}.3`)).toBe(false);
    writeFileSync(log, "five");
    expect(readLogs()).toEqual(["three", "four", "five"]);
  });

  it.each([
    [0, ["new"]],
    [2, ["two", "three", "new"]],
  ])("limits a log that its writer keeps open, with %i old files", async (keep, expected) => {
    const fd = openSync(log, "a");
    for (const text of ["one", "two", "three"]) {
      writeSync(fd, text);
      await rotateOpenLog(log, 2, keep);
    }
    writeSync(fd, "new");
    closeSync(fd);
    expect(readLogs()).toEqual(expected);
  });

  it("does not rotate a log that is missing or within the limit", () => {
    expect(rotateLog(log, 2, 2)).toBe(false);
    writeFileSync(log, "ab");
    expect(rotateLog(log, 2, 2)).toBe(false);
    expect(readLogs()).toEqual(["ab"]);
  });

  it("supports keeping zero or one old file", () => {
    writeFileSync(log, "long");
    expect(rotateLog(log, 2, 0)).toBe(true);
    expect(listLogFiles(log)).toEqual([]);
    for (const text of ["one", "two"]) {
      writeFileSync(log, text);
      rotateLog(log, 2, 1);
    }
    expect(readLogs()).toEqual(["two"]);
  });
});
