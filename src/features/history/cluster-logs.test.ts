import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { UsageError } from "../../base/errors.ts";
import type { Context } from "../../engine/context.ts";
import { parseLogLine } from "../../runtimes/shared/logs/log-lines.ts";
import { formatLogLineJson, inferTimeZoneShiftMs, searchLogs, selectLogs } from "./cluster-logs.ts";

const HOUR_MS = 3_600_000;
const LAST_LINE_AT = new Date(2026, 10, 23, 12).getTime();

describe("log time zone inference", () => {
  it.each([
    ["applies no shift in the local time zone", 3, 0],
    ["applies no shift to a start script line with whole seconds", 990, 0],
    ["detects a zone that is one hour behind", HOUR_MS + 5, HOUR_MS],
    ["detects a zone that is 5 h 45 min ahead", -5.75 * HOUR_MS + 1, -5.75 * HOUR_MS],
    ["ignores a difference that is not a zone offset (copied file)", HOUR_MS + 120_000, 0],
    ["ignores a difference larger than any zone offset", 48 * HOUR_MS, 0],
  ])("%s", (_, differenceMs, shift) =>
    expect(inferTimeZoneShiftMs(LAST_LINE_AT, LAST_LINE_AT + differenceMs)).toBe(shift),
  );

  it("applies no shift if no line has a timestamp", () =>
    expect(inferTimeZoneShiftMs(null, LAST_LINE_AT)).toBe(0));
});

it("rejects an unknown log name as a usage error", () => {
  expect(() => selectLogs(buildDefaultCluster().topology, ["redis-slave-9"])).toThrow(UsageError);
});

it.each([
  'pid=1 role=primary timestamp="99999999999999999999" level=notice message="x"',
  "2026-99-99T99:99:99Z x",
  '{"level":"info","time":"2026-13-45T00:00:00Z","msg":"x"}',
  "1:M 01 Jan 9999 00:00:00.000 * x",
  `${"9".repeat(400)}:M 23 Nov 2026 09:02:05.123 * x`,
])("formats a line with an impossible timestamp or PID as plain text: %s", (text) => {
  const entry: unknown = JSON.parse(formatLogLineJson(parseLogLine("a", text, null)));
  expect(entry).toMatchObject({ time: null, pid: null, message: expect.stringContaining("x") });
});

it("finds only the newest short matches in a data node's log that a client has flooded", async () => {
  const dir = mkdtempSync(join(tmpdir(), "vedette-search-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const formatLine = (text: string | number) => `1:M 23 Nov 2026 09:02:05.123 * match ${text}\n`;
  const [rotated, current] = [join(dir, "log.1"), join(dir, "log")];
  writeFileSync(rotated, Array.from({ length: 10_000 }, (_, index) => formatLine(index)).join(""));
  writeFileSync(current, formatLine("x".repeat(100_000)) + formatLine("last"));
  const runtime = { logs: { listFiles: async () => [rotated, current] } };
  const ctx = { topology: buildDefaultCluster().topology, runtime } as unknown as Context;
  const messages = (await searchLogs(ctx, ["redis-master"], /match/)).map(({ message }) => message);
  expect(messages.length).toBe(2_000);
  expect([messages[0], ...messages.slice(-2)]).toEqual(["match 8001", "match 9999", "match last"]);
});
