import { describe, expect, it } from "vitest";
import { mergeLogsByTime, parseLogLine, type LogLine } from "./log-lines.ts";

const getTime = (ms: number) => new Date(2026, 10, 23, 9, 2, 5, ms).getTime();
const parse = (text: string, previous: number | null = null) => parseLogLine("redis-master", text, previous);

describe("parseLogLine", () => {
  it.each([
    ["77:M 23 Nov 2026 09:02:05.123 * Ready", { role: "master", level: "notice", pid: 77, message: "Ready" }],
    ["7:S 23 Nov 2026 09:02:05.123 # lost", { role: "replica", level: "warning", pid: 7, message: "lost" }],
    ["7:X 23 Nov 2026 09:02:05.123 - x", { role: "sentinel", level: "verbose" }],
    ["7:C 23 Nov 2026 09:02:05.123 . x", { role: "child", level: "debug" }],
    ["7:X 2026-11-23T09:02:05.123+01:00 # +tilt", { role: "sentinel", time: 1_795_420_925_123 }],
    ["7:X 1795420925123 # +tilt", { role: "sentinel", time: 1_795_420_925_123, message: "+tilt" }],
    [
      'pid=7 role=primary timestamp="2026-11-23T09:02:05.123+01:00" level=warning message="said \'no\'"',
      { pid: 7, role: "master", level: "warning", time: 1_795_420_925_123, message: "said 'no'" },
    ],
    [
      'pid=7 role=RDB/AOF timestamp="23 Nov 2026 09:02:05.123" level=notice message="done"',
      { role: "child", level: "notice", time: getTime(123), message: "done" },
    ],
    ["7:signal-handler (1700000000) Received SIGTERM", { time: null, role: null, hasTimestamp: false }],
  ])("parses the Redis or Valkey line %s", (text, expected) => {
    expect(parse(text)).toMatchObject(expected);
  });

  it("parses Redis timestamps as local time with milliseconds", () => {
    expect(parse("77:M 23 Nov 2026 09:02:05.123 * Ready").time).toBe(getTime(123));
  });

  it("parses a start script line, whose timestamp has no milliseconds", () => {
    expect(parse("23 Nov 2026 09:02:05 vedette[redis-master]: [waiting] no majority")).toEqual({
      node: "redis-master",
      time: getTime(0),
      pid: null,
      role: null,
      level: "notice",
      message: "[waiting] no majority",
      hasTimestamp: true,
    });
  });

  it("parses supervisor timestamps as UTC", () => {
    const line = parse("2026-11-23T09:02:05.123Z node-up redis-slave-1 pid 7");
    expect(line).toMatchObject({
      time: Date.UTC(2026, 10, 23, 9, 2, 5, 123),
      message: "node-up redis-slave-1 pid 7",
    });
  });

  it.each(["------ STACK TRACE ------", "", "77:M 23 Foo 2026 09:02:05.123 * no such month"])(
    "keeps the previous time for a line in an unknown format: %s",
    (text) => {
      expect(parse(text, 42)).toMatchObject({ time: 42, message: text, level: null, hasTimestamp: false });
    },
  );
});

describe("merging logs", () => {
  const line = (node: string, time: number | null, message: string): LogLine => ({
    ...parseLogLine(node, message, time),
  });
  const mergeMessages = (nodes: LogLine[][]) => mergeLogsByTime(nodes).map(({ message }) => message);

  it("sorts the lines of all nodes by time", () => {
    expect(
      mergeMessages([
        [line("a", 1, "1"), line("a", 4, "4")],
        [line("b", 2, "2"), line("b", 3, "3")],
      ]),
    ).toEqual(["1", "2", "3", "4"]);
  });

  it("keeps a node's order if its clock goes back or a timestamp is missing", () => {
    const back = [line("a", 5, "a5"), line("a", 3, "a3"), line("a", null, "a-"), line("a", 7, "a7")];
    expect(mergeMessages([back, [line("b", 4, "b4"), line("b", 6, "b6")]])).toEqual([
      "b4",
      "a5",
      "a3",
      "a-",
      "b6",
      "a7",
    ]);
  });
});
