import { mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import { NO_SECRETS } from "../../../runtimes/interface/credentials.ts";
import { createContext } from "../../../engine/context.ts";
import { collectLogFile, sanitizeLog } from "./collect-logs.ts";
import { createFakeRuntime } from "../../../../test/support/fakes/fake-runtime.ts";

let dir: string;
beforeEach(() => (dir = mkdtempSync(join(tmpdir(), "vedette-log-parts-"))));
afterEach(() => rmSync(dir, { recursive: true, force: true }));

function writeLogFile(name: string, text: string): string {
  const path = join(dir, name);
  writeFileSync(path, text);
  return path;
}

async function collectLog(listFiles: () => Promise<string[]>, id = "supervisor", since = -Infinity) {
  const runtime = createFakeRuntime({ logs: { listFiles } });
  return collectLogFile(createContext(buildDefaultCluster().topology, runtime, NO_SECRETS), id, since);
}

const formatLine = (n: number) => `2026-11-23T09:00:00.000Z line ${String(n).padStart(9, "0")}\n`;

it("returns the tail across rotated files, starting at a line boundary", async () => {
  const maxBytes = 1024 ** 2;
  const linesPerFile = Math.ceil(maxBytes / 2 / formatLine(0).length);
  const lines = Array.from({ length: 3 * linesPerFile }, (_, n) => formatLine(n));
  const files = [0, 1, 2].map((n) =>
    writeLogFile(`log.${2 - n}`, lines.slice(n * linesPerFile, (n + 1) * linesPerFile).join("")),
  );
  const { files: parts, missing } = await collectLog(async () => files);
  const text = String(parts[0]?.content);
  expect(missing).toEqual([]);
  expect(text.length).toBeLessThanOrEqual(maxBytes);
  expect(text.length).toBeGreaterThan(maxBytes - 2 * formatLine(0).length);
  expect(lines.join("").endsWith(text)).toBe(true);
  expect(lines).toContain(text.slice(0, formatLine(0).length));
  expect(parts[0]?.omitted).toBe("truncated to the last 1 MiB");
});

it("returns empty content when the only line exceeds the size limit", async () => {
  const path = writeLogFile("log", `${"x".repeat(2 * 1024 ** 2)}\n`);
  const { files } = await collectLog(async () => [path]);
  expect(String(files[0]?.content)).toBe("");
});

it("starts at the requested time, adjusting for the time zone of the log's writer", async () => {
  const formatLineAt = (clock: string) => `7:M 23 Nov 2026 ${clock}.000 * at ${clock}\n`;
  const path = writeLogFile(
    "log",
    formatLineAt("09:00:00") + formatLineAt("10:00:00") + formatLineAt("11:00:00"),
  );
  const tenLocalTime = new Date(2026, 10, 23, 10).getTime();
  const { files } = await collectLog(async () => [path], "redis-master", tenLocalTime);
  expect(String(files[0]?.content)).toBe(formatLineAt("10:00:00") + formatLineAt("11:00:00"));
  // The file's modification time is two hours later than the timestamp of its last line.
  const mtimeSeconds = (tenLocalTime + 3 * 3_600_000) / 1000;
  utimesSync(path, mtimeSeconds, mtimeSeconds);
  const otherTimeZone = await collectLog(async () => [path], "redis-master", tenLocalTime + 3 * 3_600_000);
  expect(String(otherTimeZone.files[0]?.content)).toBe(formatLineAt("11:00:00"));
});

it("reports an absent log as missing and ignores a file that was rotated away", async () => {
  expect(await collectLog(async () => [])).toMatchObject({
    files: [],
    missing: [{ path: "logs/supervisor.log" }],
  });
  expect(await collectLog(async () => [join(dir, "gone")])).toMatchObject({ missing: [] });
});

describe("log sanitizing", () => {
  const formatLineAt = (time: string, message: string, role = "M") =>
    `42:${role} 23 Nov 2026 ${time}.123 # ${message}`;
  const server = { node: "redis-master", isServer: true };

  it("keeps server messages and removes quoted client data", () => {
    const lines = [
      "23 Nov 2026 09:00:00 vedette[redis-master]: starts as master",
      "                _._",
      formatLineAt("09:00:01", "Server initialized"),
      formatLineAt("09:00:02", "Query buffer during protocol error: 'SET user:42 hunter2'"),
      formatLineAt("09:00:03", 'client->argv[1]: "user:42" (refcount: 1)'),
      formatLineAt("09:00:04", "Message with a"),
      "second line of user data",
      "*** FATAL CONFIG FILE ERROR (Redis 7.0.15) ***",
      "Reading the configuration file, at line 3",
      ">>> 'bogus x'",
      "Bad directive or wrong number of arguments",
    ];
    const { text, omittedLines } = sanitizeLog(lines, server, -Infinity);
    expect(text.split("\n")).toEqual([
      lines[0],
      lines[2],
      formatLineAt("09:00:02", "Query buffer during protocol error: [omitted]"),
      formatLineAt("09:00:03", "client->argv[1]: [omitted]"),
      lines[5],
      ...lines.slice(7),
      "",
    ]);
    expect(omittedLines).toBe(2);
  });

  it("keeps only the crash report sections that describe the server", () => {
    const lines = [
      "=== REDIS BUG REPORT START: Cut & paste starting from here ===",
      formatLineAt("09:00:01", "Redis 7.0.15 crashed by signal: 11, si_code: 0"),
      "------ STACK TRACE ------",
      "/usr/bin/redis-server(debugCommand+0x1f)[0x55d0]",
      "------ REGISTERS ------",
      formatLineAt("09:00:01", "RAX:0000 RBX:0001"),
      "(00007ffc) -> 0000757365723a34",
      "------ INFO OUTPUT ------",
      "redis_version:7.0.15",
      "------ CURRENT CLIENT INFO ------",
      "argv[0]: '\"SET\"'",
      "argv[1]: '\"user:42\"'",
      "key 'user:42' found in DB containing the following object:",
      "------ CLIENT LIST OUTPUT ------",
      "id=3 addr=1 name=web",
    ];
    const { text, omittedLines } = sanitizeLog(lines, server, -Infinity);
    expect(text).toContain("debugCommand+0x1f");
    expect(text).toContain("redis_version");
    expect(text).not.toMatch(/user:42|757365723a34|name=web/);
    expect(omittedLines).toBe(5);
  });

  it("keeps only the fixed parts of a client's name", () => {
    const describeClient = (name: string) =>
      formatLineAt("09:00:00", `Client id=7 addr=10.0.0.9:5000 fd=8 name=${name} age=1 closed`);
    expect(sanitizeLog([describeClient("web:4f9a77c1")], server, -Infinity).text).toBe(
      `${describeClient("web:*")}\n`,
    );
  });

  it("keeps every line from the first one at or after the start time", () => {
    const noon = new Date(2026, 10, 23, 12).getTime();
    const lines = [
      formatLineAt("11:59:59", "old"),
      "    below old",
      formatLineAt("12:00:00", "new"),
      formatLineAt("11:00:00", "clock set back"),
    ];
    expect(sanitizeLog(lines, { ...server, isServer: false }, noon).text).toBe(`${lines[2]}\n${lines[3]}\n`);
    expect(sanitizeLog(lines, server, noon + 3_600_000).text).toBe("");
    expect(sanitizeLog(lines, server, noon + 3_600_000, 3_600_000).text).toBe(`${lines[2]}\n${lines[3]}\n`);
  });

  it("filters the log of an auxiliary service only by time", () => {
    const lines = [
      'time="2026-11-23T11:00:00Z" level=info msg=a',
      "ts=2026-11-23T12:30:00.1Z msg=b",
      "  more",
    ];
    const auxService = { node: "redis-prometheus", isServer: false };
    expect(sanitizeLog(lines, auxService, Date.parse("2026-11-23T12:00:00Z"))).toEqual({
      text: `${lines[1]}\n${lines[2]}\n`,
      omittedLines: 0,
    });
  });
});

it("omits overlong lines of a server's log, and escapes terminal control characters", () => {
  const prefix = "1:M 23 Nov 2026 09:02:05.123 # ";
  const lines = [`${prefix}${"Key ".repeat(1_000)}`, `${prefix}\u001b[2J\u0007a\tb`];
  expect(sanitizeLog(lines, { node: "a", isServer: true }, -Infinity)).toEqual({
    text: `${prefix}\\u001b[2J\\u0007a\tb\n`,
    omittedLines: 1,
  });
});
