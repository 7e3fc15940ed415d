import { stripVTControlCharacters } from "node:util";
import { describe, expect, it } from "vitest";
import { toNodeInfoReplyJson, type NodeInfoReply } from "../features/diagnostics/status/node-info.ts";
import { mergeLogsByTime, parseLogLine } from "../runtimes/shared/logs/log-lines.ts";
import { formatSlowlogEventJson, type SlowlogEvent } from "../features/monitoring/slow-watch.ts";
import { parseInfo } from "../redis/info.ts";
import { parseTopology } from "../config/load-topology.ts";
import { listAllNodes } from "../config/topology.ts";
import { formatLogLineJson } from "../features/history/cluster-logs.ts";
import { renderNodeInfoReplies } from "../features/diagnostics/status/info-command.ts";
import { createLogFormatter } from "../features/history/logs-command.ts";
import { createSlowEventFormatter } from "../features/monitoring/slowlog-command.ts";
import { createColors, NO_COLORS, type Colors } from "../terminal/colors.ts";

const getGoldenPath = (name: string) => new URL(`../../test/golden/${name}.txt`, import.meta.url).pathname;

/** Returns a timestamp in local time, as logs use, so that the output is the same in every time zone. */
const toLocalTime = (seconds: number, ms = 0) => new Date(2026, 10, 23, 9, 2, seconds, ms).getTime();

const buildLogLines = () => {
  const parseNodeLog = (name: string, texts: string[]) => {
    let time: number | null = null;
    return texts.map((text) => {
      const line = parseLogLine(name, text, time);
      time = line.time;
      return line;
    });
  };
  return mergeLogsByTime([
    parseNodeLog("redis-master", [
      "77:M 23 Nov 2026 09:02:01.100 # === REDIS BUG REPORT START: Cut & paste starting from here ===",
      "77:M 23 Nov 2026 09:02:01.100 # Redis 7.0.15 crashed by signal: 11, si_code: 0",
      "------ STACK TRACE ------",
      "EIP:\u001b]0;gotcha\u0007 redis-server(+0x1)",
    ]),
    parseNodeLog("redis-slave-1", [
      "78:S 23 Nov 2026 09:02:01.102 * Connection with master lost.",
      "78:M 23 Nov 2026 09:02:02.500 * MASTER MODE enabled (user request from 'id=7 addr=127.0.0.1:5')",
    ]),
    parseNodeLog("redis-sentinel-1", [
      "80:X 23 Nov 2026 09:02:02.400 # +sdown master mymaster 127.0.0.1 6379",
      "80:X 23 Nov 2026 09:02:03.000 # +switch-master mymaster 127.0.0.1 6379 127.0.0.1 6380",
    ]),
    parseNodeLog("redis-master", [
      "23 Nov 2026 09:02:04 vedette[redis-master]: starts as a replica of 127.0.0.1 6380",
    ]),
  ]);
};

describe("vedette logs output", () => {
  const names = ["redis-master", "redis-slave-1", "redis-sentinel-1"];
  const render = (colors: Colors) => buildLogLines().map(createLogFormatter(names, colors)).join("\n");

  it("merges the logs by time and escapes control characters", async () => {
    await expect(`${render(NO_COLORS)}\n`).toMatchFileSnapshot(getGoldenPath("logs"));
    expect(stripVTControlCharacters(render(createColors(true)))).toBe(render(NO_COLORS));
  });

  it("gives each node its own color", () => {
    const colorPrefixes = render(createColors(true))
      .split("\n")
      .map((line) => line.slice(0, line.indexOf("redis-")));
    expect(new Set(colorPrefixes).size).toBe(names.length);
  });

  it("renders one JSON object per line for log shippers", () => {
    const [first] = buildLogLines();
    expect(first && formatLogLineJson(first)).toBe(
      JSON.stringify({
        time: new Date(toLocalTime(1, 100)).toISOString(),
        node: "redis-master",
        pid: 77,
        role: "master",
        level: "warning",
        message: "=== REDIS BUG REPORT START: Cut & paste starting from here ===",
      }),
    );
    expect(formatLogLineJson(parseLogLine("redis-master", "no time", null))).toContain('"time":null');
  });
});

