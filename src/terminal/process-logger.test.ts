import { existsSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { parseTestTopology } from "../../test/support/fixtures/topology-text.ts";
import { createRedactor } from "../features/diagnostics/support-bundle/redact.ts";
import { sanitizeLog } from "../features/diagnostics/support-bundle/collect-logs.ts";
import { findAuxServiceError } from "../runtimes/shared/logs/log-errors.ts";
import { parseLogLine } from "../runtimes/shared/logs/log-lines.ts";
import { createFileWriter, createProcessLogger } from "./process-logger.ts";

function setUpLogger(settings: string) {
  const lines: string[] = [];
  const { topology } = parseTestTopology(`name: shop\nlogs: { ${settings} }`);
  const log = createProcessLogger("supervisor", topology, (line) => lines.push(line));
  const parseLines = () => lines.map((line) => parseLogLine("supervisor", line.trimEnd(), null));
  return { log, lines, parseLines };
}

it("writes JSON with the time, level, cluster, component and fields", () => {
  const { log, lines } = setUpLogger("format: json");
  const err = Object.assign(new Error("disk full"), { code: "ENOSPC" });
  log("task failed", { level: "error", task: "metrics", node: "redis-1", err });
  expect(JSON.parse(lines.join(""))).toEqual({
    level: "error",
    time: expect.stringMatching(/^\d{4}-.*Z$/),
    cluster: "shop",
    component: "supervisor",
    task: "metrics",
    node: "redis-1",
    err: { type: "Error", code: "ENOSPC", message: "disk full" },
    msg: "task failed",
  });
});

it("writes text by default, with the fields before the message", () => {
  const { log, lines } = setUpLogger("");
  log("it is 100%d done", { level: "warn", node: "redis-1", by: "vedette up" });
  expect(lines.join("").replace(/^\S+Z /, "")).toBe(
    'WARN [cluster=shop component=supervisor node=redis-1 by="vedette up"] it is 100%d done\n',
  );
});

describe.each(["text", "json"])("format %s", (format) => {
  it("writes the level so that the log reader finds it", () => {
    const { log, parseLines } = setUpLogger(`format: ${format}`);
    log("trouble", { level: "warn" });
    expect(parseLines()).toMatchObject([{ message: "trouble", level: "warning", hasTimestamp: true }]);
  });

  it("does not let a message or a field forge an entry or control a terminal", () => {
    const { log, lines, parseLines } = setUpLogger(`format: ${format}`);
    const hostile = 'a"] b\n2026-01-01T00:00:00.000Z ERROR [] forged\u001b[2J\u2028\u009b\u{e0041}';
    log(`start ${hostile}`, { user: hostile });
    expect(lines.join("")).toMatch(/^[ -~]+\n$/);
    expect(parseLines()).toMatchObject([
      { level: "notice", message: expect.stringMatching(/^start a"\] b 2026/) },
    ]);
  });

  it("does not log the command that an ioredis error carries", () => {
    const { log, lines } = setUpLogger(`format: ${format}`);
    log("failed", { err: Object.assign(new Error("WRONGPASS"), { command: { args: ["hunter2"] } }) });
    expect(lines).toHaveLength(1);
    expect(lines[0]).not.toContain("hunter2");
  });

  it("lets the support bundle filter by time and redact secrets that contain quotes", () => {
    const { log, lines } = setUpLogger(`format: ${format}`);
    log(String.raw`rejected se"cr\et-value and password: "other-value"`);
    const collect = (since: number) =>
      sanitizeLog([lines.join("").trimEnd()], { node: "supervisor", isServer: false }, since).text;
    const redacted = createRedactor([String.raw`se"cr\et-value`])(collect(1)).bytes.toString();
    expect(redacted).toContain("rejected [redacted]");
    expect(redacted).not.toContain("-value");
    expect(collect(Date.now() + 60_000)).toBe("");
  });

  it("gives the last fatal entry as the console's exit reason", () => {
    const { log, parseLines } = setUpLogger(`format: ${format}`);
    log("GET / failed", { level: "error" });
    expect(findAuxServiceError(parseLines())).toBeNull();
    log("exiting: the port is in use", { level: "fatal" });
    expect(findAuxServiceError(parseLines())).toBe("exiting: the port is in use");
  });
});

it("does not recreate a deleted log directory", () => {
  const dir = join(mkdtempSync(join(tmpdir(), "vedette-log-")), "deleted");
  createFileWriter(join(dir, "supervisor.log"))("line\n");
  expect(existsSync(dir)).toBe(false);
});

it.skipIf(!existsSync("/dev/full"))("ignores a full disk", () => {
  expect(() => createFileWriter("/dev/full")("line\n")).not.toThrow();
});
