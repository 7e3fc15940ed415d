import { describe, expect, it } from "vitest";
import { parseHistoryRange } from "./history-range.ts";

const NOW = new Date(2026, 10, 23, 12).getTime();

describe("parsing --lines and --since", () => {
  it.each([
    [{}, { count: 50, since: -Infinity }],
    [{ lines: "3" }, { count: 3, since: -Infinity }],
    [
      { lines: "all", since: "90m" },
      { count: Number.MAX_SAFE_INTEGER, since: NOW - 90 * 60_000 },
    ],
    [{ since: "2026-11-23" }, { count: 50, since: new Date(2026, 10, 23).getTime() }],
    [{ since: "2026-11-23 09:30" }, { count: 50, since: new Date(2026, 10, 23, 9, 30).getTime() }],
    [{ since: "2026-11-23T09:30:00Z" }, { count: 50, since: Date.UTC(2026, 10, 23, 9, 30) }],
  ])("parses %j", (options, expected) => expect(parseHistoryRange(options, NOW)).toEqual(expected));

  it.each([["0"], ["-1"], ["few"], ["1.5"]])("rejects --lines %s", (lines) => {
    expect(() => parseHistoryRange({ lines }, NOW)).toThrow(`--lines ${lines}`);
  });

  it.each([["yesterday"], ["5"], ["2026-13-40"], ["09:30"]])("rejects --since %s", (since) => {
    expect(() => parseHistoryRange({ since }, NOW)).toThrow(`--since ${since}`);
  });

  it("reports the problems with both options in one error", () => {
    expect(() => parseHistoryRange({ lines: "x", since: "y" }, NOW)).toThrow(/--lines x.*--since y/);
  });
});