describe("vedette info output", () => {
  const { topology } = parseTopology(
    "redis: { replicas: 1 }\nsentinel: { count: 1 }\n",
    "/srv/vedette.yaml",
    "vedette.yaml",
  );
  const [master, replica, sentinel] = listAllNodes(topology);
  if (!master || !replica || !sentinel) throw new Error("expected three nodes");
  const infos: NodeInfoReply[] = [
    {
      node: master,
      role: "replica",
      info: parseInfo("# Memory\r\nused_memory:1\r\n\r\n# Stats\r\nlist:a:b\r\n"),
      error: null,
    },
    { node: replica, role: null, info: null, error: "connecting to 127.0.0.1:6380: connection refused" },
    { node: sentinel, role: "sentinel", info: new Map(), error: null },
  ];

  it("shows each node's INFO under its current role", async () => {
    const output = renderNodeInfoReplies(infos, NO_COLORS);
    await expect(output).toMatchFileSnapshot(getGoldenPath("info"));
    expect(stripVTControlCharacters(renderNodeInfoReplies(infos, createColors(true)))).toBe(output);
  });

  it("parses INFO into sections for JSON output", () => {
    const { nodes } = toNodeInfoReplyJson("mymaster", infos);
    expect(nodes[0]).toMatchObject({
      node: "redis-master",
      role: "replica",
      info: { memory: { used_memory: "1" }, stats: { list: "a:b" } },
    });
    expect(nodes[1]).toMatchObject({ role: null, info: null, error: expect.stringContaining("refused") });
  });
});

describe("vedette slowlog output", () => {
  const entry = {
    id: 7,
    time: toLocalTime(5),
    durationMicros: 12_345,
    command: ["KEYS", "*"],
    client: "127.0.0.1:50000",
    clientName: null,
  };
  const events: SlowlogEvent[] = [
    { node: "redis-master", kind: "thresholds", slowlogMicros: 10_000, latencyMs: 100 },
    { node: "redis-slave-1", kind: "thresholds", slowlogMicros: -1, latencyMs: 0 },
    { node: "redis-master", kind: "slow", entry },
    {
      node: "redis-master",
      kind: "slow",
      entry: {
        ...entry,
        durationMicros: 900,
        command: ["SET", "a b", "\u001b[2J", "x".repeat(500)],
        clientName: "worker",
      },
    },
    {
      node: "redis-master",
      kind: "latency",
      sample: { event: "aof-fsync-always", time: toLocalTime(6), ms: 1250 },
    },
    { node: "redis-master", kind: "missed", count: 12 },
    { node: "redis-slave-1", kind: "lost", reason: "SLOWLOG GET 127.0.0.1:6380: the connection was closed" },
    { node: "redis-slave-1", kind: "reconnected", restarted: true },
  ];
  const render = (colors: Colors) => {
    const format = createSlowEventFormatter(["redis-master", "redis-slave-1"], colors);
    return `${events.map((event) => format(event, toLocalTime(9))).join("\n")}\n`;
  };

  it("matches the golden file and escapes control characters", async () => {
    await expect(render(NO_COLORS)).toMatchFileSnapshot(getGoldenPath("slowlog"));
    expect(stripVTControlCharacters(render(createColors(true)))).toBe(render(NO_COLORS));
  });

  it("renders one JSON object per event", () => {
    const objects: unknown[] = events.map((event) =>
      JSON.parse(formatSlowlogEventJson(event, toLocalTime(9))),
    );
    const times = { time: new Date(toLocalTime(9)).toISOString() };
    expect(objects[0]).toEqual({
      ...times,
      node: "redis-master",
      kind: "thresholds",
      slowlogLogSlowerThanMicroseconds: 10_000,
      latencyMonitorThresholdMilliseconds: 100,
    });
    expect(objects[2]).toEqual({
      time: new Date(toLocalTime(5)).toISOString(),
      node: "redis-master",
      kind: "slow",
      id: 7,
      milliseconds: 12.345,
      command: ["KEYS", "*"],
      client: "127.0.0.1:50000",
      clientName: null,
    });
    expect(objects[4]).toMatchObject({ kind: "latency", event: "aof-fsync-always", milliseconds: 1250 });
    expect(objects.slice(5)).toEqual([
      { ...times, node: "redis-master", kind: "missed", count: 12 },
      {
        ...times,
        node: "redis-slave-1",
        kind: "lost",
        reason: "SLOWLOG GET 127.0.0.1:6380: the connection was closed",
      },
      { ...times, node: "redis-slave-1", kind: "reconnected", restarted: true },
    ]);
  });
});
