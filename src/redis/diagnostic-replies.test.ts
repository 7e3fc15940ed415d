import { describe, expect, it } from "vitest";
import { parseLatencyHistory, parseLatencyLatest, parseSlowlog } from "./diagnostic-replies.ts";

describe("SLOWLOG parsing", () => {
  it("parses each entry and skips malformed ones", () => {
    const reply = [
      [14, 1_700_000_000, 12_345, ["KEYS", "*"], "127.0.0.1:50000", "worker"],
      [13, 1_700_000_000, 1, ["GET", "a"], "127.0.0.1:50001", ""],
      [12, 1_600_000_000, 1, ["GET", "before 4.0"]],
      ["strange"],
    ];
    expect(parseSlowlog(reply)).toEqual([
      {
        id: 14,
        time: 1_700_000_000_000,
        durationMicros: 12_345,
        command: ["KEYS", "*"],
        client: "127.0.0.1:50000",
        clientName: "worker",
      },
      {
        id: 13,
        time: 1_700_000_000_000,
        durationMicros: 1,
        command: ["GET", "a"],
        client: "127.0.0.1:50001",
        clientName: null,
      },
      {
        id: 12,
        time: 1_600_000_000_000,
        durationMicros: 1,
        command: ["GET", "before 4.0"],
        client: null,
        clientName: null,
      },
    ]);
  });

  it.each([null, "OK", [[]]])("returns no entries for the reply %j", (reply) => {
    expect(parseSlowlog(reply)).toEqual([]);
  });
});

describe("LATENCY parsing", () => {
  it("parses LATENCY LATEST and LATENCY HISTORY replies", () => {
    expect(parseLatencyLatest([["command", 1_700_000_000, 120, 800], ["odd"]])).toEqual([
      { event: "command", time: 1_700_000_000_000, ms: 120 },
    ]);
    expect(
      parseLatencyHistory("fork", [
        [1_700_000_000, 5],
        [1_700_000_001, 7],
      ]),
    ).toEqual([
      { event: "fork", time: 1_700_000_000_000, ms: 5 },
      { event: "fork", time: 1_700_000_001_000, ms: 7 },
    ]);
  });
});
