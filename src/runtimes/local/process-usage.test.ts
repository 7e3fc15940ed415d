import { describe, expect, it } from "vitest";
import { parseProcUsage, parsePsUsage, getProcessUsage } from "./process-usage.ts";

describe("process usage", () => {
  it("parses /proc even if the command name contains spaces and parentheses", () => {
    const stat = "42 (a) b (c) S 1 42 42 0 -1 4194560 1 0 0 0 150 50 0 0 20 0 5 0 100 1000 300";
    expect(parseProcUsage(stat, "Name:\tx\nVmRSS:\t    2048 kB\n")).toEqual({
      rssBytes: 2_097_152,
      cpuMs: 2000,
    });
    expect(parseProcUsage(stat, "Name:\tx\n")).toBeNull(); // kernel threads and zombies have no VmRSS
  });

  it.each([
    ["  2048 00:01:02\n", { rssBytes: 2_097_152, cpuMs: 62_000 }],
    ["2048   0:00.25", { rssBytes: 2_097_152, cpuMs: 250 }],
    ["1 2-03:04:05", { rssBytes: 1024, cpuMs: ((2 * 24 + 3) * 3600 + 4 * 60 + 5) * 1000 }],
    ["", null],
  ])("parses the ps output %j", (line, expected) => {
    expect(parsePsUsage(line)).toEqual(expected);
  });

  it("reports usage for this process and null for a nonexistent one", () => {
    const usage = getProcessUsage(process.pid);
    expect(usage?.rssBytes).toBeGreaterThan(10_000_000);
    expect(usage?.cpuMs).toBeGreaterThan(0);
    expect(getProcessUsage(2 ** 30)).toBeNull();
  });
});
