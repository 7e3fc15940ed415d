import { appendFileSync, mkdtempSync, renameSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { getErrorCode } from "../../../base/errors.ts";
import { rotateOpenLog } from "../../../state/log-files.ts";
import { LogReader, OMITTED_LINES_NOTICE } from "./log-reader.ts";
import { readdirSync } from "node:fs";

let dir: string;
let log: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "vedette-log-"));
  log = join(dir, "a.log");
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Lists the log files in the same order as the runtime: `.2`, `.1`, then the current log. */
const listFiles = async () =>
  readdirSync(dir)
    .toSorted((a, b) => b.length - a.length || b.localeCompare(a))
    .map((name) => join(dir, name));
const createReader = () => new LogReader("a", listFiles);
const getMessages = (lines: { message: string }[]) => lines.map(({ message }) => message);
const numberedLines = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, i) => `line ${from + i}`);
const joinLines = (lines: string[]) => lines.map((line) => `${line}\n`).join("");

describe("tailing a log", () => {
  it("includes lines from rotated files", async () => {
    writeFileSync(`${log}.2`, joinLines(numberedLines(1, 3)));
    writeFileSync(`${log}.1`, joinLines(numberedLines(4, 6)));
    writeFileSync(log, joinLines(numberedLines(7, 8)));
    expect(getMessages(await createReader().tail(4))).toEqual(numberedLines(5, 8));
    expect(getMessages(await createReader().tail(99))).toEqual(numberedLines(1, 8));
    expect(await createReader().tail(0)).toEqual([]);
  });

  it("reads a log that is much larger than one chunk", async () => {
    writeFileSync(log, joinLines(numberedLines(1, 30_000)));
    expect(getMessages(await createReader().tail(20_000))).toEqual(numberedLines(10_001, 30_000));
  });

  it("returns a partial line only once it is complete", async () => {
    writeFileSync(log, "first\nsec");
    const logs = createReader();
    expect(getMessages(await logs.tail(5))).toEqual(["first"]);
    expect(await logs.readNewLines()).toEqual([]);
    appendFileSync(log, "ond\n");
    expect(getMessages(await logs.readNewLines())).toEqual(["second"]);
    expect(await logs.readNewLines()).toEqual([]);
  });
});

describe("following a log", () => {
  it("picks up a log that is created later", async () => {
    const logs = createReader();
    expect(await logs.tail(5)).toEqual([]);
    expect(await logs.readNewLines()).toEqual([]);
    writeFileSync(log, "born\n");
    expect(getMessages(await logs.readNewLines())).toEqual(["born"]);
  });

  it("follows rotations, including later writes to a rotated file", async () => {
    writeFileSync(log, joinLines(["one"]));
    const logs = createReader();
    expect(getMessages(await logs.tail(5))).toEqual(["one"]);
    appendFileSync(log, "two\n");
    renameSync(log, `${log}.1`);
    appendFileSync(`${log}.1`, "three\n");
    writeFileSync(log, "four\n");
    expect(getMessages(await logs.readNewLines())).toEqual(["two", "three", "four"]);
    renameSync(`${log}.1`, `${log}.2`);
    renameSync(log, `${log}.1`);
    appendFileSync(`${log}.2`, "five\n");
    expect(getMessages(await logs.readNewLines())).toEqual(["five"]);
  });

  it("repeats no lines if the log is rotated by copying and truncating", async () => {
    writeFileSync(log, joinLines(["first line"]));
    const logs = createReader();
    await logs.tail(5);
    appendFileSync(log, "two\n");
    await rotateOpenLog(log, 2, 2);
    appendFileSync(log, "three\n");
    expect(getMessages(await logs.readNewLines())).toEqual(["two", "three"]);
    expect(await logs.readNewLines()).toEqual([]);
  });

  it("repeats no lines if a file is renamed between listing and opening", async () => {
    writeFileSync(log, joinLines(["one", "two"]));
    const listings = [[log], [], [`${log}.1`]];
    const logs = new LogReader("a", async () => listings.shift() ?? []);
    expect(getMessages(await logs.tail(5))).toEqual(["one", "two"]);
    renameSync(log, `${log}.1`);
    expect(await logs.readNewLines()).toEqual([]);
    expect(await logs.readNewLines()).toEqual([]);
  });

  it("starts over when a file is truncated", async () => {
    writeFileSync(log, joinLines(numberedLines(1, 5)));
    const logs = createReader();
    await logs.tail(5);
    truncateSync(log, 0);
    appendFileSync(log, "again\n");
    expect(getMessages(await logs.readNewLines())).toEqual(["again"]);
  });

  it("skips a file that disappears between listing and opening", async () => {
    const logs = new LogReader("a", async () => [join(dir, "gone")]);
    expect(await logs.readNewLines()).toEqual([]);
  });

  it("throws if a log is unreadable", async () => {
    const logs = new LogReader("a", async () => [dir]);
    const failure = await logs.readNewLines().catch((error: unknown) => error);
    expect(getErrorCode(failure)).toBe("EISDIR");
  });
});

describe("a log that a client has flooded", () => {
  it("returns a notice and the newest 100,000 lines", async () => {
    writeFileSync(log, "");
    const follower = createReader();
    await follower.tail(1);
    appendFileSync(log, joinLines(numberedLines(1, 100_010)));
    for (const lines of [await follower.readNewLines(), await createReader().tail(Infinity)]) {
      expect(lines.length).toBe(100_001);
      expect(getMessages(lines.slice(0, 2))).toEqual([OMITTED_LINES_NOTICE, "line 11"]);
    }
    expect(await follower.readNewLines()).toEqual([]);
  });

  it("keeps only the beginning of a long line", async () => {
    writeFileSync(log, joinLines(["", "first", `long${"x".repeat(1_000_000)}`, "", "last"]));
    const messages = getMessages(await createReader().tail(9));
    expect(messages.map(({ length }) => length)).toEqual([0, 5, 4098, 0, 4]);
    expect(messages[2]).toMatch(/^longx+ …$/);
  });

  it("stops after 16 MB", async () => {
    writeFileSync(log, joinLines(["first", "x".repeat(17 * 1024 ** 2), "last"]));
    const messages = getMessages(await createReader().tail(9));
    expect(messages.map((message) => message.slice(0, 99))).toEqual([OMITTED_LINES_NOTICE, "last"]);
  });
});
